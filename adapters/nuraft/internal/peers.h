#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_PEERS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_PEERS_H_

// Connects a transport to the servers of NuRaft's configuration.

#include <algorithm>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/occurrences.h"
#include "adapters/nuraft/internal/version.h"  // Refuses an old NuRaft before other errors do.
#include "base/log.h"
#include "transport/transport.h"

namespace hawser {

// Returns the node id of a server.
inline NodeId NuRaftNode(int32_t server) { return static_cast<uint32_t>(server); }

// Removes "tcp://" and similar prefixes, which NuRaft allows.
inline std::string NuRaftAddress(const std::string& endpoint) {
  const size_t scheme = endpoint.find("://");
  return scheme == std::string::npos ? endpoint : endpoint.substr(scheme + 3);
}

// The parts of an address "host:port". The port is empty if there is none.
struct NuRaftEndpoint {
  explicit NuRaftEndpoint(const std::string& address)
      : host(address.substr(0, address.rfind(':'))),
        port(address.substr(std::min(address.size(), host.size() + 1))) {}

  std::string host;
  std::string port;
};

// The other servers to which one NuRaftTransport connects, and the requests to them that have no
// response yet. Each NuRaftTransport owns one instance.
//
// Threads: every method can be called on any thread.
class NuRaftPeers {
 public:
  // How often NextRound is called.
  static constexpr int kRoundMs = 250;

  // A request without a response.
  struct Request {
    CallId call = 0;      // 0 until it is known.
    int rounds_left = 0;  // How many rounds it survives without a connection.
  };

  // A server. Exists as long as the NuRaftPeers, whose mutex guards its members.
  struct Peer {
    explicit Peer(NodeId id) : node(id) {}

    const NodeId node;        // Can be read without the mutex.
    std::string address;      // Empty if the server is not a peer of the transport.
    std::string resolved;     // What the custom resolver has returned for `address`.
    int resolver_rounds = 0;  // For how many rounds the resolver is not asked again.
    int users = 0;            // The number of calls of Use without a call of Release.
    bool connected = false;
    uint64_t losses = 0;        // How often a connection has ended.
    bool has_finished = false;  // True if the connected process has used NuRaftMigration::Finish.
    int64_t slow_rounds = 0;    // For how many rounds pre-votes have no time limit.
    std::map<uint64_t, Request> requests;  // By number.
  };

  // Must be called before all other methods. `transport` must outlive this object. If
  // `custom_resolver` is true, the transport connects only to addresses from SetResolved.
  void Init(Transport* transport, bool custom_resolver) {
    transport_ = transport;
    custom_resolver_ = custom_resolver;
  }

  // Returns the server with the id `server`, and connects to it. Returns null if `server` is 0.
  Peer* Use(int32_t server, const std::string& address) {
    if (server == 0) return nullptr;
    const std::lock_guard<std::mutex> lock(mu_);
    Peer* peer = Find(NuRaftNode(server));
    ++peer->users;
    SetAddress(peer, address);
    return peer;
  }
  void Release(Peer* peer) {
    const std::lock_guard<std::mutex> lock(mu_);
    --peer->users;
  }

  // Connects to the servers in `configuration` except `self` that have no address yet.
  void Add(const ::nuraft::cluster_config& configuration, NodeId self) {
    const std::lock_guard<std::mutex> lock(mu_);
    for (const auto& member : configuration.get_servers()) {
      if (NuRaftNode(member->get_id()) == self) continue;
      Peer* const peer = Find(NuRaftNode(member->get_id()));
      if (peer->address.empty()) SetAddress(peer, NuRaftAddress(member->get_endpoint()));
    }
  }

  // Connects to all servers in `configurations` except `self`, and disconnects from servers that
  // are neither there nor in use. Does nothing if there are no configurations yet.
  void Follow(const std::vector<::nuraft::ptr<::nuraft::cluster_config>>& configurations,
              NodeId self) {
    if (configurations.empty()) return;
    std::map<NodeId, std::string> members;
    for (const auto& configuration : configurations) {
      for (const auto& member : configuration->get_servers()) {
        members.emplace(NuRaftNode(member->get_id()), NuRaftAddress(member->get_endpoint()));
      }
    }
    members.erase(self);
    const std::lock_guard<std::mutex> lock(mu_);
    for (const auto& [node, address] : members) SetAddress(Find(node), address);
    for (auto& [node, peer] : peers_) {
      if (peer.users == 0 && members.count(node) == 0) SetAddress(&peer, "");
    }
  }

  // Returns all servers that have ever been peers.
  std::vector<Peer*> All() {
    const std::lock_guard<std::mutex> lock(mu_);
    std::vector<Peer*> all;
    all.reserve(peers_.size());
    for (auto& [node, peer] : peers_) all.push_back(&peer);
    return all;
  }

  // Returns the address that must be resolved before `peer` can be connected, or "" if there is
  // none, or if the resolver must not be asked yet. SetResolved takes the result.
  std::string BeginResolving(Peer* peer) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (peer->connected || peer->resolver_rounds > 0 || peer->address.empty()) return "";
    peer->resolver_rounds = kResolverRounds;
    return peer->address;
  }
  // Connects to `peer` at `resolved` if its address is still `address`. `resolved` is empty if the
  // resolver has failed with `error`.
  void SetResolved(Peer* peer, const std::string& address, const std::string& resolved,
                   const std::string& error) {
    const std::lock_guard<std::mutex> lock(mu_);
    // The resolver can be slow, and NuRaftMigration would ask it for each request.
    peer->resolver_rounds = std::min(peer->resolver_rounds, 1);
    if (resolved.empty() && resolver_errors_.Count(absl::StrCat(address, " ", error))) {
      Log(LogLevel::kWarning,
          absl::StrCat("custom_resolver_ cannot resolve ", address, ": ", error));
    }
    if (peer->address != address || peer->resolved == resolved || resolved.empty()) return;
    peer->resolved = resolved;
    LogError(transport_->UpdatePeer(peer->node, {resolved}));
  }

  bool IsConnected(const Peer* peer) {
    const std::lock_guard<std::mutex> lock(mu_);
    return peer->connected;
  }
  void SetConnected(NodeId node, bool connected) {
    const std::lock_guard<std::mutex> lock(mu_);
    Peer* const peer = Find(node);
    if (peer->connected && !connected) ++peer->losses;
    peer->connected = connected;
    peer->has_finished = false;
  }

  // Returns how often a connection to `peer` has ended.
  uint64_t Losses(const Peer* peer) {
    const std::lock_guard<std::mutex> lock(mu_);
    return peer->losses;
  }

  // True if `peer` is connected, and SetFinished was called for this connection.
  bool HasFinished(const Peer* peer) {
    const std::lock_guard<std::mutex> lock(mu_);
    return peer->connected && peer->has_finished;
  }
  void SetFinished(NodeId node) {
    const std::lock_guard<std::mutex> lock(mu_);
    Find(node)->has_finished = true;
  }

  // Makes IsSlow return true for at least `milliseconds`.
  void SetSlow(Peer* peer, int64_t milliseconds) {
    const std::lock_guard<std::mutex> lock(mu_);
    peer->slow_rounds = milliseconds / kRoundMs + 2;
  }
  bool IsSlow(const Peer* peer) {
    const std::lock_guard<std::mutex> lock(mu_);
    return peer->connected && peer->slow_rounds > 0;
  }

  // Returns the number of a new request to `peer`. Its `type` determines how many rounds it can
  // wait for a connection. NuRaft sends most requests again, and the transport continues to
  // connect. However, NuRaft gives up adding a server after about two requests, which must
  // therefore wait until an attempt to connect has succeeded or failed.
  uint64_t Begin(Peer* peer, ::nuraft::msg_type type) {
    const int rounds = type == ::nuraft::join_cluster_request ? 2000 / kRoundMs : 1;
    const std::lock_guard<std::mutex> lock(mu_);
    peer->requests[++last_request_].rounds_left = rounds;
    return last_request_;
  }
  // Sets the CallId of a request, unless the request has ended.
  void SetCall(Peer* peer, uint64_t request, CallId call) {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = peer->requests.find(request);
    if (found != peer->requests.end()) found->second.call = call;
  }
  void End(Peer* peer, uint64_t request) {
    const std::lock_guard<std::mutex> lock(mu_);
    peer->requests.erase(request);
  }

  // Counts down all time limits, and cancels the requests that have waited too long for a
  // connection.
  void NextRound() {
    std::vector<CallId> expired;
    std::unique_lock<std::mutex> lock(mu_);
    for (auto& [node, peer] : peers_) {
      if (peer.resolver_rounds > 0) --peer.resolver_rounds;
      if (peer.slow_rounds > 0) --peer.slow_rounds;
      if (peer.connected) continue;
      for (auto& [number, request] : peer.requests) {
        if (--request.rounds_left < 0) expired.push_back(request.call);
      }
    }
    lock.unlock();  // Cancel can run a part of the event loop on this thread.
    for (const CallId call : expired) transport_->Cancel(call);
  }

 private:
  // How long a resolver can take before it is asked again.
  static constexpr int kResolverRounds = 2000 / kRoundMs;

  // Requires mu_.
  Peer* Find(NodeId node) { return &peers_.try_emplace(node, node).first->second; }

  // Adds, changes or removes a peer of the transport. Requires mu_.
  void SetAddress(Peer* peer, const std::string& address) {
    if (peer->address == address) return;
    const bool is_new = peer->address.empty();
    peer->address = address;
    peer->resolved.clear();
    peer->resolver_rounds = 0;
    if (address.empty()) {
      LogError(transport_->RemovePeer(peer->node));
    } else if (is_new) {
      LogError(transport_->AddPeer(peer->node, Addresses(*peer)));
    } else {
      LogError(transport_->UpdatePeer(peer->node, Addresses(*peer)));
    }
  }

  // Returns the addresses at which the transport connects to `peer`. Requires mu_.
  std::vector<std::string> Addresses(const Peer& peer) const {
    const std::string& address = custom_resolver_ ? peer.resolved : peer.address;
    if (address.empty()) return {};
    return {address};
  }

  static void LogError(const absl::Status& status) {
    if (!status.ok()) Log(LogLevel::kWarning, status.message());
  }

  Transport* transport_ = nullptr;
  bool custom_resolver_ = false;
  std::mutex mu_;  // Guards the members below.
  std::map<NodeId, Peer> peers_;
  uint64_t last_request_ = 0;
  NuRaftOccurrences resolver_errors_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_PEERS_H_
