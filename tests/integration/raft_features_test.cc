// Tests fast elections, calls, dialing and asynchronous storage with RaftNetwork.

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "adapters/raft_network/raft_network.h"
#include "tests/integration/groups_recorder.h"

namespace hawser::raft_recorder {
namespace {

using Network = RaftNetwork<PlainMessage>;

// Follows the sender of each heartbeat.
struct Voter {
  explicit Voter(NodeId id) {
    Options options = OptionsOf(id);
    options.fast_election = FastElection::kOn;
    options.peer_suspect_ms = 30000;  // The machine can be busy.
    state.last_log_index = 10 - id;
    EXPECT_TRUE(network.Start(options, {}).ok());
    network.SetMembers(Lists{{1, 2, 3}}, 0);
  }

  Network::Raft Callbacks() {
    Network::Raft raft = replica.Callbacks();
    raft.step = [this](const PlainMessage& message) { state.leader = message.from; };
    raft.state = [this] { return state; };
    raft.forget_leader = [this] { state.leader = 0; };
    raft.campaign = [this] { ++campaigns; };
    raft.lease_ms = 0;
    return raft;
  }

  Replica replica;
  RaftState state = {/*term=*/2, 0, 2, 0};
  int campaigns = 0;
  Network network{Callbacks()};
};

TEST(RaftFeaturesTest, VotersForgetALeaderThatHasStoppedAndTheBestLogCampaigns) {
  Voter leader(1);
  Voter best(2);
  Voter other(3);
  Connect(&leader.network, 1, &best.network, 2);
  Connect(&leader.network, 1, &other.network, 3);
  Connect(&best.network, 2, &other.network, 3);
  const auto deliver_until = [&](const std::function<bool()>& done) {
    return WaitUntil([&] {
      for (Voter* const each : {&best, &other}) each->network.Deliver();
      return done();
    });
  };
  for (const NodeId to : {2, 3}) leader.network.Send(Plain(MessageType::kHeartbeat, 1, to));
  ASSERT_TRUE(deliver_until([&] { return best.state.leader == 1 && other.state.leader == 1; }));
  // The transport forgets the leader of a group without members.
  for (const NodeId to : {2, 3}) {
    Voter& voter = to == 2 ? best : other;
    for (const Lists& lists : {Lists{}, Lists{{1, 2, 3}}}) voter.network.SetMembers(lists, 0);
    voter.state.leader = 0;
    leader.network.Send(Plain(MessageType::kHeartbeat, 1, to));
  }
  ASSERT_TRUE(deliver_until([&] { return best.state.leader == 1 && other.state.leader == 1; }));
  leader.network.transport()->Resign();
  leader.network.transport()->Stop(absl::Seconds(5));
  ASSERT_TRUE(deliver_until([&] { return best.campaigns > 0; }));
  EXPECT_EQ(best.state.leader + other.state.leader, 0);
}

TEST(RaftFeaturesTest, WithoutPeersStartNamesTheFunctionsThatAreMissing) {
  Replica replica;
  Options options = OptionsOf(1);
  options.fast_election = FastElection::kOn;
  EXPECT_TRUE(absl::StrContains(Network(replica.Callbacks()).Start(options, {}).message(),
                                "state, forget_leader and campaign"));
  EXPECT_TRUE(absl::StrContains(
      Network(replica.Callbacks()).Start(OptionsOf(1), {{2, "app://two"}}).message(), "SetDialer"));
  Network::Raft raft = Voter(2).Callbacks();
  raft.lease_ms = options.peer_suspect_ms;
  EXPECT_TRUE(absl::StrContains(Network(raft).Start(options, {}).message(), "peer_suspect_ms"));
  raft.snapshot_directory = "/dev/null";
  EXPECT_TRUE(absl::StrContains(Network(raft).Start(OptionsOf(1), {}).message(), "step_snapshot"));
  raft.step_snapshot = [](const PlainMessage&, const std::string&, ContentWriter::Done) {};
  EXPECT_TRUE(absl::StrContains(Network(raft).Start(OptionsOf(1), {}).message(), "create it"));
}

TEST(RaftFeaturesTest, MembersWithoutPortsCallEachOther) {
  Replica replica;
  Network server(replica.Callbacks());
  Network client(replica.Callbacks());
  client.SetDialer([&](const DialRequest& request) {
    std::array<int, 2> ends = {};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), 0);
    EXPECT_TRUE(server.transport()->AddConnection({0, ends[0], -1, ""}).ok());
    EXPECT_TRUE(client.transport()->AddConnection({request.id, ends[1], -1, ""}).ok());
  });
  std::array<Options, 2> options = {OptionsOf(1), OptionsOf(2)};
  for (Options& each : options) each.listen_address = kNoListener;
  ASSERT_TRUE(server.Create(options[1]).ok());
  const auto echo = [](const Caller&, absl::string_view request, Lease, CallResponder responder) {
    std::move(responder).Reply(request);
  };
  ASSERT_TRUE(server.transport()->RegisterEndpoint("echo", echo).ok());
  server.SetMembers(Lists{{1, 2}}, 0);
  ASSERT_TRUE(server.Start({}).ok());
  ASSERT_TRUE(client.Start(options[0], {{2, "app://two"}}).ok());
  client.SetMembers(Lists{{1, 2}}, 0);
  ASSERT_TRUE(WaitUntil([&] { return SendsOnTestedLink(client.transport()); }));
  const auto answered = std::make_shared<std::atomic<bool>>(false);
  client.transport()->Call(
      2, "echo", "text", absl::InfiniteFuture(),
      [answered](const CallResult& result) { *answered = result.status == CallStatus::kOk; });
  EXPECT_TRUE(WaitUntil([&] {
    for (Network* const each : {&server, &client}) each->Deliver();
    return answered->load();
  }));
}

TEST(RaftFeaturesTest, StorageThreadSendsToTheLeaderAndToItsOwnRaft) {
  Replica leader;
  Replica follower;
  std::thread storage;
  Network a(leader.Callbacks());
  std::unique_ptr<Network> b;
  Network::Raft raft = follower.Callbacks();
  raft.store = [&](const PlainMessage& append) {
    storage = std::thread([&b, index = append.index] {
      b->Send(std::vector{Plain(MessageType::kAppResp, 2, 1, index),
                          Plain(MessageType::kStorageAppendResp, UINT64_MAX, 2, index)});
    });
  };
  b = std::make_unique<Network>(raft);
  ASSERT_TRUE(a.Start(OptionsOf(1), {}).ok());
  ASSERT_TRUE(b->Start(OptionsOf(2), {}).ok());
  Connect(&a, 1, b.get(), 2);
  b->Send(Plain(MessageType::kStorageAppend, 2, UINT64_MAX, /*index=*/5));
  while (follower.messages.empty()) b->Deliver(std::chrono::hours(1));
  while (leader.messages.empty()) a.Deliver(std::chrono::hours(1));
  storage.join();
  EXPECT_EQ(follower.Indexes(), std::vector<uint64_t>{5});
  EXPECT_EQ(leader.Indexes(), std::vector<uint64_t>{5});
}

TEST(RaftFeaturesTest, WithoutPeersOnRemovedIsTheLastCallback) {
  Replica replica;
  Network network(replica.Callbacks());
  ASSERT_TRUE(network.Start(OptionsOf(1), {}).ok());
  network.RemoveNodes({1});
  network.Send(Plain(MessageType::kVoteResp, 1, 1));
  network.Deliver();
  EXPECT_EQ(replica.removals, 1);
  EXPECT_TRUE(replica.messages.empty());
}

TEST(RaftFeaturesTest, WithoutPeersAnExceptionLosesNothingBehindIt) {
  Replica replica;
  Network::Raft raft = replica.Callbacks();
  raft.step = [](const PlainMessage&) { throw std::runtime_error("step"); };
  Network network(raft);
  ASSERT_TRUE(network.Start(OptionsOf(1), {}).ok());
  network.Send(Plain(MessageType::kVoteResp, 1, 1));
  network.RemoveNodes({1});
  EXPECT_THROW(network.Deliver(), std::runtime_error);
  network.Deliver(std::chrono::hours(1));
  EXPECT_EQ(replica.removals, 1);
}

}  // namespace
}  // namespace hawser::raft_recorder
