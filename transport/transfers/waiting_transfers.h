#ifndef HAWSER_TRANSPORT_TRANSFERS_WAITING_TRANSFERS_H_
#define HAWSER_TRANSPORT_TRANSFERS_WAITING_TRANSFERS_H_

// WaitingTransfers contains the transfers to a node that have not started, because kTransfersMax
// others are running.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "base/clock.h"
#include "transport/transfers/outgoing_transfer.h"

namespace hawser {

// Keeps transfers in the order of their calls, and finds those that have waited too long.
//
// A waiting transfer stalls only while the transfers in front of it do. The TransferTable has one
// instance for each node for which transfers wait. Performs no I/O and reads no clock.
class WaitingTransfers {
 public:
  struct Entry {
    NewTransfer transfer;
    int64_t since_ns = 0;
  };

  void Add(NewTransfer transfer, int64_t now_ns) {
    const CallId call = transfer.call;
    const Entry& entry = entries_[call] = {std::move(transfer), now_ns};
    if (!entry.transfer.header.snapshot().empty()) snapshots_.insert(KeyOf(entry.transfer));
    look_ns_ = std::min(look_ns_, EndNs(entry));
  }
  // Removes the transfer of `call`, if it is here.
  std::optional<NewTransfer> Take(CallId call) {
    auto taken = entries_.extract(call);
    if (taken.empty()) return std::nullopt;
    snapshots_.erase(KeyOf(taken.mapped().transfer));
    return std::move(taken.mapped().transfer);
  }
  // Removes a snapshot that the receiver would give up for `later`, if there is one.
  std::optional<NewTransfer> TakeReplacedBy(const NewTransfer& later) {
    if (later.header.snapshot().empty()) return std::nullopt;
    const Replica replica = KeyOf(later).first;
    for (auto next = snapshots_.lower_bound({replica, 0});
         next != snapshots_.end() && next->first == replica; ++next) {
      if (Replaces(later, entries_.at(next->second).transfer)) return Take(next->second);
    }
    return std::nullopt;
  }
  // REQUIRES: !empty().
  NewTransfer TakeFirst() { return *Take(entries_.begin()->first); }
  // Removes the transfers that have exceeded their deadline or ContentTimeouts::stall.
  std::vector<NewTransfer> TakeExpired(int64_t now_ns) {
    std::vector<NewTransfer> expired;
    if (now_ns < look_ns_) return expired;
    look_ns_ = kNever;
    for (auto next = entries_.begin(); next != entries_.end();) {
      const auto entry = next++;
      const int64_t end_ns = EndNs(entry->second);
      if (end_ns <= now_ns) {
        expired.push_back(*Take(entry->first));
      } else {
        look_ns_ = std::min(look_ns_, end_ns);
      }
    }
    return expired;
  }
  // Records that a running transfer to the node has made progress.
  void OnProgress(int64_t now_ns) { moved_ns_ = now_ns; }

  // Returns when to call TakeExpired.
  int64_t look_ns() const { return look_ns_; }
  bool empty() const { return entries_.empty(); }
  const std::map<CallId, Entry>& entries() const { return entries_; }

 private:
  using Replica = std::pair<GroupId, uint64_t>;

  static std::pair<Replica, CallId> KeyOf(const NewTransfer& transfer) {
    return {{transfer.header.group(), transfer.replica}, transfer.call};
  }
  int64_t EndNs(const Entry& entry) const {
    const int64_t from_ns = std::max(entry.since_ns, moved_ns_);
    const int64_t stall_ns = absl::ToInt64Nanoseconds(entry.transfer.timeouts.stall);
    return from_ns + std::min(std::max<int64_t>(stall_ns, 0), entry.transfer.deadline_ns - from_ns);
  }

  std::map<CallId, Entry> entries_;
  std::set<std::pair<Replica, CallId>> snapshots_;  // An index of entries_.
  int64_t moved_ns_ = 0;
  int64_t look_ns_ = kNever;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_WAITING_TRANSFERS_H_
