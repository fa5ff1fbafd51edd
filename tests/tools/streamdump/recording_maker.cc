#include "tests/tools/streamdump/recording_maker.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/support/raw_frames.h"
#include "transport/link/recording/link_recorder.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

constexpr uint64_t kGroups = 3;
constexpr size_t kPayloadBytesMax = 200;
constexpr size_t kPieceBytes = 50;

std::string RaftpbOf(const MessageView& message) {
  std::string bytes(RaftpbSize(message), '\0');
  WriteRaftpb(message, &bytes[0]);
  return bytes;
}

}  // namespace

SampleMessage::SampleMessage(uint64_t group, std::string raftpb)
    : group_(group), raftpb_(std::move(raftpb)) {
  EXPECT_EQ(decoder_.Decode(raftpb_, &view_), DecodeError::kNone);
}

RecordingMaker::RecordingMaker(uint64_t seed, bool checksums)
    : checksums_(checksums), maker_(seed), file_(kRecordingMagic) {
  payload_.resize(file_.size());
}

void RecordingMaker::Frame(FrameHeader header, const Bytes& body) {
  header.sequence = IsSequenced(header.type) ? ++sequence_ : sequence_;
  header.ack = 7;
  header.credit = 512;
  std::string frame = RawFrameBytes(header, body.bytes);
  const bool has_checksum = checksums_ && header.type != FrameType::kHello;
  if (header.type == FrameType::kHello) seed_ = ChecksumSeed(frame);
  if (has_checksum) {
    const size_t bytes = frame.size();
    frame.resize(bytes + kChecksumBytes);
    WriteChecksum(seed_, &frame[0], bytes);
  }
  char head[kRecordHeadBytes];
  EncodeRecordHead(frame.size(), head);
  absl::StrAppend(&file_, absl::string_view(head, sizeof(head)), frame);
  payload_.resize(payload_.size() + kRecordHeadBytes + kFrameHeaderBytes);
  payload_ += body.payload;
  payload_.resize(file_.size());
}

void RecordingMaker::Control(FrameType type, absl::string_view body) {
  FrameHeader header;
  header.type = type;
  Frame(header, {std::string(body), std::string(body.size(), '\0')});
}

void RecordingMaker::Open() {
  Hello hello = RawHello(1, 2, 0x1234);
  hello.features |= checksums_ ? kFeatureChecksum : 0;
  Control(FrameType::kHello, EncodeHello(hello));
  Control(FrameType::kFence, FenceBody(0, 0, 1));
}

void RecordingMaker::StartEpoch() {
  Control(FrameType::kStart, StartBody(++epoch_, 1));
  for (MessageEncoder& encoder : encoders_) encoder.Reset();
}

RecordingMaker::Bytes RecordingMaker::Encode(Lane lane, uint64_t group,
                                             const MessageView& message) {
  MessageEncoder& encoder = encoders_[static_cast<size_t>(lane)];
  if (maker_.OneIn(10)) {
    std::string whole(MessageEncoder::SizeBound(message), '\0');
    whole.resize(encoder.EncodeWhole(group, message, &whole[0], whole.size()));
    // A checksum protects the payload of a whole message.
    return {whole, std::string(whole.size(), '\0')};
  }
  const std::string bytes = Encoded(group, message, &encoder);
  const size_t payload = PayloadBytes(message);
  return {bytes,
          absl::StrCat(std::string(bytes.size() - payload, '\0'), std::string(payload, '\1'))};
}

MessageView RecordingMaker::Small(Lane lane, uint64_t group) {
  for (;;) {
    const MessageView message = maker_.Follow(group);
    if (PayloadBytes(message) <= kPayloadBytesMax &&
        (lane == Lane::kBulk || message.snapshot == nullptr)) {
      return message;
    }
  }
}

void RecordingMaker::Data(Lane lane, int count) {
  FrameHeader header;
  header.type = FrameType::kData;
  header.lane = lane;
  header.count = static_cast<uint16_t>(count);
  Bytes body;
  for (int at = 0; at < count; ++at) {
    const uint64_t group = maker_.Below(kGroups);
    const MessageView message = Small(lane, group);
    const Bytes bytes = Encode(lane, group, message);
    body.bytes += bytes.bytes;
    body.payload += bytes.payload;
    messages_.emplace_back(group, RaftpbOf(message));
  }
  Frame(header, body);
}

void RecordingMaker::Pieces(bool last) {
  const MessageView message = maker_.Append(1, 3, kPieceBytes);
  Bytes bytes = Encode(Lane::kAppend, 1, message);
  // Changes of an incomplete message are not visible.
  if (!last) bytes.payload.assign(bytes.bytes.size(), '\0');
  const std::string raftpb = RaftpbOf(message);
  FrameHeader header;
  header.type = FrameType::kFragment;
  header.lane = Lane::kAppend;
  for (size_t at = 0; at < bytes.bytes.size(); at += kPieceBytes, ++header.count) {
    header.first = at == 0;
    header.last = at + kPieceBytes >= bytes.bytes.size();
    if (header.last && !last) return;
    Bytes piece;
    if (header.first) {
      piece.bytes.resize(sizeof(uint32_t));
      StoreLittle<uint32_t>(static_cast<uint32_t>(bytes.bytes.size()), &piece.bytes[0]);
      piece.payload.resize(sizeof(uint32_t));
    }
    piece.bytes += bytes.bytes.substr(at, kPieceBytes);
    piece.payload += bytes.payload.substr(at, kPieceBytes);
    Frame(header, piece);
    if (header.first) Data(Lane::kUrgent, 1);
  }
  messages_.emplace_back(1, raftpb);
}

void RecordingMaker::OwnMessage(Lane lane, const MessageView& message, size_t piece_bytes) {
  const std::string bytes = Encoded(0, message, &encoders_[static_cast<size_t>(lane)]);
  FrameHeader header;
  header.lane = lane;
  if (piece_bytes == 0) {
    header.type = FrameType::kData;
    header.count = 1;
    return Frame(header, {bytes, ""});
  }
  header.type = FrameType::kFragment;
  for (size_t at = 0; at < bytes.size(); at += piece_bytes, ++header.count) {
    header.first = at == 0;
    header.last = at + piece_bytes >= bytes.size();
    std::string piece(header.first ? sizeof(uint32_t) : 0, '\0');
    if (header.first) StoreLittle<uint32_t>(static_cast<uint32_t>(bytes.size()), &piece[0]);
    Frame(header, {piece + bytes.substr(at, piece_bytes), ""});
  }
}

void RecordingMaker::MakeAll() {
  Open();
  StartEpoch();
  Data(Lane::kAppend, 4);
  Control(FrameType::kPing, "12345678");
  Data(Lane::kUrgent, 2);
  Pieces(true);
  Data(Lane::kBulk, 1);
  Data(Lane::kAppend, 3);
  Control(FrameType::kAck, "");
  // The epoch ends within a message. The next epoch does not continue it.
  Pieces(false);
  Control(FrameType::kFence, FenceBody(0, 0, 2));
  StartEpoch();
  Data(Lane::kAppend, 2);
  Pieces(true);
  Control(FrameType::kSwitch, absl::string_view("\3\0\0\0", 4));
  epoch_ = 3;
  Control(FrameType::kPong, "87654321");
  StartEpoch();
  Data(Lane::kUrgent, 2);
  Control(FrameType::kGoaway, EncodeGoaway(CloseReason::kPeerStop, "stopping"));
}

}  // namespace hawser
