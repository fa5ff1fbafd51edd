#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_SERVERS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_SERVERS_H_

// The raft_servers of a process that share a transport.

#include <algorithm>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "adapters/nuraft/internal/calls.h"
#include "adapters/nuraft/internal/forwards.h"
#include "adapters/nuraft/internal/loop.h"
#include "adapters/nuraft/internal/members.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/metadata.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/read_lease.h"
#include "adapters/nuraft/internal/requests.h"
#include "adapters/nuraft/internal/term_guard.h"
#include "adapters/nuraft/internal/timers.h"
#include "adapters/nuraft/internals.h"
#include "adapters/nuraft/voter.h"
#include "transport/call.h"
#include "transport/election.h"
#include "transport/options.h"
#include "transport/transport.h"
#include "transport/types.h"

namespace hawser {

// Knows the raft_server of each Raft group, from listen to shutdown, and passes requests to it.
// Group 0 is that of the NuRaftTransport itself. Each NuRaftTransport owns one instance.
//
// Threads: OnAppend, OnClosed and OnLeaderLost must be called on the thread of the transport.
// Every other method can be called on any thread.
class NuRaftServers {
 public:
  // All pointers must outlive this object. The tasks of `own_timers` wait for no raft_server.
  NuRaftServers(const Options* options, std::shared_ptr<const NuRaftMetadata> metadata,
                NuRaftLoop* loop, NuRaftTimers* own_timers)
      : options_(*options), metadata_(std::move(metadata)), loop_(loop), own_timers_(own_timers) {}

  // Sets the server of `group`. Null removes it. Uses `timers` until the server is removed.
  void Set(GroupId group, const ::nuraft::ptr<::nuraft::raft_server>& server,
           NuRaftTimers* timers) {
    Member added;
    if (server != nullptr) {
      timers->SetServer(server);
      added.server = server;
      added.voter = std::make_shared<NuRaftVoter>(&options_, transport_, group, server, timers);
      added.forwards = std::make_shared<NuRaftForwards>(&options_, transport_, server, own_timers_);
      added.guard = std::make_shared<NuRaftTermGuard>(server);
      added.lease = std::make_shared<NuRaftReadLease>(&options_);
      if (options_.fast_election != FastElection::kOff) Remember(server);
    }
    std::unique_lock<std::mutex> lock(mu_);
    Member* const member = &members_[group];
    added.requests = member->requests;
    if (added.requests == nullptr) {
      added.requests =
          std::make_shared<NuRaftRequests>(&options_, transport_, metadata_, group, loop_);
    }
    const Member removed = std::exchange(*member, std::move(added));
    if (removed.server != nullptr) removed.voter->Detach();
    if (member->server != nullptr) member->voter->FollowConfiguration();
    lock.unlock();
    if (removed.server != nullptr) removed.forwards->Close();
  }
  // Ends the forwarded requests that wait for an election. Must precede Transport::Stop.
  void CloseForwards() {
    for (const Member& member : Members()) {
      if (member.server != nullptr) member.forwards->Close();
    }
  }
  // Removes all servers.
  void Clear() {
    std::map<GroupId, Member> members;
    const std::lock_guard<std::mutex> lock(mu_);
    members.swap(members_);
  }
  // Returns when all requests that were received have been handled. The transport must have
  // stopped.
  void FinishRequests() {
    for (const Member& member : Members()) member.requests->Stop();
  }

  // Returns the server for a request that `group` forwards to `address`, or 0. The leader can share
  // its address with another member, for example with a failed one whose machine it has taken over.
  int32_t ServerAt(GroupId group, const std::string& address) const {
    const ::nuraft::ptr<::nuraft::raft_server> server = Find(group).server;
    if (server == nullptr) return 0;
    const ::nuraft::ptr<::nuraft::cluster_config> config = server->get_config();
    int32_t found = 0;
    for (const auto& member : config->get_servers()) {
      if (NuRaftAddress(member->get_endpoint()) != address) continue;
      if (found == 0 || member->get_id() == server->get_leader()) found = member->get_id();
    }
    return found;
  }
  // Returns the configurations of all groups that have a server.
  std::vector<::nuraft::ptr<::nuraft::cluster_config>> Configurations() const {
    std::vector<::nuraft::ptr<::nuraft::cluster_config>> configurations;
    for (const Member& member : Members()) {
      if (member.server != nullptr) configurations.push_back(member.server->get_config());
    }
    return configurations;
  }

  // Returns the server of `group` if it uses `manager`, and otherwise null.
  ::nuraft::ptr<::nuraft::raft_server> ManagedBy(const ::nuraft::global_mgr* manager,
                                                 GroupId group) const {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = members_.find(group);
    if (found == members_.end() || found->second.server == nullptr) return nullptr;
    const ::nuraft::context& context = NuRaftInternals::ContextOf(found->second.server.get());
    return context.custom_global_mgr_ == manager ? found->second.server : nullptr;
  }

  // Returns the parameters of the server of `group`, or nothing if the group has no server.
  std::optional<::nuraft::raft_params> Parameters(GroupId group) const {
    const ::nuraft::ptr<::nuraft::raft_server> server = Find(group).server;
    if (server == nullptr) return std::nullopt;
    return server->get_current_params();
  }

  // Returns when a request with NuRaft's timeout `timeout_ms` must end. 0 means no timeout.
  static absl::Time Deadline(uint64_t timeout_ms) {
    return timeout_ms == 0 ? absl::InfiniteFuture() : absl::Now() + absl::Milliseconds(timeout_ms);
  }

  // Makes `transport`, which must have stopped before this object is destroyed, pass on requests.
  // Must precede Set.
  absl::Status Init(Transport* transport) {
    transport_ = transport;
    EndpointOptions options;
    options.provisional = true;  // Servers that are about to add this server can call it.
    options.log_slow_calls = false;
    absl::Status status = transport->RegisterEndpoint(
        kNuRaftEndpoint,
        [this](const Caller& caller, absl::string_view request, Lease, CallResponder responder) {
          OnRequest(/*group=*/0, caller.node, request, /*term=*/0, std::move(responder));
        },
        options);
    status.Update(transport->RegisterEndpoint(
        kNuRaftGroupEndpoint,
        [this](const Caller& caller, absl::string_view request, Lease, CallResponder responder) {
          NuRaftReader in(request);
          const GroupId group = in.Number();
          OnRequest(group, caller.node, in.rest(), /*term=*/0, std::move(responder));
        },
        options));
    options.provisional = false;  // A leader knows each server that forwards writes to it.
    status.Update(transport->RegisterEndpoint(
        kNuRaftTermEndpoint,
        [this](const Caller& caller, absl::string_view request, Lease, CallResponder responder) {
          NuRaftReader in(request);
          const uint64_t term = in.Number();
          const GroupId group = in.Number();
          OnRequest(group, caller.node, in.rest(), term, std::move(responder));
        },
        options));
    return status;
  }

  // Registers an endpoint whose existence confirms something to other servers.
  absl::Status Confirm(absl::string_view endpoint) {
    EndpointOptions options;
    options.provisional = true;
    options.log_slow_calls = false;
    const auto confirm = [](const Caller&, absl::string_view, Lease, CallResponder responder) {
      std::move(responder).Reply(absl::string_view());
    };
    return transport_->RegisterEndpoint(endpoint, confirm, options);
  }

  // Handles a MsgApp to the server of `group`.
  void OnAppend(GroupId group, NodeId from, const MessageView& append, CallResponder responder) {
    const Member member = Find(group);
    if (member.requests == nullptr) return NuRaftRequests::FailWithoutServer(std::move(responder));
    member.requests->OnAppend(member, from, append, std::move(responder));
  }
  // Notes that an append of `term` is on its way to this server. Must precede FinishRequests.
  void OnProgress(GroupId group, uint64_t term) {
    const Member member = Find(group);
    if (member.server != nullptr) member.requests->OnProgress(member.server, term);
  }
  // Must be called when the connection to `node` is closed.
  void OnClosed(NodeId node) {
    for (const Member& member : Members()) member.requests->OnClosed(member.server, node);
  }

  // --- Members and leaders ---

  // Reports the members of the groups whose configuration has changed.
  void ReportMembers() {
    for (const Member& member : Members()) {
      if (member.server != nullptr) member.voter->FollowConfiguration();
    }
  }
  // Must be called for each request that the server of `group` sends. Returns its handler.
  // Without `renews_lease`, the response does not count for HasLease.
  ::nuraft::rpc_handler OnSend(GroupId group, const ::nuraft::req_msg& request,
                               ::nuraft::rpc_handler when_done, bool renews_lease) {
    const Member member = Find(group);
    if (member.server == nullptr) return when_done;
    when_done = member.guard->Guard(request, std::move(when_done));
    if (request.get_type() != ::nuraft::append_entries_request) return when_done;
    member.voter->OnLeads(request.get_term());
    member.forwards->OnLeads(request.get_term());
    if (!renews_lease) return when_done;
    return member.lease->Watch(member.server->get_current_params(), request, std::move(when_done));
  }
  // Like OnSend, for a request that is refused, or that travels over NuRaft's transport.
  ::nuraft::rpc_handler Guard(GroupId group, const ::nuraft::req_msg& request,
                              ::nuraft::rpc_handler when_done) const {
    const std::shared_ptr<NuRaftTermGuard> guard = Find(group).guard;
    if (guard == nullptr) return when_done;
    return guard->Guard(request, std::move(when_done));
  }
  // Must be called in rpc_client::send for each object of a snapshot, because NuRaft has then
  // finished reading it, and holds no lock of the peer. For `overlapped`, see NuRaftOpenRequests.
  void OnSnapshotObject(GroupId group, int32_t follower, bool overlapped) {
    const ::nuraft::ptr<::nuraft::raft_server> server = Find(group).server;
    if (server == nullptr) return;
    NuRaftInternals raft(server.get());
    raft.EndStream(follower);
    if (overlapped) raft.DropUnstartedSnapshot(follower);
  }
  // Returns null if the group has no server.
  std::shared_ptr<NuRaftForwards> Forwards(GroupId group) const { return Find(group).forwards; }
  // Returns false if the server of `group` must not send `request`. See NuRaftVoter::MayVote.
  bool MaySend(GroupId group, ::nuraft::req_msg* request) const {
    if (request->get_type() != ::nuraft::request_vote_request) return true;
    const std::shared_ptr<NuRaftVoter> voter = Find(group).voter;
    return voter == nullptr || voter->MayVote(request);
  }
  // Returns true if `request` could make a server lead that is no voter. yield_leadership can
  // choose such a successor, which would count itself toward its quorums.
  bool ElectsLearner(GroupId group, const ::nuraft::req_msg& request) const {
    const bool asks_for_vote = request.get_type() == ::nuraft::request_vote_request;
    if (!asks_for_vote && request.get_type() != ::nuraft::custom_notification_request) return false;
    const ::nuraft::ptr<::nuraft::raft_server> server = Find(group).server;
    if (server == nullptr) return false;
    const auto candidate =
        server->get_srv_config(asks_for_vote ? server->get_id() : request.get_dst());
    if (candidate == nullptr) return false;
    if (asks_for_vote) return candidate->is_learner();
    // Only a leader that has just stepped down offers the leadership.
    return !NuRaftVotes(*candidate) && server->get_leader() == -1;
  }
  bool Leads(GroupId group, uint64_t term) const {
    const ::nuraft::ptr<::nuraft::raft_server> server = Find(group).server;
    return server != nullptr && !NuRaftInternals::HasEnded(*server) &&
           server->get_leader() == server->get_id() && server->get_term() == term;
  }
  bool HasLease(GroupId group) const {
    const Member member = Find(group);
    return member.server != nullptr && member.lease->Holds(*member.server);
  }
  void OnLeaderLost(const LeaderLoss& loss) {
    if (const auto voter = Find(loss.group).voter) voter->OnLeaderLost(loss);
  }
  void OnCampaign(GroupId group, uint64_t term) {
    if (const auto voter = Find(group).voter) voter->OnCampaign(term);
  }
  // Promises the peers that this process leads nothing, if all of its raft_servers have ended.
  void ResignIfEnded() {
    std::unique_lock<std::mutex> lock(mu_);
    const std::vector<WeakServer> servers = listened_;
    lock.unlock();
    for (const WeakServer& weak : servers) {
      const ::nuraft::ptr<::nuraft::raft_server> server = weak.lock();
      if (server != nullptr && !NuRaftInternals::HasEnded(*server)) return;
    }
    if (!servers.empty()) transport_->Resign();
  }

 private:
  using WeakServer = std::weak_ptr<::nuraft::raft_server>;

  struct Member : NuRaftReplica {
    std::shared_ptr<NuRaftTermGuard> guard;  // Null without a server.
    std::shared_ptr<NuRaftReadLease> lease;  // Null without a server.
    std::shared_ptr<NuRaftRequests> requests;
  };

  // Adds `server` to listened_, and drops the servers that were destroyed.
  void Remember(WeakServer server) {
    const auto is_gone = [](const WeakServer& each) { return each.expired(); };
    const std::lock_guard<std::mutex> lock(mu_);
    listened_.erase(std::remove_if(listened_.begin(), listened_.end(), is_gone), listened_.end());
    listened_.push_back(std::move(server));
  }

  // Handles a request to the server of `group`.
  void OnRequest(GroupId group, NodeId from, absl::string_view request, uint64_t term,
                 CallResponder responder) {
    const Member member = Find(group);
    if (member.requests == nullptr) return NuRaftRequests::FailWithoutServer(std::move(responder));
    member.requests->OnRequest(member, from, request, term, std::move(responder));
  }

  // Returns an empty Member if the group never had a server.
  Member Find(GroupId group) const {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = members_.find(group);
    return found == members_.end() ? Member() : found->second;
  }
  std::vector<Member> Members() const {
    std::vector<Member> members;
    const std::lock_guard<std::mutex> lock(mu_);
    for (const auto& [group, member] : members_) members.push_back(member);
    return members;
  }

  const Options& options_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  NuRaftLoop* const loop_;
  NuRaftTimers* const own_timers_;
  Transport* transport_ = nullptr;
  mutable std::mutex mu_;
  std::map<GroupId, Member> members_;  // Guarded by mu_.
  // The servers that could lead. A server can outlive its connector. Guarded by mu_.
  std::vector<WeakServer> listened_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_SERVERS_H_
