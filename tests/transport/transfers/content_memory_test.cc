// Tests that the memory of transfers follows Options::memory_bytes_max.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <future>
#include <memory>
#include <string>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "base/one_thread.h"
#include "tests/support/recording_raft.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/store_at.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"
#include "tests/transport/transfers/transfer_nodes.h"
#include "transport/content_io.h"
#include "transport/memory/content_share.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr int64_t kMiB = 1 << 20;
constexpr int64_t kLimitBytes = 16 * kMiB;
constexpr int kTransfers = 64;

TEST(ContentShareTest, TransfersThatStallOneAfterTheOtherKeepLessThanHalfOfTheLimit) {
  for (const uint64_t limit : {kLimitBytes, 100 * kMiB, 1024 * kMiB}) {
    uint64_t kept = 0;
    for (int users = 1; users <= kTransfers; ++users) {
      const ContentShare share = ContentShare::Of(limit, users);
      kept += share.window_bytes() + share.segment_bytes();
    }
    EXPECT_LT(kept, limit / 2);
  }
}

// Node 1 sends a file to node 2 as the snapshot of many groups. Both are in this process.
// The parameter is the limit of the sender.
class ContentMemoryTest : public ::testing::TestWithParam<uint64_t> {
 protected:
  static std::unique_ptr<Transport> Create(NodeId node, RaftHandler* handler) {
    Options options;
    options.node_id = node;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.memory_bytes_max = node == 1 ? GetParam() : kLimitBytes;
    options.incoming_snapshots_max = 4 * kTransfers;  // All of them get a place.
    return Transport::Create(options, handler).value();
  }
  void SetUp() override {
    directory_.Write("original", content_);
    raft_b_.on_snapshot = [this](NodeId, GroupId group, const MessageView&) {
      OneThread& disk = group < kTransfers ? disk_ : other_disk_;
      return StoreAt(directory_.Path(absl::StrCat(group)), disk.executor());
    };
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok() && b_->Start().ok());
    before_ = static_cast<int64_t>(ResidentBytes());
  }

  void Send(GroupId group) {
    MessageView message;
    message.type = MessageType::kSnap;
    a_->SendSnapshot(2, group, message, ReadFile(directory_.Path("original"), reads_.executor()),
                     absl::InfiniteFuture(), [this](const CallResult& result) {
                       EXPECT_EQ(result.status, CallStatus::kOk) << result.text;
                       ++ended_;
                     });
  }
  // Waits until `count` transfers have ended, and records the memory in the meantime.
  bool End(int count) {
    while (ended_ < count) {
      const int before = ended_;
      const auto has_progress = [&] {
        growth_ = std::max(growth_, static_cast<int64_t>(ResidentBytes()) - before_);
        return ended_ > before || ended_ >= count;
      };
      if (!WaitUntil(has_progress)) return false;
    }
    return true;
  }
  void ExpectCopiesWithinLimit() {
    std::printf("both nodes have grown by %d MiB\n", static_cast<int>(growth_ / kMiB));
    EXPECT_TRUE(kFreedIsKept || growth_ < static_cast<int64_t>(kLimitBytes + GetParam()));
    for (int group = 1; group <= kTransfers; ++group) {
      EXPECT_TRUE(directory_.Read(absl::StrCat(group)) == content_) << group;
    }
  }

  const TestDirectory directory_;
  const std::string content_ = TestContent(2 * kMiB + 7);
  std::atomic<int> ended_{0};
  int64_t before_ = 0;
  int64_t growth_ = 0;
  OneThread reads_;
  OneThread disk_;
  OneThread other_disk_;  // For the last group.
  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  const std::unique_ptr<Transport> a_ = Create(1, &raft_a_);
  const std::unique_ptr<Transport> b_ = Create(2, &raft_b_);
};

INSTANTIATE_TEST_SUITE_P(Senders, ContentMemoryTest,
                         ::testing::Values(kLimitBytes, 64 * kLimitBytes));

TEST_P(ContentMemoryTest, TransfersToAHungDiskStayWithinTheLimitAndHoldUpNoOther) {
  {
    std::promise<void> repaired;
    disk_.executor()([wait = repaired.get_future()] { wait.wait(); });
    const absl::Cleanup repair = [&repaired] { repaired.set_value(); };
    for (int group = 1; group <= kTransfers; ++group) Send(group);
    ASSERT_TRUE(End(1));
  }
  ASSERT_TRUE(End(kTransfers));
  ExpectCopiesWithinLimit();
}

}  // namespace
}  // namespace hawser
