#include "transport/node/node.h"

#include <algorithm>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/monotonic.h"
#include "transport/memory/checked_hold.h"

namespace hawser {
namespace {

absl::Status NotAPeer(NodeId node) {
  return absl::NotFoundError(absl::StrCat("node ", node, " is not a peer"));
}

absl::Status Stopped() { return absl::FailedPreconditionError("the transport has stopped"); }

}  // namespace

Node::Node(const Options& options, const NodeParts& parts)
    : options_(options),
      limits_{options.message_bytes_max, options.message_entries_max},
      clock_(parts.clock),
      links_(parts.links),
      directory_(options_),
      charges_(std::make_shared<GroupCharges>(directory_.budget())),
      backlog_(options_.tuning),
      loop_(options_, &core_, &backlog_, links_, clock_),
      endpoints_(clock_,
                 [this](const Caller& caller, absl::string_view name, absl::string_view request,
                        Lease lease, CallResponder responder) {
                   transfers_.Serve(caller, name, request, std::move(lease), std::move(responder));
                 }),
      core_(parts, options_, &directory_, &messages_, &endpoints_, &loop_, &transfers_),
      transfers_(
          core_.turn(), parts.handler, &endpoints_, &loop_,
          [this](NodeId node, absl::string_view name, absl::string_view request, Hold hold,
                 CallDone done) { CallInBulk(node, name, request, hold, std::move(done)); },
          [this](NodeId node) { return core_.ShortestRoundTripNs(node); },
          [this](NodeId node) {
            const AdmissionControl* const admission = directory_.Find(node);
            return admission != nullptr && admission->state() == AdmissionControl::State::kOpen;
          },
          parts.incarnation) {}

Node::~Node() { Stop(0); }

absl::Status Node::Start() {
  State expected = State::kNew;
  if (!state_.compare_exchange_strong(expected, State::kRunning)) {
    return absl::FailedPreconditionError("Start can only be called once, and not after Stop");
  }
  // Before the start, Describe reads the state on the thread that calls it.
  loop_.AwaitVisitors();
  if (loop_.Start()) return absl::OkStatus();
  Stop(0);
  return absl::ResourceExhaustedError("there is no thread or file descriptor for the event loop");
}

void Node::Stop(int64_t deadline_ns) {
  const State before = state_.exchange(State::kStopped);
  loop_.StopCommands();
  if (loop_.InTurn()) {
    if (before == State::kRunning) loop_.StopAtEndOfTurn(deadline_ns);
    return;
  }
  MutexLock lock(&stop_mu_);
  loop_.Stop(deadline_ns);
}

ABSL_ATTRIBUTE_NOINLINE bool Node::Wake() {
  Visit visit(this);
  if (state_.load() == State::kStopped && options_.loop_mode != LoopMode::kShared) return false;
  loop_.Wake();
  return true;
}

absl::Status Node::Command(NodeId node, std::function<void(Peer*)> command) {
  AdmissionControl* const admission = FindMember(node);
  if (admission == nullptr) return NotAPeer(node);
  const bool posted = loop_.Post([this, admission, command = std::move(command)] {
    if (Peer* const peer = core_.Activate(admission)) command(peer);
  });
  return posted ? absl::OkStatus() : Stopped();
}

absl::Status Node::AddPeer(NodeId node, std::vector<std::string> addresses) {
  MutexLock lock(&mu_);
  if (permanent_.contains(node)) {
    return absl::AlreadyExistsError(
        absl::StrCat("node ", node, " is already a peer; use UpdatePeer to change its addresses"));
  }
  return SetPeer(node, std::move(addresses), /*on_demand=*/false);
}

absl::Status Node::SetPeerOnDemand(NodeId node, std::vector<std::string> addresses) {
  MutexLock lock(&mu_);
  if (permanent_.contains(node)) return SetAddresses(node, std::move(addresses));
  return SetPeer(node, std::move(addresses), /*on_demand=*/options_.peer_idle_ms != 0);
}

absl::Status Node::SetPeer(NodeId node, std::vector<std::string> addresses, bool on_demand) {
  if (node == 0) return absl::InvalidArgumentError("node 0 cannot be a peer: ids start at 1");
  if (node == options_.node_id) {
    return absl::InvalidArgumentError(absl::StrCat("node ", node, " is this node itself"));
  }
  if (!on_demand && permanent_.size() >= options_.peers_max) {
    return absl::ResourceExhaustedError(
        absl::StrCat("there are ", permanent_.size(), " peers already; raise peers_max"));
  }
  AdmissionControl* admission = FindMember(node);
  if (admission == nullptr) {
    admission = directory_.FindOrAdd(node);
    auto command = [this, admission, addresses = std::move(addresses), on_demand]() mutable {
      core_.AddPeer(admission, std::move(addresses), on_demand);
    };
    if (!loop_.Post(std::move(command))) return Stopped();
    admission->Open();
  } else {
    const bool is_gone = addresses.empty();
    absl::Status status = SetAddresses(node, std::move(addresses));
    status.Update(Command(node, [on_demand, is_gone](Peer* peer) {
      peer->on_demand = on_demand;
      if (is_gone) peer->ForgetUse();
    }));
    if (!status.ok()) return status;
  }
  if (!on_demand) permanent_.insert(node);
  return absl::OkStatus();
}

absl::Status Node::UpdatePeer(NodeId node, std::vector<std::string> addresses) {
  MutexLock lock(&mu_);
  return SetAddresses(node, std::move(addresses));
}

absl::Status Node::SetAddresses(NodeId node, std::vector<std::string> addresses) {
  if (AdmissionControl* const admission = FindMember(node)) admission->Resume();
  return Command(node, [addresses = std::move(addresses)](Peer* peer) {
    peer->Resume();
    peer->set_addresses(addresses);
  });
}

absl::Status Node::DrainPeer(NodeId node) {
  MutexLock lock(&mu_);
  if (AdmissionControl* const admission = FindMember(node)) admission->Drain();
  return Command(node, [](Peer* peer) { peer->Drain(); });
}

absl::Status Node::RemovePeer(NodeId node) {
  MutexLock lock(&mu_);
  AdmissionControl* const admission = FindMember(node);
  if (admission == nullptr) return NotAPeer(node);
  permanent_.erase(node);
  admission->Remove();
  return loop_.Post([this, admission] { core_.RemovePeer(admission); }) ? absl::OkStatus()
                                                                        : Stopped();
}

absl::Status Node::PinLink(NodeId node, LinkKind link) {
  if (FindMember(node) == nullptr) return NotAPeer(node);
  if (link == LinkKind::kRdma && core_.rdma_obstacle() != LinkReason::kNoLink) {
    return absl::FailedPreconditionError(
        absl::StrCat("cannot pin to rdma: ", LinkReasonText(core_.rdma_obstacle())));
  }
  if (link == LinkKind::kGrpc && options_.link_policy == LinkPolicy::kRdma) {
    return absl::FailedPreconditionError("cannot pin to grpc: link_policy is rdma");
  }
  return Command(node, [link](Peer* peer) { peer->Pin(link); });
}

absl::Status Node::MeasureLinks(NodeId node) {
  // A node that has connected without being a peer has links as well.
  AdmissionControl* const admission = directory_.Find(node);
  if (admission == nullptr || admission->state() == AdmissionControl::State::kRemoved) {
    return NotAPeer(node);
  }
  const bool posted = loop_.Post([this, admission] {
    if (Peer* const peer = core_.Activate(admission)) peer->Measure();
  });
  return posted ? absl::OkStatus() : Stopped();
}

int64_t Node::PayloadBytesMax(NodeId node, size_t entries) const {
  const AdmissionControl* const admission = directory_.Find(node);
  const MessageLimits peer = admission == nullptr ? MessageLimits() : admission->peer_limits();
  if (entries > std::min<size_t>(limits_.entries_max, peer.entries_max)) return -1;
  const size_t bytes_max = std::min<size_t>(limits_.message_bytes_max, peer.bytes_max);
  MessageView shape;  // The bound depends only on the number of entries.
  shape.entries = absl::Span<const EntryView>(nullptr, entries);
  const size_t overhead = MessageEncoder::SizeBound(shape, /*payload_bytes=*/0);
  return overhead > bytes_max ? -1 : static_cast<int64_t>(bytes_max - overhead);
}

ABSL_ATTRIBUTE_NOINLINE ABSL_ATTRIBUTE_COLD void Node::ReportTooLarge(AdmissionControl* admission,
                                                                      const MessageView& message,
                                                                      size_t size_bound) {
  const CodecLimits limits = LimitsFor(admission);
  const bool by_peer = limits_.Allow(message);
  const CodecLimits& lower = by_peer ? limits : limits_;
  const size_t entries = message.entries.size();
  std::string text = absl::StrCat(
      "a message with ", entries, entries == 1 ? " entry and " : " entries and ",
      PayloadBytes(message), " bytes of payload is refused, because ",
      by_peer ? "the peer" : "this node", " allows ", lower.message_bytes_max, " bytes and ",
      lower.entries_max, " entries; write smaller entries, or raise message_bytes_max, ",
      "message_entries_max or the memory of ", by_peer ? "the peer" : "this node");
  if (const uint64_t count = ++too_large_; LogThis(count)) {
    const LogScope log(options_.node_id, &options_.log_sink);
    const std::string peer =
        admission == nullptr ? "" : absl::StrCat("peer ", admission->node(), ": ");
    Log(LogLevel::kWarning, absl::StrCat(peer, text, " (", count, " so far)"));
  }
  if (admission == nullptr) return;
  admission->set_too_large({size_bound, limits.message_bytes_max, std::move(text)},
                           clock_->NowNs());
}

SendResult Node::Send(NodeId node, GroupId group, const MessageView& message, Hold hold) {
  if (has_detour_) return SendWithDetour(node, group, message, hold);
  return loop_.OnLoopThread() ? SendHere(node, group, message, hold)
                              : SendFromOutside(node, group, message, hold);
}

ABSL_ATTRIBUTE_COLD void Node::CheckPrediction(const MessageView& message) {
  constexpr uint64_t kContextsInARowMax = 100;  // A rare context costs little.
  constexpr uint64_t kLargeBytes = 4096;        // So does that of a large append.
  if (message.type != MessageType::kApp || warned_of_prediction_) return;
  const bool has_context = message.context.data() != nullptr;
  if (!has_context) contexts_in_a_row_ = 0;
  const char* cause = nullptr;
  if (has_context && message.context.empty()) {
    cause = "a view of an empty string counts as a context; set context only if it has bytes";
  } else if (has_context && PayloadBytes(message) < kLargeBytes &&
             ++contexts_in_a_row_ >= kContextsInARowMax) {
    cause = "each of them has a context; leave it out if you can";
  } else if (message.snapshot != nullptr) {
    cause = "they point to a snapshot; set that field only in a MsgSnap";
  }
  if (cause == nullptr || warned_of_prediction_.exchange(true)) return;
  const LogScope log(options_.node_id, &options_.log_sink);
  Log(LogLevel::kWarning,
      absl::StrCat("HAWSER_SELF_CHECK: appends are neither predicted nor merged, because ", cause));
}

ABSL_ATTRIBUTE_NOINLINE SendResult Node::SendWithDetour(NodeId node, GroupId group,
                                                        const MessageView& message, Hold hold) {
  if (core_.turn()->checks_holds()) CheckPrediction(message);
  const bool checks = NeedsCheck(message, hold);
  if (checks) hold = CheckedHold(message, hold);
  const SendResult result =
      SendByRules(node, group, message, hold, [&](const MessageView& part, Hold part_hold) {
        return loop_.OnLoopThread() ? SendHere(node, group, part, part_hold)
                                    : SendFromOutside(node, group, part, part_hold);
      });
  if (checks && result != SendResult::kAccepted) DropCheck(hold);
  return result;
}

SendResult Node::SendInShare(AdmissionControl* admission, GroupId group, const MessageView& message,
                             Hold hold,
                             absl::FunctionRef<SendResult(const MessageView&, Hold)> send) {
  if (admission == nullptr || admission->HasShare(group, message)) return send(message, hold);
  return admission->Count(SendResult::kQueueBytes);
}

SendResult Node::SendAppendParts(NodeId node, GroupId group, const MessageView& append, Hold hold,
                                 absl::FunctionRef<SendResult(const MessageView&, Hold)> send) {
  AdmissionControl* const admission = directory_.Find(node);
  if (admission == nullptr) return send(append, hold);
  const CodecLimits limits = LimitsFor(admission);
  const EntryRange entries =
      admission->WithFlow([&](AppendFlow& flow) { return flow.OnAppend(group, append, limits); });
  return SendInParts(append, entries, limits, hold, [&](const MessageView& part, Hold part_hold) {
    // An append without entries makes the follower correct the leader, so it needs no share.
    const SendResult result = part.entries.empty()
                                  ? send(part, part_hold)
                                  : SendInShare(admission, group, part, part_hold, send);
    if (result != SendResult::kAccepted) {
      admission->WithFlow([&](AppendFlow& flow) { flow.OnRefused(group, part); });
    }
    return result;
  });
}

ABSL_ATTRIBUTE_NOINLINE SendResult Node::SendFromOutside(NodeId node, GroupId group,
                                                         const MessageView& message, Hold hold) {
  Visit visit(this);
  if (state_.load() != State::kRunning) return SendResult::kStopped;
  return !IsSlowToCopy(message, hold) && visit.TryEnterLoop(/*shares_time=*/true)
             ? SendHere(node, group, message, hold)
             : SendFromOtherThread(node, group, message, hold);
}

// In a unit as large as the library, the compiler stops inlining even the smallest functions.
[[gnu::flatten]] ABSL_ATTRIBUTE_HOT SendResult Node::SendHere(NodeId node, GroupId group,
                                                              const MessageView& message,
                                                              Hold hold) {
  AdmissionControl* const admission = directory_.Find(node);
  // The message must not overtake those of other threads.
  const bool direct = admission != nullptr && admission->open() && !loop_.InboxWaits() &&
                      state_.load(std::memory_order_relaxed) == State::kRunning;
  return ABSL_PREDICT_TRUE(direct && admission->peer->SendPredicted(group, message, hold))
             ? OnSent()
             : SendChecked(node, group, message, hold, direct ? Way::kDirect : Way::kQueue);
}

ABSL_ATTRIBUTE_NOINLINE SendResult Node::SendChecked(NodeId node, GroupId group,
                                                     const MessageView& message, Hold hold,
                                                     Way way) {
  if (state_.load(std::memory_order_relaxed) != State::kRunning) return SendResult::kStopped;
  AdmissionControl* const admission = directory_.Find(node);
  if (admission == nullptr) return SendResult::kUnknownPeer;
  const size_t size_bound = MessageEncoder::SizeBound(message);
  const SendResult checked = Check(admission, message, size_bound);
  if (checked != SendResult::kAccepted) return checked;
  const Lane lane = LaneOf(message.type, size_bound);
  if (way == Way::kInbox && loop_.WriteDuringSleep(admission, lane, group, message, hold)) {
    return SendResult::kAccepted;
  }
  return way == Way::kDirect && admission->peer->SendNow(lane, group, message, hold)
             ? OnSent()
             : Queue(admission, {group, lane}, message, hold, way != Way::kInbox);
}

SendResult Node::Queue(AdmissionControl* admission, const Sending& sending,
                       const MessageView& message, Hold hold, bool on_loop_thread) {
  const uint64_t payload_bytes = PayloadBytes(message);
  const SendResult entered = admission->TryEnter(sending.lane, payload_bytes, sending.kind);
  if (entered != SendResult::kAccepted) return entered;
  // The message must not overtake those of other threads, nor the command that adds its peer.
  const bool here = on_loop_thread && admission->peer != nullptr && !loop_.InboxWaits();
  if (!here && sending.kind != AdmissionControl::Kind::kTransfer && backlog_.IsFull(sending.lane)) {
    return admission->Refuse(sending.lane, payload_bytes, SendResult::kQueueMessages);
  }
  QueuedMessage* const queued =
      sending.batch != nullptr ? sending.batch->Add(admission->node(), sending.lane, message, hold)
                               : messages_.Make(message, hold, on_loop_thread);
  if (queued == nullptr) {
    return admission->Refuse(sending.lane, payload_bytes, SendResult::kQueueBytes);
  }
  PassOn(admission, sending, queued, here);
  return SendResult::kAccepted;
}

bool Node::SendTogether(absl::FunctionRef<void()> send) {
  {
    Visit visit(this);
    if (state_.load() != State::kRunning || loop_.OnLoopThread() || !visit.TryEnterLoop()) {
      return false;
    }
    loop_.SendTogether(send);
  }
  loop_.RunDownIfStoppedInTurn();
  return true;
}

bool Node::ShowLife() {
  Visit visit(this);
  if (state_.load() != State::kRunning) return true;
  if (!visit.TryEnterBeforeTurn()) return false;
  loop_.ShowLife();
  return true;
}

}  // namespace hawser
