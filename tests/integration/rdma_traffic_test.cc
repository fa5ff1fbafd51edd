// Tests heavy traffic between two transports over real verbs: many mixed messages, slow and blocked
// receivers, and resources after a hundred connections.

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "tests/integration/rdma_fixture.h"
#include "tests/support/test_messages.h"
#include "transport/raft_handler.h"

namespace hawser {
namespace {

// The payload sizes of the appends, in turn. Every 5000th append is larger than any slot.
constexpr std::array<size_t, 16> kSizes = {64, 64, 64,  200, 0,  64, 1000, 64,
                                           64, 64, 300, 64,  64, 64, 64,   4000};
constexpr uint64_t kLargeEvery = 5000;
constexpr size_t kLargeBytes = 100000;
// The sender adds one message in lane URGENT per this many appends.
constexpr uint64_t kUrgentEvery = 8;

size_t SizeOf(uint64_t append) {
  return append % kLargeEvery == kLargeEvery - 1 ? kLargeBytes : kSizes[append % kSizes.size()];
}

char LetterOf(uint64_t append) { return static_cast<char>('a' + append % 26); }

// Checks that the messages of each lane arrive in order and unchanged, and does not store them.
class OrderedRaft : public RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView& message, Lease lease) override {
    if (message.type == MessageType::kApp) {
      const absl::string_view data = message.entries[0].data;
      const bool correct =
          message.index == appends && data.size() == SizeOf(appends) &&
          (data.empty() || (data.front() == LetterOf(appends) && data.back() == LetterOf(appends)));
      if (!correct) ++wrong;
      ++appends;
    } else {
      if (message.index != urgent * kUrgentEvery) ++wrong;
      ++urgent;
    }
    if (pause_us > 0) std::this_thread::sleep_for(std::chrono::microseconds(pause_us));
    if (keep_leases) leases.push_back(std::move(lease));
  }
  void OnUnreachable(NodeId, const LossReport&) override { ++outages; }
  void OnWritable(NodeId) override { ++writable; }

  std::atomic<uint64_t> appends{0};
  std::atomic<uint64_t> urgent{0};
  std::atomic<uint64_t> wrong{0};
  std::atomic<uint64_t> outages{0};
  std::atomic<uint64_t> writable{0};
  std::atomic<int> pause_us{0};
  std::atomic<bool> keep_leases{false};
  std::vector<Lease> leases;  // Accessed on the loop's thread, or while no message arrives.
};

// Returns how often a frame arrived while no receive was posted, for all devices of this machine.
uint64_t NotReady() { return RdmaCounter("send_rnr_err") + RdmaCounter("rcvd_rnr_err"); }

class RdmaTrafficTest : public RdmaFixture {
 protected:
  void Open(const Options& first, const Options& second) {
    RdmaFixture::Open(first, &raft_a_, second, &raft_b_);
  }
  // Sends append number `sent`. Returns false if the queue is full.
  static bool TrySend(Transport* from, NodeId to, uint64_t sent) {
    const TestAppend append(sent, std::string(SizeOf(sent), LetterOf(sent)));
    const SendResult result = from->Send(to, 0, append.view());
    EXPECT_TRUE(result == SendResult::kAccepted || result == SendResult::kQueueMessages ||
                result == SendResult::kQueueBytes)
        << static_cast<int>(result);
    return result == SendResult::kAccepted;
  }
  // Sends appends until `to` has leased `limit` bytes, and `from` has used up its credit. A full
  // queue alone does not show that, because the machine can pause.
  static bool SendUntilBlocked(Transport* from, Transport* to, uint64_t limit, uint64_t* sent) {
    constexpr int kAppend = static_cast<int>(Lane::kAppend);
    const NodeId node = OnlyPeer(from).node;
    int turns_without_credit = 0;
    return WaitUntil([&] {
      for (; TrySend(from, node, *sent); ++*sent) turns_without_credit = 0;
      const PeerStatus peer = OnlyPeer(from);
      const bool waits = peer.queued[kAppend].messages > 0 && peer.in_flight[kAppend].messages == 0;
      if (waits && OnlyPeer(to).leased_bytes >= limit) ++turns_without_credit;
      return turns_without_credit == 100;
    });
  }
  // Sends `count` more appends and an urgent message per kUrgentEvery appends. Counts in full_ how
  // often the queue was full.
  void SendMixed(uint64_t count) {
    for (uint64_t i = 0; i < count; ++i, ++sent_) {
      if (sent_ % kUrgentEvery == 0) {
        const MessageView message = TestMessage(MessageType::kAppResp, sent_);
        ASSERT_TRUE(WaitUntil([&] { return a_->Send(2, 0, message) == SendResult::kAccepted; }));
      }
      if (TrySend(a_.get(), 2, sent_)) continue;
      ++full_;
      ASSERT_TRUE(WaitUntil([&] { return TrySend(a_.get(), 2, sent_); }));
    }
  }
  // Expects that all messages arrive within `timeout` and that no link was lost.
  void ExpectAll(std::chrono::seconds timeout) {
    const uint64_t urgent = (sent_ + kUrgentEvery - 1) / kUrgentEvery;
    ASSERT_TRUE(WaitUntil([&] { return raft_b_.appends == sent_ && raft_b_.urgent == urgent; },
                          absl::FromChrono(timeout)))
        << raft_b_.appends << " of " << sent_;
    EXPECT_EQ(raft_b_.wrong, 0u);
    EXPECT_EQ(raft_a_.outages + raft_b_.outages, 0u);
    ASSERT_TRUE(WaitUntil([&] {
      const Ledger ledger = OnlyPeer(a_.get()).ledger;
      return ledger.Balanced() && ledger.in_flight.messages == 0;
    }));
    EXPECT_EQ(OnlyPeer(a_.get()).disconnects, 0u);
    EXPECT_EQ(OnlyPeer(a_.get()).link, LinkKind::kRdma);
  }

  OrderedRaft raft_a_;
  OrderedRaft raft_b_;
  uint64_t sent_ = 0;
  uint64_t full_ = 0;
};

// The environment variable HAWSER_RDMA_MESSAGES sets the number of messages.
TEST_F(RdmaTrafficTest, MixedMessagesArriveInOrder) {
  const char* const wanted = std::getenv("HAWSER_RDMA_MESSAGES");
  const uint64_t count = wanted == nullptr ? 50000 : std::strtoull(wanted, nullptr, 10);
  Open(OptionsOf(1), OptionsOf(2));
  const uint64_t not_ready = NotReady();
  const auto began = std::chrono::steady_clock::now();
  SendMixed(count);
  ExpectAll(std::chrono::seconds(600));
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  std::printf("%.0f messages per second\n",
              static_cast<double>(raft_b_.appends + raft_b_.urgent) / took.count());
  EXPECT_EQ(NotReady(), not_ready);
}

TEST_F(RdmaTrafficTest, SlowReceiverCausesBackPressure) {
  Options first = OptionsOf(1);
  first.tuning.append_queue_messages_max = 256;
  Open(first, OptionsOf(2));
  const uint64_t not_ready = NotReady();
  raft_b_.pause_us = 500;
  SendMixed(3000);
  EXPECT_GT(full_, 0u);
  // The sender refills the queue at once, so it may become half empty only after the last message.
  EXPECT_TRUE(WaitUntil([&] { return raft_a_.writable > 0; }, absl::FromChrono(kRdmaPatience)));
  raft_b_.pause_us = 0;
  ExpectAll(kRdmaPatience);
  EXPECT_EQ(NotReady(), not_ready);
}

// Both nodes keep all leases until neither can send appends any more. Urgent messages must still
// arrive.
TEST_F(RdmaTrafficTest, BlockedNodesStillReceiveUrgentMessages) {
  Options options[] = {OptionsOf(1), OptionsOf(2)};
  for (Options& side : options) {
    side.leased_bytes_max = 1024 * 1024;
    side.message_bytes_max = 256 * 1024;
    side.append_queue_bytes_max = 1024 * 1024;
  }
  Open(options[0], options[1]);
  const uint64_t not_ready = NotReady();
  raft_a_.keep_leases = raft_b_.keep_leases = true;
  uint64_t sent[] = {0, 0};
  const uint64_t limit = options[0].leased_bytes_max;
  std::thread other([&] { EXPECT_TRUE(SendUntilBlocked(b_.get(), a_.get(), limit, &sent[1])); });
  EXPECT_TRUE(SendUntilBlocked(a_.get(), b_.get(), limit, &sent[0]));
  other.join();
  EXPECT_LT(raft_b_.appends, sent[0]);
  EXPECT_LT(raft_a_.appends, sent[1]);
  ASSERT_EQ(a_->Send(2, 0, TestMessage(MessageType::kAppResp, 0)), SendResult::kAccepted);
  EXPECT_TRUE(WaitUntil([&] { return raft_b_.urgent == 1; }));
  raft_a_.keep_leases = raft_b_.keep_leases = false;
  raft_a_.leases.clear();
  raft_b_.leases.clear();
  EXPECT_TRUE(WaitUntil([&] { return raft_b_.appends == sent[0] && raft_a_.appends == sent[1]; }))
      << raft_b_.appends << " of " << sent[0] << ", " << raft_a_.appends << " of " << sent[1];
  EXPECT_EQ(raft_a_.wrong + raft_b_.wrong, 0u);
  EXPECT_EQ(OnlyPeer(a_.get()).disconnects, 0u);
  EXPECT_EQ(NotReady(), not_ready);
}

// After fork, the pages that the NIC uses must stay with the parent process.
TEST_F(RdmaTrafficTest, ForkedChildDoesNotAffectTraffic) {
  Open(OptionsOf(1), OptionsOf(2));
  SendMixed(500);
  std::vector<char> heap(1 << 20, 'p');
  // The child also writes to this memory, and to the rest of its pages.
  const auto registration = a_->RegisterMemory(absl::MakeSpan(&heap[100], 8192));
  ASSERT_TRUE(registration.ok() && (*registration)->registered());
  int go[2];
  ASSERT_EQ(pipe(go), 0);
  const pid_t child = fork();
  if (child == 0) {
    // The child stays alive while the parent sends, and then writes to memory that both have
    // shared.
    char byte;
    const bool woken = read(go[0], &byte, 1) == 1;
    std::fill(heap.begin(), heap.end(), 'c');
    _exit(woken ? 0 : 1);
  }
  ASSERT_GT(child, 0);
  SendMixed(500);
  ExpectAll(kRdmaPatience);
  ASSERT_EQ(write(go[1], "x", 1), 1);
  int status = 1;
  EXPECT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
  EXPECT_EQ(heap[0], 'p');
  SendMixed(500);
  ExpectAll(kRdmaPatience);
  close(go[0]);
  close(go[1]);
}

TEST_F(RdmaTrafficTest, HundredConnectionsReleaseAllResources) {
  Open(OptionsOf(1), OptionsOf(2));
  const std::string resources = RdmaResources();
  if (std::getenv("HAWSER_RDMA_VM") != nullptr) {
    ASSERT_NE(resources.find(" qp "), std::string::npos) << resources;
  }
  const size_t descriptors = OpenDescriptors();
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(a_->RemovePeer(2).ok());
    ASSERT_TRUE(WaitUntil([&] { return OnlyPeer(b_.get()).state == PeerState::kIdle; })) << i;
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(a_->PinLink(2, LinkKind::kRdma).ok());
    ASSERT_TRUE(WaitUntil([&] { return On(LinkKind::kRdma); })) << i;
  }
  // Only the resources of the last link may remain.
  EXPECT_TRUE(WaitUntil([&] { return RdmaResources() == resources; })) << resources << "and now\n"
                                                                       << RdmaResources();
  EXPECT_TRUE(WaitUntil([&] { return OpenDescriptors() <= descriptors; }))
      << descriptors << " and now " << OpenDescriptors();
}

}  // namespace
}  // namespace hawser
