// Tests that large payloads in registered memory are sent without a copy, and that their Holds are
// released only when the NIC no longer reads them.

#include <gtest/gtest.h>

#include <memory>
#include <numeric>
#include <string>
#include <vector>

#include "tests/support/cost_counters.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_nodes.h"

namespace hawser {
namespace {

constexpr size_t kLarge = 9000;

// Excludes the simulated NIC from the counted costs.
void PauseCosts(bool inside) { CountCosts(!inside); }

class RdmaGatherTest : public ::testing::Test {
 protected:
  RdmaGatherTest() : memory_(100000, 'm') { UseSlotsOf(16384); }
  // Replaces the nodes.
  void UseSlotsOf(uint32_t bytes) {
    nodes_ = std::make_unique<RdmaNodes>(/*wires=*/1, FakeFabricOptions(), RdmaSecurity::kUnset,
                                         /*on_transmit=*/nullptr, bytes);
    for (int i = 0; i < 10000 && !nodes_->OnRdma(); ++i) nodes_->Turns(100);
    nodes_->b.raft.on_message = [this](const MessageView& message) {
      seen_.clear();
      for (const EntryView& entry : message.entries) seen_.emplace_back(entry.data);
    };
    // The first messages initialize the codec's state and let the queues grow.
    for (int i = 0; i < 100; ++i) SendCopy();
    place_ = *nodes_->a.rdma->host_memory()->Add(absl::MakeSpan(memory_));
  }
  ~RdmaGatherTest() override {
    if (nodes_ != nullptr) nodes_->b.raft.on_message = nullptr;
  }

  // Sends an append whose entries contain `data`.
  void Send(std::vector<absl::string_view> data, Hold hold) {
    std::vector<EntryView> entries(data.size());
    MessageView append = TestMessage(MessageType::kApp);
    append.log_term = 7;
    append.index = append.commit = index_;
    for (size_t i = 0; i < data.size(); ++i) {
      entries[i].term = 7;
      entries[i].index = ++index_;
      entries[i].data = data[i];
    }
    append.entries = entries;
    nodes_->a.Send(append, hold);
  }
  void SendCopy() {
    Send({"small"}, Hold());
    nodes_->Turns();
    nodes_->Turns();
  }
  absl::string_view In(size_t from, size_t bytes) const { return {&memory_[from], bytes}; }
  // Runs both nodes until the sent messages and their completions have arrived.
  void Arrive() {
    for (int i = 0; i < 4; ++i) nodes_->Turns();
  }
  uint64_t gathered() const { return nodes_->a.rdma->counters().gathered; }
  // Returns true if the queue pair was destroyed, so that the NIC no longer reads the payloads.
  bool ReadsNothing() const { return nodes_->a.nic->counters().qps_destroyed > 0; }

  std::unique_ptr<RdmaNodes> nodes_;
  std::string memory_;
  int place_ = -1;
  HoldCounter holds_;
  uint64_t index_ = 0;
  std::vector<std::string> seen_;
};

// This includes the memory of the application and of the link.
TEST_F(RdmaGatherTest, NoMemoryCanBeAccessedRemotely) {
  EXPECT_GE(nodes_->a.nic->counters().registrations, 2u);
  EXPECT_EQ(nodes_->a.nic->counters().remote_registrations, 0u);
}

// The NIC reads the payload when the frame leaves, so the receiver sees a change after the post.
TEST_F(RdmaGatherTest, PayloadInRegisteredMemoryIsNotCopied) {
  Send({In(5000, kLarge)}, holds_.Next());
  nodes_->a.Turn();
  EXPECT_EQ(gathered(), 1u);
  memory_[5000 + 1234] = 'y';
  EXPECT_EQ(holds_.released(), 0);
  nodes_->fabric.RunFor(5000);
  nodes_->b.Turn();
  ASSERT_EQ(seen_.size(), 1u);
  EXPECT_EQ(seen_[0], In(5000, kLarge));
  EXPECT_EQ(holds_.released(), 0) << "the completion was not polled yet";
  nodes_->a.Turn();
  EXPECT_EQ(holds_.released(), 1);
}

TEST_F(RdmaGatherTest, FragmentsOfLongPayloadAreNotCopied) {
  UseSlotsOf(8192);
  const uint64_t requests = nodes_->a.nic->counters().send_requests;
  Send({In(100, 50000)}, holds_.Next());
  nodes_->a.Turn();
  EXPECT_EQ(nodes_->a.nic->counters().send_requests - requests, 7u);
  EXPECT_EQ(gathered(), 6u) << "the last fragment is too short to be gathered";
  EXPECT_EQ(holds_.released(), 0);
  memory_[45000] = 'y';
  Arrive();
  ASSERT_EQ(seen_.size(), 1u);
  EXPECT_EQ(seen_[0], In(100, 50000));
  EXPECT_EQ(holds_.released(), 1);
}

TEST_F(RdmaGatherTest, EntriesInSeveralRegionsAreNotCopied) {
  std::string other(kLarge, 'o');
  ASSERT_TRUE(nodes_->a.rdma->host_memory()->Add(absl::MakeSpan(other)).ok());
  Send({In(0, 5000), absl::string_view(other).substr(0, 2500), In(90000, 1500)}, holds_.Next());
  Arrive();
  EXPECT_EQ(gathered(), 1u);
  EXPECT_EQ(seen_, (std::vector<std::string>{std::string(5000, 'm'), std::string(2500, 'o'),
                                             std::string(1500, 'm')}));
  EXPECT_EQ(holds_.released(), 1);
}

TEST_F(RdmaGatherTest, PayloadThatCannotBeGatheredIsCopied) {
  const std::string elsewhere(kLarge, 'e');
  const std::string half = memory_.substr(0, 3000);
  const auto expect_copied = [&](std::vector<absl::string_view> data, Hold hold) {
    std::vector<std::string> expected(data.begin(), data.end());
    Send(data, hold);
    nodes_->a.Turn();
    EXPECT_EQ(holds_.released(), hold.empty() ? 0 : 1);
    Arrive();
    EXPECT_EQ(seen_, expected);
    EXPECT_EQ(gathered(), 0u);
    holds_.Reset();
  };
  expect_copied({In(0, 8000)}, holds_.Next());                         // Too small.
  expect_copied({In(0, kLarge)}, Hold());                              // Copied by Send.
  expect_copied({elsewhere}, holds_.Next());                           // Not registered.
  expect_copied({In(0, 6000), half}, holds_.Next());                   // Partly registered.
  expect_copied({In(0, 2500), In(0, 2500), In(0, 2500), In(0, 2500)},  // Too many segments.
                holds_.Next());
  nodes_->a.rdma->host_memory()->Remove(place_);
  expect_copied({In(0, kLarge)}, holds_.Next());  // No longer registered.
}

TEST_F(RdmaGatherTest, LargeAndSmallMessagesArriveInOrder) {
  UseSlotsOf(8192);
  std::vector<size_t> sizes;
  nodes_->b.raft.on_message = [&](const MessageView& message) {
    sizes.push_back(message.entries[0].data.size());
  };
  std::vector<size_t> expected;
  for (const size_t bytes : {10, 9000, 20, 30, 20000, 40, 7000, 8000, 50}) {
    Send({In(0, bytes)}, holds_.Next());
    expected.push_back(bytes);
  }
  for (int i = 0; i < 20; ++i) nodes_->Turns();
  EXPECT_EQ(sizes, expected);
  EXPECT_EQ(holds_.released(), 9);
  EXPECT_EQ(gathered(), 1 + 2 + 1 + 1u);
}

TEST_F(RdmaGatherTest, PayloadsThatWaitTogetherShareALargeSlot) {
  nodes_ = std::make_unique<RdmaNodes>(1, FakeFabricOptions(), RdmaSecurity::kUnset, nullptr,
                                       /*slot_bytes=*/64 * 1024);
  for (int i = 0; i < 10000 && !nodes_->OnRdma(); ++i) nodes_->Turns(100);
  ASSERT_TRUE(nodes_->a.rdma->host_memory()->Add(absl::MakeSpan(memory_)).ok());
  const uint64_t frames = nodes_->a.Status().frames_sent;
  for (int i = 0; i < 20; ++i) Send({In(0, 6000)}, holds_.Next());
  for (int i = 0; i < 20; ++i) nodes_->Turns();
  EXPECT_EQ(nodes_->b.raft.messages, 20u);
  EXPECT_EQ(nodes_->a.Status().frames_sent - frames, 2u);
  EXPECT_EQ(gathered(), 0u);
  Send({In(0, kLarge)}, holds_.Next());
  Arrive();
  EXPECT_EQ(gathered(), 1u) << "a single payload";
  EXPECT_EQ(holds_.released(), 21);
}

TEST_F(RdmaGatherTest, GatheredSendNeedsNoAllocationLockOrRegistration) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers have an allocator and locks of their own";
  EntryView entry;
  entry.term = 7;
  entry.data = In(0, kLarge);
  MessageView append = TestMessage(MessageType::kApp);
  append.log_term = 7;
  append.entries = absl::MakeConstSpan(&entry, 1);
  nodes_->b.raft.on_message = nullptr;
  const auto rounds = [&](int count) {
    for (int i = 0; i < count; ++i) {
      append.index = append.commit = index_++;
      entry.index = index_;
      nodes_->a.nic->inside = PauseCosts;
      CountCosts(true);
      nodes_->a.Send(append, holds_.Next());
      nodes_->a.Turn();
      CountCosts(false);
      nodes_->a.nic->inside = nullptr;
      Arrive();
    }
  };
  rounds(200);
  const uint64_t registrations = nodes_->a.nic->counters().registrations;
  TakeCosts();
  rounds(400);
  const Costs costs = TakeCosts();
  EXPECT_EQ(costs.allocations, 0u);
  EXPECT_EQ(costs.locks, 0u);
  EXPECT_EQ(nodes_->a.nic->counters().registrations, registrations);
  EXPECT_EQ(gathered(), 600u);
  EXPECT_EQ(holds_.released(), 600);
}

// Tests that each Hold is released exactly once, and only after the queue pair was destroyed, no
// matter how the link ends.

class RdmaGatherEndTest : public RdmaGatherTest {
 protected:
  // Cuts the wire and sends four messages. The last one is too long to be sent completely.
  void SendIntoTheVoid() {
    nodes_->fabric.Cut("10.0.0.1", "10.0.0.2", true);
    for (int i = 0; i < 3; ++i) Send({In(0, kLarge)}, holds_.Next());
    Send({In(0, 90000)}, holds_.Next());
    nodes_->a.Turn();
    EXPECT_GE(gathered(), 4u);
    EXPECT_EQ(holds_.released(), 0);
  }
  // Runs until all Holds were released, and checks that the queue pair was destroyed before.
  void ExpectAllBackAfterTheQueuePair() {
    for (int i = 0; i < 100000 && holds_.released() < 4; ++i) {
      nodes_->Turns(100);
      ASSERT_TRUE(ReadsNothing() || holds_.released() == 0);
    }
    EXPECT_EQ(holds_.released(), 4);
    EXPECT_TRUE(ReadsNothing());
    for (int i = 0; i < 100; ++i) nodes_->Turns(1000);
    EXPECT_EQ(holds_.released(), 4);
  }
};

TEST_F(RdmaGatherEndTest, HoldsAreReleasedAfterLinkLoss) {
  const uint64_t before = nodes_->b.raft.messages;
  SendIntoTheVoid();
  ExpectAllBackAfterTheQueuePair();
  EXPECT_EQ(nodes_->a.raft.outages, 0u);
  EXPECT_EQ(nodes_->b.raft.messages, before + 4);
  EXPECT_EQ(seen_, std::vector<std::string>{std::string(In(0, 90000))});
}

TEST_F(RdmaGatherEndTest, HoldsAreReleasedAfterPeerRemoval) {
  SendIntoTheVoid();
  nodes_->a.RemovePeer();
  EXPECT_EQ(holds_.released(), 0);
  ExpectAllBackAfterTheQueuePair();
}

TEST_F(RdmaGatherEndTest, HoldsAreReleasedByStop) {
  SendIntoTheVoid();
  nodes_->a.Stop();
  EXPECT_EQ(holds_.released(), 4);
  EXPECT_TRUE(ReadsNothing());
}

// Stop does not wait for a device that hangs, unless the device may read payloads.
TEST_F(RdmaGatherEndTest, HoldsAreReleasedByStopWhenDeviceRespondsLate) {
  SendIntoTheVoid();
  nodes_->a.nic->SlowCall(1);
  nodes_->a.Stop();
  EXPECT_TRUE(nodes_->a.nic->slowed());
  EXPECT_EQ(holds_.released(), 4);
  EXPECT_TRUE(ReadsNothing());
}

TEST_F(RdmaGatherEndTest, HoldsAreReleasedAfterDeviceRemoval) {
  SendIntoTheVoid();
  nodes_->a.nic->RaiseCm(RDMA_CM_EVENT_DEVICE_REMOVAL);
  ExpectAllBackAfterTheQueuePair();
}

// Applications must not unregister memory that is in use. If they do, only the link fails.
TEST_F(RdmaGatherEndTest, UnregisteringMemoryInUseFailsLink) {
  Send({In(0, kLarge)}, holds_.Next());
  nodes_->a.Turn();
  nodes_->a.rdma->host_memory()->Remove(place_);
  for (int i = 0; i < 10000 && holds_.released() < 1; ++i) nodes_->Turns(100);
  EXPECT_EQ(holds_.released(), 1);
  for (int i = 0; i < 10000 && nodes_->a.Status().disconnects == 0; ++i) nodes_->Turns(100);
  EXPECT_EQ(nodes_->a.Status().fallbacks, 1u);
  EXPECT_EQ(nodes_->a.raft.outages, 0u);
}

TEST_F(RdmaGatherTest, LargeEntryWithoutHoldIsCopiedOnce) {
  if (!CountsCosts()) GTEST_SKIP() << "sanitizers replace the functions that are counted";
  nodes_->a.nic->inside = PauseCosts;
  TakeCosts();
  CountCosts(true);
  Send({In(0, 50000)}, Hold());
  nodes_->a.Turn();
  CountCosts(false);
  nodes_->a.nic->inside = nullptr;
  EXPECT_LT(TakeCosts().copied_bytes, 51000u);
  Arrive();
  EXPECT_EQ(seen_, std::vector<std::string>{std::string(50000, 'm')});
}

TEST_F(RdmaGatherTest, EntriesWithoutHoldArriveInOrderAlthoughTheirMemoryChanges) {
  UseSlotsOf(8192);
  std::vector<std::string> sent;
  std::vector<std::string> received;
  nodes_->b.raft.on_message = [&received](const MessageView& message) {
    received.emplace_back(message.entries[0].data);
  };
  // The sizes pass the ends of the first and the second slot, and some bursts exceed the ring.
  for (size_t step = 0; step < 400; ++step) {
    std::vector<size_t> sizes = {7900 + step, 10, 16100 + step};
    if (step % 100 == 0) sizes.insert(sizes.end(), 8, memory_.size());
    for (const size_t bytes : sizes) {
      std::iota(&memory_[0], &memory_[bytes], static_cast<unsigned char>(sent.size()));
      sent.emplace_back(In(0, bytes));
      Send({In(0, bytes)}, Hold());
    }
    for (int i = 0; i < 100 && received.size() < sent.size(); ++i) nodes_->Turns(100);
    nodes_->a.CheckInvariants();
  }
  EXPECT_TRUE(received == sent);
  EXPECT_EQ(gathered(), 0u);
}

TEST_F(RdmaGatherTest, BatchIsCutSoThatLargeSlotsNeedNoCopy) {
  UseSlotsOf(65536);
  std::vector<absl::string_view> data;
  for (size_t i = 0; i < 21; ++i) data.push_back(In(4100 * i, 4096));
  std::iota(memory_.begin(), memory_.end(), static_cast<unsigned char>(0));
  Send(data, holds_.Next());
  for (int i = 0; i < 20; ++i) nodes_->Turns(1000);
  EXPECT_EQ(gathered(), 21u / 3);
  EXPECT_TRUE(seen_ == std::vector<std::string>(data.begin(), data.end()));
}

}  // namespace
}  // namespace hawser
