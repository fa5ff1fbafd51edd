#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_UNCONFIRMED_BYTES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_UNCONFIRMED_BYTES_H_

// The rule that slows down the sender of a slow replica.

#include <cstdint>
#include <memory>

namespace hawser::raft_network_internal {

// Counts the bytes of the entries that a follower has not confirmed. A node announces how many of
// them it can keep, and the followers on it that have a backlog share that equally. Further entries
// would be dropped after they have travelled.
//
// The count falls in steps, so it can include the bytes of one more round trip.
// A follower has an instance from its first large append on. Not thread-safe.
class UnconfirmedBytes {
 public:
  // Smaller appends do not count. The number of waiting messages limits them.
  static constexpr uint64_t kAppendBytesMin = 1024;

  // Returns true if further entries must be held back. `node_bytes_max` is 0 if there is no limit.
  bool IsFull(uint64_t node_bytes_max) const {
    if (share_ == nullptr || node_bytes_max == 0) return false;
    // The node has the original of the pointer.
    return bytes_ >= node_bytes_max / static_cast<uint64_t>(share_.use_count() - 1);
  }

  // Records an append that ends at `index`. `share` is the same for all followers on a node, and
  // must outlive this object's next call of IsFull.
  void OnSent(uint64_t index, uint64_t bytes, const std::shared_ptr<void>& share) {
    bytes_ += bytes;
    last_index_ = index;
    if (step_bytes_ == 0) BeginStep();
    if (bytes_ >= kBacklogBytes && share_ == nullptr) share_ = share;
  }

  void OnConfirmed(uint64_t index) {
    if (index < step_index_) return;
    bytes_ = index >= last_index_ ? 0 : bytes_ - step_bytes_;
    BeginStep();
    if (bytes_ < kBacklogBytes) share_.reset();
  }

 private:
  // A follower with fewer bytes has no backlog, and is never held back.
  static constexpr uint64_t kBacklogBytes = 1 << 20;

  void BeginStep() {
    step_index_ = last_index_;
    step_bytes_ = bytes_;
  }

  uint64_t bytes_ = 0;
  uint64_t last_index_ = 0;
  uint64_t step_index_ = 0;  // When this entry is confirmed, `bytes_` falls by `step_bytes_`.
  uint64_t step_bytes_ = 0;
  std::shared_ptr<void> share_;  // Null without a backlog.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_UNCONFIRMED_BYTES_H_
