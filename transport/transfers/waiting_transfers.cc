#include "transport/transfers/waiting_transfers.h"

#include "absl/time/time.h"

namespace hawser {

void WaitingTransfers::Add(NewTransfer transfer, int64_t now_ns, std::set<TransferRank>* order) {
  const CallId call = transfer.call;
  const Entry& entry = entries_[call] = {std::move(transfer), now_ns};
  order->insert(RankOf(entry.transfer));
  if (entry.transfer.may_have_descriptor) ++with_descriptors_;
  if (!entry.transfer.header.snapshot().empty()) snapshots_.insert(KeyOf(entry.transfer));
  look_ns_ = std::min(look_ns_, EndNs(entry));
}

void WaitingTransfers::AddRefused(NewTransfer transfer, int64_t now_ns) {
  if (refused_.empty()) {
    offers_left_ = 0;
    round_ns_ = now_ns + kRoundNs;
  }
  OnProgress(now_ns);
  Add(std::move(transfer), now_ns, &refused_);
}

std::optional<NewTransfer> WaitingTransfers::Take(CallId call) {
  auto taken = entries_.extract(call);
  if (taken.empty()) return std::nullopt;
  NewTransfer& transfer = taken.mapped().transfer;
  if (transfer.may_have_descriptor) --with_descriptors_;
  snapshots_.erase(KeyOf(transfer));
  new_.erase(RankOf(transfer));
  refused_.erase(RankOf(transfer));
  return std::move(transfer);
}

std::optional<NewTransfer> WaitingTransfers::TakeReplacedBy(const NewTransfer& later) {
  if (later.header.snapshot().empty()) return std::nullopt;
  const Replica replica = KeyOf(later).first;
  for (auto next = snapshots_.lower_bound({replica, 0});
       next != snapshots_.end() && next->first == replica; ++next) {
    if (Replaces(later, entries_.at(next->second).transfer)) return Take(next->second);
  }
  return std::nullopt;
}

std::optional<NewTransfer> WaitingTransfers::TakeNext(int64_t now_ns) {
  if (now_ns < next_ns()) return std::nullopt;
  if (!new_.empty()) return Take(new_.begin()->call);
  if (now_ns >= round_ns_) {
    offers_left_ = kOffersOfRound;
    round_ns_ = now_ns + kRoundNs;
  }
  if (offers_left_-- % 2 == 0) return Take(refused_.begin()->call);
  const auto next = refused_.upper_bound(last_visited_);
  last_visited_ = next != refused_.end() ? *next : *refused_.begin();
  return Take(last_visited_.call);
}

std::vector<NewTransfer> WaitingTransfers::TakeExpired(int64_t now_ns) {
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

void WaitingTransfers::UpdateNeeds(absl::FunctionRef<bool(const NewTransfer&)> is_needed,
                                   int64_t now_ns) {
  if (now_ns < update_ns_) return;
  update_ns_ = now_ns + kRoundNs;
  auto next = entries_.upper_bound(last_updated_);
  for (int i = 0; i < kNeedsOfRound && next != entries_.end(); ++i, ++next) {
    last_updated_ = next->first;
    NewTransfer& transfer = next->second.transfer;
    if (refused_.erase(RankOf(transfer)) == 0) continue;
    transfer.header.set_needed(is_needed(transfer));
    refused_.insert(RankOf(transfer));
  }
  if (next == entries_.end()) last_updated_ = 0;
}

bool WaitingTransfers::HasSnapshotOf(GroupId group) const {
  const auto next = snapshots_.lower_bound({{group, 0}, 0});
  return next != snapshots_.end() && next->first.first == group;
}

int64_t WaitingTransfers::EndNs(const Entry& entry) const {
  const int64_t from_ns = std::max(entry.since_ns, moved_ns_);
  const int64_t stall_ns = absl::ToInt64Nanoseconds(entry.transfer.timeouts.stall);
  return from_ns + std::min(std::max<int64_t>(stall_ns, 0), entry.transfer.deadline_ns - from_ns);
}

}  // namespace hawser
