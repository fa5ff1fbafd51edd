#ifndef HAWSER_ADAPTERS_C_RECORD_BUFFER_H_
#define HAWSER_ADAPTERS_C_RECORD_BUFFER_H_

// Memory for records.

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <utility>

#include "base/large_blocks.h"

namespace hawser {

// Bytes that grow at the end.
//
// Unlike std::string, a RecordBuffer does not fill new memory with zeros, and the system can move
// large buffers without copying them. Records can have hundreds of MiB. Not thread-safe.
class RecordBuffer {
 public:
  RecordBuffer() = default;
  ~RecordBuffer() { FreeBlock(data_, capacity_); }
  RecordBuffer(const RecordBuffer&) = delete;
  RecordBuffer& operator=(const RecordBuffer&) = delete;

  char* data() const { return data_; }
  size_t size() const { return size_; }

  // Returns memory for `bytes` further bytes, aligned to 8 bytes if all sizes are multiples of 8.
  // Returns nullptr and changes nothing if there is no memory.
  char* Extend(size_t bytes) {
    return bytes <= capacity_ - size_ || Grow(size_ + bytes) ? ExtendInPlace(bytes) : nullptr;
  }
  // Like Extend, but returns nullptr instead of allocating memory.
  char* ExtendInPlace(size_t bytes) {
    if (bytes > capacity_ - size_) return nullptr;
    size_ += bytes;
    return data_ + size_ - bytes;
  }
  void RemovePrefix(size_t bytes) {
    if (bytes == 0) return;
    size_ -= bytes;
    std::memmove(data_, data_ + bytes, size_);
  }
  // Removes all bytes. Keeps the memory unless it is a large block.
  void Clear() {
    size_ = 0;
    if (capacity_ < kLargeBlockBytesMin) return;
    FreeBlock(std::exchange(data_, nullptr), std::exchange(capacity_, 0));
  }
  void Swap(RecordBuffer* other) {
    std::swap(data_, other->data_);
    std::swap(size_, other->size_);
    std::swap(capacity_, other->capacity_);
  }

 private:
  bool Grow(size_t needed) {
    // Large blocks grow without a copy. Few different sizes let the next buffer use them again.
    constexpr size_t kStep = kLargeBlockBytesMin;
    const size_t capacity = needed < kStep ? std::min(std::max(capacity_ * 2, needed), kStep - 1)
                                           : (needed + kStep - 1) / kStep * kStep;
    void* const grown = GrowBlock(data_, capacity_, capacity);
    if (grown == nullptr) return false;
    data_ = static_cast<char*>(grown);
    capacity_ = capacity;
    return true;
  }

  char* data_ = nullptr;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_RECORD_BUFFER_H_
