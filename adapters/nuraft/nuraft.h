#ifndef HAWSER_ADAPTERS_NURAFT_NURAFT_H_
#define HAWSER_ADAPTERS_NURAFT_NURAFT_H_

// Runs NuRaft over Hawser. docs/nuraft.md shows how to use it.
//
//   hawser::Options options;
//   options.cluster_id = "orders";
//   options.listen_address = "127.0.0.1:7001";
//   auto transport = hawser::NuRaftTransport::Create(options, state_manager);
//   if (!transport.ok()) ...
//   auto* context =
//       hawser::NewNuRaftContext(state_manager, state_machine, *transport, logger, params);
//   auto server = nuraft::cs_new<nuraft::raft_server>(context);
//   (*transport)->listen(server);
//   ...
//   server->shutdown();
//   (*transport)->shutdown();
//
// In a program that uses raft_launcher, as NuRaft's calculator example does, this code replaces the
// launcher's init and shutdown. NuRaft builds its examples as C++11, so configure them with
// -DCMAKE_CXX_STANDARD=17.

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
#include "adapters/nuraft/asio_options.h"
#include "adapters/nuraft/context.h"  // IWYU pragma: export
#include "adapters/nuraft/internal/appends.h"
#include "adapters/nuraft/internal/calls.h"
#include "adapters/nuraft/internal/empty_appends.h"
#include "adapters/nuraft/internal/forwards.h"
#include "adapters/nuraft/internal/listening.h"
#include "adapters/nuraft/internal/loop.h"
#include "adapters/nuraft/internal/manager.h"
#include "adapters/nuraft/internal/metadata.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/pre_vote.h"
#include "adapters/nuraft/internal/responses.h"
#include "adapters/nuraft/internal/sender.h"
#include "adapters/nuraft/internal/servers.h"
#include "adapters/nuraft/internal/slow_appends.h"
#include "adapters/nuraft/internal/snapshots.h"
#include "adapters/nuraft/internal/timers.h"
#include "adapters/nuraft/lease.h"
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
// The peers follow NuRaft's configuration, which is read four times a second. The members of the
// status also follow it with each append. NuRaft's events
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
// - A forwarded request ends when its leader is replaced (forwards.h). With fast_election, a
//   forwarded write whose connection has ended waits for that, or until the leader is heard again.
// - If NuRaft refuses a request or throws an exception, the request ends with server_error and the
//   text of the exception. An exception of read_resp_meta_ also ends it with its text.
// - An append that is too long for the message_bytes_max of either server loses its last entries,
//   which NuRaft sends next. If one entry, another request or a response is above that limit, the
//   request ends at once.
// - If the open requests have reached their share of memory_bytes_max, or a thread
//   cannot be started, a request ends with that reason. NuRaft repeats all but forwarded requests.
// - If a server leaves too many requests of a group without a response (open_requests.h), further
//   ones end with that reason.
// - If the state machine cannot read an object of a snapshot, the leader logs that, and NuRaft
//   starts again with the first object. The follower applies only a complete snapshot.
//
// Limits:
// - The leader copies an entry for each follower while it holds NuRaft's lock, and the follower
//   copies it on the thread of the transport. Election timeouts must be longer than these copies.
// - If you remove a server and add it again while earlier appends to it still have no response, you
//   may have to call add_srv twice.
// - memory_bytes_max does not count requests of up to 1 KiB, so only calls_max limits them. This
//   adapter sets calls_max to 65536 by default.
//
// Threads: every method can be called on any thread. NuRaft handles appends, votes and responses on
// the thread that polls the Transport, which saves two context switches for each. If that takes
// more than 10 to 20 ms, another thread polls instead (loop.h), so the Transport goes on while
// NuRaft waits for a disk. One more thread appends forwarded writes. Another one handles snapshots
// and other slow requests, and waits for the commit of forwarded writes in blocking mode. NuRaft's
// timers and those of the adapter have one thread each.
//
// No raft_server of ForGroup waits for another one. Each has a thread for its timers and responses.
// One more starts with the first append or vote that it receives, one with the first forwarded
// write, and one with the first slow request.
class NuRaftTransport final : public ::nuraft::rpc_client_factory,
                              public ::nuraft::rpc_listener,
                              public NuRaftTimers,
                              public std::enable_shared_from_this<NuRaftTransport>,
                              private RaftHandler {
 public:
  // Opens the port. Uses the id of the server in `state_manager` as node_id. TLS and
  // allow_insecure_network need listen_address. So does a server that restarts while it joins,
  // because NuRaft has then stored no endpoint for it. Otherwise, the default is the server's own
  // endpoint, which must be a loopback address.
  //
  // Connections are accepted after listen or the first request of this server, so that
  // other servers wait until NuRaft can handle their requests. `asio` can contain callbacks for
  // metadata and a resolver; asio_options.h describes its other options. Errors are those of
  // Transport::Create, InvalidArgument if listen_address is missing or `asio` has a check that
  // Hawser cannot make, and ResourceExhausted if a thread cannot be started.
  static absl::StatusOr<std::shared_ptr<NuRaftTransport>> Create(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      const ::nuraft::asio_service::options& asio = {}) {
    if (absl::Status status = NuRaftCheckOptions(options, asio); !status.ok()) return status;
    return Open(std::move(options), state_manager, asio);
  }

  ~NuRaftTransport() override { Stop(); }

  // The transport, for Describe, PinLink or an admin server.
  Transport* transport() { return transport_.get(); }

  // Returns a replacement for NuRaft's threads for appends and commits, which saves two context
  // switches for each write. Assign it to custom_global_mgr_ of a context that uses this transport,
  // before the raft_server is created. The state machine then runs on the polling thread while a
  // batch of commits takes less than 50 us, and otherwise on another one, but never on two at once.
  // Commits still run in order. If a state machine that is usually quick blocks, for example to
  // create a snapshot, replication pauses for up to 20 ms until another thread takes over.
  // Nothing is committed after stop. Do not use it for servers of ForGroup, which would wait for
  // each other.
  //
  // A leader with this manager also sends no needless empty append (empty_appends.h). Such a
  // request gets no result, although NuRaft raises SentAppendEntriesReq for it.
  //
  // If a client writes again at once, as from when_ready, the new entry carries the last commit, so
  // each write takes one round trip and not two. For that, the state machine and the handler must
  // stay within the 50 us.
  //
  // Heartbeats are always sent, and followers apply the last write of a burst without waiting for
  // one. There are two exceptions. NuRaft itself can leave the commit to a heartbeat if a follower
  // has reached max_log_gap_in_stream_. If shutdown or yield_leadership(true) directly follows a
  // write, followers may learn of its commit only from the next leader.
  ::nuraft::global_mgr* manager() { return manager_.get(); }

  // Connects to the servers in the configuration of `server`, and passes requests to it. If
  // NuRaftCheckFastElection fails for `server`, shuts it down and throws std::invalid_argument.
  // The server then runs on the timers of this object, even if its context has named others: with
  // those of asio_service, NuRaft can skip a write after remove_srv.
  void listen(::nuraft::ptr<::nuraft::raft_server>& server) override {
    Listen(0, server, shared_from_this());
  }

  // Closes all connections. Requests that have no response yet end with an error before it returns.
  // Must not be called by a callback of NuRaft. With fast_election, the other servers get the
  // evidence `stopped` only if all raft_servers were shut down before.
  void stop() override { Stop(); }
  // Like stop. Also releases all raft_servers.
  void shutdown() override {
    Stop();
    servers_.Clear();
  }

  // Returns true if the raft_server may serve a linearizable read from its state machine now,
  // without a round trip. Call it for each read, before the read. The server must lead, must have
  // applied the entries of earlier terms, and a majority must have accepted appends that were sent
  // within the lease.
  //
  // The lease is leadership_expiry_, and at most 5/6 of election_timeout_lower_bound_. There is
  // none if the expiry is negative, or above that timeout as by default. All servers need the same
  // parameters, and a NuRaftTransport with this method: it keeps them from voting within a lease.
  //
  // The clock of a paused virtual machine or a suspended system can stop, so that a replaced leader
  // still has its lease afterwards. On such machines, commit an entry before each read instead.
  bool HasLease() const { return !migrates_ && servers_.HasLease(0); }

  class Group;
  // Returns the listener, the factory of clients and the timers for the raft_server of one of
  // several Raft groups. `group` is not 0, and equal on all servers of the group. A server must
  // have the same id and endpoint in all groups. shutdown of the result ends only its group.
  // If the thread of the group cannot be started, its requests fail and its timers wait until a
  // later attempt succeeds. The log then has an error.
  std::shared_ptr<Group> ForGroup(GroupId group);

  // Connects to the server `id` at `endpoint` if necessary. Returns true if it is connected.
  // With the id 0, as in forwarded requests, finds the server in the configuration.
  bool Connect(int32_t id, const std::string& endpoint) {
    Start();
    const LogScope scope = Scope();
    NuRaftPeers::Peer* const peer = UsePeer(/*group=*/0, id, NuRaftAddress(endpoint));
    if (peer == nullptr) return false;
    if (resolver_) Resolve(peer);
    peers_.Release(peer);
    return peers_.IsConnected(peer);
  }

  // Returns a client for the server at `endpoint`. It connects when the first request is sent.
  ::nuraft::ptr<::nuraft::rpc_client> create_client(const std::string& endpoint) override {
    const auto executor = [this](NuRaftWork work) { loop_.Enqueue(std::move(work)); };
    return std::make_shared<Client>(shared_from_this(), GroupId{0}, NuRaftAddress(endpoint),
                                    executor);
  }

 private:
  friend class NuRaftMigration;

  // Exists on servers that NuRaftMigration::Finish has created.
  static constexpr char kFinishedEndpoint[] = "nuraft/finished";

  // Sends requests to one server. NuRaft creates Clients and releases a Client after an error.
  class Client final : public ::nuraft::rpc_client {
   public:
    // `executor` handles the responses. If it is empty, all requests fail.
    Client(std::shared_ptr<NuRaftTransport> owner, GroupId group, std::string address,
           NuRaftExecutor executor)
        : owner_(std::move(owner)),
          group_(group),
          address_(std::move(address)),
          executor_(std::move(executor)),
          id_(++owner_->last_client_) {}
    ~Client() override {
      if (peer_ != nullptr) owner_->peers_.Release(peer_);
    }

    // Sends `request`. `when_done` is called once, with a response or an exception, unless the
    // request is an empty append that is withdrawn.
    void send(::nuraft::ptr<::nuraft::req_msg>& request, ::nuraft::rpc_handler& when_done,
              uint64_t timeout_ms) override {
      const auto refuse = [&](const char* why) { owner_->Refuse(group_, request, when_done, why); };
      if (!executor_) return refuse(kNuRaftNoThread);
      NuRaftPeers::Peer* const peer = PeerFor(*request);
      if (peer == nullptr) return refuse("no server has this address");
      if (owner_->servers_.ElectsLearner(group_, *request)) return refuse("only a voter can lead");
      if (!owner_->servers_.MaySend(group_, request.get())) {
        return refuse("the leader can still have its lease");
      }
      if (FollowsLoss(peer, *request)) {
        return refuse("the connection was lost after the last append");
      }
      if (Withdraws(request.get())) return;
      NuRaftCutAppend(*owner_->transport_, peer->node, request.get());
      owner_->Send(group_, peer, channel_, executor_, request, when_done, timeout_ms);
    }

    uint64_t get_id() const override { return id_; }
    // The transport reconnects by itself, so only a Client without a thread must be replaced.
    bool is_abandoned() const override { return !executor_; }

   private:
    // Returns null if `request` has no destination, as forwarded requests, and no server of the
    // configuration has the address.
    NuRaftPeers::Peer* PeerFor(const ::nuraft::req_msg& request) {
      const std::lock_guard<std::mutex> lock(mu_);
      if (peer_ == nullptr) {
        const LogScope scope = owner_->Scope();
        peer_ = owner_->UsePeer(group_, request.get_dst(), address_);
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

    // Returns true if `request` is an empty append that NuRaftEmptyAppends has taken back.
    bool Withdraws(::nuraft::req_msg* request) {
      if (request->get_type() != ::nuraft::append_entries_request) return false;
      if (owner_->migrates_) return false;  // This client does not see all appends.
      const auto server = owner_->servers_.ManagedBy(owner_->manager(), group_);
      return server != nullptr && empty_appends_.Withdraws(server, owner_->manager(), request);
    }

    struct LastAppend {
      uint64_t term;
      uint64_t losses;
    };

    const std::shared_ptr<NuRaftTransport> owner_;
    const GroupId group_;
    const std::string address_;
    const NuRaftExecutor executor_;
    const uint64_t id_;
    const std::shared_ptr<NuRaftChannel> channel_ = std::make_shared<NuRaftChannel>();
    NuRaftEmptyAppends empty_appends_;
    std::mutex mu_;
    NuRaftPeers::Peer* peer_ = nullptr;      // Null before the first request. Guarded by mu_.
    std::optional<LastAppend> last_append_;  // Guarded by mu_.
  };

  NuRaftTransport(Options options, const ::nuraft::asio_service::options& asio)
      : options_(std::move(options)),
        resolver_(asio.custom_resolver_),
        metadata_(std::make_shared<NuRaftMetadata>(asio)),
        responses_(&options_, metadata_),
        sender_(&options_, &peers_),
        servers_(&options_, metadata_, &loop_, &own_timers_),
        slow_appends_(&servers_, &own_timers_) {}

  // Implements Create. The options must have passed NuRaftCheckOptions.
  static absl::StatusOr<std::shared_ptr<NuRaftTransport>> Open(
      Options options, const ::nuraft::ptr<::nuraft::state_mgr>& state_manager,
      const ::nuraft::asio_service::options& asio) {
    options = NuRaftCompleteOptions(std::move(options), state_manager.get(), asio);
    if (NuRaftListensAtEndpoint(options)) {
      return absl::InvalidArgumentError(absl::StrCat(kNuRaftNoEndpoint, "; set listen_address"));
    }
    std::shared_ptr<NuRaftTransport> made(new NuRaftTransport(options, asio));
    if (!made->StartTimers() || !made->own_timers_.StartTimers() || !made->loop_.StartThreads()) {
      return absl::ResourceExhaustedError(kNuRaftNoThread);
    }
    // This option protects frames, but does not compare the CRCs that entries have from the log.
    options.checksums = options.checksums || asio.crc_on_entire_message_;
    const LogScope scope = made->Scope();
    auto transport = Transport::Create(options, made.get());
    if (!transport.ok()) return transport.status();
    NuRaftLogUnusedOptions(asio);
    made->transport_ = *std::move(transport);
    made->peers_.Init(made->transport_.get(), asio.custom_resolver_ != nullptr);
    if (absl::Status status = made->Init(); !status.ok()) return status;
    // Clients refer to `made`. The application and NuRaft refer to the result.
    return std::shared_ptr<NuRaftTransport>(
        made.get(), [made](NuRaftTransport* transport) { transport->shutdown(); });
  }

  // Determines where this thread writes log lines.
  LogScope Scope() const { return LogScope(options_.node_id, &options_.log_sink); }

  absl::Status Init() {
    sender_.Init(transport_.get());
    absl::Status status = servers_.Init(transport_.get());
    status.Update(servers_.Confirm(kNuRaftAppendsEndpoint));
    status.Update(slow_appends_.Init(transport_.get()));
    if (status.ok()) Tick();
    return status;
  }

  // Confirms to other servers that this one gets no votes over NuRaft's transport any more. Only
  // servers that confirm the same renew its lease. Must precede Start.
  absl::Status FinishMigration() {
    finishes_ = true;
    return servers_.Confirm(kFinishedEndpoint);
  }

  void AskIfFinished(NodeId node) {
    const auto done = [this, node](const CallResult& result) {
      if (result.status == CallStatus::kOk) peers_.SetFinished(node);
    };
    transport_->Call(node, kFinishedEndpoint, "", absl::InfiniteFuture(), done, Lane::kUrgent);
  }

  // Starts the transport if this has not happened yet.
  void Start() {
    std::call_once(started_, [this] {
      if (transport_->Start().ok()) loop_.Poll(transport_.get());  // Fails after Stop.
    });
  }

  void Stop() {
    servers_.ResignIfEnded();
    servers_.CloseForwards();
    loop_.EndPolling();
    if (transport_ != nullptr) transport_->Stop(absl::ZeroDuration());
    own_timers_.StopTimers();
    loop_.Stop();
    StopTimers();
    servers_.FinishRequests();
    responses_.Wait();
  }

  void Listen(GroupId group, const ::nuraft::ptr<::nuraft::raft_server>& server,
              const std::shared_ptr<NuRaftTimers>& timers) {
    if (server != nullptr) NuRaftRefuseLongLease(options_, server.get());
    servers_.Set(group, server, timers.get());
    if (group == 0) {
      FollowConfigurations();
    } else if (server != nullptr) {  // Reading all groups for each of them would be slow.
      const LogScope scope = Scope();
      peers_.Add(*server->get_config(), options_.node_id);
    }
    Start();
    if (server != nullptr) NuRaftInternals::UseTimers(server.get(), timers);
  }

  void FollowConfigurations() {
    const LogScope scope = Scope();
    peers_.Follow(servers_.Configurations(), options_.node_id);
    servers_.ReportMembers();
    if (!resolver_) return;
    // Followers send no requests to each other, but the transport needs the addresses of members.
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
    own_timers_.schedule(next, NuRaftPeers::kRoundMs);
  }

  // --- Requests of this server ---

  // Calls NuRaftPeers::Use. `server` is 0 for a forwarded request.
  NuRaftPeers::Peer* UsePeer(GroupId group, int32_t server, const std::string& address) {
    return peers_.Use(server == 0 ? servers_.ServerAt(group, address) : server, address);
  }

  // Ends `request` with an error, without sending it.
  void Refuse(GroupId group, const ::nuraft::ptr<::nuraft::req_msg>& request,
              const ::nuraft::rpc_handler& when_done, const char* why) {
    Start();
    CallResult result;
    result.status = CallStatus::kNotSent;
    result.text = why;
    responses_.Finish(request, servers_.Guard(group, *request, when_done), result);
  }

  void Send(GroupId group, NuRaftPeers::Peer* peer, std::shared_ptr<NuRaftChannel> channel,
            const NuRaftExecutor& executor, const ::nuraft::ptr<::nuraft::req_msg>& request,
            const ::nuraft::rpc_handler& when_done, uint64_t timeout_ms) {
    Start();
    if (resolver_) Resolve(peer);
    const auto out = std::make_shared<NuRaftOutgoing>();
    out->call = {peer->node, group, request.get(), metadata_->Write(request.get(), nullptr),
                 NuRaftServers::Deadline(timeout_ms)};
    out->request = request;
    out->peer = peer;
    out->channel = std::move(channel);
    const bool renews_lease = !finishes_ || peers_.HasFinished(peer);
    ::nuraft::rpc_handler guarded = snapshots_.Guard(
        peer->node, group, request, servers_.OnSend(group, *request, when_done, renews_lease));
    out->finish = [this, executor = executor, request = request,
                   handler = std::move(guarded)](const CallResult& result) mutable {
      // This handler takes no lock of NuRaft, and a callback on the executor may wait for it.
      if (request->get_type() == ::nuraft::client_request) {
        return responses_.Finish(request, handler, result);
      }
      responses_.FinishOn(executor, std::move(request), std::move(handler), result);
    };
    if (request->get_type() == ::nuraft::pre_vote_request && timeout_ms == 0) {
      if (const auto params = servers_.Parameters(group)) {
        out->finish =
            NuRaftLimitPreVote(*params, &peers_, peer, &own_timers_, std::move(out->finish));
      }
    }
    slow_appends_.Watch(out.get());
    // Only forwarded requests have no source.
    if (request->get_src() != 0 || WatchForwarded(out, when_done)) sender_.Send(out);
    if (request->get_type() == ::nuraft::install_snapshot_request) {
      servers_.OnSnapshotObject(group, request->get_dst(), out->channel->open.overlapped());
    }
  }

  // Returns false if `out` must not be sent. See NuRaftForwards::Add.
  bool WatchForwarded(const std::shared_ptr<NuRaftOutgoing>& out,
                      const ::nuraft::rpc_handler& when_done) {
    const std::shared_ptr<NuRaftForwards> forwards = servers_.Forwards(out->call.group);
    return forwards == nullptr || forwards->Add(out, [this, request = out->request, when_done] {
      responses_.FinishWithoutLeader(request, when_done);
    });
  }

  // --- RaftHandler ---

  void OnMessage(NodeId /*from*/, GroupId /*group*/, const MessageView& /*message*/,
                 Lease /*lease*/) override {}
  void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease /*lease*/,
                    CallResponder responder) override {
    servers_.OnAppend(group, from, message, std::move(responder));
  }
  void OnUnreachable(NodeId /*node*/, const LossReport& /*report*/) override {}
  void OnPeerChange(NodeId node, bool up, LinkKind /*link*/, CloseReason /*reason*/) override {
    peers_.SetConnected(node, up);
    if (!up) servers_.OnClosed(node);
    if (up && finishes_) AskIfFinished(node);
  }
  void OnLeaderLost(const LeaderLoss& loss) override { servers_.OnLeaderLost(loss); }
  void OnCampaign(GroupId group, uint64_t term) override { servers_.OnCampaign(group, term); }
  // A server that was removed can be added again with the same id.
  UnknownPeerVerdict OnUnknownPeer(NodeId /*node*/,
                                   absl::Span<const std::string> /*addresses*/) override {
    return UnknownPeerVerdict::kProvisional;
  }

  const Options options_;
  const decltype(::nuraft::asio_service::options::custom_resolver_) resolver_;
  const std::shared_ptr<const NuRaftMetadata> metadata_;
  std::unique_ptr<Transport> transport_;
  std::once_flag started_;
  bool migrates_ = false;  // True if NuRaftMigration::Create has created this transport.
  bool finishes_ = false;  // True if NuRaftMigration::Finish has.
  std::atomic<uint64_t> last_client_{0};
  NuRaftOwnTimers own_timers_;  // Their tasks never wait for a raft_server.
  NuRaftLoop loop_;
  const std::shared_ptr<NuRaftManager> manager_ = std::make_shared<NuRaftManager>(&loop_);
  NuRaftPeers peers_;
  NuRaftResponses responses_;
  NuRaftSnapshots snapshots_;
  NuRaftSender sender_;
  NuRaftServers servers_;
  NuRaftSlowAppends slow_appends_;
};

// Connects the raft_server of one Raft group through a NuRaftTransport. The application must call
// shutdown before it releases the last pointer.
//
// Threads: every method can be called on any thread.
class NuRaftTransport::Group final : public ::nuraft::rpc_client_factory,
                                     public ::nuraft::rpc_listener,
                                     public NuRaftTimers,
                                     public std::enable_shared_from_this<Group> {
 public:
  Group(std::shared_ptr<NuRaftTransport> owner, GroupId group)
      : owner_(std::move(owner)), group_(group) {
    owner_->loop_.Share();
  }
  ~Group() override { StopTimers(); }

  void listen(::nuraft::ptr<::nuraft::raft_server>& server) override {
    owner_->Listen(group_, server, shared_from_this());
    if (StartTimers()) return;
    const LogScope scope = owner_->Scope();
    Log(LogLevel::kError, absl::StrCat("group ", group_, " waits: ", kNuRaftNoThread));
    RetryThread();
  }
  // Releases the raft_server. The other groups of the process continue. Must not be called by a
  // callback of NuRaft.
  void shutdown() override {
    StopTimers();
    owner_->servers_.Set(group_, /*server=*/nullptr, this);
  }
  void stop() override { shutdown(); }

  // Like NuRaftTransport::HasLease, for the raft_server of this group.
  bool HasLease() const { return owner_->servers_.HasLease(group_); }

  ::nuraft::ptr<::nuraft::rpc_client> create_client(const std::string& endpoint) override {
    NuRaftExecutor executor = [weak = weak_from_this()](NuRaftWork work) {
      const std::shared_ptr<Group> self = weak.lock();
      self == nullptr ? std::move(work)() : self->Enqueue(std::move(work));
    };
    if (!StartTimers()) executor = nullptr;
    return std::make_shared<Client>(owner_, group_, NuRaftAddress(endpoint), std::move(executor));
  }

 private:
  // Tries to start the thread in each round, until it runs or the group has ended.
  void RetryThread() {
    ::nuraft::ptr<::nuraft::delayed_task> retry =
        std::make_shared<NuRaftTask>([weak = weak_from_this()] {
          const std::shared_ptr<Group> self = weak.lock();
          if (self != nullptr && !self->StartTimers()) self->RetryThread();
        });
    owner_->own_timers_.schedule(retry, NuRaftPeers::kRoundMs);
  }

  const std::shared_ptr<NuRaftTransport> owner_;
  const GroupId group_;
};

inline std::shared_ptr<NuRaftTransport::Group> NuRaftTransport::ForGroup(GroupId group) {
  return std::make_shared<Group>(shared_from_this(), group);
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_NURAFT_H_
