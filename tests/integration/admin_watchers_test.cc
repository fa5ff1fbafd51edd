// Tests many watchers of one admin server, some of which read slowly or not at all. Memory must be
// bounded, and the server must not query the transport more often than for one watcher.

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "tests/integration/admin_pair.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

constexpr int kWatchers = 200;
constexpr uint32_t kIntervalMs = 20;

int64_t UsedKib() { return static_cast<int64_t>(UsedBytes() / 1024); }

int64_t NowMs() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

// Watches all streams and counters on a separate connection. Reads an update only when Read is
// called.
class Watcher {
 public:
  explicit Watcher(const AdminPair& pair) : stub_(pair.Stub()), context_(AdminPair::Context()) {
    admin::WatchStreamsRequest request;
    request.set_counters(true);
    reader_ = stub_->WatchStreams(context_.get(), request);
  }
  ~Watcher() {
    context_->TryCancel();
    reader_->Finish();
  }
  bool Read() { return reader_->Read(&update_); }
  const admin::StreamsUpdate& update() const { return update_; }
  void Cancel() { context_->TryCancel(); }
  grpc::Status Finish() { return reader_->Finish(); }

 private:
  std::unique_ptr<admin::Admin::Stub> stub_;
  std::unique_ptr<grpc::ClientContext> context_;
  std::unique_ptr<grpc::ClientReader<admin::StreamsUpdate>> reader_;
  admin::StreamsUpdate update_;
};

TEST(AdminWatchersTest, ManyWatchersCostOneQueryPerInterval) {
  admin::AdminOptions options;
  options.interval_ms = kIntervalMs;
  options.watchers_max = kWatchers;
  options.watcher_stalled_ms = 600000;  // Watchers that do not read must keep their places.
  AdminPair pair(options);
  std::vector<std::unique_ptr<Watcher>> watchers(kWatchers);
  for (auto& watcher : watchers) watcher = std::make_unique<Watcher>(pair);
  for (const auto& watcher : watchers) ASSERT_TRUE(watcher->Read());
  // One more watcher exceeds watchers_max.
  Watcher late(pair);
  EXPECT_FALSE(late.Read());

  const int64_t used_kib = UsedKib();
  const int64_t began_ms = NowMs();
  const uint64_t looks_before = pair.admin->looks();
  // The watchers with even numbers continue to read; the others do not.
  uint64_t updates = 0;
  for (int round = 0; round < 20; ++round) {
    for (int i = 0; i < kWatchers; i += 2) {
      ASSERT_TRUE(watchers[i]->Read());
      ++updates;
    }
    ASSERT_TRUE(pair.Delivers(50));
  }
  const int64_t took_ms = NowMs() - began_ms;
  const uint64_t looks = pair.admin->looks() - looks_before;
  const int64_t grown_kib = UsedKib() - used_kib;
  std::printf("%d watchers: %llu updates read in %lld ms, %llu queries, memory grew by %lld KiB\n",
              kWatchers, static_cast<unsigned long long>(updates), static_cast<long long>(took_ms),
              static_cast<unsigned long long>(looks), static_cast<long long>(grown_kib));
  // The server queries the transport once per interval for all watchers together.
  EXPECT_LE(looks, static_cast<uint64_t>(took_ms) / kIntervalMs + 2);
  EXPECT_LT(grown_kib, 64 * 1024);
  const PeerStatus status = pair.a->Describe().peers[0];
  EXPECT_TRUE(status.ledger.Balanced());
  EXPECT_EQ(status.ledger.lost_total().messages, 0u);
}

// A slow watcher skips updates, and the next update contains the number of skipped ones.
TEST(AdminWatchersTest, SlowWatcherGetsNewestUpdate) {
  admin::AdminOptions options;
  options.interval_ms = 10;
  // With a sanitizer on a busy machine, the 100 queries below outlast the default.
  options.watcher_stalled_ms = 3600000;
  AdminPair pair(options);
  // The updates of 100 streams soon fill the receive window of a connection.
  for (NodeId node = 10; node < 110; ++node) ASSERT_TRUE(pair.a->AddPeer(node, {}).ok());
  Watcher slow(pair);
  ASSERT_TRUE(slow.Read());
  const uint64_t first = slow.update().number();
  ASSERT_TRUE(WaitUntil([&] { return pair.admin->looks() >= first + 100; }));
  uint64_t skipped = 0;
  uint64_t last = first;
  uint64_t reads = 0;
  while (skipped == 0) {
    ASSERT_TRUE(slow.Read());
    ASSERT_GT(slow.update().number(), last);
    last = slow.update().number();
    skipped += slow.update().skipped();
    ++reads;
  }
  EXPECT_EQ(reads + skipped, last - first);
}

TEST(AdminWatchersTest, StalledWatcherIsDisconnected) {
  admin::AdminOptions options;
  options.interval_ms = 10;
  options.watchers_max = 1;
  options.watcher_stalled_ms = 300;
  AdminPair pair(options);
  for (NodeId node = 10; node < 110; ++node) ASSERT_TRUE(pair.a->AddPeer(node, {}).ok());
  Watcher stalled(pair);
  ASSERT_TRUE(stalled.Read());
  // Another watcher is accepted once the stalled one is disconnected.
  const int64_t deadline_ms = NowMs() + 60000;
  bool taken = false;
  while (!taken && NowMs() < deadline_ms) {
    Watcher next(pair);
    taken = next.Read();
  }
  EXPECT_TRUE(taken);
}

}  // namespace
}  // namespace hawser
