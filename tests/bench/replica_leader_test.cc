#include "bench/replication/replica_leader.h"

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "bench/replication/replica_follower.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/bench/default_workload.h"

namespace hawser::bench {
namespace {

Workload MakeWorkload(int followers, int depth) {
  Workload workload = DefaultWorkload();
  workload.set_followers(followers);
  workload.set_depth(depth);
  return workload;
}

PhaseGoal Entries(uint32_t entries) {
  PhaseGoal goal;
  goal.set_entries(entries);
  return goal;
}

PhaseGoal Nanoseconds(double ns) {
  PhaseGoal goal;
  goal.set_seconds(ns / 1e9);
  return goal;
}

// Returns the first indexes of all messages that are ready for `follower`.
std::vector<uint64_t> TakeAll(ReplicaLeader* leader, int follower) {
  std::vector<uint64_t> first_indices;
  AppendRange range;
  while (leader->NextMessage(follower, &range)) first_indices.push_back(range.first_index);
  return first_indices;
}

using Indices = std::vector<uint64_t>;

TEST(ReplicaLeaderTest, KeepsDepthEntriesUncommitted) {
  ReplicaLeader leader(MakeWorkload(2, 3));
  leader.BeginPhase(Entries(100), 0);
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{1, 2, 3}));
  EXPECT_EQ(TakeAll(&leader, 1), (Indices{1, 2, 3}));
  // When an entry commits, the leader appends another one.
  EXPECT_TRUE(leader.OnAppResp(0, 1, 10));
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{4}));
  // An acknowledgement of a committed entry changes nothing.
  EXPECT_TRUE(leader.OnAppResp(1, 1, 11));
  EXPECT_EQ(TakeAll(&leader, 0), Indices{});
  // A response acknowledges all entries up to its index, here two more.
  EXPECT_TRUE(leader.OnAppResp(1, 3, 12));
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{5, 6}));
  EXPECT_EQ(TakeAll(&leader, 1), (Indices{4, 5, 6}));
}

// needed[n - 1] is the number of responses that the leader needs from n followers: together with
// the leader, they are a majority of n + 1 members.
TEST(ReplicaLeaderTest, EntryIsCommittedByAMajority) {
  const int needed[] = {1, 1, 2, 2, 3, 3, 4, 4};
  for (int followers = 1; followers <= 8; ++followers) {
    ReplicaLeader leader(MakeWorkload(followers, 1));
    leader.BeginPhase(Entries(10), 0);
    for (int i = 0; i < followers; ++i) EXPECT_EQ(TakeAll(&leader, i), (Indices{1}));
    for (int i = 0; i < needed[followers - 1]; ++i) {
      EXPECT_EQ(TakeAll(&leader, 0), Indices{}) << followers << " followers, " << i << " responses";
      // The last followers respond first, because it must not matter which ones respond.
      EXPECT_TRUE(leader.OnAppResp(followers - 1 - i, 1, 5));
    }
    EXPECT_EQ(TakeAll(&leader, 0), (Indices{2})) << followers << " followers";
  }
}

TEST(ReplicaLeaderTest, LatencyIsTheTimeFromAppendToCommit) {
  ReplicaLeader leader(MakeWorkload(2, 2));
  leader.BeginPhase(Entries(3), 1000);
  TakeAll(&leader, 0);
  EXPECT_TRUE(leader.OnAppResp(0, 1, 1050));  // Entry 1 took 50 ns; entry 3 is appended at 1050.
  TakeAll(&leader, 0);
  EXPECT_TRUE(leader.OnAppResp(0, 2, 1070));  // Entry 2 took 70 ns.
  TakeAll(&leader, 0);
  EXPECT_TRUE(leader.OnAppResp(0, 3, 1150));  // Entry 3 took 100 ns; the goal is reached.
  const Measurement result = leader.Result();
  EXPECT_EQ(result.committed(), 3);
  EXPECT_DOUBLE_EQ(result.seconds(), 150e-9);
  EXPECT_DOUBLE_EQ(result.metrics().p50_us(), 0.07);
  EXPECT_DOUBLE_EQ(result.metrics().max_us(), 0.1);
}

// CPU time and bytes are measured for all entries that are appended in a phase, so no follower may
// have work left when the phase ends.
TEST(ReplicaLeaderTest, LeaderIsIdleOnlyAfterAllFollowersResponded) {
  ReplicaLeader leader(MakeWorkload(2, 2));
  EXPECT_TRUE(leader.Idle());
  leader.BeginPhase(Entries(1), 0);
  EXPECT_FALSE(leader.Idle());
  TakeAll(&leader, 0);
  EXPECT_TRUE(leader.OnAppResp(0, 1, 10));
  EXPECT_EQ(TakeAll(&leader, 0), Indices{});  // The goal is reached, so nothing is appended.
  EXPECT_TRUE(leader.OnAppResp(0, 2, 10));
  EXPECT_FALSE(leader.Idle());
  TakeAll(&leader, 1);
  EXPECT_FALSE(leader.Idle());
  EXPECT_TRUE(leader.OnAppResp(1, 2, 20));
  EXPECT_TRUE(leader.Idle());
  EXPECT_EQ(leader.Result().committed(), 1);
  EXPECT_EQ(leader.Result().appended(), 2);
}

TEST(ReplicaLeaderTest, TimedPhaseEndsWithTheFirstResponseAfterItsDuration) {
  ReplicaLeader leader(MakeWorkload(1, 1));
  leader.BeginPhase(Nanoseconds(100), 1000);
  TakeAll(&leader, 0);
  EXPECT_TRUE(leader.OnAppResp(0, 1, 1099));
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{2}));
  EXPECT_TRUE(leader.OnAppResp(0, 2, 1130));
  EXPECT_TRUE(leader.Idle());
  EXPECT_EQ(leader.Result().committed(), 2);
  EXPECT_DOUBLE_EQ(leader.Result().seconds(), 130e-9);
}

// Entries of the previous phase, which were uncommitted during the pause, are not measured.
TEST(ReplicaLeaderTest, NextPhaseContinuesIndexesAndMeasuresOnlyNewEntries) {
  ReplicaLeader leader(MakeWorkload(1, 2));
  leader.BeginPhase(Entries(1), 0);
  TakeAll(&leader, 0);
  EXPECT_TRUE(leader.OnAppResp(0, 2, 10));
  ASSERT_TRUE(leader.Idle());
  leader.BeginPhase(Entries(2), 1'000'000);
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{3, 4}));
  EXPECT_TRUE(leader.OnAppResp(0, 4, 1'000'007));
  EXPECT_EQ(leader.Result().committed(), 2);
  EXPECT_DOUBLE_EQ(leader.Result().metrics().max_us(), 0.007);
}

// Without this limit, a contestant could win by neglecting one follower.
TEST(ReplicaLeaderTest, LeaderStopsAppendingWhenAFollowerLagsTooFar) {
  ReplicaLeader leader(MakeWorkload(2, 4));
  leader.BeginPhase(Entries(1'000'000), 0);
  uint64_t last = 0;
  for (;;) {
    const Indices taken = TakeAll(&leader, 0);
    if (taken.empty()) break;
    last = taken.back();
    ASSERT_LE(last, uint64_t{4 + kMaxLagMessages});
    ASSERT_TRUE(leader.OnAppResp(0, last, 1));
  }
  EXPECT_EQ(last, uint64_t{4 + kMaxLagMessages});
  TakeAll(&leader, 1);
  EXPECT_TRUE(leader.OnAppResp(1, 10, 2));
  EXPECT_EQ(TakeAll(&leader, 0).size(), 4u);
}

TEST(ReplicaLeaderTest, ResponseToUnsentEntryIsRefused) {
  ReplicaLeader leader(MakeWorkload(2, 4));
  leader.BeginPhase(Entries(10), 0);
  EXPECT_FALSE(leader.OnAppResp(0, 1, 1));
  AppendRange range;
  ASSERT_TRUE(leader.NextMessage(0, &range));
  EXPECT_TRUE(leader.OnAppResp(0, 1, 1));
  EXPECT_FALSE(leader.OnAppResp(0, 2, 1));
  EXPECT_FALSE(leader.OnAppResp(1, 1, 1));
}

// Runs a leader and its followers without a network. No combination of message size and ack_every
// may block them.
TEST(ReplicaLeaderTest, EveryAckPolicyReachesTheGoal) {
  for (const int depth : {1, 2, 7, 16}) {
    for (const int per_message : {1, 2, 5}) {
      for (const int ack_every : {1, 3, 64}) {
        if (per_message > depth) continue;
        Workload workload = MakeWorkload(2, depth);
        workload.set_entries_per_message(per_message);
        workload.set_ack_every(ack_every);
        ReplicaLeader leader(workload);
        ReplicaFollower followers[] = {ReplicaFollower(workload), ReplicaFollower(workload)};
        for (int phase = 0; phase < 3; ++phase) {
          leader.BeginPhase(Entries(100), 0);
          for (int turn = 0; turn < 1000 && !leader.Idle(); ++turn) {
            AppendRange range;
            const int i = turn % 2;
            if (!leader.NextMessage(i, &range)) continue;
            followers[i].BeginAppend(range.first_index - 1);
            for (int e = 0; e < per_message; ++e) {
              followers[i].OnEntry(range.first_index + static_cast<uint64_t>(e),
                                   std::string(64, 'x'));
            }
            const ReplicaFollower::Verdict verdict = followers[i].EndAppend();
            ASSERT_NE(verdict, ReplicaFollower::Verdict::kBroken);
            if (verdict != ReplicaFollower::Verdict::kRespond) continue;
            ASSERT_TRUE(leader.OnAppResp(i, followers[i].last_index(), 1));
          }
          ASSERT_TRUE(leader.Idle()) << "depth " << depth << ", " << per_message
                                     << " entries per message, ack_every " << ack_every;
          ASSERT_GE(leader.Result().committed(), 100);
        }
      }
    }
  }
}

TEST(ReplicaLeaderTest, OpenLoopAwaitsNoResponseBetweenItsEntries) {
  Workload workload = MakeWorkload(2, 8);
  workload.set_rate(1000);
  ReplicaLeader leader(workload);
  leader.BeginPhase(Entries(2), 0);
  for (int follower = 0; follower < 2; ++follower) {
    EXPECT_EQ(TakeAll(&leader, follower), Indices{1});
    EXPECT_TRUE(leader.AwaitsResponse());
    EXPECT_TRUE(leader.OnAppResp(follower, 1, 10));
  }
  EXPECT_FALSE(leader.AwaitsResponse());
  EXPECT_FALSE(leader.Idle());
}

TEST(ReplicaLeaderTest, OpenLoopMeasuresFromTheTimeAtWhichEntriesAreDue) {
  Workload workload = MakeWorkload(1, 2);
  workload.set_rate(10'000'000);  // One entry every 100 ns.
  ReplicaLeader leader(workload);
  leader.BeginPhase(Entries(4), 1000);
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{1}));
  EXPECT_EQ(leader.AppendDue(1050), 1100);
  EXPECT_EQ(leader.AppendDue(1100), 1200);
  // Two entries may be uncommitted, so entry 3 is appended late.
  EXPECT_GT(leader.AppendDue(1350), 1350);
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{2}));
  EXPECT_TRUE(leader.OnAppResp(0, 2, 1400));
  EXPECT_EQ(TakeAll(&leader, 0), (Indices{3, 4}));
  EXPECT_FALSE(leader.Idle());
  EXPECT_TRUE(leader.OnAppResp(0, 4, 1500));
  EXPECT_TRUE(leader.Idle());
  const Measurement result = leader.Result();
  EXPECT_EQ(result.committed(), 4);
  // The entries were due at 1000, 1100, 1200 and 1300.
  std::vector<std::pair<double, uint32_t>> buckets;
  for (const LatencyBucket& bucket : result.latencies()) {
    buckets.emplace_back(bucket.up_to_us(), bucket.count());
  }
  EXPECT_THAT(buckets, ::testing::ElementsAre(::testing::Pair(0.2, 1), ::testing::Pair(0.301, 2),
                                              ::testing::Pair(0.4, 1)));
}

}  // namespace
}  // namespace hawser::bench
