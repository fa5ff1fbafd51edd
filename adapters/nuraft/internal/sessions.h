#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_SESSIONS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_SESSIONS_H_

// Reports connections to the callback that NuRaft calls for its events.

#include <cstdint>
#include <cstdlib>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <string>

#include "adapters/nuraft/internal/peers.h"
#include "transport/types.h"

namespace hawser {

// The servers that have sent requests since they connected. Reports the events ConnectionOpened,
// NewSessionFromLeader and ConnectionClosed. Each raft_server has one instance, which is used only
// on the thread of the transport.
class NuRaftSessions {
 public:
  // Must be called before `server` handles a request of the type `type` from `node`.
  void OnRequest(::nuraft::raft_server* server, NodeId node, ::nuraft::msg_type type) {
    const auto [found, opened] = sessions_.try_emplace(node);
    ::nuraft::cb_func::ConnectionArgs* session = &found->second;
    if (opened) {
      *session = NewSession(server, static_cast<int32_t>(node));
      Report(server, ::nuraft::cb_func::ConnectionOpened, session);
    }
    if (session->srvId != server->get_leader()) session->isLeader = false;
    if (!session->isLeader && IsFromLeader(type)) {
      session->isLeader = true;
      Report(server, ::nuraft::cb_func::NewSessionFromLeader, session);
    }
  }

  // Must be called when the connection to `node` is closed. `server` may be null.
  void OnClosed(::nuraft::raft_server* server, NodeId node) {
    const auto session = sessions_.find(node);
    if (session == sessions_.end()) return;
    if (server != nullptr) {
      if (session->second.srvId != server->get_leader()) session->second.isLeader = false;
      Report(server, ::nuraft::cb_func::ConnectionClosed, &session->second);
    }
    sessions_.erase(session);
  }

 private:
  // Returns true if only leaders send requests of this type.
  static bool IsFromLeader(::nuraft::msg_type type) {
    return type == ::nuraft::append_entries_request || type == ::nuraft::sync_log_request ||
           type == ::nuraft::join_cluster_request || type == ::nuraft::leave_cluster_request ||
           type == ::nuraft::install_snapshot_request ||
           type == ::nuraft::priority_change_request ||
           type == ::nuraft::custom_notification_request;
  }

  // Uses the address in the configuration, which is empty for servers that are not members yet.
  ::nuraft::cb_func::ConnectionArgs NewSession(::nuraft::raft_server* server, int32_t id) {
    const ::nuraft::ptr<::nuraft::srv_config> config = server->get_srv_config(id);
    const NuRaftEndpoint endpoint(config == nullptr ? "" : config->get_endpoint());
    const auto port = static_cast<uint32_t>(std::strtoul(endpoint.port.c_str(), nullptr, 10));
    return {++last_session_, endpoint.host, port, id};
  }

  static void Report(::nuraft::raft_server* server, ::nuraft::cb_func::Type event,
                     ::nuraft::cb_func::ConnectionArgs* session) {
    ::nuraft::cb_func::Param param(server->get_id(), server->get_leader(), -1, session);
    server->invoke_callback(event, &param);
  }

  std::map<NodeId, ::nuraft::cb_func::ConnectionArgs> sessions_;
  uint64_t last_session_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_SESSIONS_H_
