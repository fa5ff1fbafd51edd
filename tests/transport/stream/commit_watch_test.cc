// Tests which appends CommitWatch takes for commits.

#include "transport/stream/commit_watch.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace hawser {
namespace {

class CommitWatchTest : public ::testing::Test {
 protected:
  // Sends an append with entries, and lets a millisecond pass.
  void Append(GroupId group, uint64_t commit, bool is_committed = false) {
    if (watch_.Wants(group, /*has_entries=*/true, now_ns_)) {
      watch_.OnAppend(group, commit, is_committed ? commit / 2 : commit + 1, now_ns_);
    }
    now_ns_ += kMs;
  }
  bool SeesCommits() const { return watch_.SeesCommits(now_ns_); }

  CommitWatch watch_;
  int64_t now_ns_ = 0;
};

TEST_F(CommitWatchTest, CommitsAreSeenUntilHalfASecondAfterTheLastOne) {
  EXPECT_FALSE(SeesCommits());
  Append(7, 1);
  for (uint64_t commit = 2; commit <= 2000; ++commit) {
    Append(7, commit);
    ASSERT_TRUE(SeesCommits()) << commit;
  }
  for (int ms = 0; ms < 600; ++ms) Append(7, 2000);
  EXPECT_FALSE(SeesCommits());
}

TEST_F(CommitWatchTest, OldAppendsFromTheQueueOfASlowFollowerAreNoCommits) {
  Append(7, 2000);
  for (uint64_t commit = 1; commit <= 2000; ++commit) {
    Append(7, commit);
    ASSERT_FALSE(SeesCommits()) << commit;
  }
}

TEST_F(CommitWatchTest, IndexesOfDifferentGroupsAreNotCompared) {
  for (uint64_t ms = 0; ms < 2000; ++ms) {
    Append(1 + ms % 30, 1 + ms % 30);
    ASSERT_FALSE(SeesCommits()) << ms;
  }
}

TEST_F(CommitWatchTest, CommitsAreSeenBesideTheCatchUpsOfIdleGroups) {
  for (uint64_t commit = 1; commit <= 500; ++commit) {
    for (GroupId idle = 100; idle < 119; ++idle) Append(idle, 5000, /*is_committed=*/true);
    Append(7, commit);
    ASSERT_EQ(SeesCommits(), commit > 1) << commit;
  }
}

TEST_F(CommitWatchTest, CommitsAreSeenIfEachGroupWritesOnlyOnce) {
  for (GroupId group = 1; group <= 2000; ++group) {
    Append(group, 5);
    if (group <= 10) continue;
    Append(group - 10, 6, /*is_committed=*/true);
    ASSERT_TRUE(SeesCommits()) << group;
  }
}

}  // namespace
}  // namespace hawser
