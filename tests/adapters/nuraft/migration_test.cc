// Tests that the servers of a running cluster change from NuRaft's own transport to Hawser and
// back.
//
// The environment variable HAWSER_ROUNDS sets how often all servers change in both directions.

#include "hawser/adapters/nuraft/migration.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "tests/adapters/nuraft/memory_state.h"

namespace hawser {
namespace {

using nuraft::buffer;
using nuraft::ptr;
using nuraft::ulong;
using Clock = std::chrono::steady_clock;

constexpr int kServers = 3;
constexpr int kPort = 7180;  // Server 1 has the port after this one.
constexpr int kElectionMsMax = 1000;

int Rounds() {
  const char* const text = std::getenv("HAWSER_ROUNDS");
  return text == nullptr ? 2 : std::atoi(text);
}

// A server, which can be stopped and started with either transport.
class Server {
 public:
  explicit Server(int id) : state_(std::make_shared<MemoryState>(id, kServers, kPort)) {}

  void Start(bool with_hawser) {
    asio_ = std::make_shared<nuraft::asio_service>(nuraft::asio_service::options(), nullptr);
    nuraft::raft_params params;
    params.with_hb_interval(100).with_election_timeout_lower(400).with_election_timeout_upper(
        kElectionMsMax);
    params.auto_forwarding_ = false;
    ptr<nuraft::rpc_client_factory> clients = asio_;
    if (with_hawser) {
      Options options;
      options.cluster_id = "migration";
      auto made = NuRaftMigration::Create(options, state_, asio_, nullptr);
      ASSERT_TRUE(made.ok()) << made.status();
      hawser_ = *made;
      listener_ = *made;
      clients = *made;
    } else {
      ptr<nuraft::logger> no_logger;
      listener_ = asio_->create_rpc_listener(kPort + state_->server_id(), no_logger);
      ASSERT_NE(listener_, nullptr);
    }
    ptr<nuraft::state_mgr> state = state_;
    ptr<nuraft::state_machine> machine = machine_;
    ptr<nuraft::delayed_task_scheduler> timers = asio_;
    ptr<nuraft::logger> no_logger;
    auto* context =
        new nuraft::context(state, machine, listener_, no_logger, clients, timers, params);
    const std::lock_guard<std::mutex> lock(mu_);
    raft_ = std::make_shared<nuraft::raft_server>(context);
    listener_->listen(raft_);
  }

  void Stop() {
    ptr<nuraft::raft_server> raft;
    {
      const std::lock_guard<std::mutex> lock(mu_);
      raft.swap(raft_);
    }
    raft->shutdown();
    listener_->stop();
    listener_->shutdown();
    hawser_ = nullptr;
    asio_->stop();
    while (asio_->get_active_workers() > 0) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  }

  ptr<nuraft::raft_server> raft() {
    const std::lock_guard<std::mutex> lock(mu_);
    return raft_;
  }
  MemoryMachine* machine() { return machine_.get(); }
  // Returns how many servers are connected through Hawser.
  int HawserPeers() {
    int up = 0;
    if (hawser_ == nullptr) return 0;
    for (const PeerStatus& peer : hawser_->hawser()->transport()->Describe().peers) {
      up += peer.state == PeerState::kUp;
    }
    return up;
  }

 private:
  const ptr<MemoryState> state_;
  const ptr<MemoryMachine> machine_ = std::make_shared<MemoryMachine>();
  ptr<nuraft::asio_service> asio_;
  std::shared_ptr<NuRaftMigration> hawser_;  // Null if the server uses only NuRaft's transport.
  ptr<nuraft::rpc_listener> listener_;
  std::mutex mu_;
  ptr<nuraft::raft_server> raft_;  // Guarded by mu_. Null while the server is stopped.
};

class NuRaftMigrationTest : public testing::Test {
 protected:
  NuRaftMigrationTest() {
    for (int id = 1; id <= kServers; ++id) servers_.push_back(std::make_unique<Server>(id));
  }

  bool Until(const std::function<bool()>& done) {
    const Clock::time_point end = Clock::now() + std::chrono::seconds(20);
    while (!done() && Clock::now() < end) {
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    return done();
  }
  ptr<nuraft::raft_server> Leader() {
    for (const auto& server : servers_) {
      ptr<nuraft::raft_server> raft = server->raft();
      if (raft != nullptr && raft->is_leader()) return raft;
    }
    return nullptr;
  }

  // Writes numbers until `stop_`. Remembers those that were acknowledged, and the longest pause.
  void Write() {
    Clock::time_point last = Clock::now();
    for (int number = 1; !stop_; ++number) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      const ptr<nuraft::raft_server> leader = Leader();
      if (leader == nullptr) continue;
      const ptr<buffer> data = buffer::alloc(sizeof(int));
      data->put(number);
      const auto result = leader->append_entries({data});
      if (!result->get_accepted() || result->get() == nullptr ||
          result->get_result_code() != nuraft::cmd_result_code::OK) {
        continue;
      }
      acknowledged_.push_back(number);
      const Clock::time_point now = Clock::now();
      longest_pause_ = std::max(longest_pause_, now - last);
      last = now;
    }
  }

  // Restarts a server as an operator would, who first moves the leadership.
  void Change(Server* server, bool to_hawser) {
    Clock::time_point next = Clock::now();
    ASSERT_TRUE(Until([&] {
      const ptr<nuraft::raft_server> leader = Leader();
      if (leader == nullptr || leader != server->raft()) return leader != nullptr;
      // NuRaft ignores the request while no other server has the whole log.
      if (Clock::now() < next) return false;
      leader->yield_leadership();
      next = Clock::now() + std::chrono::milliseconds(500);
      return false;
    }));
    server->Stop();
    server->Start(to_hawser);
    const ulong committed = Leader() == nullptr ? 0 : Leader()->get_committed_log_idx();
    ASSERT_TRUE(Until([&] {
      return Leader() != nullptr && server->raft()->get_committed_log_idx() >= committed;
    }));
  }

  std::vector<std::unique_ptr<Server>> servers_;
  std::atomic<bool> stop_{false};
  std::vector<int> acknowledged_;
  Clock::duration longest_pause_{};
};

TEST_F(NuRaftMigrationTest, AllServersChangeAndChangeBackUnderLoad) {
  for (const auto& server : servers_) server->Start(/*with_hawser=*/false);
  ASSERT_TRUE(Until([this] { return Leader() != nullptr; }));
  std::thread writer([this] { Write(); });
  for (int round = 0; round < Rounds() && !HasFatalFailure(); ++round) {
    for (const bool to_hawser : {true, false}) {
      for (const auto& server : servers_) Change(server.get(), to_hawser);
      // Followers connect to each other only for elections.
      EXPECT_TRUE(Until([&] {
        return std::any_of(servers_.begin(), servers_.end(), [&](const auto& server) {
          return server->raft()->is_leader() &&
                 server->HawserPeers() == (to_hawser ? kServers - 1 : 0);
        });
      }));
    }
  }
  stop_ = true;
  writer.join();
  const auto pause_ms =
      std::chrono::duration_cast<std::chrono::milliseconds>(longest_pause_).count();
  std::printf("%zu acknowledged, longest pause %lld ms\n", acknowledged_.size(),
              static_cast<long long>(pause_ms));
  EXPECT_GT(acknowledged_.size(), 0u);
  EXPECT_LE(pause_ms, kElectionMsMax);
  for (const auto& server : servers_) {
    std::vector<int> numbers;
    EXPECT_TRUE(Until([&] {
      numbers = server->machine()->numbers();
      return std::includes(numbers.begin(), numbers.end(), acknowledged_.begin(),
                           acknowledged_.end());
    })) << "an acknowledged write is missing";
  }
  for (const auto& server : servers_) server->Stop();
}

}  // namespace
}  // namespace hawser
