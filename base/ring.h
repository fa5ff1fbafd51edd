#ifndef HAWSER_BASE_RING_H_
#define HAWSER_BASE_RING_H_

// Ring<T>: a first-in-first-out queue that allocates memory only to change its capacity.

#include <algorithm>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/check.h"

namespace hawser {

// Stores small values in an array whose size is a power of two. Not thread-safe.
template <typename T>
class Ring {
 public:
  bool empty() const { return head_ == tail_; }
  size_t size() const { return tail_ - head_; }

  T& front() {
    HAWSER_CHECK(!empty());
    return slots_[head_ & mask_];
  }

  T& back() {
    HAWSER_CHECK(!empty());
    return slots_[(tail_ - 1) & mask_];
  }

  // Returns the value at position `index`, counted from the front.
  T& operator[](size_t index) {
    HAWSER_CHECK(index < size());
    return slots_[(head_ + index) & mask_];
  }
  const T& operator[](size_t index) const {
    HAWSER_CHECK(index < size());
    return slots_[(head_ + index) & mask_];
  }

  void push_back(const T& value) { *Next() = value; }
  void push_back(T&& value) { *Next() = std::move(value); }

  void pop_front() {
    HAWSER_CHECK(!empty());
    ++head_;
  }
  void pop_back() {
    HAWSER_CHECK(!empty());
    --tail_;
  }

  size_t capacity() const { return capacity_; }
  // Frees the memory that is not needed for `count` values, nor for those in the ring.
  void ShrinkTo(size_t count) {
    size_t capacity = kCapacityMin;
    while (capacity < std::max(count, size())) capacity *= 2;
    if (capacity < capacity_) Resize(capacity);
  }

 private:
  static constexpr size_t kCapacityMin = 16;

  T* Next() {
    if (size() == capacity_) Resize(std::max(kCapacityMin, capacity_ * 2));
    return &slots_[tail_++ & mask_];
  }

  [[gnu::noinline]] void Resize(size_t capacity) {
    std::vector<T> slots(capacity);
    const size_t count = size();
    for (size_t i = 0; i < count; ++i) slots[i] = std::move(slots_[(head_ + i) & mask_]);
    slots_ = std::move(slots);
    capacity_ = slots_.size();
    mask_ = capacity_ - 1;
    head_ = 0;
    tail_ = count;
  }

  std::vector<T> slots_;
  size_t capacity_ = 0;
  size_t mask_ = 0;
  size_t head_ = 0;
  size_t tail_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_BASE_RING_H_
