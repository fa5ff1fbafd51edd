#ifndef HAWSER_TRANSPORT_MEMORY_SEGMENT_BUFFERS_H_
#define HAWSER_TRANSPORT_MEMORY_SEGMENT_BUFFERS_H_

// The memory into which a reader of content reads its segments.

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <utility>
#include <vector>

#include "base/large_blocks.h"
#include "transport/memory/content_share.h"
#include "transport/ownership.h"

namespace hawser {

// Memory for segments. Belongs to the reader and to the segment that uses it.
class SegmentBuffer {
 public:
  // Owns `block`, which is from AllocateBlock. The first owner is the reader.
  SegmentBuffer(void* block, size_t size) : bytes_(static_cast<char*>(block)), size_(size) {}
  ~SegmentBuffer() { FreeBlock(bytes_, size_); }

  char* bytes() const { return bytes_; }
  size_t size() const { return size_; }
  // Returns true if no segment uses the buffer.
  bool is_free() const { return owners_.load(std::memory_order_acquire) == 1; }
  // Returns the Hold of a segment in this buffer.
  Hold Use() {
    owners_.fetch_add(1, std::memory_order_relaxed);
    return {&Release, this};
  }
  // Removes one owner. Can be called on any thread.
  static void Release(void* argument) {
    auto* const buffer = static_cast<SegmentBuffer*>(argument);
    if (buffer->owners_.fetch_sub(1, std::memory_order_acq_rel) == 1) delete buffer;
  }

 private:
  char* const bytes_;
  const size_t size_;
  std::atomic<int> owners_{1};
};

// The buffers of one reader. The transport limits how far it reads ahead, and thereby their number.
// Not thread-safe.
class SegmentBuffers {
 public:
  SegmentBuffers() = default;
  ~SegmentBuffers() {
    for (SegmentBuffer* buffer : buffers_) SegmentBuffer::Release(buffer);
  }
  SegmentBuffers(const SegmentBuffers&) = delete;
  SegmentBuffers& operator=(const SegmentBuffers&) = delete;

  // Returns a buffer that no segment uses, or nullptr if there is no memory.
  SegmentBuffer* Take(ContentShare share) {
    DropBeyond(share);
    const size_t size = share.segment_bytes();
    for (SegmentBuffer* buffer : buffers_) {
      if (buffer->size() == size && buffer->is_free()) return buffer;
    }
    void* const block = AllocateBlock(size);
    if (block == nullptr) return nullptr;
    buffers_.push_back(new SegmentBuffer(block, size));
    return buffers_.back();
  }

  // Returns true if the receiver has taken all segments.
  bool AreFree() const {
    return std::all_of(buffers_.begin(), buffers_.end(),
                       [](const SegmentBuffer* buffer) { return buffer->is_free(); });
  }

 private:
  // Frees the unused buffers that remain from another share.
  void DropBeyond(ContentShare share) {
    size_t kept = 0;
    for (SegmentBuffer*& buffer : buffers_) {
      const bool fits = buffer->size() == share.segment_bytes() && kept <= share.window_bytes();
      if (fits || !buffer->is_free()) {
        kept += buffer->size();
      } else {
        SegmentBuffer::Release(std::exchange(buffer, nullptr));
      }
    }
    buffers_.erase(std::remove(buffers_.begin(), buffers_.end(), nullptr), buffers_.end());
  }

  std::vector<SegmentBuffer*> buffers_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_SEGMENT_BUFFERS_H_
