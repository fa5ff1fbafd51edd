#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_BYTES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_BYTES_H_

// Selects fields of a serialized protobuf message, without protobuf's headers.

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/string_view.h"

namespace hawser::raft_network_internal {

// Removes a varint from the front of `bytes`. Returns nothing if it is incomplete.
inline std::optional<uint64_t> TakeVarint(absl::string_view* bytes) {
  uint64_t number = 0;
  for (int shift = 0; shift < 64 && !bytes->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    number |= uint64_t{byte & 0x7fu} << shift;
    if (byte <= 0x7f) return number;
  }
  return std::nullopt;
}

inline void AppendVarint(uint64_t number, std::string* bytes) {
  for (; number > 0x7f; number >>= 7) bytes->push_back(static_cast<char>(number | 0x80));
  bytes->push_back(static_cast<char>(number));
}

// Appends a field that has a length to `bytes`, unless `value` is empty.
inline void AppendField(uint64_t tag, absl::string_view value, std::string* bytes) {
  if (value.empty()) return;
  AppendVarint(tag, bytes);
  AppendVarint(value.size(), bytes);
  bytes->append(value.data(), value.size());
}

// Removes a field from the front of `bytes`, and returns its number. Returns nothing at the end,
// and for a group or a malformed field.
inline std::optional<uint64_t> TakeField(absl::string_view* bytes) {
  enum WireType : uint64_t { kVarint = 0, kFixed64 = 1, kLength = 2, kFixed32 = 5 };
  absl::string_view rest = *bytes;
  const std::optional<uint64_t> tag = TakeVarint(&rest);
  if (!tag.has_value()) return std::nullopt;
  std::optional<uint64_t> size;
  if (*tag % 8 == kVarint && TakeVarint(&rest).has_value()) size = 0;
  if (*tag % 8 == kFixed64) size = 8;
  if (*tag % 8 == kLength) size = TakeVarint(&rest);
  if (*tag % 8 == kFixed32) size = 4;
  if (!size.has_value() || *size > rest.size()) return std::nullopt;
  *bytes = rest.substr(*size);
  return *tag / 8;
}

// Returns `fields` without those whose numbers occur in `others`. Keeps what it cannot read.
inline std::string WithoutFieldsOf(absl::string_view others, absl::string_view fields) {
  std::set<uint64_t> numbers;
  while (const std::optional<uint64_t> number = TakeField(&others)) numbers.insert(*number);
  std::string kept;
  for (absl::string_view before = fields; const std::optional<uint64_t> number = TakeField(&fields);
       before = fields) {
    if (numbers.count(*number) == 0) kept.append(before.data(), before.size() - fields.size());
  }
  return kept.append(fields.data(), fields.size());
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PROTOBUF_BYTES_H_
