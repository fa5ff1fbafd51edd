// Tests fast elections in clusters whose election timers never end.

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/fast_cluster.h"
#include "tests/adapters/nuraft/migrating_server.h"
#include "tests/adapters/nuraft/slow_sockets.h"

namespace hawser {
namespace {

TEST_F(NuRaftFastElectionTest, StoppedLeaderIsReplacedInEachGroupInOneTerm) {
  groups_ = 3;
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).Stop();
  for (int group = 0; group < groups_; ++group) {
    EXPECT_NE(0, Successor(group));
    EXPECT_EQ(2u, process(2).rafts[group]->get_term());
  }
  EXPECT_TRUE(Counts(2, Evidence::kStopped));
  EXPECT_TRUE(Counts(3, Evidence::kStopped));
}

TEST_F(NuRaftFastElectionTest, ProcessWithAServerThatStillRunsIsReplacedOnlyAfterSilence) {
  groups_ = 2;
  options_.peer_suspect_ms = 2000;
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).rafts[0]->shutdown();
  process(1).groups[0]->shutdown();
  process(1).transport->shutdown();
  EXPECT_NE(0, Successor(1));
  EXPECT_TRUE(Counts(2, Evidence::kSilent));
}

TEST_F(NuRaftFastElectionTest, VoterWithTheHighestRemainingPriorityWins) {
  priorities_ = {100, 0, 10, 30, 20};
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).Stop();
  EXPECT_EQ(4, Successor());
}

TEST_F(NuRaftFastElectionTest, LearnerCountsNeitherForTheMajorityNorForThePriority) {
  priorities_ = {100, 100, 0, 1};
  learner_ = 2;
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).Stop();
  EXPECT_EQ(4, Successor());
}

TEST_F(NuRaftFastElectionTest, LearnerKeepsItsLeader) {
  learner_ = 3;
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).Stop();
  ASSERT_TRUE(Until([&] { return !process(2).rafts[0]->is_leader_alive(); }));
  std::this_thread::sleep_for(std::chrono::milliseconds(100));
  EXPECT_TRUE(process(3).rafts[0]->is_leader_alive());
}

TEST_F(NuRaftFastElectionTest, EachMemberKnowsTheVotersWithoutTheOption) {
  options_.fast_election = FastElection::kOff;
  ASSERT_NO_FATAL_FAILURE(Start());
  const auto all_have = [&](const std::vector<NodeId>& voters) {
    for (const Process& each : processes_) {
      const std::vector<VoterSet> sets = each.transport->transport()->Describe().voter_sets;
      if (sets.size() != 1 || sets[0].voters != voters) return false;
    }
    return true;
  };
  EXPECT_TRUE(Until([&] { return all_have({1, 2, 3}); }));
  ASSERT_TRUE(Until([&] {
    return process(1).rafts[0]->flip_learner_flag(3, true)->get_result_code() == nuraft::OK;
  }));
  EXPECT_TRUE(Until([&] { return all_have({1, 2}); }));
}

TEST_F(NuRaftFastElectionTest, ClusterWithCustomQuorumsReplacesItsLeader) {
  priorities_ = {1, 1, 0, 0};
  params_.with_custom_commit_quorum_size(2).with_custom_election_quorum_size(3);
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).Stop();
  EXPECT_EQ(2, Successor());
}

TEST_F(NuRaftFastElectionTest, FollowersWithAResolverConnectToEachOther) {
  asio_.custom_resolver_ = [](const std::string& host, const std::string& port, const auto& done) {
    done(host, port, {});
  };
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).Stop();
  EXPECT_NE(0, Successor());
}

TEST_F(NuRaftFastElectionTest, LeaseEndsAlthoughFailedRequestsDelayTheHeartbeats) {
  params_.rpc_failure_backoff_ = kNeverMs;
  ASSERT_NO_FATAL_FAILURE(Start());
  params_.leadership_expiry_ = 2000;
  process(1).rafts[0]->update_params(params_);
  process(2).Stop();
  process(3).Stop();
  EXPECT_TRUE(Until([&] { return !process(1).rafts[0]->is_leader(); }));
}

TEST_F(NuRaftFastElectionTest, LeaderWhoseLeaseBecomesTooLongStepsDownOnlyWithoutQuorum) {
  options_.peer_suspect_ms = 2400;
  ASSERT_NO_FATAL_FAILURE(Start());
  params_.leadership_expiry_ = kNeverMs;
  process(1).rafts[0]->update_params(params_);
  process(3).Stop();
  std::this_thread::sleep_for(std::chrono::milliseconds(options_.peer_suspect_ms));
  EXPECT_TRUE(process(1).rafts[0]->is_leader());
  process(2).Stop();
  EXPECT_TRUE(Until([&] { return !process(1).rafts[0]->is_leader(); }));
}

TEST_F(NuRaftFastElectionTest, OnlyTheLeaderHasTheLease) {
  groups_ = 2;
  params_.leadership_expiry_ = 40000;
  ASSERT_NO_FATAL_FAILURE(Start());
  EXPECT_TRUE(Until([&] { return process(1).transport->HasLease(); }));
  EXPECT_TRUE(Until([&] { return process(1).groups[0]->HasLease(); }));
  EXPECT_FALSE(process(2).transport->HasLease());
  process(1).rafts[0]->yield_leadership(/*immediate_yield=*/false, /*successor_id=*/2);
  ASSERT_TRUE(Until([&] { return process(2).transport->HasLease(); }));
  EXPECT_FALSE(process(1).transport->HasLease());
  process(1).rafts[1]->shutdown();
  EXPECT_FALSE(process(1).groups[0]->HasLease());
  process(1).Stop();
  ASSERT_EQ(2, Successor(1));
  EXPECT_TRUE(Until([&] { return process(2).groups[0]->HasLease(); }));
}

TEST(NuRaftMigrationTest, FastElectionIsRefused) {
  Server server(1);
  server.options.fast_election = FastElection::kOn;
  const absl::Status status = server.Start(Kind::kMigration);
  EXPECT_TRUE(absl::IsInvalidArgument(status));
  EXPECT_TRUE(absl::StrContains(status.message(), "fast_election")) << status;
}

// Servers without a common entry, whose repair takes several election timeouts. Start waits until
// all of them have committed.
class NuRaftDifferentLogsTest : public NuRaftFastElectionTest {
 protected:
  void StartWith(int entries, size_t entry_bytes) {
    options_.fast_election = FastElection::kOff;
    priorities_ = {1, 1, 1};
    params_.with_election_timeout_lower(1000).with_election_timeout_upper(2000);
    prepare_ = [entries, entry_bytes](MemoryState* state) {
      nuraft::srv_state stored;
      stored.set_term(3 * static_cast<nuraft::ulong>(entries));
      state->save_state(stored);
      for (int i = 0; i < entries; ++i) {
        // Each entry has a term of its own, so a rejection takes the leader back by only two.
        const int term = 3 * i + 4 - state->server_id();
        auto entry = std::make_shared<nuraft::log_entry>(term, nuraft::buffer::alloc(entry_bytes));
        state->load_log_store()->append(entry);
      }
    };
    Start();
  }
};

TEST_F(NuRaftDifferentLogsTest, CommitAfterManyRejections) {
  asio_.write_resp_meta_ = [](const nuraft::asio_service::meta_cb_params&) {
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
    return std::string();
  };
  ASSERT_NO_FATAL_FAILURE(StartWith(/*entries=*/600, sizeof(int)));
}

TEST_F(NuRaftDifferentLogsTest, CommitAfterASlowFirstAppend) {
  callback_ = [](nuraft::cb_func::Type type, nuraft::cb_func::Param*) {
    if (type == nuraft::cb_func::BecomeLeader) SlowDownSockets(2 << 20);
    return nuraft::cb_func::Ok;
  };
  ASSERT_NO_FATAL_FAILURE(StartWith(/*entries=*/1, 12 << 20));
}

}  // namespace
}  // namespace hawser
