#ifndef HAWSER_ADAPTERS_LIBRAFT_GROWING_BUFFER_H_
#define HAWSER_ADAPTERS_LIBRAFT_GROWING_BUFFER_H_

// Collects received content in memory that libraft takes over.

#include <algorithm>
#include <cstddef>
#include <cstring>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/libraft/libraft.h"
#include "transport/content_io.h"

namespace hawser::libraft {

// Appends bytes to a raft_buffer, whose memory grows as they arrive. Does not own the memory.
class GrowingBuffer {
 public:
  // `buffer` must be empty, have memory from raft_malloc, and outlive this object.
  GrowingBuffer(raft_buffer* buffer, size_t bytes_max) : buffer_(buffer), bytes_max_(bytes_max) {}

  // Errors: ResourceExhausted (there is no memory, or the buffer would exceed `bytes_max`).
  absl::Status Add(absl::string_view bytes) {
    if (bytes.size() > bytes_max_ - buffer_->len) {
      return absl::ResourceExhaustedError(
          absl::StrCat("the content has more than ", bytes_max_, " bytes"));
    }
    const size_t length = buffer_->len + bytes.size();
    // The content may fit although twice the capacity does not.
    const bool fits = length <= capacity_ || Reserve(std::max(length, 2 * capacity_)) ||
                      Reserve(length + length / 16);
    // From the size 0, the first segment would not count toward the growth of all writers.
    if (!fits || !HasMemoryToGrow(std::max<size_t>(buffer_->len, 1), length)) {
      return absl::ResourceExhaustedError(
          absl::StrCat("out of memory after ", buffer_->len, " bytes of the content"));
    }
    std::memcpy(static_cast<char*>(buffer_->base) + buffer_->len, bytes.data(), bytes.size());
    buffer_->len = length;
    return absl::OkStatus();
  }

 private:
  bool Reserve(size_t capacity) {
    capacity = std::min(capacity, bytes_max_);
    void* const base = raft_realloc(buffer_->base, capacity);
    if (base == nullptr) return false;
    buffer_->base = base;
    capacity_ = capacity;
    return true;
  }

  raft_buffer* const buffer_;
  const size_t bytes_max_;
  size_t capacity_ = 0;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_GROWING_BUFFER_H_
