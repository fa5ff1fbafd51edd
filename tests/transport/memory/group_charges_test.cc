// Tests how GroupCharges divides a budget among groups and peers.

#include "transport/memory/group_charges.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace hawser {
namespace {

class GroupChargesTest : public ::testing::Test, private Clock {
 protected:
  static constexpr uint64_t kLimit = 90 << 20;
  static constexpr uint64_t kSmall = 64 << 10;

  bool Keep(NodeId node, GroupId group, uint64_t bytes) {
    std::shared_ptr<void> charge = charges_->Charge(node, group, bytes, this);
    if (charge == nullptr) return false;
    kept_.push_back(std::move(charge));
    return true;
  }
  // Returns how many MiB the group gets in small charges.
  double Fill(NodeId node, GroupId group) {
    double bytes = 0;
    while (Keep(node, group, kSmall)) bytes += kSmall;
    return bytes / (1 << 20);
  }
  int64_t NowNs() const override { return now_ns_; }

  int64_t now_ns_ = 0;
  const std::shared_ptr<MemoryBudget> budget_ = std::make_shared<MemoryBudget>(kLimit);
  std::vector<std::shared_ptr<void>> kept_;  // Outlives charges_.
  const std::shared_ptr<GroupCharges> charges_ = std::make_shared<GroupCharges>(budget_);
};

TEST_F(GroupChargesTest, StalledGroupLeavesRoomForOtherGroupsAndPeers) {
  EXPECT_NEAR(Fill(2, 1), 30, 0.5);
  EXPECT_NEAR(Fill(2, 2), 10, 0.5);
  EXPECT_NEAR(Fill(3, 1), 50 / 3.0, 0.5);
  EXPECT_TRUE(Keep(2, 3, kLimit));
  kept_.clear();
  EXPECT_EQ(budget_->free_bytes(), kLimit);
  EXPECT_NEAR(Fill(2, 2), 30, 0.5);
}

TEST_F(GroupChargesTest, ManyStalledGroupsLeaveRoomForAHealthyOne) {
  for (GroupId group = 1; group <= 30; ++group) Fill(2, group);
  EXPECT_TRUE(Keep(2, 99, kSmall));
}

TEST_F(GroupChargesTest, ManyGroupsOfOnePeerGetHalf) {
  for (int round = 0; round < 10; ++round) {
    for (GroupId group = 0; group < 1000; ++group) Keep(2, group, kSmall);
  }
  EXPECT_NEAR(static_cast<double>(kept_.size() * kSmall), kLimit / 2.0, 1 << 20);
}

TEST_F(GroupChargesTest, HugeChargePassesBesideSmallOnesAndLeavesRoomForThem) {
  EXPECT_TRUE(Keep(2, 1, kSmall));
  EXPECT_TRUE(Keep(2, 1, UINT64_MAX));
  EXPECT_FALSE(Keep(2, 2, kLimit));
  EXPECT_NEAR(Fill(2, 2), 30, 0.5);
  kept_.clear();
  EXPECT_TRUE(Keep(2, 2, kLimit));
}

TEST_F(GroupChargesTest, StalledHugeChargesLetThoseOfAFewOtherGroupsPass) {
  for (GroupId group = 1; group <= 4; ++group) {
    EXPECT_TRUE(Keep(2, group, kLimit));
    now_ns_ += 1000 * kMs;
    EXPECT_FALSE(Keep(2, 9, kLimit));
    now_ns_ += 1000 * kMs;
    EXPECT_FALSE(Keep(2, group, kLimit));
  }
  EXPECT_FALSE(Keep(2, 9, kLimit));
}

}  // namespace
}  // namespace hawser
