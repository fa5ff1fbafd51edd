#include "transport/transport.h"

#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <random>
#include <system_error>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/base/call_once.h"
#include "absl/strings/str_cat.h"
#include "base/anonymous_memory.h"
#include "base/check.h"
#include "base/cluster_log.h"
#include "base/container_memory.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "base/mutex.h"
#include "base/one_thread.h"
#include "base/read_file.h"
#include "codec/payload_compressor.h"
#include "transport/calls/deferred_callbacks.h"
#include "transport/link/address.h"
#include "transport/link/grpc/grpc_provider.h"
#include "transport/link/poller.h"
#include "transport/link/rdma/rdma_provider.h"
#include "transport/link/recording/link_recorder.h"
#include "transport/memory/checked_hold.h"
#include "transport/node/node.h"
#include "transport/node/watchdog.h"

namespace hawser {
namespace {

// The parts that make connections.
struct Links {
  std::unique_ptr<Poller> poller;
  std::unique_ptr<GrpcProvider> grpc;
  std::unique_ptr<RdmaProvider> rdma;  // Null if this node has no RDMA,
  std::string rdma_absent;             // for this reason.
};

// Memory that is registered with the NICs, or from which links copy.
class Registration final : public MemoryRegistration {
 public:
  Registration(HostMemory* memory, int place) : memory_(memory), place_(place) {}
  ~Registration() override {
    if (memory_ != nullptr) memory_->Remove(place_);
  }
  bool registered() const override { return memory_ != nullptr && memory_->Registered(place_); }

 private:
  HostMemory* const memory_;  // Null if the memory is not registered.
  const int place_;
};

// Returns an error if `memory` may map a file. A NIC keeps reading the pages that it has
// registered, even after a truncation has given the file other ones.
absl::Status CheckPagesStay(absl::Span<const char> memory) {
  const absl::StatusOr<std::string> maps = ReadWholeFile("/proc/self/maps");
  if (!maps.ok()) return maps.status();
  return IsAnonymousMemory(*maps, reinterpret_cast<uintptr_t>(memory.data()), memory.size())
             ? absl::OkStatus()
             : absl::FailedPreconditionError("the memory maps a file, whose pages can be replaced");
}

// Returns 64 random bits that are not all 0.
uint64_t RandomIncarnation() {
  std::random_device device;
  const uint64_t bits = uint64_t{device()} << 32 | device();
  return bits == 0 ? 1 : bits;
}

// Returns `deadline` on the monotonic clock: 0 if it has passed, the largest number if it is
// infinite.
ABSL_ATTRIBUTE_HOT int64_t ToMonotonicNs(absl::Time deadline) {
  if (deadline == absl::InfiniteFuture()) return kNever;
  if (deadline == absl::InfinitePast()) return 0;
  const int64_t deadline_ns = absl::ToUnixNanos(deadline);
  const int64_t now_ns = absl::GetCurrentTimeNanos();
  return deadline_ns <= now_ns ? 0 : MonotonicNs() + (deadline_ns - now_ns);
}

absl::Status CheckAddresses(const Options& options, const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    if (absl::Status status = GrpcProvider::CheckAddress(options, address); !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

// Returns the errors of Transport::Create that do not depend on this machine's network.
absl::Status CheckOptions(const Options& options) {
  if (absl::Status status = options.Validate(); !status.ok()) return status;
  std::error_code error;
  if (!options.record_directory.empty() &&
      !std::filesystem::is_directory(options.record_directory, error)) {
    return absl::InvalidArgumentError(absl::StrCat("record_directory \"", options.record_directory,
                                                   "\" is not a directory; create it first"));
  }
  const std::vector<std::string>& advertised = options.advertised_addresses;
  if (absl::Status status = CheckAddresses(options, advertised); !status.ok()) return status;
  for (const std::string& address : advertised) {
    if (!IsAppAddress(address) && IsWildcard(ParseAddress(address)->host)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "advertised_addresses contains ", address,
          ", to which no peer can connect; use an address ",
          "of this node, or none: then peers use the address from which this node connects"));
    }
  }
  return absl::OkStatus();
}

// Sets links->rdma if this machine and the options allow it, otherwise links->rdma_absent.
void AddRdma(const Options& options, Links* links) {
  if (options.link_policy == LinkPolicy::kGrpc) {
    links->rdma_absent = "link_policy is grpc";
    return;
  }
  // RDMA needs a port of its own, to which the application's rules for connections do not apply.
  if (!options.listens() && options.rdma_listen_address.empty()) {
    links->rdma_absent = "the application makes the connections; set rdma_listen_address";
    return;
  }
  const absl::StatusOr<Verbs*> verbs = LoadVerbs();
  absl::StatusOr<std::unique_ptr<RdmaProvider>> rdma =
      verbs.ok() ? RdmaProvider::Create(options, *verbs, links->poller.get()) : verbs.status();
  if (rdma.ok()) {
    links->rdma = *std::move(rdma);
    return;
  }
  links->rdma_absent = std::string(rdma.status().message());
  if (!options.rdma_listen_address.empty() && options.link_policy == LinkPolicy::kAuto) {
    Log(LogLevel::kWarning,
        absl::StrCat("rdma_listen_address is set, but only gRPC is used: ", links->rdma_absent));
  }
}

// Listens for gRPC connections, and for RDMA connections if that is possible.
absl::StatusOr<Links> MakeLinks(const Options& options) {
  Links links;
  absl::StatusOr<std::unique_ptr<EpollPoller>> poller = EpollPoller::Create();
  if (!poller.ok()) return poller.status();
  links.poller = *std::move(poller);
  absl::StatusOr<std::unique_ptr<GrpcProvider>> grpc =
      GrpcProvider::Create(options, links.poller.get());
  if (!grpc.ok()) return grpc.status();
  links.grpc = *std::move(grpc);
  AddRdma(options, &links);
  if (options.link_policy == LinkPolicy::kRdma && links.rdma == nullptr) {
    return absl::FailedPreconditionError(
        absl::StrCat("link_policy is rdma, but this node cannot use RDMA: ", links.rdma_absent));
  }
  return links;
}

// Returns the options that are in effect. An idle peer sends a PING only every 100 ms, and would
// often be taken for silent with a shorter limit.
Options WithSilenceFloor(Options options) {
  constexpr uint32_t kSilentMsMin = 300;
  if (options.peer_silent_ms >= kSilentMsMin) return options;
  Log(LogLevel::kWarning,
      absl::StrCat("peer_silent_ms is ", options.peer_silent_ms, " ms, but ", kSilentMsMin,
                   " ms are used, because an idle peer sends a frame only every 100 ms"));
  options.peer_silent_ms = kSilentMsMin;
  return options;
}

// Returns true if peers would take an application that polls late for a process that has gone.
bool NeedsWatchdog(const Options& options) {
  return options.loop_mode == LoopMode::kPoll && options.fast_election != FastElection::kOff;
}

std::vector<LinkProvider*> ProvidersOf(const Links& links) {
  std::vector<LinkProvider*> providers = {links.grpc.get()};
  if (links.rdma != nullptr) providers.push_back(links.rdma.get());
  return providers;
}

// Returns the hash for the cache of compressed blocks. No random test would meet a collision of the
// usual one, so the self-check uses one with many.
PayloadCompressor::Hash PayloadHash() {
  if (!IsSelfCheckOn()) return &PayloadCompressor::DefaultHash;
  return [](absl::string_view bytes) { return PayloadCompressor::DefaultHash(bytes) % 4096; };
}

// Returns the limit for messages that the memory allows. A received message exists in the
// transport, in the Raft's log, and in the Raft's write to its disk. Up to 256 MiB, one message may
// exceed memory_bytes_max.
uint32_t MessageBytesMax(const Options& options) {
  rlimit address_space = {RLIM_INFINITY, RLIM_INFINITY};
  getrlimit(RLIMIT_AS, &address_space);
  return static_cast<uint32_t>(std::min<uint64_t>(
      {options.message_bytes_max, ContainerMemoryBytes() / 3, address_space.rlim_cur / 3,
       std::max<uint64_t>(options.memory_bytes_max_or_default(), 256 << 20)}));
}

}  // namespace

// A Node with the sockets and NICs of this machine. Thread-safe.
struct Transport::Impl {
  Impl(const Options& options_in, RaftHandler* handler, Links links_in)
      : options(options_in),
        links(std::move(links_in)),
        link_poller(links.poller.get(), ProvidersOf(links)),
        recorder(options.record_directory.empty()
                     ? nullptr
                     : std::make_unique<LinkRecorder>(options.record_directory)),
        compressor(options.compression == Compression::kOff
                       ? nullptr
                       : std::make_unique<PayloadCompressor>(
                             compression_thread.executor(), training_thread.executor(),
                             [this] { link_poller.Wake(); }, PayloadHash())),
        node(options, PartsOf(handler)) {}
  // The watchdog's thread uses the node, and the node uses the watchdog's timer.
  ~Impl() { watchdog.Stop(); }

  NodeParts PartsOf(RaftHandler* handler) {
    NodeParts parts;
    parts.handler = handler;
    parts.links = &link_poller;
    parts.grpc = links.grpc.get();
    parts.rdma = links.rdma.get();
    parts.rdma_absent = links.rdma_absent;
    parts.recorder = recorder.get();
    parts.compressor = compressor.get();
    if (NeedsWatchdog(options)) parts.set_watchdog = [this](int64_t ns) { watchdog.Set(ns); };
    parts.incarnation = RandomIncarnation();
    return parts;
  }

  void Warn(absl::string_view text) const {
    const LogScope log(options.node_id, &options.log_sink);
    Log(LogLevel::kWarning, text);
  }

  // Returns a callback or a writer that uses the executor of SetExecutor, if there is one.
  template <typename Callback>
  Callback Defer(Callback callback) const {
    return deferred == nullptr ? std::move(callback) : deferred->Defer(std::move(callback));
  }

  absl::Status RegisterEndpoint(absl::string_view endpoint, Endpoints::Handler handler,
                                EndpointOptions own) {
    if (deferred != nullptr && !own.executor) own.executor = deferred->ForHandlers();
    return node.RegisterEndpoint(endpoint, std::move(handler), std::move(own));
  }

  void Stop(int64_t deadline_ns) {
    node.Stop(deadline_ns);
    if (deferred != nullptr) deferred->Stop();
  }

  const Options options;
  std::shared_ptr<DeferredCallbacks> deferred;  // Null without SetExecutor.
  PayloadPool payload_pool;
  absl::once_flag payload_pool_once;   // For the registration of its memory.
  absl::once_flag copied_memory_once;  // For the warning of RegisterMemory.
  const Links links;
  LinkPoller link_poller;
  const std::unique_ptr<LinkRecorder> recorder;  // Null if frames are not recorded.
  // Messages wait for the first thread, so Create starts it. The second one starts with its work.
  OneThread compression_thread;
  OneThread training_thread;
  const std::unique_ptr<PayloadCompressor> compressor;  // Null if payloads are never compressed.
  Mutex raft_view_mu;
  RaftView raft_view ABSL_GUARDED_BY(raft_view_mu);
  Watchdog watchdog;
  Node node;
};

absl::StatusOr<std::unique_ptr<Transport>> Transport::Create(const Options& options,
                                                             RaftHandler* handler) {
  HAWSER_CHECK(handler != nullptr);
  Options own = options;
  own.log_sink = ClusterLogSink(options.node_id, options.cluster_id, options.log_sink);
  const LogScope log(own.node_id, &own.log_sink);
  if (absl::Status status = CheckOptions(own); !status.ok()) return status;
  own.message_bytes_max = MessageBytesMax(own);
  own.memory_bytes_max = own.memory_bytes_max_or_default();
  absl::StatusOr<Links> links = MakeLinks(own);
  if (!links.ok()) return links.status();
  if (own.tls_optional) {
    Log(LogLevel::kWarning, "tls_optional is set, so connections in plain text are accepted");
  }
  auto impl = std::make_unique<Impl>(WithSilenceFloor(own), handler, *std::move(links));
  if (impl->compressor != nullptr && !impl->compression_thread.Start()) {
    return absl::ResourceExhaustedError("cannot start a thread for the option compression");
  }
  Node* const node = &impl->node;
  impl->links.grpc->set_app_dial([node, handler](const DialRequest& dial) {
    node->core().turn()->NoteCallback();
    return handler->OnDial(dial);
  });
  if (NeedsWatchdog(own) && !impl->watchdog.Start([node] { return node->ShowLife(); })) {
    Log(LogLevel::kWarning,
        "there is no thread or file descriptor left for signs of life; with fast_election, a "
        "leader that polls late can be replaced");
  }
  return std::unique_ptr<Transport>(new Transport(std::move(impl)));
}

Transport::Transport(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

// The last callbacks can use the transport, so they run before `impl_` is destroyed.
Transport::~Transport() { impl_->Stop(0); }

absl::Status Transport::Start() { return impl_->node.Start(); }

void Transport::Stop(absl::Duration patience) {
  impl_->Stop(ToMonotonicNs(absl::Now() + patience));
}

absl::Status Transport::AddPeer(NodeId node, std::vector<std::string> addresses) {
  const absl::Status status = CheckAddresses(impl_->options, addresses);
  return status.ok() ? impl_->node.AddPeer(node, std::move(addresses)) : status;
}

absl::Status Transport::SetPeerOnDemand(NodeId node, std::vector<std::string> addresses) {
  const absl::Status status = CheckAddresses(impl_->options, addresses);
  return status.ok() ? impl_->node.SetPeerOnDemand(node, std::move(addresses)) : status;
}

absl::Status Transport::UpdatePeer(NodeId node, std::vector<std::string> addresses) {
  const absl::Status status = CheckAddresses(impl_->options, addresses);
  return status.ok() ? impl_->node.UpdatePeer(node, std::move(addresses)) : status;
}

absl::Status Transport::RemovePeer(NodeId node) { return impl_->node.RemovePeer(node); }

absl::Status Transport::DrainPeer(NodeId node) { return impl_->node.DrainPeer(node); }

absl::Status Transport::PinLink(NodeId node, LinkKind link) {
  return impl_->node.PinLink(node, link);
}

absl::Status Transport::MeasureLinks(NodeId node) { return impl_->node.MeasureLinks(node); }

absl::Status Transport::AddConnection(const HandedConnection& connection) {
  return impl_->links.grpc->handover()->AddConnection(impl_->options, connection);
}

void Transport::FailDial(uint64_t dial, absl::string_view reason, absl::string_view refused_by) {
  impl_->links.grpc->handover()->FailDial(dial, reason, refused_by);
}

ABSL_ATTRIBUTE_HOT SendResult Transport::Send(NodeId node, GroupId group,
                                              const MessageView& message, Hold hold) {
  return impl_->node.Send(node, group, message, hold);
}

size_t Transport::SendBatch(absl::Span<BatchMessage> messages) {
  return impl_->node.SendBatch(messages);
}

int64_t Transport::PayloadBytesMax(NodeId node, size_t entries) const {
  return impl_->node.PayloadBytesMax(node, entries);
}

MemoryCharge Transport::Charge(NodeId node, GroupId group, uint64_t bytes) {
  return impl_->node.Charge(node, group, bytes);
}

void Transport::CountRefused(NodeId node, SendResult reason) {
  impl_->node.CountRefused(node, reason);
}

void Transport::RejectMessage() { impl_->node.RejectMessage(); }

void Transport::SetRaftView(RaftView view) {
  MutexLock lock(&impl_->raft_view_mu);
  impl_->raft_view = std::move(view);
}

void Transport::ShareStatus(std::string status) { impl_->node.ShareStatus(std::move(status)); }

bool Transport::DescribeGroups(GroupId first, size_t count, GroupStates* states) {
  return impl_->node.DescribeGroups(first, count, states);
}

void Transport::AskForStatus(NodeId node, absl::Time deadline, CallDone done) {
  // Appends to a slow follower can take longer than the caller waits.
  impl_->node.Call(node, kStatusEndpoint, "", ToMonotonicNs(deadline), std::move(done),
                   Lane::kUrgent);
}

void Transport::SetExecutor(CallExecutor executor) {
  HAWSER_CHECK(executor != nullptr && impl_->deferred == nullptr);
  impl_->deferred = std::make_shared<DeferredCallbacks>(std::move(executor));
}

void Transport::WatchConnections(std::function<void(NodeId, LinkKind, bool)> on_connected) {
  impl_->node.core().WatchConnections(std::move(on_connected));
}

void* Transport::node() { return &impl_->node; }

CallId Transport::Call(NodeId node, absl::string_view endpoint, absl::string_view request,
                       absl::Time deadline, CallDone done, Lane lane) {
  return impl_->node.Call(node, endpoint, request, ToMonotonicNs(deadline),
                          impl_->Defer(std::move(done)), lane);
}

CallId Transport::CallAppend(NodeId node, GroupId group, const MessageView& message, Hold hold,
                             absl::Time deadline, CallDone done) {
  return impl_->node.CallAppend(node, group, message, hold, ToMonotonicNs(deadline),
                                impl_->Defer(std::move(done)));
}

CallId Transport::SendSnapshot(NodeId node, GroupId group, const MessageView& message,
                               std::unique_ptr<ContentReader> content, absl::Time deadline,
                               CallDone done, ContentTimeouts timeouts) {
  return impl_->node.SendSnapshot(node, group, message, std::move(content), ToMonotonicNs(deadline),
                                  std::move(done), timeouts);
}

CallId Transport::CallWithContent(NodeId node, absl::string_view endpoint,
                                  absl::string_view request, CallContent content,
                                  absl::Time deadline, CallDone done, ContentTimeouts timeouts) {
  content.received = impl_->Defer(std::move(content.received));
  return impl_->node.CallWithContent(node, endpoint, request, std::move(content),
                                     ToMonotonicNs(deadline), impl_->Defer(std::move(done)),
                                     timeouts);
}

void Transport::Cancel(CallId call) { impl_->node.Cancel(call); }

absl::Status Transport::RegisterEndpoint(absl::string_view endpoint, EndpointHandler handler,
                                         EndpointOptions options) {
  return impl_->RegisterEndpoint(endpoint, std::move(handler), std::move(options));
}

absl::Status Transport::RegisterContentEndpoint(absl::string_view endpoint, ContentHandler handler,
                                                EndpointOptions options) {
  if (impl_->deferred != nullptr && !options.executor) {
    handler = impl_->deferred->Defer(std::move(handler));
  }
  return impl_->RegisterEndpoint(endpoint, std::move(handler), std::move(options));
}

absl::Status Transport::SetMembers(GroupId group, std::vector<GroupMember> members) {
  return impl_->node.SetMembers(group, std::move(members));
}

bool Transport::ConfirmLoss(const LeaderLoss& loss, const VoterState& state) {
  return impl_->node.ConfirmLoss(loss, state);
}

void Transport::ReportLeader(GroupId group, NodeId leader, uint64_t term) {
  impl_->node.ReportLeader(group, leader, term);
}

void Transport::Resign() { impl_->node.Resign(); }

PayloadPool* Transport::payload_pool() {
  PayloadPool* const pool = &impl_->payload_pool;
  absl::call_once(impl_->payload_pool_once, [this, pool] {
    if (impl_->links.rdma == nullptr || impl_->options.rdma_pool_bytes == 0) return;
    const absl::Span<char> arena = pool->MakeArena(impl_->options.rdma_pool_bytes);
    if (arena.empty()) return;
    const absl::Status status = impl_->links.rdma->host_memory()->AddIfRoom(arena);
    // The pool can be used nevertheless: RDMA links copy unregistered memory.
    if (!status.ok()) {
      impl_->Warn(absl::StrCat("rdma: payload_pool is not registered: ", status.message()));
    }
  });
  return pool;
}

absl::StatusOr<std::unique_ptr<MemoryRegistration>> Transport::RegisterMemory(
    absl::Span<char> memory) {
  if (memory.empty()) return absl::InvalidArgumentError("there is no memory to register");
  if (impl_->links.rdma == nullptr) return std::make_unique<Registration>(nullptr, 0);
  if (const absl::Status status = CheckPagesStay(memory); !status.ok()) {
    absl::call_once(impl_->copied_memory_once, [&] {
      impl_->Warn(absl::StrCat("rdma: payloads in memory of RegisterMemory are copied: ",
                               status.message()));
    });
    return std::make_unique<Registration>(nullptr, 0);
  }
  HostMemory* const host_memory = impl_->links.rdma->host_memory();
  const absl::StatusOr<int> place = host_memory->Add(memory);
  if (!place.ok()) return place.status();
  return std::make_unique<Registration>(host_memory, *place);
}

ABSL_ATTRIBUTE_HOT int Transport::Poll(absl::Time deadline) {
  const LoopMode mode = impl_->options.loop_mode;
  if (mode == LoopMode::kPoll) return impl_->node.Turn(ToMonotonicNs(deadline));
  return mode == LoopMode::kShared ? impl_->node.Poll(ToMonotonicNs(deadline)) : -1;
}

bool Transport::PollOnce() {
  return impl_->options.loop_mode == LoopMode::kPoll && impl_->node.TurnOnce();
}

bool Transport::SendTogether(absl::FunctionRef<void()> send) {
  return impl_->options.loop_mode == LoopMode::kPoll && impl_->node.SendTogether(send);
}

void Transport::Wake() {
  // After Stop, no turn takes the event of an earlier call, which the application may have had.
  if (!impl_->node.Wake()) impl_->link_poller.WakeAgain();
}

int Transport::WaitFd() {
  return impl_->options.loop_mode == LoopMode::kPoll ? impl_->node.WaitFd() : -1;
}

TransportStatus Transport::Describe() {
  TransportStatus status = impl_->node.Describe();
  status.certificate_expires_s = impl_->links.grpc->certificate_expires_s();
  status.accepts_plain_text = impl_->options.tls_optional;
  MutexLock lock(&impl_->raft_view_mu);
  status.raft_view = impl_->raft_view;
  return status;
}

const std::string& Transport::listen_address() const { return impl_->links.grpc->listen_address(); }

}  // namespace hawser
