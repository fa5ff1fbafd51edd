// Tests elections with a voter that is slow or frozen.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

using Metadata = nuraft::asio_service::meta_cb_params;

// A server of a cluster of two.
struct Member {
  explicit Member(int id) : state(std::make_shared<MemoryState>(id, 2, 7190)) {}
  ~Member() {
    if (raft != nullptr) raft->shutdown();
    if (transport != nullptr) transport->shutdown();
  }

  // Elections begin after `election_ms` to twice as long.
  void Start(int election_ms) {
    Options options;
    options.cluster_id = "election";
    transport = NuRaftTransport::Create(options, state, asio).value();
    nuraft::raft_params params;
    params.with_hb_interval(election_ms / 2);
    params.with_election_timeout_lower(election_ms).with_election_timeout_upper(2 * election_ms);
    raft = std::make_shared<nuraft::raft_server>(
        NewNuRaftContext(state, std::make_shared<MemoryMachine>(), transport, nullptr, params));
    transport->listen(raft);
  }

  const ptr<MemoryState> state;
  nuraft::asio_service::options asio;
  ptr<NuRaftTransport> transport;
  ptr<nuraft::raft_server> raft;
};

// Only the candidate begins elections. MemoryState fails the test if NuRaft calls system_exit.
class NuRaftElectionTest : public testing::Test {
 protected:
  static constexpr int kNeverMs = 100000;

  std::atomic<int> pre_votes_{0};
  std::atomic<bool> frozen_{false};
  Member voter_{2};
  Member candidate_{1};
};

TEST_F(NuRaftElectionTest, VoteThatTakesLongerThanTheElectionTimeoutCounts) {
  voter_.Start(kNeverMs);
  voter_.state->save_ms = 400;  // A voter saves its term, and then its vote.
  candidate_.Start(250);
  ASSERT_TRUE(Until([&] { return candidate_.raft->get_term() > 0; }));
  ASSERT_TRUE(Until([&] { return candidate_.raft->is_leader(); }));
  EXPECT_EQ(1u, candidate_.raft->get_term());
}

TEST_F(NuRaftElectionTest, PreVoteThatTakesLongerThanTheElectionTimeoutCounts) {
  voter_.asio.read_req_meta_ = [](const Metadata& about, const std::string&) {
    if (about.msg_type_ == nuraft::pre_vote_request) {
      std::this_thread::sleep_for(std::chrono::milliseconds(600));
    }
    return true;
  };
  voter_.Start(kNeverMs);
  candidate_.Start(250);
  EXPECT_TRUE(Until([&] { return candidate_.raft->is_leader(); }));
}

TEST_F(NuRaftElectionTest, CandidateWithAFrozenVoterDoesNotGiveUp) {
  frozen_ = true;
  voter_.asio.read_req_meta_ = [this](const Metadata&, const std::string&) {
    return Until([this] { return !frozen_; });
  };
  candidate_.asio.write_req_meta_ = [this](const Metadata&) {
    ++pre_votes_;
    return "";
  };
  voter_.Start(kNeverMs);
  candidate_.Start(40);
  EXPECT_TRUE(Until([&] { return pre_votes_ > 30; }));
  frozen_ = false;
  EXPECT_TRUE(Until([&] { return candidate_.raft->is_leader(); }));
}

}  // namespace
}  // namespace hawser
