// Tests messages for which their receiver has no memory.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "tests/support/address_space_limit.h"
#include "tests/support/fake_node.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// The parameter is the number of RDMA ports.
class PeerMemoryTest : public ::testing::TestWithParam<int> {
 protected:
  static constexpr GroupId kLargeGroup = 1;
  static constexpr GroupId kSmallGroup = 2;

  void SetUp() override {
    FakeNodeParts parts;
    parts.rdma_ports = GetParam();
    a_ = cluster_.Add(FakeOptions(1), parts);
    b_ = cluster_.Add(FakeOptions(2), parts);
    b_->raft.on_message = [this](NodeId, GroupId group, const MessageView&, Lease*) {
      if (group == kLargeGroup && rejects_) return b_->node()->RejectMessage();
      ++(group == kLargeGroup ? large_ : small_);
    };
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    cluster_.RunFor(1000);
  }
  // Sends `large` and a small append of another group every 100 ms, like a Raft that repeats.
  void Repeat(const TestAppend& large, uint64_t times) {
    for (uint64_t i = 0; i < times; ++i) {
      refused_ += a_->Send(2, kLargeGroup, large.view(), holds_.Next()) == SendResult::kTooLarge;
      a_->Send(2, kSmallGroup, TestAppend(i).view());
      cluster_.RunFor(100);
    }
  }
  void ExpectArrival(const TestAppend& large) {
    cluster_.RunFor(40000);
    EXPECT_EQ(a_->Describe(2).ledger.lost_total().messages, a_->raft.lost);
    ASSERT_EQ(a_->Send(2, kLargeGroup, large.view(), holds_.Next()), SendResult::kAccepted);
    EXPECT_TRUE(cluster_.RunUntil(
        [&] { return a_->Describe(2).ledger.queued.messages == 0 && large_ == 1; }));
    cluster_.RunFor(1000);
  }

  HoldCounter holds_;
  bool rejects_ = false;
  int refused_ = 0;
  int large_ = 0;
  int small_ = 0;
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
};

TEST_P(PeerMemoryTest, RepeatedMessageWithoutMemoryClosesEachLinkOnceAndArrivesWithMemory) {
  if (kFreedIsKept) GTEST_SKIP() << "sanitizers abort if there is no memory";
  const TestAppend large(1, std::string(64 << 20, 'x'));
  {
    const AddressSpaceLimit limit(48 << 20);
    Repeat(large, 50);
  }
  EXPECT_GE(small_, 45);
  EXPECT_GE(refused_, 45);
  EXPECT_LE(a_->Describe(2).disconnects, 1u + GetParam());
  ExpectArrival(large);
}

TEST_P(PeerMemoryTest, MessageIsNotDeliveredWithoutMemoryForACopy) {
  if (kFreedIsKept) GTEST_SKIP() << "sanitizers abort if there is no memory";
  const TestAppend large(1, std::string(64 << 20, 'x'));
  {
    const AddressSpaceLimit limit(120 << 20);
    Repeat(large, 50);
  }
  EXPECT_EQ(large_, 0);
  EXPECT_GE(refused_, 40);
  ExpectArrival(large);
}

TEST_P(PeerMemoryTest, MessageThatIsAlwaysRejectedClosesLinksLessAndLessOften) {
  const TestAppend large(1, std::string(300 << 10, 'x'));
  rejects_ = true;
  Repeat(large, 300);
  EXPECT_GE(small_, 280);
  EXPECT_LE(a_->raft.downs.size(), 6u);
  rejects_ = false;
  ExpectArrival(large);
}

INSTANTIATE_TEST_SUITE_P(Links, PeerMemoryTest, ::testing::Values(0, 1));

}  // namespace
}  // namespace hawser
