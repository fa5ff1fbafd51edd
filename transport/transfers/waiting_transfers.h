#ifndef HAWSER_TRANSPORT_TRANSFERS_WAITING_TRANSFERS_H_
#define HAWSER_TRANSPORT_TRANSFERS_WAITING_TRANSFERS_H_

// WaitingTransfers contains the transfers to a node that have not started: because kTransfersMax
// others are running, or because that node has no place for a snapshot.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "transport/transfers/outgoing_transfer.h"

namespace hawser {

// Decides which transfer starts next, and finds those that have waited too long.
//
// Snapshots that have found no place are offered again in rounds. Half of a round are the first
// ones by RankOf. The other half goes through all of them, because the receiver can have a place
// for the snapshot of one group and none for that of another.
//
// A waiting transfer stalls only while the node does. The TransferTable has one instance for each
// node for which transfers wait. Performs no I/O and reads no clock.
class WaitingTransfers {
 public:
  struct Entry {
    NewTransfer transfer;
    int64_t since_ns = 0;
  };

  // Adds a transfer that the node has not seen, or a snapshot for which it has had no place.
  void AddNew(NewTransfer transfer, int64_t now_ns) { Add(std::move(transfer), now_ns, &new_); }
  void AddRefused(NewTransfer transfer, int64_t now_ns);
  // Removes the transfer of `call`, if it is here.
  std::optional<NewTransfer> Take(CallId call);
  // Removes a snapshot that the receiver would give up for `later`, if there is one.
  std::optional<NewTransfer> TakeReplacedBy(const NewTransfer& later);
  // REQUIRES: !empty().
  NewTransfer TakeFirst() { return *Take(entries_.begin()->first); }
  // Removes the transfer that should start now, if there is one.
  std::optional<NewTransfer> TakeNext(int64_t now_ns);
  // Removes the transfers that have exceeded their deadline or ContentTimeouts::stall.
  std::vector<NewTransfer> TakeExpired(int64_t now_ns);

  // Checks for some of the refused snapshots, once in each round, whether a quorum needs them now.
  void UpdateNeeds(absl::FunctionRef<bool(const NewTransfer&)> is_needed, int64_t now_ns);
  // Records that the node works, or lets transfers wait for a limit.
  void OnProgress(int64_t now_ns) { moved_ns_ = now_ns; }
  // Records that a snapshot has left its place at the node.
  void OnPlaceFreed() { offers_left_ = std::max(offers_left_, kOffersOfRound / 2); }

  // Returns when to call TakeExpired.
  int64_t look_ns() const { return look_ns_; }
  // Returns when TakeNext has a result.
  int64_t next_ns() const {
    if (!new_.empty()) return 0;
    return refused_.empty() ? kNever : offers_left_ > 0 ? 0 : round_ns_;
  }
  bool HasSnapshotOf(GroupId group) const;
  size_t with_descriptors() const { return with_descriptors_; }
  bool empty() const { return entries_.empty(); }
  const std::map<CallId, Entry>& entries() const { return entries_; }

 private:
  using Replica = std::pair<GroupId, uint64_t>;

  static constexpr int kOffersOfRound = 16;
  static constexpr int kNeedsOfRound = 256;
  static constexpr int64_t kRoundNs = 100 * kMs;

  static std::pair<Replica, CallId> KeyOf(const NewTransfer& transfer) {
    return {{transfer.header.group(), transfer.replica}, transfer.call};
  }
  void Add(NewTransfer transfer, int64_t now_ns, std::set<TransferRank>* order);
  int64_t EndNs(const Entry& entry) const;

  std::map<CallId, Entry> entries_;
  std::set<std::pair<Replica, CallId>> snapshots_;  // An index of entries_.
  // Each entry is in one of these two.
  std::set<TransferRank> new_;
  std::set<TransferRank> refused_;
  TransferRank last_visited_;  // By the half of the rounds that goes through all snapshots.
  int offers_left_ = 0;        // In the present round.
  int64_t round_ns_ = 0;       // When the next round begins.
  CallId last_updated_ = 0;    // By UpdateNeeds.
  int64_t update_ns_ = 0;      // When it continues.
  size_t with_descriptors_ = 0;
  int64_t moved_ns_ = 0;
  int64_t look_ns_ = kNever;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_WAITING_TRANSFERS_H_
