// Mixes all ways of the C interface to send, from threads and from the handling of each record, and
// compares every byte and the order.
//
// HAWSER_SEEDS selects other seeds than the default, for example 7 or 100..199.

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "adapters/c/hawser.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"
#include "tests/sim/sim_random.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

constexpr int kActions = 600;  // Of each node.
constexpr int kOpenTransfersMax = 16;
constexpr int kSizeBitsMax = 21;

thread_local SimRandom dice(0);

// Returns the bytes that belong to a number.
absl::string_view BytesOf(uint64_t number) {
  static const std::string* const pattern = [] {
    auto* const bytes = new std::string(size_t{2} << kSizeBitsMax, '\0');
    for (size_t i = 0; i < bytes->size(); ++i) (*bytes)[i] = static_cast<char>(MixBits(i));
    return bytes;
  }();
  SimRandom random(number);
  const size_t size = random.Size(random.Percent(5) ? kSizeBitsMax : 16);
  return absl::string_view(*pattern).substr(random.Below(1 << 20), size);
}

template <typename T>
std::string AsBytes(const T& part) {
  return {reinterpret_cast<const char*>(&part), sizeof part};
}

// Reads and closes `fd`. Ignores errors, as a careless program does.
std::string ReadToEnd(int fd, bool wait_all) {
  std::string bytes;
  std::vector<char> buffer(100'000);
  for (ssize_t count = 1; count > 0;) {
    count = wait_all ? recv(fd, buffer.data(), buffer.size(), MSG_WAITALL)
                     : read(fd, buffer.data(), buffer.size());
    if (count > 0) bytes.append(buffer.data(), count);
  }
  close(fd);
  return bytes;
}

// What the writer of a transfer does. The number of the transfer determines it.
enum class Ending : uint8_t { kConfirmsFirst, kConfirmsLast, kDies, kMiscounts, kCancels };

Ending EndingOf(uint64_t number) {
  return static_cast<Ending>(number % 8 < 5 ? number % 8 : number % 2);
}
bool IsWhole(uint64_t number) { return EndingOf(number) <= Ending::kConfirmsLast; }

// A node whose threads and whose event loop call Act. Everything that it sends has a random number,
// from which the bytes follow. Thread-safe.
class TrafficNode {
 public:
  TrafficNode(int id, const std::string& options)
      : peer_(3 - id), node_(id, options, [this](const std::string& record) { Handle(record); }) {}
  ~TrafficNode() {
    node_.Stop();
    for (std::thread& reader : readers_) reader.join();
  }

  TurningNode& node() { return node_; }
  // Acts on several threads until the node has done enough.
  void Run(uint64_t seed) {
    actions_ = 0;
    std::vector<std::thread> threads;
    for (uint64_t i = 0; i < 3; ++i) {
      threads.emplace_back([this, thread_seed = (seed * 2 + peer_) * 4 + i] {
        dice = SimRandom(thread_seed);
        while (actions_ < kActions) Act(/*may_block=*/true);
      });
    }
    for (std::thread& thread : threads) thread.join();
  }
  // Expects that everything ends, and that `other` gets what was accepted or successful.
  void ExpectAllArrives(TrafficNode* other);

 private:
  void Act(bool may_block);
  void SendMessages();
  void Call();
  void Transfer(bool through_pipe);
  std::string TransferRecord(uint64_t number) const;
  void Cancel(uint64_t id) const;

  void Handle(const std::string& record);
  void OnMessage(const std::string& record);
  void OnResponse(const std::string& record);
  void ReadContent(const std::string& record);
  void Store(uint64_t number, const std::string& bytes);

  const uint64_t peer_;
  std::atomic<int> actions_{kActions};
  std::atomic<int> open_{0};  // Actions, calls, transfers and held messages.
  std::atomic<int> open_transfers_{0};
  std::mutex send_mu_;  // Held while messages get their index and are sent.
  uint64_t sent_ = 0;
  std::atomic<uint64_t> accepted_{0};
  std::atomic<uint64_t> arrived_{0};
  uint64_t last_index_ = 0;
  std::mutex mu_;                              // Guards the four members below.
  std::map<uint64_t, uint64_t> transfers_;     // The number of each transfer, by its id.
  std::map<uint64_t, hawser_call> responses_;  // By the id of the transfer.
  std::set<uint64_t> stored_;                  // The numbers of complete content.
  std::vector<std::thread> readers_;
  TurningNode node_;
};

void TrafficNode::Act(bool may_block) {
  ++open_;
  if (actions_ < kActions && ++actions_ <= kActions) {
    const uint64_t what = dice.Below(100);
    if (what < 70) {
      SendMessages();
    } else if (what < 85 || open_transfers_ >= kOpenTransfersMax) {
      Call();
    } else {
      Transfer(may_block && dice.Percent(70));
    }
  }
  --open_;
}

void TrafficNode::SendMessages() {
  const std::lock_guard<std::mutex> lock(send_mu_);
  std::string records;
  for (int64_t left = dice.Skewed(1, 8); left > 0; --left) {
    hawser_message message = {};
    message.type = 3;
    message.index = ++sent_;
    message.commit = dice.Next();
    message.entries = 1;
    auto* const data = new std::string(BytesOf(message.commit));
    const bool held = dice.Percent(50);
    const hawser_entry entry = {1, message.index + 1, held ? uint32_t{HAWSER_AT_ADDRESS} : 0,
                                static_cast<uint32_t>(data->size())};
    const std::string rest =
        AsBytes(entry) + (held ? AsBytes(data->data()) + AsBytes<void*>(data) : Padded(*data));
    const auto kind = static_cast<uint16_t>(held ? HAWSER_HELD_MESSAGE : HAWSER_MESSAGE);
    message.record = {static_cast<uint32_t>(sizeof message + rest.size()), kind, 0, peer_, 0};
    records += AsBytes(message) + rest;
    open_ += held;
    if (!held) delete data;
  }
  hawser_send(node_.get(), records.data(), records.size());
  ForEachRecord(records.data(), static_cast<int64_t>(records.size()),
                [this](const char* at, const hawser_record& record) {
                  accepted_ += record.result == HAWSER_ACCEPTED;
                  if (record.result == HAWSER_ACCEPTED || record.kind == HAWSER_MESSAGE) return;
                  delete static_cast<std::string*>(PartOf<void*>({at + record.bytes - 8, 8}));
                  --open_;
                });
}

void TrafficNode::Call() {
  hawser_call fields = {};
  fields.record.node = peer_;
  fields.tag = dice.Next();
  fields.lane = static_cast<uint32_t>(dice.Below(3));
  std::string record = CallRecord(HAWSER_CALL, fields, "echo", std::string(BytesOf(fields.tag)));
  ++open_;
  ASSERT_EQ(hawser_send(node_.get(), record.data(), record.size()), 0);
  if (dice.Percent(20)) Cancel(PartOf<hawser_call>(record).id);
}

std::string TrafficNode::TransferRecord(uint64_t number) const {
  if (dice.Percent(40)) {
    hawser_message message = {};
    message.record = {sizeof message, HAWSER_MESSAGE, 0, peer_, 0};
    message.type = 7;
    message.to = number;
    return AsBytes(message);
  }
  hawser_call fields = {};
  fields.record.node = peer_;
  // Content for the plain endpoint goes through a file.
  return CallRecord(HAWSER_CALL, fields, dice.Percent(70) ? "install" : "echo", AsBytes(number));
}

void TrafficNode::Transfer(bool through_pipe) {
  const uint64_t number = dice.Next();
  const Ending ending = EndingOf(number);
  absl::string_view bytes = BytesOf(number);
  const uint64_t size = bytes.size();
  if (!IsWhole(number)) bytes = bytes.substr(0, dice.Below(size + 1));
  std::array<int, 2> ends = {-1, -1};
  if (through_pipe) {
    ASSERT_EQ(pipe2(ends.data(), O_CLOEXEC), 0);
  } else {
    ends[0] = memfd_create("content", MFD_CLOEXEC);
    ASSERT_EQ(pwrite(ends[0], bytes.data(), bytes.size(), 0), static_cast<ssize_t>(bytes.size()));
  }
  ++open_;
  ++open_transfers_;
  uint64_t id = 0;
  const uint32_t stall_ms = ending == Ending::kDies ? 50 : 0;
  ASSERT_EQ(
      hawser_start_content(node_.get(), TransferRecord(number).data(), ends[0], stall_ms, &id),
      HAWSER_ACCEPTED);
  if (ending == Ending::kConfirmsFirst) hawser_finish_content(node_.get(), id, size);
  for (size_t at = 0; through_pipe && at < bytes.size();) {
    const absl::string_view step = bytes.substr(at, 1 + bytes.size() / 16 + dice.Size(16));
    const ssize_t count = write(ends[1], step.data(), step.size());
    if (count < 0) break;
    at += count;
  }
  if (through_pipe) close(ends[1]);
  if (ending == Ending::kConfirmsLast) hawser_finish_content(node_.get(), id, size);
  if (ending == Ending::kMiscounts) hawser_finish_content(node_.get(), id, bytes.size() ^ 1);
  if (ending == Ending::kCancels) Cancel(id);
  const std::lock_guard<std::mutex> lock(mu_);
  EXPECT_TRUE(transfers_.emplace(id, number).second) << "two transfers have the same id";
}

void TrafficNode::Cancel(uint64_t id) const {
  hawser_call fields = {};
  fields.id = id;
  node_.Send(CallRecord(HAWSER_CANCEL, fields, "", ""));
}

void TrafficNode::Handle(const std::string& record) {
  if (dice.Percent(40)) Act(/*may_block=*/false);
  switch (PartOf<hawser_record>(record).kind) {
    case HAWSER_MESSAGE:
      return OnMessage(record);
    case HAWSER_RESPONSE:
      return OnResponse(record);
    case HAWSER_CALL:
      node_.Send(CallRecord(HAWSER_RESPONSE, PartOf<hawser_call>(record), "", DataOf(record)));
      return;
    case HAWSER_RELEASED: {
      auto* const data = reinterpret_cast<std::string*>(PartOf<hawser_event>(record).messages);
      explicit_bzero(data->data(), data->size());
      delete data;
      --open_;
      return;
    }
    case HAWSER_CONTENT_CALL: {
      const std::lock_guard<std::mutex> lock(mu_);
      readers_.emplace_back([this, record] { ReadContent(record); });
      return;
    }
    case HAWSER_SNAPSHOT_FILE: {
      const auto message = PartOf<hawser_message>(record);
      const std::string path = record.substr(sizeof message, message.snapshot_bytes);
      return Store(message.to, ReadToEnd(open(path.c_str(), O_RDONLY | O_CLOEXEC), false));
    }
    case HAWSER_SNAPSHOT_HANDLED:
    case HAWSER_UNREACHABLE:
      EXPECT_EQ(PartOf<hawser_event>(record).snapshot, 0u);
      EXPECT_NE(PartOf<hawser_record>(record).kind, HAWSER_SNAPSHOT_HANDLED);
      return;
    default:
      return;
  }
}

void TrafficNode::OnMessage(const std::string& record) {
  const auto message = PartOf<hawser_message>(record);
  EXPECT_GT(message.index, std::exchange(last_index_, message.index)) << "out of order";
  const auto entry = PartOf<hawser_entry>(record.substr(sizeof message, sizeof(hawser_entry)));
  const char* data = record.data() + sizeof message + sizeof entry;
  if ((entry.type & HAWSER_AT_ADDRESS) != 0) data = PartOf<const char*>({data, 8});
  EXPECT_TRUE(absl::string_view(data, entry.data_bytes) == BytesOf(message.commit))
      << "an entry of " << entry.data_bytes << " bytes has changed";
  ++arrived_;
}

void TrafficNode::OnResponse(const std::string& record) {
  const auto response = PartOf<hawser_call>(record);
  if (response.id != 0) {
    const std::lock_guard<std::mutex> lock(mu_);
    EXPECT_TRUE(responses_.emplace(response.id, response).second) << "a transfer has ended twice";
    --open_transfers_;
  } else if (response.status == HAWSER_CALL_OK) {
    EXPECT_TRUE(DataOf(record) == BytesOf(response.tag)) << "a call has changed";
  }
  --open_;
}

void TrafficNode::ReadContent(const std::string& record) {
  const auto call = PartOf<hawser_call>(record);
  const auto number = PartOf<uint64_t>(DataOf(record));
  const bool is_socket = record.compare(sizeof call, call.endpoint_bytes, "install") == 0;
  const std::string bytes =
      ReadToEnd(hawser_open_content(node_.get(), call.id), is_socket && MixBits(number) % 2 == 0);
  const bool complete = hawser_content_complete(node_.get(), call.id, bytes.size()) == 1;
  if (complete) Store(number, bytes);
  const int result = node_.Send(CallRecord(HAWSER_RESPONSE, call, "", ""));
  EXPECT_EQ(result, complete ? HAWSER_ACCEPTED : HAWSER_CONTENT_LOST);
}

void TrafficNode::Store(uint64_t number, const std::string& bytes) {
  EXPECT_TRUE(IsWhole(number)) << "content without the right confirmation is complete";
  EXPECT_TRUE(bytes == BytesOf(number)) << "content of " << bytes.size() << " bytes has changed";
  const std::lock_guard<std::mutex> lock(mu_);
  stored_.insert(number);
}

void TrafficNode::ExpectAllArrives(TrafficNode* other) {
  ASSERT_TRUE(WaitUntil([&] { return open_ == 0 && accepted_ == other->arrived_; }))
      << open_ << " are open, and " << other->arrived_ << " of " << accepted_ << " have arrived";
  std::unique_lock<std::mutex> lock(mu_);
  const std::map<uint64_t, uint64_t> transfers = transfers_;
  const std::map<uint64_t, hawser_call> responses = responses_;
  lock.unlock();
  for (const auto& transfer : transfers) {
    const uint64_t number = transfer.second;
    const uint32_t status = responses.at(transfer.first).status;
    // Only one content at a time can go through a file.
    if (status == HAWSER_CALL_NOT_SENT) continue;
    EXPECT_EQ(status == HAWSER_CALL_OK, IsWhole(number)) << "status " << status;
    const auto is_stored = [&] {
      const std::lock_guard<std::mutex> other_lock(other->mu_);
      return other->stored_.count(number) != 0;
    };
    EXPECT_TRUE(status != HAWSER_CALL_OK || WaitUntil(is_stored)) << "successful, but not stored";
  }
}

TEST(CRandomTest, EveryByteArrivesInOrderAndOnlyConfirmedContentIsComplete) {
  signal(SIGPIPE, SIG_IGN);
  const char* const text = std::getenv("HAWSER_SEEDS");
  const std::string seeds = text == nullptr ? "1..8" : text;
  const uint64_t last = std::stoull(seeds.substr(seeds.rfind('.') + 1));
  for (uint64_t seed = std::stoull(seeds); seed <= last && !HasFailure(); ++seed) {
    std::printf("HAWSER_SEEDS=%ju\n", seed);
    std::fflush(stdout);
    const TestDirectory directory;
    const std::string options =
        "log_records=true\npeer_silent_ms=60000\nendpoints=echo\ncontent_endpoints=install\n"
        "snapshot_directory=" +
        directory.Path("") +
        (seed % 3 != 0   ? ""
         : seed % 2 == 0 ? "\ncompression=on"
                         : "\ncompression=stream");
    TrafficNode one(1, options);
    TrafficNode two(2, options);
    one.node().Join(two.node());
    ASSERT_NE(one.node().Take(HAWSER_CONNECTED), "");
    ASSERT_NE(two.node().Take(HAWSER_CONNECTED), "");
    std::thread other([&] { two.Run(seed); });
    one.Run(seed);
    other.join();
    one.ExpectAllArrives(&two);
    two.ExpectAllArrives(&one);
  }
}

}  // namespace
}  // namespace hawser
