// Tests that a snapshot keeps its place among the appends of a stream.

#include <gtest/gtest.h>

#include <future>
#include <memory>
#include <string>

#include "tests/adapters/nuraft/group_cluster.h"
#include "tests/adapters/nuraft/stream_client.h"

namespace hawser {
namespace {

constexpr int kAppends = 200;

// The parameter is the group. Group 0 handles its appends on another kind of thread.
class NuRaftSnapshotOrderTest : public GroupCluster, public testing::WithParamInterface<GroupId> {
 protected:
  Gate& disk(int id) { return At(id, GetParam()).state->log->writes; }

  // Starts server 2, and a node 1 without a server.
  void StartPair() {
    Start(2, GetParam());
    StartNode(1);
    factory_ = nodes_[1].transport;
    if (GetParam() != 0) factory_ = nodes_[1].transport->ForGroup(GetParam());
    ASSERT_TRUE(Until([&] { return FirstAppendIsAccepted(); }));
  }
  StreamClient NewClient() {
    return StreamClient(factory_->create_client(GeneratedState::Address(2)));
  }
  bool FirstAppendIsAccepted() {
    StreamClient client = NewClient();
    client.SendAppends(1);
    return Until([&] { return client.HasAllResults(); }) && client.results() == "a";
  }

  // Sends appends and an object while the disk of server 2 hangs. Returns when all that has left
  // node 1 has arrived.
  void SendToHangingDisk(StreamClient* client) {
    disk(2).SetClosed(true);
    client->SendAppends(kAppends);
    client->SendObject();
    ASSERT_TRUE(Until([&] { return disk(2).waiting() > 0; }));
    std::promise<CallStatus> status;
    nodes_[1].transport->transport()->Call(
        2, kNuRaftAppendsEndpoint, "", absl::Now() + absl::Seconds(30),
        [&status](const CallResult& result) { status.set_value(result.status); }, Lane::kBulk);
    ASSERT_EQ(CallStatus::kOk, status.get_future().get());
  }

  // Lets a leader stream to server 3, whose disk hangs, and then compacts the leader's log. Returns
  // when the leader has begun a snapshot for server 3.
  void LeaveFollowerBehind() {
    params_.max_log_gap_in_stream_ = 20;
    StartGroups(GetParam(), GetParam());
    ASSERT_TRUE(CatchesUp(3, GetParam()));
    disk(3).SetClosed(true);
    for (int i = 0; i < 40; ++i) ASSERT_TRUE(Write(GetParam(), 8));
    Compact(GetParam());
    ASSERT_TRUE(Until([&] { return At(1, GetParam()).machine->open_cursors > 0; }));
  }

  ptr<nuraft::rpc_client_factory> factory_;
};

TEST_P(NuRaftSnapshotOrderTest, ObjectDoesNotOvertakeEarlierAppends) {
  ASSERT_NO_FATAL_FAILURE(StartPair());
  StreamClient client = NewClient();
  ASSERT_NO_FATAL_FAILURE(SendToHangingDisk(&client));
  disk(2).SetClosed(false);
  ASSERT_TRUE(Until([&] { return client.HasAllResults(); }));
  EXPECT_EQ(std::string(kAppends, 'a') + "s", client.results());
}

TEST_P(NuRaftSnapshotOrderTest, LaterAppendDoesNotOvertakeAWaitingObject) {
  ASSERT_NO_FATAL_FAILURE(StartPair());
  StreamClient client = NewClient();
  ASSERT_NO_FATAL_FAILURE(SendToHangingDisk(&client));
  client.SendAppends(1);
  disk(2).SetClosed(false);
  ASSERT_TRUE(Until([&] { return client.HasAllResults(); }));
  EXPECT_EQ(std::string(kAppends, 'a') + "s-", client.results());
}

TEST_P(NuRaftSnapshotOrderTest, WaitingObjectFailsWithTheAppendsBeforeIt) {
  ASSERT_NO_FATAL_FAILURE(StartPair());
  StreamClient client = NewClient();
  ASSERT_NO_FATAL_FAILURE(SendToHangingDisk(&client));
  nodes_[2].transport->transport()->Stop(absl::ZeroDuration());
  ASSERT_TRUE(Until([&] { return client.HasAllResults(); }));
  // The first append needs no write, because StartPair has sent its entry.
  EXPECT_EQ(std::string(kAppends, '!'), client.results().substr(1));
}

TEST_P(NuRaftSnapshotOrderTest, FollowerCatchesUpAfterItsDiskHasHung) {
  ASSERT_NO_FATAL_FAILURE(LeaveFollowerBehind());
  disk(3).SetClosed(false);
  EXPECT_TRUE(Write(GetParam(), 8) && CatchesUp(3, GetParam()));
  EXPECT_EQ(1, At(3, GetParam()).machine->snapshots_applied);
}

// NuRaft replaces a client after 50 heartbeats without a response.
TEST_P(NuRaftSnapshotOrderTest, FollowerCatchesUpAfterItsLeaderHasReplacedSeveralClients) {
  params_.with_hb_interval(20);
  ASSERT_NO_FATAL_FAILURE(LeaveFollowerBehind());
  ASSERT_TRUE(Until([&] { return Logged(NuRaftOpenRequests::kUnanswered) > 0; }));
  disk(3).SetClosed(false);
  EXPECT_TRUE(Write(GetParam(), 8) && CatchesUp(3, GetParam()));
  EXPECT_EQ(1, At(3, GetParam()).machine->snapshots_applied);
}

INSTANTIATE_TEST_SUITE_P(Groups, NuRaftSnapshotOrderTest, testing::Values(0, 1));

}  // namespace
}  // namespace hawser
