#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_FAST_CLUSTER_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_FAST_CLUSTER_H_

// A cluster with fast elections whose election timers never end.

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {

inline constexpr int kNeverMs = 1000000;
inline constexpr int kFirstPort = 7190;

// A transport with a server of each group.
struct Process {
  ~Process() { Stop(); }

  void Stop() {
    for (const auto& raft : rafts) raft->shutdown();
    for (const auto& group : groups) group->shutdown();
    transport->shutdown();
    rafts.clear();
  }

  int ConnectedPeers() const {
    const TransportStatus status = transport->transport()->Describe();
    return static_cast<int>(
        std::count_if(status.peers.begin(), status.peers.end(),
                      [](const PeerStatus& peer) { return peer.state == PeerState::kUp; }));
  }

  ptr<NuRaftTransport> transport;
  std::vector<ptr<NuRaftTransport::Group>> groups;
  std::vector<ptr<nuraft::raft_server>> rafts;  // By group.
  std::vector<ptr<MemoryMachine>> machines;     // By group.
};

// Server 1 is the first leader of all groups, in term 1.
class NuRaftFastElectionTest : public testing::Test {
 protected:
  NuRaftFastElectionTest() {
    options_.cluster_id = "fast";
    options_.fast_election = FastElection::kOn;
    options_.peer_suspect_ms = 60000;
    params_.with_election_timeout_lower(kNeverMs).with_election_timeout_upper(2 * kNeverMs);
    params_.leadership_expiry_ = -1;
    params_.client_req_timeout_ = 20000;
  }

  void Start() {
    for (int id = 1; id <= size(); ++id) StartProcess(id);
    for (const Process& each : processes_) {
      ASSERT_TRUE(Until([&] { return each.ConnectedPeers() == size() - 1; }));
    }
    for (const auto& raft : process(1).rafts) NuRaftInternals(raft.get()).Campaign();
    for (const Process& each : processes_) {
      for (const auto& raft : each.rafts) {
        ASSERT_TRUE(Until([&] {
          while_starting_();
          return raft->get_committed_log_idx() > 0;
        }));
      }
    }
  }

  void StartProcess(int id) {
    Process& made = processes_.emplace_back();
    options_.listen_address = "127.0.0.1:" + std::to_string(kFirstPort + id);
    made.transport = NuRaftTransport::Create(options_, NewState(id), asio_).value();
    made.rafts.push_back(NewServer(id, made.transport));
    for (int group = 1; group < groups_; ++group) {
      made.groups.push_back(made.transport->ForGroup(group));
      made.rafts.push_back(NewServer(id, made.groups.back()));
    }
  }

  ptr<MemoryState> NewState(int id) const {
    auto state = std::make_shared<MemoryState>(id, size(), kFirstPort);
    for (const auto& server : state->load_config()->get_servers()) {
      server->set_priority(priorities_[server->get_id() - 1]);
      server->set_learner(server->get_id() == learner_);
    }
    prepare_(state.get());
    return state;
  }

  template <typename Connector>
  ptr<nuraft::raft_server> NewServer(int id, const ptr<Connector>& connector) {
    const auto machine = std::make_shared<MemoryMachine>();
    if (id <= static_cast<int>(processes_.size())) process(id).machines.push_back(machine);
    nuraft::raft_server::init_options init;
    init.skip_initial_election_timeout_ = true;
    init.raft_callback_ = callback_;
    auto* const context = NewNuRaftContext(NewState(id), machine, connector, nullptr, params_);
    if (uses_manager_) context->custom_global_mgr_ = process(id).transport->manager();
    auto raft = std::make_shared<nuraft::raft_server>(context, init);
    connector->listen(raft);
    return raft;
  }

  // Returns the server other than 1 that commits an entry as the leader of `group`, or 0.
  int Successor(int group = 0) {
    int leader = 0;
    const bool committed = Until([&] {
      leader = process(2).rafts[group]->get_leader();
      if (leader <= 1) return false;
      const ptr<nuraft::buffer> entry = nuraft::buffer::alloc(sizeof(int));
      entry->put(group);
      const auto result = process(leader).rafts[group]->append_entries({entry});
      return result->get_accepted() && result->get_result_code() == nuraft::OK;
    });
    return committed ? leader : 0;
  }

  // Returns true when server `id` has counted an election with `evidence` for each group.
  bool Counts(int id, Evidence evidence) {
    return Until([&] {
      const ElectionStatus status = process(id).transport->transport()->Describe().elections;
      return status.count[static_cast<int>(evidence)] >= static_cast<uint64_t>(groups_);
    });
  }

  int size() const { return static_cast<int>(priorities_.size()); }
  Process& process(int id) { return processes_[id - 1]; }

  Options options_;
  nuraft::asio_service::options asio_;
  nuraft::raft_params params_;
  // One for each server. With two possible successors, a stall of the machine could split the
  // votes.
  std::vector<int> priorities_ = {1, 1, 0};
  std::function<void(MemoryState*)> prepare_ = [](MemoryState*) {};
  std::function<void()> while_starting_ = [] {};
  nuraft::cb_func::func_type callback_;
  int learner_ = 0;
  int groups_ = 1;
  bool uses_manager_ = false;
  std::deque<Process> processes_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_FAST_CLUSTER_H_
