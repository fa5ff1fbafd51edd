// The methods of Node that send batches of messages.

#include <cstddef>
#include <optional>
#include <vector>

#include "absl/algorithm/container.h"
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
  Visit visit(this);
  if (state_.load() != State::kRunning) {
    for (BatchMessage& each : messages) each.result = SendResult::kStopped;
    return;
  }
  const bool may_enter =
      options_.loop_mode != LoopMode::kThread && CopiedBytes(messages) < kSlowCopyBytes;
  const bool here = may_enter ? visit.OnLoop() : loop_.OnLoopThread();
  std::optional<MessageBatch> batch;
  if (!here) batch.emplace(&messages_);
  const auto send = [&](const BatchMessage& each, const MessageView& message) {
    const auto send_part = [&](const MessageView& part, Hold hold) {
      return here ? SendHere(each.node, each.group, part, hold)
                  : AddToBatch(each.node, each.group, part, hold, &*batch);
    };
    return SendByRules(each.node, each.group, message, each.hold, send_part);
  };
  if (options_.flow_rules) {
    SendInRuns(messages, send);
  } else {
    for (BatchMessage& each : messages) each.result = send(each, each.message);
  }
  if (here || batch->messages().empty()) return;
  loop_.Submit(batch->messages().front(), batch->messages().back());
}

SendResult Node::AddToBatch(NodeId node, GroupId group, const MessageView& message, Hold hold,
                            MessageBatch* batch) {
  AdmissionControl* const admission = directory_.Find(node);
  if (admission == nullptr) return SendResult::kUnknownPeer;
  const size_t size_bound = MessageEncoder::SizeBound(message);
  const SendResult checked = Check(admission, message, size_bound);
  if (checked != SendResult::kAccepted) return checked;
  Sending sending = {group, LaneOf(message.type, size_bound)};
  sending.batch = batch;
  return Queue(admission, sending, message, hold, /*on_loop_thread=*/false);
}

}  // namespace hawser
