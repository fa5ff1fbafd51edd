#include "adapters/raft_network/core/unconfirmed_bytes.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

namespace hawser::raft_network_internal {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class UnconfirmedBytesTest : public ::testing::Test {
 protected:
  // Sends entries of 1 MiB behind `index` until the follower is full, and returns their number.
  uint64_t Fill(UnconfirmedBytes* follower, uint64_t index) {
    uint64_t count = 0;
    while (count < 100 && !follower->IsFull(12 * kMiB)) {
      follower->OnSent(index + ++count, kMiB, node_);
    }
    return count;
  }

  const std::shared_ptr<void> node_ = std::make_shared<char>();
};

TEST_F(UnconfirmedBytesTest, ConfirmationsMakeRoomAgain) {
  UnconfirmedBytes follower;
  EXPECT_EQ(Fill(&follower, 0), 12);
  EXPECT_FALSE(follower.IsFull(/*node_bytes_max=*/0));
  follower.OnConfirmed(1);
  EXPECT_EQ(Fill(&follower, 12), 1);
  follower.OnConfirmed(13);
  EXPECT_EQ(Fill(&follower, 13), 12);
}

TEST_F(UnconfirmedBytesTest, PipelineWithHalfOfTheLimitIsNeverHeldBack) {
  UnconfirmedBytes follower;
  for (uint64_t index = 1; index < 1000; ++index) {
    ASSERT_FALSE(follower.IsFull(12 * kMiB)) << index;
    follower.OnSent(index, kMiB, node_);
    if (index > 5) follower.OnConfirmed(index - 5);
  }
}

TEST_F(UnconfirmedBytesTest, FollowersWithABacklogShareTheLimitOfTheirNode) {
  auto first = std::make_unique<UnconfirmedBytes>();
  UnconfirmedBytes second;
  UnconfirmedBytes small;
  small.OnSent(1, kMiB - 1, node_);
  EXPECT_EQ(Fill(first.get(), 0), 12);
  EXPECT_EQ(Fill(&second, 0), 6);
  EXPECT_FALSE(small.IsFull(/*node_bytes_max=*/1));
  first.reset();
  EXPECT_EQ(Fill(&second, 6), 6);
}

}  // namespace
}  // namespace hawser::raft_network_internal
