#include "transport/memory/group_charges.h"

#include <algorithm>
#include <cstddef>
#include <optional>

namespace hawser {
namespace {

// A charge on top of the limit counts as stalled after this time, and lets another one pass.
constexpr int64_t kExcessStallNs = 2000 * kMs;
constexpr size_t kExcessMax = 4;

}  // namespace

// Ends a charge when it is destroyed.
class GroupCharges::Token {
 public:
  // `excess_ns` is the time of a charge on top of the limit.
  Token(std::shared_ptr<GroupCharges> owner, NodeId node, GroupId group, uint64_t bytes,
        std::optional<int64_t> excess_ns)
      : owner_(std::move(owner)),
        node_(node),
        group_(group),
        bytes_(bytes),
        excess_ns_(excess_ns) {}
  ~Token() {
    MutexLock lock(&owner_->mu_);
    Account& account = owner_->accounts_[node_];
    Group& group = owner_->groups_[{node_, group_}];
    if (excess_ns_.has_value()) {
      account.excess_ns.erase(account.excess_ns.find(*excess_ns_));
      group.has_excess = false;
    } else {
      owner_->Resize(&account, account.bytes - bytes_);
      group.bytes -= bytes_;
    }
    owner_->Prune(node_, group_);
  }
  Token(const Token&) = delete;
  Token& operator=(const Token&) = delete;

 private:
  const std::shared_ptr<GroupCharges> owner_;
  const NodeId node_;
  const GroupId group_;
  const uint64_t bytes_;
  const std::optional<int64_t> excess_ns_;
};

std::shared_ptr<void> GroupCharges::Charge(NodeId node, GroupId group, uint64_t bytes,
                                           const Clock* clock) {
  MutexLock lock(&mu_);
  Account& account = accounts_[node];
  Group& kept = groups_[{node, group}];
  // The new bytes count three times: in the budget, for the peer, and for the group.
  const uint64_t free = budget_->free_bytes();
  const bool fits = bytes <= (free - std::min(free, account.bytes + kept.bytes)) / 3;
  // The last part of a peer's share is for groups that keep nothing, or a few stalled ones take it.
  if (fits && (kept.bytes == 0 || account.bytes + bytes <= free - free / 8)) {
    Resize(&account, account.bytes + bytes);
    kept.bytes += bytes;
    return std::make_shared<Token>(shared_from_this(), node, group, bytes, std::nullopt);
  }
  // A group that has filled its share with small messages leaves the excess to others.
  const int64_t now_ns = clock->NowNs();
  std::multiset<int64_t>& excess = account.excess_ns;
  const bool all_stall = excess.empty() || now_ns >= *excess.rbegin() + kExcessStallNs;
  if (kept.bytes > bytes || kept.has_excess || !all_stall || excess.size() == kExcessMax) {
    Prune(node, group);
    return nullptr;
  }
  kept.has_excess = true;
  excess.insert(now_ns);
  return std::make_shared<Token>(shared_from_this(), node, group, bytes, now_ns);
}

void GroupCharges::Prune(NodeId node, GroupId group) {
  const auto kept = groups_.find({node, group});
  if (kept->second.bytes == 0 && !kept->second.has_excess) groups_.erase(kept);
  const auto account = accounts_.find(node);
  if (account->second.bytes == 0 && account->second.excess_ns.empty()) accounts_.erase(account);
}

void GroupCharges::Resize(Account* account, uint64_t bytes) {
  budget_->Change(MemoryBudget::UnitsOf(account->bytes), MemoryBudget::UnitsOf(bytes));
  account->bytes = bytes;
}

}  // namespace hawser
