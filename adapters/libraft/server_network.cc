#include "adapters/libraft/server_network.h"

#include <algorithm>
#include <new>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/libraft/follower_progress.h"
#include "base/log.h"
#include "transport/content_io.h"
#include "transport/internal/adapter_api.h"

namespace hawser::libraft {
namespace {

// What libraft needs for an entry in addition to its data, while the entry waits for the disk.
constexpr uint64_t kWaitingEntryBytes = 256;

constexpr char kDiskIsBehind[] = "too many entries wait for the disk (memory_bytes_max)";
constexpr char kNoMemoryForCopy[] = "out of memory while copying entries";

const char* KindOf(const raft_message& message) {
  switch (message.type) {
    case RAFT_IO_APPEND_ENTRIES:
      return "append";
    case RAFT_IO_APPEND_ENTRIES_RESULT:
      return "append result";
    case RAFT_IO_REQUEST_VOTE:
      return "vote";
    case RAFT_IO_REQUEST_VOTE_RESULT:
      return "vote result";
    case RAFT_IO_INSTALL_SNAPSHOT:
      return "snapshot";
    case RAFT_IO_TIMEOUT_NOW:
      return "timeout now";
    default:
      return "unknown message type";
  }
}

// Returns true if `server` is known to send appends to `node` without waiting for responses.
bool Pipelines(const raft& server, NodeId node) {
#ifdef HAWSER_LIBRAFT_0_22
  // This version does not export the state, and ignores the status of a send. An append that begins
  // where the one before it began is a probe, or follows one immediately.
  return false;
#else
  const raft_progress* const progress = ProgressOf(server, node);
  return progress != nullptr && progress->state == kPipelineState;
#endif
}

// Returns true if `server` waits until `node` has installed the snapshot that ends with `index`.
bool AwaitsSnapshot(const raft& server, const SnapshotSender& sender, NodeId node,
                    raft_index index) {
#ifdef HAWSER_LIBRAFT_0_22
  return sender.IsSending(node);
#else
  const raft_progress* const progress = ProgressOf(server, node);
  return progress != nullptr && progress->state == kSnapshotState &&
         progress->snapshot_index == index;
#endif
}

// Returns true if `server` must not send a TimeoutNow to `node` yet. That message would overtake
// the entries that are on their way, and a follower without the whole log ignores it.
bool LacksEntries(const raft& server, NodeId node, const raft_timeout_now& request) {
#ifdef HAWSER_LIBRAFT_0_22
  return false;  // This version sends it only once, after a confirmation of the follower.
#else
  const raft_progress* const progress = ProgressOf(server, node);
  return progress != nullptr && progress->match_index < request.last_log_index;
#endif
}

// Returns true if libraft may free one of the first `count` entries before the callback of its
// send. Entries that were loaded at the start share the memory of their segment, their batch.
// libraft frees a batch that its log no longer refers to, even if a send still does.
bool SharesBatch(const raft_append_entries& append, unsigned count) {
  return std::any_of(append.entries, append.entries + count,
                     [](const raft_entry& entry) { return entry.batch != nullptr; });
}

// Returns a copy of the data of `entries`, and makes `entries` refer to it. Returns nullptr if
// there is no memory.
std::unique_ptr<char[]> MoveToCopy(std::vector<EntryView>* entries) {
  size_t bytes = 0;
  for (const EntryView& entry : *entries) bytes += entry.data.size();
  if (!HasMemoryToGrow(0, bytes)) return nullptr;
  std::unique_ptr<char[]> copy(new (std::nothrow) char[bytes]);
  if (copy == nullptr) return nullptr;
  char* at = copy.get();
  for (EntryView& entry : *entries) {
    entry.data = absl::string_view(at, entry.data.copy(at, entry.data.size()));
    at += entry.data.size();
  }
  return copy;
}

// Creates a transport that reports `address` to its peers, as raft_uv does. A server that joins has
// no other source for raft_leader, and behind sidecars all servers listen at the same address.
absl::StatusOr<std::unique_ptr<Transport>> CreateTransport(const Options& options,
                                                           const std::string& address,
                                                           RaftHandler* handler) {
  Options advertising = options;
  if (options.advertised_addresses.empty()) advertising.advertised_addresses = {address};
  auto transport = Transport::Create(advertising, handler);
  // libraft allows addresses that no peer can dial, such as one with port 0. The application's
  // transport must be able to dial every server.
  if (!absl::IsInvalidArgument(transport.status()) ||
      absl::StartsWith(address, kAppAddressPrefix)) {
    return transport;
  }
  return Transport::Create(options, handler);
}

}  // namespace

ServerNetwork::ServerNetwork(raft_io* io, const RaftIoOptions& options)
    : io_(io),
      options_(options),
      requests_([this](NodeId node) { return Pipelines(*server(), node); }),
      snapshot_sender_(io, &requests_),
      snapshot_installer_(io, &members_),
      leader_watch_(io, options.group) {
  options_.transport.loop_mode = LoopMode::kPoll;
}

ServerNetwork::~ServerNetwork() = default;

absl::Status ServerNetwork::Open(raft_id id, const char* address) {
  options_.transport.node_id = id;
  std::string& listen_address = options_.transport.listen_address;
  if (listen_address.empty()) listen_address = admission_ ? kNoListener : address;
  if (admission_ && options_.transport.listens()) {
    return absl::InvalidArgumentError(
        "listen_address would bypass the application's raft_uv_transport; leave it empty");
  }
  if (options_.transport.flow_rules) {
    return absl::InvalidArgumentError(
        "flow_rules is for the protocol of etcd-raft, which libraft does not follow; leave it off");
  }
  if (admission_ && options_.transport.tls()) {
    const LogScope log(id, &options_.transport.log_sink);
    Log(LogLevel::kWarning,
        "libraft: the TLS files do not apply to the connections of the raft_uv_transport");
  }
  auto transport = CreateTransport(options_.transport, PeerAddress(id, address), this);
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  // Like a queue of the transport, snapshots for a stalled disk leave half of the memory free.
  snapshot_installer_.set_waiting_bytes_max(options_.transport.memory_bytes_max_or_default() / 2);
  return absl::OkStatus();
}

absl::Status ServerNetwork::Start(raft_io_recv_cb receive) {
  if (options_.transport.fast_election != FastElection::kOff && !server()->pre_vote) {
    return absl::InvalidArgumentError(
        "fast_election needs pre-vote, so that a candidate cannot depose a leader that works; "
        "call raft_set_pre_vote before raft_start");
  }
  UpdateMembers();
  receive_ = receive;
  if (admission_) admission_->Start(transport_.get());
  return transport_->Start();
}

void ServerNetwork::Send(raft_io_send* request, const raft_message& message,
                         raft_io_send_cb callback) {
  SendRequest* const opened = requests_.Open(request, callback, message.server_id);
  if (transport_ == nullptr || has_failed()) {
    requests_.Finish(opened, RAFT_CANCELED);
  } else if (message.server_address == nullptr) {
    // A follower of libraft 0.15 reports the end of a write even if it knows no leader any more.
    requests_.Finish(opened, RAFT_NOCONNECTION);
  } else if (message.type == RAFT_IO_APPEND_ENTRIES) {
    opened->append = true;
    SendAppend(opened, message);
  } else if (message.type == RAFT_IO_INSTALL_SNAPSHOT) {
    SendSnapshot(opened, message);
  } else if (message.type == RAFT_IO_APPEND_ENTRIES_RESULT) {
    raft_message limited = message;
    matched_log_.Limit(*server(), &limited.append_entries_result);
    SendSmall(opened, limited);
  } else if (message.type == RAFT_IO_TIMEOUT_NOW &&
             LacksEntries(*server(), message.server_id, message.timeout_now)) {
    request->data = nullptr;  // Makes libraft repeat the message after the next confirmation.
    requests_.Finish(opened, 0);
  } else {
    SendSmall(opened, message);
  }
}

void ServerNetwork::SendAppend(SendRequest* request, const raft_message& message) {
  const raft_append_entries& append = message.append_entries;
  if (append.n_entries == 0) return SendSmall(request, message);
  const size_t bytes_max =
      kIgnoresSendStatus ? options_.transport.message_bytes_max / 2 : options_.append_bytes_max;
  const unsigned count = EntriesWithin(append, bytes_max, [&](size_t entries) {
    return transport_->PayloadBytesMax(request->node, entries);
  });
  if (count == 0) return SendTooLarge(request, message);
  request->place = {append.term, append.prev_log_index};
  // libraft repeats a probe with each heartbeat. On a slow link, the copies would fill the queue,
  // and each step of the search for the end of a follower's log would wait behind them.
  if (requests_.RepeatsHeldProbe(*request)) return requests_.Finish(request, 0);
  if (raft_message empty = message;
      large_appends_.ReplaceRepetition(request->node, &empty.append_entries)) {
    PassCopy(empty, /*count=*/0);
    return requests_.Finish(request, RAFT_NOCONNECTION);
  }
  for (unsigned i = 0; i < count; ++i) request->held_bytes += append.entries[i].buf.len;
  const uint64_t held_bytes = requests_.held_bytes(request->node);
  raft_index& sent_until = sent_until_[request->node];
  const bool repeated = !kIgnoresSendStatus || append.prev_log_index < sent_until;
  if (repeated && held_bytes > 0 &&
      held_bytes + request->held_bytes > options_.append_queue_bytes_max) {
    AdapterApi(transport_.get()).CountRefused(request->node, SendResult::kQueueBytes);
    return Refuse(request, message, "the append queue is full (append_queue_bytes_max)");
  }
  MessageView view;
  const absl::Status shown =
      ViewOfRaftMessage(options_.transport.node_id, message, count, &parts_, &view);
  if (!shown.ok()) return Refuse(request, message, shown.message());
  SendRequest* const lender = LenderOf(request, append, count);
  if (lender == nullptr) return Refuse(request, message, kNoMemoryForCopy);
  const SendResult result = Pass(message, view, requests_.HoldOf(lender));
  if (result != SendResult::kAccepted) {
    if (lender != request) requests_.Finish(lender, 0);
    return Refuse(request, message, SendResultName(result));
  }
  // Reports an error for an append that was cut: libraft then probes and sends the rest again.
  if (count < append.n_entries) request->status = RAFT_NOCONNECTION;
  requests_.Held(lender);
  if (request->held_bytes > options_.append_bytes_max) {
    large_appends_.OnSent(request->node, append, count);
  }
  // libraft frees a batch twice if two sends refer to it when the log no longer does.
  if (lender != request) requests_.Finish(request, request->status);
  sent_until = append.prev_log_index + count;
}

// The transport refuses the entry, and reports its size and the limit to the operator. libraft then
// sends nothing but this append to the follower, which needs a heartbeat in its place.
void ServerNetwork::SendTooLarge(SendRequest* request, const raft_message& message) {
  PassCopy(message, /*count=*/1);
  PassCopy(message, /*count=*/0);
  requests_.Finish(request, RAFT_NOCONNECTION);
}

// The heartbeats of libraft are appends, so they wait behind a large entry.
void ServerNetwork::SendUrgentHeartbeats() {
  const std::vector<NodeId> stalled = requests_.TakeStalled();
  if (server()->state != RAFT_LEADER || has_failed()) return;
  for (const NodeId node : stalled) {
    MessageView heartbeat;
    heartbeat.type = MessageType::kHeartbeat;
    heartbeat.from = options_.transport.node_id;
    heartbeat.to = node;
    heartbeat.term = server()->current_term;
    if (transport_->Send(node, options_.group, heartbeat) == SendResult::kAccepted) sent_ = true;
  }
}

SendRequest* ServerNetwork::LenderOf(SendRequest* request, const raft_append_entries& append,
                                     unsigned count) {
  if (!SharesBatch(append, count)) return request;
  std::unique_ptr<char[]> copy = MoveToCopy(&parts_.entries);
  if (copy == nullptr) return nullptr;
  SendRequest* const lender =
      requests_.Open(/*request=*/nullptr, /*callback=*/nullptr, request->node);
  lender->place = request->place;
  lender->held_bytes = request->held_bytes;
  lender->copy = std::move(copy);
  return lender;
}

void ServerNetwork::SendSnapshot(SendRequest* request, const raft_message& message) {
  const LogScope log(options_.transport.node_id, &options_.transport.log_sink);
  MessageView view;
  const absl::Status shown =
      ViewOfRaftMessage(options_.transport.node_id, message, 0, &parts_, &view);
  if (!shown.ok()) return Refuse(request, message, shown.message());
  if (members_.Learn(message.server_id, message.server_address)) {
    AddPeer(message.server_id, message.server_address);
  }
  const absl::string_view data = std::exchange(parts_.snapshot.data, {});
  sent_ = true;
  snapshot_sender_.Send(transport_.get(), options_.group, view, data, request);
}

// Sends a message without entries and snapshot data. Hawser copies it, so the request completes at
// once.
void ServerNetwork::SendSmall(SendRequest* request, const raft_message& message) {
  MessageView view;
  const absl::Status shown =
      ViewOfRaftMessage(options_.transport.node_id, message, 0, &parts_, &view);
  if (!shown.ok()) return Refuse(request, message, shown.message());
  disk_capacity_.Mark(&view);
  const SendResult result = Pass(message, view, Hold());
  if (result != SendResult::kAccepted) return Refuse(request, message, SendResultName(result));
  requests_.Finish(request, 0);
}

SendResult ServerNetwork::PassCopy(const raft_message& message, unsigned count) {
  MessageView view;
  const absl::Status shown =
      ViewOfRaftMessage(options_.transport.node_id, message, count, &parts_, &view);
  return shown.ok() ? Pass(message, view, Hold()) : SendResult::kMalformed;
}

SendResult ServerNetwork::Pass(const raft_message& message, const MessageView& view, Hold hold) {
  sent_ = true;
  SendResult result = transport_->Send(message.server_id, options_.group, view, hold);
  if (result == SendResult::kUnknownPeer &&
      members_.Learn(message.server_id, message.server_address)) {
    AddPeer(message.server_id, message.server_address);
    result = transport_->Send(message.server_id, options_.group, view, hold);
  }
  return result;
}

void ServerNetwork::Refuse(SendRequest* request, const raft_message& message,
                           absl::string_view why) {
  ++refused_;
  if (refusal_log_.ShouldLog(why)) {
    const LogScope log(options_.transport.node_id, &options_.transport.log_sink);
    Log(LogLevel::kWarning,
        absl::StrCat("libraft: cannot send message (", KindOf(message), ") to server ",
                     request->node, ": ", why, "; ", refused_, " messages refused so far"));
  }
  requests_.Finish(request, RAFT_NOCONNECTION);
}

std::string ServerNetwork::PeerAddress(NodeId node, const char* address) const {
  return admission_ ? AppAddressOf(node, address) : address;
}

void ServerNetwork::AddPeer(NodeId node, const char* address) {
  const std::vector<std::string> addresses = {PeerAddress(node, address)};
  absl::Status status = transport_->AddPeer(node, addresses);
  if (absl::IsAlreadyExists(status)) status = transport_->UpdatePeer(node, addresses);
  if (!status.ok()) {
    const LogScope log(options_.transport.node_id, &options_.transport.log_sink);
    Log(LogLevel::kWarning, absl::StrCat("libraft: cannot add server ", node, " at \"", address,
                                         "\": ", status.message()));
  }
}

void ServerNetwork::BeforeTick() {
  const LogScope log(options_.transport.node_id, &options_.transport.log_sink);
  UpdateMembers();
  disk_capacity_.Observe(*server());
  SendUrgentHeartbeats();
  snapshot_sender_.RestartTimeLimits(transport_.get());
  matched_log_.set_receives_snapshot(true);
  snapshot_installer_.Advance(receive_);
  matched_log_.set_receives_snapshot(false);
}

void ServerNetwork::UpdateMembers() {
  const raft* const server = this->server();
  const bool committed = server->configuration_uncommitted_index == 0;
  for (const MemberChange& change : members_.Update(server->id, server->configuration, committed)) {
    if (change.kind != MemberChange::Kind::kRemove) {
      AddPeer(change.node, change.address.c_str());
      continue;
    }
    transport_->RemovePeer(change.node).IgnoreError();  // AddPeer has added it.
    requests_.OnOutage(change.node);
  }
}

void ServerNetwork::Turn() {
  const bool started = transport_ != nullptr && receive_ != nullptr;
  received_ = false;
  polls_ = started && transport_->PollOnce();
  // PollOnce has also sent the messages of the callbacks that it ran.
  sent_ = false;
  requests_.Fire();
  // A callback may have sent a message that was refused, whose callback is due now.
  if (started && requests_.due()) transport_->Wake();
}

// raft_uv 0.22 calls the callbacks of libraft's requests before and after the loop sleeps. Before
// it sleeps, this function runs later than raft_uv. If it receives a message that completes a
// request, the loop must therefore not sleep.
void ServerNetwork::TurnBeforeSleep() {
  Turn();
#ifdef HAWSER_LIBRAFT_0_22
  if (received_ && transport_ != nullptr) transport_->Wake();
#endif
}

void ServerNetwork::BeforeSleep(raft_io_tick_cb tick) {
  if (members_.UpdateList(server()->id, server()->configuration)) {
    // libraft refuses the id 0 and equal ids.
    transport_->SetMembers(options_.group, members_.list()).IgnoreError();
    if (members_.list().empty()) leader_watch_.OnLeft();
  }
  leader_watch_.Advance(transport_.get(), tick);
  if (admission_) admission_->Advance();
}

void ServerNetwork::Fail(absl::string_view why) {
  failure_ = std::string(why);
  LogError(absl::StrCat(why, "; this server takes no part in the cluster until it is restarted"));
  if (transport_ == nullptr) return;
  RaftView view;
  view.alarm = failure_;
  transport_->SetRaftView(std::move(view));
  transport_->Wake();
}

void ServerNetwork::LogError(absl::string_view text) const {
  const LogScope log(options_.transport.node_id, &options_.transport.log_sink);
  Log(LogLevel::kError, absl::StrCat("libraft: ", text));
}

void ServerNetwork::Stop() {
  if (transport_ == nullptr) return;
  transport_->Resign();
  transport_->Stop(absl::ZeroDuration());
  if (admission_) admission_->Stop();
  requests_.Cancel();
  while (requests_.Fire()) {
  }
  snapshot_installer_.Clear();
  receive_ = nullptr;
}

void ServerNetwork::Close() {
  admin_.reset();
  transport_.reset();
}

bool ServerNetwork::Read(NodeId from, GroupId group, const MessageView& view,
                         raft_message* message) {
  const absl::Status status =
      view.from == from && group == options_.group
          ? RaftMessageOfView(view, members_.AddressOf(from), message)
          : absl::InvalidArgumentError("the message names another sender or another group");
  if (!status.ok()) LogDropped(from, "a message", status.message());
  return status.ok();
}

// libraft takes an append without its entries as a heartbeat. It rejects the next append, after
// which the leader repeats the entries once for each heartbeat.
bool ServerNetwork::ReadWithinMemory(NodeId from, GroupId group, const MessageView& view,
                                     raft_message* message, MemoryCharge* charge) {
  if (view.entries.empty()) return Read(from, group, view, message);
  MessageView heartbeat = view;
  heartbeat.entries = {};
  // libraft accepts each append that begins the log. If a snapshot has overtaken that append,
  // libraft would store its entries at the end of the log.
  if (view.index == 0 && LacksFirstEntry(*server())) return Read(from, group, heartbeat, message);
  uint64_t bytes = 0;
  for (const EntryView& entry : view.entries) bytes += kWaitingEntryBytes + entry.data.size();
  *charge = transport_->Charge(from, options_.group, bytes);
  if (*charge == nullptr) {
    LogDropped(from, "entries", kDiskIsBehind);
  } else if (Read(from, group, view, message)) {
    return true;
  }
  return Read(from, group, heartbeat, message);
}

void ServerNetwork::LogDropped(NodeId from, absl::string_view what, absl::string_view why) {
  ++dropped_;
  if (!drop_log_.ShouldLog(why)) return;
  Log(LogLevel::kWarning, absl::StrCat("libraft: dropped ", what, " from server ", from, ": ", why,
                                       "; ", dropped_, " messages dropped so far"));
}

void ServerNetwork::OnMessage(NodeId from, GroupId group, const MessageView& view, Lease lease) {
#ifdef HAWSER_LIBRAFT_0_22
  // A follower of libraft 0.22 sees a change of members committed only if the change begins an
  // append, and if the next change comes after that commit. Otherwise it stores the old members in
  // its snapshots, rolls back past the change, and as a leader can refuse all further changes.
  const auto pass = [&](const MessageView& part) {
    const raft_index uncommitted = server()->configuration_uncommitted_index;
    if (const std::optional<MessageView> heartbeat = HeartbeatBeforeChange(part, uncommitted)) {
      Receive(from, group, *heartbeat);
    }
    Receive(from, group, part);
  };
  MessageView rest = view;
  while (const std::optional<MessageView> part = SplitBeforeChange(&rest)) pass(*part);
  pass(rest);
#else
  Receive(from, group, view);
#endif
}

void ServerNetwork::Receive(NodeId from, GroupId group, const MessageView& view) {
  if (view.type == MessageType::kSnap) {
    return LogDropped(from, "a message", "a snapshot must be sent with SendSnapshot");
  }
  // libraft rejects an append by naming its index, so it would seem to confirm one with index 0.
  if (view.type == MessageType::kHeartbeat && view.term < server()->current_term) return;
  raft_message message;
  MemoryCharge charge;
  if (has_failed() || !ReadWithinMemory(from, group, view, &message, &charge)) return;
  received_ = true;
  if (message.type == RAFT_IO_APPEND_ENTRIES) {
    matched_log_.set_receives_heartbeat(view.type == MessageType::kHeartbeat);
    ReceiveAppend(&message, std::move(charge));
    matched_log_.set_receives_heartbeat(false);
    return;
  }
  if (message.type != RAFT_IO_APPEND_ENTRIES_RESULT) return receive_(io_, &message);
  // libraft must learn that an append was cut before it gets the result, or it waits for a timer.
  requests_.Fire();
  disk_capacity_.Read(view, &message.append_entries_result);
  if (message.append_entries_result.rejected == 0) return receive_(io_, &message);
  large_appends_.OnRejection(from, message.append_entries_result.rejected);
  AmendRejection(&message);
  leader_watch_.PassRejection(receive_, &message);
}

void ServerNetwork::ReceiveAppend(raft_message* message, MemoryCharge charge) {
  const NodeId from = message->server_id;
  const raft_term term = message->append_entries.term;
  matched_log_.OnAppend(message->append_entries);
  received_entries_ = std::move(charge);
  receive_(io_, message);
  received_entries_ = nullptr;
  leader_watch_.OnAppend(transport_.get(), from, term);
}

std::unique_ptr<ContentWriter> ServerNetwork::OnSnapshot(NodeId from, GroupId group,
                                                         const MessageView& view) {
  raft_message message;
  return Read(from, group, view, &message) ? snapshot_installer_.MakeWriter(message) : nullptr;
}

// libraft sends heartbeats to a follower while it sends the follower a snapshot. If the follower
// rejects the snapshot's last index, libraft concludes that it has rejected the snapshot. Over
// libraft's own TCP connections heartbeats arrive after the snapshot. Over Hawser they arrive
// before it, and a follower without the log rejects them. This function changes the index of such a
// rejection to one that libraft ignores; libraft still learns that the follower is alive. If the
// follower cannot install the snapshot, the callback of the snapshot reports an error.
void ServerNetwork::AmendRejection(raft_message* message) const {
  raft_append_entries_result& result = message->append_entries_result;
  if (AwaitsSnapshot(*server(), snapshot_sender_, message->server_id, result.rejected)) {
    ++result.rejected;
  }
}

// Messages whose callbacks have already reported success are not reported as lost. libraft
// discovers the gap with its next append.
void ServerNetwork::OnUnreachable(NodeId node, const LossReport& report) {
  requests_.OnOutage(node);
}

// Returns false while this server knows no leader, since its configuration may be outdated: a
// server that was removed may have been added again, and may be the leader.
bool ServerNetwork::IsRemoved(NodeId node) {
  raft_id leader = 0;
  const char* address = nullptr;
  raft_leader(server(), &leader, &address);
  return leader != 0 && leader != node && members_.IsRemoved(node);
}

UnknownPeerVerdict ServerNetwork::OnUnknownPeer(NodeId node,
                                                absl::Span<const std::string> addresses) {
  if (!addresses.empty()) members_.Learn(node, RaftAddressOf(addresses[0]).c_str());
  return UnknownPeerVerdict::kProvisional;
}

void ServerNetwork::OnLeaderLost(const LeaderLoss& loss) { leader_watch_.OnLeaderLost(loss); }

void ServerNetwork::OnCampaign(GroupId group, uint64_t term) { leader_watch_.OnCampaign(term); }

bool ServerNetwork::OnDial(const DialRequest& request) {
  return admission_ && admission_->Dial(request);
}

}  // namespace hawser::libraft
