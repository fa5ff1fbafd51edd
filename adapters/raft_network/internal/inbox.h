#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_

// Takes what the transport has received to the Raft's thread.

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "transport/content.h"
#include "transport/owned_message.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

struct SnapshotResult {
  NodeId node;
  uint64_t number;  // Counts the snapshots for `node`.
  bool succeeded;
  std::string error;
};

template <typename Message>
struct ReceivedSnapshot;

// Everything that waits for one call of Deliver.
template <typename Message>
struct Arrivals {
  std::vector<SnapshotResult> results;
  std::set<NodeId> unreachable;
  std::vector<OwnedMessage> messages;
  size_t dropped = 0;
  std::shared_ptr<ReceivedSnapshot<Message>> snapshot;  // Only the latest one waits.
  bool removed = false;
};

// Each RaftNetwork owns one. Thread-safe.
template <typename Message>
class Inbox {
 public:
  // Calls `wake`, if there is one, whenever an empty inbox gets work.
  explicit Inbox(std::function<void()> wake) : wake_(std::move(wake)) {}

  // Calls `change` with the arrivals, and wakes the Raft's thread.
  template <typename Change>
  void Put(Change change) {
    std::unique_lock<std::mutex> lock(mutex_);
    change(arrivals_);
    if (std::exchange(has_work_, true)) return;
    lock.unlock();
    arrived_.notify_one();
    if (wake_) wake_();
  }

  // Returns the arrivals. Waits up to `patience` if Put was not called since the last call.
  Arrivals<Message> Take(std::chrono::nanoseconds patience) {
    // A longer time could overflow the clock.
    patience = std::min<std::chrono::nanoseconds>(patience, std::chrono::hours(24 * 365));
    std::unique_lock<std::mutex> lock(mutex_);
    if (patience.count() > 0) arrived_.wait_for(lock, patience, [this] { return has_work_; });
    has_work_ = false;
    return std::exchange(arrivals_, {});
  }

 private:
  const std::function<void()> wake_;
  std::mutex mutex_;  // Protects the next two members.
  Arrivals<Message> arrivals_;
  bool has_work_ = false;
  std::condition_variable arrived_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_
