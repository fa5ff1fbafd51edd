#ifndef HAWSER_CODEC_BUNDLE_H_
#define HAWSER_CODEC_BUNDLE_H_

// A bundle has the messages of many groups to one node (docs/reference/codec_format.md, "Bundles").
//
// Each message is a record that is complete in itself. So any thread can write or read it, and a
// loss resets no state. The head of a record has all that the event loop needs.

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "codec/varint.h"

namespace hawser {

// With the head of a queued message, this fills a block of 32 KiB.
inline constexpr size_t kBundleBytesMax = 32400;
inline constexpr size_t kBundledEntriesMax = 64;

// The bits of a record's flags, which say which fields it has.
namespace bundle_flags {
inline constexpr uint8_t kPayload = 1 << 0;
inline constexpr uint8_t kLogTerm = 1 << 1;
inline constexpr uint8_t kCommit = 1 << 2;
inline constexpr uint8_t kRejection = 1 << 3;
inline constexpr uint8_t kContext = 1 << 4;
inline constexpr uint8_t kUnknownFields = 1 << 5;
inline constexpr uint8_t kEntryDetails = 1 << 6;
}  // namespace bundle_flags

// What the records of a bundle add up to.
struct BundleTotals {
  uint64_t messages = 0;
  uint64_t entries = 0;
  uint64_t payload_bytes = 0;
};

// Returns the message of kBundleType in which `records` travel. It refers to `entry`.
MessageView BundleMessage(absl::string_view records, const BundleTotals& totals, EntryView* entry);

// Return the parts of a result of BundleMessage.
inline absl::string_view RecordsOf(const MessageView& bundle) { return bundle.entries[0].data; }
inline BundleTotals TotalsOf(const MessageView& bundle) {
  return {bundle.index, bundle.term, bundle.commit};
}

// The head of a record.
struct BundledHead {
  absl::string_view bytes() const { return {record, record_bytes}; }

  const char* record = nullptr;
  uint64_t group = 0;
  uint64_t term = 0;
  uint64_t index = 0;
  uint16_t record_bytes = 0;
  uint16_t payload_bytes = 0;
  uint8_t entries = 0;
  MessageType type = MessageType::kHup;
  uint8_t flags = 0;
  uint8_t head_bytes = 0;
};

// Returns true for the types that a record can have.
constexpr bool IsBundledType(MessageType type) {
  return static_cast<int>(type) < kMessageTypeCount && !IsLocalOnly(type) &&
         type != MessageType::kSnap;
}

// The size, the type, the flags and five numbers.
inline constexpr size_t kBundledHeadBytesMax = 4 + 5 * kVarintBytesMax;

// Reads a varint and moves `*in` behind it. Clears `*is_valid` if it has more than 64 bits.
// REQUIRES: kVarintBytesMax bytes can be read.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline uint64_t TakePaddedVarint(const char** in, bool* is_valid) {
  const char* const begin = *in;
  uint64_t value = static_cast<uint8_t>(*(*in)++);
  if (value < 0x80) return value;
#pragma GCC unroll 3
  for (int i = 1; i < 4; ++i) {
    const uint64_t byte = static_cast<uint8_t>(*(*in)++);
    value += (byte - 1) << (7 * i);  // Also clears the high bit of the previous byte.
    if (byte < 0x80) return value;
  }
  uint64_t long_value = 0;
  const char* const end = ReadVarint(begin, begin + kVarintBytesMax, &long_value);
  *is_valid = *is_valid && end != nullptr;
  if (end != nullptr) *in = end;
  return long_value;
}

// Reads the head of the record at the start of `records`. Returns where its body begins, or nullptr
// if the head is malformed.
ABSL_ATTRIBUTE_ALWAYS_INLINE inline const char* ReadBundledHead(absl::string_view records,
                                                                BundledHead* head) {
  // Only the last records of a bundle need a copy, and no number needs a check of its end.
  std::array<char, kBundledHeadBytesMax> padded;
  const char* begin = records.data();
  if (ABSL_PREDICT_FALSE(records.size() < padded.size())) {
    padded.fill(0);
    records.copy(padded.data(), records.size());
    begin = padded.data();
  }
  BundledHead read;
  read.record = records.data();
  std::memcpy(&read.record_bytes, begin, sizeof(read.record_bytes));
  read.type = static_cast<MessageType>(begin[2]);
  read.flags = static_cast<uint8_t>(begin[3]);
  const char* in = begin + 4;
  bool is_valid = true;
  read.group = TakePaddedVarint(&in, &is_valid);
  read.term = TakePaddedVarint(&in, &is_valid);
  read.index = TakePaddedVarint(&in, &is_valid);
  if ((read.flags & bundle_flags::kPayload) != 0) {
    const uint64_t entries = TakePaddedVarint(&in, &is_valid);
    const uint64_t payload_bytes = TakePaddedVarint(&in, &is_valid);
    if (entries > kBundledEntriesMax || payload_bytes > read.record_bytes) return nullptr;
    read.entries = static_cast<uint8_t>(entries);
    read.payload_bytes = static_cast<uint16_t>(payload_bytes);
  }
  read.head_bytes = static_cast<uint8_t>(in - begin);
  *head = read;
  is_valid =
      is_valid && read.head_bytes <= read.record_bytes && read.record_bytes <= records.size();
  return is_valid && IsBundledType(read.type) ? read.record + read.head_bytes : nullptr;
}

// Calls `visit(head)` for each record. Stops at a malformed head, and then returns false.
template <typename Visit>
ABSL_ATTRIBUTE_ALWAYS_INLINE inline bool ForEachBundled(absl::string_view records, Visit visit) {
  while (!records.empty()) {
    BundledHead head;
    if (ReadBundledHead(records, &head) == nullptr) return false;
    records.remove_prefix(head.record_bytes);
    visit(head);
  }
  return true;
}

// Decodes records. Any input is safe, and no memory is allocated. Not thread-safe.
class BundleReader {
 public:
  // Decodes the record at the start of `records`. Returns false if it is malformed.
  bool Read(absl::string_view records);
  // Like Read, for a record whose head ReadBundledHead has accepted.
  bool ReadBody(const BundledHead& head);

  // Return the last record. The message is valid until the next call of Read, and its byte strings
  // point into the input.
  uint64_t group() const { return group_; }
  const MessageView& message() const { return message_; }

 private:
  uint64_t group_ = 0;
  MessageView message_;
  std::array<EntryView, kBundledEntriesMax> entries_;
};

// Collects the records of one bundle. Allocates its memory for the first one. Not thread-safe.
class BundleWriter {
 public:
  // What Add needs to know about a message.
  struct Plan {
    uint8_t flags = 0;
    size_t payload_bytes = 0;
    size_t record_bytes_max = 0;
  };

  // REQUIRES: bytes_max <= kBundleBytesMax.
  explicit BundleWriter(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Returns nothing if no record can represent `message`, or if that is not encodable.
  static std::optional<Plan> PlanOf(const MessageView& message);

  size_t bytes_max() const { return bytes_max_; }
  bool HasRoom(const Plan& plan) const { return plan.record_bytes_max <= bytes_max_ - bytes_; }
  // REQUIRES: `plan` is that of `message`, and HasRoom(plan).
  void Add(uint64_t group, const MessageView& message, const Plan& plan);

  bool empty() const { return bytes_ == 0; }
  absl::string_view records() const { return {memory_.get(), bytes_}; }
  const BundleTotals& totals() const { return totals_; }
  void Clear() {
    bytes_ = 0;
    totals_ = {};
  }

 private:
  size_t bytes_max_;
  std::unique_ptr<char[]> memory_;
  size_t bytes_ = 0;
  BundleTotals totals_;
};

}  // namespace hawser

#endif  // HAWSER_CODEC_BUNDLE_H_
