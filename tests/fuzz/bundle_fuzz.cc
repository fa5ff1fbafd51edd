// Reads arbitrary bytes as the records of a bundle. Each message that is read must agree with its
// head, and survive a round trip through the writer and through the codec for single messages.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "codec/bundle.h"
#include "codec/message_codec.h"

namespace hawser {
namespace {

void CheckRecord(const BundledHead& head, const MessageView& message) {
  HAWSER_CHECK(message.type == head.type && message.term == head.term &&
               message.index == head.index && message.entries.size() == head.entries);
  const std::optional<BundleWriter::Plan> plan = BundleWriter::PlanOf(message);
  HAWSER_CHECK(plan.has_value() && plan->payload_bytes == head.payload_bytes);
  if (plan->record_bytes_max > kBundleBytesMax) return;
  // AddressSanitizer detects a record that exceeds its plan.
  BundleWriter writer(plan->record_bytes_max);
  writer.Add(head.group, message, *plan);
  HAWSER_CHECK(writer.records().size() <= head.record_bytes);
  BundleReader reader;
  HAWSER_CHECK(reader.Read(writer.records()));
  HAWSER_CHECK(reader.group() == head.group && reader.message() == message);
}

void CheckSingleMessage(uint64_t group, const MessageView& message) {
  MessageEncoder encoder;
  std::string bytes(MessageEncoder::SizeBound(message), '\0');
  bytes.resize(encoder.Encode(group, message, bytes.data(), bytes.size()));
  MessageDecoder decoder;
  DecodedMessage decoded;
  HAWSER_CHECK(decoder.Decode(bytes, &decoded) == DecodeError::kNone);
  HAWSER_CHECK(decoded.message == message);
}

}  // namespace
}  // namespace hawser

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  absl::string_view records(reinterpret_cast<const char*>(data), size);
  hawser::BundleReader reader;
  const bool has_heads = hawser::ForEachBundled(records, [&](const hawser::BundledHead& head) {
    const bool is_valid = reader.Read(records);
    records.remove_prefix(head.record_bytes);
    if (!is_valid) return;
    HAWSER_CHECK(reader.group() == head.group);
    hawser::CheckRecord(head, reader.message());
    hawser::CheckSingleMessage(head.group, reader.message());
  });
  HAWSER_CHECK(has_heads == records.empty());
  HAWSER_CHECK(!reader.Read(records));
  return 0;
}
