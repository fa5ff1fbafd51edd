// Tests that the decoder reads bytes that the encoder no longer writes, but recordings contain.

#include <cstdint>
#include <string>

#include "absl/strings/escaping.h"
#include "codec/message_codec.h"
#include "gtest/gtest.h"

namespace hawser {
namespace {

// The bytes are messages of group 7 to a peer without OWN_TYPES and EXTENDED_CODEC.
class RecordedFormsTest : public testing::Test {
 protected:
  static MessageView Message(MessageType type, uint64_t index, uint64_t commit) {
    MessageView message;
    message.type = type;
    message.from = 1;
    message.to = 2;
    message.term = 5;
    message.index = index;
    message.commit = commit;
    return message;
  }

  // Expects that `hex` is the next message of the lane.
  void ExpectNext(absl::string_view hex, const MessageView& expected) {
    SCOPED_TRACE(hex);
    const std::string bytes = absl::HexStringToBytes(hex);
    DecodedMessage decoded;
    ASSERT_EQ(decoder_.Decode(bytes, &decoded), DecodeError::kNone);
    EXPECT_EQ(decoded.message, expected);
    EXPECT_EQ(decoded.group, 7u);
    EXPECT_EQ(decoded.bytes, bytes.size());
  }

  MessageDecoder decoder_;
};

TEST_F(RecordedFormsTest, Types24And25AreACallAndItsResponse) {
  EntryView entry;
  entry.data = "data";
  MessageView message;
  message.type = kCallType;
  message.commit = 9;
  message.context = "echo";
  message.entries = {&entry, 1};
  ExpectNext("910f5f6142f70718204409046563686f010002000464617461", message);
  message.type = kCallResponseType;
  message.context = {};
  ExpectNext("910a4512f9e70719204009010002000464617461", message);
}

TEST_F(RecordedFormsTest, ResponseWithoutMaskBit15LeavesTheCommitIndexOfItsSlot) {
  ExpectNext("a108a5ab03880708270002010564", Message(MessageType::kHeartbeat, 0, 100));
  ExpectNext("010590e007d60430003228", Message(MessageType::kAppResp, 50, 40));
  ExpectNext("0104626af78909200029", Message(MessageType::kHeartbeatResp, 0, 41));
  ExpectNext("8a0127", Message(MessageType::kHeartbeat, 0, 101));
  ExpectNext("8901c5", Message(MessageType::kAppResp, 51, 0));
}

TEST_F(RecordedFormsTest, EntriesWithAContextAreRecords) {
  const auto expect_append = [this](absl::string_view hex, uint64_t index,
                                    absl::string_view fields) {
    const EntryView entry = {5, index + 1, EntryType::kNormal, 0, "data", fields};
    MessageView append = Message(MessageType::kApp, index, index);
    append.log_term = 5;
    append.entries = {&entry, 1};
    ExpectNext(hex, append);
  };
  expect_append("a112bbe6871607033f40020105050a0a010040033201770464617461", 10, "\x32\x01\x77");
  expect_append("010e1e499cd7033840050b0b010040033201770464617461", 11, "\x32\x01\x77");
  expect_append("23040964617461", 12, {});
}

}  // namespace
}  // namespace hawser
