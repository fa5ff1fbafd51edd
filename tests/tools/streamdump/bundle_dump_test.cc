// Tests the lines of bundles, and the golden files of their format.

#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "codec/bundle.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"
#include "tests/support/test_messages.h"
#include "tests/tools/streamdump/recording_maker.h"
#include "tools/streamdump/hawser_dump.h"
#include "tools/streamdump/message_line.h"
#include "tools/streamdump/stream_walker.h"
#include "transport/link/recording/link_recorder.h"

namespace hawser {
namespace {

std::string ReadGolden(const std::string& name) {
  std::ifstream in("tests/golden/bundles/" + name, std::ios::binary);
  EXPECT_TRUE(in) << name;
  return std::string((std::istreambuf_iterator<char>(in)), std::istreambuf_iterator<char>());
}

void AddRecord(uint64_t group, const MessageView& message, BundleWriter* writer) {
  writer->Add(group, message, BundleWriter::PlanOf(message).value());
}

class BundleDumpTest : public testing::Test {
 protected:
  BundleDumpTest() {
    made_.Open();
    made_.StartEpoch();
    for (const uint64_t group : {7, 8}) AddRecord(group, append_.view(), &writer_);
  }

  // Appends a bundle to the recording.
  void Record(absl::string_view records, const BundleTotals& totals, Lane lane = Lane::kAppend,
              size_t piece_bytes = 0) {
    EntryView entry;
    made_.OwnMessage(lane, BundleMessage(records, totals, &entry), piece_bytes);
  }
  // Fills `lines_`, and returns the error.
  std::string Dump(absl::string_view recording) {
    const DumpResult result =
        DumpHawser(recording, false, [this](absl::string_view line) { lines_.emplace_back(line); });
    EXPECT_EQ(result.messages, lines_.size());
    return result.error;
  }
  void ExpectError(size_t lines, absl::string_view text) {
    made_.Data(Lane::kAppend, 1);
    const std::string error = Dump(made_.file());
    EXPECT_TRUE(absl::EndsWith(error, text)) << error;
    EXPECT_EQ(lines_.size(), lines);
  }

  const TestAppend append_{41};
  RecordingMaker made_{1, /*checksums=*/false};
  BundleWriter writer_{kBundleBytesMax};
  std::vector<std::string> lines_;
};

TEST_F(BundleDumpTest, GoldenRecordingGivesStoredLines) {
  EXPECT_EQ(Dump(ReadGolden("link.sent")), "");
  const std::vector<std::string> stored =
      absl::StrSplit(ReadGolden("messages.jsonl"), '\n', absl::SkipEmpty());
  ASSERT_EQ(lines_.size(), stored.size());
  for (size_t i = 0; i < stored.size(); ++i) EXPECT_EQ(lines_[i], stored[i]);
}

TEST_F(BundleDumpTest, WriterProducesGoldenBytes) {
  const std::string recording = ReadGolden("link.sent");
  RecordingReader reader(recording);
  StreamWalker walker;
  MessageEncoder encoders[kLaneCount];
  int bundles = 0;
  for (absl::string_view frame; reader.Next(&frame);) {
    writer_.Clear();
    const auto add = [&](const StreamWalker::Message& message) {
      AddRecord(message.decoded->group, message.decoded->message, &writer_);
    };
    ASSERT_EQ(walker.Take(frame, add), "");
    if (writer_.empty()) continue;
    EntryView entry;
    const MessageView bundle = BundleMessage(writer_.records(), writer_.totals(), &entry);
    EXPECT_EQ(Encoded(0, bundle, &encoders[static_cast<int>(walker.header().lane)]),
              frame.substr(kFrameHeaderBytes));
    ++bundles;
  }
  EXPECT_EQ(bundles, 4);
}

TEST_F(BundleDumpTest, RecordsAreMarkedAndNumberedAmongSingleMessages) {
  made_.Data(Lane::kAppend, 1);
  Record(writer_.records(), writer_.totals());
  made_.Data(Lane::kAppend, 1);
  EXPECT_EQ(Dump(made_.file()), "");
  ASSERT_EQ(lines_.size(), 4u);
  const size_t length = writer_.records().size() / 2;
  const size_t offset = made_.file().find(std::string(writer_.records())) + length;
  EXPECT_EQ(lines_[2],
            MessageLine({true, 2, offset, length},
                        R"("epoch":1,"lane":"append","frame":4,"group":8,"bundled":true)",
                        append_.view()));
  for (const size_t i : {0, 3}) EXPECT_FALSE(absl::StrContains(lines_[i], "bundled"));
}

TEST_F(BundleDumpTest, RecordsOfBundleInFragmentsHaveOffsetOfLastFrame) {
  Record(writer_.records(), writer_.totals(), Lane::kAppend, /*piece_bytes=*/40);
  EXPECT_EQ(Dump(made_.file()), "");
  ASSERT_EQ(lines_.size(), 2u);
  RecordingReader reader(made_.file());
  size_t offset = 0;
  for (absl::string_view frame; reader.Next(&frame);) offset = frame.data() - made_.file().data();
  EXPECT_EQ(
      lines_[1],
      MessageLine({true, 1, offset, writer_.records().size() / 2},
                  R"("epoch":1,"lane":"append","frame":4,"group":8,"pieces":2,"bundled":true)",
                  append_.view()));
}

TEST_F(BundleDumpTest, MalformedHeadStopsTheDump) {
  std::string records(writer_.records());
  records[records.size() / 2 + 2] = static_cast<char>(MessageType::kSnap);
  Record(records, writer_.totals());
  ExpectError(1,
              "frame 3, after 1 messages: bad_message: record 2 of a bundle has a malformed head, "
              "at byte 20 of the records");
}

TEST_F(BundleDumpTest, MalformedBodyStopsTheDump) {
  std::string records(writer_.records());
  records[3] |= '\x80';
  Record(records, writer_.totals());
  ExpectError(0, "record 1 of a bundle has a malformed body, at byte 0 of the records");
}

TEST_F(BundleDumpTest, WrongTotalsStopTheDump) {
  Record(writer_.records(), {2, 3, 14});
  ExpectError(2,
              "a bundle announces 2 records, 3 entries and 14 bytes of payload, but has 2 records, "
              "2 entries and 14 bytes of payload");
}

TEST_F(BundleDumpTest, BundleInLaneBulkStopsTheDump) {
  Record(writer_.records(), writer_.totals(), Lane::kBulk);
  ExpectError(0, "a bundle is in lane bulk");
}

TEST_F(BundleDumpTest, BundleWithoutEntryStopsTheDump) {
  made_.OwnMessage(Lane::kAppend, TestMessage(kBundleType, 1), /*piece_bytes=*/0);
  ExpectError(0, "a bundle must have one entry of 1 to 32400 bytes");
}

}  // namespace
}  // namespace hawser
