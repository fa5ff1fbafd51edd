// Tests that messages are encoded into a frame until it is full.

#include "transport/stream/frame_writer.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class FrameWriterTest : public ::testing::Test {
 protected:
  void Open(size_t capacity) { writer_.Open(&memory_[0], capacity); }
  // Adds responses until the frame is full, and returns their number.
  int Fill() {
    int count = 0;
    for (; writer_.Add(1, response_, 0); ++response_.index) ++count;
    return count;
  }

  std::string memory_ = std::string(4096, '\0');
  MessageView response_ = TestMessage(MessageType::kAppResp);
  FrameWriter writer_{CodecLimits()};
};

TEST_F(FrameWriterTest, MessagesFollowHeaderAndAreDecodedInOrder) {
  Open(100);
  const int count = Fill();
  const FrameWriter::Frame frame = writer_.Close();
  EXPECT_FALSE(writer_.is_open());
  EXPECT_EQ(frame.count, count);
  EXPECT_LE(frame.bytes, 100u);
  absl::string_view body(frame.data + kFrameHeaderBytes, frame.bytes - kFrameHeaderBytes);
  MessageDecoder decoder;
  DecodedMessage decoded;
  for (int i = 0; i < count; ++i) {
    ASSERT_EQ(decoder.Decode(body, &decoded), DecodeError::kNone);
    EXPECT_EQ(decoded.message.index, response_.index - static_cast<uint64_t>(count - i));
    body.remove_prefix(decoded.bytes);
  }
  EXPECT_TRUE(body.empty());
}

TEST_F(FrameWriterTest, NumberOfMessagesIsLimited) {
  Open(memory_.size());
  EXPECT_EQ(Fill(), FrameWriter::kMessagesMax);
  EXPECT_FALSE(writer_.HasRoom(1));
}

TEST_F(FrameWriterTest, ClosedFrameHasNoRoom) {
  EXPECT_FALSE(writer_.HasRoom(1));
  EXPECT_EQ(Fill(), 0);
  Open(200);
  EXPECT_TRUE(writer_.HasRoom(200 - kFrameHeaderBytes));
  writer_.Drop();
  EXPECT_FALSE(writer_.HasRoom(1));
  EXPECT_FALSE(writer_.AddPredicted(1, response_));
}

TEST_F(FrameWriterTest, OnlyPredictedMessageIsAddedWithoutCheck) {
  Open(200);
  EXPECT_FALSE(writer_.AddPredicted(1, response_));
  ASSERT_TRUE(writer_.Add(1, response_, 0));
  ++response_.index;
  EXPECT_TRUE(writer_.AddPredicted(1, response_));
  response_.reject = true;
  EXPECT_FALSE(writer_.AddPredicted(1, response_));
  EXPECT_EQ(writer_.Close().count, 2);
}

TEST_F(FrameWriterTest, MessagesAreTakenBackAsTheyWereAdded) {
  // The first frame opens some groups, and the second one uses them and others in turn.
  std::vector<std::unique_ptr<TestAppend>> appends;
  for (int round = 0; round < 2; ++round) {
    Open(memory_.size());
    std::vector<std::pair<GroupId, MessageView>> added;
    for (uint64_t i = 0; i < 60; ++i) {
      const GroupId group = round == 0 ? i % 3 : i / 2 % 5;
      response_.type = i % 4 == 0 ? MessageType::kHeartbeatResp : MessageType::kAppResp;
      response_.index += i % 7;
      appends.push_back(std::make_unique<TestAppend>(100 + i / 6, std::string(1 + i % 40, 'x')));
      added.emplace_back(group, i % 3 == 0 ? response_ : appends.back()->view());
      ASSERT_TRUE(writer_.Add(group, added.back().second, 0));
    }
    if (round == 0) {
      writer_.Close();
      continue;
    }
    size_t taken = 0;
    writer_.TakeBack([&](const DecodedMessage& decoded) {
      ASSERT_LT(taken, added.size());
      EXPECT_EQ(decoded.group, added[taken].first);
      EXPECT_TRUE(decoded.message == added[taken].second) << taken;
      ++taken;
    });
    EXPECT_EQ(taken, added.size());
    EXPECT_FALSE(writer_.is_open());
  }
  // The writer can be used again after a reset.
  writer_.encoder().Reset();
  Open(200);
  EXPECT_TRUE(writer_.Add(1, response_, 0));
}

}  // namespace
}  // namespace hawser
