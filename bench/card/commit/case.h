#ifndef HAWSER_BENCH_CARD_COMMIT_CASE_H_
#define HAWSER_BENCH_CARD_COMMIT_CASE_H_

// What one measurement of commits on the card does.

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "bench/card/commit/node.h"
#include "transport/options.h"

namespace hawser::card {

inline constexpr uint32_t kFollowersMax = 8;

// A leader sends an entry of 64 bytes to all followers, and waits for all responses before it
// sends the next. Each member of this struct is a setting of --cases.
struct Case {
  LoopKind loop = LoopKind::kThread;
  std::optional<LoopKind> follower_loop;  // By default, that of the leader.
  // True if a thread other than that of the event loop calls Send.
  bool other_thread = false;
  // True if that thread also polls the followers, so that two cores are enough. They then run in
  // the leader's process, whose counts include theirs.
  bool near = false;
  uint32_t followers = 1;
  // The time from a commit to the next Send, in which the sender is busy. With LoopKind::kThread,
  // this needs `other_thread`, because the leader otherwise sends inside OnMessage.
  uint32_t gap_us = 0;
  uint32_t spin_us = 0;
  uint32_t rdma_spin_us_max = Tuning().rdma_spin_us_max;
  bool encrypted = false;
  bool grpc = false;  // True if the nodes use gRPC on loopback instead of the card.
  // True if nothing is sent, and only the CPU time is measured.
  bool idle = false;

  Options OptionsOf(NodeId id) const;
};

// Parses settings such as "loop=level,followers=2,grpc".
absl::StatusOr<Case> ParseCase(absl::string_view text);

}  // namespace hawser::card

#endif  // HAWSER_BENCH_CARD_COMMIT_CASE_H_
