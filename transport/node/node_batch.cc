// The methods of Node that send batches and bundles of messages.

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/algorithm/container.h"
#include "base/check.h"
#include "transport/memory/checked_hold.h"
#include "transport/node/node.h"
#include "transport/stream/batch_runs.h"

namespace hawser {
namespace {

// The event loop sends one part of a large batch while the next one is copied.
constexpr size_t kBatchPartMessages = kRunBatchMessagesMax;

// Returns how many bytes of the payloads must be copied.
uint64_t CopiedBytes(absl::Span<const BatchMessage> messages) {
  uint64_t bytes = 0;
  for (const BatchMessage& each : messages) {
    if (each.hold.empty()) bytes += PayloadBytes(each.message);
  }
  return bytes;
}

}  // namespace

size_t Node::SendBatch(absl::Span<BatchMessage> messages) {
  for (size_t at = 0; at < messages.size(); at += kBatchPartMessages) {
    const absl::Span<BatchMessage> part = messages.subspan(at, kBatchPartMessages);
    core_.turn()->checks_holds() ? SendPartWithHoldChecks(part) : SendPart(part);
  }
  return absl::c_count_if(
      messages, [](const BatchMessage& each) { return each.result != SendResult::kAccepted; });
}

void Node::SendPartWithHoldChecks(absl::Span<BatchMessage> messages) {
  std::vector<BatchMessage> checked(messages.begin(), messages.end());
  for (BatchMessage& each : checked) {
    CheckPrediction(each.message);
    if (NeedsCheck(each.message, each.hold)) each.hold = CheckedHold(each.message, each.hold);
  }
  SendPart(absl::MakeSpan(checked));
  for (size_t i = 0; i < messages.size(); ++i) {
    messages[i].result = checked[i].result;
    const bool refused = checked[i].result != SendResult::kAccepted;
    if (refused && NeedsCheck(messages[i].message, messages[i].hold)) DropCheck(checked[i].hold);
  }
}

void Node::SendPart(absl::Span<BatchMessage> messages) {
  Batch batch(this, options_.loop_mode == LoopMode::kThread ? 0 : CopiedBytes(messages));
  const auto send = [&](const BatchMessage& each, const MessageView& message) {
    if (!batch.runs()) return SendResult::kStopped;
    const auto send_part = [&](const MessageView& part, Hold hold) {
      return batch.Send(each.node, each.group, part, hold);
    };
    return SendByRules(each.node, each.group, message, each.hold, send_part);
  };
  if (applies_flow_rules_) {
    SendInRuns(messages, send);
  } else {
    for (BatchMessage& each : messages) each.result = send(each, each.message);
  }
}

Node::Batch::Batch(Node* node, uint64_t copied_bytes)
    : node_(node), visit_(node), runs_(node->state_.load() == State::kRunning) {
  if (!runs_) return;
  const bool may_enter =
      node->options_.loop_mode != LoopMode::kThread && copied_bytes < kSlowCopyBytes;
  const bool here = may_enter ? visit_.OnLoop() : node->loop_.OnLoopThread();
  if (!here) messages_.emplace(&node->messages_);
}

Node::Batch::~Batch() {
  if (!messages_.has_value() || messages_->messages().empty()) return;
  node_->loop_.Submit(messages_->messages().front(), messages_->messages().back());
}

SendResult Node::Batch::Send(NodeId node, GroupId group, const MessageView& message, Hold hold) {
  if (!runs_) return SendResult::kStopped;
  if (!messages_.has_value()) return node_->SendHere(node, group, message, hold);
  AdmissionControl* const admission = node_->directory_.Find(node);
  if (admission == nullptr) return SendResult::kUnknownPeer;
  const size_t size_bound = MessageEncoder::SizeBound(message);
  const SendResult checked = node_->Check(admission, message, size_bound);
  if (checked != SendResult::kAccepted) return checked;
  Sending sending = {group, LaneOf(message.type, size_bound)};
  sending.batch = &*messages_;
  return node_->Queue(admission, sending, message, hold, /*on_loop_thread=*/false);
}

bool Node::Batch::SendBundle(AdmissionControl* admission, Lane lane, const MessageView& bundle) {
  const Tally tally = {TotalsOf(bundle).messages, TotalsOf(bundle).payload_bytes};
  if (!runs_ || node_->backlog_.IsFull(lane) || !admission->TryEnterBundle(lane, tally)) {
    return false;
  }
  const bool has_loop = !messages_.has_value();
  Sending sending = {/*group=*/0, lane};
  sending.batch = has_loop ? nullptr : &*messages_;
  QueuedMessage* const queued = has_loop ? node_->messages_.Make(bundle, Hold(), has_loop)
                                         : messages_->Add(admission->node(), lane, bundle, Hold());
  if (queued == nullptr) {
    admission->CancelBundle(lane, tally);
    return false;
  }
  // The bundle must not overtake the messages of other threads.
  const bool here = has_loop && admission->peer != nullptr && !node_->loop_.InboxWaits();
  node_->PassOn(admission, sending, queued, here);
  return true;
}

void Node::ServeGroups(BundleHandler* bundles, uint64_t unconfirmed_bytes_max) {
  HAWSER_CHECK(state_.load() == State::kNew);
  applies_flow_rules_ = false;
  has_detour_ = core_.turn()->checks_holds();
  core_.ServeGroups(bundles, unconfirmed_bytes_max);
}

void Node::ReportMalformedRecord(NodeId node) {
  loop_.Post([this, node] {
    if (Peer* const peer = core_.FindPeer(node)) peer->OnMalformedRecord();
  });
}

}  // namespace hawser
