#include "adapters/c/records.h"

#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace hawser {
namespace {

std::string RecordOf(const MessageView& message) {
  std::string record(RecordBytes(message), '\0');
  WriteRecord(7, 70, message, record.data());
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

// The records come from another language, where a mistake must not read foreign memory.
TEST(RecordsTest, DamagedRecordIsRefusedOrStaysInItsBounds) {
  EntryView entry;
  entry.data = "some data of an entry";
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
      ASSERT_GE(read.data.size(), 0u);
      if (read.data.empty()) continue;
      ASSERT_GE(read.data.data(), damaged.data());
      ASSERT_LE(read.data.data() + read.data.size(), damaged.data() + damaged.size());
    }
  }
}

TEST(RecordsTest, RejectionIsOneAndPaddingIsZero) {
  MessageView message;
  message.reject = true;
  message.context = "abc";
  std::string record(RecordBytes(message), '#');
  WriteRecord(7, 70, message, record.data());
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
