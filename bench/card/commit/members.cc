#include "bench/card/commit/members.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <iostream>
#include <numeric>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "bench/support/placement.h"

namespace hawser::card {
namespace {

// The term of an append tells the followers whether it is measured.
constexpr uint64_t kWarmUpTerm = 1;
constexpr uint64_t kMeasuredTerm = 2;
constexpr uint64_t kLastTerm = 3;

constexpr NodeId kFirstFollower = 2;
constexpr size_t kCommitsMax = 1 << 20;
constexpr double kWarmUpShare = 0.2;

// Runs the event loop until the process is killed. No other thread wakes up meanwhile.
[[noreturn]] void RunForever(Node* node, LoopKind loop) {
  while (loop == LoopKind::kThread) pause();
  while (true) node->Turn();
}

class CountingFollower : public Follower {
 public:
  void Start(const Case& what, LoopKind loop, uint32_t number, Board* board) {
    if (number == 0) counts_ = &board->result.first_follower;
    Follower::Start(what.OptionsOf(kFirstFollower + number), loop);
    const std::string& address = node().transport().listen_address();
    board->ports[number] = std::stoul(address.substr(address.rfind(':') + 1));
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    if (message.term != term_ && counts_ != nullptr) {
      term_ = message.term;
      *counts_ = term_ == kLastTerm ? ReadCounts() - *counts_ : ReadCounts();
    }
    Follower::OnMessage(from, group, message, std::move(lease));
  }

 private:
  uint64_t term_ = kWarmUpTerm;
  Counts* counts_ = nullptr;
};

// A Leader has one entry in flight. The thread that sends it and the thread of the event loop take
// turns, and `in_flight_` hands over the other members.
class Leader : public RaftHandler {
 public:
  Leader(const Case& what, double seconds, Board* board)
      : case_(what),
        measured_ns_(seconds * 1e9),
        board_(board),
        times_ns_(kCommitsMax),
        near_(what.near ? what.followers : 0),
        node_(what.OptionsOf(1), what.loop, this) {}

  void Run(const std::vector<int>& sender_cores) {
    Connect();
    if (case_.idle) RunForever(&node_, case_.loop);
    if (case_.other_thread) {
      std::thread sender([&] {
        bench::BindToCores(sender_cores);
        SendFromOtherThread();
      });
      while (!done_) node_.Turn();
      sender.join();
    } else {
      while (!board_->connected) node_.Turn();
      SendFromLoop();
    }
    Summarize();
  }

 private:
  void Connect() {
    for (uint32_t i = 0; i < near_.size(); ++i) near_[i].Start(case_, LoopKind::kBusy, i, board_);
    for (uint32_t i = 0; i < case_.followers; ++i) {
      while (board_->ports[i] == 0) absl::SleepFor(absl::Milliseconds(1));
      const std::string address = absl::StrCat("127.0.0.1:", board_->ports[i].load());
      HAWSER_CHECK(node_.transport().AddPeer(kFirstFollower + i, {address}).ok());
    }
    HAWSER_CHECK(node_.transport().Start().ok());
  }

  void SendFromLoop() {
    while (!done_) {
      PassGap();
      node_.SendBetweenTurns([this] { Propose(); });
      while (in_flight_) node_.Turn();
    }
  }

  void SendFromOtherThread() {
    while (!board_->connected) LetFollowersRun();
    while (!done_) {
      PassGap();
      Propose();
      while (in_flight_) LetFollowersRun();
    }
    node_.transport().Wake();
  }

  void LetFollowersRun() {
    for (const Follower& follower : near_) follower.node().Turn();
    // The followers can be on this core. The card does not count a call that is made like this.
    if (near_.empty()) syscall(SYS_sched_yield);
  }

  void PassGap() const {
    const int64_t end_ns = committed_ns_ + int64_t{case_.gap_us} * 1000;
    while (case_.gap_us > 0 && NowNs() < end_ns) {
    }
  }

  void Propose() {
    in_flight_.store(true, std::memory_order_relaxed);
    const uint64_t index = index_++;
    const uint64_t term = term_;
    proposed_ns_ = NowNs();
    for (NodeId to = kFirstFollower; to < kFirstFollower + case_.followers; ++to) {
      EntryView entry;
      const MessageView append = AppendAfter(index, term, to, &entry);
      HAWSER_CHECK(node_.transport().Send(to, 0, append) == SendResult::kAccepted);
    }
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    if (++responses_ < case_.followers) return;
    responses_ = 0;
    committed_ns_ = NowNs();
    RecordCommit();
    if (!done_ && case_.gap_us == 0 && !case_.other_thread) return Propose();
    in_flight_.store(false, std::memory_order_release);
  }

  void RecordCommit() {
    Result& result = board_->result;
    if (index_ == 1) term_end_ns_ = committed_ns_ + std::llround(kWarmUpShare * measured_ns_);
    if (term_ == kMeasuredTerm) times_ns_[result.commits++] = committed_ns_ - proposed_ns_;
    if (term_ == kLastTerm) {
      done_ = true;
    } else if (committed_ns_ >= term_end_ns_ || result.commits == kCommitsMax) {
      ++term_;
      term_end_ns_ = committed_ns_ + std::llround(measured_ns_);
      result.leader = term_ == kLastTerm ? ReadCounts() - result.leader : ReadCounts();
    }
  }

  void Summarize() {
    Result& result = board_->result;
    times_ns_.resize(result.commits);
    std::sort(times_ns_.begin(), times_ns_.end());
    const auto us = [](int64_t ns) { return static_cast<double>(ns) / 1000; };
    result.p50_us = us(times_ns_[result.commits / 2]);
    result.p99_us = us(times_ns_[result.commits * 99 / 100]);
    result.mean_us = us(std::accumulate(times_ns_.begin(), times_ns_.end(), int64_t{0})) /
                     static_cast<double>(result.commits);
  }

  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override {
    if (up && ++connected_ == case_.followers) board_->connected = true;
  }

  void OnUnreachable(NodeId node, const LossReport& report) override {
    if (done_ || !board_->connected) return;
    std::cerr << "the leader has lost its connection to node " << node << "\n";
    std::_Exit(1);
  }

  const Case case_;
  const double measured_ns_;
  Board* const board_;
  uint32_t connected_ = 0;
  uint32_t responses_ = 0;
  uint64_t index_ = 0;
  uint64_t term_ = kWarmUpTerm;
  int64_t term_end_ns_ = 0;
  int64_t proposed_ns_ = 0;
  int64_t committed_ns_ = 0;
  std::vector<int64_t> times_ns_;
  alignas(64) std::atomic<bool> in_flight_{false};
  alignas(64) std::atomic<bool> done_{false};
  std::vector<CountingFollower> near_;
  Node node_;
};

}  // namespace

void RunFollower(const Case& what, uint32_t number, Board* board) {
  CountingFollower follower;
  const LoopKind loop = what.follower_loop.value_or(what.loop);
  follower.Start(what, loop, number, board);
  RunForever(&follower.node(), loop);
}

void RunLeader(const Case& what, double seconds, const std::vector<int>& sender_cores,
               Board* board) {
  Leader(what, seconds, board).Run(sender_cores);
}

}  // namespace hawser::card
