// Tests NuRaftVoter with a real raft_server, and thereby what the adapter expects of NuRaft's
// protected members. The tests choose the order of requests and losses.

#include "hawser/adapters/nuraft/voter.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/migrating_server.h"
#include "tests/adapters/nuraft/single_voter.h"

namespace hawser {
namespace {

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

TEST_F(NuRaftVoterTest, RenewedLeaseDoesNotDelayAnElectionByTheTimers) {
  params_.with_hb_interval(190).with_election_timeout_lower(200);
  params_.leadership_expiry_ = 200;
  Start();
  Lose(Evidence::kRefused);
  EXPECT_TRUE(Heartbeat());
  const auto timeout = std::chrono::steady_clock::now() + std::chrono::milliseconds(200);
  EXPECT_TRUE(Until([&] { return std::chrono::steady_clock::now() > timeout; }));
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
