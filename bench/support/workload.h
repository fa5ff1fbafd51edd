#ifndef HAWSER_BENCH_SUPPORT_WORKLOAD_H_
#define HAWSER_BENCH_SUPPORT_WORKLOAD_H_

// Constants and functions that the leader and the followers of a measurement share.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "bench/replicate.pb.h"

namespace hawser::bench {

// The maximum size of a message. gRPC's limit for a received message is 4 MiB.
inline constexpr size_t kMaxMessageBytes = size_t{2} << 20;
// The maximum number of uncommitted entries. The responses to all of them must fit into HTTP/2's
// initial window (64 KiB), because a follower that blocks while it sends a response stops reading.
inline constexpr int kMaxDepth = 2048;
// The maximum number of uncommitted entries of several groups in a Ready loop, which never blocks.
inline constexpr int kMaxDepthOfGroups = 65536;
inline constexpr int kMaxFollowers = 8;

// The leader is node 1. Follower i, counted from 0, is node i + 2.
inline constexpr uint64_t kLeaderNode = 1;
inline constexpr uint64_t FollowerNode(int follower) { return static_cast<uint64_t>(follower) + 2; }

// The term of all messages and entries.
inline constexpr uint64_t kTerm = 1;

// Returns workload.ack_every(), but at most the number of messages that can be uncommitted. If a
// follower waited for more messages than the leader can send, both would wait forever.
int EffectiveAckEvery(const Workload& workload);

// Returns the number of threads on which each member runs a Ready loop.
inline int ThreadsOf(const Workload& workload) { return std::max(1, workload.threads()); }

// Returns how many of `total` things fall to `thread` if they are dealt to the threads in turn.
inline int ShareOf(int total, int thread, int threads) {
  return total / threads + (thread < total % threads ? 1 : 0);
}

// Returns true if the members of `contestant` are those of ready_loop.h.
bool HasReadyLoop(absl::string_view contestant);

// Returns true if the followers of the workload's contestant can get several appends as one.
bool MergesRuns(const Workload& workload);

// Returns true if the workload's contestant uses LoopMode::kShared.
bool SharesLoop(const Workload& workload);

// Returns true in an open loop whose entries the member's thread appends, and no separate thread.
bool AppendsOnMemberThread(const Workload& workload);

// Returns the name and the value of an element of Workload::options.
std::pair<std::string, std::string> SplitOption(absl::string_view option);

// An EntrySizes knows the size of each entry of a log. All members compute the same sizes.
//
// Small entries are more frequent than large ones: with limits of 64 and 1023 bytes, a quarter of
// the entries has 64 to 127 bytes, and a quarter has 512 to 1023.
class EntrySizes {
 public:
  explicit EntrySizes(const Workload& workload)
      : least_(workload.entry_bytes()), most_(workload.max_entry_bytes()) {}

  size_t Of(uint64_t index) const { return least_ == most_ ? least_ : Random(index); }
  size_t most() const { return most_; }

 private:
  size_t Random(uint64_t index) const;

  const size_t least_;
  const size_t most_;
};

// Returns the contents of a file, extended with the letter x to `bytes_min` bytes. Prints an error
// and exits with status 1 if the file cannot be read.
std::string ReadRecordsOrExit(const std::string& path, size_t bytes_min);

// The data of each entry of a log: the letter x, or a part of the file `records` at a random place.
class EntryData {
 public:
  explicit EntryData(const Workload& workload);

  // Returns the data of the entry `index`, which is valid as long as this object.
  absl::string_view Of(uint64_t index) const;
  // Returns the memory that contains the data of all entries.
  absl::Span<char> memory() { return absl::MakeSpan(bytes_); }

 private:
  const EntrySizes sizes_;
  std::string bytes_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_WORKLOAD_H_
