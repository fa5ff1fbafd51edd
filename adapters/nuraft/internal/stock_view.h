#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_STOCK_VIEW_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_STOCK_VIEW_H_

// Finds out which servers of a migrating cluster respond over NuRaft's stock transport.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "adapters/nuraft/internal/members.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/status.h"
#include "transport/transport.h"

namespace hawser {

// Records the results of requests over the stock transport, and reports them with the role of the
// server to Transport::SetRaftView. Each NuRaftMigration shares one instance with its clients.
//
// Threads: every method can be called on any thread, and none waits for the log store.
class NuRaftStockView : public std::enable_shared_from_this<NuRaftStockView> {
 public:
  // Returns a handler that records the result of a request to the server `id`, and calls `done`.
  ::nuraft::rpc_handler Watch(int32_t id, ::nuraft::rpc_handler done) {
    return [self = shared_from_this(), id, done = std::move(done)](
               ::nuraft::ptr<::nuraft::resp_msg>& response,
               ::nuraft::ptr<::nuraft::rpc_exception>& error) {
      self->Note(NuRaftNode(id), error == nullptr ? StockContact::kReached : StockContact::kLost);
      done(response, error);
    };
  }

  // Reports the view of `server` repeatedly, until `timers` stop. `transport` must last that long.
  void Report(const ::nuraft::ptr<::nuraft::raft_server>& server, Transport* transport,
              NuRaftTimers* timers) {
    // The tasks must not read the parameters: raft_server::shutdown holds their lock while it
    // releases its transport, which may then wait for `timers`.
    result_ms_ = std::max(kResultMs, server->get_current_params().election_timeout_upper_bound_);
    Repeat(server, transport, timers);
  }

 private:
  using Clock = std::chrono::steady_clock;
  struct Result {
    StockContact contact = StockContact::kUnknown;
    Clock::time_point time;
  };

  static constexpr int32_t kIntervalMs = 250;
  // How long a result counts, unless the election timeout is longer.
  static constexpr int32_t kResultMs = 3000;

  void Repeat(const ::nuraft::ptr<::nuraft::raft_server>& server, Transport* transport,
              NuRaftTimers* timers) {
    transport->SetRaftView(ViewOf(*server));
    ::nuraft::ptr<::nuraft::delayed_task> next =
        std::make_shared<NuRaftTask>([self = shared_from_this(), server, transport, timers] {
          self->Repeat(server, transport, timers);
        });
    timers->schedule(next, kIntervalMs);
  }

  void Note(NodeId node, StockContact contact) {
    const std::lock_guard<std::mutex> lock(mu_);
    results_[node] = {contact, Clock::now()};
  }

  RaftView ViewOf(const ::nuraft::raft_server& server) {
    RaftView view;
    view.role = server.is_leader() ? RaftRole::kLeader : RaftRole::kFollower;
    for (const GroupMember& member : NuRaftMembers(*server.get_config(), server.get_id())) {
      view.members.push_back({member, ContactOf(server, member.node)});
    }
    return view;
  }

  // NuRaft calls its leader alive until it starts an election, which some servers never do.
  static bool HearsLeader(const ::nuraft::raft_server& server) {
    const ::nuraft::ptr<::nuraft::srv_config> own = server.get_srv_config(server.get_id());
    return server.is_leader_alive() && own != nullptr && NuRaftVotes(*own) &&
           !server.is_catching_up() && !server.is_receiving_snapshot();
  }

  StockContact ContactOf(const ::nuraft::raft_server& server, NodeId node) {
    if (HearsLeader(server) && NuRaftNode(server.get_leader()) == node) {
      return StockContact::kReached;
    }
    const std::chrono::milliseconds age_max(result_ms_.load());
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = results_.find(node);
    if (found != results_.end() && Clock::now() - found->second.time < age_max) {
      return found->second.contact;
    }
    // A leader sends heartbeats to all servers, but followers send nothing to each other.
    return server.is_leader() ? StockContact::kLost : StockContact::kUnknown;
  }

  std::atomic<int32_t> result_ms_{kResultMs};
  std::mutex mu_;
  std::map<NodeId, Result> results_;  // Of the last request to each server. Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_STOCK_VIEW_H_
