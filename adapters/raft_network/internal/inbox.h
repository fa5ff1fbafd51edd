#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_

// Takes what the transport has received to the Raft's thread.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "transport/content.h"
#include "transport/owned_message.h"
#include "transport/transport.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

struct SnapshotResult {
  bool succeeded = false;
  std::string error;
};

template <typename Message>
struct ReceivedSnapshot;

// Everything that waits for one call of Deliver.
template <typename Message>
struct Arrivals {
  std::map<NodeId, SnapshotResult> results;
  std::set<NodeId> unreachable;
  std::vector<OwnedMessage> messages;
  size_t dropped = 0;
  std::optional<NodeId> with_other_group;  // Has sent a message of a group other than the Raft's.
  std::shared_ptr<ReceivedSnapshot<Message>> snapshot;  // Only the latest one waits.
  bool removed = false;
};

// Each RaftNetwork owns one. Thread-safe.
template <typename Message>
class Inbox {
 public:
  // Calls `wake`, if there is one, whenever an empty inbox gets work.
  explicit Inbox(std::function<void()> wake) : wake_(std::move(wake)) {}

  // Lets Take run the event loop of `transport`, which has LoopMode::kShared, while it waits. A
  // message then wakes one thread instead of two.
  void WaitIn(Transport* transport) { polled_.store(transport); }

  // Calls `change` with the arrivals, and wakes the Raft's thread.
  template <typename Change>
  void Put(Change change) {
    std::unique_lock<std::mutex> lock(mutex_);
    change(arrivals_);
    if (has_work_.exchange(true)) return;
    lock.unlock();
    arrived_.notify_one();
    if (Transport* const transport = polled_.load()) transport->Wake();
    if (wake_) wake_();
  }

  // Returns the arrivals. Waits up to `patience` if Put was not called since the last call.
  Arrivals<Message> Take(std::chrono::nanoseconds patience) {
    // A longer time could overflow the clock.
    patience = std::clamp<std::chrono::nanoseconds>(patience, {}, std::chrono::hours(24 * 365));
    const Clock::time_point deadline = Clock::now() + patience;
    if (Transport* const transport = polled_.load()) Poll(transport, deadline);
    std::unique_lock<std::mutex> lock(mutex_);
    // Poll does not wait after the transport has stopped.
    if (!has_work_ && Clock::now() < deadline) {
      arrived_.wait_until(lock, deadline, [this] { return has_work_.load(); });
    }
    has_work_ = false;
    return std::exchange(arrivals_, {});
  }

 private:
  using Clock = std::chrono::steady_clock;

  // Runs at least one turn, so that messages also move while clients keep the Raft busy.
  void Poll(Transport* transport, Clock::time_point deadline) {
    for (;;) {
      const Clock::duration left = has_work_ ? Clock::duration::zero() : deadline - Clock::now();
      const bool waits = left.count() > 0;
      const int events =
          transport->Poll(waits ? absl::Now() + absl::FromChrono(left) : absl::InfinitePast());
      if (!waits || events <= 0 || has_work_) return;
    }
  }

  const std::function<void()> wake_;
  std::atomic<Transport*> polled_{nullptr};
  std::mutex mutex_;  // Protects `arrivals_`, and changes of `has_work_`.
  Arrivals<Message> arrivals_;
  std::atomic<bool> has_work_{false};
  std::condition_variable arrived_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_
