#include "tools/streamdump/msgapp_v2_dump.h"

#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "codec/msgapp_v2.h"
#include "gtest/gtest.h"

namespace hawser {
namespace {

std::string ReadFile(const std::string& name) {
  std::ifstream in("tests/golden/msgapp_v2/" + name, std::ios::binary);
  EXPECT_TRUE(in) << name;
  return std::string((std::istreambuf_iterator<char>(in)), std::istreambuf_iterator<char>());
}

// A recorded stream and the messages that etcd wrote to it. The ids are those in meta.json.
struct GoldenSet {
  const char* name;
  uint64_t local;
  uint64_t remote;

  std::string Stream() const { return ReadFile(absl::StrCat(name, "/stream.bin")); }

  std::vector<std::string> Lines() const {
    return absl::StrSplit(ReadFile(absl::StrCat(name, "/messages.jsonl")), '\n', absl::SkipEmpty());
  }

  std::vector<std::string> Dumped(absl::string_view bytes, DumpResult* result) const {
    std::vector<std::string> out;
    *result = DumpMsgAppV2(bytes, local, remote,
                           [&out](absl::string_view line) { out.emplace_back(line); });
    return out;
  }
};

// Removes the member "note", which explains a golden message.
std::string WithoutNote(const std::string& line) {
  const size_t begin = line.find("\"note\":\"");
  const size_t end = line.find("\",", begin) + 2;
  return line.substr(0, begin) + line.substr(end);
}

class MsgAppV2GoldenTest : public testing::TestWithParam<GoldenSet> {};

TEST_P(MsgAppV2GoldenTest, DumpPrintsMessagesAsSent) {
  DumpResult result;
  const std::vector<std::string> dumped = GetParam().Dumped(GetParam().Stream(), &result);
  EXPECT_EQ(result.error, "");
  const std::vector<std::string> sent = GetParam().Lines();
  ASSERT_EQ(dumped.size(), sent.size());
  for (size_t at = 0; at < sent.size(); ++at) {
    // The stream does not contain all members of a lossy message.
    const bool lossy = absl::StrContains(sent[at], "\"lossy\":true");
    EXPECT_EQ(dumped[at] == WithoutNote(sent[at]), !lossy) << dumped[at] << "\n" << sent[at];
  }
}

TEST_P(MsgAppV2GoldenTest, EncoderWritesSameBytesAsEtcd) {
  const std::string stream = GetParam().Stream();
  MsgAppV2Decoder decoder(GetParam().local, GetParam().remote);
  MsgAppV2Encoder encoder;
  for (size_t at = 0; at < stream.size();) {
    MsgAppV2Decoder::Frame frame;
    ASSERT_EQ(decoder.Decode(absl::string_view(stream).substr(at), &frame), DecodeError::kNone);
    std::string bytes(encoder.Size(frame.message), '\0');
    encoder.Encode(frame.message, &bytes[0]);
    ASSERT_EQ(bytes, stream.substr(at, frame.bytes)) << "at byte " << at;
    at += frame.bytes;
  }
}

TEST_P(MsgAppV2GoldenTest, LinkHeartbeatsAreSkipped) {
  const std::string stream = GetParam().Stream();
  DumpResult result;
  const size_t messages = GetParam().Dumped(stream, &result).size();
  const std::vector<std::string> dumped = GetParam().Dumped(
      absl::StrCat(absl::string_view("\0\0", 2), stream, absl::string_view("\0", 1)), &result);
  EXPECT_EQ(result.error, "");
  ASSERT_EQ(dumped.size(), messages);
  EXPECT_TRUE(absl::StartsWith(dumped[0], "{\"seq\":0,\"offset\":2,")) << dumped[0];
}

TEST_P(MsgAppV2GoldenTest, TruncatedStreamIsReadUpToLastCompleteMessage) {
  const std::string stream = GetParam().Stream();
  DumpResult whole;
  const std::vector<std::string> all = GetParam().Dumped(stream, &whole);
  // The end of each message in the stream. The golden streams have no link heartbeats.
  std::vector<size_t> ends = {0};
  MsgAppV2Decoder decoder(GetParam().local, GetParam().remote);
  while (ends.back() < stream.size()) {
    MsgAppV2Decoder::Frame frame;
    ASSERT_EQ(decoder.Decode(absl::string_view(stream).substr(ends.back()), &frame),
              DecodeError::kNone);
    ends.push_back(ends.back() + frame.bytes);
  }
  for (size_t size = 0; size < stream.size(); ++size) {
    DumpResult result;
    const std::vector<std::string> some =
        GetParam().Dumped(absl::string_view(stream).substr(0, size), &result);
    ASSERT_LE(some.size(), all.size());
    for (size_t at = 0; at < some.size(); ++at) {
      ASSERT_EQ(some[at], all[at]);
    }
    const size_t end = ends[some.size()];
    EXPECT_EQ(result.error.empty(), end == size);
    if (end != size) {
      EXPECT_TRUE(absl::StrContains(result.error, absl::StrCat("stopped at byte ", end, " of")));
      EXPECT_TRUE(absl::StrContains(result.error, "truncated"));
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Recorded, MsgAppV2GoldenTest,
                         testing::Values(GoldenSet{"main", 10501334649042878790u,
                                                   10276657743932975437u},
                                         GoldenSet{"zero", 2, 1}, GoldenSet{"lossy", 2, 1}),
                         [](const auto& info) { return std::string(info.param.name); });

TEST(MsgAppV2DumpTest, NonEmptySnapshotIsPrinted) {
  // {type: MsgApp, snapshot: {data: "a"}}
  const std::string frame("\x02\0\0\0\0\0\0\0\x07\x08\x03\x4a\x03\x0a\x01\x61", 16);
  std::string lines;
  const DumpResult result = DumpMsgAppV2(
      frame, 1, 2, [&lines](absl::string_view line) { absl::StrAppend(&lines, line); });
  EXPECT_EQ(result.error, "");
  EXPECT_TRUE(absl::StrContains(lines, "\"snapshot\":{\"data_base64\":\"YQ==\"")) << lines;
}

TEST(MsgAppV2DumpTest, HostileCountsAndLengthsAreRefused) {
  const std::string frames[] = {
      std::string("\x01\xff\xff\xff\xff\xff\xff\xff\xff", 9),
      std::string("\x01\0\0\0\0\0\0\0\x01\xff\xff\xff\xff\xff\xff\xff\xff", 17),
      std::string("\x02\xff\xff\xff\xff\xff\xff\xff\xff\x08", 10), std::string("\x03", 1)};
  for (const std::string& frame : frames) {
    EXPECT_NE(DumpMsgAppV2(frame, 1, 2, [](absl::string_view) {}).error, "");
  }
}

}  // namespace
}  // namespace hawser
