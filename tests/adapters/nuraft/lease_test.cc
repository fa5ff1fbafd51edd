// Has a test for each rule in tests/lease/rules.txt, which describes the scenarios.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <fstream>
#include <future>
#include <memory>
#include <set>
#include <stdexcept>
#include <string>
#include <thread>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/fast_cluster.h"
#include "tests/adapters/nuraft/single_voter.h"

namespace hawser {
namespace {

// A lease whose end a test awaits, and one that outlasts the test.
constexpr int kShortMs = 2000;
constexpr int kLongMs = 40000;

// Returns the names of all tests of this program, in lower case.
std::set<std::string> TestNames() {
  std::set<std::string> names;
  const testing::UnitTest& program = *testing::UnitTest::GetInstance();
  for (int i = 0; i < program.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *program.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      names.insert(absl::AsciiStrToLower(suite.GetTestInfo(j)->name()));
    }
  }
  return names;
}

// Passes a granted pre-vote of term 1 to a server, as if the network had delayed it.
void DeliverPreVote(int from, nuraft::raft_server* server) {
  struct Access : nuraft::raft_server {
    using raft_server::handle_prevote_resp;
  };
  nuraft::resp_msg granted(1, nuraft::pre_vote_response, from, server->get_id(), 0, true);
  const NuRaftInternals locked(server);
  (server->*&Access::handle_prevote_resp)(granted);
}

// Leaves time for something that must not happen.
void WaitAMoment() { std::this_thread::sleep_for(std::chrono::milliseconds(300)); }

TEST(NuRaftLeaseRulesTest, EachRuleHasATest) {
  std::ifstream rules("tests/lease/rules.txt");
  ASSERT_TRUE(rules.is_open());
  for (std::string line; std::getline(rules, line);) {
    if (!absl::ascii_isalpha(line[0])) continue;
    EXPECT_EQ(1u, TestNames().count(absl::StrReplaceAll(line, {{"_", ""}}))) << line;
  }
}

TEST_F(NuRaftFastElectionTest, FromSending) {
  params_.leadership_expiry_ = kLongMs;
  ASSERT_NO_FATAL_FAILURE(Start());
  nuraft::raft_server& leader = *process(1).rafts[0];
  const auto lease = std::make_shared<NuRaftReadLease>(&options_);
  // Returns whether the lease holds after a response that takes `delay_ms`.
  const auto holds_after = [&](uint64_t term, bool accepted, int delay_ms) {
    const nuraft::req_msg append(term, nuraft::append_entries_request, 1, 2, 0, 0, 0);
    const nuraft::rpc_handler handler = lease->Watch(params_, append, [](auto&, auto&) {});
    std::this_thread::sleep_for(std::chrono::milliseconds(delay_ms));
    auto response = std::make_shared<nuraft::resp_msg>(term, nuraft::append_entries_response, 2, 1,
                                                       0, accepted);
    ptr<nuraft::rpc_exception> no_error;
    handler(response, no_error);
    return lease->Holds(leader);
  };
  EXPECT_FALSE(holds_after(/*term=*/0, /*accepted=*/true, /*delay_ms=*/0));
  EXPECT_FALSE(holds_after(/*term=*/1, /*accepted=*/false, /*delay_ms=*/0));
  params_.leadership_expiry_ = 100;
  EXPECT_FALSE(holds_after(/*term=*/1, /*accepted=*/true, /*delay_ms=*/101));
  params_.leadership_expiry_ = kLongMs;
  EXPECT_TRUE(holds_after(/*term=*/1, /*accepted=*/true, /*delay_ms=*/0));
  params_.leadership_expiry_ = -1;
  leader.update_params(params_);
  EXPECT_FALSE(lease->Holds(leader));
}

TEST_F(NuRaftFastElectionTest, MajorityOfVoters) {
  learner_ = 3;
  params_.leadership_expiry_ = kShortMs;
  ASSERT_NO_FATAL_FAILURE(Start());
  ASSERT_TRUE(Until([&] { return process(1).transport->HasLease(); }));
  process(2).Stop();
  EXPECT_TRUE(Until([&] { return !process(1).transport->HasLease(); }));
  EXPECT_TRUE(process(1).rafts[0]->is_leader());  // One of two voters never steps down.
}

TEST_F(NuRaftFastElectionTest, RightServer) {
  priorities_ = {1, 0, 0, 0};
  params_.leadership_expiry_ = kShortMs;
  ASSERT_NO_FATAL_FAILURE(Start());
  ASSERT_TRUE(Until([&] { return process(1).transport->HasLease(); }));
  const std::string address = process(2).transport->transport()->listen_address();
  for (const int gone : {3, 4}) {
    process(gone).Stop();
    ASSERT_TRUE(process(1).transport->transport()->UpdatePeer(gone, {address}).ok());
  }
  EXPECT_TRUE(Until([&] { return !process(1).transport->HasLease(); }));
  EXPECT_EQ(1, process(1).ConnectedPeers());
}

TEST_F(NuRaftVoterTest, NoVoteForOthers) {
  params_.leadership_expiry_ = kNeverMs / 2;
  Start();
  Lose(Evidence::kRefused);
  EXPECT_TRUE(GrantsPreVote());
  EXPECT_TRUE(Heartbeat());
  EXPECT_FALSE(GrantsVote());
  Lose(Evidence::kRefused);
  EXPECT_TRUE(GrantsVote());
}

TEST_F(NuRaftFastElectionTest, NoOwnVote) {
  groups_ = 2;
  params_.leadership_expiry_ = kLongMs;
  ASSERT_NO_FATAL_FAILURE(Start());
  params_.leadership_expiry_ = -1;
  for (int group = 0; group < groups_; ++group) {
    process(3).rafts[group]->update_params(params_);  // Server 3 has promised nothing.
    nuraft::raft_server* const candidate = process(2).rafts[group].get();
    {
      const NuRaftInternals without_heartbeats(candidate);
      DeliverPreVote(/*from=*/1, candidate);
      DeliverPreVote(/*from=*/3, candidate);
    }
    ASSERT_EQ(2u, candidate->get_term());
    WaitAMoment();
    EXPECT_FALSE(candidate->is_leader());
  }
}

TEST_F(NuRaftVoterTest, NoPromiseAfterVote) {
  params_.leadership_expiry_ = kNeverMs / 2;
  Start();
  const nuraft::req_msg append(kTerm, nuraft::append_entries_request, kLeader, kSelf, 0, 0, 0);
  EXPECT_TRUE(voter_->BeforeResponse(append));
  nuraft::req_msg vote(kTerm + 1, nuraft::request_vote_request, kOther, kSelf, 0, 0, 0);
  process_req(raft_.get(), vote);
  EXPECT_FALSE(voter_->BeforeResponse(append));
  EXPECT_FALSE(Heartbeat());
}

TEST_F(NuRaftVoterTest, RestartKeepsPromise) {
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

TEST_F(NuRaftVoterTest, LearnerPromises) {
  params_.leadership_expiry_ = kLongMs;
  Config(kSelf).set_learner(true);
  Start();
  EXPECT_FALSE(GrantsVote());  // A candidate can know of the promotion first.
  Config(kSelf).set_learner(false);
  EXPECT_FALSE(GrantsVote());
}

TEST_F(NuRaftFastElectionTest, TransferEndsLease) {
  const auto is_delayed = std::make_shared<std::atomic<bool>>(false);
  asio_.read_req_meta_ = [is_delayed](const auto& about, const std::string&) {
    if (about.msg_type_ != nuraft::custom_notification_request) return true;
    *is_delayed = true;
    return Until([&] { return !*is_delayed; });
  };
  params_.leadership_expiry_ = kLongMs;
  ASSERT_NO_FATAL_FAILURE(Start());
  ASSERT_TRUE(Until([&] { return process(1).transport->HasLease(); }));
  process(1).rafts[0]->yield_leadership(/*immediate_yield=*/false, /*successor_id=*/2);
  ASSERT_TRUE(Until([&] { return is_delayed->load(); }));
  EXPECT_FALSE(process(1).transport->HasLease());
  WaitAMoment();
  EXPECT_FALSE(process(1).transport->HasLease());
  *is_delayed = false;
  EXPECT_TRUE(Until([&] { return process(2).transport->HasLease(); }));
}

TEST_F(NuRaftVoterTest, TransferOfThisTerm) {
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

TEST_F(NuRaftFastElectionTest, SilenceOutlastsLease) {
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

TEST_F(NuRaftFastElectionTest, OwnEvidence) {
  params_.leadership_expiry_ = kShortMs;
  options_.peer_suspect_ms = kShortMs * 3 / 2;
  ASSERT_NO_FATAL_FAILURE(Start());
  ASSERT_TRUE(process(1).transport->transport()->DrainPeer(2).ok());
  ASSERT_TRUE(Until([&] { return !process(2).rafts[0]->is_leader_alive(); }));
  WaitAMoment();
  std::promise<std::string> refusal;
  nuraft::rpc_handler done = [&](auto&, const ptr<nuraft::rpc_exception>& error) {
    refusal.set_value(error == nullptr ? "" : error->what());
  };
  auto vote = std::make_shared<nuraft::req_msg>(2, nuraft::request_vote_request, 2, 3, 1, 9, 0);
  const std::string address = process(3).transport->transport()->listen_address();
  process(2).transport->create_client(address)->send(vote, done, /*send_timeout_ms=*/20000);
  EXPECT_EQ("server_error: the leader can still have its lease", refusal.get_future().get());
  EXPECT_TRUE(process(3).rafts[0]->is_leader_alive());
  EXPECT_TRUE(process(1).transport->HasLease());
}

// A restarted leader of NuRaft always needs a new term.
TEST_F(NuRaftVoterTest, EvidenceOfThisProcess) {
  params_.leadership_expiry_ = kLongMs;
  Config(kSelf).set_learner(true);
  Start();
  EXPECT_TRUE(Accepts(nuraft::append_entries_request, kLeader, kTerm + 1));
  Config(kSelf).set_learner(false);
  Lose(Evidence::kRestarted, kTerm);
  EXPECT_FALSE(Accepts(nuraft::request_vote_request, kOther, kTerm + 2));
  Lose(Evidence::kRestarted, kTerm + 1);
  EXPECT_TRUE(Accepts(nuraft::request_vote_request, kOther, kTerm + 2));
}

}  // namespace
}  // namespace hawser
