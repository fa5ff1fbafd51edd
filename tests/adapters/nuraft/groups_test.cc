// Tests that the raft_servers of several Raft groups share one transport and one port.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/memory_state.h"

namespace hawser {
namespace {

using nuraft::buffer;
using nuraft::ptr;
using Clock = std::chrono::steady_clock;

constexpr int kProcesses = 3;
constexpr int kGroups = 4;
constexpr int kPort = 7190;  // Process 1 has the port after this one.

// Calls `done` until it returns true. Returns false after 20 s.
bool Until(const std::function<bool()>& done) {
  const Clock::time_point end = Clock::now() + std::chrono::seconds(20);
  while (!done()) {
    if (Clock::now() >= end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

// The server of one group in one process.
struct Server {
  ptr<MemoryState> state;
  ptr<MemoryMachine> machine = std::make_shared<MemoryMachine>();
  ptr<nuraft::rpc_listener> listener;
  ptr<nuraft::raft_server> raft;
};

// A transport with a server of each group.
struct Process {
  ptr<NuRaftTransport> transport;
  std::vector<Server> servers{kGroups};
};

template <typename Connector>
void StartServer(int id, const ptr<Connector>& connector, Server* server) {
  nuraft::raft_params params;
  params.with_hb_interval(100).with_election_timeout_lower(400).with_election_timeout_upper(1000);
  server->state = std::make_shared<MemoryState>(id, kProcesses, kPort);
  auto* context = NewNuRaftContext(server->state, server->machine, connector, nullptr, params);
  server->raft = std::make_shared<nuraft::raft_server>(context);
  server->listener = connector;
  server->listener->listen(server->raft);
}

class NuRaftGroupsTest : public testing::Test {
 protected:
  NuRaftGroupsTest() {
    for (int id = 1; id <= kProcesses; ++id) Start(id, &processes_[id - 1]);
  }
  ~NuRaftGroupsTest() override {
    for (Process& process : processes_) {
      for (Server& server : process.servers) {
        StopServer(&server);
      }
      process.transport->shutdown();
    }
  }

  static void Start(int id, Process* process) {
    Options options;
    options.cluster_id = "groups";
    auto made =
        NuRaftTransport::Create(options, std::make_shared<MemoryState>(id, kProcesses, kPort));
    ASSERT_TRUE(made.ok()) << made.status();
    process->transport = *made;
    StartServer(id, process->transport, &process->servers[0]);
    for (int group = 1; group < kGroups; ++group) {
      StartServer(id, process->transport->ForGroup(group), &process->servers[group]);
    }
  }

  static void StopServer(Server* server) {
    if (server->raft == nullptr) return;
    server->raft->shutdown();
    server->listener->shutdown();
    server->raft = nullptr;
  }
  void SetDisksOfFollowersHang(int group, bool hang) {
    for (const Process& process : processes_) {
      const Server& server = process.servers[group];
      server.state->log()->disk_hangs = hang && !server.raft->is_leader();
    }
  }

  // Adds `number` to `group`. Tries again while the group elects a leader.
  bool Add(int group, int number) {
    return Until([&] {
      for (const Process& process : processes_) {
        const ptr<nuraft::raft_server>& raft = process.servers[group].raft;
        if (raft == nullptr || !raft->is_leader()) continue;
        const ptr<buffer> data = buffer::alloc(sizeof(int));
        data->put(number);
        const auto result = raft->append_entries({data});
        return result->get_accepted() && result->get() != nullptr;
      }
      return false;
    });
  }
  // Returns true when all servers of `group` have these numbers.
  bool Have(int group, const std::vector<int>& numbers) {
    return Until([&] {
      return std::all_of(processes_.begin(), processes_.end(), [&](const Process& process) {
        return process.servers[group].machine->numbers() == numbers;
      });
    });
  }

  std::vector<Process> processes_{kProcesses};
};

TEST_F(NuRaftGroupsTest, EachGroupHasItsOwnLog) {
  for (int group = 0; group < kGroups; ++group) ASSERT_TRUE(Add(group, 100 + group));
  for (int group = 0; group < kGroups; ++group) EXPECT_TRUE(Have(group, {100 + group})) << group;
  for (const Process& process : processes_) {
    EXPECT_EQ(kProcesses - 1, process.transport->transport()->Describe().peers.size());
  }
}

TEST_F(NuRaftGroupsTest, GroupEndsWithoutTheOthers) {
  ASSERT_TRUE(Add(0, 1) && Add(1, 1) && Add(2, 1));
  for (Process& process : processes_) StopServer(&process.servers[1]);
  ASSERT_TRUE(Add(0, 2) && Add(2, 2));
  EXPECT_TRUE(Have(0, {1, 2}) && Have(2, {1, 2}));
}

TEST_F(NuRaftGroupsTest, GroupDoesNotWaitForDiskOfAnother) {
  ASSERT_TRUE(Add(1, 1) && Have(1, {1}) && Add(2, 1));
  SetDisksOfFollowersHang(1, true);
  std::thread writer([this] { EXPECT_TRUE(Add(1, 2)); });
  // Longer than an election timeout.
  for (int number = 2; number < 20; ++number) {
    EXPECT_TRUE(Add(2, number));
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  EXPECT_EQ(std::vector<int>{1}, processes_[0].servers[1].machine->numbers());
  SetDisksOfFollowersHang(1, false);
  writer.join();
}

}  // namespace
}  // namespace hawser
