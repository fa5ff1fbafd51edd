#ifndef HAWSER_CODEC_MSGAPP_V2_H_
#define HAWSER_CODEC_MSGAPP_V2_H_

// The format of etcd's append stream ("msgappv2" in its package rafthttp), byte for byte.
// Benchmarks compare Hawser's codec with this format, and streamdump prints it. The transport does
// not use it.
//
// A stream consists of consecutive frames. Numbers are big-endian u64:
//
//   00                                              link heartbeat
//   01 count, count x (length, Entry), commit       append; the receiver knows the other fields
//   02 length, Message                              complete append
//
// Both ends keep a term and an index, initially 0. Frame 01 is used if the index of a message
// equals the index of the state, and its term and log term both equal the term of the state.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/decode_error.h"
#include "codec/message_view.h"
#include "codec/raftpb_wire.h"

namespace hawser {

enum class MsgAppV2Frame : uint8_t { kLinkHeartbeat = 0, kAppEntries = 1, kMsgApp = 2 };

// The state that both ends of a stream keep.
struct MsgAppV2State {
  uint64_t term = 0;
  uint64_t index = 0;

  // Updates the state after a frame was sent or received.
  void Advance(MsgAppV2Frame frame, const MessageView& message);
};

// Writes messages like an etcd member of version 3.4.
//
// Each connection has its own encoder. A MsgHeartbeat with `from` and `to` 0 is a link heartbeat;
// every other message is written as an append. As in etcd, frame 01 omits ids, context, reject and
// reject_hint, and numbers that are 0 are written. Only vote and responses, which version 3.4 does
// not have, are omitted if they are not set.
class MsgAppV2Encoder {
 public:
  // Returns the type of the frame that Encode(message) would write next.
  MsgAppV2Frame FrameOf(const MessageView& message) const;

  // Returns the size of the frame that Encode(message) would write next.
  size_t Size(const MessageView& message);

  // Writes Size(message) bytes to `out` and returns the end of these bytes.
  char* Encode(const MessageView& message, char* out);

  void Reset() { state_ = MsgAppV2State(); }

  // Returns `message` as version 3.4 writes it: with a snapshot, and with fields whose value is 0.
  // The entries are valid until the next call of a member function.
  MessageView InFull(const MessageView& message);

 private:
  MsgAppV2State state_;
  std::vector<EntryView> entries_;
};

// Reads frames like an etcd member. The messages are views of the input.
//
// Each connection has its own decoder. `local` and `remote` are the members' ids, which frame 01
// omits. Arrays are valid until the next Decode(). Any input is safe.
class MsgAppV2Decoder {
 public:
  struct Frame {
    MsgAppV2Frame kind = MsgAppV2Frame::kLinkHeartbeat;
    MessageView message;
    size_t bytes = 0;
  };

  MsgAppV2Decoder(uint64_t local, uint64_t remote, const RaftpbLimits& limits = RaftpbLimits())
      : local_(local), remote_(remote), limits_(limits), raftpb_(limits) {}
  MsgAppV2Decoder(const MsgAppV2Decoder&) = delete;
  MsgAppV2Decoder& operator=(const MsgAppV2Decoder&) = delete;

  // Decodes the frame at the start of `bytes`. kTruncated means that the frame is incomplete; the
  // state is unchanged. After any other error the state is undefined.
  DecodeError Decode(absl::string_view bytes, Frame* frame);

  void Reset() { state_ = MsgAppV2State(); }

 private:
  DecodeError DecodeAppEntries(absl::string_view bytes, Frame* frame);
  DecodeError DecodeMsgApp(absl::string_view bytes, Frame* frame);

  const uint64_t local_;
  const uint64_t remote_;
  const RaftpbLimits limits_;
  MsgAppV2State state_;
  std::vector<EntryView> entries_;
  RaftpbDecoder raftpb_;
};

}  // namespace hawser

#endif  // HAWSER_CODEC_MSGAPP_V2_H_
