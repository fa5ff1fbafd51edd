// Tests fast elections in clusters whose election timers never end.

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

constexpr int kNeverMs = 1000000;
constexpr int kFirstPort = 7190;

// A transport with a server of each group.
struct Process {
  ~Process() { Stop(); }

  void Stop() {
    for (const auto& raft : rafts) raft->shutdown();
    for (const auto& group : groups) group->shutdown();
    transport->shutdown();
    rafts.clear();
  }

  int ConnectedPeers() const {
    const TransportStatus status = transport->transport()->Describe();
    return static_cast<int>(
        std::count_if(status.peers.begin(), status.peers.end(),
                      [](const PeerStatus& peer) { return peer.state == PeerState::kUp; }));
  }

  ptr<NuRaftTransport> transport;
  std::vector<ptr<NuRaftTransport::Group>> groups;
  std::vector<ptr<nuraft::raft_server>> rafts;  // By group.
};

// Server 1 is the first leader of all groups, in term 1.
class NuRaftFastElectionTest : public testing::Test {
 protected:
  NuRaftFastElectionTest() {
    options_.cluster_id = "fast";
    options_.fast_election = FastElection::kOn;
    options_.peer_suspect_ms = 60000;
    params_.with_election_timeout_lower(kNeverMs).with_election_timeout_upper(2 * kNeverMs);
    params_.leadership_expiry_ = -1;
    params_.client_req_timeout_ = 20000;
  }

  void Start() {
    for (int id = 1; id <= size(); ++id) StartProcess(id);
    for (const Process& each : processes_) {
      ASSERT_TRUE(Until([&] { return each.ConnectedPeers() == size() - 1; }));
    }
    for (const auto& raft : process(1).rafts) NuRaftInternals(raft.get()).Campaign();
    for (const Process& each : processes_) {
      for (const auto& raft : each.rafts) {
        ASSERT_TRUE(Until([&] { return raft->get_committed_log_idx() > 0; }));
      }
    }
  }

  void StartProcess(int id) {
    Process& made = processes_.emplace_back();
    options_.listen_address = "127.0.0.1:" + std::to_string(kFirstPort + id);
    made.transport = NuRaftTransport::Create(options_, NewState(id), asio_).value();
    made.rafts.push_back(NewServer(id, made.transport));
    for (int group = 1; group < groups_; ++group) {
      made.groups.push_back(made.transport->ForGroup(group));
      made.rafts.push_back(NewServer(id, made.groups.back()));
    }
  }

  ptr<MemoryState> NewState(int id) const {
    auto state = std::make_shared<MemoryState>(id, size(), kFirstPort);
    for (const auto& server : state->load_config()->get_servers()) {
      server->set_priority(priorities_[server->get_id() - 1]);
      server->set_learner(server->get_id() == learner_);
    }
    return state;
  }

  template <typename Connector>
  ptr<nuraft::raft_server> NewServer(int id, const ptr<Connector>& connector) const {
    nuraft::raft_server::init_options init;
    init.skip_initial_election_timeout_ = true;
    auto raft = std::make_shared<nuraft::raft_server>(
        new nuraft::context(NewState(id), std::make_shared<MemoryMachine>(), connector, nullptr,
                            connector, connector, params_),
        init);
    connector->listen(raft);
    return raft;
  }

  // Returns the server other than 1 that commits an entry as the leader of `group`, or 0.
  int Successor(int group = 0) {
    int leader = 0;
    const bool committed = Until([&] {
      leader = process(2).rafts[group]->get_leader();
      if (leader <= 1) return false;
      const ptr<nuraft::buffer> entry = nuraft::buffer::alloc(sizeof(int));
      entry->put(group);
      const auto result = process(leader).rafts[group]->append_entries({entry});
      return result->get_accepted() && result->get_result_code() == nuraft::OK;
    });
    return committed ? leader : 0;
  }

  // Returns true when server `id` has counted an election with `evidence` for each group.
  bool Counts(int id, Evidence evidence) {
    return Until([&] {
      const ElectionStatus status = process(id).transport->transport()->Describe().elections;
      return status.count[static_cast<int>(evidence)] >= static_cast<uint64_t>(groups_);
    });
  }

  int size() const { return static_cast<int>(priorities_.size()); }
  Process& process(int id) { return processes_[id - 1]; }

  Options options_;
  nuraft::asio_service::options asio_;
  nuraft::raft_params params_;
  // One for each server. With two possible successors, a stall of the machine could split the
  // votes.
  std::vector<int> priorities_ = {1, 1, 0};
  int learner_ = 0;
  int groups_ = 1;
  std::deque<Process> processes_;
};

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

TEST_F(NuRaftFastElectionTest, ListenRefusesTooLongLease) {
  params_.leadership_expiry_ = options_.peer_suspect_ms;
  const ptr<NuRaftTransport> transport = NuRaftTransport::Create(options_, NewState(1)).value();
  const auto refusal = [this](const auto& connector) -> std::string {
    try {
      NewServer(1, connector)->shutdown();
    } catch (const std::invalid_argument& error) {
      return error.what();
    }
    return "";
  };
  const ptr<NuRaftTransport::Group> group = transport->ForGroup(1);
  EXPECT_TRUE(absl::StrContains(refusal(transport), "leadership_expiry_"));
  EXPECT_TRUE(absl::StrContains(refusal(group), "leadership_expiry_"));
  params_.leadership_expiry_ /= 2;
  EXPECT_EQ("", refusal(transport));
  group->shutdown();
  transport->shutdown();
}

TEST(NuRaftMigrationTest, FastElectionIsRefused) {
  Server server(1);
  server.options.fast_election = FastElection::kOn;
  const absl::Status status = server.Start(Kind::kMigration);
  EXPECT_TRUE(absl::IsInvalidArgument(status));
  EXPECT_TRUE(absl::StrContains(status.message(), "fast_election")) << status;
}

}  // namespace
}  // namespace hawser
