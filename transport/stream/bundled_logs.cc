#include "transport/stream/bundled_logs.h"

namespace hawser {

const SlotState* BundledLogs::OnMessage(GroupId group, const MessageView& message) {
  const bool is_response = message.type == MessageType::kAppResp;
  if (!is_response && message.type != MessageType::kApp && !IsHeartbeat(message.type)) {
    return nullptr;
  }
  SlotState* const slot = FindOrAdd(group);
  UpdateSlot(message, slot);
  if (is_response && message.reject) slot->commit = message.reject_hint;
  return slot;
}

ABSL_ATTRIBUTE_NOINLINE void BundledLogs::OnVoteRequest(GroupId group) {
  SlotState* const slot = index_.Lookup(group).state;
  if (slot != nullptr) slot->marks |= SlotState::kAsks;
}

uint64_t BundledLogs::ConfirmedIndex(GroupId group) const {
  const SlotState* const slot = StateOf(group);
  if (slot == nullptr || !slot->has_index()) return 0;
  return slot->rejected() ? slot->commit : slot->index;
}

ABSL_ATTRIBUTE_NOINLINE SlotState* BundledLogs::Add(GroupId group) {
  // Groups come and go. Those that still exist return with their next message.
  if (slots_.size() == kSlotsMax) {
    Clear();
    slots_.NoteMissingGroup();
  }
  const uint32_t number = slots_.size();
  SlotState* const slot = slots_.Open(group);
  index_.Add(group, number);
  return slot;
}

ABSL_ATTRIBUTE_NOINLINE const SlotState* BundledLogs::OnDecodedRecord(absl::string_view record) {
  BundleReader reader;
  if (!reader.Read(record)) return nullptr;
  counters_.Count(reader.message(), /*predicted=*/false, record.size());
  return OnMessage(reader.group(), reader.message());
}

void BundledLogs::Clear() {
  slots_.Clear();
  index_.Clear();
}

}  // namespace hawser
