// Tests that fields which etcd's messages lack pass through the C interface.

#include <fcntl.h>
#include <unistd.h>

#include <cstdint>
#include <cstring>
#include <string>

#include "adapters/c/hawser.h"
#include "adapters/c/records.h"
#include "codec/message_view.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"
#include "tests/adapters/c/turning_node.h"
#include "tests/support/raft_rs_messages.h"
#include "tests/support/test_directory.h"

namespace hawser {
namespace {

class CFieldsTest : public ::testing::Test {
 protected:
  CFieldsTest() {
    a_.AddPeer(b_);
    EXPECT_NE(a_.Take(HAWSER_CONNECTED), "");
  }

  static std::string RecordTo(NodeId node, GroupId group, const MessageView& message,
                              EntryData where = EntryData::kInRecord) {
    std::string record(RecordBytes(message, where), '\0');
    WriteRecord(node, group, message, record.data(), record.size(), where);
    return record;
  }

  // Returns a HAWSER_HELD_MESSAGE for node 2, whose large entries stay where they are.
  static std::string HeldRecordOf(GroupId group, const MessageView& message, uint64_t tag) {
    std::string record = RecordTo(2, group, message, EntryData::kAtAddress);
    record.append(reinterpret_cast<const char*>(&tag), sizeof tag);
    const hawser_record header = {static_cast<uint32_t>(record.size()), HAWSER_HELD_MESSAGE, 0, 2,
                                  group};
    std::memcpy(record.data(), &header, sizeof header);
    return record;
  }

  // Copies a message that node 2 has received, while its addresses are valid.
  void Inspect(const std::string& record) {
    const auto header = PartOf<hawser_record>(record);
    if (header.kind != HAWSER_MESSAGE) return;
    RecordReader reader;
    ASSERT_TRUE(reader.Read(record, EntryData::kAtAddress));
    received_ = RecordTo(header.node, header.group, reader.message());
    if (received_.size() != record.size()) ++with_addresses_;
  }

  // Waits for the next message of node 2, and compares it.
  void ExpectMessage(GroupId group, const MessageView& message) {
    ASSERT_NE(b_.Take(HAWSER_MESSAGE), "");
    RecordReader reader;
    ASSERT_TRUE(reader.Read(received_));
    EXPECT_EQ(PartOf<hawser_record>(received_).group, group);
    EXPECT_TRUE(reader.message() == message);
  }

  const TestDirectory directory_;
  std::string received_;
  int with_addresses_ = 0;
  TurningNode b_{2, "snapshot_directory=" + directory_.Path(""),
                 [this](const std::string& record) { Inspect(record); }};
  TurningNode a_{1};
};

TEST_F(CFieldsTest, RandomMessagesOfRaftRsArriveEqual) {
  RaftRsMessages messages(/*seed=*/1);
  for (uint64_t i = 0; i < 1000 && !HasFailure(); ++i) {
    SCOPED_TRACE(i);
    const GroupId group = i / 5 % 3;
    const MessageView& message = messages.Next(group);
    ASSERT_EQ(a_.Send(RecordTo(2, group, message)), HAWSER_ACCEPTED);
    ExpectMessage(group, message);
  }
}

TEST_F(CFieldsTest, HeldEntryAtAnAddressKeepsItsContext) {
  const std::string data(100'000, 'x');
  const std::string context = EntryContextField("context");
  EntryView entry;
  entry.data = data;
  entry.unknown_fields = context;
  MessageView message;
  message.type = MessageType::kApp;
  message.entries = {&entry, 1};
  message.unknown_fields = "\x78\x05";
  ASSERT_EQ(a_.Send(HeldRecordOf(7, message, /*tag=*/42)), HAWSER_ACCEPTED);
  ExpectMessage(7, message);
  EXPECT_EQ(with_addresses_, 1);
  EXPECT_EQ(PartOf<hawser_event>(a_.Take(HAWSER_RELEASED)).messages, 42u);
}

TEST_F(CFieldsTest, SnapshotInAFileKeepsItsFields) {
  SnapshotView snapshot;
  snapshot.metadata = "metadata";
  snapshot.unknown_fields = "\x18\x01";
  MessageView message;
  message.type = MessageType::kSnap;
  message.snapshot = &snapshot;
  message.unknown_fields = "\x78\x05";
  directory_.Write("state", "the state");
  const int fd = open(directory_.Path("state").c_str(), O_RDONLY | O_CLOEXEC);
  SendContent(a_.get(), RecordTo(2, 7, message).data(), fd, /*bytes=*/9);
  const std::string record = b_.Take(HAWSER_SNAPSHOT_FILE);
  RecordReader reader;
  ASSERT_TRUE(reader.Read(record));
  ASSERT_NE(reader.message().snapshot, nullptr);
  snapshot.data = reader.message().snapshot->data;
  EXPECT_EQ(unlink(std::string(snapshot.data).c_str()), 0);
  EXPECT_TRUE(reader.message() == message);
}

TEST_F(CFieldsTest, FieldThatIsIncompleteOrKnownIsMalformed) {
  for (const char* const fields : {"\x78", "\x20\x01"}) {
    MessageView message;
    message.type = MessageType::kVote;
    message.unknown_fields = fields;
    EXPECT_EQ(a_.Send(RecordTo(2, 7, message)), HAWSER_MALFORMED);
  }
}

}  // namespace
}  // namespace hawser
