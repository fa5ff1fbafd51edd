// Tests that a slow disk, a stalled follower or a lack of threads holds up nothing else.

#include <gtest/gtest.h>
#include <malloc.h>
#include <pthread.h>

#include <atomic>
#include <cstddef>
#include <ctime>
#include <filesystem>
#include <future>
#include <iterator>
#include <optional>
#include <string>

#include "tests/adapters/nuraft/group_cluster.h"

namespace hawser {
namespace {

constexpr size_t kKiB = 1024;
constexpr size_t kMiB = 1024 * kKiB;

class NuRaftIsolationTest : public GroupCluster {
 protected:
  // True if the transport of node `id` responds to a call of node 2.
  bool Responds(int id) {
    std::promise<bool> responded;
    nodes_[2].transport->transport()->Call(
        id, kNuRaftAppendsEndpoint, "", absl::Now() + absl::Seconds(3),
        [&](const CallResult& result) { responded.set_value(result.status == CallStatus::kOk); });
    return responded.get_future().get();
  }

  // Lets the leader of `group` hang while it reads an object of a snapshot for node 3.
  void HangInSnapshot(GroupId group) {
    StartGroups(group, group, {2, 1});
    Compact(group);
    Gate& reads = At(1, group).machine->later_reads;
    reads.SetClosed(true);
    Start(3, group);
    ASSERT_TRUE(Until([&] { return reads.waiting() == 1; }));
  }
};

TEST_F(NuRaftIsolationTest, GroupCommitsWhileLeadersOfOthersReadSnapshots) {
  params_.client_req_timeout_ = 3000;
  StartGroups(2, 2);
  for (const GroupId group : {1, 0}) {
    HangInSnapshot(group);
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(Write(2, 64));
  }
  for (const GroupId group : {1, 0}) {
    At(1, group).machine->later_reads.SetClosed(false);
    EXPECT_TRUE(CatchesUp(3, group));
  }
}

TEST_F(NuRaftIsolationTest, TransportGoesOnWhileItsOnlyLeaderReadsASnapshot) {
  HangInSnapshot(0);
  EXPECT_TRUE(Responds(1));
}

TEST_F(NuRaftIsolationTest, TransportGoesOnDuringTheFirstSlowWrite) {
  StartGroups(0, 0);
  for (int i = 0; i < 50; ++i) ASSERT_TRUE(Write(0, 64));
  Gate& writes = At(3, 0).state->log->writes;
  writes.SetClosed(true);
  ASSERT_TRUE(Write(0, 64));
  ASSERT_TRUE(Until([&] { return writes.waiting() == 1; }));
  EXPECT_TRUE(Responds(3));
  writes.SetClosed(false);
  EXPECT_TRUE(CatchesUp(3, 0));
}

TEST_F(NuRaftIsolationTest, ResponsesNeedNoFurtherThreads) {
  const auto threads = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/task"), {});
  };
  constexpr int kGroups = 20;
  StartGroups(1, 1);
  const auto before = threads();
  StartGroups(2, 1 + kGroups);
  // Each server has two threads of NuRaft and one for timers, and each follower one for appends.
  EXPECT_LE(threads() - before, kGroups * (3 * 3 + 2) + kGroups / 2);
}

TEST_F(NuRaftIsolationTest, TransportThatTheApplicationStopsIsNotPolled) {
  Start(2, 0);
  nodes_[2].transport->transport()->Stop(absl::ZeroDuration());
  EXPECT_TRUE(Until([] {
    const std::clock_t before = std::clock();
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
    return std::clock() - before < CLOCKS_PER_SEC / 500;
  }));
}

class NuRaftMemoryTest : public GroupCluster {
 protected:
  static constexpr size_t kLimitBytes = 16 * kMiB;
  static constexpr GroupId kGroups = 40;

  NuRaftMemoryTest() {
    for (int id = 1; id <= 3; ++id) {
      nodes_[id].options.memory_bytes_max = kLimitBytes;
      nodes_[id].options.peer_silent_ms = 60000;
    }
    params_.with_hb_interval(200);
    nodes_[1].election_ms = 500;
  }

  static size_t HeapBytes() { return mallinfo2().uordblks + mallinfo2().hblkhd; }

  // Writes more than twice the limit, and returns by how much the heap has grown.
  ptrdiff_t GrowthOfWrites() {
    const size_t before = HeapBytes();
    for (GroupId group = 1; group <= kGroups; ++group) EXPECT_TRUE(Write(group, 900 * kKiB));
    return static_cast<ptrdiff_t>(HeapBytes() - before);
  }
};

TEST_F(NuRaftMemoryTest, FollowerWithAHungDiskTakesLessThanTheLimit) {
  StartGroups(1, kGroups);
  for (auto& [group, server] : nodes_[3].servers) server.state->log->writes.SetClosed(true);
  // Leader and follower are in this process, and each may use half of its limit.
  EXPECT_LT(GrowthOfWrites(), ptrdiff_t{kLimitBytes});
  EXPECT_GE(Logged("memory_bytes_max"), 1);
  for (auto& [group, server] : nodes_[3].servers) server.state->log->writes.SetClosed(false);
  for (GroupId group = 1; group <= kGroups; ++group) EXPECT_TRUE(CatchesUp(3, group));
}

TEST_F(NuRaftMemoryTest, ReplacedNodeGetsAllSnapshotsWhileAnotherGroupCommits) {
  StartGroups(1, kGroups);
  for (GroupId group = 2; group <= kGroups; ++group) Compact(group);
  Stop(3);
  for (GroupId group = 1; group <= kGroups; ++group) {
    At(1, group).machine->object_bytes = At(3, group).machine->object_bytes = 256 * kKiB;
    Start(3, group);
  }
  for (GroupId group = 2; group <= kGroups; ++group) {
    EXPECT_TRUE(Until([&] { return Write(1, 64) && At(3, group).machine->snapshots_applied > 0; }));
  }
  EXPECT_TRUE(CatchesUp(3, 1));
}

TEST_F(NuRaftMemoryTest, AppendAboveTheLimitPassesWhileThatOfAnotherGroupStalls) {
  StartGroups(1, 2);
  Gate& writes = At(3, 1).state->log->writes;
  writes.SetClosed(true);
  ASSERT_TRUE(Write(1, kLimitBytes / 2));
  ASSERT_TRUE(Until([&] { return writes.waiting() == 1; }));
  ASSERT_TRUE(Write(2, kLimitBytes / 2));
  EXPECT_TRUE(CatchesUp(3, 2));
}

// The leader has no majority without the server that forwards the write.
TEST_F(NuRaftMemoryTest, ForwardedWriteAboveTheLimitLeavesRoomForItsOwnAppend) {
  params_.auto_forwarding_ = true;
  StartGroups(1, 1);
  ASSERT_TRUE(CatchesUp(2, 1));
  Stop(3);
  EXPECT_EQ(nuraft::OK,
            At(2, 1).raft->append_entries({Generate(kLimitBytes / 2)})->get_result_code());
}

TEST_F(NuRaftIsolationTest, RepeatedRequestsToAHungGroupLeaveCallsForOthers) {
  nodes_[1].options.calls_max = 16;
  StartGroups(1, 2);
  Gate& writes = At(3, 1).state->log->writes;
  writes.SetClosed(true);
  ASSERT_TRUE(Write(1, 8));
  ASSERT_TRUE(Until([&] { return writes.waiting() == 1; }));
  // Does what NuRaft does after each 50 heartbeats without a response.
  const auto clients = std::dynamic_pointer_cast<nuraft::rpc_client_factory>(At(1, 1).listener);
  for (int i = 0; i < 32; ++i) {
    auto request =
        std::make_shared<nuraft::req_msg>(0, nuraft::append_entries_request, 1, 3, 0, 0, 0);
    nuraft::rpc_handler ignore = [](ptr<nuraft::resp_msg>&, ptr<nuraft::rpc_exception>&) {};
    clients->create_client(GeneratedState::Address(3))->send(request, ignore);
  }
  ASSERT_TRUE(Write(2, 8));
  EXPECT_TRUE(CatchesUp(3, 2));
  writes.SetClosed(false);
  EXPECT_TRUE(CatchesUp(3, 1));
}

TEST(NuRaftOpenRequestsTest, StreamsOfHungGroupsLeaveCallsForGroupsWithoutAny) {
  NuRaftOpenRequests open(/*calls_max=*/100);
  NuRaftOpenRequests::Client hung;
  int passed = 0;
  while (open.Add(2, /*group=*/1, &hung)) ++passed;
  EXPECT_EQ(75, passed);
  NuRaftOpenRequests::Client other;
  EXPECT_TRUE(open.Add(2, /*group=*/2, &other));
  EXPECT_FALSE(open.Add(2, /*group=*/2, &other));
  for (; passed > 0; --passed) open.Remove(2, /*group=*/1, &hung);
  EXPECT_TRUE(open.Add(2, /*group=*/2, &other));
}

TEST(NuRaftOpenRequestsTest, OnlyClientThatHasOverlappedAnAppendSendsNoSnapshot) {
  using Kind = NuRaftOpenRequests::Kind;
  NuRaftOpenRequests open(/*calls_max=*/100);
  NuRaftOpenRequests::Client replaced;
  NuRaftOpenRequests::Client overlapped;
  NuRaftOpenRequests::Client other_group;
  NuRaftOpenRequests::Client later;
  ASSERT_TRUE(open.Add(2, /*group=*/1, &replaced, Kind::kEntries));
  ASSERT_TRUE(open.Add(2, /*group=*/1, &replaced, Kind::kSnapshot));
  EXPECT_TRUE(open.Add(2, /*group=*/1, &overlapped, Kind::kOther));
  EXPECT_TRUE(open.Add(2, /*group=*/2, &other_group, Kind::kSnapshot));
  open.Remove(2, /*group=*/1, &replaced);
  open.Remove(2, /*group=*/1, &replaced);
  EXPECT_FALSE(open.Add(2, /*group=*/1, &overlapped, Kind::kSnapshot));
  EXPECT_TRUE(open.Add(2, /*group=*/1, &later, Kind::kSnapshot));
}

TEST(NuRaftOpenRequestsTest, SnapshotAfterAnOverlappedProbeIsRefusedOnce) {
  using Kind = NuRaftOpenRequests::Kind;
  NuRaftOpenRequests open(/*calls_max=*/100);
  NuRaftOpenRequests::Client replaced;
  NuRaftOpenRequests::Client overlapped;
  NuRaftOpenRequests::Client without_probe;
  NuRaftOpenRequests::Client retrying;
  ASSERT_TRUE(open.Add(2, /*group=*/1, &replaced, Kind::kEntries));
  ASSERT_TRUE(open.Add(2, /*group=*/1, &overlapped, Kind::kOther));
  open.Remove(2, /*group=*/1, &replaced);
  EXPECT_FALSE(open.Add(2, /*group=*/1, &without_probe, Kind::kSnapshot));
  EXPECT_TRUE(open.Add(2, /*group=*/1, &retrying, Kind::kSnapshot));
}

// Makes every attempt to start a thread fail while it exists.
class NoThreads {
 public:
  NoThreads() {
    pthread_getattr_default_np(&before_);
    pthread_attr_t huge;
    pthread_attr_init(&huge);
    pthread_attr_setstacksize(&huge, size_t{1} << 60);
    pthread_setattr_default_np(&huge);
    pthread_attr_destroy(&huge);
  }
  ~NoThreads() {
    pthread_setattr_default_np(&before_);
    pthread_attr_destroy(&before_);
  }

 private:
  pthread_attr_t before_;
};

class NuRaftShortageTest : public GroupCluster {
 protected:
  // Returns the error of a vote that node 1 requests from node 2, or "" after a response.
  static std::string Vote(nuraft::rpc_client_factory* clients) {
    const auto result = std::make_shared<std::promise<std::string>>();
    auto request =
        std::make_shared<nuraft::req_msg>(1, nuraft::request_vote_request, 1, 2, 0, 0, 0);
    nuraft::rpc_handler done = [=](ptr<nuraft::resp_msg>&, ptr<nuraft::rpc_exception>& error) {
      result->set_value(error == nullptr ? "" : error->what());
    };
    const ptr<nuraft::rpc_client> client = clients->create_client(GeneratedState::Address(2));
    client->send(request, done, /*send_timeout_ms=*/20000);
    return result->get_future().get();
  }
};

TEST_F(NuRaftShortageTest, CreateWithoutThreadsFails) {
  Options options;
  options.cluster_id = "groups";
  const NoThreads shortage;
  EXPECT_TRUE(absl::IsResourceExhausted(
      NuRaftTransport::Create(options, std::make_shared<GeneratedState>(1)).status()));
}

TEST_F(NuRaftShortageTest, GroupWithoutAThreadFailsRequestsAndRecovers) {
  StartNode(1);
  std::optional<NoThreads> shortage(std::in_place);
  const auto group = nodes_[1].transport->ForGroup(1);
  EXPECT_EQ(absl::StrCat("not_sent: ", kNuRaftNoThread), Vote(group.get()));
  const auto ran = std::make_shared<std::atomic<bool>>(false);
  ptr<nuraft::delayed_task> task = std::make_shared<NuRaftTask>([ran] { *ran = true; });
  group->schedule(task, 0);
  ptr<nuraft::raft_server> no_server;
  group->listen(no_server);
  EXPECT_EQ(1, Logged(kNuRaftNoThread));
  shortage.reset();
  EXPECT_TRUE(Until([&] { return ran->load(); }));
  group->shutdown();
}

TEST_F(NuRaftShortageTest, ReceiverWithoutAThreadFailsOneRequest) {
  Start(2, 1);
  Start(2, 2);
  StartNode(1);
  const auto first = nodes_[1].transport->ForGroup(1);
  const auto second = nodes_[1].transport->ForGroup(2);
  EXPECT_TRUE(Until([&] { return Vote(first.get()).empty(); }));
  {
    const NoThreads shortage;
    EXPECT_EQ(absl::StrCat("server_error: ", kNuRaftNoThread), Vote(second.get()));
    EXPECT_EQ("", Vote(first.get()));
  }
  EXPECT_EQ("", Vote(second.get()));
  first->shutdown();
  second->shutdown();
}

}  // namespace
}  // namespace hawser
