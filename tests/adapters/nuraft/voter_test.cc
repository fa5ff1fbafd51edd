// Tests NuRaftVoter with a real raft_server, and thereby what the adapter expects of NuRaft's
// protected members. The tests choose the order of requests and losses.

#include "hawser/adapters/nuraft/voter.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <libnuraft/raft_server_handler.hxx>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

constexpr int kNeverMs = 1000000;
constexpr int kLeader = 1;
constexpr int kSelf = 2;
constexpr int kOther = 3;
constexpr uint64_t kTerm = 5;

// Runs server 2 of three. The other two do not exist.
class NuRaftVoterTest : public testing::Test, protected nuraft::raft_server_handler {
 protected:
  NuRaftVoterTest() {
    options_.fast_election = FastElection::kOn;
    options_.peer_suspect_ms = kNeverMs;
    params_.with_election_timeout_lower(kNeverMs).with_election_timeout_upper(2 * kNeverMs);
    params_.leadership_expiry_ = -1;
  }
  ~NuRaftVoterTest() override {
    raft_->shutdown();
    transport_->shutdown();
  }

  void Start() {
    nuraft::asio_service::options asio;
    asio.write_req_meta_ = [this](const nuraft::asio_service::meta_cb_params& about) {
      if (about.msg_type_ == nuraft::pre_vote_request) ++pre_votes_;
      return "";
    };
    Options plain;
    plain.cluster_id = "voter";
    transport_ = NuRaftTransport::Create(plain, state_, asio).value();
    raft_ = std::make_shared<nuraft::raft_server>(
        new nuraft::context(state_, std::make_shared<MemoryMachine>(), transport_, nullptr,
                            transport_, transport_, params_));
    voter_ = std::make_shared<NuRaftVoter>(&options_, transport_->transport(), /*group=*/0, raft_,
                                           transport_.get());
    voter_->FollowConfiguration();
    if (raft_->get_term() == 0) {
      ASSERT_TRUE(Heartbeat());
    }
  }

  // Returns true if the server accepts a request.
  bool Accepts(nuraft::msg_type type, int from, uint64_t term) {
    nuraft::req_msg request(term, type, from, kSelf, 0, 0, 0);
    return Handle(&request, voter_->OnReceived(request));
  }
  bool Handle(nuraft::req_msg* request, bool from_leader) {
    if (!voter_->Admit(request, from_leader)) return false;
    const bool accepted = process_req(raft_.get(), *request)->get_accepted();
    if (from_leader) voter_->BeforeResponse(*request);
    if (from_leader) voter_->OnHandled();
    return accepted;
  }
  bool Heartbeat() { return Accepts(nuraft::append_entries_request, kLeader, kTerm); }
  bool GrantsVote() { return Accepts(nuraft::request_vote_request, kOther, kTerm + 1); }
  bool GrantsPreVote() {
    FinishTasks();
    return Accepts(nuraft::pre_vote_request, kOther, kTerm);
  }

  // Returns true if the server requests pre-votes at its turn.
  bool Campaigns(uint64_t term) {
    voter_->OnCampaign(term);
    FinishTasks();
    return pre_votes_ > 0;
  }

  void Lose(Evidence evidence, uint64_t term = kTerm) {
    voter_->OnLeaderLost({/*group=*/0, kLeader, term, evidence});
    FinishTasks();
  }

  // Waits for the tasks that are due.
  void FinishTasks() {
    const auto done = std::make_shared<std::atomic<bool>>(false);
    ptr<nuraft::delayed_task> task = std::make_shared<NuRaftTask>([done] { *done = true; });
    transport_->schedule(task, 0);
    ASSERT_TRUE(Until([&] { return done->load(); }));
  }

  nuraft::srv_config& Config(int id) { return *state_->load_config()->get_server(id); }

  Options options_;
  nuraft::raft_params params_;
  std::atomic<int> pre_votes_{0};
  const ptr<MemoryState> state_ = std::make_shared<MemoryState>(kSelf, 3, 7190);
  ptr<NuRaftTransport> transport_;
  ptr<nuraft::raft_server> raft_;
  std::shared_ptr<NuRaftVoter> voter_;
};

TEST_F(NuRaftVoterTest, OnlyTheLossOfThePresentLeaderAllowsPreVotes) {
  Start();
  Lose(Evidence::kRefused, kTerm - 1);
  EXPECT_FALSE(GrantsPreVote());
  EXPECT_FALSE(Campaigns(kTerm));
  Lose(Evidence::kRefused);
  EXPECT_TRUE(GrantsPreVote());
  EXPECT_FALSE(Campaigns(kTerm - 1));
  EXPECT_TRUE(Campaigns(kTerm));
  EXPECT_EQ(kTerm, raft_->get_term());
}

TEST_F(NuRaftVoterTest, HeartbeatEndsTheLossUnlessItsTermIsOld) {
  Start();
  Lose(Evidence::kSilent);
  EXPECT_FALSE(Accepts(nuraft::append_entries_request, kOther, kTerm - 1));
  EXPECT_TRUE(GrantsPreVote());
  EXPECT_TRUE(Heartbeat());
  EXPECT_FALSE(GrantsPreVote());
  EXPECT_FALSE(Campaigns(kTerm));
}

TEST_F(NuRaftVoterTest, CandidateRefusesPreVotesAfterOneHeartbeat) {
  Start();
  Lose(Evidence::kSilent);
  ASSERT_TRUE(Campaigns(kTerm));
  EXPECT_TRUE(Heartbeat());
  EXPECT_FALSE(GrantsPreVote());
}

// MemoryState fails the test if NuRaft calls system_exit.
TEST_F(NuRaftVoterTest, CampaignsDuringAnOpenPreVoteDoNotMakeNuRaftGiveUp) {
  Start();
  Lose(Evidence::kRefused);
  for (int i = 0; i < 30; ++i) voter_->OnCampaign(kTerm);
  EXPECT_TRUE(Campaigns(kTerm));
}

TEST_F(NuRaftVoterTest, VoterThatHasVotedDoesNotCampaign) {
  Start();
  Lose(Evidence::kStopped);
  EXPECT_TRUE(GrantsVote());
  EXPECT_FALSE(Campaigns(kTerm));
}

TEST_F(NuRaftVoterTest, LossWaitsForAQueuedHeartbeat) {
  Start();
  nuraft::req_msg queued(kTerm, nuraft::append_entries_request, kLeader, kSelf, 0, 0, 0);
  ASSERT_TRUE(voter_->OnReceived(queued));
  Lose(Evidence::kRestarted);
  EXPECT_FALSE(GrantsPreVote());
  EXPECT_TRUE(Handle(&queued, /*from_leader=*/true));
  EXPECT_TRUE(GrantsPreVote());
}

TEST_F(NuRaftVoterTest, LossDoesNotWaitForTheLockAndALaterRequestCancelsIt) {
  Start();
  nuraft::req_msg later(kTerm, nuraft::append_entries_request, kLeader, kSelf, 0, 0, 0);
  std::future<void> reported;
  {
    const NuRaftInternals locked(raft_.get());
    reported = std::async(std::launch::async, [&] {
      voter_->OnLeaderLost({/*group=*/0, kLeader, kTerm, Evidence::kSilent});
      voter_->OnCampaign(kTerm);
      EXPECT_TRUE(voter_->OnReceived(later));
    });
    ASSERT_EQ(std::future_status::ready, reported.wait_for(std::chrono::seconds(20)));
  }
  EXPECT_FALSE(GrantsPreVote());
  EXPECT_TRUE(Handle(&later, /*from_leader=*/true));
  EXPECT_FALSE(GrantsPreVote());
}

TEST_F(NuRaftVoterTest, SilenceCountsOnlyALeaseAfterTheLastResponse) {
  params_.leadership_expiry_ = 200;
  Start();
  const auto before = std::chrono::steady_clock::now();
  EXPECT_TRUE(Heartbeat());
  EXPECT_TRUE(Until([&] {
    Lose(Evidence::kSilent);  // The transport repeats a loss that it has not confirmed.
    return GrantsPreVote();
  }));
  EXPECT_GE(std::chrono::steady_clock::now() - before, std::chrono::milliseconds(200 + 125));
}

TEST_F(NuRaftVoterTest, VoterThatRenewsTheLeaseAfterItsPreVoteRefusesTheVote) {
  params_.leadership_expiry_ = kNeverMs / 2;
  Start();
  Lose(Evidence::kRefused);
  EXPECT_TRUE(GrantsPreVote());
  EXPECT_TRUE(Heartbeat());
  EXPECT_FALSE(GrantsVote());
  Lose(Evidence::kRefused);
  EXPECT_TRUE(GrantsVote());
}

TEST_F(NuRaftVoterTest, CandidateThatRenewsTheLeaseEndsItsPreVoteWithoutTheOption) {
  options_.fast_election = FastElection::kOff;
  params_.leadership_expiry_ = kNeverMs / 2;
  Start();
  NuRaftInternals(raft_.get()).Campaign();
  EXPECT_TRUE(GrantsPreVote());
  EXPECT_TRUE(Heartbeat());
  EXPECT_FALSE(GrantsPreVote());
  EXPECT_FALSE(GrantsVote());
}

TEST_F(NuRaftVoterTest, TransferOfAnEarlierTermStartsNoElectionWithinALease) {
  params_.leadership_expiry_ = kNeverMs / 2;
  Start();
  const auto transfer = [&](int from, uint64_t term) {
    // NuRaft's custom_notification_msg is not public: version, leadership_takeover, no context.
    ptr<nuraft::buffer> takeover = nuraft::buffer::alloc(6);
    nuraft::buffer_serializer out(takeover);
    out.put_u8(0);
    out.put_u8(2);
    out.put_u32(0);
    nuraft::req_msg request(term, nuraft::custom_notification_request, from, kSelf, 0, 0, 0);
    request.log_entries().push_back(
        std::make_shared<nuraft::log_entry>(0, takeover, nuraft::log_val_type::custom));
    Handle(&request, voter_->OnReceived(request));
    return raft_->get_term();
  };
  EXPECT_EQ(kTerm, transfer(kOther, kTerm - 1));
  EXPECT_EQ(kTerm + 1, transfer(kLeader, kTerm));
}

TEST_F(NuRaftVoterTest, AppendRenewsNoLeaseIfTheTermHasEndedBeforeItsResponse) {
  params_.leadership_expiry_ = kNeverMs / 2;
  Start();
  const nuraft::req_msg append(kTerm, nuraft::append_entries_request, kLeader, kSelf, 0, 0, 0);
  EXPECT_TRUE(voter_->BeforeResponse(append));
  nuraft::req_msg vote(kTerm + 1, nuraft::request_vote_request, kOther, kSelf, 0, 0, 0);
  process_req(raft_.get(), vote);
  EXPECT_FALSE(voter_->BeforeResponse(append));
}

TEST_F(NuRaftVoterTest, ServerWhoseTermHasFallenForwardsToItsLeader) {
  options_.node_id = kSelf;
  Start();
  const auto forwards =
      std::make_shared<NuRaftForwards>(&options_, transport_->transport(), raft_, transport_.get());
  forwards->OnLeads(kTerm + 1);  // In the cluster that the server has left.
  const auto out = std::make_shared<NuRaftOutgoing>();
  out->call.node = kLeader;
  EXPECT_TRUE(forwards->Add(out, /*refuse=*/[] {}));
  forwards->Close();
}

TEST_F(NuRaftVoterTest, RestartedVoterRefusesVotesForALease) {
  params_.leadership_expiry_ = kNeverMs / 2;
  nuraft::srv_state stored;
  stored.set_term(kTerm);
  state_->save_state(stored);
  Start();
  EXPECT_FALSE(GrantsVote());
  params_.leadership_expiry_ = 1;
  raft_->update_params(params_);
  EXPECT_TRUE(Until([&] { return GrantsVote(); }));
}

TEST_F(NuRaftVoterTest, RenewedLeaseDoesNotDelayAnElectionByTheTimers) {
  params_.with_hb_interval(190).with_election_timeout_lower(200);
  params_.leadership_expiry_ = 200;
  Start();
  Lose(Evidence::kRefused);
  EXPECT_TRUE(Heartbeat());
  const auto timeout = std::chrono::steady_clock::now() + std::chrono::milliseconds(200);
  EXPECT_TRUE(Until([&] { return std::chrono::steady_clock::now() > timeout && GrantsPreVote(); }));
  EXPECT_TRUE(GrantsVote());
}

TEST_F(NuRaftVoterTest, LeaseThatBecomesTooLongLeavesElectionsToTheTimers) {
  Start();
  params_.leadership_expiry_ = kNeverMs;
  raft_->update_params(params_);
  Lose(Evidence::kRefused);
  EXPECT_FALSE(GrantsPreVote());
}

TEST_F(NuRaftVoterTest, MembersAreReportedUntilTheGroupEnds) {
  Config(kLeader).set_learner(true);
  Config(kOther).set_new_joiner(true);
  Start();
  const auto status = [&] { return transport_->transport()->Describe(); };
  transport_->Connect(kOther, Config(kOther).get_endpoint());  // Starts the transport.
  ASSERT_TRUE(Until([&] { return status().members.size() == 3; }));
  EXPECT_EQ(std::vector<NodeId>{kSelf}, status().voter_sets.at(0).voters);
  voter_->Detach();
  EXPECT_TRUE(Until([&] { return status().members.empty(); }));
}

TEST_F(NuRaftVoterTest, VoterWithPriorityZeroVotesButDoesNotCampaign) {
  Config(kSelf).set_priority(0);
  Start();
  Lose(Evidence::kRefused);
  EXPECT_FALSE(Campaigns(kTerm));
  EXPECT_TRUE(GrantsPreVote());
}

TEST(NuRaftLeaseTest, ExpiryIsALeaseOnlyWithinTheElectionTimeout) {
  Options options;
  options.fast_election = FastElection::kOn;
  nuraft::raft_params params;
  EXPECT_EQ(0, NuRaftLeaseMs(params));
  params.with_hb_interval(50).with_election_timeout_lower(1000);
  EXPECT_EQ(20 * 50 + 50, NuRaftLeaseMs(params));
  for (const int expiry_ms : {-1, 450, 1001}) {
    params.leadership_expiry_ = expiry_ms;
    EXPECT_TRUE(NuRaftCheckFastElection(options, params).ok()) << expiry_ms;
  }
  params.leadership_expiry_ = 451;
  const absl::Status status = NuRaftCheckFastElection(options, params);
  EXPECT_TRUE(absl::StrContains(status.message(), "leadership_expiry_")) << status;
  EXPECT_TRUE(NuRaftCheckFastElection(Options(), params).ok());
}

}  // namespace
}  // namespace hawser
