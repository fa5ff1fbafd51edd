// Calls the functions of the C interface with random arguments, from several threads at once. No
// call may crash the process.
//
// HAWSER_SECONDS sets how long the test runs, and HAWSER_SEED how it begins.

#include <fcntl.h>
#include <poll.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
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

// The nodes that all threads use. Some were destroyed, and some never existed.
std::array<std::atomic<hawser_node*>, 6> nodes;

std::string RandomOptions(SimRandom* random) {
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
  std::string options = "node_id=" + std::to_string(random->Below(5)) +
                        "\ncluster_id=random\nlisten_address=127.0.0.1:0\nlog_records=true\n"
                        "endpoints=echo\nsnapshot_directory=" +
                        testing::TempDir();
  for (uint64_t left = random->Below(3); left > 0; --left) {
    options += std::string("\n") + OneOf(kNames, random) + "=" + OneOf(kValues, random);
  }
  return options;
}

// Returns records that are correct, almost correct, or random bytes.
std::vector<char> RandomRecords(SimRandom* random) {
  std::vector<char> bytes;
  for (uint64_t left = random->Below(4); left > 0; --left) {
    const size_t begin = bytes.size();
    bytes.resize(begin + sizeof(hawser_message) + 8 * random->Below(20));
    hawser_message message = {};
    message.record.bytes = static_cast<uint32_t>(bytes.size() - begin);
    message.record.kind = static_cast<uint16_t>(random->Below(13));
    message.record.node = random->Below(5);
    message.record.group = random->Below(3);
    message.type = static_cast<uint32_t>(random->Below(26));
    message.term = random->Next() >> random->Below(64);
    message.entries = static_cast<uint32_t>(random->Below(4));
    message.context_bytes = static_cast<uint32_t>(random->Below(20));
    std::memcpy(&bytes[begin], &message, sizeof message);
  }
  if (random->Percent(30) && !bytes.empty()) {
    for (uint64_t left = random->Below(8); left > 0; --left) {
      bytes[random->Below(bytes.size())] = static_cast<char>(random->Next());
    }
    bytes.resize(random->Below(bytes.size() + 1));
  }
  return bytes;
}

void Create(SimRandom* random) {
  char error[32];
  const std::string options = RandomOptions(random);
  hawser_node* const node = hawser_create(options.c_str(), error, random->Below(sizeof error + 1));
  hawser_node* const before = nodes[random->Below(nodes.size())].exchange(node);
  // The other threads may use it at the same time.
  hawser_destroy(before);
}

void Connect(hawser_node* node, SimRandom* random) {
  // None of these names can be looked up.
  constexpr const char* kAddresses[] = {"127.0.0.1", ":", "127.0.0.1:99999", "\xff\xfe", ",,", ""};
  char error[16];
  hawser_node* const other = nodes[random->Below(nodes.size())];
  const std::string address =
      random->Percent(80) ? hawser_listen_address(other) : OneOf(kAddresses, random);
  hawser_set_peer(node, random->Below(5), address.c_str(), error, random->Below(sizeof error + 1));
}

void Receive(hawser_node* node, SimRandom* random) {
  std::vector<char> buffer(random->Below(500));
  const int timeout_ms = static_cast<int>(random->Below(3));
  const void* records = nullptr;
  if (random->Percent(50)) {
    const int64_t bytes = hawser_borrow(node, &records, timeout_ms);
    // Another thread may borrow the next records, which ends the validity of these.
    EXPECT_GE(bytes, HAWSER_INVALID);
  } else {
    const int64_t bytes = hawser_receive(node, buffer.data(), buffer.size(), timeout_ms);
    EXPECT_LE(bytes, static_cast<int64_t>(buffer.size()));
  }
}

void SendSnapshot(hawser_node* node, SimRandom* random) {
  constexpr const char* kPaths[] = {"/dev/null", "/dev/zero", "/", "/proc/self/exe"};
  std::vector<char> record = RandomRecords(random);
  record.resize(sizeof(hawser_message));
  hawser_message whole;
  std::memcpy(&whole, record.data(), sizeof whole);
  // The function reads as many bytes as the record says.
  whole.record.bytes = sizeof whole;
  const int fd = random->Percent(20) ? -1 : open(OneOf(kPaths, random), O_RDONLY | O_CLOEXEC);
  hawser_send_snapshot_bytes(node, &whole, fd, random->Below(100'000));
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
  const uint64_t removed[] = {random->Below(5), random->Next()};
  hawser_set_status(node, OneOf(kTexts, random));
  hawser_set_removed(node, removed, random->Below(3));
  hawser_remove_peer(node, random->Below(5));
}

void CallOne(SimRandom* random) {
  static uint64_t foreign[64];
  hawser_node* node = nodes[random->Below(nodes.size())];
  if (random->Percent(2)) node = reinterpret_cast<hawser_node*>(&foreign[random->Below(64)]);
  const uint64_t which = random->Below(1000);
  if (which < 20) return Create(random);
  if (which < 25) return hawser_destroy(node);
  if (which < 30) return hawser_stop(node, static_cast<uint32_t>(random->Below(20)));
  if (which < 100) return Connect(node, random);
  if (which < 110) return Change(node, random);
  if (which < 130) return SendSnapshot(node, random);
  if (which < 200) return Look(node, random);
  if (which < 600) return Receive(node, random);
  std::vector<char> records = RandomRecords(random);
  hawser_send(node, records.data(), records.size());
}

TEST(CRandomTest, NoCallCrashesTheProcess) {
  using Clock = std::chrono::steady_clock;
  const uint64_t seed = NumberOf("HAWSER_SEED", 1);
  const Clock::time_point end = Clock::now() + std::chrono::seconds(NumberOf("HAWSER_SECONDS", 2));
  std::atomic<uint64_t> calls{0};
  std::vector<std::thread> threads;
  for (uint64_t i = 0; i < kThreads; ++i) {
    threads.emplace_back([&, i] {
      SimRandom random(seed * kThreads + i);
      for (; Clock::now() < end; ++calls) CallOne(&random);
    });
  }
  for (std::thread& thread : threads) thread.join();
  for (auto& node : nodes) hawser_destroy(node.exchange(nullptr));
  std::printf("%llu calls\n", static_cast<unsigned long long>(calls));
  EXPECT_GT(calls, 0u);
}

}  // namespace
}  // namespace hawser
