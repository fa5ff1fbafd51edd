#include "adapters/c/records.h"

#include <cstdint>
#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "adapters/c/plain_record.h"
#include "gtest/gtest.h"

namespace hawser {
namespace {

std::string RecordOf(const MessageView& message) {
  std::string record(RecordBytes(message), '\0');
  WriteRecord(7, 70, message, record.data(), record.size());
  return record;
}

TEST(RecordsTest, MessageIsUnchanged) {
  std::vector<EntryView> entries(3);
  entries[0].term = 4;
  entries[0].index = 11;
  entries[0].data = "a";
  entries[1].type = EntryType::kConfChangeV2;
  entries[1].data = "12345678";
  SnapshotView snapshot;
  snapshot.metadata = "meta";
  snapshot.data = "some data";
  MessageView message;
  message.type = MessageType::kApp;
  message.reject = true;
  message.to = 1;
  message.from = 2;
  message.term = 3;
  message.log_term = 4;
  message.index = 5;
  message.commit = 6;
  message.reject_hint = 7;
  message.vote = 8;
  message.entries = entries;
  message.context = "context";
  message.snapshot = &snapshot;
  const std::string record = RecordOf(message);
  EXPECT_EQ(record.size() % 8, 0u);
  hawser_record header;
  std::memcpy(&header, record.data(), sizeof(header));
  EXPECT_EQ(header.bytes, record.size());
  EXPECT_EQ(header.node, 7u);
  EXPECT_EQ(header.group, 70u);
  RecordReader reader;
  ASSERT_TRUE(reader.Read(record));
  EXPECT_TRUE(reader.message() == message);
}

TEST(RecordsTest, MessageWithoutOptionalPartsIsUnchanged) {
  MessageView message;
  message.type = MessageType::kHeartbeat;
  RecordReader reader;
  ASSERT_TRUE(reader.Read(RecordOf(message)));
  EXPECT_TRUE(reader.message() == message);
}

// Returns a hawser_fields with `bytes` bytes, followed by 8 bytes.
std::string FieldsOf(uint32_t owner, uint32_t bytes = 2) {
  const hawser_fields header = {owner, bytes};
  return std::string(reinterpret_cast<const char*>(&header), sizeof(header)) +
         std::string("\xa0\x06\0\0\0\0\0\0", 8);
}

// Programs that do not know hawser_fields find everything else where it has always been.
TEST(RecordsTest, UnknownFieldsFollowAllOtherParts) {
  std::vector<EntryView> entries(3);
  entries[1].data = "data";
  SnapshotView snapshot;
  snapshot.data = "state";
  MessageView message;
  message.entries = entries;
  message.context = "context";
  message.snapshot = &snapshot;
  const std::string without = RecordOf(message);
  entries[1].unknown_fields = snapshot.unknown_fields = message.unknown_fields = "\xa0\x06";
  const std::string with = RecordOf(message);
  constexpr size_t kSizeBytes = sizeof(hawser_record::bytes);
  EXPECT_EQ(with.substr(kSizeBytes), without.substr(kSizeBytes) + FieldsOf(1) +
                                         FieldsOf(HAWSER_OF_SNAPSHOT) +
                                         FieldsOf(HAWSER_OF_MESSAGE));
  RecordReader reader;
  ASSERT_TRUE(reader.Read(with));
  EXPECT_TRUE(reader.message() == message);
  ASSERT_TRUE(reader.Read(without));
  EXPECT_EQ(RecordOf(reader.message()), without) << "the reader has kept earlier fields";
}

TEST(RecordsTest, MalformedFieldsAreRefused) {
  const std::vector<EntryView> entries(2);
  MessageView message;
  message.entries = entries;
  const std::string record = RecordOf(message);
  RecordReader reader;
  EXPECT_TRUE(reader.Read(record + FieldsOf(0) + FieldsOf(1)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(1) + FieldsOf(0)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(1) + FieldsOf(1)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(2)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(UINT32_MAX)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(0, 9)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(0, UINT32_MAX)));
  EXPECT_FALSE(reader.Read(record + FieldsOf(0, 0).substr(0, sizeof(hawser_fields))));
  EXPECT_FALSE(reader.Read(record + FieldsOf(0).substr(0, 4)));
}

// The records come from another language, where a mistake must not read foreign memory.
TEST(RecordsTest, DamagedRecordIsRefusedOrStaysInItsBounds) {
  EntryView entry;
  entry.data = "some data of an entry";
  entry.unknown_fields = "its fields";
  MessageView message;
  message.entries = {&entry, 1};
  message.context = "context";
  const std::string valid = RecordOf(message);
  std::mt19937_64 random(1);
  RecordReader reader;
  for (int i = 0; i < 20'000; ++i) {
    std::string damaged = valid;
    for (int changes = 0; changes < 3; ++changes) {
      damaged[random() % damaged.size()] = static_cast<char>(random());
    }
    damaged.resize(random() % 4 == 0 ? random() % damaged.size() / 8 * 8 : damaged.size());
    damaged.shrink_to_fit();
    if (!reader.Read(damaged)) continue;
    for (const EntryView& read : reader.message().entries) {
      for (const absl::string_view part : {read.data, read.unknown_fields}) {
        if (part.empty()) continue;
        ASSERT_GE(part.data(), damaged.data());
        ASSERT_LE(part.data() + part.size(), damaged.data() + damaged.size());
      }
    }
  }
}

// Returns a message that has each optional part with a small probability.
MessageView RandomMessage(std::mt19937_64* random, absl::string_view data, EntryView* entries,
                          const SnapshotView* snapshot) {
  const auto seldom = [&](absl::string_view bytes) { return (*random)() % 16 == 0 ? bytes : ""; };
  MessageView message;
  message.type = static_cast<MessageType>((*random)() % kMessageTypeCount);
  message.reject = (*random)() % 2 == 0;
  for (uint64_t* number : {&message.to, &message.from, &message.term, &message.log_term,
                           &message.index, &message.commit, &message.reject_hint, &message.vote}) {
    *number = (*random)();
  }
  message.entries = {entries, (*random)() % 3};
  entries[0] = {(*random)(),
                (*random)(),
                static_cast<EntryType>((*random)() % 256),
                0,
                data.substr(0, (*random)() % 20),
                seldom("fields")};
  message.context = seldom("context");
  message.unknown_fields = seldom("fields");
  if ((*random)() % 16 == 0) message.snapshot = snapshot;
  return message;
}

TEST(RecordsTest, PlainRecordsAreWrittenAndReadLikeAllOthers) {
  std::mt19937_64 random(2);
  EntryView entries[2];
  const SnapshotView snapshot = {"data", "", ""};
  PlainReader plain;
  RecordReader general;
  int written = 0;
  int read = 0;
  for (int i = 0; i < 50'000; ++i) {
    const MessageView message = RandomMessage(&random, "abcdefghijklmnopqrst", entries, &snapshot);
    std::string record = RecordOf(message);
    if (const size_t bytes = PlainRecordBytes(message); bytes != 0) {
      std::string same(bytes, 'x');
      WritePlainRecord(7, 70, message, same.data(), bytes);
      ASSERT_EQ(same, record);
      ++written;
    }
    if (i % 2 == 0) record[random() % record.size()] = static_cast<char>(random() % 32 * 8);
    if (i % 7 == 0) record.resize(random() % record.size());
    record.shrink_to_fit();
    const size_t bytes = plain.Read(record);
    if (bytes == 0) continue;
    ASSERT_LE(bytes, record.size());
    ASSERT_TRUE(general.Read({record.data(), bytes}));
    ASSERT_TRUE(plain.message() == general.message());
    ++read;
  }
  EXPECT_GT(written, 20'000);
  EXPECT_GT(read, 15'000);
}

TEST(RecordsTest, RejectionIsOneAndPaddingIsZero) {
  MessageView message;
  message.reject = true;
  message.context = "abc";
  std::string record(RecordBytes(message), '#');
  WriteRecord(7, 70, message, record.data(), record.size());
  hawser_message header;
  std::memcpy(&header, record.data(), sizeof(header));
  EXPECT_EQ(header.reject, 1u);
  EXPECT_EQ(record.substr(sizeof(header)), std::string("abc\0\0\0\0\0", 8));
}

TEST(RecordsTest, SnapshotOfEarlierRecordIsForgotten) {
  SnapshotView snapshot;
  snapshot.data = "data";
  MessageView message;
  message.snapshot = &snapshot;
  RecordReader reader;
  ASSERT_TRUE(reader.Read(RecordOf(message)));
  ASSERT_TRUE(reader.Read(RecordOf(MessageView())));
  EXPECT_EQ(reader.message().snapshot, nullptr);
}

TEST(RecordsTest, RecordOfWrongSizeIsRefused) {
  MessageView message;
  message.context = "more than eight bytes";
  const std::string record = RecordOf(message);
  RecordReader reader;
  EXPECT_FALSE(reader.Read(record.substr(0, record.size() - 8)));
  EXPECT_FALSE(reader.Read(record + std::string(8, '\0')));
}

}  // namespace
}  // namespace hawser
