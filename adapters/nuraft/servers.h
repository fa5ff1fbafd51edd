#ifndef HAWSER_ADAPTERS_NURAFT_SERVERS_H_
#define HAWSER_ADAPTERS_NURAFT_SERVERS_H_

// The raft_servers of a process that share a transport.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "adapters/nuraft/calls.h"
#include "adapters/nuraft/messages.h"
#include "adapters/nuraft/metadata.h"
#include "adapters/nuraft/requests.h"
#include "transport/call.h"
#include "transport/options.h"
#include "transport/transport.h"
#include "transport/types.h"

namespace hawser {

// Knows the raft_server of each Raft group, from listen to shutdown, and passes requests to it.
// Group 0 is that of the NuRaftTransport itself. Each NuRaftTransport owns one instance.
//
// Threads: OnAppend and OnClosed must be called on the thread of the transport.
// Every other method can be called on any thread.
class NuRaftServers {
 public:
  // `options` must outlive this object.
  NuRaftServers(const Options* options, std::shared_ptr<const NuRaftMetadata> metadata)
      : options_(*options), metadata_(std::move(metadata)) {}

  // Sets the server of `group`. Null removes it.
  void Set(GroupId group, ::nuraft::ptr<::nuraft::raft_server> server) {
    const std::lock_guard<std::mutex> lock(mu_);
    Member* const member = &members_[group];
    if (member->requests == nullptr) {
      member->requests = std::make_shared<NuRaftRequests>(&options_, metadata_, group != 0);
    }
    member->server.swap(server);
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

  // Returns null if the group has no server.
  ::nuraft::ptr<::nuraft::cluster_config> Configuration(GroupId group) const {
    const ::nuraft::ptr<::nuraft::raft_server> server = Find(group).server;
    return server == nullptr ? nullptr : server->get_config();
  }
  // Returns the configurations of all groups that have a server.
  std::vector<::nuraft::ptr<::nuraft::cluster_config>> Configurations() const {
    std::vector<::nuraft::ptr<::nuraft::cluster_config>> configurations;
    for (const Member& member : Members()) {
      if (member.server != nullptr) configurations.push_back(member.server->get_config());
    }
    return configurations;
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
  absl::Status RegisterEndpoints(Transport* transport) {
    EndpointOptions options;
    options.provisional = true;  // Servers that are about to add this server can call it.
    absl::Status status = transport->RegisterEndpoint(
        kNuRaftEndpoint,
        [this](const Caller& caller, absl::string_view request, Lease, CallResponder responder) {
          OnRequest(/*group=*/0, caller.node, request, std::move(responder));
        },
        options);
    status.Update(transport->RegisterEndpoint(
        kNuRaftGroupEndpoint,
        [this](const Caller& caller, absl::string_view request, Lease, CallResponder responder) {
          NuRaftReader in(request);
          const GroupId group = in.Number();
          OnRequest(group, caller.node, in.rest(), std::move(responder));
        },
        options));
    return status;
  }

  // Handles a MsgApp to the server of `group`.
  void OnAppend(GroupId group, NodeId from, const MessageView& append, CallResponder responder) {
    const Member member = Find(group);
    if (member.requests == nullptr) return NuRaftRequests::FailWithoutServer(std::move(responder));
    member.requests->OnAppend(member.server, from, append, std::move(responder));
  }
  // Must be called when the connection to `node` is closed.
  void OnClosed(NodeId node) {
    for (const Member& member : Members()) member.requests->OnClosed(member.server, node);
  }

 private:
  struct Member {
    ::nuraft::ptr<::nuraft::raft_server> server;
    std::shared_ptr<NuRaftRequests> requests;
  };

  // Handles a request to the server of `group`.
  void OnRequest(GroupId group, NodeId from, absl::string_view request, CallResponder responder) {
    const Member member = Find(group);
    if (member.requests == nullptr) return NuRaftRequests::FailWithoutServer(std::move(responder));
    member.requests->OnRequest(member.server, from, request, std::move(responder));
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
  mutable std::mutex mu_;
  std::map<GroupId, Member> members_;  // Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_SERVERS_H_
