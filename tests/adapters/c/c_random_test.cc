// Calls the functions of the C interface with random arguments, from several threads at once. No
// call may crash the process.
//
// HAWSER_SECONDS sets how long the test runs, and HAWSER_SEED how it begins.

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <string>
#include <thread>
#include <vector>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/sim/sim_random.h"

namespace hawser {
namespace {

constexpr int kThreads = 3;

uint64_t NumberOf(const char* variable, uint64_t otherwise) {
  const char* const text = std::getenv(variable);
  return text == nullptr ? otherwise : std::strtoull(text, nullptr, 10);
}

template <typename T, size_t N>
const T& OneOf(const T (&values)[N], SimRandom* random) {
  return values[random->Below(N)];
}

// The nodes that all threads use, with the ids 1 to 4. Some were destroyed, and some never existed.
std::array<std::atomic<hawser_node*>, 4> nodes;

// How many records of each kind have arrived, and the id of the last call among them.
std::array<std::atomic<uint64_t>, HAWSER_LOG + 1> arrived;
std::atomic<uint64_t> last_call;
std::atomic<uint64_t> last_transfer;

// Returns an id of a node, or 0.
uint64_t RandomId(SimRandom* random) { return random->Below(nodes.size() + 1); }

std::string RandomOptions(uint64_t id, SimRandom* random) {
  constexpr const char* kNames[] = {"peers_max",        "message_bytes_max",
                                    "calls_max",        "peer_silent_ms",
                                    "checksums",        "compression",
                                    "log_records",      "receive_window_bytes",
                                    "leased_bytes_max", "message_entries_max",
                                    "tls_identities",   "endpoints",
                                    "ack_delay_ms",     "codec_groups_max",
                                    "hello_timeout_ms", "append_queue_messages_max",
                                    "link_policy",      "append_queue_bytes_max",
                                    "spin_us",          "node_id",
                                    "no_such_option",   "snapshot_directory",
                                    "admin_address",    "cluster_id"};
  constexpr const char* kValues[] = {
      "0",    "1",    "-1", "1000", "4294967295", "99999999999999999999",
      "true", "auto", "on", "a,b",  "\xff\xfe",   "127.0.0.1:0",
      ""};
  std::string options = "node_id=" + std::to_string(id) +
                        "\ncluster_id=random\nlisten_address=127.0.0.1:0\nlog_records=true\n"
                        "endpoints=xxxx\njoining_endpoints=xxxx\nsnapshot_directory=" +
                        testing::TempDir();
  for (uint64_t left = random->Below(3); left > 0; --left) {
    options += std::string("\n") + OneOf(kNames, random) + "=" + OneOf(kValues, random);
  }
  return options;
}

uint32_t RandomSize(SimRandom* random) {
  return static_cast<uint32_t>(random->Below(random->Percent(1) ? 300'000 : 40));
}

uint64_t RandomNumber(SimRandom* random) { return random->Next() >> random->Below(64); }

template <typename T>
void Add(const T& part, std::string* record) {
  record->append(reinterpret_cast<const char*>(&part), sizeof part);
}

void AddPadded(uint32_t bytes, std::string* record) { record->append((bytes + 7) / 8 * 8, 'x'); }

// Returns a message whose sizes are correct.
std::string RandomMessage(uint32_t type, SimRandom* random) {
  hawser_message message = {};
  message.record = {0, HAWSER_MESSAGE, 0, RandomId(random), random->Below(3)};
  message.type = type;
  for (uint64_t* number : {&message.to, &message.from, &message.term, &message.log_term,
                           &message.index, &message.commit, &message.reject_hint, &message.vote}) {
    *number = random->Percent(80) ? random->Below(3) : RandomNumber(random);
  }
  message.entries = static_cast<uint32_t>(random->Percent(50) ? 0 : random->Below(4));
  for (uint32_t* bytes :
       {&message.context_bytes, &message.metadata_bytes, &message.snapshot_bytes}) {
    *bytes = random->Percent(80) ? 0 : RandomSize(random);
  }
  std::string record;
  Add(message, &record);
  for (uint32_t i = 0; i < message.entries; ++i) {
    const hawser_entry entry = {message.term,
                                random->Percent(90) ? message.index + 1 + i : RandomNumber(random),
                                static_cast<uint32_t>(random->Below(4)), RandomSize(random)};
    Add(entry, &record);
    AddPadded(entry.data_bytes, &record);
  }
  for (uint32_t bytes : {message.context_bytes, message.metadata_bytes, message.snapshot_bytes}) {
    AddPadded(bytes, &record);
  }
  return record;
}

// Returns a call, a response or a cancellation whose sizes are correct.
std::string RandomCall(SimRandom* random) {
  const auto kind = static_cast<uint16_t>(HAWSER_CALL + random->Below(3));
  hawser_call call = {};
  call.record = {0, kind, 0, RandomId(random), random->Below(3)};
  call.id = random->Percent(50) ? last_call.load() : random->Below(50);
  call.status = static_cast<uint32_t>(random->Below(10));
  call.timeout_ms = static_cast<uint32_t>(RandomNumber(random));
  call.lane = static_cast<uint32_t>(random->Below(4));
  call.endpoint_bytes = random->Percent(80) ? 4 : RandomSize(random);  // The endpoint is xxxx.
  call.data_bytes = RandomSize(random);
  std::string record;
  Add(call, &record);
  AddPadded(call.endpoint_bytes, &record);
  AddPadded(call.data_bytes, &record);
  return record;
}

std::string WithSize(std::string record) {
  const auto bytes = static_cast<uint32_t>(record.size());
  std::memcpy(record.data(), &bytes, sizeof bytes);
  return record;
}

// Returns records that are correct, almost correct, or cut off.
std::vector<char> RandomRecords(SimRandom* random) {
  std::string bytes;
  for (uint64_t left = random->Below(4); left > 0; --left) {
    const auto type = static_cast<uint32_t>(random->Percent(50) ? 3 : random->Below(27));
    bytes += WithSize(random->Percent(50) ? RandomMessage(type, random) : RandomCall(random));
  }
  if (random->Percent(30) && !bytes.empty()) {
    for (uint64_t left = random->Below(8); left > 0; --left) {
      bytes[random->Below(bytes.size())] = static_cast<char>(random->Next());
    }
    if (random->Percent(50)) bytes.resize(random->Below(bytes.size() + 1));
  }
  return {bytes.begin(), bytes.end()};
}

void Create(SimRandom* random) {
  char error[32];
  const uint64_t place = random->Below(nodes.size());
  const std::string options = RandomOptions(place + 1, random);
  hawser_node* const node = hawser_create(options.c_str(), error, random->Below(sizeof error + 1));
  // The other threads may use the earlier node at the same time.
  hawser_destroy(nodes[place].exchange(node));
}

void Connect(hawser_node* node, SimRandom* random) {
  // None of these names can be looked up.
  constexpr const char* kAddresses[] = {"127.0.0.1", ":", "127.0.0.1:99999", "\xff\xfe", ",,", ""};
  char error[16];
  const uint64_t other = random->Below(nodes.size());
  const std::string address =
      random->Percent(80) ? hawser_listen_address(nodes[other]) : OneOf(kAddresses, random);
  hawser_set_peer(node, random->Percent(90) ? other + 1 : RandomId(random), address.c_str(), error,
                  random->Below(sizeof error + 1));
}

void Receive(hawser_node* node, SimRandom* random) {
  std::vector<char> buffer(random->Below(2000));
  const int timeout_ms = random->Percent(90) ? 0 : static_cast<int>(random->Below(3));
  const void* records = nullptr;
  if (random->Percent(50)) {
    const int64_t bytes = hawser_borrow(node, &records, timeout_ms);
    // Another thread may borrow the next records, which ends the validity of these.
    EXPECT_GE(bytes, HAWSER_INVALID);
  } else {
    const int64_t bytes = hawser_receive(node, buffer.data(), buffer.size(), timeout_ms);
    ASSERT_LE(bytes, static_cast<int64_t>(buffer.size()));
    ForEachRecord(buffer.data(), std::max<int64_t>(bytes, 0),
                  [](const char* at, const hawser_record& record) {
                    ++arrived.at(record.kind);
                    if (record.kind != HAWSER_CALL) return;
                    last_call = PartOf<hawser_call>({at, sizeof(hawser_call)}).id;
                  });
  }
}

void SendSnapshot(hawser_node* node, SimRandom* random) {
  constexpr const char* kPaths[] = {"/dev/null", "/dev/zero", "/", "/proc/self/exe"};
  std::string record = WithSize(RandomMessage(random->Percent(90) ? 7 : 3, random));
  const int fd = random->Percent(20) ? -1 : open(OneOf(kPaths, random), O_RDONLY | O_CLOEXEC);
  const uint64_t bytes = random->Percent(50) ? 0 : RandomSize(random);
  if (random->Percent(15)) record = WithSize(RandomCall(random));
  uint64_t id = last_transfer;
  hawser_start_content(node, record.data(), fd, static_cast<uint32_t>(random->Below(50)), &id);
  hawser_finish_content(node, id, bytes);
  hawser_content_complete(node, last_call, bytes);
  last_transfer = id;
}

void Look(hawser_node* node, SimRandom* random) {
  std::vector<char> text(random->Below(3000));
  hawser_describe(node, text.data(), text.size());
  pollfd descriptor = {hawser_descriptor(node), POLLIN, 0};
  poll(&descriptor, 1, 0);
  hawser_wake(node);
}

void Change(hawser_node* node, SimRandom* random) {
  constexpr const char* kTexts[] = {"leader\nms=3", "\xff", "", "=\n=\n=1e999"};
  const uint64_t removed[] = {RandomId(random), random->Next()};
  hawser_set_status(node, OneOf(kTexts, random));
  hawser_set_removed(node, removed, random->Below(3));
  hawser_remove_peer(node, RandomId(random));
}

void CallOne(SimRandom* random) {
  static uint64_t foreign[64];
  hawser_node* node = nodes[random->Below(nodes.size())];
  if (random->Percent(2)) node = reinterpret_cast<hawser_node*>(&foreign[random->Below(64)]);
  const uint64_t which = random->Below(10'000);
  if (which < 30) return Create(random);
  if (which < 35) return hawser_destroy(node);
  if (which < 40) return hawser_stop(node, static_cast<uint32_t>(random->Below(20)));
  if (which < 60) return Change(node, random);
  if (which < 300) return Connect(node, random);
  if (which < 400) return SendSnapshot(node, random);
  if (which < 500) return Look(node, random);
  if (which < 7000) return Receive(node, random);
  std::vector<char> records = RandomRecords(random);
  hawser_send(node, records.data(), records.size());
}

TEST(CRandomTest, NoCallCrashesTheProcess) {
  using Clock = std::chrono::steady_clock;
  const uint64_t seed = NumberOf("HAWSER_SEED", 1);
  const Clock::time_point end = Clock::now() + std::chrono::seconds(NumberOf("HAWSER_SECONDS", 2));
  const auto exchanged = [&] {
    return (arrived[HAWSER_MESSAGE] > 0 && arrived[HAWSER_CALL] > 0) ||
           Clock::now() > end + std::chrono::milliseconds(kTimeoutMs);
  };
  std::atomic<uint64_t> calls{0};
  std::vector<std::thread> threads;
  for (uint64_t i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, i] {
      SimRandom random(seed * kThreads + i);
      // The test lasts until the nodes have exchanged messages, also on a slow machine.
      for (; Clock::now() < end || !exchanged(); ++calls) CallOne(&random);
    });
  }
  for (std::thread& thread : threads) thread.join();
  for (auto& node : nodes) hawser_destroy(node.exchange(nullptr));
  std::cout << calls << " calls of functions; records of the kinds 1 to 12:";
  for (size_t kind = 1; kind < arrived.size(); ++kind) std::cout << " " << arrived[kind];
  std::cout << "\n";
  EXPECT_GT(arrived[HAWSER_MESSAGE], 0u);
  EXPECT_GT(arrived[HAWSER_CALL], 0u);
}

}  // namespace
}  // namespace hawser
