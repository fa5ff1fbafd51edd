#ifndef HAWSER_TRANSPORT_MEMORY_RECEIVE_MEMORY_H_
#define HAWSER_TRANSPORT_MEMORY_RECEIVE_MEMORY_H_

// ReceiveBlock is memory for one received message. LeaseAccount limits the received data that an
// application keeps.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <utility>

#include "base/large_blocks.h"
#include "base/mutex.h"
#include "transport/memory/memory_budget.h"
#include "transport/ownership.h"

namespace hawser {

// Contains a message that was joined from fragments or copied from a larger buffer. The bytes
// follow the object.
class ReceiveBlock : public ReceiveBuffer {
 public:
  // Returns a block with one reference, or nullptr if there is no memory.
  static ReceiveBlock* Make(size_t bytes) {
    void* memory = AllocateBlock(sizeof(ReceiveBlock) + bytes);
    return memory == nullptr ? nullptr : new (memory) ReceiveBlock(bytes);
  }
  char* data() { return reinterpret_cast<char*>(this + 1); }
  size_t size() const { return bytes_; }
  size_t held_bytes() const override { return BlockBytes(sizeof(ReceiveBlock) + bytes_); }

 private:
  explicit ReceiveBlock(size_t bytes) : bytes_(bytes) {}
  ~ReceiveBlock() override = default;
  void Free() override {
    const size_t bytes = sizeof(ReceiveBlock) + bytes_;
    this->~ReceiveBlock();
    FreeBlock(this, bytes);
  }

  const size_t bytes_;
};

// Counts the bytes of a peer's receive buffers on which there are leases.
//
// A buffer is charged when its frame was handled and there is a lease on it. It is charged with its
// whole size and with the arrays of its messages, until the last lease is released.
// Each peer has one instance. The buffers share it, because they can outlive the peer. Uncharge can
// be called on any thread, the other methods only on the loop thread.
class LeaseAccount final : public ReceiveAccount {
 public:
  // `wake` must make the event loop run a turn. It is called on any thread.
  LeaseAccount(uint64_t bytes_max, std::shared_ptr<MemoryBudget> budget, std::function<void()> wake)
      : bytes_max_(bytes_max), budget_(std::move(budget)), wake_(std::move(wake)) {}

  void Charge(uint64_t bytes) override {
    const uint64_t before = bytes_.fetch_add(bytes);
    budget_->Change(MemoryBudget::UnitsOf(before), MemoryBudget::UnitsOf(before + bytes));
    largest_ = std::max(largest_, bytes);
  }
  void Uncharge(uint64_t bytes) override {
    const uint64_t left = bytes_.fetch_sub(bytes) - bytes;
    budget_->Change(MemoryBudget::UnitsOf(left + bytes), MemoryBudget::UnitsOf(left));
    if (awaited_.load() && !IsLimit(left) && awaited_.exchange(false)) Wake();
  }

  // Records that `bytes` of the charges are for arrays, which take no credit of the peer.
  void NoteArrays(uint64_t bytes) { late_arrays_ = AtLimit() ? late_arrays_ + bytes : 0; }

  uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  // Returns true if received messages should be copied to separate memory.
  bool OverHalf() const { return bytes() != 0 && IsLimit(2 * bytes() - 1); }
  // Returns true if no credit should be granted for appends and bulk messages.
  bool AtLimit() const { return IsLimit(bytes_.load()); }

  // Returns true if the links of a peer cannot have received as much at one time, which means that
  // the peer has opened links again and again. `windows_bytes` is the sum of the windows of the
  // links that a peer can have at the same time.
  bool BeyondWindows(uint64_t windows_bytes) const {
    return bytes_.load() >= bytes_max_ + windows_bytes + largest_ + late_arrays_;
  }

  // Returns true if the account is at its limit. Then `wake` is called when a release brings it
  // below the limit, but not if other peers make room.
  bool Await() {
    awaited_.store(true);
    return AtLimit();
  }

  // Ends the calls of `wake`, because the peer is being destroyed.
  void Detach() {
    MutexLock lock(&mu_);
    wake_ = nullptr;
  }

 private:
  // A peer can have 16 MiB of content here that waits for slow writers. That must not take the
  // credit of its appends, however little is left of the budget.
  static constexpr uint64_t kShareBytesMin = uint64_t{20} << 20;

  bool IsLimit(uint64_t bytes) const {
    return bytes >= bytes_max_ ||
           (bytes >= kShareBytesMin && budget_->IsExceededBy(MemoryBudget::UnitsOf(bytes)));
  }
  void Wake() {
    MutexLock lock(&mu_);
    if (wake_) wake_();
  }

  const uint64_t bytes_max_;
  const std::shared_ptr<MemoryBudget> budget_;
  std::atomic<uint64_t> bytes_{0};
  std::atomic<bool> awaited_{false};
  uint64_t largest_ = 0;      // The largest single charge.
  uint64_t late_arrays_ = 0;  // The arrays that were charged since the limit was reached.

  Mutex mu_;
  std::function<void()> wake_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_RECEIVE_MEMORY_H_
