// Runs a cluster of RaftGroups with admin servers, whose faults a test controls.
//
//     group_cluster GROUPS
//
// Prints the admin address and the page of each of the four nodes. Then reads commands, and prints
// "ok" after each:
//
//     down NODE              stops the node
//     leaderless GROUP       lets its voters ask for votes in vain
//     stuck GROUP NODE       lets that replica ignore all messages
//     learner GROUP          adds a learner, whose snapshot takes minutes
//     orphan GROUP           adds an empty replica that is no member
//     hang NODE THREAD       stops the calls of Deliver
//     block NODE             blocks the event loop
//     old NODE               replaces its admin server by a report of an earlier version
//     heal                   ends the faults leaderless, stuck, hang and block
//
// The replicas only imitate the messages of a Raft. Group g has the voters g, g + 1 and g + 2,
// modulo 4 and counted from 1, of which the first one leads. Its thread is g / 4 modulo 2.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "adapters/raft_network/raft_groups.h"
#include "admin/admin.pb.h"
#include "admin/admin_server.h"
#include "base/check.h"
#include "transport/internal/adapter_api.h"

namespace hawser {
namespace {

using Ids = std::vector<uint64_t>;
using Clock = std::chrono::steady_clock;

constexpr NodeId kNodes = 4;
constexpr int kThreads = 2;
constexpr std::chrono::milliseconds kTick(500);
constexpr std::chrono::milliseconds kPause(20);
enum : int { kApp = 3, kAppResp = 4, kSnap = 7, kHeartbeat = 8, kHeartbeatResp = 9, kPreVote = 17 };

struct Entry {
  int type = 0;
  uint64_t term = 0, index = 0;
  std::string data;
};
struct ConfState {
  Ids voters, learners;
};
struct Metadata {
  ConfState conf_state;
  uint64_t index = 0, term = 0;
};
struct Snapshot {
  std::string data;
  Metadata metadata;
};
struct Message {
  int type = 0;
  uint64_t to = 0, from = 0, term = 0, log_term = 0, index = 0, commit = 0, reject_hint = 0;
  bool reject = false;
  std::string context;
  std::vector<Entry> entries;
  Snapshot snapshot;
};
using Network = RaftGroups<Message>;

Message Plain(int type, NodeId from, NodeId to) {
  Message message;
  message.type = type;
  message.to = to;
  message.from = from;
  message.term = 1;
  return message;
}

NodeId NodeAt(GroupId group, uint64_t place) { return (group + place) % kNodes + 1; }
Ids VotersOf(GroupId group) { return {NodeAt(group, 0), NodeAt(group, 1), NodeAt(group, 2)}; }
int ThreadOf(GroupId group) { return static_cast<int>(group / kNodes % kThreads); }

struct Faults {
  std::atomic<bool> is_leaderless{false};
  std::atomic<bool> has_learner{false};
  std::atomic<NodeId> stuck{0};
};

struct Machine {
  std::unique_ptr<Network> network;
  std::unique_ptr<admin::AdminServer> admin;
  std::array<std::atomic<bool>, kThreads> hangs = {};
  std::atomic<bool> blocks{false};
};

class Cluster {
 public:
  explicit Cluster(GroupId groups) : faults_(groups + 1) {
    for (NodeId node = 1; node <= kNodes; ++node) Start(node);
    for (auto& [node, machine] : machines_) {
      for (NodeId peer = 1; peer <= kNodes; ++peer) {
        machine.network->SetAddress(peer, network(peer).transport()->listen_address());
      }
    }
    for (GroupId group = 1; group <= groups; ++group) {
      for (const NodeId node : VotersOf(group)) AddReplica(node, group, {VotersOf(group), {}});
    }
    for (NodeId node = 1; node <= kNodes; ++node) {
      for (int thread = 0; thread < kThreads; ++thread) {
        std::thread([this, node, thread] { Work(node, thread); }).detach();
      }
    }
  }

  void Run(const std::string& command, uint64_t first, uint64_t second) {
    if (command == "down") {
      machines_.at(first).admin.reset();
      network(first).transport()->Stop(absl::ZeroDuration());
    }
    if (command == "leaderless") faults_.at(first).is_leaderless = true;
    if (command == "stuck") faults_.at(first).stuck = second;
    if (command == "learner") AddLearner(first);
    if (command == "orphan") AddReplica(NodeAt(first, 3), first, {});
    if (command == "hang") machines_.at(first).hangs.at(second) = true;
    if (command == "block") Block(first);
    if (command == "old") ImitateEarlierVersion(first);
    if (command == "heal") Heal();
  }

 private:
  Network& network(NodeId node) { return *machines_.at(node).network; }

  void Start(NodeId node) {
    Network::Settings settings;
    settings.threads = kThreads;
    Options options;
    options.node_id = node;
    options.cluster_id = "shards";
    options.content_bytes_per_s_max = 50000;
    Machine& machine = machines_[node];
    machine.network = std::make_unique<Network>(settings);
    HAWSER_CHECK(machine.network->Start(options, {}).ok());
    admin::AdminOptions admin_options;
    admin_options.http_address = "127.0.0.1:0";
    machine.admin = admin::AdminServer::Start(machine.network->transport(), admin_options).value();
    std::cout << machine.admin->listen_address() << " " << machine.admin->http_address() << "\n";
  }

  void AddReplica(NodeId node, GroupId group, const ConfState& members) {
    const auto step = [this, node, group, is_empty = members.voters.empty()](const Message& got) {
      if (faults_[group].stuck == node || (got.type != kApp && got.type != kHeartbeat)) return;
      Message response = Plain(got.type == kApp ? kAppResp : kHeartbeatResp, node, got.from);
      response.reject = got.type == kApp && is_empty;
      response.index = got.index + (is_empty ? 0 : got.entries.size());
      network(node).Send(group, response);
    };
    Network::Raft raft = {step, [](uint64_t) {}, [](uint64_t, bool) {}, [] {}};
    HAWSER_CHECK(network(node).AddGroup(group, ThreadOf(group), std::move(raft)).ok());
    network(node).SetMembers(group, members, /*index=*/0);
  }

  void AddLearner(GroupId group) {
    const ConfState members = {VotersOf(group), {NodeAt(group, 3)}};
    for (const NodeId node : members.voters) network(node).SetMembers(group, members, /*index=*/1);
    AddReplica(members.learners[0], group, {});
    faults_.at(group).has_learner = true;
    Message snap = Plain(kSnap, NodeAt(group, 0), members.learners[0]);
    snap.snapshot = {std::string(size_t{16} << 20, 's'), {members, 1, 1}};
    network(NodeAt(group, 0)).Send(group, std::move(snap));
  }

  // The callback of a refused call runs on the event loop.
  void Block(NodeId node) {
    machines_.at(node).blocks = true;
    AdapterApi(network(node).transport())
        .AskForStatus(/*node=*/0, absl::InfiniteFuture(), [this, node](const CallResult&) {
          while (machines_.at(node).blocks) std::this_thread::sleep_for(kPause);
        });
  }

  void ImitateEarlierVersion(NodeId node) {
    machines_.at(node).admin.reset();
    admin::NodeReport report;
    report.set_node(node);
    report.set_version("0.3.9");
    for (NodeId peer = 1; peer <= kNodes; ++peer) {
      if (peer != node) report.add_connected(peer);
    }
    AdapterApi(network(node).transport()).ShareStatus(report.SerializeAsString());
  }

  void Heal() {
    for (Faults& faults : faults_) {
      faults.is_leaderless = false;
      faults.stuck = 0;
    }
    for (auto& [node, machine] : machines_) {
      machine.blocks = false;
      for (std::atomic<bool>& hangs : machine.hangs) hangs = false;
    }
  }

  // Returns what the replica of `group` on `node` sends in one tick.
  std::vector<Message> MessagesOf(NodeId node, GroupId group, uint64_t index) const {
    std::vector<Message> messages;
    if (node == NodeAt(group, 3)) return messages;
    const bool leads = node == NodeAt(group, 0) && !faults_[group].is_leaderless;
    for (const NodeId to : VotersOf(group)) {
      if (to != node && faults_[group].is_leaderless) messages.push_back(Plain(kPreVote, node, to));
      if (to == node || !leads) continue;
      messages.push_back(Plain(kHeartbeat, node, to));
      Message& append = messages.emplace_back(Plain(kApp, node, to));
      append.index = index - 1;
      append.entries.push_back({0, 1, index, "value"});
    }
    if (leads && faults_[group].has_learner) {
      messages.push_back(Plain(kHeartbeat, node, NodeAt(group, 3)));
    }
    return messages;
  }

  [[noreturn]] void Work(NodeId node, int thread) {
    Clock::time_point next_tick = Clock::now();
    for (uint64_t index = 10;;) {
      while (machines_.at(node).hangs.at(thread)) std::this_thread::sleep_for(kPause);
      network(node).Deliver(thread, kPause);
      if (Clock::now() < next_tick) continue;
      next_tick = Clock::now() + kTick;
      ++index;
      std::vector<std::pair<GroupId, std::vector<Message>>> batch;
      for (GroupId group = 1; group < faults_.size(); ++group) {
        if (ThreadOf(group) != thread) continue;
        std::vector<Message> messages = MessagesOf(node, group, index);
        if (!messages.empty()) batch.emplace_back(group, std::move(messages));
      }
      network(node).SendBatch(std::move(batch));
    }
  }

  std::vector<Faults> faults_;  // By group.
  std::map<NodeId, Machine> machines_;
};

}  // namespace
}  // namespace hawser

int main(int argc, char** argv) {
  HAWSER_CHECK(argc == 2);
  hawser::Cluster cluster(std::stoull(argv[1]));
  std::cout << std::flush;
  for (std::string line; std::getline(std::cin, line);) {
    std::string command;
    uint64_t first = 0;
    uint64_t second = 0;
    std::istringstream(line) >> command >> first >> second;
    cluster.Run(command, first, second);
    std::cout << "ok\n" << std::flush;
  }
  std::_Exit(0);  // The threads of the replicas still run.
}
