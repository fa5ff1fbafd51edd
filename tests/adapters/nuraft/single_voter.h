#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_SINGLE_VOTER_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_SINGLE_VOTER_H_

// A NuRaftVoter with a real raft_server, for which a test chooses the order of requests and losses.

#include <gtest/gtest.h>

#include <atomic>
#include <libnuraft/raft_server_handler.hxx>
#include <memory>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/fast_cluster.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {

inline constexpr int kLeader = 1;
inline constexpr int kSelf = 2;
inline constexpr int kOther = 3;
inline constexpr uint64_t kTerm = 5;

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
        NewNuRaftContext(state_, std::make_shared<MemoryMachine>(), transport_, nullptr, params_));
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

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_SINGLE_VOTER_H_
