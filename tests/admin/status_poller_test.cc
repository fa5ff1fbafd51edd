#include "admin/server/status_poller.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "absl/time/time.h"
#include "tests/support/wait_until.h"

namespace hawser::admin {
namespace {

constexpr uint32_t kIntervalMs = 20;

// Counts the calls from the poller's thread and keeps the last snapshot.
class Latch {
 public:
  void Set(const SharedSnapshot& snapshot) {
    const std::lock_guard<std::mutex> lock(mu_);
    snapshot_ = snapshot;
    ++count_;
    changed_.notify_all();
  }
  bool Await(int count) {
    std::unique_lock<std::mutex> lock(mu_);
    return changed_.wait_for(lock, std::chrono::seconds(20), [&] { return count_ >= count; });
  }
  int count() {
    const std::lock_guard<std::mutex> lock(mu_);
    return count_;
  }
  SharedSnapshot snapshot() {
    const std::lock_guard<std::mutex> lock(mu_);
    return snapshot_;
  }

 private:
  std::mutex mu_;
  std::condition_variable changed_;
  int count_ = 0;
  SharedSnapshot snapshot_;
};

class Watching : public StatusPoller::Watcher {
 public:
  void OnSnapshot(const SharedSnapshot& snapshot) override { latch.Set(snapshot); }
  Latch latch;
};

// Returns the status of two peers. Each call changes the epoch of node 1 and a counter of node 2.
TransportStatus Look() {
  static std::atomic<uint32_t> looks{0};
  TransportStatus status;
  status.node = 9;
  status.peers.resize(2);
  status.peers[0].node = 1;
  status.peers[0].send_epoch = ++looks;
  status.peers[1].node = 2;
  status.peers[1].frames_sent = looks;
  return status;
}

// Waits until the poller has taken more than `number` snapshots, and returns the newest one.
// Returns nullptr after 20 s.
SharedSnapshot AwaitSnapshotAfter(const StatusPoller& poller, uint64_t number) {
  const auto taken = [&] { return poller.looks() > number; };
  return WaitUntil(taken, absl::Seconds(20)) ? poller.newest() : nullptr;
}

TEST(StatusPollerTest, StatusIsReadOnceASecondWithoutCallers) {
  StatusPoller poller(Look, {kIntervalMs, 1, 1});
  const SharedSnapshot first = AwaitSnapshotAfter(poller, 0);
  ASSERT_NE(first, nullptr);
  const SharedSnapshot later = AwaitSnapshotAfter(poller, first->number);
  ASSERT_NE(later, nullptr);
  const int64_t seconds = static_cast<int64_t>(later->number - first->number);
  EXPECT_GE(later->taken_ns - first->taken_ns, seconds * 1000000000);
}

TEST(StatusPollerTest, CallersWithinAnIntervalShareOneSnapshot) {
  StatusPoller poller(Look, {60000, 1, 100});
  Latch latch;
  for (int i = 1; i <= 50; ++i) {
    ASSERT_TRUE(poller.Get([&](const SharedSnapshot& snapshot) { latch.Set(snapshot); }));
    ASSERT_TRUE(latch.Await(i));
  }
  EXPECT_EQ(poller.looks(), 1u);
  EXPECT_EQ(latch.snapshot()->list.node().node(), 9u);
  EXPECT_EQ(latch.snapshot()->list.streams_size(), 2);
}

TEST(StatusPollerTest, WatchersShareSnapshots) {
  StatusPoller poller(Look, {kIntervalMs, 200, 1});
  std::vector<std::shared_ptr<Watching>> watchers;
  for (int i = 0; i < 200; ++i) {
    watchers.push_back(std::make_shared<Watching>());
    ASSERT_TRUE(poller.Add(watchers.back()));
  }
  for (const auto& watcher : watchers) ASSERT_TRUE(watcher->latch.Await(3));
  int most = 0;
  for (const auto& watcher : watchers) {
    poller.Remove(watcher.get());
    most = std::max(most, watcher->latch.count());
  }
  EXPECT_LE(most, static_cast<int>(poller.looks()) + 1);
}

TEST(StatusPollerTest, SnapshotNamesLastChangeOfEachStream) {
  StatusPoller poller(Look, {kIntervalMs, 1, 1});
  const auto watcher = std::make_shared<Watching>();
  ASSERT_TRUE(poller.Add(watcher));
  ASSERT_TRUE(watcher->latch.Await(3));
  const SharedSnapshot snapshot = watcher->latch.snapshot();
  EXPECT_EQ(snapshot->changed[0], snapshot->number);
  EXPECT_EQ(snapshot->changed[1], 1u);
  poller.Remove(watcher.get());
}

TEST(StatusPollerTest, WatchersAndCallersAboveTheLimitsAreRefused) {
  std::mutex closed;
  closed.lock();
  StatusPoller poller(
      [&] {
        const std::lock_guard<std::mutex> lock(closed);
        return Look();
      },
      {kIntervalMs, 1, 2});
  EXPECT_TRUE(poller.Add(std::make_shared<Watching>()));
  EXPECT_FALSE(poller.Add(std::make_shared<Watching>()));
  Latch latch;
  // The first snapshot is not complete until `closed` is unlocked, so that callers have to wait.
  int taken = 0;
  for (int i = 0; i < 5; ++i) {
    taken += poller.Get([&](const SharedSnapshot& snapshot) { latch.Set(snapshot); });
  }
  EXPECT_EQ(taken, 2);
  closed.unlock();
  EXPECT_TRUE(latch.Await(2));
}

TEST(StatusPollerTest, CallersAfterStopReceiveNoSnapshot) {
  std::atomic<bool> looking{false};
  std::mutex closed;
  closed.lock();
  Latch latch;
  StatusPoller poller(
      [&] {
        looking = true;
        const std::lock_guard<std::mutex> lock(closed);
        return Look();
      },
      {kIntervalMs, 1, 8});
  const auto done = [&](const SharedSnapshot& snapshot) { latch.Set(snapshot); };
  ASSERT_TRUE(poller.Get(done));
  while (!looking) {
  }
  closed.unlock();
  ASSERT_TRUE(latch.Await(1));
  poller.Stop();
  // After Stop, Get calls `done` with nullptr at once.
  ASSERT_TRUE(poller.Get(done));
  ASSERT_TRUE(latch.Await(2));
  EXPECT_EQ(latch.snapshot(), nullptr);
}

// Keeps the poller's thread busy until `released` is set.
class BusyWatcher : public StatusPoller::Watcher {
 public:
  void OnSnapshot(const SharedSnapshot&) override {
    entered = true;
    WaitUntil([this] { return released.load(); });
  }
  std::atomic<bool> entered{false};
  std::atomic<bool> released{false};
};

TEST(StatusPollerTest, CallerThatWaitsDuringStopReceivesNoSnapshot) {
  Latch latch;
  StatusPoller poller(Look, {1, 1, 1});
  const auto watcher = std::make_shared<BusyWatcher>();
  ASSERT_TRUE(poller.Add(watcher));
  ASSERT_TRUE(WaitUntil([&] { return watcher->entered.load(); }));
  // A caller is refused as soon as another one waits, and until the poller stops.
  const auto done = [&](const SharedSnapshot& snapshot) { latch.Set(snapshot); };
  ASSERT_TRUE(WaitUntil([&] { return !poller.Get(done); }));
  const int served = latch.count();
  std::thread stopper([&] { poller.Stop(); });
  EXPECT_TRUE(WaitUntil([&] { return poller.Get([](const SharedSnapshot&) {}); }));
  watcher->released = true;
  stopper.join();
  EXPECT_EQ(latch.count(), served + 1);
  EXPECT_EQ(latch.snapshot(), nullptr);
}

// A poller that reads `statuses` in order, and then the last one again and again.
class ScriptedPoller {
 public:
  explicit ScriptedPoller(const std::vector<TransportStatus>& statuses)
      : poller(
            [statuses, next = size_t{0}]() mutable {
              return statuses[std::min(next++, statuses.size() - 1)];
            },
            {1, 1, 1}) {
    EXPECT_TRUE(poller.Add(std::make_shared<Watching>()));
    EXPECT_TRUE(WaitUntil([&] { return poller.looks() >= statuses.size(); }));
    list = poller.newest()->list;
  }

  StatusPoller poller;
  StreamList list;  // After the last status.
};

// Returns a node whose peer 2 has had `outages`, the last one for `reason`. Peer 3 has had none.
TransportStatus WithOutages(uint64_t outages, CloseReason reason = CloseReason::kLinkError) {
  TransportStatus status;
  status.node = 1;
  status.peers.resize(2);
  status.peers[0].node = 2;
  status.peers[0].outages = outages;
  status.peers[0].down_reason = reason;
  status.peers[1].node = 3;
  return status;
}

TEST(StatusPollerTest, FailuresAreTheUnintendedOutagesSinceTheStart) {
  const ScriptedPoller script(
      {WithOutages(4), WithOutages(6), WithOutages(7, CloseReason::kDrained), WithOutages(8)});
  EXPECT_EQ(script.list.streams(0).outages(), 8u);
  EXPECT_EQ(script.list.streams(0).failures(), 3u);
  EXPECT_EQ(script.list.streams(1).failures(), 0u);
}

TEST(StatusPollerTest, FailuresOfPeerThatWasAddedAgainStartAtZero) {
  const ScriptedPoller script({WithOutages(0), WithOutages(5), WithOutages(0), WithOutages(1)});
  EXPECT_EQ(script.list.streams(0).failures(), 1u);
}

TEST(StatusPollerTest, SnapshotOfLeaderSaysHowFarAndHowSlowTheFollowerIs) {
  TransportStatus status;
  status.node = 1;
  status.busiest_groups.push_back({5, 64, 6400});
  PeerStatus& peer = status.peers.emplace_back();
  peer.node = 2;
  peer.state = PeerState::kUp;
  peer.logs.push_back({5, /*sent_term=*/7, 1000, /*received_term=*/7, 0, 960});
  peer.logs[0].confirmed_term = 7;
  peer.response_waiting_ms = 30;
  const ScriptedPoller script({status});
  EXPECT_TRUE(script.list.node().leads());
  EXPECT_EQ(script.list.node().behind_note(), "");
  EXPECT_EQ(script.list.streams(0).behind().entries(), 40u);
  EXPECT_EQ(script.list.streams(0).delay().response_us(), 30000);
  const History history = script.poller.history().Get();
  ASSERT_EQ(history.events_size(), 1);
  EXPECT_EQ(history.events(0).what(), "connected");
  EXPECT_TRUE(WaitUntil([&] { return script.poller.newest()->responds; }));
}

TEST(StatusPollerTest, SnapshotWithoutAppendsSaysThatTheLagIsNotKnown) {
  const ScriptedPoller script({WithOutages(0)});
  EXPECT_FALSE(script.list.node().leads());
  EXPECT_EQ(script.list.node().behind_note().find("It is not known how far"), 0u);
}

}  // namespace
}  // namespace hawser::admin
