// Tests that responses and errors count only in the term and the role of their requests.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "hawser/adapters/nuraft/migration.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

constexpr int kNeverMs = 1000000;
constexpr int kBatch = 10;

// Has no instances.
struct Access : nuraft::raft_server {
  using raft_server::become_leader;
  using raft_server::cancel_task;
  using raft_server::config_changing_;
  using raft_server::im_learner_;
  using raft_server::initiate_vote;
  using raft_server::peers_;
  using raft_server::request_prevote;
  using raft_server::schedule_task;
  using raft_server::sm_commit_paused_;
  using raft_server::status_check_timer_;
  using raft_server::update_term;
  using raft_server::write_paused_;
};

// Server 1 has the transport of the parameter. Servers 2 and 3 run on demand.
// No timer fires, and no result reaches server 1 while a test holds its lock.
class NuRaftTermGuardTest : public testing::TestWithParam<Kind> {
 protected:
  void SetUp() override {
    for (Server* const server : {&first_, &second_, &third_}) {
      server->params.with_election_timeout_lower(kNeverMs);
      server->params.with_election_timeout_upper(2 * kNeverMs);
      server->params.heart_beat_interval_ = kNeverMs / 10;
      server->params.leadership_expiry_ = -1;
    }
    first_.params.max_append_size_ = kBatch;
    ASSERT_EQ(absl::OkStatus(), first_.Start(GetParam()));
  }

  void StartSecond() {
    const bool has_hawser = GetParam() == Kind::kFinished;
    ASSERT_EQ(absl::OkStatus(), second_.Start(has_hawser ? Kind::kFinished : Kind::kAsio));
    ASSERT_TRUE(Until([&] { return !has_hawser || first_.HawserPeers() == 1; }));
  }

  nuraft::raft_server& raft() { return *first_.raft(); }
  nuraft::peer& peer(int id) { return *(raft().*&Access::peers_).at(id); }
  void EndTerm() { (raft().*&Access::update_term)(raft().get_term() + 1); }
  void Lead() {
    const NuRaftInternals locked(&raft());
    EndTerm();
    (raft().*&Access::become_leader)();
  }
  void Remove(int id) {
    raft().*& Access::config_changing_ = false;
    EXPECT_TRUE(raft().remove_srv(id)->get_accepted());
  }
  bool BecomesFree(int id) {
    return Until([&] {
      const NuRaftInternals locked(&raft());
      return !peer(id).is_busy();
    });
  }
  void LeadSecond() {
    ASSERT_NO_FATAL_FAILURE(StartSecond());
    Lead();
    ASSERT_TRUE(Until([&] { return second_.raft()->get_committed_log_idx() == 1; }));
    ASSERT_TRUE(BecomesFree(2));
  }

  // Makes server 1 lead all servers. Server 2 is a learner with the highest priority.
  void LeadWithLearner() {
    ASSERT_NO_FATAL_FAILURE(StartSecond());
    const bool has_hawser = GetParam() == Kind::kFinished;
    ASSERT_EQ(absl::OkStatus(), third_.Start(has_hawser ? Kind::kFinished : Kind::kAsio));
    ASSERT_TRUE(Until([&] { return !has_hawser || first_.HawserPeers() == 2; }));
    Lead();
    for (Server* const server : {&first_, &second_, &third_}) {
      ASSERT_TRUE(Until([&] { return server->raft()->get_committed_log_idx() == 1; }));
    }
    ASSERT_TRUE(BecomesFree(2) && BecomesFree(3));
    const NuRaftInternals locked(&raft());
    raft().get_srv_config(2)->set_learner(true);
    raft().get_srv_config(2)->set_priority(100);
  }
  // Makes NuRaft look for a server with a higher priority at the next response.
  void CheckPriorities() {
    nuraft::raft_params params = raft().get_current_params();
    params.leadership_transfer_min_wait_time_ = 1;
    raft().update_params(params);
    (raft().*&Access::status_check_timer_).set_duration_ms(500);
    ASSERT_TRUE(Until([&] { return (raft().*&Access::status_check_timer_).timeout(); }));
    NuRaftInternals(&raft()).SendAppend(3);
    ASSERT_TRUE(BecomesFree(3));
  }

  // Makes server 1 lead with three batches of an earlier term, which server 2 lacks.
  void LeadWithEarlierEntries() {
    EndTerm();
    const ptr<nuraft::buffer> data = nuraft::buffer::alloc(sizeof(int));
    data->put(7);
    auto entry = std::make_shared<nuraft::log_entry>(/*term=*/1, data);
    for (int i = 0; i < 3 * kBatch; ++i) first_.disk()->append(entry);
    Lead();
  }
  bool SecondHasConfirmed(uint64_t index) {
    return Until([&] {
      const NuRaftInternals locked(&raft());
      return peer(2).get_next_log_idx() == index + 1;
    });
  }

  // Calls `steps` with the lock. Returns how many entries the result from server `id` then adds.
  uint64_t EntriesAddedAfter(int id, const std::function<void()>& steps) {
    uint64_t before = 0;
    {
      const NuRaftInternals locked(&raft());
      steps();
      EXPECT_TRUE(peer(id).is_busy());
      before = raft().get_last_log_idx();
    }
    EXPECT_TRUE(BecomesFree(id));
    return raft().get_last_log_idx() - before;
  }
  // Like EntriesAddedAfter, for steps that follow the attempt to remove server 3.
  uint64_t EntriesAddedByError(const std::function<void()>& steps) {
    return EntriesAddedAfter(3, [&] {
      Lead();
      Remove(3);
      steps();
    });
  }

  ptr<nuraft::rpc_client> NewClient(const std::string& endpoint) {
    return NuRaftInternals::ContextOf(&raft()).rpc_cli_factory_->create_client(endpoint);
  }
  static std::string Endpoint(int id) { return "127.0.0.1:" + std::to_string(kPort + id); }

  // Returns the type of the response, or that of the request which the error names.
  static int ResultOf(const ptr<nuraft::rpc_client>& client, nuraft::msg_type type, uint64_t term,
                      int to, int from = 1) {
    auto request = std::make_shared<nuraft::req_msg>(term, type, from, to, 0, 0, 0);
    const auto result = std::make_shared<std::atomic<int>>(0);
    nuraft::rpc_handler done = [result](auto& response, auto& error) {
      *result = response != nullptr ? response->get_type() : error->req()->get_type();
    };
    client->send(request, done);
    EXPECT_TRUE(Until([&] { return *result != 0; }));
    return *result;
  }

  std::atomic<bool> pauses_{true};
  Server first_{1};
  Server second_{2};
  Server third_{3};
};

TEST_P(NuRaftTermGuardTest, LeaderRemovesAServerAfterItsError) {
  EXPECT_EQ(1u, EntriesAddedByError([] {}));
}

TEST_P(NuRaftTermGuardTest, ErrorOfAnEndedTermOnlyReplacesTheClient) {
  EXPECT_EQ(0u, EntriesAddedByError([&] { EndTerm(); }));
  EXPECT_TRUE(peer(3).need_to_reconnect());
}

TEST_P(NuRaftTermGuardTest, ErrorAfterAResignationAddsNoEntry) {
  EXPECT_EQ(0u, EntriesAddedByError([&] { raft().yield_leadership(/*immediate_yield=*/true); }));
}

TEST_P(NuRaftTermGuardTest, ErrorAfterAReelectionAddsNoEntry) {
  EXPECT_EQ(0u, EntriesAddedByError([&] { Lead(); }));
}

TEST_P(NuRaftTermGuardTest, FailedPreVoteContinuesNoRemoval) {
  const auto steps = [&] {
    peer(3).set_leave_flag();
    (raft().*&Access::request_prevote)();
  };
  EXPECT_EQ(0u, EntriesAddedAfter(3, steps));
  ASSERT_TRUE(BecomesFree(2));
  EXPECT_EQ(1, peer(2).get_rpc_errs());
}

TEST_P(NuRaftTermGuardTest, LateConsentToLeaveAddsNoEntry) {
  ASSERT_NO_FATAL_FAILURE(LeadSecond());
  const auto steps = [&] {
    Remove(2);
    EndTerm();
  };
  EXPECT_EQ(0u, EntriesAddedAfter(2, steps));
  EXPECT_FALSE(peer(2).need_to_reconnect());
}

TEST_P(NuRaftTermGuardTest, ConsentAfterAResignationAddsNoEntry) {
  ASSERT_NO_FATAL_FAILURE(LeadSecond());
  const auto steps = [&] {
    Remove(2);
    raft().yield_leadership(/*immediate_yield=*/true);
  };
  EXPECT_EQ(0u, EntriesAddedAfter(2, steps));
}

TEST_P(NuRaftTermGuardTest, LatePreVoteOnlyShowsThatItsVoterIsAlive) {
  ASSERT_NO_FATAL_FAILURE(StartSecond());
  peer(2).set_lost();
  const auto steps = [&] {
    (raft().*&Access::request_prevote)();
    EndTerm();
  };
  EXPECT_EQ(0u, EntriesAddedAfter(2, steps));
  EXPECT_EQ(1u, raft().get_term());
  EXPECT_FALSE(peer(2).is_lost());
}

TEST_P(NuRaftTermGuardTest, LateResponseStillReportsAHigherTerm) {
  ASSERT_NO_FATAL_FAILURE(StartSecond());
  {
    const NuRaftInternals locked(second_.raft().get());
    (*second_.raft().*&Access::update_term)(7);
  }
  const auto steps = [&] {
    Lead();
    EndTerm();
  };
  EXPECT_EQ(0u, EntriesAddedAfter(2, steps));
  EXPECT_EQ(7u, raft().get_term());
}

TEST_P(NuRaftTermGuardTest, RefusedRequestCountsOnlyInItsTermUnlessItIsForwarded) {
  Lead();
  Lead();
  const auto client = NewClient("nowhere");
  for (const auto type :
       {nuraft::append_entries_request, nuraft::request_vote_request, nuraft::join_cluster_request,
        nuraft::sync_log_request, nuraft::leave_cluster_request}) {
    EXPECT_EQ(nuraft::ping_request, ResultOf(client, type, /*term=*/1, /*to=*/0));
    EXPECT_EQ(type, ResultOf(client, type, /*term=*/2, /*to=*/0));
  }
  EXPECT_EQ(nuraft::client_request,
            ResultOf(client, nuraft::client_request, /*term=*/0, /*to=*/0, /*from=*/0));
}

TEST_P(NuRaftTermGuardTest, LateResultEndsTheSnapshotOnlyOfAFormerLeader) {
  Lead();
  Lead();
  ASSERT_TRUE(BecomesFree(3));
  const auto keeps_snapshot = [&] {
    ResultOf(NewClient(Endpoint(3)), nuraft::install_snapshot_request, /*term=*/1, /*to=*/3);
    return peer(3).get_snapshot_sync_ctx() != nullptr;
  };
  peer(3).set_snapshot_in_sync(std::make_shared<nuraft::snapshot>(1, 1, raft().get_config()));
  peer(3).get_snapshot_sync_ctx()->set_offset(1);
  EXPECT_TRUE(keeps_snapshot());
  raft().yield_leadership(/*immediate_yield=*/true);
  EXPECT_FALSE(keeps_snapshot());
}

TEST_P(NuRaftTermGuardTest, EarlierEntriesCommitOnlyWithAnEntryOfTheLeadersTerm) {
  // The follower asks for a pause after its first batch.
  second_.machine()->batch_hint = [this] {
    return pauses_ && second_.disk()->next_slot() > 1 ? -1 : 0;
  };
  ASSERT_NO_FATAL_FAILURE(StartSecond());
  LeadWithEarlierEntries();
  ASSERT_TRUE(SecondHasConfirmed(kBatch));
  ASSERT_TRUE(BecomesFree(2));
  EXPECT_EQ(0u, raft().get_target_committed_log_idx());

  pauses_ = false;
  NuRaftInternals(&raft()).SendAppend(2);  // A heartbeat.
  EXPECT_TRUE(Until([&] { return second_.machine()->numbers().size() == size_t{3} * kBatch; }));
}

TEST_P(NuRaftTermGuardTest, LeaderOffersItsLeadershipToNoLearner) {
  ASSERT_NO_FATAL_FAILURE(LeadSecond());
  // Applying the leader's first entry replaces the configuration that this test changes.
  ASSERT_TRUE(Until([&] { return raft().get_committed_log_idx() == 1; }));
  {
    const NuRaftInternals locked(&raft());
    raft().get_srv_config(2)->set_learner(true);
  }
  raft().yield_leadership(/*immediate_yield=*/false, /*successor_id=*/2);
  ASSERT_TRUE(Until([&] { return !raft().is_leader(); }));
  ASSERT_TRUE(BecomesFree(2));
  EXPECT_EQ(1u, second_.raft()->get_term());
}

TEST_P(NuRaftTermGuardTest, VoterSucceedsInPlaceOfALearner) {
  ASSERT_NO_FATAL_FAILURE(LeadWithLearner());
  raft().yield_leadership();
  EXPECT_TRUE(Until([&] { return third_.raft()->is_leader(); }));
}

TEST_P(NuRaftTermGuardTest, PriorityOfALearnerEndsNoLeadership) {
  ASSERT_NO_FATAL_FAILURE(LeadWithLearner());
  ASSERT_NO_FATAL_FAILURE(CheckPriorities());
  const NuRaftInternals locked(&raft());
  EXPECT_TRUE(raft().is_leader());
  EXPECT_FALSE(raft().*&Access::write_paused_);
}

TEST_P(NuRaftTermGuardTest, VoterWithAHigherPriorityTakesOverDespiteALearner) {
  ASSERT_NO_FATAL_FAILURE(LeadWithLearner());
  {
    const NuRaftInternals locked(&raft());
    raft().get_srv_config(3)->set_priority(99);
  }
  ASSERT_NO_FATAL_FAILURE(CheckPriorities());
  EXPECT_TRUE(Until([&] { return third_.raft()->is_leader(); }));
}

TEST_P(NuRaftTermGuardTest, LeaderStepsDownBeforeItAppliesItsChangeToALearner) {
  ASSERT_NO_FATAL_FAILURE(LeadSecond());
  ASSERT_TRUE(Until([&] { return raft().get_committed_log_idx() == 1; }));
  (raft().*&Access::sm_commit_paused_).store(true);
  ASSERT_EQ(nuraft::OK, raft().flip_learner_flag(1, true)->get_result_code());
  EXPECT_TRUE(Until([&] { return !raft().is_leader(); }));
  raft().resume_state_machine_execution();
  EXPECT_TRUE(Until([&] { return raft().get_srv_config(1)->is_learner(); }));
}

TEST_P(NuRaftTermGuardTest, LeaderThatIsALearnerCountsNoAcknowledgement) {
  ASSERT_NO_FATAL_FAILURE(StartSecond());
  {
    const NuRaftInternals locked(&raft());
    Lead();
    raft().*& Access::im_learner_ = true;
  }
  ASSERT_TRUE(BecomesFree(2));
  EXPECT_FALSE(raft().is_leader());
  EXPECT_EQ(0u, raft().get_target_committed_log_idx());
}

TEST_P(NuRaftTermGuardTest, LearnerThatIsOfferedTheLeadershipGetsNoVote) {
  ASSERT_NO_FATAL_FAILURE(StartSecond());
  {
    const NuRaftInternals locked(&raft());
    raft().get_srv_config(1)->set_learner(true);
    (raft().*&Access::initiate_vote)(/*force_vote=*/true);
  }
  ASSERT_TRUE(BecomesFree(2));
  EXPECT_EQ(0u, second_.raft()->get_term());
  EXPECT_FALSE(raft().is_leader());
}

INSTANTIATE_TEST_SUITE_P(Transports, NuRaftTermGuardTest,
                         testing::Values(Kind::kFinished, Kind::kMigration));

using NuRaftHeartbeatTest = NuRaftTermGuardTest;

TEST_P(NuRaftHeartbeatTest, HeartbeatThatWaitsForTheLockCanBeCancelled) {
  std::atomic<int> last_run{0};
  const auto schedule = [&](int number) {
    std::function<void()> run = [&, number] { EXPECT_EQ(0, last_run.exchange(number)); };
    ptr<nuraft::delayed_task> task =
        std::make_shared<nuraft::timer_task<void>>(run, nuraft::heartbeat_timer);
    (raft().*&Access::schedule_task)(task, /*milliseconds=*/0);
    return task;
  };
  {
    const NuRaftInternals locked(&raft());
    ptr<nuraft::delayed_task> task = schedule(1);
    std::this_thread::sleep_for(std::chrono::milliseconds(100));  // A slow save_state.
    (raft().*&Access::cancel_task)(task);
  }
  schedule(2);
  EXPECT_TRUE(Until([&] { return last_run == 2; }));
}

INSTANTIATE_TEST_SUITE_P(Transports, NuRaftHeartbeatTest,
                         testing::Values(Kind::kFinished, Kind::kMigration,
                                         Kind::kMigrationWithStockTimers,
                                         Kind::kFinishedWithStockTimers));

}  // namespace
}  // namespace hawser
