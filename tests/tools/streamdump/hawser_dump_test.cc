#include "tools/streamdump/hawser_dump.h"

#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gtest/gtest.h"
#include "tests/support/raw_frames.h"
#include "tests/tools/streamdump/recording_maker.h"
#include "tools/streamdump/message_line.h"
#include "transport/link/recording/link_recorder.h"

namespace hawser {
namespace {

std::vector<std::string> Dumped(absl::string_view recording, bool frames, DumpResult* result) {
  std::vector<std::string> lines;
  *result =
      DumpHawser(recording, frames, [&lines](absl::string_view line) { lines.emplace_back(line); });
  return lines;
}

class HawserDumpTest : public testing::TestWithParam<bool> {};

TEST_P(HawserDumpTest, EachMessageIsOneLine) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    RecordingMaker made(seed, GetParam());
    made.MakeAll();
    DumpResult result;
    const std::vector<std::string> lines = Dumped(made.file(), false, &result);
    ASSERT_EQ(result.error, "");
    ASSERT_EQ(lines.size(), made.messages().size());
    for (size_t at = 0; at < lines.size(); ++at) {
      const SampleMessage& sent = made.messages()[at];
      EXPECT_TRUE(absl::StartsWith(lines[at], absl::StrCat("{\"seq\":", at, ","))) << lines[at];
      EXPECT_TRUE(absl::StrContains(lines[at], absl::StrCat("\"group\":", sent.group(), ",")))
          << lines[at];
      // The members of the message follow those of the recording.
      const std::string members = MessageLine({}, "", sent.view()).substr(1);
      EXPECT_TRUE(absl::EndsWith(lines[at], absl::StrCat(",", members))) << lines[at] << members;
    }
  }
}

TEST_P(HawserDumpTest, FramesArePrintedIfRequested) {
  RecordingMaker made(1, GetParam());
  made.MakeAll();
  DumpResult result;
  const std::string all = absl::StrJoin(Dumped(made.file(), true, &result), "\n");
  for (const char* part :
       {"\"frame_type\":\"hello\"", "\"node\":1,\"to_node\":2", "\"frame_type\":\"start\"",
        "\"frame_type\":\"fragment\"", "\"frame_type\":\"goaway\"", "\"pieces\":"}) {
    EXPECT_TRUE(absl::StrContains(all, part)) << part;
  }
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutChecksums, HawserDumpTest, testing::Bool());

TEST(HawserDumpTest, MessagesOfUnfinishedRecordingArePrinted) {
  RecordingMaker made(2, false);
  made.Open();
  made.StartEpoch();
  made.Data(Lane::kAppend, 3);
  DumpResult result;
  EXPECT_EQ(Dumped(absl::StrCat(made.file(), kRecordingUnfinished), false, &result).size(), 3u);
  EXPECT_TRUE(absl::StrContains(result.error, "after 3 messages: the recording is not complete"))
      << result.error;
}

TEST(HawserDumpTest, ChecksumsThatOnlyThePeerHasAskedForAreRead) {
  for (const bool agrees : {true, false}) {
    RecordingMaker made(2, /*checksums=*/true);
    Hello hello = RawHello(1, 2, 3);
    hello.features |= agrees ? kFeatureChecksumOfEither : 0;
    made.Control(FrameType::kHello, EncodeHello(hello));
    made.StartEpoch();
    made.Data(Lane::kAppend, 3);
    DumpResult result;
    EXPECT_EQ(Dumped(made.file(), false, &result).size(), agrees ? 3u : 0u);
    EXPECT_EQ(absl::StrContains(result.error, "which the HELLO does not offer"), !agrees)
        << result.error;
  }
}

TEST(HawserDumpTest, DamagedRecordingIsReportedWithPosition) {
  RecordingMaker made(2, false);
  made.Open();
  made.StartEpoch();
  made.Data(Lane::kAppend, 1);
  const size_t second = made.file().size();
  made.Data(Lane::kAppend, 1);
  DumpResult result;
  Dumped(absl::string_view(made.file()).substr(0, second + 2), false, &result);
  EXPECT_EQ(result.error,
            absl::StrCat("stopped at byte ", second, " of ", second + 2,
                         ", frame 4, after 1 messages: truncated: 2 bytes are left, a record's "
                         "length takes 4"));
  std::string damaged = made.file();
  // Changes the first byte of the second message.
  damaged[second + 20] ^= 1;
  Dumped(damaged, false, &result);
  EXPECT_TRUE(absl::StartsWith(result.error,
                               absl::StrCat("stopped at byte ", second + 4, " of ", damaged.size(),
                                            ", frame 4, after 1 messages: bad_message: bad_tag")))
      << result.error;
}

TEST(HawserDumpTest, InvalidSequenceOfFramesIsRefused) {
  const struct {
    void (*make)(RecordingMaker*);
    const char* error;
  } cases[] = {{[](RecordingMaker* made) { made->StartEpoch(); }, "bad_hello"},
               {[](RecordingMaker* made) { made->Data(Lane::kAppend, 1); }, "bad_hello"},
               {[](RecordingMaker* made) {
                  made->Open();
                  made->Open();
                },
                "bad_hello"},
               {[](RecordingMaker* made) {
                  made->Open();
                  made->Data(Lane::kAppend, 1);
                },
                "bad_epoch: no START"},
               {[](RecordingMaker* made) {
                  made->Open();
                  made->StartEpoch();
                  made->Pieces(false);
                  made->Data(Lane::kAppend, 1);
                },
                "bad_frame: a message between the fragments"},
               {[](RecordingMaker* made) {
                  made->Open();
                  made->StartEpoch();
                  made->Pieces(false);
                  made->Control(FrameType::kSwitch, "abcd");
                },
                "bad_frame: SWITCH between"},
               {[](RecordingMaker* made) {
                  made->Open();
                  made->StartEpoch();
                  made->Control(FrameType::kSwitch, "abcd");
                  made->Data(Lane::kAppend, 1);
                },
                "bad_epoch: no START"},
               {[](RecordingMaker* made) {
                  made->Open();
                  made->Control(FrameType::kGoaway, "");
                  made->Control(FrameType::kGoaway, "");
                },
                "bad_frame"}};
  for (const auto& one : cases) {
    RecordingMaker made(3, false);
    one.make(&made);
    DumpResult result;
    Dumped(made.file(), false, &result);
    EXPECT_TRUE(absl::StrContains(result.error, one.error)) << result.error;
  }
}

}  // namespace
}  // namespace hawser
