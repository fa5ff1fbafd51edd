#ifndef HAWSER_BENCH_CARD_COMMIT_MEMBERS_H_
#define HAWSER_BENCH_CARD_COMMIT_MEMBERS_H_

// The processes of the leader and the followers of one measurement.

#include <atomic>
#include <cstdint>
#include <vector>

#include "bench/card/commit/case.h"
#include "tools/card/card.h"

namespace hawser::card {

// What a measurement has found.
struct Result {
  // The time from Send until the leader handles the last response.
  double p50_us = 0;
  double mean_us = 0;
  double p99_us = 0;
  uint64_t commits = 0;
  // The totals of all commits. With Case::near, the process of the leader has the followers, too.
  Counts leader;
  Counts first_follower;
  // Only with Case::idle: the CPU time of all nodes, in percent of one core.
  double idle_percent = 0;
};

// The memory that the processes of a measurement share.
struct Board {
  // The port of each follower, or 0 until it listens.
  std::atomic<uint32_t> ports[kFollowersMax] = {};
  std::atomic<bool> connected{false};
  Result result;
};

// Runs a follower, of which the first has the number 0, until its process is killed.
[[noreturn]] void RunFollower(const Case& what, uint32_t number, Board* board);

// Runs the leader, measures for `seconds`, and writes the result to `board`. Case::other_thread
// runs on `sender_cores`. With Case::idle, runs until the process is killed.
void RunLeader(const Case& what, double seconds, const std::vector<int>& sender_cores,
               Board* board);

}  // namespace hawser::card

#endif  // HAWSER_BENCH_CARD_COMMIT_MEMBERS_H_
