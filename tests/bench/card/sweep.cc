#include "tests/bench/card/sweep.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tools/card/card.h"

namespace hawser::card {
namespace {

constexpr NodeId kFollower = 2;
constexpr int kGapsUs[] = {0, 1, 2, 3, 5, 7, 10, 14, 20, 24, 28, 35, 45, 60, 80, 100, 140, 200};
// Enough appends for a node to adapt its polling to their distance.
constexpr int kBurstAppends = 50;
constexpr int kCommits = 20;
// How long a response may take. Only a failure takes this time.
constexpr int kPatienceSeconds = 30;
// A node that gets no CPU time must not be taken for dead.
constexpr uint32_t kSilentMs = 600'000;

Options OptionsOf(NodeId id, const Polling& polling) {
  Options options = OptionsOnCard(id);
  options.spin_us = polling.spin_us;
  options.tuning.rdma_spin_us_max = polling.rdma_spin_us_max;
  options.peer_silent_ms = kSilentMs;
  return options;
}

void BusyFor(int us) {
  const int64_t end_ns = NowNs() + int64_t{us} * 1000;
  while (NowNs() < end_ns) {
  }
}

// A Leader sends the appends of a sweep. Its functions return false once it has given up.
class Leader : public RaftHandler {
 public:
  Leader(LoopKind kind, const Polling& polling)
      : kind_(kind), node_(OptionsOf(1, polling), kind, this) {}
  ~Leader() override { close(ended_event_); }

  absl::Status Run(const std::string& follower_address) {
    HAWSER_CHECK(node_.transport().AddPeer(kFollower, {follower_address}).ok());
    HAWSER_CHECK(node_.transport().Start().ok());
    std::thread watchdog([this] { Watch(); });
    std::string where = "while connecting";
    const bool succeeded = SweepFromBothThreads(&where);
    End();
    watchdog.join();
    HoldTimers(false);
    if (succeeded) return absl::OkStatus();
    return absl::DeadlineExceededError(
        (lost_ ? "the link was lost " : "a message waits for a timer ") + where);
  }

 private:
  bool SweepFromBothThreads(std::string* where) {
    runs_loop_ = kind_ != LoopKind::kThread;
    if (!Await([this] { return connected_.load(); }) || !Commit()) return false;
    HoldTimers(true);
    if (!runs_loop_) return SweepGaps(where);
    if (!SweepGaps(where)) return false;
    runs_loop_ = false;
    std::thread loop([this] {
      while (!ended_) node_.Turn();
    });
    const bool succeeded = SweepGaps(where);
    End();
    loop.join();
    return succeeded;
  }

  bool SweepGaps(std::string* where) {
    for (const int gap_us : kGapsUs) {
      *where = absl::StrCat("with ", gap_us, " us between appends from ",
                            runs_loop_ ? "the loop" : "another thread");
      for (int i = 0; i < kBurstAppends; ++i) {
        BusyFor(gap_us);
        Send();
      }
      // The pause lets the nodes stop polling, so that the next append must wake them.
      if (!AwaitResponses()) return false;
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      for (int i = 0; i < kCommits; ++i) {
        BusyFor(gap_us);
        if (!Commit()) return false;
      }
    }
    return true;
  }

  void Send() {
    EntryView entry;
    const MessageView append = AppendAfter(sent_++, /*term=*/1, kFollower, &entry);
    const auto send = [&] {
      if (node_.transport().Send(kFollower, 0, append) != SendResult::kAccepted) lost_ = true;
    };
    if (runs_loop_) return node_.SendBetweenTurns(send);
    send();
  }

  bool Commit() {
    Send();
    return AwaitResponses();
  }

  bool AwaitResponses() {
    return Await([this] { return responses_ == sent_; });
  }

  // Blocks instead of polling, because a node that polls sends PINGs, which would wake its peer.
  template <typename Condition>
  bool Await(Condition condition) {
    const auto over = [&] { return condition() || ended_ || lost_; };
    while (runs_loop_ && !over()) node_.Turn();
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, over);
    return !ended_ && !lost_;
  }

  // Ends the sweep if there is no progress. Reads no clock, which would release the timers.
  void Watch() {
    pollfd ended = {ended_event_, POLLIN, 0};
    for (int quiet_seconds = 0; quiet_seconds < kPatienceSeconds && !ended_;) {
      const uint64_t seen = responses_;
      poll(&ended, 1, 1000);
      quiet_seconds = responses_ == seen ? quiet_seconds + 1 : 0;
    }
    End();
  }

  void End() {
    ended_ = true;
    eventfd_write(ended_event_, 1);
    Notify();
    node_.transport().Wake();
  }

  void Notify() {
    // A thread that has checked its condition is waiting when the lock is free.
    { const std::lock_guard<std::mutex> lock(mutex_); }
    changed_.notify_all();
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    ++responses_;
    Notify();
  }

  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override {
    connected_ = up;
    Notify();
  }

  void OnUnreachable(NodeId node, const LossReport& report) override {
    // Connecting can take so long that it is reported as an outage.
    if (responses_ > 0) lost_ = true;
    Notify();
  }

  const LoopKind kind_;
  bool runs_loop_ = false;  // True if the thread that sends also runs the event loop.
  uint64_t sent_ = 0;
  std::atomic<uint64_t> responses_{0};
  std::atomic<bool> connected_{false};
  std::atomic<bool> lost_{false};
  std::atomic<bool> ended_{false};
  std::mutex mutex_;
  std::condition_variable changed_;
  const int ended_event_ = eventfd(0, EFD_CLOEXEC);
  Node node_;
};

}  // namespace

std::vector<Polling> PollingsToSweep() {
  const Options defaults;
  return {
      {defaults.spin_us, defaults.tuning.rdma_spin_us_max, /*delay_ns=*/0},
      // A slow or busy machine polls only if the limit is higher.
      {defaults.spin_us, /*rdma_spin_us_max=*/500, /*delay_ns=*/1000},
      {/*spin_us=*/30, defaults.tuning.rdma_spin_us_max, /*delay_ns=*/1000},
  };
}

Options FollowerOptions(const Polling& polling) { return OptionsOf(kFollower, polling); }

std::vector<std::string> FollowerOptionLines(const Polling& polling) {
  const Options options = FollowerOptions(polling);
  return {"rdma_listen_address=" + options.rdma_listen_address,
          "allow_insecure_network=true",
          "link_policy=rdma",
          absl::StrCat("spin_us=", options.spin_us),
          absl::StrCat("rdma_spin_us_max=", options.tuning.rdma_spin_us_max),
          absl::StrCat("peer_silent_ms=", options.peer_silent_ms)};
}

absl::Status Sweep(LoopKind kind, const Polling& polling, const std::string& follower_address) {
  SetDelay(polling.delay_ns);
  absl::Status status = Leader(kind, polling).Run(follower_address);
  if (status.ok()) return status;
  return {status.code(), absl::StrCat(status.message(), " (spin_us=", polling.spin_us,
                                      ", rdma_spin_us_max=", polling.rdma_spin_us_max, ")")};
}

}  // namespace hawser::card
