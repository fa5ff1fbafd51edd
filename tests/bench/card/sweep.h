#ifndef HAWSER_TESTS_BENCH_CARD_SWEEP_H_
#define HAWSER_TESTS_BENCH_CARD_SWEEP_H_

// Looks for lost wake-ups on the card in shared memory. They appear only if messages follow each
// other at certain distances, so a leader sweeps the time between appends from 0 to 200 us.
//
// Timers cannot wake the nodes meanwhile (HoldTimers). A message that would wait for a timer waits
// forever instead, so no time has to be measured. A slow machine can hide a fault, but not feign
// one.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "tests/bench/card/node.h"
#include "transport/options.h"

namespace hawser::card {

// How long the nodes poll, and how long a frame takes.
struct Polling {
  uint32_t spin_us;
  uint32_t rdma_spin_us_max;
  uint32_t delay_ns;
};

// Returns the settings with which each kind of loop is swept.
std::vector<Polling> PollingsToSweep();

// The follower is node 2. It must accept node 1, and send one response for each append.
Options FollowerOptions(const Polling& polling);
// Returns FollowerOptions for the C interface, as name=value.
std::vector<std::string> FollowerOptionLines(const Polling& polling);

// Runs a leader with this kind of loop, which sends from the thread of the loop and from another
// one. Returns an error if a response does not arrive. REQUIRES: the process has a card.
absl::Status Sweep(LoopKind kind, const Polling& polling, const std::string& follower_address);

}  // namespace hawser::card

#endif  // HAWSER_TESTS_BENCH_CARD_SWEEP_H_
