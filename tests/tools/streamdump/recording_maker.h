#ifndef HAWSER_TESTS_TOOLS_STREAMDUMP_RECORDING_MAKER_H_
#define HAWSER_TESTS_TOOLS_STREAMDUMP_RECORDING_MAKER_H_

// Makes recordings of one direction of a link for tests.

#include <array>
#include <cstdint>
#include <deque>
#include <string>

#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "codec/message_view.h"
#include "codec/raftpb_wire.h"
#include "tests/codec/message_maker.h"
#include "transport/lane.h"
#include "transport/wire/frame.h"

namespace hawser {

// A message of a group, which owns the bytes that its view refers to.
class SampleMessage {
 public:
  // `raftpb` is the encoded message.
  SampleMessage(uint64_t group, std::string raftpb);

  uint64_t group() const { return group_; }
  const MessageView& view() const { return view_; }

 private:
  const uint64_t group_;
  const std::string raftpb_;
  RaftpbDecoder decoder_;
  MessageView view_;
};

// Appends frames to a recording and keeps the messages in the order in which they are complete. The
// same seed gives the same recording.
class RecordingMaker {
 public:
  RecordingMaker(uint64_t seed, bool checksums);

  // Appends frames of all types, with messages of several groups and lanes. Some messages are in
  // fragments, with other messages between them, and one message is incomplete when its epoch ends.
  void MakeAll();

  // Appends HELLO and FENCE.
  void Open();
  void StartEpoch();
  // Appends a frame with `count` messages.
  void Data(Lane lane, int count);
  // Appends a message in fragments, with an urgent message after the first one. If `last` is false,
  // leaves out the last fragment.
  void Pieces(bool last);
  // Appends a message of one of Hawser's own types, which messages() does not list. It is sent in
  // fragments of `piece_bytes` bytes, unless that is 0.
  void OwnMessage(Lane lane, const MessageView& message, size_t piece_bytes);
  void Control(FrameType type, absl::string_view body);

  const std::string& file() const { return file_; }
  const std::deque<SampleMessage>& messages() const { return messages_; }
  // Returns true if the byte at `at` is entry or snapshot data that no checksum protects.
  bool IsPayload(size_t at) const { return payload_[at] != 0; }

 private:
  // Encoded messages. Each byte of `payload` is 1 if IsPayload is true for this byte.
  struct Bytes {
    std::string bytes;
    std::string payload;
  };

  void Frame(FrameHeader header, const Bytes& body);
  Bytes Encode(Lane lane, uint64_t group, const MessageView& message);
  MessageView Small(Lane lane, uint64_t group);

  const bool checksums_;
  MessageMaker maker_;
  std::array<MessageEncoder, kLaneCount> encoders_;
  std::string file_;
  std::string payload_;
  std::deque<SampleMessage> messages_;
  uint32_t seed_ = 0;
  uint32_t sequence_ = 0;
  uint32_t epoch_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TOOLS_STREAMDUMP_RECORDING_MAKER_H_
