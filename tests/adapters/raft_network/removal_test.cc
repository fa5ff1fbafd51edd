#include "adapters/raft_network/core/removal.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <utility>
#include <vector>

namespace hawser::raft_network_internal {
namespace {

using State = Removal::State;

class RemovalTest : public ::testing::Test {
 protected:
  void SetMembers(std::vector<uint64_t> voters, std::vector<uint64_t> learners = {}) {
    members_.Update({std::move(voters), std::move(learners), {}, {}}, ++index_);
    removal_.OnMembers(members_);
  }
  int QuestionsInPauses(int pauses, bool hears) {
    int questions = 0;
    for (int i = 0; i < pauses; ++i) questions += removal_.OnPause(hears) ? 1 : 0;
    return questions;
  }

  Membership members_{/*self=*/3};
  Removal removal_{/*self=*/3};
  uint64_t index_ = 10;
};

TEST_F(RemovalTest, LearnerAsksOnlyAfterALongSilenceAndVoterNever) {
  SetMembers({1, 2}, {3});
  EXPECT_EQ(removal_.state(), State::kUnsure);
  EXPECT_EQ(QuestionsInPauses(30, /*hears=*/true), 0);
  EXPECT_EQ(QuestionsInPauses(30, /*hears=*/false), 3);
  SetMembers({1, 2, 3});
  EXPECT_FALSE(removal_.MayAsk());
}

TEST_F(RemovalTest, ReplicaThatHasLeftAsksAfterEachPauseUntilAMajorityKnows) {
  SetMembers({1, 2, 3, 4});
  SetMembers({1, 2, 4});
  EXPECT_EQ(removal_.state(), State::kLeaving);
  EXPECT_EQ(QuestionsInPauses(5, /*hears=*/true), 5);
  EXPECT_FALSE(removal_.OnNotice(1, {1, 2, 4}));
  EXPECT_FALSE(removal_.OnNotice(1, {1, 2, 4}));
  EXPECT_TRUE(removal_.OnNotice(4, {1, 2, 4}));
  EXPECT_TRUE(removal_.End());
  EXPECT_FALSE(removal_.End());
  removal_.OnNotice(2, {1, 2, 4});
  SetMembers({1, 2});
  EXPECT_EQ(removal_.state(), State::kRemoved);
}

TEST_F(RemovalTest, NoticeMakesAVoterAskTheVotersOfItsSender) {
  SetMembers({1, 2, 3});
  EXPECT_FALSE(removal_.OnNotice(2, {2, 5, 6}));
  SetMembers({1, 2, 3});
  EXPECT_EQ(removal_.state(), State::kLeaving);
  EXPECT_EQ(removal_.VotersToAsk(members_), (std::vector<uint64_t>{2, 5, 6}));
}

}  // namespace
}  // namespace hawser::raft_network_internal
