// Tests that FramesReader finds frames no matter how the bytes of a stream are split into reads,
// and that it refuses malformed bytes.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <string>
#include <vector>

#include "transport/link/grpc/stream_buffers.h"
#include "transport/link/grpc/transport.pb.h"

namespace hawser {
namespace {

std::string Prefix(size_t bytes) {
  return {'\0', static_cast<char>(bytes >> 24), static_cast<char>(bytes >> 16),
          static_cast<char>(bytes >> 8), static_cast<char>(bytes)};
}

std::string Message(const std::vector<std::string>& frames) {
  transport::v1::Frames message;
  for (const std::string& frame : frames) message.add_frame(frame);
  const std::string bytes = message.SerializeAsString();
  return Prefix(bytes.size()) + bytes;
}

// Receives bytes like a GrpcConnection: each read appends bytes to the current buffer.
class Receiver {
 public:
  explicit Receiver(size_t first_frame_bytes_max = FramesReader::kMessageBytesMax)
      : reader(first_frame_bytes_max) {}
  ~Receiver() {
    if (buffer_ != nullptr) buffer_->Unref();
  }

  // Receives `data` after `gap` bytes that do not belong to the stream.
  void Add(absl::string_view data, size_t gap = 0) {
    if (buffer_ == nullptr || buffer_->room() < std::max(reader.missing(), data.size() + gap)) {
      ReadBuffer* const next =
          memory_.Take(reader.part_bytes() + reader.missing() + data.size() + gap);
      if (reader.missing() > 0) reader.MovePartTo(next);
      if (buffer_ != nullptr) buffer_->Unref();
      buffer_ = next;
    }
    buffer_->used += gap;
    data.copy(buffer_->end(), data.size());
    absl::string_view bytes(buffer_->end(), data.size());
    buffer_->used += data.size();
    ReceiveBuffer* holder;
    absl::string_view frame;
    while (reader.Next(buffer_, &bytes, &holder, &frame)) {
      frames.emplace_back(frame);
      copied += holder != buffer_;
    }
  }

  FramesReader reader;
  std::vector<std::string> frames;
  int copied = 0;

 private:
  ReceiveMemory memory_;
  ReadBuffer* buffer_ = nullptr;
};

TEST(FramesReaderTest, FramesOfAllSizesAreRead) {
  for (const size_t bytes : {0, 1, 16, 127, 128, 16383, 16384, 300000}) {
    const std::vector<std::string> frames = {std::string(bytes, 'a'), "b", std::string(bytes, 'c')};
    Receiver receiver;
    receiver.Add(Message(frames) + Message({"d"}));
    EXPECT_EQ(receiver.reader.error(), nullptr);
    ASSERT_EQ(receiver.frames.size(), 4u);
    EXPECT_EQ(receiver.frames[2], frames[2]);
    EXPECT_EQ(receiver.frames[3], "d");
    EXPECT_EQ(receiver.copied, 0);
  }
}

TEST(FramesReaderTest, FrameWithContiguousBytesIsNotCopied) {
  const std::vector<std::string> frames = {std::string(300, 'a'), "b", std::string(20000, 'c')};
  const std::string message = Message(frames);
  for (const size_t bytes : {1, 2, 3, 7, 299, 300, 303, 304, 306, 1000, 20000}) {
    Receiver receiver;
    for (size_t at = 0; at < message.size(); at += bytes) receiver.Add(message.substr(at, bytes));
    EXPECT_EQ(receiver.frames, frames) << bytes;
    EXPECT_EQ(receiver.copied, 0) << bytes;
  }
}

TEST(FramesReaderTest, ReadsEndShortlyAfterLargeFrames) {
  const std::string message = Message({std::string(65536 + 24, 'a')});
  std::string stream;
  for (int i = 0; i < 30; ++i) stream += message;
  Receiver receiver;
  receiver.Add(message);
  int reads = 0;
  for (size_t at = 0; at < stream.size(); ++reads) {
    const size_t room = ReadBuffer::kBytes - receiver.reader.part_bytes();
    const size_t bytes = receiver.reader.BytesToRead(room);
    receiver.Add(absl::string_view(stream).substr(at, bytes));
    at += bytes;
    ASSERT_LE(receiver.reader.part_bytes(), 2048u) << "these bytes are copied to the next buffer";
  }
  EXPECT_EQ(receiver.frames.size(), 31u);
  EXPECT_EQ(reads, 10);
}

TEST(FramesReaderTest, FrameWithGapsIsCopied) {
  const std::vector<std::string> frames = {std::string(5000, 'a'), std::string(5000, 'b')};
  const std::string message = Message(frames);
  Receiver receiver;
  for (size_t at = 0; at < message.size(); at += 3000) receiver.Add(message.substr(at, 3000), 9);
  EXPECT_EQ(receiver.frames, frames);
  EXPECT_EQ(receiver.copied, 2);
}

TEST(FramesReaderTest, FrameThatOutgrowsItsBufferIsMovedToNextBuffer) {
  const std::vector<std::string> frames(20, std::string(100000, 'f'));
  Receiver receiver;
  for (const std::string& frame : frames) {
    const std::string message = Message({frame});
    receiver.Add(message.substr(0, 40000));
    receiver.Add(message.substr(40000));
  }
  EXPECT_EQ(receiver.frames, frames);
  EXPECT_EQ(receiver.copied, 0);
}

TEST(FramesReaderTest, OnlyFirstFrameIsLimited) {
  Receiver receiver(/*first_frame_bytes_max=*/4096);
  receiver.Add(Message({std::string(4096, 'a'), std::string(4097, 'b')}));
  EXPECT_EQ(receiver.reader.error(), nullptr);
  EXPECT_EQ(receiver.frames.size(), 2u);
  Receiver refusing(/*first_frame_bytes_max=*/4096);
  // The length is enough to refuse the frame.
  refusing.Add(Message({std::string(4097, 'a')}).substr(0, 20));
  EXPECT_NE(refusing.reader.error(), nullptr);
}

TEST(FramesReaderTest, MalformedBytesAreRefused) {
  const std::string good = Message({"frame"});
  std::string compressed = good;
  compressed[0] = 1;
  std::string other_field = good;
  other_field[5] = '\x12';
  std::string other_type = good;
  other_type[5] = '\x08';
  const std::string cases[] = {
      compressed,
      other_field,
      other_type,
      Prefix(0),
      Prefix(FramesReader::kMessageBytesMax + 1),
      Prefix(2) + "\x0a\x7f",
      Prefix(1) + "\x0a",
      Prefix(2) + "\x0a\x80",
      Prefix(20) + "\x0a\xff\xff\xff\xff\x7f",
      Prefix(20) + "\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
  };
  for (const std::string& bytes : cases) {
    for (const size_t count : {size_t{1}, bytes.size()}) {
      Receiver receiver;
      for (size_t at = 0; at < bytes.size(); at += count) receiver.Add(bytes.substr(at, count));
      EXPECT_NE(receiver.reader.error(), nullptr) << testing::PrintToString(bytes);
      EXPECT_TRUE(receiver.frames.empty());
      receiver.Add(good);
      EXPECT_TRUE(receiver.frames.empty()) << "a frame was read after an error";
    }
  }
}

}  // namespace
}  // namespace hawser
