// Measures what a message over a gRPC link costs: allocations, copied bytes, system calls and page
// faults.
//
// The linker option --wrap redirects allocations and copies to the counters below. It affects only
// code that is compiled in this repository, not other libraries.

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <limits>
#include <memory>
#include <string>

#include "tests/support/instruction_counter.h"
#include "transport/transport.h"

namespace {

struct Counts {
  uint64_t allocations = 0;
  uint64_t copied_bytes = 0;
};

// Counts operations that belong to neither node.
Counts unassigned;
// The counters of the node that is running. Set by the test's only thread.
thread_local Counts* counts = &unassigned;

}  // namespace

extern "C" {
// NOLINTBEGIN: the linker requires these names.
void* __real_malloc(size_t size);
void* __real_calloc(size_t count, size_t size);
void* __real_realloc(void* block, size_t size);
void* __real__Znwm(size_t size);
void* __real__Znam(size_t size);
void* __real_memcpy(void* to, const void* from, size_t bytes);
void* __real_memmove(void* to, const void* from, size_t bytes);

void* __wrap_malloc(size_t size) {
  ++counts->allocations;
  return __real_malloc(size);
}
void* __wrap_calloc(size_t count, size_t size) {
  ++counts->allocations;
  return __real_calloc(count, size);
}
void* __wrap_realloc(void* block, size_t size) {
  ++counts->allocations;
  return __real_realloc(block, size);
}
void* __wrap__Znwm(size_t size) {
  ++counts->allocations;
  return __real__Znwm(size);
}
void* __wrap__Znam(size_t size) {
  ++counts->allocations;
  return __real__Znam(size);
}
void* __wrap_memcpy(void* to, const void* from, size_t bytes) {
  counts->copied_bytes += bytes;
  return __real_memcpy(to, from, bytes);
}
void* __wrap_memmove(void* to, const void* from, size_t bytes) {
  counts->copied_bytes += bytes;
  return __real_memmove(to, from, bytes);
}
// NOLINTEND
}

namespace hawser {
namespace {

constexpr uint64_t kWarmUp = 2000;
constexpr uint64_t kMeasured = 2000;

// Responds to appends and remembers the newest response.
class CountingRaft : public RaftHandler {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease) override {
    if (message.type == MessageType::kAppResp) {
      responded = message.index;
      return;
    }
    MessageView response;
    response.type = MessageType::kAppResp;
    response.term = 7;
    response.index = message.index + 1;
    transport->Send(from, group, response);
  }
  void OnUnreachable(NodeId, const LossReport&) override { ++outages; }
  void OnPeerChange(NodeId, bool is_up, LinkKind, CloseReason) override { up = is_up; }

  Transport* transport = nullptr;
  uint64_t responded = 0;
  uint64_t outages = 0;
  bool up = false;
};

struct Node {
  explicit Node(NodeId id) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.loop_mode = LoopMode::kPoll;
    options.peer_silent_ms = 10000;
    transport = *Transport::Create(options, &raft);
    raft.transport = transport.get();
  }
  void Poll() {
    counts = &counted;
    transport->Poll(absl::InfinitePast());
    counts = &unassigned;
  }

  CountingRaft raft;
  Counts counted;
  std::unique_ptr<Transport> transport;
};

void NothingToRelease(void*) {}

int64_t PageFaults() {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return usage.ru_minflt;
}

// Node 1 sends appends of one entry to node 2, which responds to each.
class GrpcCountsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(a_.transport->AddPeer(2, {b_.transport->listen_address()}).ok());
    ASSERT_TRUE(b_.transport->AddPeer(1, {}).ok());
    ASSERT_TRUE(a_.transport->Start().ok());
    ASSERT_TRUE(b_.transport->Start().ok());
    while (!a_.raft.up || !b_.raft.up) Turns();
    append_.type = MessageType::kApp;
    append_.term = append_.log_term = entry_.term = 7;
    append_.entries = absl::MakeConstSpan(&entry_, 1);
  }

  void TearDown() override {
    // Stops without waiting: this thread also polls node 2, which cannot respond during Stop.
    a_.transport->Stop(absl::ZeroDuration());
    EXPECT_EQ(a_.raft.outages, 0u);
  }

  void Turns() {
    a_.Poll();
    b_.Poll();
  }

  // Sends `count` appends and waits for all responses. Keeps at most `depth` appends outstanding.
  void Replicate(uint64_t count, uint64_t depth) {
    const uint64_t last = sent_ + count;
    while (a_.raft.responded < last) {
      counts = &a_.counted;
      while (sent_ < last && sent_ - a_.raft.responded < depth) {
        append_.index = append_.commit = sent_;
        entry_.index = sent_ + 1;
        if (a_.transport->Send(2, 0, append_, hold_) != SendResult::kAccepted) break;
        ++sent_;
      }
      Turns();
    }
  }

  // Replicates one entry in three turns.
  void Commit() {
    append_.index = append_.commit = sent_;
    entry_.index = ++sent_;
    a_.transport->Send(2, 0, append_, hold_);
    Turns();
    a_.Poll();
  }

  // Replicates entries of `bytes` bytes and stores the counts in a_ and b_. Sets send_copies_ and
  // receive_copies_ to the copied bytes per payload byte.
  void Measure(size_t bytes, uint64_t depth) {
    data_.assign(bytes, 'x');
    entry_.data = data_;
    Replicate(kWarmUp, depth);
    a_.counted = b_.counted = Counts();
    Replicate(kMeasured, depth);
    const double payload = static_cast<double>(kMeasured * bytes);
    send_copies_ = static_cast<double>(a_.counted.copied_bytes) / payload;
    receive_copies_ = static_cast<double>(b_.counted.copied_bytes) / payload;
    std::printf("%zu B, depth %d: allocations %d and %d, copies per byte %.3f and %.3f\n", bytes,
                static_cast<int>(depth), static_cast<int>(a_.counted.allocations),
                static_cast<int>(b_.counted.allocations), send_copies_, receive_copies_);
  }

  Node a_{1};
  Node b_{2};
  uint64_t sent_ = 0;
  std::string data_;
  EntryView entry_;
  MessageView append_;
  Hold hold_ = {&NothingToRelease, nullptr};
  double send_copies_ = 0;
  double receive_copies_ = 0;
  // Volatile, so that the compiler does not replace the call of memcpy.
  volatile size_t block_bytes_ = 1000;
};

constexpr size_t kEntryBytes[] = {64, 4096, 65536};
constexpr uint64_t kDepths[] = {1, 16, 256};

TEST_F(GrpcCountsTest, SteadyTrafficCopiesOnceAndDoesNotAllocate) {
  for (size_t bytes : kEntryBytes) {
    for (uint64_t depth : kDepths) {
      SCOPED_TRACE(testing::Message() << bytes << " B, depth " << depth);
      Measure(bytes, depth);
      // Reused buffers grow when more messages are in flight than ever before.
      const auto allocations = [this] { return a_.counted.allocations + b_.counted.allocations; };
      for (int i = 0; i < 10 && allocations() > 5; ++i) Measure(bytes, depth);
      EXPECT_LE(allocations(), 5u);
      // The payload is copied once, into the frame. The fields of each message add a few bytes.
      EXPECT_LE(send_copies_, 1.05);
      // On a busy machine the window shrinks, and large entries are joined from fragments.
      EXPECT_LE(receive_copies_, 1.05);
    }
  }
}

// The handler gets a view of the buffer into which the socket was read.
TEST_F(GrpcCountsTest, SmallMessageIsReceivedWithoutCopy) {
  Measure(64, 1);
  EXPECT_LE(receive_copies_, 0.05);
}

// A commit is an append of 64 bytes and its response, with no other message in flight.
TEST_F(GrpcCountsTest, CommitTakesOneSendAndOneReadPerNode) {
  Measure(64, 1);
  constexpr int kCommits = 100;
  int64_t fewest = std::numeric_limits<int64_t>::max();
  // A busy machine delays the commits, so that pings need more calls in one round than in another.
  for (int round = 0; round < 5; ++round) {
    const int64_t calls = CountSystemCalls([this] {
      for (int i = 0; i < kCommits; ++i) Commit();
    });
    if (calls < 0) GTEST_SKIP() << "cannot count system calls here";
    fewest = std::min(fewest, calls);
  }
  std::printf("system calls per commit, both nodes: %.2f\n",
              static_cast<double>(fewest) / kCommits);
  // Each of the three turns calls epoll once. The rest allows for pings.
  EXPECT_LE(fewest, kCommits * (2 + 2 + 3) + 10);
}

// With fresh memory, each append would cause 8,192 page faults at each node.
TEST_F(GrpcCountsTest, AppendsOf32MibUseTheirMemoryAgain) {
  data_.assign(32 << 20, 'x');
  entry_.data = data_;
  hold_ = Hold();
  Replicate(2, /*depth=*/1);
  const int64_t before = PageFaults();
  Replicate(4, /*depth=*/1);
  EXPECT_LE(PageFaults() - before, 2000);
}

// Another thread can run the event loop in the meantime, and send heartbeats.
TEST_F(GrpcCountsTest, LargeAppendIsCopiedOutsideOfEventLoop) {
  data_.assign(4 << 20, 'x');
  entry_.data = data_;
  entry_.index = ++sent_;
  ASSERT_EQ(a_.transport->Send(2, 0, append_), SendResult::kAccepted);
  EXPECT_EQ(a_.transport->Describe().peers[0].handed_over.bytes, data_.size());
  entry_.data = "small";
  Replicate(1, /*depth=*/2);
  EXPECT_EQ(b_.transport->Describe().peers[0].received.bytes, data_.size() + entry_.data.size());
}

TEST_F(GrpcCountsTest, AllocationsAndCopiesAreCounted) {
  const size_t bytes = block_bytes_;
  a_.counted = Counts();
  counts = &a_.counted;
  const std::unique_ptr<char[]> block(new char[bytes]);
  std::memset(block.get(), 'x', bytes);
  const std::unique_ptr<char[]> copy(new char[bytes]);
  std::memcpy(copy.get(), block.get(), bytes);
  counts = &unassigned;
  EXPECT_EQ(a_.counted.allocations, 2u);
  EXPECT_EQ(a_.counted.copied_bytes, bytes);
}

}  // namespace
}  // namespace hawser
