#include "adapters/c/record_writer.h"

#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include "base/log.h"
#include "gtest/gtest.h"
#include "tests/adapters/c/c_node.h"

namespace hawser {
namespace {

// The kind, the node, the group, the fields messages and snapshot, and the text.
using Event = std::tuple<int, uint64_t, uint64_t, uint64_t, int, std::string>;

std::vector<Event> TakeEvents(RecordWriter* writer) {
  RecordBuffer records;
  writer->TakeKept(&records);
  std::vector<Event> events;
  const auto add = [&](const char* at, const hawser_record& record) {
    const std::string bytes(at, record.bytes);
    const auto event = PartOf<hawser_event>(bytes);
    events.emplace_back(record.kind, record.node, record.group, event.messages, event.snapshot,
                        TextOf(bytes));
  };
  ForEachRecord(records.data(), static_cast<int64_t>(records.size()), add);
  return events;
}

// Nobody takes the records while a node stops, which can last long.
TEST(RecordWriterTest, MessagesOfStoppingNodeAreLimited) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  const std::string data(1 << 20, 'd');
  EntryView entry;
  entry.data = data;
  MessageView message;
  message.type = MessageType::kApp;
  message.entries = {&entry, 1};
  const auto size_after = [&](int messages) {
    for (int i = 0; i < messages; ++i) writer.OnMessage(1, 0, message, Lease());
    RecordBuffer records;
    writer.TakeKept(&records);
    return records.size();
  };
  constexpr size_t kLimit = RecordWriter::kLimitedBytesMax;
  EXPECT_GT(size_after(20), kLimit + 2 * data.size());
  writer.LimitRecords();
  const size_t limited = size_after(100);
  EXPECT_GT(limited, kLimit);
  EXPECT_LT(limited, kLimit + 2 * data.size());
}

TEST(RecordWriterTest, StoppingNodeKeepsNoSmallMessageBehindADroppedOne) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  writer.LimitRecords();
  const std::string data(100'000, 'd');
  EntryView entry;
  MessageView message;
  message.entries = {&entry, 1};
  for (; message.index < 400; ++message.index) {
    entry.data = absl::string_view(data).substr(0, message.index % 2 == 0 ? data.size() : 100);
    writer.OnMessage(1, 0, message, Lease());
  }
  RecordBuffer records;
  writer.TakeKept(&records);
  uint64_t kept = 0;
  ForEachRecord(records.data(), static_cast<int64_t>(records.size()),
                [&](const char* at, const hawser_record&) {
                  EXPECT_EQ(reinterpret_cast<const hawser_message*>(at)->index, kept++);
                });
  EXPECT_GT(kept, 300u);
  EXPECT_LT(kept, 400u);
}

TEST(RecordWriterTest, MessageOverThePeersLimitIsReportedWithTheOptions) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  LossReport report;
  const GroupLoss losses[] = {{7, 1, false, LossReason::kOverPeerLimit}};
  report.groups = losses;
  report.by_reason[static_cast<int>(LossReason::kOverPeerLimit)] = {1, 2000000};
  writer.OnUnreachable(3, report);
  const std::vector<Event> expected = {
      {HAWSER_UNREACHABLE, 3, 7, 1, 0,
       "over_peer_limit: a message exceeds message_bytes_max or message_entries_max of the peer"}};
  EXPECT_EQ(TakeEvents(&writer), expected);
}

TEST(RecordWriterTest, EachCallbackBecomesARecord) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  LossReport report;
  writer.OnUnreachable(2, report);
  const GroupLoss losses[] = {{7, 30, false}, {8, 1, true, LossReason::kExpired}};
  report.groups = losses;
  writer.OnUnreachable(3, report);
  writer.OnSnapshotAcknowledged(4, 9);
  writer.OnWritable(5);
  writer.OnPeerChange(6, true, LinkKind::kRdma, CloseReason::kNone);  // CNode reports this.
  writer.OnPeerChange(6, false, LinkKind::kNone, CloseReason::kPeerSilent);
  writer.OnRefused(7, CloseReason::kWrongCluster, "words");
  const std::vector<Event> expected = {{HAWSER_UNREACHABLE, 2, 0, 0, 0, ""},
                                       {HAWSER_UNREACHABLE, 3, 7, 30, 0, "link_lost"},
                                       {HAWSER_UNREACHABLE, 3, 8, 1, 1, "expired"},
                                       {HAWSER_SNAPSHOT_HANDLED, 4, 9, 0, 0, ""},
                                       {HAWSER_WRITABLE, 5, 0, 0, 0, ""},
                                       {HAWSER_DISCONNECTED, 6, 0, 0, 0, "peer_silent"},
                                       {HAWSER_REFUSED, 7, 0, 0, 0, "wrong_cluster: words"}};
  EXPECT_EQ(TakeEvents(&writer), expected);
}

TEST(RecordWriterTest, LogLinesThatNobodyTakesAreCounted) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  int wakes = 0;
  writer.SetWake([&] { ++wakes; });
  LogLine line;
  line.level = LogLevel::kError;
  line.node = 1;
  line.text = "words";
  for (int i = 0; i < 1005; ++i) writer.AddLogLine(line);
  EXPECT_GT(wakes, 0);
  writer.AddWhatWaited();
  const std::vector<Event> events = TakeEvents(&writer);
  ASSERT_EQ(events.size(), 1001u);
  EXPECT_EQ(events[0], Event(HAWSER_LOG, 1, 0, static_cast<uint64_t>(line.level), 0, "words"));
  EXPECT_EQ(std::get<std::string>(events[1000]), "5 log lines were lost");
}

// A program can alternate between hawser_receive with a small buffer and hawser_borrow.
TEST(RecordWriterTest, RecordsThatDidNotFitAreReturnedOnceAndInOrder) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  const auto writable = [](uint64_t node) { return Event(HAWSER_WRITABLE, node, 0, 0, 0, ""); };
  hawser_event buffer[2] = {};
  const auto receive = [&](size_t records) {
    writer.WriteTo(reinterpret_cast<char*>(buffer), records * sizeof(hawser_event));
    return writer.EndWriting() / static_cast<int64_t>(sizeof(hawser_event));
  };
  for (NodeId node = 1; node <= 3; ++node) writer.OnWritable(node);
  EXPECT_EQ(receive(1), 1);
  EXPECT_EQ(buffer[0].record.node, 1u);
  EXPECT_EQ(TakeEvents(&writer), std::vector<Event>({writable(2), writable(3)}));
  EXPECT_FALSE(writer.has_records());
  writer.OnWritable(4);
  EXPECT_EQ(receive(2), 1);
  EXPECT_EQ(buffer[0].record.node, 4u);
  // The buffer has room, but belongs to the program again.
  writer.OnWritable(5);
  EXPECT_EQ(buffer[1].record.node, 0u);
  EXPECT_EQ(TakeEvents(&writer), std::vector<Event>({writable(5)}));
}

// A loss must be reported before the messages that follow it, whichever thread has noticed it.
TEST(RecordWriterTest, RecordOfAnotherThreadComesBeforeLaterMessages) {
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  int wakes = 0;
  writer.SetWake([&] { ++wakes; });
  alignas(8) char buffer[1024];
  writer.WriteTo(buffer, sizeof(buffer));
  std::thread([&] {
    EXPECT_FALSE(writer.TryOwn());
    writer.OnUnreachable(2, LossReport());
  }).join();
  EXPECT_FALSE(writer.has_records());
  EXPECT_EQ(wakes, 1);
  writer.OnMessage(2, 0, MessageView(), Lease());
  std::vector<int> kinds;
  ForEachRecord(buffer, writer.EndWriting(),
                [&](const char*, const hawser_record& record) { kinds.push_back(record.kind); });
  EXPECT_EQ(kinds, (std::vector<int>{HAWSER_UNREACHABLE, HAWSER_MESSAGE}));
}

TEST(RecordWriterTest, SnapshotWithoutDirectoryIsRefusedAndLogged) {
  std::string log;
  const LogSink sink = [&](const LogLine& line) { log += std::string(line.text); };
  const LogScope scope(1, &sink);
  RecordWriter writer;
  ASSERT_TRUE(writer.TryOwn());
  EXPECT_TRUE(writer.OnSnapshot(2, 0, MessageView()) == nullptr);
  EXPECT_NE(log.find("snapshot_directory is not set"), std::string::npos) << log;
}

}  // namespace
}  // namespace hawser
