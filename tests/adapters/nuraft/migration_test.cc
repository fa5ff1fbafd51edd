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

#include "absl/strings/match.h"
#include "tests/adapters/nuraft/migrating_server.h"
#include "tests/adapters/nuraft/stream_client.h"

namespace hawser {
namespace {

using nuraft::buffer;
using nuraft::ulong;
using Clock = std::chrono::steady_clock;

int Rounds() {
  const char* const text = std::getenv("HAWSER_ROUNDS");
  return text == nullptr ? 2 : std::atoi(text);
}

class NuRaftMigrationTest : public testing::Test {
 protected:
  NuRaftMigrationTest() {
    for (int id = 1; id <= kServers; ++id) servers_.push_back(std::make_unique<Server>(id));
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
  void Change(Server* server, Kind kind) {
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
    ASSERT_EQ(absl::OkStatus(), server->Start(kind));
    const ulong committed = Leader() == nullptr ? 0 : Leader()->get_committed_log_idx();
    ASSERT_TRUE(Until([&] {
      return Leader() != nullptr && server->raft()->get_committed_log_idx() >= committed;
    }));
  }

  // Returns true when each server has committed a write, which followers forward.
  bool AllServersTakeWrites() {
    return std::all_of(servers_.begin(), servers_.end(), [](const auto& server) {
      return Until([&] {
        const ptr<buffer> data = buffer::alloc(sizeof(int));
        data->put(0);
        const auto result = server->raft()->append_entries({data});
        return result->get_accepted() && result->get_result_code() == nuraft::cmd_result_code::OK;
      });
    });
  }

  std::vector<std::unique_ptr<Server>> servers_;
  std::atomic<bool> stop_{false};
  std::vector<int> acknowledged_;
  Clock::duration longest_pause_{};
};

TEST_F(NuRaftMigrationTest, LateResponseOfAStockServerOnlyEndsItsRequest) {
  ASSERT_EQ(absl::OkStatus(), servers_[0]->Start(Kind::kMigration));
  ASSERT_EQ(absl::OkStatus(), servers_[1]->Start(Kind::kAsio));
  ASSERT_TRUE(Until([&] { return Leader() != nullptr; }));
  const auto clients = NuRaftInternals::ContextOf(servers_[0]->raft().get()).rpc_cli_factory_;
  const auto client = clients->create_client("127.0.0.1:" + std::to_string(kPort + 2));
  auto append =
      std::make_shared<nuraft::req_msg>(/*term=*/0, nuraft::append_entries_request, 1, 2, 0, 0, 0);
  const auto type = std::make_shared<std::atomic<int>>(0);
  nuraft::rpc_handler done = [type](ptr<nuraft::resp_msg>& response, ptr<nuraft::rpc_exception>&) {
    *type = response == nullptr ? -1 : response->get_type();
  };
  client->send(append, done);
  ASSERT_TRUE(Until([&] { return *type != 0; }));
  EXPECT_EQ(nuraft::ping_response, *type);
}

TEST_F(NuRaftMigrationTest, SnapshotDoesNotOvertakeAppendsOnTheStockTransport) {
  constexpr int kAppends = 200;
  Server& follower = *servers_[1];
  follower.params.with_election_timeout_lower(1000000).with_election_timeout_upper(2000000);
  follower.asio_options.streaming_mode_ = true;
  follower.disk()->disk_hangs = true;
  // The follower opens its port of Hawser only when the appends are on their way.
  ASSERT_EQ(absl::OkStatus(), follower.Start(Kind::kAsio));
  const auto asio = std::make_shared<nuraft::asio_service>(follower.asio_options, nullptr);
  const auto leader =
      NuRaftMigration::Create(follower.options, std::make_shared<MemoryState>(1, kServers, kPort),
                              asio, follower.asio_options, nullptr)
          .value();
  const std::string endpoint = "127.0.0.1:" + std::to_string(kPort + 2);
  StreamClient client(leader->create_client(endpoint));
  client.SendAppends(kAppends);
  const auto hawser =
      NuRaftMigration::Finish(follower.options, std::make_shared<MemoryState>(2, kServers, kPort),
                              follower.asio_options)
          .value();
  ptr<nuraft::raft_server> raft = follower.raft();
  std::thread listens([&] { hawser->listen(raft); });  // Replacing the timers waits for the disk.
  EXPECT_TRUE(Until([&] { return leader->hawser()->Connect(2, endpoint); }));
  client.SendObject();
  follower.disk()->disk_hangs = false;
  listens.join();
  EXPECT_TRUE(Until([&] { return client.HasAllResults(); }));
  EXPECT_EQ(std::string(kAppends, 'a') + "s", client.results());
  leader->shutdown();
  hawser->shutdown();
}

TEST_F(NuRaftMigrationTest, ServersWhoseContextNamesTheStockTimersElectAndCommit) {
  for (const auto& server : servers_) {
    ASSERT_EQ(absl::OkStatus(), server->Start(Kind::kMigrationWithStockTimers));
  }
  EXPECT_TRUE(Until([&] {
    const ptr<nuraft::raft_server> leader = Leader();
    return leader != nullptr && leader->get_committed_log_idx() > 0;
  }));
}

TEST_F(NuRaftMigrationTest, ShutdownClosesTheStockPort) {
  const auto asio = std::make_shared<nuraft::asio_service>();
  const auto state = std::make_shared<MemoryState>(1, kServers, kPort);
  ptr<nuraft::logger> no_logger;
  const auto migration = NuRaftMigration::Create(servers_[0]->options, state, asio,
                                                 servers_[0]->asio_options, no_logger)
                             .value();
  EXPECT_EQ(nullptr, asio->create_rpc_listener(kPort + 1, no_logger));
  migration->shutdown();
  EXPECT_NE(nullptr, asio->create_rpc_listener(kPort + 1, no_logger));
}

TEST_F(NuRaftMigrationTest, AllServersChangeAndChangeBackUnderLoad) {
  for (const auto& server : servers_) ASSERT_EQ(absl::OkStatus(), server->Start(Kind::kAsio));
  ASSERT_TRUE(Until([this] { return Leader() != nullptr; }));
  std::thread writer([this] { Write(); });
  for (int round = 0; round < Rounds() && !HasFatalFailure(); ++round) {
    for (const bool to_hawser : {true, false}) {
      for (const auto& server : servers_) {
        Change(server.get(), to_hawser ? Kind::kMigration : Kind::kAsio);
      }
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

TEST_F(NuRaftMigrationTest, StatusFollowsTheServersWithoutHawser) {
  Server& migrated = *servers_[0];
  const auto sees = [&](RaftRole role, StockContact contact, int count) {
    return Until([&] {
      const RaftView view = migrated.View();
      const auto matches = [&](const RaftView::Member& each) {
        return each.member.node != 1 && each.contact == contact;
      };
      return view.role == role &&
             std::count_if(view.members.begin(), view.members.end(), matches) == count;
    });
  };
  for (const auto& server : servers_) ASSERT_EQ(absl::OkStatus(), server->Start(Kind::kAsio));
  ASSERT_NO_FATAL_FAILURE(Change(&migrated, Kind::kMigration));
  EXPECT_TRUE(sees(RaftRole::kFollower, StockContact::kReached, 1));
  EXPECT_TRUE(sees(RaftRole::kFollower, StockContact::kUnknown, 1));
  ASSERT_TRUE(Until([&] {
    const ptr<nuraft::raft_server> leader = Leader();
    if (leader == migrated.raft()) return true;
    if (leader != nullptr) leader->yield_leadership(/*immediate_yield=*/false, /*successor_id=*/1);
    return false;
  }));
  EXPECT_TRUE(sees(RaftRole::kLeader, StockContact::kReached, 2));
  servers_[1]->Stop();
  servers_[2]->Stop();
  EXPECT_TRUE(sees(RaftRole::kFollower, StockContact::kLost, 2));
}

TEST_F(NuRaftMigrationTest, LearnerDoesNotReachADeadLeader) {
  Server& learner = *servers_[0];
  for (const auto& server : servers_) ASSERT_EQ(absl::OkStatus(), server->Start(Kind::kAsio));
  ASSERT_NO_FATAL_FAILURE(Change(&learner, Kind::kMigration));
  ASSERT_TRUE(Until([&] {
    const ptr<nuraft::raft_server> leader = Leader();
    return leader != nullptr && leader->flip_learner_flag(1, true)->get_result_code() == nuraft::OK;
  }));
  const auto any_member = [&](const auto& matches) {
    const RaftView view = learner.View();
    return std::any_of(view.members.begin(), view.members.end(), matches);
  };
  const auto learns = [](const auto& each) { return !each.member.votes; };
  const auto is_reached = [](const auto& each) { return each.contact == StockContact::kReached; };
  ASSERT_TRUE(Until([&] { return any_member(learns); }));
  servers_[1]->Stop();
  servers_[2]->Stop();
  EXPECT_TRUE(Until([&] { return !any_member(is_reached); }));
}

// raft_server::shutdown holds this lock while it releases the transport, which waits for a report.
TEST_F(NuRaftMigrationTest, ReportsDoNotWaitForTheLockOfTheContext) {
  Server& server = *servers_[0];
  ASSERT_EQ(absl::OkStatus(), server.Start(Kind::kMigration));
  const std::lock_guard<std::mutex> lock(server.context_lock());
  server.ClearView();
  EXPECT_TRUE(Until([&] { return !server.View().members.empty(); }));
}

TEST_F(NuRaftMigrationTest, LastStepKeepsForwardingAndLeadsToFastElections) {
  using Metadata = nuraft::asio_service_meta_cb_params;
  for (const auto& server : servers_) {
    server->forwards = true;
    server->asio_options.write_req_meta_ = [](const Metadata&) { return "secret"; };
    server->asio_options.read_req_meta_ = [](const Metadata&, const std::string& got) {
      return got == "secret";
    };
    ASSERT_EQ(absl::OkStatus(), server->Start(Kind::kMigration));
  }
  for (const auto& server : servers_) {
    server->options.fast_election = FastElection::kOn;
    ASSERT_NO_FATAL_FAILURE(Change(server.get(), Kind::kFinished));
    ASSERT_TRUE(AllServersTakeWrites());
  }
  for (const auto& server : servers_) {
    ASSERT_TRUE(Until([&] { return server->HawserPeers() == kServers - 1; }));
  }
  const auto leads = [](const auto& server) { return server->raft()->is_leader(); };
  Server* const leader = std::find_if(servers_.begin(), servers_.end(), leads)->get();
  Server* const follower = std::find_if_not(servers_.begin(), servers_.end(), leads)->get();
  leader->Stop();
  EXPECT_TRUE(Until([&] { return absl::StrContains(follower->log(), "has lost its leader"); }))
      << follower->log();

  leader->options.fast_election = FastElection::kOff;
  ASSERT_EQ(absl::OkStatus(), leader->Start(Kind::kMigration));
  EXPECT_TRUE(AllServersTakeWrites()) << "after a step back";
}

}  // namespace
}  // namespace hawser
