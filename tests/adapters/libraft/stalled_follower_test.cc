// Tests what the real libraft and its adapter keep for a follower that is slow or has no memory.

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"
#include "tests/support/recording_raft.h"

namespace hawser::libraft {
namespace {

// Keeps the writes of one server from its disk while this object exists.
class StalledDisk {
 public:
  explicit StalledDisk(RaftNode* node) : disk_(DiskOf(node->io())), append_(disk_->append) {
    instance = this;
    disk_->append = [](raft_io*, raft_io_append* request, const raft_entry* entries, unsigned n,
                       raft_io_append_cb callback) {
      instance->bytes_before_last_ = instance->bytes_;
      for (unsigned i = 0; i < n; ++i) instance->bytes_ += entries[i].buf.len;
      instance->writes_.emplace_back(
          [=] { EXPECT_EQ(instance->append_(instance->disk_, request, entries, n, callback), 0); });
      return 0;
    };
  }
  ~StalledDisk() {
    disk_->append = append_;
    for (const auto& write : writes_) write();
  }

  size_t bytes() const { return bytes_; }
  size_t bytes_before_last() const { return bytes_before_last_; }

 private:
  static inline StalledDisk* instance = nullptr;

  raft_io* const disk_;
  const decltype(raft_io::append) append_;
  std::vector<std::function<void()>> writes_;
  size_t bytes_ = 0;
  size_t bytes_before_last_ = 0;
};

class StalledFollowerTest : public RaftClusterTest {
 protected:
  static constexpr size_t kMiB = 1 << 20;

  // Commits 16 MiB while the disk of a follower stalls, and returns how much has waited for it.
  // Awaits each of the first `expected_mib` there, or the other follower could set a pace at which
  // the leader's queue overflows.
  size_t BytesForStalledDisk(uint64_t memory_bytes_max, size_t expected_mib) {
    RaftNode::Settings settings;
    settings.io.transport.memory_bytes_max = memory_bytes_max;
    settings.io.transport.link_policy = LinkPolicy::kGrpc;
    MakeCluster(settings);
    RaftNode* const leader = AwaitLeader();
    if (leader == nullptr) return 0;
    Commit(leader, 1);
    ExpectAllApplied();
    RaftNode* const follower = FollowerOf(leader);
    size_t bytes = 0;
    {
      const StalledDisk disk(follower);
      for (size_t mib = 1; mib <= 16; ++mib) {
        Commit(leader, 1, kMiB);
        if (mib > expected_mib) continue;
        EXPECT_TRUE(loop_.RunUntil([&] { return disk.bytes() >= mib * kMiB; })) << mib;
      }
      // Two heartbeats later, the follower has got all that it accepts.
      for (int i = 0; i < 2; ++i) {
        const raft_time heard_ms = follower->server()->election_timer_start;
        EXPECT_TRUE(
            loop_.RunUntil([&] { return follower->server()->election_timer_start != heard_ms; }));
      }
      EXPECT_EQ(follower->leader(), leader->id());
      bytes = disk.bytes();
#ifdef HAWSER_LIBRAFT_0_22
      // This leader repeats all unconfirmed entries in one append, and one append that is larger
      // than all that waits passes on top of the limit (Transport::Charge).
      if (bytes - disk.bytes_before_last() > kMiB) bytes = disk.bytes_before_last();
#endif
    }
    EXPECT_TRUE(loop_.RunUntil([&] { return follower->applied().size() == commands_.size(); }));
    EXPECT_TRUE(follower->applied() == commands_);
    return bytes;
  }
};

TEST_F(StalledFollowerTest, StalledDiskGetsAThirdOfTheMemoryAndCatchesUp) {
  const size_t bytes = BytesForStalledDisk(24 * kMiB, 6);
  EXPECT_GE(bytes, 6 * kMiB);
  EXPECT_LE(bytes, 8 * kMiB);
}

TEST_F(StalledFollowerTest, StalledDiskGetsAllEntriesByDefault) {
  EXPECT_GT(BytesForStalledDisk(0, 13), 12 * kMiB);
}

// Calls the raft_io of a server that does not lead, as a leader of either version would.
TEST_F(StalledFollowerTest, ProbesDoNotPileUpBehindTheFirstOne) {
  RaftNode::Settings settings;
  settings.io.transport.cluster_id = "test";
  RaftNode node(&loop_, 1, settings);
  node.Start();
  OneThreadRaft follower;
  Options options;
  options.node_id = 2;
  options.cluster_id = "test";
  options.loop_mode = LoopMode::kPoll;
  const std::unique_ptr<Transport> peer = *Transport::Create(options, &follower);
  ASSERT_TRUE(peer->AddPeer(1, {node.address()}).ok() && peer->Start().ok());
  const auto await = [&](const std::function<bool()>& done) {
    return loop_.RunUntil([&] { return peer->Poll(absl::InfinitePast()), done(); });
  };
  ASSERT_TRUE(await([&] { return !follower.up.empty(); }));
  std::string data(10000, 'p');
  raft_entry entry = {1, RAFT_COMMAND, {data.data(), data.size()}, nullptr};
  raft_message probe{};
  probe.type = RAFT_IO_APPEND_ENTRIES;
  probe.server_id = 2;
  probe.server_address = peer->listen_address().c_str();
  probe.append_entries.entries = &entry;
  probe.append_entries.n_entries = 1;
  for (const raft_index index : {7, 7, 7, 6}) {
    probe.append_entries.prev_log_index = index;
    ASSERT_EQ(node.io()->send(node.io(), nullptr, &probe, nullptr), 0);
  }
  EXPECT_TRUE(
      await([&] { return !follower.messages.empty() && follower.messages.back().index == 6; }));
  EXPECT_EQ(follower.messages.size(), 2u);
  node.Stop();
}

}  // namespace
}  // namespace hawser::libraft
