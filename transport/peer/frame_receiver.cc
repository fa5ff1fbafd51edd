#include "transport/peer/frame_receiver.h"

#include <algorithm>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "absl/strings/str_cat.h"
#include "base/fillable_bytes.h"
#include "base/large_blocks.h"
#include "base/log.h"
#include "transport/memory/message_pool.h"
#include "transport/memory/receive_memory.h"

namespace hawser {
namespace {

// Returns a mask with a bit for each message type that is not delivered as a Raft message.
constexpr uint64_t SpecialTypes() {
  uint64_t mask = ~uint64_t{0} << kMessageTypeCount;
  for (int type = 0; type < kMessageTypeCount; ++type) {
    if (IsLocalOnly(static_cast<MessageType>(type))) mask |= uint64_t{1} << type;
  }
  return mask;
}

bool IsSpecial(const MessageView& message) {
  static_assert(kWireTypeCount <= 64, "the mask has a bit for each type");
  constexpr uint64_t kSpecialTypes = SpecialTypes();
  return ((kSpecialTypes >> static_cast<unsigned>(message.type) & 1) |
          (message.zero_fields & kCallBit)) != 0;
}

// Returns true if `message` refers to memory outside of itself.
bool NeedsLease(const MessageView& message, uint64_t payload_bytes) {
  return payload_bytes != 0 || !message.entries.empty() || message.snapshot != nullptr ||
         !message.responses.empty();
}

// Returns true if `message`, the last one of `decoder`, is an append whose entries lie in its
// frame.
bool IsAppendInFrame(const MessageView& message, const MessageDecoder& decoder) {
  return message.type == MessageType::kApp && !message.entries.empty() && !decoder.has_joined();
}

// Returns true if the application can copy a message of `bytes` bytes. In most languages, a failed
// allocation ends the process, and so does a full container, in which the Raft's write to its disk
// must fit as well. The headroom of large blocks covers smaller messages.
bool HasMemoryForCopy(size_t bytes) {
  if (bytes < kCheckedBytesMin) return true;
  if (!CanFillMemory(0, 2 * bytes)) return false;
  if (CanMapMemory(bytes)) return true;
  ReleaseIdleBlocks(/*idle_ns=*/0);
  return CanMapMemory(bytes);
}

// Returns about the largest size up to `bytes` of a message that could be received now, and pass
// HasMemoryForCopy. Reads the free memory only once, because that blocks the loop.
size_t FitMessage(size_t bytes, int mapped_copies) {
  const size_t fillable = bytes < kCheckedBytesMin ? 0 : FillableBytes(3 * bytes);
  const auto fits = [&](size_t size) {
    return (size < kCheckedBytesMin || 3 * size <= fillable) && CanMapMemory(size * mapped_copies);
  };
  while (bytes > ReceiveLimit::kBytesMin && !fits(bytes)) bytes -= bytes / 8;
  return bytes;
}

// Returns a Lease on `buffer`, which can be null.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline Lease LeaseOn(ReceiveBuffer* buffer) {
  return buffer == nullptr ? Lease() : Lease::Borrow(buffer);
}

}  // namespace

FrameReceiver::FrameReceiver(const NodeShared* shared, AdmissionControl* admission,
                             const CodecLimits& limits, std::shared_ptr<LeaseAccount> leases,
                             CallTable* calls)
    : turn_(shared->turn),
      admission_(admission),
      node_(admission->node()),
      message_bytes_max_(limits.message_bytes_max),
      merge_runs_(turn_->options().merge_runs),
      flow_rules_(turn_->options().flow_rules),
      notes_responses_(flow_rules_ && !shared->replicas_keep_flow),
      notes_messages_(notes_responses_ || (flow_rules_ && merge_runs_) ||
                      shared->bundle_handler != nullptr),
      leases_(std::move(leases)),
      handler_(shared->handler),
      bundle_handler_(shared->bundle_handler),
      calls_(calls),
      decoders_{MessageDecoder(limits), MessageDecoder(limits), MessageDecoder(limits)},
      run_(limits),
      limit_(turn_->options().message_bytes_max, &FitMessage),
      budget_(admission->budget()) {}

bool FrameReceiver::has_fragments() const {
  return std::any_of(joiners_.begin(), joiners_.end(),
                     [](const FragmentJoiner& joiner) { return joiner.busy(); });
}

CloseReason FrameReceiver::ExpandWithHistory(absl::string_view body, char* out) {
  if (expander_ == nullptr) expander_ = std::make_unique<ChargedHistory<HistoryExpander>>(budget_);
  const HistoryExpander::Result result = expander_->history.Expand(body, out);
  if (result == HistoryExpander::Result::kExpanded) return CloseReason::kNone;
  return result == HistoryExpander::Result::kNoMemory ? CloseReason::kResourceExhausted
                                                      : CloseReason::kBadMessage;
}

ABSL_ATTRIBUTE_NOINLINE ABSL_ATTRIBUTE_HOT CloseReason
FrameReceiver::Receive(const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer) {
  const CloseReason reason = header.type == FrameType::kData ? ReceiveData(header, body, buffer)
                                                             : ReceiveFragment(header, body);
  if (reason == CloseReason::kNone && buffer->shared()) buffer->ChargeTo(leases_);
  handler_->AfterMessages();
  return reason;
}

ABSL_ATTRIBUTE_NOINLINE void FrameReceiver::NoteMessage(const DecodedMessage& decoded, Lane lane) {
  const GroupId group = decoded.group;
  const MessageView& message = decoded.message;
  BundledLogs& bundled = bundled_[static_cast<int>(lane)];
  if (bundled.active()) bundled.OnMessage(group, message);
  if (message.type != MessageType::kAppResp) {
    if (!flow_rules_ || !merge_runs_) return;
    admission_->WithFlow([&](AppendFlow& flow) { flow.OnReceived(group, message); });
  } else if (notes_responses_) {
    admission_->WithFlow([&](AppendFlow& flow) { flow.OnResponse(group, message); });
  }
}

ABSL_ATTRIBUTE_NOINLINE void FrameReceiver::NoteVoteRequest(GroupId group) {
  bundled_[static_cast<int>(Lane::kUrgent)].OnVoteRequest(group);
  turn_->members().OnVoteRequest(group, node_, turn_->now_ns());
}

bool FrameReceiver::BeginRun() {
  const auto allows = [this](const AppendFlow& flow) {
    return flow.MayBeginRun(decoded_.group, decoded_.message);
  };
  const bool asks = flow_rules_ && decoded_.message.type == MessageType::kApp;
  return (!asks || admission_->WithFlow(allows)) && run_.Begin(decoded_);
}

ABSL_ATTRIBUTE_ALWAYS_INLINE inline CloseReason FrameReceiver::DeliverPlain(
    const DecodedMessage& decoded, Lane lane, Tally originals, ReceiveBuffer* buffer) {
  if (!turn_->BeforeMessage()) return CloseReason::kLocalStop;
  received_.Add(originals);
  if (notes_messages_) NoteMessage(decoded, lane);
  handler_->OnMessage(node_, decoded.group, decoded.message, LeaseOn(buffer));
  return turn_->message_rejected() ? CloseReason::kResourceExhausted : CloseReason::kNone;
}

ABSL_ATTRIBUTE_ALWAYS_INLINE inline CloseReason FrameReceiver::Deliver(DecodedMessage* decoded,
                                                                       Lane lane,
                                                                       ReceiveBuffer* buffer) {
  if (ABSL_PREDICT_FALSE(IsSpecial(decoded->message))) return DeliverSpecial(decoded, lane, buffer);
  if (ABSL_PREDICT_FALSE(AsksForVote(decoded->message.type))) NoteVoteRequest(decoded->group);
  const uint64_t bytes = PayloadBytes(decoded->message);
  return DeliverPlain(*decoded, lane, {1, bytes},
                      NeedsLease(decoded->message, bytes) ? buffer : nullptr);
}

void FrameReceiver::Keep(const std::shared_ptr<const void>& arrays, size_t bytes,
                         ReceiveBuffer* buffer) {
  buffer->Keep(leases_, arrays, bytes);
  leases_->NoteArrays(bytes);
}

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE void FrameReceiver::KeepDecodedArrays(
    const MessageView& message, Lane lane, ReceiveBuffer* buffer) {
  // The application sees only the bytes of Hawser's own types.
  if (static_cast<int>(message.type) >= kMessageTypeCount || !buffer->shared()) return;
  decoders_[static_cast<int>(lane)].ReleaseArrays(
      message, [&](const auto& arrays, size_t bytes) { Keep(arrays, bytes, buffer); });
}

ABSL_ATTRIBUTE_ALWAYS_INLINE inline CloseReason FrameReceiver::DeliverInPlace(
    DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer) {
  const CloseReason reason = Deliver(decoded, lane, buffer);
  if (buffer->TakeLent()) KeepDecodedArrays(decoded->message, lane, buffer);
  return reason;
}

ABSL_ATTRIBUTE_NOINLINE CloseReason FrameReceiver::DeliverOrCopy(DecodedMessage* decoded, Lane lane,
                                                                 ReceiveBuffer* buffer,
                                                                 bool copy_all) {
  const bool copies = copy_all || decoders_[static_cast<int>(lane)].has_joined();
  return copies && NeedsLease(decoded->message, PayloadBytes(decoded->message))
             ? DeliverCopy(*decoded, lane)
             : DeliverInPlace(decoded, lane, buffer);
}

[[gnu::flatten]] ABSL_ATTRIBUTE_HOT CloseReason FrameReceiver::ReceiveData(
    const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer) {
  const int lane = static_cast<int>(header.lane);
  if (joiners_[lane].busy()) return CloseReason::kBadFrame;
  MessageDecoder& decoder = decoders_[lane];
  const bool copy_all = leases_->OverHalf();
  if (merge_runs_ && header.count > 1) return ReceiveRuns(header, body, buffer, copy_all);
  DecodedMessage& decoded = decoded_;
  for (int left = header.count; left > 0; --left) {
    if (decoder.Decode(body, &decoded) != DecodeError::kNone) return CloseReason::kBadMessage;
    body.remove_prefix(decoded.bytes);
    const MessageView& message = decoded.message;
    CloseReason reason;
    const bool is_call = (message.zero_fields & kCallBit) != 0;
    if (decoded.is_plain_response && ABSL_PREDICT_TRUE(!is_call)) {
      reason = DeliverPlain(decoded, header.lane, {1, 0}, /*buffer=*/nullptr);
    } else if (ABSL_PREDICT_TRUE(!copy_all && !is_call &&
                                 (decoded.is_single_entry || IsAppendInFrame(message, decoder)))) {
      const uint64_t bytes =
          decoded.is_single_entry ? message.entries[0].data.size() : PayloadBytes(message);
      reason = DeliverPlain(decoded, header.lane, {1, bytes}, buffer);
      if (ABSL_PREDICT_FALSE(buffer->TakeLent())) KeepDecodedArrays(message, header.lane, buffer);
    } else {
      reason = DeliverOrCopy(&decoded, header.lane, buffer, copy_all);
    }
    if (reason != CloseReason::kNone) return reason;
  }
  return body.empty() ? CloseReason::kNone : CloseReason::kBadMessage;
}

ABSL_ATTRIBUTE_NOINLINE CloseReason FrameReceiver::ReceiveRuns(const FrameHeader& header,
                                                               absl::string_view body,
                                                               ReceiveBuffer* buffer,
                                                               bool copy_all) {
  MessageDecoder& decoder = decoders_[static_cast<int>(header.lane)];
  for (int i = 0; i < header.count; ++i) {
    if (decoder.Decode(body, &decoded_) != DecodeError::kNone) {
      run_.Clear();
      return CloseReason::kBadMessage;
    }
    body.remove_prefix(decoded_.bytes);
    if (!run_.empty() && run_.Continue(decoded_)) continue;
    CloseReason reason = DeliverRun(header.lane, buffer, copy_all);
    if (reason == CloseReason::kNone && !BeginRun()) {
      reason = DeliverOrCopy(&decoded_, header.lane, buffer, copy_all);
    }
    if (reason != CloseReason::kNone) return reason;
  }
  const CloseReason reason = DeliverRun(header.lane, buffer, copy_all);
  return reason != CloseReason::kNone || body.empty() ? reason : CloseReason::kBadMessage;
}

CloseReason FrameReceiver::DeliverRun(Lane lane, ReceiveBuffer* buffer, bool copy_all) {
  if (run_.empty()) return CloseReason::kNone;
  const DecodedMessage& merged = run_.Merged();
  const Tally originals = run_.originals();
  run_.Clear();
  if (merged.message.entries.empty()) {
    return DeliverPlain(merged, lane, originals, /*buffer=*/nullptr);
  }
  if (!copy_all) {
    const CloseReason reason = DeliverPlain(merged, lane, originals, buffer);
    if (buffer->TakeLent() && buffer->shared()) {
      run_.ReleaseArrays([&](const auto& arrays, size_t bytes) { Keep(arrays, bytes, buffer); });
    }
    return reason;
  }
  DecodedMessage copy = merged;
  const Lease block = CopyOut(&copy.message);
  if (block.empty()) return CloseReason::kResourceExhausted;
  messages_copied_ += originals.messages;
  const CloseReason reason = DeliverPlain(copy, lane, originals, block.buffer());
  ChargeCopy(copy.message, block.buffer());
  return reason;
}

ABSL_ATTRIBUTE_NOINLINE CloseReason FrameReceiver::ReceiveFragment(const FrameHeader& header,
                                                                   absl::string_view body) {
  FragmentJoiner& joiner = joiners_[static_cast<int>(header.lane)];
  CloseReason reason = joiner.Add(header, body, message_bytes_max_);
  const bool joined = reason == CloseReason::kNone && joiner.complete();
  if (joined) reason = DeliverJoined(header.lane);
  if (reason != CloseReason::kResourceExhausted) return reason;
  // Memory that is kept for later messages must not count as missing.
  ReleaseIdleBlocks(/*idle_ns=*/0);
  // A message that was joined has failed for lack of a second copy.
  if (limit_.OnNoMemory(joiner.message_bytes(), joined ? 2 : 1, turn_->now_ns())) {
    Log(LogLevel::kWarning,
        absl::StrCat("peer ", turn_->NameOf(node_), ": there is no memory for a message of ",
                     joiner.message_bytes(), " bytes; until there is, the peer may send at most ",
                     limit_.bytes(), " bytes in a message"));
  }
  return reason;
}

CloseReason FrameReceiver::DeliverJoined(Lane lane) {
  MessageDecoder& decoder = decoders_[static_cast<int>(lane)];
  absl::string_view message;
  const Lease block(joiners_[static_cast<int>(lane)].Take(&message));
  if (!HasMemoryForCopy(message.size())) return CloseReason::kResourceExhausted;
  DecodedMessage decoded;
  if (decoder.Decode(message, &decoded) != DecodeError::kNone || decoded.bytes != message.size()) {
    return CloseReason::kBadMessage;
  }
  if (decoder.has_joined()) return DeliverCopy(decoded, lane);
  const CloseReason reason = DeliverInPlace(&decoded, lane, block.buffer());
  if (block.buffer()->shared()) block.buffer()->ChargeTo(leases_);
  return reason;
}

Lease FrameReceiver::CopyOut(MessageView* message) {
  const size_t struct_bytes = StructBytes(*message);
  ReceiveBlock* const block = ReceiveBlock::Make(struct_bytes + PayloadBytes(*message));
  if (block == nullptr) return Lease();
  Lease lease(block);
  CopyContent(block->data(), block->data() + struct_bytes, message);
  return lease;
}

void FrameReceiver::ChargeCopy(const MessageView& message, ReceiveBuffer* block) {
  if (!block->shared()) return;
  block->ChargeTo(leases_);
  leases_->NoteArrays(block->held_bytes() - PayloadBytes(message));
}

CloseReason FrameReceiver::DeliverCopy(const DecodedMessage& decoded, Lane lane) {
  DecodedMessage copy = decoded;
  const Lease block = CopyOut(&copy.message);
  if (block.empty()) return CloseReason::kResourceExhausted;
  ++messages_copied_;
  const CloseReason reason = Deliver(&copy, lane, block.buffer());
  ChargeCopy(copy.message, block.buffer());
  return reason;
}

ABSL_ATTRIBUTE_NOINLINE CloseReason FrameReceiver::DeliverSpecial(DecodedMessage* decoded,
                                                                  Lane lane,
                                                                  ReceiveBuffer* buffer) {
  MessageView* const message = &decoded->message;
  if (IsLocalOnly(message->type)) return CloseReason::kLocalOnlyType;
  if (message->type == kBundleType) return DeliverBundle(*message, lane, buffer);
  const bool numbered = (message->zero_fields & kCallBit) != 0;
  const uint64_t call = numbered ? decoders_[static_cast<int>(lane)].TakeCall(message) : 0;
  if (!turn_->BeforeMessage()) return CloseReason::kLocalStop;
  const uint64_t payload_bytes = PayloadBytes(*message);
  received_.Add(payload_bytes);
  return calls_->OnMessage(*decoded, call, lane,
                           LeaseOn(NeedsLease(*message, payload_bytes) ? buffer : nullptr));
}

}  // namespace hawser
