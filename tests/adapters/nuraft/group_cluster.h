#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_GROUP_CLUSTER_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_GROUP_CLUSTER_H_

// Three nodes with any number of NuRaft groups, all of which node 1 leads.

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/generated_state.h"

namespace hawser {

// Returns false if `done` is still false after 30 s.
inline bool Until(const std::function<bool()>& done) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!done()) {
    if (std::chrono::steady_clock::now() >= end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return true;
}

class GeneratedState final : public nuraft::state_mgr {
 public:
  explicit GeneratedState(int id) : id_(id) {
    for (int server = 1; server <= 3; ++server) {
      config_->get_servers().push_back(
          std::make_shared<nuraft::srv_config>(server, Address(server)));
    }
  }
  static std::string Address(int id) { return "127.0.0.1:" + std::to_string(7230 + id); }

  ptr<nuraft::cluster_config> load_config() override { return config_; }
  void save_config(const nuraft::cluster_config&) override {}
  void save_state(const nuraft::srv_state&) override {}
  ptr<nuraft::srv_state> read_state() override { return nullptr; }
  ptr<nuraft::log_store> load_log_store() override { return log; }
  int server_id() override { return id_; }
  void system_exit(int code) override { ADD_FAILURE() << "NuRaft gives up with code " << code; }

  const ptr<GeneratedLog> log = std::make_shared<GeneratedLog>();

 private:
  const int id_;
  const ptr<nuraft::cluster_config> config_ = std::make_shared<nuraft::cluster_config>();
};

// Tests change the options, and then start the servers. A node starts with its first server.
class GroupCluster : public testing::Test {
 protected:
  static constexpr int kNeverMs = 1000000;

  struct Server {
    ptr<GeneratedState> state;
    ptr<GeneratedMachine> machine = std::make_shared<GeneratedMachine>();
    ptr<nuraft::rpc_listener> listener;
    ptr<nuraft::raft_server> raft;
  };
  struct Node {
    Options options;
    int election_ms = kNeverMs;
    Gate receiving;  // Blocks the thread of the transport at the next request.
    ptr<NuRaftTransport> transport;
    std::map<GroupId, Server> servers;
  };

  GroupCluster() {
    params_.with_hb_interval(50).with_leadership_expiry(-1).with_reserved_log_items(0);
    params_.client_req_timeout_ = params_.snapshot_sync_ctx_timeout_ = 30000;
    params_.rpc_failure_backoff_ = 1;  // The constructor of a raft_server sleeps so long.
    nodes_[1].election_ms = 300;
  }
  ~GroupCluster() override {
    for (auto& [id, node] : nodes_) node.receiving.SetClosed(false);
    for (auto& [id, node] : nodes_) Stop(id);
  }

  Server& At(int id, GroupId group) { return nodes_[id].servers[group]; }

  void StartNode(int id) {
    Node& node = nodes_[id];
    node.options.cluster_id = "groups";
    node.options.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(log_mu_);
      absl::StrAppend(&log_, line.text, "\n");
    };
    nuraft::asio_service::options asio;
    asio.read_req_meta_ = [&node](const auto&, const std::string&) {
      node.receiving.Pass();
      return true;
    };
    node.transport =
        NuRaftTransport::Create(node.options, std::make_shared<GeneratedState>(id), asio).value();
  }

  void Start(int id, GroupId group) {
    if (nodes_[id].transport == nullptr) StartNode(id);
    const ptr<NuRaftTransport>& transport = nodes_[id].transport;
    group == 0 ? StartServer(id, group, transport)
               : StartServer(id, group, transport->ForGroup(group));
  }
  // Starts the groups from `first` to `last` on `ids`, and waits until they have a leader.
  void StartGroups(GroupId first, GroupId last, std::initializer_list<int> ids = {3, 2, 1}) {
    for (const int id : ids) {
      for (GroupId group = first; group <= last; ++group) Start(id, group);
    }
    for (GroupId group = first; group <= last; ++group) {
      ASSERT_TRUE(Until([&] { return At(1, group).raft->is_leader() && Write(group, 8); }));
    }
  }

  template <typename Connector>
  void StartServer(int id, GroupId group, const ptr<Connector>& connector) {
    Server& server = At(id, group);
    nuraft::raft_params params = params_;
    params.election_timeout_lower_bound_ = nodes_[id].election_ms;
    params.election_timeout_upper_bound_ = 2 * nodes_[id].election_ms;
    server.state = std::make_shared<GeneratedState>(id);
    server.raft = std::make_shared<nuraft::raft_server>(
        NewNuRaftContext(server.state, server.machine, connector, nullptr, params));
    server.listener = connector;
    server.listener->listen(server.raft);
  }

  // Ends the node, and drops its data.
  void Stop(int id) {
    Node& node = nodes_[id];
    for (auto& [group, server] : node.servers) {
      server.state->log->writes.SetClosed(false);
      server.machine->later_reads.SetClosed(false);
    }
    for (auto& [group, server] : node.servers) server.raft->shutdown();
    if (node.transport != nullptr) node.transport->shutdown();
    for (auto& [group, server] : node.servers) server.listener->shutdown();
    node.servers.clear();
    node.transport = nullptr;
  }

  // Returns true if an entry of `bytes` was committed.
  bool Write(GroupId group, size_t bytes) {
    const auto result = At(1, group).raft->append_entries({Generate(bytes)});
    return result->get_accepted() && result->get_result_code() == nuraft::OK;
  }
  // Replaces the log of the leader with a snapshot.
  void Compact(GroupId group) {
    ASSERT_TRUE(Write(group, 8));
    nuraft::raft_server& raft = *At(1, group).raft;
    ASSERT_TRUE(Until([&] { return raft.get_committed_log_idx() == raft.get_last_log_idx(); }));
    ASSERT_NE(0u, raft.create_snapshot({}));
  }
  // Returns true when node `id` has committed all entries of the leader.
  bool CatchesUp(int id, GroupId group) {
    return Until([&] {
      return At(id, group).machine->last_commit_index() == At(1, group).raft->get_last_log_idx();
    });
  }

  // Returns how many lines of Hawser's logs contain `text`.
  int Logged(absl::string_view text) {
    const std::lock_guard<std::mutex> lock(log_mu_);
    int lines = 0;
    for (size_t at = 0; (at = absl::string_view(log_).find(text, at)) != log_.npos; ++at) ++lines;
    return lines;
  }

  std::mutex log_mu_;
  std::string log_;  // Guarded by log_mu_.
  nuraft::raft_params params_;
  std::map<int, Node> nodes_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_GROUP_CLUSTER_H_
