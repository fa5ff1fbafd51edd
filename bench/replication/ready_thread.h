#ifndef HAWSER_BENCH_REPLICATION_READY_THREAD_H_
#define HAWSER_BENCH_REPLICATION_READY_THREAD_H_

// What the threads of a leader and of a follower with a Ready loop have in common.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "bench/replication/ready_loop.h"

namespace hawser::bench {

// Knows the groups of one thread, and collects their messages. The groups have places from 0.
class ThreadGroups {
 public:
  ThreadGroups(const Setup& setup, int thread, FailFn fail);

  int thread() const { return static_cast<int>(thread_); }
  size_t size() const { return ready_of_.size(); }
  uint64_t GroupAt(size_t place) const { return place * threads_ + thread_; }
  // Returns the place of `group`. Ends the measurement if this thread does not have the group.
  size_t PlaceOf(uint64_t group) const;

  // Returns the index before the first entry of a group. Real groups have unrelated indexes.
  uint64_t BaseIndexAt(size_t place) const { return GroupAt(place) * 7919; }

  // Adds a message to the Ready of the group at `place`. The result is valid until the next call.
  raftpb::Message* Add(size_t place, raftpb::MessageType type, uint64_t to, uint64_t index);
  // Sends all Readies together.
  void Send(ReadyNetwork* network);

 private:
  const uint64_t node_;
  const uint64_t thread_;
  const uint64_t threads_;
  const FailFn fail_;
  // The first used_ elements have messages. The others keep their memory.
  std::vector<ReadyNetwork::Ready> readies_;
  size_t used_ = 0;
  std::vector<size_t> ready_of_;  // The position in readies_ at which each group was last.
};

// Overwrites up to the last eight bytes of `data` with a number that identifies the entry.
void StampData(uint64_t group, uint64_t index, std::string* data);
// True if `data` ends with the stamp of the entry, and otherwise agrees with the beginning of
// `unstamped`. An empty `unstamped` agrees with all data.
bool IsStampedData(uint64_t group, uint64_t index, absl::string_view data,
                   absl::string_view unstamped);

// Calls `run` with the numbers from 0 to `threads` - 1, each on its own thread, and waits for all.
// The caller's thread has the number 0.
void RunOnThreads(int threads, const std::function<void(int thread)>& run);

// Keeps freed memory in the process if the workload has several groups. glibc would return the
// memory of large Readies to the kernel each time, which costs more than any of the transports.
void KeepFreedMemory(const Workload& workload);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_READY_THREAD_H_
