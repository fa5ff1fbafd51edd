#include "transport/stream/queue_shares.h"

#include <gtest/gtest.h>

namespace hawser {
namespace {

// Adds up to `count` messages of 1000 bytes to `backlog`, and returns how many were admitted.
int Offer(QueueShares* shares, GroupId group, int count, Tally* backlog) {
  int admitted = 0;
  for (; admitted < count && shares->Admit(group, /*is_proposal=*/false, 1000, *backlog);
       ++admitted) {
    backlog->Add(1000);
  }
  return admitted;
}

TEST(QueueSharesTest, SingleGroupHasTheWholeQueue) {
  QueueShares shares;
  Tally backlog = {150, 150000};
  shares.OnRoom(7);
  EXPECT_EQ(Offer(&shares, 7, 1000, &backlog), 1000);
}

TEST(QueueSharesTest, GroupLeavesRoomForThoseThatHaveOnlySentBundles) {
  QueueShares shares;
  Tally backlog = {150, 150000};
  shares.OnRoom(7);
  shares.OnBundle();
  EXPECT_EQ(Offer(&shares, 7, 1000, &backlog), 11);
}

TEST(QueueSharesTest, ProposalsOfAllGroupsHaveOneShare) {
  QueueShares shares;
  Tally backlog = {150, 150000};
  shares.OnRoom(1);
  EXPECT_EQ(Offer(&shares, 2, 1000, &backlog), 11);
  GroupId group = 3;
  for (; shares.Admit(group, /*is_proposal=*/true, 1000, backlog); ++group) backlog.Add(1000);
  EXPECT_EQ(group, 3 + 11);
  EXPECT_EQ(Offer(&shares, 1, 5, &backlog), 5);
}

TEST(QueueSharesTest, GroupWithABacklogLeavesRoomUntilTheQueueIsHalfEmpty) {
  QueueShares shares;
  Tally backlog = {150, 150000};
  shares.OnRoom(1);
  EXPECT_EQ(Offer(&shares, 2, 1000, &backlog), 11);
  EXPECT_EQ(Offer(&shares, 1, 5, &backlog), 5);
  EXPECT_EQ(Offer(&shares, 2, 1000, &backlog), 0);
  shares.OnRoom(1);
  backlog = {150, 150000};
  EXPECT_EQ(Offer(&shares, 2, 1000, &backlog), 11);
}

}  // namespace
}  // namespace hawser
