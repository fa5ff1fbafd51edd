#include "codec/raftpb_wire.h"

#include <string>

#include "codec/raftpb_convert.h"
#include "gtest/gtest.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "tests/codec/message_maker.h"

namespace hawser {
namespace {

std::string Written(const MessageView& message) {
  std::string bytes(RaftpbSize(message), '\0');
  EXPECT_EQ(WriteRaftpb(message, &bytes[0]), bytes.data() + bytes.size());
  return bytes;
}

std::string Str(const char* bytes, size_t size) { return std::string(bytes, size); }
#define BYTES(literal) Str(literal, sizeof(literal) - 1)

TEST(RaftpbWireTest, RandomMessagesAreDecodedUnchanged) {
  MessageMaker maker(1);
  RaftpbDecoder decoder;
  for (int round = 0; round < 20000; ++round) {
    const MessageView message = maker.Any();
    ASSERT_TRUE(IsEncodable(message));
    const std::string bytes = Written(message);
    MessageView back;
    ASSERT_EQ(decoder.Decode(bytes, &back), DecodeError::kNone);
    ASSERT_EQ(back, message) << "round " << round;
  }
}

// Both implementations must write the same bytes and read the same message.
TEST(RaftpbWireTest, RandomMessagesMatchProtobufLibrary) {
  MessageMaker maker(2);
  RaftpbDecoder decoder;
  ViewScratch scratch;
  for (int round = 0; round < 20000; ++round) {
    const MessageView message = maker.Any();
    const std::string bytes = Written(message);
    raftpb::Message proto;
    ASSERT_TRUE(proto.ParseFromString(bytes));
    ASSERT_EQ(proto.SerializeAsString(), bytes);
    ASSERT_EQ(ViewOf(proto, &scratch), message) << proto.DebugString();

    raftpb::Message converted;
    ASSERT_TRUE(ToProto(message, &converted));
    ASSERT_EQ(converted.SerializeAsString(), bytes);
  }
}

// Serializes a message with only 32 bits of each unknown type. Hawser and protobuf 3 keep all bits
// of such a number, but later versions of protobuf do not.
std::string WithShortTypes(raftpb::Message message) {
  const auto shorten = [](google::protobuf::UnknownFieldSet* fields) {
    for (int i = 0; i < fields->field_count(); ++i) {
      google::protobuf::UnknownField* field = fields->mutable_field(i);
      if (field->number() == 1 && field->type() == google::protobuf::UnknownField::TYPE_VARINT) {
        field->set_varint(static_cast<uint32_t>(field->varint()));
      }
    }
  };
  shorten(message.mutable_unknown_fields());
  for (raftpb::Entry& entry : *message.mutable_entries()) shorten(entry.mutable_unknown_fields());
  return message.SerializeAsString();
}

// If both implementations accept the damaged bytes, they must read the same message.
TEST(RaftpbWireTest, DamagedMessagesMatchProtobufLibrary) {
  MessageMaker maker(3);
  RaftpbDecoder decoder;
  int accepted = 0;
  for (int round = 0; round < 50000; ++round) {
    std::string bytes = Written(maker.Any());
    for (uint64_t flips = 1 + maker.Below(3); flips > 0 && !bytes.empty(); --flips) {
      bytes[maker.Below(bytes.size())] ^= static_cast<char>(1 << maker.Below(8));
    }
    MessageView view;
    if (decoder.Decode(bytes, &view) != DecodeError::kNone) {
      continue;
    }
    raftpb::Message proto;
    raftpb::Message converted;
    // RaftpbDecoder does not parse metadata and responses, so only the library detects damage
    // there.
    if (!proto.ParseFromString(bytes) || !ToProto(view, &converted)) {
      continue;
    }
    ++accepted;
    ASSERT_EQ(WithShortTypes(converted), WithShortTypes(proto));
  }
  EXPECT_GT(accepted, 1000);
}

TEST(RaftpbWireTest, TruncatedAppendDiffersFromOriginal) {
  MessageMaker maker(4);
  const MessageView message = maker.Append(0, 3, 20);
  const std::string bytes = Written(message);
  RaftpbDecoder decoder;
  for (size_t size = 0; size < bytes.size(); ++size) {
    MessageView back;
    if (decoder.Decode(absl::string_view(bytes.data(), size), &back) == DecodeError::kNone) {
      EXPECT_NE(back, message);
    }
  }
}

TEST(RaftpbWireTest, LastValueOfRepeatedScalarCounts) {
  RaftpbDecoder decoder;
  MessageView message;
  const std::string bytes = BYTES("\x10\x05\x10\x00\x20\x00\x20\x07");
  ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
  EXPECT_EQ(message.to, 0u);
  EXPECT_EQ(message.term, 7u);
  EXPECT_EQ(message.zero_fields, 1u << 2);
}

TEST(RaftpbWireTest, RepeatedSnapshotIsMerged) {
  RaftpbDecoder decoder;
  MessageView message;
  // {data: "a", metadata: {index: 1}, 15: 1}, {data: "b", metadata: {term: 2}, 15: 2}
  const std::string bytes = BYTES(
      "\x4a\x09\x0a\x01"
      "a"
      "\x12\x02\x10\x01\x78\x01"
      "\x4a\x09\x0a\x01"
      "b"
      "\x12\x02\x18\x02\x78\x02");
  ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
  ASSERT_NE(message.snapshot, nullptr);
  EXPECT_EQ(message.snapshot->data, "b");
  EXPECT_EQ(message.snapshot->metadata, BYTES("\x10\x01\x18\x02"));
  EXPECT_EQ(message.snapshot->unknown_fields, BYTES("\x78\x01\x78\x02"));
}

TEST(RaftpbWireTest, UnknownEnumValueIsUnknownField) {
  RaftpbDecoder decoder;
  MessageView message;
  const std::string bytes = BYTES("\x08\x18\x3a\x02\x08\x03");
  ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
  EXPECT_EQ(message.type, MessageType::kHup);
  EXPECT_EQ(message.unknown_fields, BYTES("\x08\x18"));
  ASSERT_EQ(message.entries.size(), 1u);
  EXPECT_EQ(message.entries[0].unknown_fields, BYTES("\x08\x03"));
  EXPECT_EQ(Written(message), BYTES("\x3a\x02\x08\x03\x08\x18"));
}

TEST(RaftpbWireTest, KnownFieldWithWrongWireTypeIsUnknownField) {
  RaftpbDecoder decoder;
  MessageView message;
  const std::string bytes = BYTES("\x12\x01x");
  ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
  EXPECT_EQ(message.unknown_fields, bytes);
  EXPECT_TRUE(IsEncodable(message));
}

TEST(RaftpbWireTest, ScatteredUnknownFieldsAreJoinedInOrder) {
  RaftpbDecoder decoder;
  MessageView message;
  const std::string bytes = BYTES("\x78\x01\x10\x05\x78\x02\x18\x06\x78\x03");
  for (int round = 0; round < 2; ++round) {
    ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
    EXPECT_EQ(message.unknown_fields, BYTES("\x78\x01\x78\x02\x78\x03"));
    EXPECT_TRUE(decoder.has_joined());
  }
}

TEST(RaftpbWireTest, ScatteredUnknownFieldsOfAllEntriesStayValid) {
  std::string entry;
  std::string unknown;
  for (int run = 0; run < 10; ++run) {
    entry += "\x78\x01\x10\x05";
    unknown += "\x78\x01";
  }
  std::string bytes;
  for (int count = 0; count < 20; ++count) bytes += "\x3a\x28" + entry;
  RaftpbDecoder decoder;
  MessageView message;
  ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
  ASSERT_EQ(message.entries.size(), 20u);
  for (const EntryView& decoded : message.entries) EXPECT_EQ(decoded.unknown_fields, unknown);
}

TEST(RaftpbWireTest, JoinedSnapshotDoesNotAffectNextMessage) {
  RaftpbDecoder decoder;
  MessageView message;
  // Twice {metadata: {index: 1}, 15: 1}
  const std::string snapshot = "\x4a\x06\x12\x02\x10\x01\x78\x01";
  ASSERT_EQ(decoder.Decode(snapshot + snapshot, &message), DecodeError::kNone);
  EXPECT_TRUE(decoder.has_joined());
  ASSERT_EQ(decoder.Decode(snapshot, &message), DecodeError::kNone);
  EXPECT_FALSE(decoder.has_joined());
}

TEST(RaftpbWireTest, UnknownGroupsCanHave64Levels) {
  const auto nested = [](size_t levels) {
    return std::string(levels, '\x7b') + std::string(levels, '\x7c');
  };
  RaftpbDecoder decoder;
  MessageView message;
  EXPECT_EQ(decoder.Decode(nested(64), &message), DecodeError::kNone);
  EXPECT_EQ(decoder.Decode(nested(65), &message), DecodeError::kBadRaftpb);
}

TEST(RaftpbWireTest, EnumUsesLower32BitsLikeProtobufLibrary) {
  const std::string bytes = "\x08\x80\x80\x80\x80\x10";  // type: 2^32
  raftpb::Message proto;
  ASSERT_TRUE(proto.ParseFromString(bytes));
  RaftpbDecoder decoder;
  MessageView message;
  ASSERT_EQ(decoder.Decode(bytes, &message), DecodeError::kNone);
  EXPECT_EQ(Written(message), proto.SerializeAsString());
}

TEST(RaftpbWireTest, AbsentAndEmptyBytesAreDistinguished) {
  RaftpbDecoder decoder;
  MessageView message;
  ASSERT_EQ(decoder.Decode(BYTES("\x62\x00\x3a\x00\x3a\x02\x22\x00"), &message),
            DecodeError::kNone);
  EXPECT_NE(message.context.data(), nullptr);
  EXPECT_EQ(message.entries[0].data.data(), nullptr);
  EXPECT_NE(message.entries[1].data.data(), nullptr);
  ASSERT_EQ(decoder.Decode("", &message), DecodeError::kNone);
  EXPECT_EQ(message.context.data(), nullptr);
}

TEST(RaftpbWireTest, MessageWithTooManyEntriesIsRejected) {
  RaftpbLimits limits;
  limits.entries_max = 2;
  RaftpbDecoder decoder(limits);
  MessageView message;
  EXPECT_EQ(decoder.Decode(BYTES("\x3a\x00\x3a\x00"), &message), DecodeError::kNone);
  EXPECT_EQ(decoder.Decode(BYTES("\x3a\x00\x3a\x00\x3a\x00"), &message),
            DecodeError::kTooManyEntries);
  EXPECT_EQ(decoder.Decode(BYTES("\x72\x00\x72\x00\x72\x00"), &message),
            DecodeError::kTooManyEntries);
}

TEST(RaftpbWireTest, InvalidBytesAreRejected) {
  RaftpbDecoder decoder;
  MessageView message;
  const std::string cases[] = {
      BYTES("\x00"),          // No field number.
      BYTES("\x0c"),          // The end of a group without a beginning.
      BYTES("\x7b\x84\x01"),  // A group whose end has another number.
      BYTES("\x7b\x08\x01"),  // A group without an end.
      BYTES("\x0e"),          // Wire type 6.
      BYTES("\x10"),          // No value.
      BYTES("\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02"),   // 65 bits.
      BYTES("\x80\x80\x80\x80\x10\x01"),                       // A tag of 33 bits.
      BYTES("\x62\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01x"),  // A length above the input size.
      std::string(100, '\x7b'),                                // Groups that are nested too deeply.
  };
  for (const std::string& bytes : cases) {
    EXPECT_EQ(decoder.Decode(bytes, &message), DecodeError::kBadRaftpb);
  }
}

TEST(RaftpbWireTest, InconsistentViewIsNotEncodable) {
  MessageView message;
  EXPECT_TRUE(IsEncodable(message));
  message.unknown_fields = absl::string_view("\x10\x05", 2);  // The field `to` is known.
  EXPECT_FALSE(IsEncodable(message));
  message.unknown_fields = absl::string_view("\x78", 1);  // An incomplete field.
  EXPECT_FALSE(IsEncodable(message));
  message.unknown_fields = absl::string_view();
  message.to = 5;
  message.zero_fields = 1u << 2;  // The value of `to` is not 0.
  EXPECT_FALSE(IsEncodable(message));
  message.zero_fields = 1u << 7;  // Field 7 is not a number.
  EXPECT_FALSE(IsEncodable(message));
  message.zero_fields = 0;
  message.type = static_cast<MessageType>(24);
  EXPECT_FALSE(IsEncodable(message));
}

TEST(RaftpbConvertTest, InvalidMetadataIsOmitted) {
  SnapshotView snapshot;
  snapshot.metadata = "\xff\xff";
  MessageView message;
  message.snapshot = &snapshot;
  message.to = 4;
  raftpb::Message proto;
  EXPECT_FALSE(ToProto(message, &proto));
  EXPECT_EQ(proto.to(), 4u);
  EXPECT_FALSE(proto.snapshot().has_metadata());
}

TEST(RaftpbConvertTest, InvalidResponseIsOmitted) {
  const absl::string_view responses[] = {"\x10\x01", "\xff\xff", "\x10\x03"};
  MessageView message;
  message.responses = responses;
  raftpb::Message proto;
  EXPECT_FALSE(ToProto(message, &proto));
  ASSERT_EQ(proto.responses_size(), 2);
  EXPECT_EQ(proto.responses(0).to(), 1u);
  EXPECT_EQ(proto.responses(1).to(), 3u);
}

TEST(RaftpbConvertTest, RareFieldsAreConvertedAndLeaveNothingInScratch) {
  const std::string cases[] = {
      // reject, vote: 9, entries: {type: 1, 15: 1}, {term: 0}, {index: 0}, responses: {to: 1}
      BYTES("\x3a\x04\x08\x01\x78\x01\x3a\x02\x10\x00\x3a\x02\x18\x00\x50\x01\x68\x09"
            "\x72\x02\x10\x01"),
      // snapshot: {data: "x", metadata: {index: 1}, 15: 1}, responses: {to: 2}
      BYTES("\x4a\x09\x0a\x01x\x12\x02\x10\x01\x78\x01\x72\x02\x10\x02"),
      BYTES("\x4a\x00\x50\x00"),  // snapshot: {}, reject: false
  };
  RaftpbDecoder decoder;
  ViewScratch scratch;
  for (const std::string& bytes : cases) {
    MessageView view;
    ASSERT_EQ(decoder.Decode(bytes, &view), DecodeError::kNone);
    raftpb::Message proto;
    ASSERT_TRUE(ToProto(view, &proto));
    EXPECT_EQ(proto.SerializeAsString(), bytes);
    EXPECT_EQ(ViewOf(proto, &scratch), view);
  }
}

}  // namespace
}  // namespace hawser
