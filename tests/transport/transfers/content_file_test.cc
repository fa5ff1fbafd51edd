// Tests transfers between files through the public API, with threads and gRPC links.

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <memory>
#include <random>
#include <set>
#include <sstream>
#include <string>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/one_thread.h"
#include "tests/support/recording_raft.h"
#include "tests/support/store_at.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser {
namespace {

std::string Contents(const std::string& path) {
  std::ostringstream content;
  content << std::ifstream(path, std::ios::binary).rdbuf();
  return content.str();
}

class ContentFileTest : public ::testing::Test {
 protected:
  static std::unique_ptr<Transport> Create(NodeId node, RaftHandler* handler) {
    Options options;
    options.node_id = node;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.content_bytes_per_s_max = 64 << 20;
    auto transport = Transport::Create(options, handler);
    return transport.ok() ? *std::move(transport) : nullptr;
  }
  void SetUp() override {
    const std::string pattern = absl::StrCat(::testing::TempDir(), "/content.XXXXXX");
    directory_ = pattern;
    ASSERT_NE(mkdtemp(&directory_[0]), nullptr);
    copy_ = Path("copy");
    a_ = Create(1, &raft_a_);
    b_ = Create(2, &raft_b_);
    ASSERT_TRUE(a_ != nullptr && b_ != nullptr);
    raft_b_.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return StoreAt(copy_, thread_.executor());
    };
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok() && b_->Start().ok());
  }
  std::string Path(const std::string& name) const { return absl::StrCat(directory_, "/", name); }

  // Sends the file `name` as a snapshot, and waits until the transfer has ended.
  CallStatus Send(const std::string& name) {
    std::atomic<bool> ended{false};
    CallStatus status = CallStatus::kOk;
    MessageView message;
    message.type = MessageType::kSnap;
    a_->SendSnapshot(2, 0, message, ReadFile(Path(name), thread_.executor()),
                     absl::InfiniteFuture(), [&](CallResult result) {
                       status = result.status;
                       ended = true;
                     });
    EXPECT_TRUE(WaitUntil([&] { return ended.load(); }));
    return status;
  }

  std::string directory_;
  std::string copy_;  // Where node 2 stores snapshots.
  OneThread thread_;
  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

TEST_F(ContentFileTest, FileIsCopied) {
  const std::string content(5 * 1000 * 1000 + 7, 'x');
  std::ofstream(Path("original"), std::ios::binary) << content;
  std::ofstream(Path("copy"), std::ios::binary) << "old";
  EXPECT_EQ(Send("original"), CallStatus::kOk);
  EXPECT_TRUE(Contents(Path("copy")) == content);
  EXPECT_NE(access(Path("copy.partial").c_str(), F_OK), 0);
}

TEST_F(ContentFileTest, FailedTransferKeepsOldFile) {
  std::ofstream(Path("copy"), std::ios::binary) << "old";
  EXPECT_EQ(Send("missing"), CallStatus::kCancelled);
  EXPECT_EQ(Contents(Path("copy")), "old");
}

TEST_F(ContentFileTest, FileThatCannotBeWrittenEndsTransfer) {
  std::ofstream(Path("original"), std::ios::binary) << "content";
  copy_ = Path("missing/copy");
  EXPECT_EQ(Send("original"), CallStatus::kServerError);
}

// Shuts down the TCP connections between the nodes of this process.
void CutConnections() {
  for (int fd = 0; fd < 256; ++fd) {
    sockaddr_storage address;
    socklen_t length = sizeof(address);
    if (getpeername(fd, reinterpret_cast<sockaddr*>(&address), &length) == 0) {
      shutdown(fd, SHUT_RDWR);
    }
  }
}

TEST_F(ContentFileTest, TransferContinuesAfterLostConnections) {
  constexpr uint64_t kBytes = 40 << 20;
  constexpr int kCuts = 20;
  std::string content(kBytes, '\0');
  char* const bytes = content.data();
  for (uint64_t at = 0; at < kBytes; at += sizeof(at)) {
    const uint64_t word = at * 0x9e3779b97f4a7c15u;
    std::memcpy(bytes + at, &word, sizeof(word));
  }
  std::ofstream(Path("original"), std::ios::binary) << content;
  std::mt19937 random(1);
  std::set<uint64_t> offsets;
  while (offsets.size() < kCuts) offsets.insert(random() % (kBytes * 9 / 10));
  std::thread cutter([&] {
    for (const uint64_t offset : offsets) {
      EXPECT_TRUE(WaitUntil([&] {
        const TransportStatus status = a_->Describe();
        return !status.transfers.empty() && status.transfers[0].bytes_sent >= offset &&
               status.transfers[0].bytes_total == kBytes;
      }));
      CutConnections();
    }
  });
  EXPECT_EQ(Send("original"), CallStatus::kOk);
  cutter.join();
  EXPECT_TRUE(Contents(Path("copy")) == content);
  const PeerStatus peer = a_->Describe().peers[0];
  EXPECT_GE(peer.disconnects, kCuts / 2);
  std::printf("%d connections were lost; %.1f MiB were sent for %.1f MiB\n",
              static_cast<int>(peer.disconnects),
              static_cast<double>(peer.frame_bytes_sent) / (1 << 20),
              static_cast<double>(kBytes) / (1 << 20));
}

// Provides content without an end.
class EndlessReader : public ContentReader {
 public:
  void Read(Done done) override {
    // Links may use the bytes longer than the reader exists.
    static const auto* const content = new std::string(200000, 'x');
    std::move(done)(ContentSegment{*content, {}});
  }
};

TEST_F(ContentFileTest, StopEndsTransfer) {
  for (int i = 0; i < 3; ++i) {
    std::atomic<int> ends{0};
    CallStatus status = CallStatus::kOk;
    MessageView message;
    message.type = MessageType::kSnap;
    a_->SendSnapshot(2, 0, message, std::make_unique<EndlessReader>(), absl::InfiniteFuture(),
                     [&](CallResult result) {
                       status = result.status;
                       ++ends;
                     });
    EXPECT_TRUE(WaitUntil([&] {
      const TransportStatus described = a_->Describe();
      return !described.transfers.empty() && described.transfers[0].bytes_sent > 0;
    }));
    a_->Stop(absl::Seconds(20 * i));
    EXPECT_EQ(ends, 1);
    EXPECT_NE(status, CallStatus::kOk);
    a_ = Create(1, &raft_a_);
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok() && a_->Start().ok());
  }
}

}  // namespace
}  // namespace hawser
