#ifndef HAWSER_TRANSPORT_MEMORY_GROUP_CHARGES_H_
#define HAWSER_TRANSPORT_MEMORY_GROUP_CHARGES_H_

// GroupCharges counts the memory that the application keeps in the MemoryBudget of its node.

#include <cstdint>
#include <memory>
#include <set>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "transport/memory/memory_budget.h"
#include "transport/types.h"

namespace hawser {

// Implements Transport::Charge. The groups of a peer are one user of the budget together.
//
// Each node has one instance, which its charges keep alive. Thread-safe.
class GroupCharges : public std::enable_shared_from_this<GroupCharges> {
 public:
  explicit GroupCharges(std::shared_ptr<MemoryBudget> budget) : budget_(std::move(budget)) {}

  // Returns null if there is no room. Reads `clock` only for a charge on top of the limit.
  std::shared_ptr<void> Charge(NodeId node, GroupId group, uint64_t bytes, const Clock* clock);

 private:
  class Token;

  // What one group keeps for one peer.
  struct Group {
    uint64_t bytes = 0;  // Within the limit.
    bool has_excess = false;
  };
  struct Account {
    uint64_t bytes = 0;                // The sum of its groups.
    std::multiset<int64_t> excess_ns;  // When each charge on top of the limit was made.
  };

  // Removes the entries of `group` and `node` that count nothing.
  void Prune(NodeId node, GroupId group) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void Resize(Account* account, uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::shared_ptr<MemoryBudget> budget_;
  Mutex mu_;
  absl::flat_hash_map<NodeId, Account> accounts_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_map<std::pair<NodeId, GroupId>, Group> groups_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_GROUP_CHARGES_H_
