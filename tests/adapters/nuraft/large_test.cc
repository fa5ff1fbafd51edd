// Tests requests and responses that are slow, or near or above message_bytes_max.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <future>
#include <memory>
#include <string>
#include <vector>

#include "tests/adapters/nuraft/group_cluster.h"
#include "tests/adapters/nuraft/history_machine.h"
#include "tests/adapters/nuraft/slow_sockets.h"

namespace hawser {
namespace {

constexpr size_t kLimitBytes = 64 * 1024;

// Returns an append of server 1 to server 2 with one entry of `bytes` after `index`.
ptr<nuraft::req_msg> MakeAppend(uint64_t index, size_t bytes) {
  auto request = std::make_shared<nuraft::req_msg>(1, nuraft::append_entries_request, 1, 2,
                                                   index == 0 ? 0 : 1, index, 0);
  request->log_entries().push_back(std::make_shared<nuraft::log_entry>(1, Generate(bytes)));
  return request;
}

class NuRaftLargeTest : public GroupCluster {
 protected:
  void SetLimits(std::initializer_list<int> ids) {
    for (const int id : ids) nodes_[id].options.message_bytes_max = kLimitBytes;
  }

  ptr<nuraft::rpc_client> NewClient() {
    return nodes_[1].transport->create_client(GeneratedState::Address(2));
  }
  // The result is the next index that the server needs, or the text of an error.
  std::future<std::string> Send(const ptr<nuraft::rpc_client>& client,
                                ptr<nuraft::req_msg> request) {
    const auto result = std::make_shared<std::promise<std::string>>();
    nuraft::rpc_handler done = [this, result](ptr<nuraft::resp_msg>& response,
                                              ptr<nuraft::rpc_exception>& error) {
      if (error == nullptr) responses_.push_back(response->get_next_idx());
      result->set_value(error == nullptr ? std::to_string(responses_.back()) : error->what());
    };
    client->send(request, done, /*send_timeout_ms=*/20000);
    return result->get_future();
  }
  // Starts server 2, and a node 1 without a server that has sent it the first entry.
  void StartPair() {
    Start(2, 0);
    StartNode(1);
    ASSERT_TRUE(Until([&] { return Send(NewClient(), MakeAppend(0, 8)).get() == "2"; }));
  }
  uint64_t CallsTo(int id, absl::string_view endpoint) {
    for (const EndpointStatus& each : nodes_[id].transport->transport()->Describe().endpoints) {
      if (each.name == endpoint) return each.calls;
    }
    return 0;
  }

  std::vector<uint64_t> responses_;  // In the order of their arrival.
};

TEST_F(NuRaftLargeTest, EntriesUpToTheLimitCommit) {
  SetLimits({1, 2, 3});
  StartGroups(0, 1);
  for (const GroupId group : {0, 1}) {
    for (size_t bytes = kLimitBytes - 700; bytes <= kLimitBytes - 320; bytes += 20) {
      ASSERT_TRUE(Write(group, bytes)) << bytes;
    }
    EXPECT_TRUE(CatchesUp(2, group) && CatchesUp(3, group));
  }
  EXPECT_EQ(0, Logged("message_bytes_max"));
}

TEST_F(NuRaftLargeTest, AppendsAreCutForAFollowerWithALowerLimit) {
  SetLimits({3});
  StartGroups(1, 1, {2, 1});
  for (int i = 0; i < 200; ++i) ASSERT_TRUE(Write(1, i % 50 == 9 ? kLimitBytes - 400 : 2000));
  Start(3, 1);
  EXPECT_TRUE(CatchesUp(3, 1));
  EXPECT_EQ(0, Logged("message_bytes_max"));
}

TEST_F(NuRaftLargeTest, EntryAboveTheLimitOfOneFollowerIsLoggedAndHoldsUpOnlyThatFollower) {
  SetLimits({3});
  At(1, 1).machine->object_bytes = At(3, 1).machine->object_bytes = 8;
  StartGroups(1, 2);
  ASSERT_TRUE(CatchesUp(3, 1));
  ASSERT_TRUE(Write(1, 2 * kLimitBytes));
  EXPECT_TRUE(Until([&] { return Logged("message_bytes_max") > 0; }));
  EXPECT_TRUE(Write(1, 8) && CatchesUp(2, 1));
  EXPECT_TRUE(Write(2, 8) && CatchesUp(3, 2));
  Compact(1);
  EXPECT_TRUE(Write(1, 8) && CatchesUp(3, 1));
}

TEST_F(NuRaftLargeTest, ForwardedRequestFailsIfItOrItsResultIsAboveTheLimit) {
  SetLimits({2});
  params_.auto_forwarding_ = true;
  StartGroups(1, 1);
  ASSERT_TRUE(CatchesUp(2, 1));
  const auto forward = [&](size_t request_bytes, size_t result_bytes) {
    At(1, 1).machine->result_bytes = result_bytes;
    return At(2, 1).raft->append_entries({Generate(request_bytes)})->get_result_code();
  };
  const auto begin = std::chrono::steady_clock::now();
  EXPECT_EQ(nuraft::FAILED, forward(2 * kLimitBytes, 8));
  EXPECT_EQ(nuraft::FAILED, forward(8, 2 * kLimitBytes));
  EXPECT_EQ(nuraft::OK, forward(kLimitBytes - 400, kLimitBytes - 400));
  EXPECT_LT(std::chrono::steady_clock::now() - begin, std::chrono::seconds(10));
}

TEST_F(NuRaftLargeTest, RequestsAndResponsesOfAStreamKeepTheirOrder) {
  StartPair();
  const ptr<nuraft::rpc_client> client = NewClient();
  std::vector<uint64_t> expected = responses_;
  std::vector<std::future<std::string>> results;
  for (uint64_t index = 1; index <= 30; ++index) {
    results.push_back(Send(client, MakeAppend(index, index % 5 < 2 ? 9 * kLimitBytes : 8)));
    expected.push_back(index + 2);
  }
  for (auto& result : results) result.wait();
  EXPECT_EQ(expected, responses_);
}

TEST_F(NuRaftLargeTest, AppendsThatWaitForAFailedOneAreNotSent) {
  StartPair();
  nodes_[2].receiving.SetClosed(true);
  const ptr<nuraft::rpc_client> client = NewClient();
  // A snapshot object travels alone. This one names another sender.
  auto wrong =
      std::make_shared<nuraft::req_msg>(1, nuraft::install_snapshot_request, 3, 2, 1, 1, 0);
  auto first = Send(client, MakeAppend(1, 8));
  auto second = Send(client, wrong);
  auto third = Send(client, MakeAppend(2, 8));
  auto fourth = Send(client, MakeAppend(3, 8));
  nodes_[2].receiving.SetClosed(false);
  EXPECT_EQ("3", first.get());
  EXPECT_EQ(0u, second.get().find("permission_denied"));
  EXPECT_EQ("not_sent: an earlier request has failed", third.get());
  EXPECT_EQ("not_sent: an earlier request has failed", fourth.get());
  EXPECT_EQ("4", Send(client, MakeAppend(2, 8)).get());
}

// Lets a leader commit only up to `index_max`.
class LimitedMachine final : public GeneratedMachine {
 public:
  uint64_t adjust_commit_index(const adjust_commit_index_params& params) override {
    return std::min(params.expected_commit_index_, index_max.load());
  }

  std::atomic<uint64_t> index_max{UINT64_MAX};
};

// NuRaft replaces a client whose append is on its way to server 3. The leader exits if that append
// takes the follower's log beyond a snapshot that the next client sends.
class NuRaftReplacedClientTest : public NuRaftLargeTest {
 protected:
  nuraft::raft_server& leader() { return *At(1, 1).raft; }

  // Appends entries, which wait for the disk of server 3, and commits none.
  void StartSlowAppend() {
    machine_->object_bytes = At(3, 1).machine->object_bytes = 8;
    At(1, 1).machine = machine_;
    StartGroups(1, 1);
    ASSERT_TRUE(CatchesUp(3, 1));
    nuraft::raft_params params = leader().get_current_params();
    params.return_method_ = nuraft::raft_params::async_handler;
    leader().update_params(params);
    machine_->index_max = leader().get_last_log_idx();
    At(3, 1).state->log->writes.SetClosed(true);
    // NuRaft goes back by one entry for each rejection, also for those of replaced clients.
    std::vector<ptr<nuraft::buffer>> entries = {Generate(3 << 20)};
    while (entries.size() < 10) entries.push_back(Generate(8));
    leader().append_entries(entries);
    ASSERT_TRUE(Until([&] {
      return At(3, 1).state->log->writes.waiting() > 0 &&
             leader().get_peer_info(2).last_log_idx_ > machine_->index_max;
    }));
  }
  // Replaces the first entry with a snapshot, and ends the append when NuRaft has replaced clients.
  void CompactDuringAppend() {
    const uint64_t index = ++machine_->index_max;
    ASSERT_TRUE(Until([&] { return leader().get_committed_log_idx() == index; }));
    ASSERT_EQ(index, leader().create_snapshot({}));
    ASSERT_TRUE(Until([&] { return Logged(NuRaftOpenRequests::kUnanswered) > 0; }));
    At(3, 1).state->log->writes.SetClosed(false);
    ASSERT_TRUE(Until([&] { return At(3, 1).state->log->next_slot() > index; }));
    machine_->index_max = UINT64_MAX;
  }
  bool CatchesUpWithoutSnapshot() {
    return CatchesUp(3, 1) && At(3, 1).machine->snapshots_applied == 0;
  }

  const std::shared_ptr<LimitedMachine> machine_ = std::make_shared<LimitedMachine>();
};

TEST_F(NuRaftReplacedClientTest, NoSnapshotFollowsFiftyHeartbeatsWithoutAResponse) {
  params_.with_hb_interval(20);
  ASSERT_NO_FATAL_FAILURE(StartSlowAppend());
  ASSERT_NO_FATAL_FAILURE(CompactDuringAppend());
  EXPECT_TRUE(CatchesUpWithoutSnapshot());
  EXPECT_EQ(0, machine_->open_cursors);
}

TEST_F(NuRaftReplacedClientTest, NoSnapshotFollowsARefusalInAStream) {
  nodes_[1].options.memory_bytes_max = 128 << 20;
  params_.with_hb_interval(20).max_log_gap_in_stream_ = 100;
  ASSERT_NO_FATAL_FAILURE(StartSlowAppend());
  std::vector<MemoryCharge> charges;
  Transport* const transport = nodes_[1].transport->transport();
  while (auto charge = NuRaftCharge(transport, NuRaftDirection::kSent, 3, 1, kLimitBytes)) {
    charges.push_back(*std::move(charge));
  }
  leader().append_entries({Generate(2 << 20)});
  ASSERT_TRUE(Until([&] { return Logged(kNuRaftNoRoom) > 0; }));
  ASSERT_NO_FATAL_FAILURE(CompactDuringAppend());
  charges.clear();
  EXPECT_TRUE(CatchesUpWithoutSnapshot());
}

TEST_F(NuRaftLargeTest, SnapshotArrivesAfterABackgroundReadThatOutlastsItsClient) {
  params_.with_hb_interval(20).use_bg_thread_for_snapshot_io_ = true;
  GeneratedMachine& machine = *At(1, 1).machine;
  machine.objects = 1;
  machine.read_ms = 2000;  // NuRaft replaces a client after 50 heartbeats.
  StartGroups(1, 1, {2, 1});
  Compact(1);
  Start(3, 1);
  ASSERT_TRUE(Until([&] { return machine.open_cursors > 0; }));
  EXPECT_TRUE(Write(1, 8) && CatchesUp(3, 1));
  EXPECT_EQ(1, At(3, 1).machine->snapshots_applied);
  EXPECT_TRUE(Until([&] { return machine.open_cursors == 0; }));
}

TEST_F(NuRaftLargeTest, StreamContinuesAfterASnapshot) {
  params_.with_hb_interval(200).max_log_gap_in_stream_ = 4;
  At(1, 1).machine->objects = 1;
  StartGroups(1, 1);
  ASSERT_TRUE(CatchesUp(3, 1));
  Gate& writes = At(3, 1).state->log->writes;
  writes.SetClosed(true);
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(Write(1, 8));
  Compact(1);
  writes.SetClosed(false);
  ASSERT_TRUE(Until([&] { return At(3, 1).machine->snapshots_applied > 0; }));
  EXPECT_TRUE(Write(1, 8) && CatchesUp(3, 1));
  EXPECT_EQ(0, At(1, 1).machine->open_cursors);
}

TEST_F(NuRaftLargeTest, SlowObjectDoesNotCountForTheNextSnapshot) {
  params_.with_hb_interval(10);
  const auto leader = std::make_shared<HistoryMachine>();
  const auto follower = std::make_shared<HistoryMachine>();
  At(1, 1).machine = leader;
  StartGroups(1, 1, {2, 1});
  Compact(1);
  // NuRaft replaces its client while the first object is on its way, and takes the next snapshot.
  leader->object_bytes = 6 << 20;
  At(3, 1).machine = follower;
  Start(3, /*group=*/2);  // Connects the node.
  ASSERT_TRUE(Until([&] { return nodes_[1].transport->Connect(3, GeneratedState::Address(3)); }));
  SlowDownSockets(4 << 20);
  Start(3, 1);
  ASSERT_TRUE(Until([&] { return leader->objects_read > 0; }));
  leader->object_bytes = 2 * kLimitBytes;
  Compact(1);
  EXPECT_TRUE(CatchesUp(3, 1));
  EXPECT_EQ(leader->sizes(), follower->sizes());
}

TEST_F(NuRaftLargeTest, RefusalsOfQueuedForwardedRequestsDoNotNest) {
  nodes_[1].options.memory_bytes_max = 16 << 20;
  StartPair();
  At(2, 0).state->log->writes.SetClosed(true);
  auto stalled = Send(NewClient(), MakeAppend(1, 6 << 20));
  auto request = std::make_shared<nuraft::req_msg>(0, nuraft::client_request, 0, 2, 0, 0, 0);
  request->log_entries() = MakeAppend(1, 6 << 20)->log_entries();
  const ptr<nuraft::rpc_client> client = NewClient();
  int left = 100;
  int depth = 0;
  // Works like raft_server::auto_fwd_resp_handler.
  nuraft::rpc_handler send_next = [&](ptr<nuraft::resp_msg>&, ptr<nuraft::rpc_exception>&) {
    if (--left == 0 || ++depth > 1) return;
    client->send(request, send_next);
    --depth;
  };
  client->send(request, send_next);
  EXPECT_EQ(0, left);
  At(2, 0).state->log->writes.SetClosed(false);
  EXPECT_EQ("3", stalled.get());
}

TEST_F(NuRaftLargeTest, LeaderThatWorksSendsNoticesToOneSlowFollowerBeyondItsExpiry) {
  params_.leadership_expiry_ = 1000;  // 20 heartbeats.
  StartGroups(1, 1);
  ASSERT_TRUE(CatchesUp(3, 1));
  At(3, 1).state->log->writes.SetClosed(true);
  ASSERT_TRUE(Write(1, kLimitBytes));
  EXPECT_TRUE(Until([&] { return CallsTo(3, kNuRaftSlowAppendEndpoint) > 30; }));
}

// Three servers on a network on which an append of kSlowBytes takes longer than an election
// timeout.
class NuRaftSlowAppendTest : public NuRaftLargeTest, public testing::WithParamInterface<int> {
 protected:
  static constexpr size_t kSlowBytes = 6 << 20;

  void StartSlowGroup(int expiry_ms = 20000) {
    params_.leadership_expiry_ = expiry_ms;
    params_.max_log_gap_in_stream_ = GetParam();
    params_.with_hb_interval(100);
    StartGroups(1, 1);
    ASSERT_TRUE(Write(1, 8) && CatchesUp(2, 1) && CatchesUp(3, 1));
    for (const int id : {2, 3}) {
      nuraft::raft_params params = At(id, 1).raft->get_current_params();
      At(id, 1).raft->update_params(
          params.with_election_timeout_lower(1000).with_election_timeout_upper(1200));
    }
    SlowDownSockets(kSlowBytes / 4);
  }
};

INSTANTIATE_TEST_SUITE_P(StreamGaps, NuRaftSlowAppendTest, testing::Values(0, 1000));

TEST_P(NuRaftSlowAppendTest, CausesNoElection) {
  StartSlowGroup();
  const uint64_t term = At(1, 1).raft->get_term();
  EXPECT_TRUE(Write(1, kSlowBytes) && Write(1, 8));
  EXPECT_TRUE(CatchesUp(2, 1) && CatchesUp(3, 1));
  EXPECT_EQ(term, At(2, 1).raft->get_term());
}

TEST_P(NuRaftSlowAppendTest, DoesNotDelayTheElectionAfterItsLeaderHasResigned) {
  StartSlowGroup();
  const uint64_t term = At(1, 1).raft->get_term();
  auto slow = std::async(std::launch::async, [this] { return Write(1, 3 * kSlowBytes); });
  ASSERT_TRUE(Until([&] { return CallsTo(2, kNuRaftSlowAppendEndpoint) > 0; }));
  At(1, 1).raft->yield_leadership(/*immediate_yield=*/true);
  EXPECT_TRUE(Until([&] { return At(2, 1).raft->get_term() > term; }));
  // The whole append would take 12 s, and about 40 notices.
  EXPECT_LE(CallsTo(2, kNuRaftSlowAppendEndpoint), 5u);
}

TEST_P(NuRaftSlowAppendTest, ProtectsABlockedLeaderOnlyUntilItsLeadershipExpires) {
  StartSlowGroup(/*expiry_ms=*/0);  // 20 heartbeats.
  const uint64_t term = At(1, 1).raft->get_term();
  auto slow = std::async(std::launch::async, [this] { return Write(1, 3 * kSlowBytes); });
  ASSERT_TRUE(Until([&] { return CallsTo(2, kNuRaftSlowAppendEndpoint) > 0; }));
  const NuRaftInternals blocked(At(1, 1).raft.get());
  EXPECT_TRUE(Until([&] { return At(2, 1).raft->get_term() > term; }));
  EXPECT_LE(CallsTo(2, kNuRaftSlowAppendEndpoint), 20u);
}

}  // namespace
}  // namespace hawser
