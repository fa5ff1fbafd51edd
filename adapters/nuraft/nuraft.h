#ifndef HAWSER_ADAPTERS_NURAFT_NURAFT_H_
#define HAWSER_ADAPTERS_NURAFT_NURAFT_H_

// Runs NuRaft over Hawser. docs/nuraft.md shows how to use it.
//
//   hawser::Options options;
//   options.cluster_id = "orders";
//   auto transport = hawser::NuRaftTransport::Create(options, state_manager);
//   if (!transport.ok()) ...
//   auto* context = new nuraft::context(state_manager, state_machine, *transport, logger,
//                                       *transport, *transport, params);
//   auto server = nuraft::cs_new<nuraft::raft_server>(context);
//   (*transport)->listen(server);
//   ...
//   server->shutdown();
//   (*transport)->shutdown();

#include <atomic>
#include <cstdint>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "adapters/nuraft/appends.h"
#include "adapters/nuraft/asio_options.h"
#include "adapters/nuraft/calls.h"
#include "adapters/nuraft/lease.h"
#include "adapters/nuraft/metadata.h"
#include "adapters/nuraft/peers.h"
#include "adapters/nuraft/pre_vote.h"
#include "adapters/nuraft/responses.h"
#include "adapters/nuraft/routes.h"
#include "adapters/nuraft/servers.h"
#include "adapters/nuraft/timers.h"
#include "base/log.h"
#include "transport/transport.h"

namespace hawser {

// Connects a nuraft::raft_server to the other servers of its cluster. Implements the listener, the
// factory of clients and the timers that NuRaft needs. ForGroup connects the raft_servers of
// several Raft groups through the same port.
//
// The application must call shutdown before it releases the last pointer to a NuRaftTransport,
// which owns a Transport, and keeps each raft_server alive from listen to shutdown.
//
// The peers follow NuRaft's configuration, which is read four times a second. NuRaft's events
// ConnectionOpened, NewSessionFromLeader and ConnectionClosed contain the address from that
// configuration. The log store receives the CRC, the timestamp and all flags of an entry as they
// were sent; with Options::checksums, the CRC is also compared with the data. Options::merge_runs
// has no effect, because NuRaft needs one response for each append.
//
// Each request ends once, with a response or an rpc_exception that contains the reason:
// - If the connection is lost, open requests end immediately, and may have been executed. A server
//   that is silent for peer_silent_ms loses its connection.
// - If the server cannot be reached or has not called listen yet, requests end after at most
//   500 ms, and those that add a server after about 2 s. The transport continues to connect.
// - If the server refuses the connection, for example because its cluster_id differs, requests end
//   immediately.
// - If the server does not respond, requests wait as long as it is connected. Forwarded client
//   requests end after auto_forwarding_req_timeout_, and pre-votes before the next election.
// - If NuRaft refuses a request or throws an exception, the request ends with server_error and the
//   text of the exception. An exception of read_resp_meta_ also ends it with its text.
// - A request above message_bytes_max ends with too_large. No memory is allocated for it.
// - If the state machine cannot read an object of a snapshot, the leader logs that, and NuRaft
//   starts again with the first object. The follower applies only a complete snapshot.
//
// Threads: every method can be called on any thread. NuRaft handles appends, votes, client requests
// and responses on the thread of the Transport, which saves two context switches for each. A second
// thread handles snapshots and other slow requests, and waits for forwarded client requests in
// blocking mode. A third one runs the timers.
//
// The thread of the Transport therefore waits while the log store writes. That hardly reduces the
// throughput, because NuRaft handles nothing else at that time. After an append that has taken
// 10 ms, appends and votes move to a thread of their own, until 16 in a row have been faster; the
// leader then reports this disk as slow. Each raft_server of ForGroup always has its own threads
// for such requests and for its timers, so that no group waits for the disk of another one.
class NuRaftTransport final : public ::nuraft::rpc_client_factory,
                              public ::nuraft::rpc_listener,
                              public NuRaftTimers,
                              public std::enable_shared_from_this<NuRaftTransport>,
                              private RaftHandler {
 public:
  // Opens the port. Uses the id of the server in `state_manager` as node_id. Its endpoint is the
  // address for the other servers, and also the listen_address unless `options` contains another
  // one. Connections are accepted after listen or the first request of this server, so that other
  // servers wait until NuRaft can handle their requests. `asio` can contain callbacks for metadata
  // and a resolver; asio_options.h describes its other options. Errors are those of
  // Transport::Create, and InvalidArgument if `asio` requires something that `options` does not
  // contain.
  static absl::StatusOr<std::shared_ptr<NuRaftTransport>> Create(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      const ::nuraft::asio_service::options& asio = {}) {
    if (absl::Status status = NuRaftCheckOptions(options, asio); !status.ok()) return status;
    options = NuRaftCompleteOptions(std::move(options), state_manager.get(), asio);
    std::shared_ptr<NuRaftTransport> made(new NuRaftTransport(options, asio));
    // This option protects frames, but does not compare the CRCs that entries have from the log.
    options.checksums = options.checksums || asio.crc_on_entire_message_;
    auto transport = Transport::Create(options, made.get());
    if (!transport.ok()) return transport.status();
    const LogScope scope = made->Scope();
    NuRaftLogUnusedOptions(asio);
    made->transport_ = *std::move(transport);
    made->peers_.Init(made->transport_.get(), asio.custom_resolver_ != nullptr);
    if (absl::Status status = made->Init(); !status.ok()) return status;
    // Clients refer to `made`. The application and NuRaft refer to the result.
    return std::shared_ptr<NuRaftTransport>(
        made.get(), [made](NuRaftTransport* transport) { transport->shutdown(); });
  }

  ~NuRaftTransport() override { Stop(); }

  // The transport, for Describe, PinLink or an admin server.
  Transport* transport() { return transport_.get(); }

  // Connects to the servers in the configuration of `server`, and passes requests to it. If
  // NuRaftCheckFastElection fails for `server`, shuts it down and throws std::invalid_argument.
  void listen(::nuraft::ptr<::nuraft::raft_server>& server) override { Listen(0, server, this); }

  // Closes all connections. Requests that have no response yet end with an error before it returns.
  // Must not be called by a callback of NuRaft. With fast_election, the other servers get the
  // evidence `stopped` only if all raft_servers were shut down before.
  void stop() override { Stop(); }
  // Like stop. Also releases all raft_servers.
  void shutdown() override {
    Stop();
    servers_.Clear();
  }

  class Group;
  // Returns the listener, the factory of clients and the timers for the raft_server of one of
  // several Raft groups. `group` is not 0, and equal on all servers of the group. A server must
  // have the same id and endpoint in all groups. shutdown of the result ends only its group.
  std::shared_ptr<Group> ForGroup(GroupId group);

  // Connects to the server `id` at `endpoint` if necessary. Returns true if it is connected.
  bool Connect(int32_t id, const std::string& endpoint) {
    Start();
    const LogScope scope = Scope();
    NuRaftPeers::Peer* const peer = peers_.Use(id, NuRaftAddress(endpoint), nullptr);
    if (peer == nullptr) return false;
    if (resolver_) Resolve(peer);
    peers_.Release(peer);
    return require_metadata_ ? peers_.UsesMetadata(peer) : peers_.IsConnected(peer);
  }

  // Returns a client for the server at `endpoint`. It connects when the first request is sent.
  ::nuraft::ptr<::nuraft::rpc_client> create_client(const std::string& endpoint) override {
    return std::make_shared<Client>(shared_from_this(), GroupId{0}, NuRaftAddress(endpoint));
  }

 private:
  friend class NuRaftMigration;

  // Exists on servers whose NuRaftMigration has the metadata callbacks of the application.
  static constexpr char kMetadataEndpoint[] = "nuraft/metadata";

  // Sends requests to one server. NuRaft creates Clients and releases a Client after an error.
  class Client final : public ::nuraft::rpc_client {
   public:
    Client(std::shared_ptr<NuRaftTransport> owner, GroupId group, std::string address)
        : owner_(std::move(owner)),
          group_(group),
          address_(std::move(address)),
          id_(++owner_->last_client_) {}
    ~Client() override {
      if (peer_ != nullptr) owner_->peers_.Release(peer_);
    }

    // Sends `request`. `when_done` is called once, with a response or an exception.
    void send(::nuraft::ptr<::nuraft::req_msg>& request, ::nuraft::rpc_handler& when_done,
              uint64_t timeout_ms) override {
      NuRaftPeers::Peer* const peer = PeerFor(*request);
      if (peer == nullptr) return owner_->Refuse(request, when_done, "no server has this address");
      if (FollowsLoss(peer, *request)) {
        return owner_->Refuse(request, when_done, "the connection was lost after the last append");
      }
      owner_->Send(group_, peer, routes_, request, when_done, timeout_ms);
    }

    uint64_t get_id() const override { return id_; }
    // The transport reconnects by itself, so a Client can always be used again.
    bool is_abandoned() const override { return false; }

   private:
    // Returns null if `request` has no destination, as forwarded requests, and no server of the
    // configuration has the address.
    NuRaftPeers::Peer* PeerFor(const ::nuraft::req_msg& request) {
      const std::lock_guard<std::mutex> lock(mu_);
      if (peer_ == nullptr) {
        const LogScope scope = owner_->Scope();
        const int32_t server = request.get_dst();
        peer_ = owner_->peers_.Use(server, address_,
                                   server == 0 ? owner_->servers_.Configuration(group_) : nullptr);
      }
      return peer_;
    }

    // Returns true if `request` is an append, and the connection was lost since the previous one of
    // its term. The follower may have restarted with another log, and only an error makes a leader
    // forget how far that log matched (raft_server::request_append_entries).
    bool FollowsLoss(const NuRaftPeers::Peer* peer, const ::nuraft::req_msg& request) {
      if (request.get_type() != ::nuraft::append_entries_request) return false;
      const std::lock_guard<std::mutex> lock(mu_);
      const LastAppend now = {request.get_term(), owner_->peers_.Losses(peer)};
      const std::optional<LastAppend> last = std::exchange(last_append_, now);
      return last.has_value() && last->term == now.term && last->losses != now.losses;
    }

    struct LastAppend {
      uint64_t term;
      uint64_t losses;
    };

    const std::shared_ptr<NuRaftTransport> owner_;
    const GroupId group_;
    const std::string address_;
    const uint64_t id_;
    const std::shared_ptr<NuRaftRoutes> routes_ = std::make_shared<NuRaftRoutes>();
    std::mutex mu_;
    NuRaftPeers::Peer* peer_ = nullptr;      // Null before the first request. Guarded by mu_.
    std::optional<LastAppend> last_append_;  // Guarded by mu_.
  };

  NuRaftTransport(Options options, const ::nuraft::asio_service::options& asio)
      : options_(std::move(options)),
        resolver_(asio.custom_resolver_),
        metadata_(std::make_shared<NuRaftMetadata>(asio)),
        servers_(&options_, metadata_) {}

  // Determines where this thread writes log lines.
  LogScope Scope() const { return LogScope(options_.node_id, &options_.log_sink); }

  absl::Status Init() {
    absl::Status status = servers_.Init(transport_.get());
    const NuRaftLimits limits = {options_.message_entries_max, options_.message_bytes_max};
    status.Update(servers_.Confirm(kNuRaftAppendsEndpoint, EncodeNuRaftLimits(limits)));
    if (status.ok()) Tick();
    return status;
  }

  // Confirms to other servers that this one uses the metadata callbacks of its application. If
  // there are any, stays connected only to servers that confirm the same. Must precede Start.
  absl::Status RequireMetadata() {
    require_metadata_ = metadata_->HasCallbacks();
    return servers_.Confirm(kMetadataEndpoint);
  }

  // Finds out which appends `node` accepts as messages. Earlier versions accept none.
  void AskForAppends(NodeId node) {
    const auto done = [this, node](const CallResult& result) {
      if (result.status != CallStatus::kOk) return;
      peers_.SetLimits(node, DecodeNuRaftLimits(result.response));
    };
    transport_->Call(node, kNuRaftAppendsEndpoint, "", absl::InfiniteFuture(), done, Lane::kUrgent);
  }

  void AskForMetadata(NodeId node) {
    const auto done = [this, node](const CallResult& result) {
      if (result.status == CallStatus::kOk) peers_.SetUsesMetadata(node);
      if (result.status != CallStatus::kUnknownEndpoint) return;
      const LogScope scope = Scope();
      peers_.Exclude(node, "its NuRaftMigration was created without the options of asio_service");
    };
    transport_->Call(node, kMetadataEndpoint, "", absl::InfiniteFuture(), done);
  }

  // Starts the transport if this has not happened yet.
  void Start() {
    std::call_once(started_, [this] { transport_->Start().IgnoreError(); });  // Fails after Stop.
  }

  void Stop() {
    servers_.ResignIfEnded();
    if (transport_ != nullptr) transport_->Stop(absl::ZeroDuration());
    StopTimers();
    servers_.FinishRequests();
  }

  void Listen(GroupId group, const ::nuraft::ptr<::nuraft::raft_server>& server,
              NuRaftTimers* timers) {
    if (server != nullptr) NuRaftRefuseLongLease(options_, server.get());
    servers_.Set(group, server, timers);
    FollowConfigurations();
    Start();
  }

  void FollowConfigurations() {
    const LogScope scope = Scope();
    peers_.Follow(servers_.Configurations(), options_.node_id);
    if (!resolver_ || options_.fast_election == FastElection::kOff) return;
    // Followers send no requests to each other, but fast elections need their connections.
    for (NuRaftPeers::Peer* const peer : peers_.All()) Resolve(peer);
  }

  // Asks the resolver of the application for the address of `peer` if there is no connection.
  void Resolve(NuRaftPeers::Peer* peer) {
    const std::string address = peers_.BeginResolving(peer);
    if (address.empty()) return;
    const NuRaftEndpoint endpoint(address);
    resolver_(endpoint.host, endpoint.port,
              [weak = weak_from_this(), peer, address](
                  const std::string& host, const std::string& port, std::error_code error) {
                const std::shared_ptr<NuRaftTransport> self = weak.lock();
                if (self == nullptr) return;
                const LogScope scope = self->Scope();
                const bool ipv6 = host.find(':') != std::string::npos && host.front() != '[';
                const std::string resolved =
                    ipv6 ? absl::StrCat("[", host, "]:", port) : absl::StrCat(host, ":", port);
                self->peers_.SetResolved(peer, address, error ? "" : resolved, error.message());
              });
  }

  void Tick() {
    FollowConfigurations();
    const LogScope scope = Scope();
    peers_.NextRound();
    ::nuraft::ptr<::nuraft::delayed_task> next = std::make_shared<NuRaftTask>([this] { Tick(); });
    schedule(next, NuRaftPeers::kRoundMs);
  }

  // --- Requests of this server ---

  // Ends `request` with an error, without sending it.
  void Refuse(const ::nuraft::ptr<::nuraft::req_msg>& request,
              const ::nuraft::rpc_handler& when_done, const char* why) {
    Start();
    CallResult result;
    result.status = CallStatus::kNotSent;
    result.text = why;
    const LogScope scope = Scope();
    NuRaftFinish(*metadata_, request, when_done, result);
  }

  void Send(GroupId group, NuRaftPeers::Peer* peer, const std::shared_ptr<NuRaftRoutes>& routes,
            const ::nuraft::ptr<::nuraft::req_msg>& request, const ::nuraft::rpc_handler& when_done,
            uint64_t timeout_ms) {
    Start();
    std::function<void(const CallResult&)> finish = [this, request, when_done](const auto& result) {
      const LogScope scope = Scope();
      NuRaftFinish(*metadata_, request, when_done, result);
    };
    if (resolver_) Resolve(peer);
    servers_.OnSend(group, *request);
    const NuRaftCall call = {peer->node,
                             group,
                             peers_.Limits(peer),
                             request.get(),
                             metadata_->Write(request.get(), nullptr),
                             NuRaftServers::Deadline(timeout_ms)};
    if (request->get_type() == ::nuraft::pre_vote_request && timeout_ms == 0) {
      const auto params = servers_.Parameters(group);
      if (params) finish = NuRaftLimitPreVote(*params, &peers_, peer, this, std::move(finish));
    }
    const uint64_t number = peers_.Begin(peer, request->get_type());
    auto done = [this, peer, number, finish = std::move(finish)](const CallResult& result) {
      peers_.End(peer, number);
      finish(result);
    };
    peers_.SetCall(peer, number,
                   NuRaftStartCall(transport_.get(), options_, routes, call, std::move(done)));
  }

  // --- RaftHandler ---

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {}
  void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease lease,
                    CallResponder responder) override {
    servers_.OnAppend(group, from, message, std::move(responder));
  }
  void OnUnreachable(NodeId node, const LossReport& report) override {}
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override {
    peers_.SetConnected(node, up);
    if (!up) servers_.OnClosed(node);
    if (up) AskForAppends(node);
    if (up && require_metadata_) AskForMetadata(node);
  }
  void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) override {
    servers_.OnEvidence(node, evidence, incarnation);
  }
  void OnCampaign(GroupId group, uint64_t term) override { servers_.OnCampaign(group, term); }
  // A server that was removed can be added again with the same id.
  UnknownPeerVerdict OnUnknownPeer(NodeId node, absl::Span<const std::string> addresses) override {
    return UnknownPeerVerdict::kProvisional;
  }

  const Options options_;
  const decltype(::nuraft::asio_service::options::custom_resolver_) resolver_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  std::unique_ptr<Transport> transport_;
  std::once_flag started_;
  bool require_metadata_ = false;  // Does not change after Start.
  std::atomic<uint64_t> last_client_{0};
  NuRaftPeers peers_;
  NuRaftServers servers_;
};

// Connects the raft_server of one Raft group through a NuRaftTransport. The application must call
// shutdown before it releases the last pointer.
//
// Threads: every method can be called on any thread.
class NuRaftTransport::Group final : public ::nuraft::rpc_client_factory,
                                     public ::nuraft::rpc_listener,
                                     public NuRaftTimers {
 public:
  Group(std::shared_ptr<NuRaftTransport> owner, GroupId group)
      : owner_(std::move(owner)), group_(group) {}

  void listen(::nuraft::ptr<::nuraft::raft_server>& server) override {
    owner_->Listen(group_, server, this);
  }
  // Releases the raft_server. The other groups of the process continue. Must not be called by a
  // callback of NuRaft.
  void shutdown() override {
    StopTimers();
    owner_->servers_.Set(group_, /*server=*/nullptr, this);
  }
  void stop() override { shutdown(); }

  ::nuraft::ptr<::nuraft::rpc_client> create_client(const std::string& endpoint) override {
    return std::make_shared<Client>(owner_, group_, NuRaftAddress(endpoint));
  }

 private:
  const std::shared_ptr<NuRaftTransport> owner_;
  const GroupId group_;
};

inline std::shared_ptr<NuRaftTransport::Group> NuRaftTransport::ForGroup(GroupId group) {
  return std::make_shared<Group>(shared_from_this(), group);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_NURAFT_H_
