// Tests of snapshots that take longer than libraft's time limits, or that cannot be installed.

#include <iostream>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/time/clock.h"
#include "adapters/libraft/follower_progress.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"

namespace hawser::libraft {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class RaftSnapshotTest : public RaftClusterTest {
 protected:
  RaftSnapshotTest() {
    settings_.snapshot_threshold = 16;
    settings_.snapshot_trailing = 4;
    settings_.io.transport.log_sink = [this](const LogLine& line) {
      const std::lock_guard<std::mutex> lock(mu_);
      log_.emplace_back(line.text);
    };
  }

  void TearDown() override {
    nodes_.clear();  // The servers write to `log_`.
    if (!HasFailure()) return;
    for (const std::string& line : log_) std::cerr << line << "\n";
  }

  // Starts a cluster with a snapshot of 64 commands, and a follower without data that needs it.
  void StartWithEmptyFollower(size_t command_bytes) {
    MakeCluster(settings_);
    leader_ = AwaitLeader();
    ASSERT_NE(leader_, nullptr);
    follower_ = FollowerOf(leader_);
    follower_->Stop();
    follower_->Wipe();
    const raft* const server = leader_->server();
    // libraft sends a snapshot, which would be an old one, only to a server that has responded.
    AwaitSilence(*server, follower_->id());
    Commit(leader_, 64, command_bytes);
    // Applies commands until the last snapshot is so new that no other one follows.
    const auto snapshot_is_new = [&] {
      return server->last_applied < SnapshotIndexOf(*server) + settings_.snapshot_threshold;
    };
    while (!snapshot_is_new() && !HasFailure()) {
      Commit(leader_, 1);
      EXPECT_TRUE(loop_.RunUntil([&] { return !HandlesSnapshot(*server); }));
    }
    follower_->Start();
  }

  // Returns true if the log of any server contains a line with `text`.
  bool Logged(absl::string_view text) {
    const std::lock_guard<std::mutex> lock(mu_);
    for (const std::string& line : log_) {
      if (absl::StrContains(line, text)) return true;
    }
    return false;
  }

  // Returns how many snapshots of the leader the follower has not installed.
  uint64_t FailedSnapshots() {
    for (const PeerStatus& peer : TransportOf(leader_->io())->Describe().peers) {
      if (peer.node == follower_->id()) return peer.snapshots.failed;
    }
    return 0;
  }

  // Returns how many bytes `node` has received from `from`.
  static uint64_t BytesFrom(RaftNode* node, const RaftNode* from) {
    for (const PeerStatus& peer : TransportOf(node->io())->Describe().peers) {
      if (peer.node == from->id()) return peer.frame_bytes_received;
    }
    return 0;
  }

  RaftNode::Settings settings_;
  RaftNode* leader_ = nullptr;
  RaftNode* follower_ = nullptr;

 private:
  // Waits until the leader `server` notices that `node` does not respond.
  void AwaitSilence(const raft& server, raft_id node) {
#ifdef HAWSER_LIBRAFT_0_22
    const absl::Time silent = absl::Now() + absl::Milliseconds(server.election_timeout);
    EXPECT_TRUE(loop_.RunUntil([&] { return absl::Now() > silent; }));
#else
    const raft_progress* const progress = ProgressOf(server, node);
    EXPECT_TRUE(loop_.RunUntil([&] { return !progress->recent_recv; }));
#endif
  }

  std::mutex mu_;
  std::vector<std::string> log_;
};

// The transfer takes about 2 s. libraft would send the snapshot again after 300 ms.
TEST_F(RaftSnapshotTest, SlowSnapshotIsSentOnce) {
  settings_.install_snapshot_timeout_ms = 300;
  settings_.io.transport.content_bytes_per_s_max = 2 * kMiB;
  StartWithEmptyFollower(64 * 1024);
  ExpectAllApplied();
  EXPECT_EQ(follower_->snapshots_restored(), 1);
  EXPECT_LT(BytesFrom(follower_, leader_), 6 * kMiB);
  EXPECT_TRUE(Logged("libraft: sending snapshot"));
}

// The state machine of the follower fails. The next snapshot repairs the follower. With libraft
// 0.22, a restart does.
TEST_F(RaftSnapshotTest, FailedRestoreIsReportedOnBothSides) {
  settings_.install_snapshot_timeout_ms = 300;
  StartWithEmptyFollower(1024);
  follower_->FailRestores(1);
  EXPECT_TRUE(loop_.RunUntil([&] {
    return Logged("was received but not installed: libraft cannot store or restore") &&
           Logged("has failed after") && Logged("bytes: libraft cannot store or restore");
  }));
#ifdef HAWSER_LIBRAFT_0_22
  // libraft has stored the snapshot, and does not get it again.
  EXPECT_TRUE(follower_->applied().empty());
  follower_->Stop();
  follower_->Start();
#else
  // libraft mistakes the snapshot that it could not restore for a part of its log, and would
  // confirm it when it arrives again.
  EXPECT_TRUE(loop_.RunUntil([&] { return FailedSnapshots() > 1; }));
  EXPECT_TRUE(follower_->applied().empty());
  Commit(leader_, 32, 1024);
#endif
  ExpectAllApplied();
}

// Sends snapshots as libraft does. The follower already has their entries.
class RaftSnapshotSendTest : public RaftSnapshotTest {
 protected:
  struct Sent {
    raft_io_send request{};
    std::string data = std::string(2 * kMiB, 's');
    int status = -1;
  };

  void SetUp() override {
    settings_.io.transport.content_bytes_per_s_max = 2 * kMiB;
    MakeCluster(settings_);
    leader_ = AwaitLeader();
    ASSERT_NE(leader_, nullptr);
    follower_ = FollowerOf(leader_);
    Commit(leader_, 5);
    ExpectAllApplied();
  }

  void Send(Sent* sent, raft_index last_index) {
    raft_message message{};
    message.type = RAFT_IO_INSTALL_SNAPSHOT;
    message.server_id = follower_->id();
    message.server_address = follower_->address().c_str();
    raft_install_snapshot& snapshot = message.install_snapshot;
    snapshot.term = snapshot.last_term = leader_->server()->current_term;
    snapshot.last_index = last_index;
    snapshot.conf_index = 1;
    snapshot.conf = leader_->server()->configuration;
    snapshot.data = {&sent->data[0], sent->data.size()};
    sent->request.data = sent;
    EXPECT_EQ(leader_->io()->send(leader_->io(), &sent->request, &message,
                                  [](raft_io_send* request, int status) {
                                    static_cast<Sent*>(request->data)->status = status;
                                  }),
              0);
  }
};

TEST_F(RaftSnapshotSendTest, RepeatedSnapshotEndsAtOnceAndTheTransferContinues) {
  Sent first;
  Sent again;
  Send(&first, 3);
  Send(&again, 3);
  EXPECT_TRUE(loop_.RunUntil([&] { return again.status != -1; }));
  EXPECT_EQ(again.status, 0);
  EXPECT_EQ(first.status, -1);
  EXPECT_TRUE(loop_.RunUntil([&] { return first.status != -1; }));
  EXPECT_EQ(first.status, 0);
  EXPECT_LT(BytesFrom(follower_, leader_), 3 * kMiB);
}

#ifdef HAWSER_LIBRAFT_0_22

// libraft sends its newest snapshot each time, so the older one must arrive at some time.
TEST_F(RaftSnapshotSendTest, NewerSnapshotDoesNotInterruptOlderOne) {
  Sent older;
  Sent newer;
  Send(&older, 3);
  Send(&newer, 4);
  EXPECT_TRUE(loop_.RunUntil([&] { return newer.status != -1; }));
  EXPECT_EQ(newer.status, 0);
  EXPECT_EQ(older.status, -1);
  EXPECT_TRUE(loop_.RunUntil([&] { return older.status != -1; }));
  EXPECT_EQ(older.status, 0);
}

#else

// An error for the older snapshot would make libraft abort the newer one.
TEST_F(RaftSnapshotSendTest, NewerSnapshotReplacesOlderOneWithoutError) {
  Sent older;
  Sent newer;
  Send(&older, 3);
  Send(&newer, 4);
  EXPECT_TRUE(loop_.RunUntil([&] { return older.status != -1; }));
  EXPECT_EQ(older.status, 0);
  EXPECT_EQ(newer.status, -1);
  EXPECT_TRUE(loop_.RunUntil([&] { return newer.status != -1; }));
  EXPECT_EQ(newer.status, 0);
}

#endif

}  // namespace
}  // namespace hawser::libraft
