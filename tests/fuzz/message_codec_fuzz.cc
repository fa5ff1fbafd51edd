// Decodes arbitrary bytes as the messages of a lane. A valid message must be the same after it is
// encoded and decoded again.
//
// Fuzzing builds ignore checksums (codec/message_check.h).

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "codec/message_codec.h"
#include "codec/raftpb_wire.h"

namespace {

hawser::CodecLimits Limits() {
  hawser::CodecLimits limits;
  limits.message_bytes_max = 1 << 20;
  limits.entries_max = 1000;
  limits.groups_max = 4;
  return limits;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  absl::string_view left(reinterpret_cast<const char*>(data), size);
  hawser::MessageDecoder decoder(Limits());
  hawser::MessageEncoder encoder(Limits());
  hawser::MessageDecoder again(Limits());
  while (!left.empty()) {
    hawser::DecodedMessage message;
    if (decoder.Decode(left, &message) != hawser::DecodeError::kNone) {
      return 0;
    }
    uint64_t call = 0;
    if ((message.message.zero_fields & hawser::kCallBit) != 0) {
      call = decoder.TakeCall(&message.message);
    }
    // A faulty peer can send messages that are not encodable, for example with a wrong bit in
    // zero_fields.
    if (hawser::IsEncodable(message.message) && Limits().Allow(message.message)) {
      std::string bytes(hawser::MessageEncoder::SizeBound(message.message), '\0');
      hawser::MessageView view = message.message;
      view.zero_fields |= call != 0 ? hawser::kCallBit : 0;
      bytes.resize(call == 0
                       ? encoder.Encode(message.group, view, &bytes[0], bytes.size())
                       : encoder.EncodeOfCall(message.group, view, call, &bytes[0], bytes.size()));
      hawser::DecodedMessage other;
      HAWSER_CHECK(again.Decode(bytes, &other) == hawser::DecodeError::kNone);
      HAWSER_CHECK(call == 0 || again.TakeCall(&other.message) == call);
      HAWSER_CHECK(message.message == other.message && message.group == other.group);
    }
    left.remove_prefix(message.bytes);
  }
  return 0;
}
