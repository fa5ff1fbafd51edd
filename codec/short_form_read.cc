#include "codec/short_form_read.h"

namespace hawser {
namespace {

// Reads the lengths after the checksum, which must add up to `total`.
DecodeError ReadMixedLengths(Form form, uint64_t total, absl::string_view behind,
                             AppendShape* shape) {
  const size_t data_lengths_bytes = shape->count * shape->width;
  shape->lengths_bytes = data_lengths_bytes + (HasEntryFields(form) ? shape->count : 0);
  if (behind.size() < shape->lengths_bytes) return DecodeError::kTruncated;
  shape->lengths = behind.data();
  uint64_t sum = 0;
  for (size_t at = 0; at < shape->count; ++at) sum += shape->LengthOf(at);
  shape->total = sum;
  if (HasEntryFields(form)) {
    shape->field_lengths = behind.data() + data_lengths_bytes;
    for (size_t at = 0; at < shape->count; ++at) {
      shape->fields_total += static_cast<uint8_t>(shape->field_lengths[at]);
    }
  }
  return sum + shape->fields_total == total ? DecodeError::kNone : DecodeError::kBadCheck;
}

}  // namespace

DecodeError ReadAppendShape(uint8_t tag, uint64_t fields, absl::string_view behind,
                            AppendShape* shape) {
  const Form form = FormOf(tag);
  const bool few = form == Form::kFewTwo || form == Form::kFewFour;
  const bool wide = (tag & kWide) != 0;
  const unsigned width = wide && !few ? 2 : 1;
  FieldCursor cursor(fields);
  shape->commit_delta = (tag & kExtra) != 0 ? 0 : cursor.Signed(width);
  switch (form) {
    case Form::kEmpty:
      return DecodeError::kNone;
    case Form::kOne:
      shape->count = 1;
      break;
    case Form::kTwo:
      shape->count = 2;
      break;
    case Form::kMany:
      shape->count = 1 + static_cast<size_t>(cursor.Unsigned(width));
      break;
    case Form::kOneWithFields:
      shape->count = 1;
      shape->total = shape->one_length = static_cast<size_t>(cursor.Unsigned(width));
      shape->fields_total = static_cast<size_t>(cursor.Unsigned(1));
      shape->few[0] = static_cast<char>(shape->fields_total);
      shape->field_lengths = shape->few;
      return DecodeError::kNone;
    case Form::kMixed:
    case Form::kMixedWithFields:
      shape->count = 1 + static_cast<size_t>(cursor.Unsigned(1));
      shape->width = width;
      return ReadMixedLengths(form, cursor.Unsigned(wide ? 3 : 2), behind, shape);
    default:
      shape->count = (form == Form::kFewTwo ? 2 : 4) + (wide ? 1 : 0);
      for (size_t at = 0; at < shape->count; ++at) {
        const uint64_t length = cursor.Unsigned(1);
        shape->few[at] = static_cast<char>(length);
        shape->total += length;
      }
      shape->lengths = shape->few;
      return DecodeError::kNone;
  }
  shape->one_length = static_cast<size_t>(cursor.Unsigned(width));
  shape->total = uint64_t{shape->count} * shape->one_length;
  return DecodeError::kNone;
}

}  // namespace hawser
