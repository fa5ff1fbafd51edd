// The methods of Node that send batches of messages.

#include <cstddef>
#include <vector>

#include "absl/algorithm/container.h"
#include "transport/memory/checked_hold.h"
#include "transport/node/node.h"

namespace hawser {
namespace {

// The event loop sends one part of a large batch while the next one is copied.
constexpr size_t kBatchPartMessages = 1024;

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
  if (may_enter ? visit.OnLoop() : loop_.OnLoopThread()) {
    for (BatchMessage& each : messages) {
      const auto send = [&](const MessageView& part, Hold hold) {
        return SendHere(each.node, each.group, part, hold);
      };
      each.result = SendByRules(each.node, each.group, each.message, each.hold, send);
    }
    return;
  }
  MessageList batch;
  for (BatchMessage& each : messages) {
    const auto add = [&](const MessageView& part, Hold hold) {
      return AddToBatch(each.node, each.group, part, hold, &batch);
    };
    each.result = SendByRules(each.node, each.group, each.message, each.hold, add);
  }
  if (!batch.empty()) loop_.Submit(batch.front(), batch.back());
}

SendResult Node::AddToBatch(NodeId node, GroupId group, const MessageView& message, Hold hold,
                            MessageList* batch) {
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
