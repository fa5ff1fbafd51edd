// Tests that an OwnedMessage keeps a message, and that the self-check exposes a kept view.

#include "transport/owned_message.h"

#include <gmock/gmock.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"
#include "transport/memory/checked_hold.h"

namespace hawser {
namespace {

class OwnedMessageTest : public ::testing::Test {
 protected:
  void SetUp() override {
    b_->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease* lease) {
      views_.push_back(message);
      owned_.emplace_back(message, std::move(*lease));
      if (message.entries.empty()) return;
      EXPECT_EQ(owned_.back().view().entries[0].data.begin(), message.entries[0].data.begin());
    };
    ASSERT_TRUE(cluster_.Connect(a_, b_));
  }
  bool Arrive(size_t count) {
    return cluster_.RunUntil([&] { return owned_.size() == count; });
  }

  std::vector<MessageView> views_;
  FakeCluster cluster_;
  std::vector<OwnedMessage> owned_;
  FakeNode* const a_ = cluster_.Add(1);
  FakeNode* const b_ = cluster_.Add(2);
};

TEST_F(OwnedMessageTest, QueuedAppendsKeepTheirEntriesAfterTheNodeHasStopped) {
  const auto data = [](size_t i) { return std::string(i * i * 20, static_cast<char>(i)); };
  for (size_t i = 0; i < 100; ++i) a_->Send(2, /*group=*/0, TestAppend(i, data(i)).view());
  ASSERT_TRUE(Arrive(100));
  b_->Stop();
  for (size_t i = 0; i < 100; ++i) {
    EXPECT_TRUE(owned_[i].view() == TestAppend(i, data(i)).view()) << i;
  }
}

TEST_F(OwnedMessageTest, MovedMessageKeepsItsSnapshotAndLeavesAnEmptyOne) {
  const TestSnapshot first("first");
  a_->Send(2, /*group=*/0, first.view());
  a_->Send(2, /*group=*/0, TestSnapshot("second").view());
  ASSERT_TRUE(Arrive(2));
  owned_[1] = std::move(owned_[0]);
  EXPECT_TRUE(owned_[1].view() == first.view());
  EXPECT_TRUE(owned_[0].view() == MessageView());
}

TEST_F(OwnedMessageTest, SelfCheckOverwritesTheArraysOfMessagesAndCalls) {
  if (!IsSelfCheckOn()) GTEST_SKIP() << "needs HAWSER_SELF_CHECK=1";
  const auto names_the_remedy = testing::HasSubstr("OwnedMessage");
  a_->Send(2, /*group=*/0, TestAppend(1).view());
  ASSERT_TRUE(Arrive(1));
  EXPECT_THAT(std::string(views_[0].entries[0].data), names_the_remedy);
  a_->CallAppend(2, /*group=*/0, TestAppend(2).view(), {}, /*deadline_ms=*/0, [](CallResult) {});
  ASSERT_TRUE(Arrive(2));
  EXPECT_THAT(std::string(views_[1].entries[0].data), names_the_remedy);
  a_->Send(2, /*group=*/0, TestSnapshot("state").view());
  ASSERT_TRUE(Arrive(3));
  EXPECT_THAT(std::string(views_[2].snapshot->data), names_the_remedy);
}

}  // namespace
}  // namespace hawser
