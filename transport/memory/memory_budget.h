#ifndef HAWSER_TRANSPORT_MEMORY_MEMORY_BUDGET_H_
#define HAWSER_TRANSPORT_MEMORY_MEMORY_BUDGET_H_

// MemoryBudget divides Options::memory_bytes_max among the queues, leases and histories of all
// peers, and what the application keeps for them.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <limits>
#include <memory>
#include <utility>

namespace hawser {

// Lets each user of memory have as much as is left free.
//
// One user therefore gets at most half of the limit, and n users get n / (n + 1) of it: stalled
// peers always leave room for the others. Only whole units count, so that users with less than a
// unit, which is the common case, never touch the shared counter.
// Each node has one instance, which its leases can keep alive. Thread-safe.
class MemoryBudget {
 public:
  static constexpr int kUnitBits = 18;  // 256 KiB.

  // With 0, there is no limit.
  explicit MemoryBudget(uint64_t bytes_max)
      : units_max_(UnitsOf(bytes_max == 0 ? std::numeric_limits<int64_t>::max() : bytes_max)) {}

  static int64_t UnitsOf(uint64_t bytes) { return static_cast<int64_t>(bytes >> kUnitBits); }

  // Records that a user has gone from `before` to `after` units. One message can take a user
  // beyond half of the limit, which must not take the other half from all others.
  void Change(int64_t before, int64_t after) {
    if (before == after) return;
    const int64_t half = units_max_ / 2;
    units_.fetch_add(std::min(after, half) - std::min(before, half), std::memory_order_relaxed);
  }
  // Returns true if a user has more than its share with `units`. `recorded` can include a further
  // message, which does not count.
  bool IsExceededBy(int64_t units, int64_t recorded = 0) const {
    const int64_t further = std::max<int64_t>(std::min(recorded, units_max_ / 2) - units, 0);
    return units != 0 && units_.load(std::memory_order_relaxed) - further + units > units_max_;
  }
  uint64_t free_bytes() const {
    const int64_t units = std::max<int64_t>(units_max_ - units_.load(std::memory_order_relaxed), 0);
    return static_cast<uint64_t>(units) << kUnitBits;
  }

  // Returns true if the histories of Compression::kStream, which are one user together, would be
  // within their share with `bytes` more. Loop thread only.
  bool HasRoomForHistory(uint64_t bytes) const {
    return !IsExceededBy(history_units_ + 2 * UnitsOf(bytes));
  }
  // Returns true if the histories take more than the half that counts. Loop thread only.
  bool HasTooManyHistories() const { return history_units_ > units_max_ / 2; }
  // Records that the histories have grown by `units`, which can be negative. Loop thread only.
  void AddHistory(int64_t units) {
    Change(history_units_, history_units_ + units);
    history_units_ += units;
  }

 private:
  const int64_t units_max_;
  std::atomic<int64_t> units_{0};
  int64_t history_units_ = 0;
};

// Contains a history, and counts History::kMemoryBytesMax in a budget for as long as it exists.
//
// Each direction of a stream has at most one instance. Loop thread only.
template <typename History>
class ChargedHistory {
 public:
  explicit ChargedHistory(std::shared_ptr<MemoryBudget> budget) : budget_(std::move(budget)) {
    budget_->AddHistory(MemoryBudget::UnitsOf(History::kMemoryBytesMax));
  }
  ~ChargedHistory() { budget_->AddHistory(-MemoryBudget::UnitsOf(History::kMemoryBytesMax)); }
  ChargedHistory(const ChargedHistory&) = delete;
  ChargedHistory& operator=(const ChargedHistory&) = delete;

  History history;

 private:
  const std::shared_ptr<MemoryBudget> budget_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_MEMORY_BUDGET_H_
