// Tests what the codec carries from one message to the next, and records that it must reject.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "codec/message_check.h"
#include "codec/message_codec.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"

namespace hawser {
namespace {

// One lane whose receiver uses the same DecodedMessage for all messages, as the transport does.
// Each group has other members, and the entries of even groups are like those of etcd 3.6.
class CodecStateTest : public testing::Test {
 protected:
  MessageView Message(uint64_t group, MessageType type) const {
    MessageView message;
    message.type = type;
    message.to = 10 + group;
    message.from = 20 + group;
    message.term = 30 + group;
    return message;
  }
  // Returns the next append of `group`, which is valid until the next call.
  MessageView Append(uint64_t group, size_t count, size_t bytes = 16) {
    MessageView message = Message(group, MessageType::kApp);
    message.log_term = message.term;
    message.index = message.commit = last_[group];
    entries_.assign(count, EntryView());
    for (EntryView& entry : entries_) {
      entry.term = message.term;
      entry.index = ++last_[group];
      entry.zero_fields = group % 2 == 0 ? 1 << 1 : 0;
      entry.data = absl::string_view(data_).substr(0, bytes);
    }
    message.entries = entries_;
    return message;
  }
  MessageView Response(uint64_t group) const {
    MessageView message = Message(group, MessageType::kAppResp);
    message.index = last_[group];
    return message;
  }

  void ExpectDecoded(MessageDecoder* decoder, std::string bytes, uint64_t group,
                     const MessageView& message) {
    input_ = std::move(bytes);
    ASSERT_EQ(decoder->Decode(input_, &decoded_), DecodeError::kNone);
    EXPECT_EQ(decoded_.group, group);
    EXPECT_TRUE(decoded_.message == message) << "group " << group << ", index " << message.index;
  }
  // Returns the encoded size.
  size_t Send(uint64_t group, const MessageView& message) {
    ExpectDecoded(&decoder_, Encoded(group, message, &encoder_), group, message);
    return input_.size();
  }
  void ExpectCounted(MessageType type, uint64_t predicted, uint64_t missed, uint64_t bytes) const {
    for (const CodecCounters* counters : {&encoder_.counters(), &decoder_.counters()}) {
      const CodecCounters::Kind& kind = counters->kinds[static_cast<int>(type)];
      EXPECT_EQ(kind.predicted, predicted);
      EXPECT_EQ(kind.missed, missed);
      EXPECT_EQ(kind.bytes, bytes);
    }
  }

  const std::string data_ = std::string(1000, 'd');
  std::vector<uint64_t> last_ = {100, 200, 300, 400};  // The last index of each group.
  std::vector<EntryView> entries_;
  MessageEncoder encoder_;
  MessageDecoder decoder_;
  std::string input_;
  DecodedMessage decoded_;
};

TEST_F(CodecStateTest, AppendKeepsNothingOfMessageBefore) {
  for (uint64_t round = 0; round < 8; ++round) {
    const uint64_t group = round % 2;
    Send(group, Append(group, 1));
    MessageView heartbeat = Message(group, MessageType::kHeartbeat);
    heartbeat.commit = last_[group];
    heartbeat.context = "context";
    Send(group, heartbeat);
    Send(group, Append(group, 1));
    Send(group, Response(group));
    EXPECT_FALSE(decoded_.is_single_entry);
    Send(group, Append(group, 1));
    Send(group, Append(group, 3));
    EXPECT_FALSE(decoded_.is_single_entry);
    Send(group, Append(group, 1));
  }
}

TEST_F(CodecStateTest, ResponseKeepsNothingOfMessageBefore) {
  for (const uint64_t group : {0, 1, 0, 1}) {
    MessageView rejection = Response(group);
    rejection.reject = true;
    rejection.reject_hint = 7;
    for (const MessageView& other : {rejection, Append(group, 1)}) {
      Send(group, other);
      EXPECT_FALSE(decoded_.is_plain_response);
      for (int i = 0; i < 3; ++i) Send(group, Response(group));
      EXPECT_TRUE(decoded_.is_plain_response);
    }
  }
}

TEST_F(CodecStateTest, EntriesWithPresentZerosArePredicted) {
  uint64_t bytes = 0;
  for (const size_t count : {1, 1, 1, 3, 1}) bytes += Send(0, Append(0, count));
  ExpectCounted(MessageType::kApp, /*predicted=*/4, /*missed=*/1, bytes);
}

// The transport delivers such appends fastest.
TEST_F(CodecStateTest, SteadyAppendsOfAlternatingGroupsAreSingleEntries) {
  for (const uint64_t group : {0, 1, 2, 0}) Send(group, Append(group, 1));
  for (const size_t bytes : {16, 1000}) {
    for (const uint64_t group : {1, 1, 2, 0, 0}) {
      Send(group, Append(group, 1, bytes));
      EXPECT_TRUE(decoded_.is_single_entry) << "group " << group << ", " << bytes << " bytes";
    }
  }
}

TEST_F(CodecStateTest, EachResponseIsCountedOnce) {
  uint64_t bytes = 0;
  for (int round = 0; round < 100; ++round) {
    ++last_[0];
    bytes += Send(0, Response(0));
  }
  ExpectCounted(MessageType::kAppResp, /*predicted=*/99, /*missed=*/1, bytes);
}

TEST_F(CodecStateTest, WholeMessageIsCountedAsMissed) {
  encoder_.Reset({kSlotsMax, /*short_forms=*/false});
  const size_t bytes = Send(0, Append(0, 1));
  ExpectCounted(MessageType::kApp, /*predicted=*/0, /*missed=*/1, bytes);
}

TEST_F(CodecStateTest, RequestsAndResponsesOfCallsOpenNoSlot) {
  for (const MessageType type : {kCallType, kCallResponseType}) Send(1, Message(1, type));
  EXPECT_EQ(encoder_.StateOf(1), nullptr);
  EXPECT_EQ(decoder_.StateOf(1), nullptr);
}

TEST_F(CodecStateTest, SizeBoundIncludesNestedResponses) {
  const absl::string_view responses[] = {data_, data_};
  MessageView message = Message(1, MessageType::kProp);
  message.responses = responses;
  EXPECT_GT(Send(1, message), 2 * data_.size());
}

TEST_F(CodecStateTest, ConsecutiveCallsInSegmentsArePredicted) {
  EncodedSegments segments;
  uint64_t bytes = 0;
  for (const uint64_t call : {7, 8, 9, 1, 2}) {
    MessageView message = Append(1, 1);
    message.zero_fields = kCallBit;
    encoder_.EncodeSegments(1, message, call, &segments);
    ExpectDecoded(&decoder_, Joined(segments), 1, message);
    EXPECT_EQ(decoder_.TakeCall(&decoded_.message), call);
    bytes += segments.total_bytes();
  }
  ExpectCounted(MessageType::kApp, /*predicted=*/3, /*missed=*/2, bytes);
}

TEST_F(CodecStateTest, DecoderThatTakesOverDecodesMessagesSinceMark) {
  for (const uint64_t group : {0, 2, 1}) Send(group, Append(group, 1));
  encoder_.Mark();
  const std::vector<uint64_t> marked = last_;
  const std::vector<uint64_t> groups = {1, 0, 3, 2, 1, 0};
  std::vector<std::string> sent;
  for (const uint64_t group : groups) sent.push_back(Encoded(group, Append(group, 1), &encoder_));
  MessageDecoder decoder(&encoder_);
  last_ = marked;
  for (size_t at = 0; at < groups.size(); ++at) {
    ExpectDecoded(&decoder, sent[at], groups[at], Append(groups[at], 1));
  }
}

// Decodes the first message of a lane: a record with `flags` of an append in group 7. `entries` is
// the part of its header from the number of entries on. Two entries and 100 bytes are allowed.
DecodeError DecodeRecord(const std::string& entries, size_t payload_bytes, uint8_t flags = kWide) {
  const std::string head = std::string{7, 3, 0, 0x40} + entries;
  const uint8_t tag = SealTag(static_cast<uint8_t>(Form::kRecord) | flags);
  std::string bytes = {static_cast<char>(tag), static_cast<char>(head.size())};
  const uint32_t check = MessageCheck(0, bytes, head);
  bytes.append(reinterpret_cast<const char*>(&check), sizeof(check));
  bytes += head + std::string(payload_bytes, 'p');
  CodecLimits limits;
  limits.entries_max = 2;
  limits.message_bytes_max = 100;
  DecodedMessage decoded;
  return MessageDecoder(limits).Decode(bytes, &decoded);
}

TEST(CodecRecordTest, RecordAboveLimitsIsRejected) {
  // The number of entries, the mode "regular" or "regular, one length", and the lengths.
  EXPECT_EQ(DecodeRecord({2, 1, 10, 20}, 30), DecodeError::kNone);
  EXPECT_EQ(DecodeRecord({2, 1, 10, 20}, 29), DecodeError::kTruncated);
  EXPECT_EQ(DecodeRecord({2, 1, 60, 41}, 101), DecodeError::kTooLarge);
  EXPECT_EQ(DecodeRecord({1, 1, 101}, 101), DecodeError::kTooLarge);
  EXPECT_EQ(DecodeRecord({3, 3, 1}, 3), DecodeError::kTooManyEntries);
}

TEST(CodecRecordTest, RecordWithInvalidFlagsIsRejected) {
  // One entry of 5 bytes with a descriptor: a configuration change, then no type, then bit 7.
  EXPECT_EQ(DecodeRecord({1, 0, 1 << 2, 5}, 5), DecodeError::kNone);
  EXPECT_EQ(DecodeRecord({1, 0, 3 << 2, 5}, 5), DecodeError::kBadHead);
  EXPECT_EQ(DecodeRecord({1, 0, '\x80', 5}, 5), DecodeError::kBadHead);
  EXPECT_EQ(DecodeRecord({0, 1}, 0), DecodeError::kBadHead) << "no entries";
  EXPECT_EQ(DecodeRecord({1, 0x21}, 0), DecodeError::kBadHead) << "a reserved bit of the mode";
  EXPECT_EQ(DecodeRecord({1, 1, 5}, 5, kExtra), DecodeError::kNone);
  EXPECT_EQ(DecodeRecord({1, 1, 5}, 5, kExtra | kWide), DecodeError::kBadHead);
}

}  // namespace
}  // namespace hawser
