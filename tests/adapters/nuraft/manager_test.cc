// Tests servers whose appends and commits run on the threads of the transport.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <stdexcept>
#include <thread>
#include <vector>

#include "tests/adapters/nuraft/fast_cluster.h"

namespace hawser {
namespace {

class NuRaftManagerTest : public NuRaftFastElectionTest {
 protected:
  NuRaftManagerTest() { uses_manager_ = true; }
  void TearDown() override {
    blocks_ = false;
    processes_.clear();
  }

  nuraft::raft_server& raft(int id) { return *process(id).rafts[0]; }
  MemoryMachine& machine(int id) { return *process(id).machines[0]; }

  bool Write(int number) {
    const ptr<nuraft::buffer> entry = nuraft::buffer::alloc(sizeof(int));
    entry->put(number);
    const auto result = raft(1).append_entries({entry});
    const bool waits = params_.return_method_ == nuraft::raft_params::blocking;
    return result->get_accepted() && (!waits || result->get_result_code() == nuraft::OK);
  }
  bool Applies(int id, size_t count) {
    return Until([&] { return machine(id).numbers().size() == count; });
  }
  // Starts the cluster, and returns when the leader's state machine blocks in its first write.
  void StartAndBlock() {
    params_.return_method_ = nuraft::raft_params::async_handler;
    Start();
    machine(1).before_commit = [this] {
      is_blocked_ = true;
      while (blocks_) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    };
    ASSERT_TRUE(Write(0));
    ASSERT_TRUE(Until([this] { return is_blocked_.load(); }));
  }

  std::atomic<bool> blocks_{true};
  std::atomic<bool> is_blocked_{false};
};

TEST_F(NuRaftManagerTest, MachinesThatChangeTheirSpeedApplyTheSameOrder) {
  Start();
  for (int id = 1; id <= size(); ++id) {
    machine(id).before_commit = [count = 37 * id]() mutable {
      if (++count % 150 == 0) std::this_thread::sleep_for(std::chrono::milliseconds(25));
    };
  }
  std::vector<std::future<void>> clients(4);
  std::atomic<int> next{0};
  for (std::future<void>& client : clients) {
    client = std::async(std::launch::async, [&] {
      for (int i = 0; i < 300; ++i) ASSERT_TRUE(Write(++next));
    });
  }
  clients.clear();
  for (int id = 1; id <= size(); ++id) {
    ASSERT_TRUE(Applies(id, 1200));
    EXPECT_EQ(machine(id).numbers(), machine(1).numbers());
  }
}

TEST_F(NuRaftManagerTest, ReplicationContinuesWhileTheMachineBlocks) {
  StartAndBlock();
  for (int i = 1; i < 10; ++i) ASSERT_TRUE(Write(i));
  EXPECT_TRUE(Applies(2, 10));
  blocks_ = false;
  EXPECT_TRUE(Applies(1, 10));
}

TEST_F(NuRaftManagerTest, ShutdownWaitsForTheRunningCommit) {
  StartAndBlock();
  const auto ended = std::async(std::launch::async, [this] { raft(1).shutdown(); });
  EXPECT_EQ(ended.wait_for(std::chrono::milliseconds(100)), std::future_status::timeout);
  blocks_ = false;
  ended.wait();
  EXPECT_EQ(machine(1).numbers().size(), 1u);
}

TEST_F(NuRaftManagerTest, ShutdownEndsAlthoughWritesOutrunTheMachine) {
  Start();
  std::atomic<bool> writes{true};
  std::atomic<int> applied{0};
  // Each commit of the follower causes two further writes.
  machine(3).before_commit = [&] {
    ++applied;
    for (int i = 0; i < 2 && writes; ++i) Write(i);
  };
  ASSERT_TRUE(Write(0));
  EXPECT_TRUE(Until([&] { return applied > 20; }));
  const auto ended = std::async(std::launch::async, [this] { raft(3).shutdown(); });
  EXPECT_EQ(ended.wait_for(std::chrono::seconds(30)), std::future_status::ready);
  writes = false;
}

template <typename Server>
using Pauses = decltype(&Server::pause_state_machine_execution);

template <typename Server>
void Pause(Server* server) {
  if constexpr (kNuRaftHas<Pauses, Server>) {
    server->pause_state_machine_execution();
  } else {
    server->pause_state_machine_exeuction();  // The name in NuRaft 3.0.0.
  }
}

TEST_F(NuRaftManagerTest, PausedMachineResumes) {
  Start();
  Pause(&raft(2));
  ASSERT_TRUE(Write(1));
  const uint64_t index = raft(1).get_last_log_idx();
  ASSERT_TRUE(Until([&] { return raft(2).get_target_committed_log_idx() == index; }));
  EXPECT_TRUE(machine(2).numbers().empty());
  raft(2).resume_state_machine_execution();
  EXPECT_TRUE(Applies(2, 1));
}

TEST_F(NuRaftManagerTest, ServerCanOutliveItsTransport) {
  Start();
  ASSERT_TRUE(Write(1));
  ptr<nuraft::raft_server> server = process(1).rafts[0];
  const std::weak_ptr<NuRaftManager> manager =
      static_cast<NuRaftManager*>(process(1).transport->manager())->weak_from_this();
  processes_.clear();
  EXPECT_FALSE(manager.expired());
  server.reset();
  EXPECT_TRUE(manager.expired());
}

template <typename Params>
using TracksPeers = decltype(Params::track_peers_sm_commit_idx_);

template <typename Params>
bool TrackPeers(Params* params) {
  if constexpr (kNuRaftHas<TracksPeers, Params>) params->track_peers_sm_commit_idx_ = true;
  return kNuRaftHas<TracksPeers, Params>;
}

TEST_F(NuRaftManagerTest, WriteThatWaitsForAllMachinesEnds) {
  if (!TrackPeers(&params_)) GTEST_SKIP() << "this NuRaft has no track_peers_sm_commit_idx_";
  Start();
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(Write(i));
}

using NuRaftManagerDeathTest = NuRaftManagerTest;

TEST_F(NuRaftManagerDeathTest, ExceptionOfTheMachineEndsTheProcess) {
  const auto write = [this] {
    Start();
    machine(1).before_commit = [] { throw std::runtime_error("broken"); };
    Write(1);
  };
  EXPECT_EXIT(write(), testing::ExitedWithCode(255), "exception: broken");
}

}  // namespace
}  // namespace hawser
