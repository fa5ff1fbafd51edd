#ifndef HAWSER_TRANSPORT_STREAM_FRAME_WRITER_H_
#define HAWSER_TRANSPORT_STREAM_FRAME_WRITER_H_

// FrameWriter encodes messages into a frame.

#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "codec/message_codec.h"
#include "transport/types.h"
#include "transport/wire/frame.h"

namespace hawser {

// Contains the open frame of a lane, to which messages are added, and the state of the codec.
//
// Each lane of a SendStream has one instance. Loop thread only.
class FrameWriter {
 public:
  // The maximum number of messages in a frame. No credit arrives while the application handles a
  // frame: for 1.3 s if it needs 10 ms for each message.
  static constexpr uint16_t kMessagesMax = 128;

  explicit FrameWriter(const CodecLimits& limits) : encoder_(limits) {}

  // Starts a frame in the `capacity` bytes at `frame`.
  void Open(char* frame, size_t capacity) {
    frame_ = frame;
    capacity_ = capacity;
    at_ = frame + kFrameHeaderBytes;
    end_ = frame + capacity;
    encoder_.Mark();
  }
  bool is_open() const { return frame_ != nullptr; }
  // Returns true if a message of `bytes` encoded bytes can be added. False if no frame is open.
  bool HasRoom(size_t bytes) const { return static_cast<size_t>(end_ - at_) >= bytes; }

  // Adds a message, which belongs to the call with the number `call` unless this is 0. Returns
  // false and does nothing if the frame is full.
  bool Add(GroupId group, const MessageView& message, uint64_t call) {
    const auto room = static_cast<size_t>(end_ - at_);
    return Take(call != 0 ? encoder_.EncodeOfCall(group, message, call, at_, room)
                          : encoder_.Encode(group, message, at_, room));
  }
  // Adds a message if MessageEncoder::EncodePredicted can encode it.
  bool AddPredicted(GroupId group, const MessageView& message) {
    return Take(encoder_.EncodePredicted(group, message, at_, static_cast<size_t>(end_ - at_)));
  }

  // The complete frame, except for its header.
  struct Frame {
    char* data;
    size_t capacity;  // As passed to Open.
    size_t bytes;
    uint16_t count;  // The number of messages.
  };
  // Ends the frame. REQUIRES: is_open().
  Frame Close() {
    const Frame frame = {frame_, capacity_, static_cast<size_t>(at_ - frame_), count_};
    Drop();
    return frame;
  }
  // Ends the frame, and calls `take(message)` for each DecodedMessage in it. The encoder must be
  // reset before it is used again. REQUIRES: is_open().
  template <typename Take>
  Frame TakeBack(Take take) {
    MessageDecoder decoder(&encoder_);
    const Frame frame = Close();
    absl::string_view rest(frame.data + kFrameHeaderBytes, frame.bytes - kFrameHeaderBytes);
    DecodedMessage message;
    for (int i = 0; i < frame.count; ++i) {
      HAWSER_CHECK(decoder.Decode(rest, &message) == DecodeError::kNone);
      rest.remove_prefix(message.bytes);
      take(message);
    }
    return frame;
  }
  // Forgets the open frame, if any.
  void Drop() {
    frame_ = at_ = end_ = nullptr;
    count_ = 0;
  }

  MessageEncoder& encoder() { return encoder_; }
  const MessageEncoder& encoder() const { return encoder_; }

 private:
  bool Take(size_t encoded_bytes) {
    if (encoded_bytes == 0) return false;
    at_ += encoded_bytes;
    if (++count_ == kMessagesMax) end_ = at_;
    return true;
  }

  char* frame_ = nullptr;
  char* at_ = nullptr;   // Where the next message begins.
  char* end_ = nullptr;  // The end of the room for messages.
  size_t capacity_ = 0;
  uint16_t count_ = 0;
  MessageEncoder encoder_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_FRAME_WRITER_H_
