#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_

// Takes what the transport has received to the thread of its group.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <iterator>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "adapters/raft_network/internal/backlog.h"
#include "adapters/raft_network/internal/replica.h"
#include "transport/owned_message.h"
#include "transport/transport.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

using Work = absl::AnyInvocable<void() &&>;

// A message, or other work for a thread. Both share one queue, because a heartbeat that overtook
// the loss of its leader, or fell behind it, could break that leader's lease.
template <typename Message>
struct Arrival {
  Replica<Message>* to = nullptr;  // Null for a replica that is unknown, and for work of the node.
  Work work = nullptr;
  GroupId group = 0;
  NodeId from = 0;
  OwnedMessage message = {};
  // Replaces the bytes of `message` if that has no lease.
  std::unique_ptr<Message> copy = nullptr;
  MemoryCharge charge = nullptr;
};

// What an inbox has not taken.
struct Dropped {
  size_t overflow = 0;
  std::optional<std::pair<NodeId, GroupId>> unknown;  // The last message for an unknown replica.
};

// What the waiting messages of one of several threads can hold. Leases slow down a sender, but for
// all threads, so a thread that is behind gets copies. Requests get only half of those. Behind
// them, half as many are spare.
struct InboxBytes {
  size_t leased = 0;
  size_t copied = 0;
};

// The replicas of a node, and a queue for each of its threads. Thread-safe, but only `thread` may
// call the methods that say so.
template <typename Message>
class Inboxes {
 public:
  using Shared = std::shared_ptr<Replica<Message>>;

  // Calls `wake`, if there is one, whenever an empty inbox gets work. `keeps_unknown` says whether
  // messages for unknown replicas are queued.
  Inboxes(int threads, std::function<void(int)> wake, bool keeps_unknown)
      : inboxes_(std::max(threads, 1)), wake_(std::move(wake)), keeps_unknown_(keeps_unknown) {}

  // Lets Await run the event loop of `transport`, which has LoopMode::kShared, while it waits. A
  // message then wakes one thread instead of two.
  void WaitIn(Transport* transport) { polled_.store(transport); }

  // --- Replicas ---

  // Returns false if the node has a replica of that group.
  bool Add(const Shared& replica) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return replicas_.emplace(replica->group(), replica).second;
  }

  // Returns null if the node has no replica of `group`.
  Shared Find(GroupId group) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    const auto found = replicas_.find(group);
    return found == replicas_.end() ? nullptr : found->second;
  }

  // Returns the thread for the messages of `group`. `replica` is null if the node has none of it.
  int ThreadOf(GroupId group, const Replica<Message>* replica) const {
    return replica != nullptr ? replica->thread() : static_cast<int>(group % inboxes_.size());
  }

  std::vector<Shared> ReplicasOf(int thread) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::vector<Shared> replicas;
    for (const auto& [group, replica] : replicas_) {
      if (replica->thread() == thread) replicas.push_back(replica);
    }
    return replicas;
  }

  // Gives `replica` and its arrivals to `thread`, or removes it if that is kNoThread. Only its
  // present thread may call this method.
  void Move(const Shared& replica, int thread) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (replica->thread() == thread || replica->thread() == kNoThread) return;
    Inbox& old = inboxes_[replica->thread()];
    replica->set_thread(thread);
    // Arrivals and a running callback refer to the replica without owning it.
    old.waiting.push_back({nullptr, [replica] {}});
    if (thread == kNoThread) return static_cast<void>(replicas_.erase(replica->group()));
    const auto take = [&](std::vector<Arrival<Message>>* from, size_t first) {
      const auto stays = [&](const Arrival<Message>& each) { return each.to != replica.get(); };
      const auto moved = std::stable_partition(from->begin() + first, from->end(), stays);
      std::move(moved, from->end(), std::back_inserter(inboxes_[thread].waiting));
      from->erase(moved, from->end());
    };
    take(&old.taken, old.next);
    take(&old.waiting, 0);
    Announce(thread, &lock);
  }

  // --- Arrivals ---

  // Queues a received message that holds `bytes`, or drops it. Returns false and leaves `arrival`
  // as it is if the message must be copied first. Only the event loop may call this method, and
  // must call AnnounceMessages afterwards.
  bool Put(Arrival<Message>* arrival, size_t bytes, InboxBytes limits) {
    const MessageView& view = arrival->message.view();
    std::unique_lock<std::mutex> lock(mutex_);
    const auto found = replicas_.find(arrival->group);
    const bool has_group = found != replicas_.end();
    const bool is_known = has_group && found->second->Accepts(view.to);
    const int thread = ThreadOf(arrival->group, has_group ? found->second.get() : nullptr);
    Inbox& inbox = inboxes_[thread];
    const size_t spare = limits.copied / 2;
    const size_t copied_max = limits.copied / (IsRequest(view.type) ? 2 : 1);
    const bool needs_spare = bytes > 0 && inbox.bytes >= limits.leased + copied_max &&
                             (view.type == MessageType::kApp || IsRequest(view.type));
    const bool fits = !needs_spare || inbox.backlog.HasSpareBytes(arrival->group, view.type, spare);
    if (!is_known && !keeps_unknown_) {
      inbox.dropped.unknown = {arrival->from, arrival->group};
    } else if (fits && bytes > 0 && arrival->copy == nullptr && inbox.bytes >= limits.leased) {
      return false;
    } else if (fits && inbox.backlog.Admit(arrival->group, view.type)) {
      inbox.bytes += bytes;
      if (needs_spare) inbox.backlog.TakeSpareBytes(arrival->group, bytes, spare);
      arrival->to = is_known ? found->second.get() : nullptr;
      inbox.waiting.push_back(std::move(*arrival));
    } else {
      ++inbox.dropped.overflow;
    }
    if (polled_.load() != nullptr) {
      Announce(thread, &lock);  // The thread usually runs the event loop itself.
    } else if (!inbox.has_work.load(std::memory_order_relaxed) && !inbox.is_unannounced) {
      inbox.is_unannounced = true;
      unannounced_.push_back(thread);
    }
    return true;
  }

  // Wakes the threads for which Put has queued messages. A thread that was woken for each message
  // would take it at once, and sleep again before the next one.
  void AnnounceMessages() {
    for (const int thread : unannounced_) {
      std::unique_lock<std::mutex> lock(mutex_);
      if (std::exchange(inboxes_[thread].is_unannounced, false)) Announce(thread, &lock);
    }
    unannounced_.clear();
  }

  // Queues `work` for the thread of `replica`. It does not run after the replica was removed.
  void Post(Replica<Message>* replica, Work work) {
    std::unique_lock<std::mutex> lock(mutex_);
    const int thread = replica->thread();
    if (thread == kNoThread) return;
    inboxes_[thread].waiting.push_back({replica, std::move(work)});
    Announce(thread, &lock);
  }

  // Queues `work` for `thread`. Only wakes the thread if `work` is null.
  void PostToThread(int thread, Work work) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (work) inboxes_.at(thread).waiting.push_back({nullptr, std::move(work)});
    Announce(thread, &lock);
  }

  // Makes the arrivals available to Next. Waits up to `patience` if nothing has happened since the
  // last call. Only `thread` may call this method.
  Dropped Await(int thread, std::chrono::nanoseconds patience) {
    Inbox& inbox = inboxes_.at(thread);
    inbox.taken.erase(inbox.taken.begin(), inbox.taken.begin() + std::exchange(inbox.next, 0));
    if (inbox.taken.capacity() > 4 * Backlog::kOpenPlaces) inbox.taken.shrink_to_fit();
    // A longer time could overflow the clock.
    patience = std::clamp<std::chrono::nanoseconds>(patience, {}, std::chrono::hours(24 * 365));
    const Clock::time_point deadline = Clock::now() + patience;
    if (Transport* const transport = polled_.load()) Poll(transport, inbox, deadline);
    std::unique_lock<std::mutex> lock(mutex_);
    // Poll does not wait after the transport has stopped.
    if (!inbox.has_work && Clock::now() < deadline) {
      inbox.arrived.wait_until(lock, deadline, [&] { return inbox.has_work.load(); });
    }
    if (inbox.taken.empty()) inbox.taken.swap(inbox.waiting);
    std::move(inbox.waiting.begin(), inbox.waiting.end(), std::back_inserter(inbox.taken));
    inbox.waiting.clear();
    inbox.has_work = inbox.is_unannounced = false;
    inbox.backlog.Clear();
    inbox.bytes = 0;
    return std::exchange(inbox.dropped, {});
  }

  // Only `thread` may call these two methods.
  bool HasNext(int thread) const { return inboxes_[thread].next < inboxes_[thread].taken.size(); }
  Arrival<Message> Next(int thread) {
    return std::move(inboxes_[thread].taken[inboxes_[thread].next++]);
  }

 private:
  using Clock = std::chrono::steady_clock;

  struct Inbox {
    // These belong to the thread of the inbox.
    std::vector<Arrival<Message>> taken;
    size_t next = 0;

    std::vector<Arrival<Message>> waiting;
    Backlog backlog;
    size_t bytes = 0;
    Dropped dropped;
    std::atomic<bool> has_work{false};
    bool is_unannounced = false;  // Put has left it to AnnounceMessages to set `has_work`.
    std::condition_variable arrived;
  };

  void Announce(int thread, std::unique_lock<std::mutex>* lock) {
    Inbox& inbox = inboxes_.at(thread);
    if (inbox.has_work.load(std::memory_order_relaxed)) return;
    inbox.has_work = true;
    lock->unlock();
    inbox.arrived.notify_one();
    if (Transport* const transport = polled_.load()) transport->Wake();
    if (wake_) wake_(thread);
  }

  // Runs at least one turn, so that messages also move while clients keep the Raft busy.
  static void Poll(Transport* transport, const Inbox& inbox, Clock::time_point deadline) {
    for (;;) {
      const Clock::duration left =
          inbox.has_work ? Clock::duration::zero() : deadline - Clock::now();
      const bool waits = left.count() > 0;
      const int events =
          transport->Poll(waits ? absl::Now() + absl::FromChrono(left) : absl::InfinitePast());
      if (!waits || events <= 0 || inbox.has_work) return;
    }
  }

  // Protects the replicas, their threads, and the inboxes. No code of the application runs with it.
  mutable std::mutex mutex_;
  std::unordered_map<GroupId, Shared> replicas_;
  std::vector<Inbox> inboxes_;
  std::vector<int> unannounced_;  // Belongs to the event loop.
  const std::function<void(int)> wake_;
  const bool keeps_unknown_;
  std::atomic<Transport*> polled_{nullptr};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_INBOX_H_
