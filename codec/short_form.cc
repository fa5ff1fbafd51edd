#include "codec/short_form.h"

#include <initializer_list>
#include <limits>

#include "absl/base/attributes.h"

namespace hawser {
namespace {

template <typename Narrow>
bool FitsSigned(uint64_t delta) {
  return static_cast<int64_t>(delta) >= std::numeric_limits<Narrow>::min() &&
         static_cast<int64_t>(delta) <= std::numeric_limits<Narrow>::max();
}

// Adds fields to a ShortPlan. The first field follows the byte of the tag.
class Fields {
 public:
  explicit Fields(ShortPlan* plan) : plan_(plan) {
    plan->fields = 0;
    plan->fields_bytes = 1;
    plan->length_bytes = 0;
    plan->entry_fields_bytes = 0;
  }

  void Add(uint64_t value, unsigned bytes) {
    const uint64_t mask = (uint64_t{1} << (8 * bytes)) - 1;
    plan_->fields |= (value & mask) << (8 * plan_->fields_bytes);
    plan_->fields_bytes = static_cast<uint8_t>(plan_->fields_bytes + bytes);
  }

 private:
  ShortPlan* const plan_;
};

uint8_t TagOf(Form form, bool wide, bool extra) {
  return static_cast<uint8_t>(static_cast<unsigned>(form) | (wide ? kWide : 0) |
                              (extra ? kExtra : 0));
}

bool SameParties(const MessageView& message, const SlotState& slot) {
  return ((message.from ^ slot.from) | (message.to ^ slot.to) | (message.term ^ slot.term) |
          static_cast<uint64_t>(message.zero_fields ^ slot.zero_fields)) == 0;
}

// Returns true if the fields that no short form contains are not set.
bool NothingElse(const MessageView& message) {
  return (message.reject_hint | message.vote | static_cast<uint64_t>(message.reject) |
          message.responses.size() | message.unknown_fields.size()) == 0 &&
         message.snapshot == nullptr;
}

// Chooses the form of an append. Returns false if no short form fits, not even with WIDE.
bool PlanAppendEntries(const MessageView& message, uint64_t delta, const EntryRun& run,
                       ShortPlan* plan) {
  const size_t count = message.entries.size();
  const bool extra = delta == 0;
  const bool narrow_delta = FitsSigned<int8_t>(delta);
  Fields fields(plan);
  if (count <= 1 || run.one_length) {
    const size_t count_field = count <= 2 ? 0 : count - 1;
    const bool wide = !narrow_delta || run.longest > 0xff || count_field > 0xff;
    if (wide && (!FitsSigned<int16_t>(delta) || run.longest > 0xffff || count_field > 0xffff)) {
      return false;
    }
    const unsigned width = wide ? 2 : 1;
    static constexpr Form kByCount[] = {Form::kEmpty, Form::kOne, Form::kTwo};
    plan->tag = TagOf(count <= 2 ? kByCount[count] : Form::kMany, wide, extra);
    fields.Add(delta, extra ? 0 : width);
    if (count > 2) fields.Add(count_field, width);
    if (count > 0) fields.Add(run.longest, width);
    return true;
  }
  if (count <= 5 && narrow_delta && run.longest <= 0xff) {
    plan->tag = TagOf(count < 4 ? Form::kFewTwo : Form::kFewFour, count % 2 != 0, extra);
    fields.Add(delta, extra ? 0 : 1);
    for (const EntryView& entry : message.entries) fields.Add(entry.data.size(), 1);
    return true;
  }
  if (count > kMixedEntriesMax) return false;
  const bool wide = !narrow_delta || run.longest > 0xff;
  if (wide && (!FitsSigned<int16_t>(delta) || run.longest > 0xffff || run.total > 0xffffff)) {
    return false;
  }
  plan->tag = TagOf(Form::kMixed, wide, extra);
  plan->length_bytes = wide ? 2 : 1;
  fields.Add(delta, extra ? 0 : plan->length_bytes);
  fields.Add(count - 1, 1);
  fields.Add(run.total, wide ? 3 : 2);
  return true;
}

// Chooses the form of an append whose entries have unknown fields. Returns false if none fits.
bool PlanEntriesWithFields(const MessageView& message, uint64_t delta, const EntryRun& run,
                           ShortPlan* plan) {
  const size_t count = message.entries.size();
  size_t fields_total = 0;
  for (const EntryView& entry : message.entries) {
    if (entry.unknown_fields.size() > kEntryFieldsBytesMax) return false;
    fields_total += entry.unknown_fields.size();
  }
  const size_t total = run.total + fields_total;
  if (count > kMixedEntriesMax || !FitsSigned<int16_t>(delta) || run.longest > 0xffff ||
      total > 0xffffff) {
    return false;
  }
  const bool extra = delta == 0;
  const bool wide = !FitsSigned<int8_t>(delta) || run.longest > 0xff || total > 0xffff;
  const uint8_t width = wide ? 2 : 1;
  Fields fields(plan);
  fields.Add(delta, extra ? 0 : width);
  if (count == 1) {
    plan->tag = TagOf(Form::kOneWithFields, wide, extra);
    plan->entry_fields_bytes = fields_total;
    fields.Add(run.total, width);
    fields.Add(fields_total, 1);
    return true;
  }
  plan->tag = TagOf(Form::kMixedWithFields, wide, extra);
  plan->length_bytes = width;
  plan->entry_fields_bytes = count + fields_total;
  fields.Add(count - 1, 1);
  fields.Add(total, wide ? 3 : 2);
  return true;
}

bool PlanAppend(const MessageView& message, const SlotState& slot, ShortPlan* plan) {
  if (((message.log_term ^ message.term) | (message.index ^ slot.index)) != 0 ||
      message.context.data() != nullptr) {
    return false;
  }
  const EntryRun run = LookAtEntries(message, slot.entry_zeros);
  if (!run.regular) return false;
  plan->data_bytes = run.total;
  const uint64_t delta = message.commit - slot.commit - slot.last_count;
  if (run.has_fields) return PlanEntriesWithFields(message, delta, run, plan);
  return PlanAppendEntries(message, delta, run, plan);
}

// Chooses the encoding of a response or a heartbeat, which has the signed fields `deltas` and
// possibly a context. Inlining removes the loops.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline bool PlanControl(Form form,
                                                     std::initializer_list<uint64_t> deltas,
                                                     const MessageView& message, ShortPlan* plan) {
  if (message.context.size() > kContextBytesMax || !message.entries.empty() ||
      message.log_term != 0) {
    return false;
  }
  bool wide = false;
  for (const uint64_t delta : deltas) {
    if (!FitsSigned<int16_t>(delta)) return false;
    wide = wide || !FitsSigned<int8_t>(delta);
  }
  const bool context = message.context.data() != nullptr;
  Fields fields(plan);
  plan->data_bytes = 0;
  plan->tag = TagOf(form, wide, context);
  for (const uint64_t delta : deltas) fields.Add(delta, wide ? 2 : 1);
  fields.Add(message.context.size(), context ? 1 : 0);
  return true;
}

}  // namespace

EntryRun LookAtEntries(const MessageView& message, uint8_t entry_zeros) {
  EntryRun run;
  if (message.entries.empty()) {
    run.regular = true;
    return run;
  }
  const size_t first = message.entries[0].data.size();
  uint64_t wrong = 0;
  uint64_t uneven = 0;
  size_t fields = 0;
  uint64_t index = message.index;
  size_t total = 0;
  size_t longest = 0;
  for (const EntryView& entry : message.entries) {
    const size_t size = entry.data.size();
    ++index;
    wrong |= (entry.term ^ message.term) | (entry.index ^ index) |
             static_cast<uint64_t>(static_cast<uint8_t>(entry.type)) |
             static_cast<uint64_t>(entry.zero_fields ^ entry_zeros) |
             static_cast<uint64_t>(entry.data.data() == nullptr);
    uneven |= size ^ first;
    fields |= entry.unknown_fields.size();
    total += size;
    longest = size > longest ? size : longest;
  }
  run.regular = wrong == 0;
  run.has_fields = fields != 0;
  run.one_length = uneven == 0;
  run.total = total;
  run.longest = longest;
  return run;
}

bool PlanShort(const MessageView& message, const SlotState& slot, ShortPlan* plan) {
  if (!SameParties(message, slot) || !NothingElse(message)) return false;
  const uint64_t index = message.index - slot.index;
  const uint64_t commit = message.commit - slot.commit;
  switch (message.type) {
    case MessageType::kApp:
      return PlanAppend(message, slot, plan);
    case MessageType::kAppResp:
      if (message.commit == 0) return PlanControl(Form::kAppendResponse, {index}, message, plan);
      return PlanControl(Form::kAppendResponseWithCommit, {index, commit}, message, plan);
    case MessageType::kHeartbeat:
      return message.index == 0 && PlanControl(Form::kHeartbeat, {commit}, message, plan);
    case MessageType::kHeartbeatResp:
      if (message.index != 0) return false;
      if (message.commit == 0) return PlanControl(Form::kHeartbeatResponse, {}, message, plan);
      return PlanControl(Form::kHeartbeatResponseWithCommit, {commit}, message, plan);
    default:
      return false;
  }
}

}  // namespace hawser
