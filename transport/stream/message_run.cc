#include "transport/stream/message_run.h"

#include <memory>
#include <utility>

namespace hawser {

bool MessageRun::IsMergeable(const MessageView& message) const {
  const bool has_other_fields = message.reject || message.reject_hint != 0 || message.vote != 0 ||
                                message.context.data() != nullptr || message.snapshot != nullptr ||
                                !message.responses.empty() || !message.unknown_fields.empty();
  if (has_other_fields || (message.zero_fields & kCallBit) != 0) return false;
  if (message.type == MessageType::kAppResp) return message.entries.empty();
  if (message.type != MessageType::kApp) return false;
  uint64_t index = message.index;
  for (const EntryView& entry : message.entries) {
    // A Raft can depend on the position of a change of members in its append: C-Raft 0.22 takes the
    // index of the first new entry for that of the change.
    if (entry.type != EntryType::kNormal) return false;
    if (entry.index != ++index) return false;
    if (fields_ == EntryFields::kKnown && !entry.unknown_fields.empty()) return false;
  }
  return true;
}

bool MessageRun::Begin(const DecodedMessage& first) {
  if (!IsMergeable(first.message)) return false;
  merged_ = first;
  merged_.is_single_entry = merged_.is_plain_response = false;
  entries_.clear();
  last_index_ = first.message.index;
  last_term_ = first.message.log_term;
  Add(first.message);
  return true;
}

void MessageRun::ReleaseArrays(KeepArrays keep) {
  if (entries_.empty()) return;
  const auto released = std::make_shared<std::vector<EntryView>>(std::exchange(entries_, {}));
  entries_.reserve(released->size());
  keep(released, released->capacity() * sizeof(EntryView));
}

}  // namespace hawser
