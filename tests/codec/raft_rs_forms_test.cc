// Tests the short forms for raft-rs: entries with a context, and responses with a commit index.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "codec/message_codec.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/support/raft_rs_messages.h"

namespace hawser {
namespace {

// A lane of a group whose log has a million entries of 64 bytes.
class RaftRsFormsTest : public testing::Test {
 protected:
  MessageView Message(MessageType type) const {
    MessageView message;
    message.type = type;
    message.from = 1;
    message.to = 2;
    message.term = 7;
    message.commit = last_;
    return message;
  }
  // Returns the next append, which is valid until the next call.
  MessageView Append(size_t count, size_t context_bytes) {
    MessageView message = Message(MessageType::kApp);
    message.log_term = message.term;
    message.index = last_;
    fields_ = EntryContextField(std::string(context_bytes, 'c'));
    entries_.assign(count, EntryView());
    for (EntryView& entry : entries_) {
      entry.term = message.term;
      entry.index = ++last_;
      entry.data = data_;
      entry.unknown_fields = fields_;
    }
    message.entries = entries_;
    return message;
  }
  // Returns the response to an append of `count` entries.
  MessageView Response(uint64_t count) {
    MessageView message = Message(MessageType::kAppResp);
    message.index = last_ += count;
    return message;
  }
  // Returns the encoded size without the data of the entries.
  size_t Overhead(const MessageView& message) {
    const std::string bytes = Encoded(1, message, &encoder_);
    DecodedMessage decoded;
    EXPECT_EQ(decoder_.Decode(bytes, &decoded), DecodeError::kNone);
    EXPECT_TRUE(decoded.message == message);
    return bytes.size() - PayloadBytes(message);
  }

  const std::string data_ = std::string(64, 'd');
  uint64_t last_ = 1'000'000;
  std::string fields_;
  std::vector<EntryView> entries_;
  MessageEncoder encoder_;
  MessageDecoder decoder_;
};

TEST_F(RaftRsFormsTest, ContextOfAnEntryCostsThreeBytesMoreThanItsLength) {
  Overhead(Append(1, 8));
  EXPECT_EQ(Overhead(Append(1, 0)), 3u);
  EXPECT_EQ(Overhead(Append(1, 8)), 3u + 3 + 8);
  EXPECT_EQ(Overhead(Append(10, 8)), 5u + 10 * (4 + 8));
}

TEST_F(RaftRsFormsTest, LongestContextOfAShortFormHas252Bytes) {
  Overhead(Append(1, 8));
  EXPECT_EQ(Overhead(Append(1, 252)), 4u + 255);
  EXPECT_EQ(Overhead(Append(256, 252)), 6u + 256 * (3 + 255));
  EXPECT_EQ(encoder_.counters().kinds[static_cast<int>(MessageType::kApp)].missed, 1u);
  Overhead(Append(1, 253));
  Overhead(Append(257, 1));
  EXPECT_EQ(encoder_.counters().kinds[static_cast<int>(MessageType::kApp)].missed, 3u);
}

TEST_F(RaftRsFormsTest, ResponseToAnAppendHasFourBytes) {
  Overhead(Response(1));
  EXPECT_EQ(Overhead(Response(1)), 4u);
  EXPECT_EQ(Overhead(Response(0)), 4u);
  EXPECT_EQ(Overhead(Response(1000)), 6u);
}

// The group is idle, so no response to an append shows where its log ends.
TEST_F(RaftRsFormsTest, ResponseToAHeartbeatHasThreeBytes) {
  MessageView response = Message(MessageType::kHeartbeatResp);
  Overhead(response);
  EXPECT_EQ(Overhead(response), 3u);
  response.context = "12345678";
  EXPECT_EQ(Overhead(response), 3u + 1 + 8 + 4);
}

TEST_F(RaftRsFormsTest, FieldOfAnEntryThatIsKnownOrIncompleteIsRejected) {
  for (const char first : {'\x22', '\x35'}) {
    encoder_.Reset();
    decoder_.Reset();
    Overhead(Append(1, 1));
    std::string bytes = Encoded(1, Append(1, 1), &encoder_);
    bytes[bytes.size() - data_.size() - fields_.size()] = first;
    DecodedMessage decoded;
    EXPECT_EQ(decoder_.Decode(bytes, &decoded), DecodeError::kBadRaftpb);
  }
}

TEST_F(RaftRsFormsTest, TruncationAndFlippedBitsBeforeThePayloadAreRejected) {
  std::vector<std::string> earlier = {Encoded(1, Append(1, 1), &encoder_)};
  const auto decode = [&earlier](const std::string& bytes) {
    MessageDecoder decoder;
    DecodedMessage decoded;
    for (const std::string& before : earlier) {
      EXPECT_EQ(decoder.Decode(before, &decoded), DecodeError::kNone);
    }
    return decoder.Decode(bytes, &decoded);
  };
  const auto damage = [&](const MessageView& message) {
    const std::string bytes = Encoded(1, message, &encoder_);
    const size_t head = bytes.size() - message.entries.size() * (fields_.size() + data_.size());
    for (size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_NE(decode(bytes.substr(0, size)), DecodeError::kNone) << size;
    }
    for (size_t bit = 0; bit < 8 * head; ++bit) {
      std::string damaged = bytes + std::string(1000, '\0');
      damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
      EXPECT_NE(decode(damaged), DecodeError::kNone) << bit;
    }
    earlier.push_back(bytes);
  };
  damage(Append(1, 4));
  damage(Append(3, 4));
  damage(Response(1));
  damage(Response(1000));
  damage(Message(MessageType::kHeartbeatResp));
}

// Sends random messages of 12 groups, which come and go, through a lane with 4 slots. Returns how
// often each tag was used, without its parity bit.
std::map<uint8_t, int> SendRandomMessages() {
  CodecLimits limits;
  limits.groups_max = 4;
  CodecPair pair(limits);
  RaftRsMessages messages(/*seed=*/1);
  EncodedSegments segments;
  DecodedMessage decoded;
  std::map<uint8_t, int> tags;
  for (uint64_t round = 0; round < 20'000 && !testing::Test::HasFailure(); ++round) {
    const uint64_t group = (round / 200 + round / 2 % 3) % 12;
    const MessageView& message = messages.Next(group);
    const bool in_segments = round % 5 == 0;
    if (in_segments) pair.encoder.EncodeSegments(group, message, /*call=*/0, &segments);
    const std::string bytes =
        in_segments ? Joined(segments) : Encoded(group, message, &pair.encoder);
    EXPECT_EQ(pair.decoder.Decode(bytes, &decoded), DecodeError::kNone) << round;
    if (testing::Test::HasFailure()) break;
    EXPECT_TRUE(decoded.message == message && decoded.group == group) << round;
    EXPECT_EQ(decoded.bytes, bytes.size());
    ++tags[static_cast<uint8_t>(bytes[0] & ~kTagParity)];
  }
  return tags;
}

constexpr uint8_t kTagOfReuse = static_cast<uint8_t>(Form::kRecord) | kGroup | kExtra;

TEST(RaftRsRandomTest, MessagesArriveEqualInAllForms) {
  std::map<uint8_t, int> tags = SendRandomMessages();
  for (unsigned tag = 0; tag < kTagParity; ++tag) {
    if (FormOf(static_cast<uint8_t>(tag)) < Form::kAppendResponseWithCommit) continue;
    // A response to an append has no context in raft-rs.
    if ((tag & ~unsigned{kWide | kGroup}) == (12 | kExtra)) continue;
    EXPECT_GT(tags[static_cast<uint8_t>(tag)], 0) << "tag " << tag;
  }
  EXPECT_GT(tags[kTagOfReuse], 10);
}

}  // namespace
}  // namespace hawser
