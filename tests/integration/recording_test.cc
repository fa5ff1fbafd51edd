// Tests that the recordings of a real link contain exactly the messages that were sent, and
// that the codec's counters agree.

#include <dirent.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "codec/raftpb_wire.h"
#include "tests/integration/tested_link.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "tools/streamdump/message_line.h"
#include "tools/streamdump/stream_walker.h"
#include "transport/link/recording/link_recorder.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr int kAppends = 500;
constexpr uint64_t kGroups = 7;

std::string MakeDirectory(const std::string& name) {
  std::string path = absl::StrCat(testing::TempDir(), "/", name);
  mkdir(path.c_str(), 0700);
  return path;
}

// Returns the contents of the files in `directory` whose names end with `suffix`.
std::vector<std::string> FilesOf(const std::string& directory, absl::string_view suffix) {
  std::vector<std::string> files;
  DIR* const open = opendir(directory.c_str());
  EXPECT_NE(open, nullptr);
  while (const dirent* entry = readdir(open)) {
    if (!absl::EndsWith(entry->d_name, suffix)) continue;
    std::ifstream in(absl::StrCat(directory, "/", entry->d_name), std::ios::binary);
    files.emplace_back(std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>());
  }
  closedir(open);
  std::sort(files.begin(), files.end());
  return files;
}

// Returns a message and its group as JSON.
std::string LineOf(uint64_t group, const MessageView& message) {
  return MessageLine({}, absl::StrCat("\"group\":", group), message);
}

// Returns the messages of intact recordings as JSON.
std::vector<std::string> MessagesOf(const std::vector<std::string>& files) {
  std::vector<std::string> messages;
  for (const std::string& file : files) {
    RecordingReader reader(file);
    StreamWalker walker;
    absl::string_view frame;
    while (reader.Next(&frame)) {
      const std::string error = walker.Take(frame, [&](const StreamWalker::Message& message) {
        messages.push_back(LineOf(message.decoded->group, message.decoded->message));
      });
      EXPECT_EQ(error, "");
    }
    EXPECT_EQ(reader.error(), "");
  }
  return messages;
}

// Runs two nodes that record their links.
struct Pair {
  Pair(const std::string& name, bool checksums, Compression compression = Compression::kOff) {
    for (int i = 0; i < 2; ++i) {
      Options options;
      options.node_id = i + 1;
      options.cluster_id = "test";
      options.peer_silent_ms = 10000;
      options.checksums = checksums;
      options.compression = compression;
      options.record_directory = directories[i] = MakeDirectory(absl::StrCat(name, i + 1));
      nodes[i] = *Transport::Create(OnlyTestedLink(options), &raft[i]);
    }
  }

  void Connect() {
    for (auto& node : nodes) ASSERT_TRUE(node->Start().ok());
    // Node 2 must know node 1 before node 1 connects. A refused connection would be recorded, too.
    ASSERT_TRUE(nodes[1]->AddPeer(1, {}).ok());
    ASSERT_TRUE(nodes[0]->AddPeer(2, {nodes[1]->listen_address()}).ok());
    for (TestedLinkRaft& one : raft) {
      ASSERT_TRUE(one.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
    }
  }

  // Stops both nodes, which completes the recordings.
  void Stop() {
    for (auto& node : nodes) node->Stop(absl::ZeroDuration());
    for (auto& node : nodes) node.reset();
  }

  TestedLinkRaft raft[2];
  std::unique_ptr<Transport> nodes[2];
  std::string directories[2];
};

// Records a link with compressed messages in new directories, and compares what was recorded.
void RecordCompressedMessages(Compression compression, int attempt, CompressionCounts* counts,
                              size_t* recorded_bytes) {
  Pair pair(absl::StrCat("compressed", attempt, "_"), false, compression);
  ASSERT_NO_FATAL_FAILURE(pair.Connect());
  std::vector<std::string> sent;
  for (uint64_t i = 0; i < 3000; ++i) {
    const std::string field = absl::StrCat("name: ", i * i * i, ", value: ", i * 7919 % 1000, "; ");
    std::string data;
    while (data.size() < (i % 1000 == 50 ? 300000 : i % 400)) data += field;
    const TestAppend append(i, data);
    // Without a limit, the queue could be full.
    ASSERT_TRUE(pair.raft[1].WaitFor(
        [&](const Recorded& seen) { return i < 500 || seen.messages.size() > i - 500; }));
    ASSERT_EQ(pair.nodes[0]->Send(2, 1, append.view()), SendResult::kAccepted);
    sent.push_back(LineOf(1, append.view()));
  }
  ASSERT_TRUE(pair.raft[1].WaitFor(
      [&](const Recorded& seen) { return seen.messages.size() == sent.size(); }));
  *counts = pair.nodes[0]->Describe().peers[0].compression;
  pair.Stop();
  const std::vector<std::string> files = FilesOf(pair.directories[0], ".sent");
  EXPECT_EQ(MessagesOf(files), sent);
  ASSERT_EQ(files.size(), 1u);
  *recorded_bytes = files[0].size();
}

TEST(RecordingIntegrationTest, CompressedMessagesAreRecorded) {
  CompressionCounts counts;
  size_t recorded_bytes = 0;
  int attempt = 0;
  // A payload is sent as it is if the compressor's thread gets no processor within 2 ms.
  ASSERT_TRUE(WaitUntil([&] {
    RecordCompressedMessages(Compression::kOn, ++attempt, &counts, &recorded_bytes);
    return HasFailure() || counts.sent_bytes < counts.payload_bytes / 2;
  }));
  EXPECT_LT(recorded_bytes, counts.payload_bytes * 2 / 3);
}

TEST(RecordingIntegrationTest, MessagesWithAHistoryAreRecorded) {
  CompressionCounts counts;
  size_t recorded_bytes = 0;
  RecordCompressedMessages(Compression::kStream, /*attempt=*/0, &counts, &recorded_bytes);
  EXPECT_GT(counts.history_bytes, 0u);
  EXPECT_LT(recorded_bytes, counts.payload_bytes / 2);
}

TEST(RecordingIntegrationTest, BothEndsRecordSentMessages) {
  Pair pair("both", false);
  ASSERT_NO_FATAL_FAILURE(pair.Connect());
  auto& raft = pair.raft;
  auto& nodes = pair.nodes;
  std::vector<std::string> sent;
  uint64_t raftpb_bytes = 0;
  for (int i = 0; i < kAppends; ++i) {
    // Some messages are larger than a frame.
    const TestAppend append(i / kGroups, std::string(i % 100 == 50 ? 300000 : i % 300, 'x'));
    ASSERT_EQ(nodes[0]->Send(2, i % kGroups, append.view()), SendResult::kAccepted);
    sent.push_back(LineOf(i % kGroups, append.view()));
    raftpb_bytes += RaftpbSize(append.view());
  }
  ASSERT_TRUE(
      raft[1].WaitFor([&](const Recorded& seen) { return seen.messages.size() == kAppends; }));
  const auto app = static_cast<size_t>(MessageType::kApp);
  const CodecTally out = nodes[0]->Describe().peers[0].codec_sent[app];
  const CodecTally in = nodes[1]->Describe().peers[0].codec_received[app];
  pair.Stop();

  for (const CodecTally& tally : {out, in}) {
    EXPECT_EQ(tally.predicted + tally.missed, uint64_t{kAppends});
    // The first message of each group and the large messages do not use a short form.
    EXPECT_EQ(tally.missed, kGroups + kAppends / 100);
    // The tally contains an estimate.
    EXPECT_NEAR(static_cast<double>(tally.raftpb_bytes), static_cast<double>(raftpb_bytes),
                0.01 * static_cast<double>(raftpb_bytes));
    EXPECT_LT(tally.bytes, raftpb_bytes);
    EXPECT_EQ(tally.bytes, out.bytes);
  }
  EXPECT_EQ(MessagesOf(FilesOf(pair.directories[0], ".sent")), sent);
  EXPECT_EQ(MessagesOf(FilesOf(pair.directories[1], ".received")), sent);
  EXPECT_EQ(FilesOf(pair.directories[0], ".sent"), FilesOf(pair.directories[1], ".received"));
}

// Returns true if `file` is damaged and all messages before the damage are as in `sent`.
bool RefusedUnchanged(const std::string& file, const std::vector<std::string>& sent) {
  RecordingReader reader(file);
  StreamWalker walker;
  absl::string_view frame;
  size_t messages = 0;
  bool unchanged = true;
  while (reader.Next(&frame)) {
    const std::string error = walker.Take(frame, [&](const StreamWalker::Message& message) {
      unchanged = unchanged && messages < sent.size() &&
                  LineOf(message.decoded->group, message.decoded->message) == sent[messages];
      ++messages;
    });
    if (!error.empty()) return unchanged;
  }
  return unchanged && !reader.error().empty();
}

TEST(RecordingIntegrationTest, FlippedBitIsDetectedWithChecksums) {
  Pair pair("checksums", true);
  ASSERT_NO_FATAL_FAILURE(pair.Connect());
  for (int i = 0; i < 10; ++i) {
    const TestAppend append(i / 2, std::string(i, 'x'));
    ASSERT_EQ(pair.nodes[0]->Send(2, i % 2, append.view()), SendResult::kAccepted);
    ASSERT_EQ(pair.nodes[1]->Send(1, i % 2, TestMessage(MessageType::kAppResp, i)),
              SendResult::kAccepted);
  }
  for (TestedLinkRaft& raft : pair.raft) {
    ASSERT_TRUE(raft.WaitFor([&](const Recorded& seen) { return seen.messages.size() == 10; }));
  }
  pair.Stop();
  for (const char* direction : {".sent", ".received"}) {
    const std::vector<std::string> files = FilesOf(pair.directories[0], direction);
    ASSERT_EQ(files.size(), LinksOfStream());
    std::string file = MessagesOf({files[0]}).empty() ? files.back() : files[0];
    const std::vector<std::string> sent = MessagesOf(files);
    EXPECT_EQ(sent.size(), 10u);
    EXPECT_FALSE(RefusedUnchanged(file, sent));
    for (size_t bit = 0; bit < file.size() * 8; ++bit) {
      file[bit / 8] ^= static_cast<char>(1 << bit % 8);
      ASSERT_TRUE(RefusedUnchanged(file, sent)) << direction << " bit " << bit;
      file[bit / 8] ^= static_cast<char>(1 << bit % 8);
    }
  }
}

TEST(RecordingIntegrationTest, MissingDirectoryIsRefused) {
  TestedLinkRaft raft;
  Options options;
  options.node_id = 1;
  options.cluster_id = "test";
  options.record_directory = testing::TempDir() + "/not/there";
  const absl::Status status = Transport::Create(options, &raft).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
  EXPECT_TRUE(absl::StrContains(status.message(), "record_directory")) << status;
}

}  // namespace
}  // namespace hawser
