#ifndef HAWSER_BENCH_REPLICATION_REPLICA_LEADER_H_
#define HAWSER_BENCH_REPLICATION_REPLICA_LEADER_H_

// The leader's part of the replication logic, shared by all contestants: decides what to send and
// what is committed, and measures how long that takes.

#include <array>
#include <cstdint>
#include <vector>

#include "absl/types/span.h"
#include "bench/support/latency_histogram.h"
#include "bench/support/workload.h"

namespace hawser::bench {

// The number of messages by which a follower may lag behind, in addition to the depth, before the
// leader stops appending. Without this limit, a contestant could win by neglecting one follower.
inline constexpr int kMaxLagMessages = 256;

// The entries of one MsgApp: first_index to first_index + entries_per_message - 1.
struct AppendRange {
  uint64_t first_index = 0;
  uint64_t commit = 0;
};

// A ReplicaLeader keeps `depth` entries uncommitted: when an entry commits, it appends another one.
// In an open loop, it appends each entry at its time instead, and measures from that time even if
// the entry was appended later because too many others were uncommitted.
// It decides what to send to each follower and records the time from the append to the commit of
// each entry. An entry is committed when a majority of the cluster has it: the leader and enough
// followers that acknowledged it by a MsgAppResp. A ReplicaLeader stores indexes and times, but no
// entries.
//
// There is one per leader process, or per thread of a Ready loop. It lives through all phases, and
// indexes continue from phase to phase. It does no I/O, reads no clock, and does not allocate
// memory during a phase.
//
// Threads: not thread-safe.
// Invariant: neither the committed index nor an index sent to a follower exceeds the last index.
class ReplicaLeader {
 public:
  explicit ReplicaLeader(const Workload& workload);

  // Starts a phase at `now_ns`. Entries appended from now on are measured. The first ones are ready
  // to be sent when this method returns.
  // REQUIRES: Idle().
  void BeginPhase(const PhaseGoal& goal, int64_t now_ns);

  // Stores the next message for `follower` in `range`. Returns false if there is none.
  bool NextMessage(int follower, AppendRange* range);

  // Returns true if NextMessage() has a message for `follower`.
  bool HasMessage(int follower) const { return next_index_[follower] <= last_index_; }

  // Records that `follower` has all entries up to `index`. This may commit entries and append new
  // ones. Returns false if the follower acknowledged entries that it was not sent, which is an
  // error of the contestant.
  bool OnAppResp(int follower, uint64_t index, int64_t now_ns);

  // Appends the entries that are due at `now_ns` in an open loop. Returns when the next ones are
  // due, or the maximum value if there are none.
  int64_t AppendDue(int64_t now_ns);

  // Returns false if every follower was sent all entries and has sent all responses that are due.
  bool AwaitsResponse() const;

  // Returns true if the goal of the phase is reached, and the leader awaits no response.
  bool Idle() const { return !appending_ && !AwaitsResponse(); }

  // Returns the duration, the number of entries and the latencies of the last phase.
  Measurement Result() const { return CombinedResult({this}); }
  // Returns the result of leaders that have run their last phases side by side.
  static Measurement CombinedResult(absl::Span<const ReplicaLeader* const> leaders);

  int followers() const { return followers_; }
  int entries_per_message() const { return static_cast<int>(entries_per_message_); }

 private:
  void Commit(int64_t now_ns);
  void AppendWhatFits(int64_t now_ns);
  uint64_t MajorityIndex() const;
  // Returns when the entry `index` of this phase is due in an open loop.
  int64_t DueNs(uint64_t index) const;
  int64_t& StartOf(uint64_t index) { return start_ns_[index & start_mask_]; }

  const int followers_;
  const uint64_t depth_;
  const uint64_t entries_per_message_;
  const uint64_t ack_every_;
  const uint64_t rate_;  // 0 in a closed loop.
  const uint64_t max_lag_;

  uint64_t last_index_ = 0;
  uint64_t committed_ = 0;
  std::array<uint64_t, kMaxFollowers> next_index_;
  std::array<uint64_t, kMaxFollowers> match_index_;
  // A ring buffer with the append times of the uncommitted entries.
  std::vector<int64_t> start_ns_;
  uint64_t start_mask_;

  // The goal of the phase: one of them is 0.
  uint64_t goal_entries_ = 0;
  int64_t goal_ns_ = 0;
  bool appending_ = false;
  uint64_t last_of_phase_ = 0;  // Used only in an open loop.
  uint64_t first_of_phase_ = 1;
  int64_t begin_ns_ = 0;
  int64_t end_ns_ = 0;
  LatencyHistogram latencies_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_REPLICA_LEADER_H_
