#include "transport/node/core.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/base/attributes.h"
#include "base/check.h"
#include "base/erase_if.h"
#include "base/large_blocks.h"
#include "transport/calls/call_message.h"

namespace hawser {
namespace {

// Further peers on demand begin as idle ones, because each active one costs memory and time.
constexpr size_t kActivePeersMax = 1024;
// How many peers on demand may start to connect in each period.
constexpr size_t kDialsMax = 64;
constexpr int64_t kDialPeriodNs = 50 * kMs;
// How long after a beat the event loop counts as late. Two beats and this time must be less than
// the smallest Options::peer_suspect_ms, because the last sign of life can be a PONG.
constexpr int64_t kLateNs = 50 * kMs;

}  // namespace

Core::Core(const NodeParts& parts, const Options& options, PeerDirectory* directory,
           MessagePool* messages, Endpoints* endpoints, LoopThread* loop_thread,
           TransferTable* transfers)
    : directory_(directory),
      transfers_(transfers),
      turn_(&options, parts.clock, parts.incarnation, parts.planted_bug, parts.counters_start),
      sessions_(&shared_),
      elections_(
          &turn_, parts.handler,
          [this](NodeId node) {
            const Peer* const peer = FindPeer(node);
            return peer == nullptr ? RemoteVoter() : peer->AsVoter();
          },
          [this](NodeId node, absl::Span<const VoterReport> reports) {
            return FindPeer(node)->SendReports(reports);
          }) {
  static_cast<NodeParts&>(shared_) = parts;
  shared_.messages = messages;
  shared_.endpoints = endpoints;
  shared_.loop_thread = loop_thread;
  shared_.turn = &turn_;
  shared_.sessions = &sessions_;
  shared_.elections = &elections_;
  shared_.admit = [this](const Hello& hello) { return Admit(hello); };
  shared_.on_process_ended = [this](NodeId node) { transfers_->OnCallerEnded(node); };
  if (options.link_policy == LinkPolicy::kGrpc) {
    shared_.rdma_obstacle = LinkReason::kGrpcOnly;
    shared_.rdma = nullptr;
  } else if (shared_.rdma == nullptr) {
    shared_.rdma_obstacle = LinkReason::kNoRdmaHere;
  }
  turn_.OnLongTurn([this] { sessions_.ShowLife(); });
}

Core::~Core() { HAWSER_CHECK(stopped_ || shared_.peers.empty()); }

void Core::Start(int64_t now_ns) {
  started_ = true;
  turn_.set_now(now_ns);
  turn_.WakeAt(now_ns);
}

// --- Peers ---

Peer* Core::MakePeer(AdmissionControl* admission) {
  auto& peer = shared_.peers[admission->node()];
  HAWSER_CHECK(peer == nullptr);
  peer = std::make_unique<Peer>(&shared_, admission);
  admission->peer = peer.get();
  if (const auto departed = departed_.extract(admission->node())) {
    peer->liveness() = departed.mapped();
  }
  turn_.WakeAt(turn_.now_ns());
  return peer.get();
}

void Core::AddPeer(AdmissionControl* admission, std::vector<std::string> addresses,
                   bool on_demand) {
  Peer* peer = shared_.FindPeer(admission->node());
  if (peer == nullptr && on_demand && shared_.peers.size() >= kActivePeersMax &&
      !turn_.members().NeedsStream(admission->node())) {
    idle_[admission->node()] = {std::move(addresses), Ledger()};
    return;
  }
  if (peer == nullptr) {
    peer = MakePeer(admission);
  } else {
    HAWSER_CHECK(peer->provisional_until_ns != 0);
    peer->provisional_until_ns = 0;
  }
  peer->on_demand = on_demand;
  peer->set_addresses(std::move(addresses));
}

void Core::RemovePeer(AdmissionControl* admission) {
  admission->Expel();
  idle_.erase(admission->node());
  if (admission->peer == nullptr) return;
  // A node that may be added again soon is refused as unknown_peer, and not as peer_removed.
  turn_.NoteCallback();
  const bool left = shared_.handler->IsRemoved(admission->node());
  DeletePeer(admission, left ? CloseReason::kPeerRemoved : CloseReason::kUnknownPeer,
             "the node was removed from the peers");
}

void Core::DeletePeer(AdmissionControl* admission, CloseReason reason, absl::string_view text) {
  const auto found = shared_.peers.find(admission->node());
  std::unique_ptr<Peer> peer = std::move(found->second);
  shared_.peers.erase(found);
  sessions_.Close(admission->node(), reason, text);
  sessions_.ReportCloses();
  admission->peer = nullptr;
  peer->LoseAll(LossReason::kPeerRemoved);
  if (const Liveness liveness = std::exchange(peer->liveness(), Liveness()); liveness.alive()) {
    departed_[admission->node()] = liveness;
    turn_.WakeAt(turn_.now_ns());
  }
  EraseIf(&shared_.awaiting_leases, [&](const Peer* waiting) { return waiting == peer.get(); });
  removed_.push_back(std::move(peer));
}

Peer* Core::Activate(AdmissionControl* admission) {
  if (admission->peer != nullptr) return admission->peer;
  auto idle = idle_.extract(admission->node());
  if (idle.empty()) return nullptr;
  Peer* const peer = MakePeer(admission);
  peer->on_demand = true;
  peer->set_addresses(std::move(idle.mapped().addresses));
  peer->RestoreLedger(idle.mapped().ledger);
  return peer;
}

void Core::RetireIdle() {
  std::vector<Peer*> unused;
  for (const auto& [node, peer] : shared_.peers) {
    const int64_t idle_ns = peer->IdleNs();
    if (idle_ns <= turn_.now_ns()) {
      unused.push_back(peer.get());
    } else {
      turn_.WakeAt(idle_ns);
    }
  }
  for (Peer* const peer : unused) {
    peer->ReportLosses();
    // The handler may have sent a message then, or when an earlier peer was disconnected.
    if (peer->IdleNs() > turn_.now_ns()) continue;
    AdmissionControl* const admission = peer->admission();
    if (peer->provisional_until_ns != 0) {
      admission->Expel();
    } else {
      idle_[peer->node()] = {peer->dialer().addresses(), peer->ledger()};
    }
    // Messages that the handler sends while the links close pass the inbox, and activate the peer.
    admission->peer = nullptr;
    DeletePeer(admission, CloseReason::kDrained, "the stream is idle");
    admission->set_connected(true);
    admission->set_draining_there(false);
  }
}

void Core::WatchDeparted() {
  for (auto entry = departed_.begin(); entry != departed_.end();) {
    const NodeId node = entry->first;
    const std::optional<Finding> finding = entry->second.Look(shared_.clock->NowNs());
    turn_.WakeAt(entry->second.NextLookNs());
    entry = finding.has_value() ? departed_.erase(entry) : std::next(entry);
    if (finding.has_value()) elections_.OnFinding(node, *finding);
  }
}

void Core::SetMembers(GroupId group, absl::Span<const GroupMember> members) {
  if (!members.empty() && turn_.members().HasLeft(group)) log_sweep_.Forget(group);
  if (turn_.members().Set(group, members)) elections_.OnVotersChanged(group);
  if (members.empty()) elections_.ReportLeader(group, /*leader=*/0, /*term=*/0);
  for (const GroupMember& member : members) {
    if (!stopped_ && idle_.contains(member.node) && turn_.members().NeedsStream(member.node)) {
      Activate(directory_->Find(member.node));
    }
  }
  // The peers of former members can become idle.
  turn_.WakeAt(turn_.BeatAfter(turn_.now_ns()));
}

void Core::PaceDials() {
  shared_.eager_peers =
      std::count_if(shared_.peers.begin(), shared_.peers.end(),
                    [](const auto& entry) { return entry.second->dialer().IsEager(); });
  if (shared_.peers.size() <= kDialsMax) return;
  if (turn_.now_ns() >= dials_renewed_ns_) {
    dials_renewed_ns_ = turn_.now_ns() + kDialPeriodNs;
    dials_left_ = kDialsMax;
  }
  // Peers with messages come first, and then those that have waited longest.
  std::vector<std::tuple<bool, int64_t, NodeId>> due;
  for (const auto& [node, peer] : shared_.peers) {
    if (!peer->on_demand) continue;
    const int64_t due_ns = peer->GrpcDialNs();
    peer->dialer().set_allowed_ns(due_ns <= turn_.now_ns() ? dials_renewed_ns_ : 0);
    if (due_ns <= turn_.now_ns()) due.emplace_back(peer->quiet(), due_ns, node);
  }
  const size_t count = std::min(due.size(), dials_left_);
  std::partial_sort(due.begin(), due.begin() + static_cast<ptrdiff_t>(count), due.end());
  for (size_t i = 0; i < count; ++i) {
    shared_.FindPeer(std::get<2>(due[i]))->dialer().set_allowed_ns(0);
  }
  dials_left_ -= count;
}

CloseReason Core::Admit(const Hello& hello) {
  turn_.NoteCallback();
  if (shared_.handler->IsRemoved(hello.node_id)) return CloseReason::kPeerRemoved;
  if (shared_.FindPeer(hello.node_id) != nullptr) return CloseReason::kNone;
  if (!stopped_ && idle_.contains(hello.node_id)) {
    Activate(directory_->Find(hello.node_id));
    return CloseReason::kNone;
  }
  const Options& options = turn_.options();
  if (stopped_ || options.tuning.provisional_peer_ms == 0) return CloseReason::kUnknownPeer;
  const auto counted = std::count_if(shared_.peers.begin(), shared_.peers.end(),
                                     [](const auto& entry) { return !entry.second->on_demand; });
  if (static_cast<size_t>(counted) >= options.peers_max) return CloseReason::kResourceExhausted;
  AdmissionControl* admission = directory_->FindOrAdd(hello.node_id);
  const UnknownPeerVerdict verdict =
      shared_.handler->OnUnknownPeer(hello.node_id, hello.grpc_addresses);
  const bool refused = verdict == UnknownPeerVerdict::kRefuse ||
                       (verdict == UnknownPeerVerdict::kUnlessRemoved && admission->was_removed());
  if (refused) return CloseReason::kUnknownPeer;
  admission->Admit();
  Peer* peer = MakePeer(admission);
  peer->provisional_until_ns = turn_.now_ns() + options.tuning.provisional_peer_ms * kMs;
  return CloseReason::kNone;
}

void Core::EndProvisional() {
  std::vector<AdmissionControl*> over;
  for (const auto& [node, peer] : shared_.peers) {
    if (peer->provisional_until_ns == 0) continue;
    if (turn_.now_ns() >= peer->provisional_until_ns) {
      if (!peer->TakeHeard() && !turn_.members().NeedsStream(node)) {
        over.push_back(peer->admission());
        continue;
      }
      peer->provisional_until_ns =
          turn_.now_ns() + turn_.options().tuning.provisional_peer_ms * kMs;
    }
    turn_.WakeAt(peer->provisional_until_ns);
  }
  for (AdmissionControl* admission : over) RemovePeer(admission);
}

// --- Messages ---

void Core::Enqueue(QueuedMessage* message) {
  message->accepted_ns = turn_.now_ns();
  if (message->removals == message->admission->removals()) {
    if (Peer* const peer = Activate(message->admission)) return peer->Enqueue(message);
  }
  // The peer was removed after another thread had sent the message, and may have been added again.
  if (message->caller != nullptr) {
    turn_.AtEnd([call = std::unique_ptr<OutgoingCall>(message->caller)] {
      EndCall(std::move(call->done), CallStatus::kNotSent,
              LossReasonName(LossReason::kPeerRemoved));
    });
  }
  message->admission->RemoveArrays(*message);
  message->admission->Leave(message->lane, TallyOf(*message));
  shared_.messages->Release(message);
}

void Core::Cancel(CallId call) {
  if (transfers_->Cancel(call)) return;
  for (const auto& [node, peer] : shared_.peers) {
    if (peer->Cancel(call)) return;
  }
}

// --- Turns ---

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE ABSL_ATTRIBUTE_HOT void Core::FinishTurn(bool has_read) {
  if (turn_.timers_due()) RunTimers(has_read);
  if (shared_.compressor != nullptr && shared_.compressor->TakeReady()) {
    for (const auto& [node, peer] : shared_.peers) peer->MarkBusy();
  }
  if (!shared_.awaiting_leases.empty()) {
    EraseIf(&shared_.awaiting_leases, [](Peer* peer) { return peer->ReleaseCredit(); });
  }
  ReleaseAndSend();
  // The functions of Holds can send messages with Holds without end. The next turn continues.
  if (ABSL_PREDICT_FALSE(has_due_holds())) ReleaseAndSend();
  if (ABSL_PREDICT_FALSE(!removed_.empty())) DeleteRemoved();
  shared_.messages->ShareReleased();
}

ABSL_ATTRIBUTE_NOINLINE void Core::DeleteRemoved() { removed_.clear(); }

inline void Core::ReleaseAndSend() {
  if (has_due_holds()) shared_.ReleaseHolds();
  for (size_t i = 0; i < shared_.dirty.size(); ++i) {
    shared_.dirty[i]->dirty = false;
    shared_.dirty[i]->Pump();
    sessions_.ReportCloses();
  }
  shared_.dirty.clear();
}

ABSL_ATTRIBUTE_NOINLINE void Core::RunTimers(bool has_read) {
  turn_.ClearDeadline();
  sessions_.Tick();
  if (started_ && !stopped_) EndProvisional();
  if (started_ && !stopped_) PaceDials();
  for (const auto& [node, peer] : shared_.peers) {
    if (started_ && !stopped_) peer->Tick();
    if (has_read) peer->MeasureSilence();
    sessions_.ReportCloses();
    turn_.WakeAt(peer->NextDeadline());
  }
  if (started_ && !stopped_ && turn_.options().peer_idle_ms != 0) RetireIdle();
  sessions_.DeleteClosed();
  transfers_->Tick();
  if (!stopped_) WatchDeparted();
  elections_.Tick();
  log_sweep_.Tick();
  TrimMemory();
  watchdog_is_stale_ = shared_.set_watchdog != nullptr;
  turn_.RunWorkAtEnd();  // Turn::AtEnd makes the timers due.
}

ABSL_ATTRIBUTE_NOINLINE void Core::PostponeWatchdog() {
  watchdog_is_stale_ = false;
  if (watchdog_ns_ != kNever && turn_.now_ns() < watchdog_ns_ - kLateNs) return;
  const bool needed =
      std::any_of(shared_.peers.begin(), shared_.peers.end(),
                  [](const auto& entry) { return entry.second->NeedsSignsOfLife(); });
  SetWatchdog(needed ? turn_.BeatAfter(turn_.now_ns()) + kLateNs : kNever);
}

void Core::SetWatchdog(int64_t due_ns) {
  if (std::exchange(watchdog_ns_, due_ns) != due_ns) shared_.set_watchdog(due_ns);
}

void Core::ShowLife(const std::atomic<bool>& turning) {
  if (turn_.now_ns() < watchdog_ns_) return;
  // The peers must find out about an event loop that never runs again.
  if (turn_.now_ns() - watchdog_ns_ >= turn_.options().peer_silent_ms * kMs) {
    return SetWatchdog(kNever);
  }
  for (const auto& [node, peer] : shared_.peers) {
    if (turning.load(std::memory_order_relaxed)) return;
    if (peer->NeedsSignsOfLife()) peer->SendSignsOfLife();
  }
}

void Core::TrimMemory() {
  if (turn_.now_ns() >= trim_ns_) {
    trim_ns_ = turn_.now_ns() + MessagePool::kTrimNs;
    for (const auto& [node, peer] : shared_.peers) peer->Trim();
  }
  if (shared_.messages->Trim(turn_.now_ns()) == MessagePool::kTrimmedMax) {
    turn_.WakeAt(turn_.now_ns() + kMs);
  }
  ReleaseIdleBlocks(kIdleBlockNs);
}

void Core::WriteOpenFrames(size_t first_peer) {
  for (size_t i = first_peer; i < shared_.dirty.size(); ++i) shared_.dirty[i]->WriteOpenFrames();
}

bool Core::HasUnwritten() const {
  return std::any_of(shared_.dirty.begin(), shared_.dirty.end(),
                     [](const Peer* peer) { return peer->HasUnwritten(); });
}

bool Core::IsQuiet() const {
  return std::all_of(shared_.peers.begin(), shared_.peers.end(),
                     [](const auto& entry) { return entry.second->quiet(); });
}

int64_t Core::ShortestRoundTripNs(NodeId node) const {
  const Peer* const peer = shared_.FindPeer(node);
  return peer == nullptr ? 0 : peer->ShortestRoundTripNs();
}

void Core::AskForAcks() {
  for (const auto& [node, peer] : shared_.peers) peer->AskForAcks();
}

bool Core::HasPeerOnGrpc() const {
  return std::any_of(shared_.peers.begin(), shared_.peers.end(),
                     [](const auto& entry) { return entry.second->UsesGrpc(); });
}

void Core::Shutdown() {
  stopped_ = true;
  SetWatchdog(kNever);
  transfers_->Shutdown();
  for (const auto& [node, peer] : shared_.peers) peer->LoseAll(LossReason::kStopped);
  sessions_.CloseAll(CloseReason::kLocalStop, "the transport has stopped");
  sessions_.ReportCloses();
  ReleaseAllHolds();
  while (turn_.RunWorkAtEnd()) {
  }
}

}  // namespace hawser
