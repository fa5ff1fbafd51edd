#ifndef HAWSER_TRANSPORT_MEMORY_SLAB_ALLOCATOR_H_
#define HAWSER_TRANSPORT_MEMORY_SLAB_ALLOCATOR_H_

// SlabAllocator provides the memory of a burst from mappings that it can return to the system.

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <map>

#include "base/mutex.h"

namespace hawser {

// Allocates blocks of kSmallestBytes << size_class bytes.
//
// malloc keeps the pages of freed blocks, and the only way to make it return them stops all threads
// of the application. Therefore, only the first kHeapBytesMax come from malloc. Further blocks lie
// in slabs: mappings with blocks of one size, each of which is unmapped with its last block.
// Each MessagePool has one instance. Thread-safe, and no thread waits for another one.
class SlabAllocator {
 public:
  static constexpr size_t kSmallestBytes = 256;
  static constexpr int kClasses = 12;  // Up to half of a slab.
  static constexpr size_t kSlabBytes = size_t{1} << 20;
  static constexpr size_t kHeapBytesMax = size_t{2} << 20;

  SlabAllocator() = default;
  // REQUIRES: all blocks were freed.
  ~SlabAllocator() { Collect(); }
  SlabAllocator(const SlabAllocator&) = delete;
  SlabAllocator& operator=(const SlabAllocator&) = delete;

  static size_t BytesOf(int size_class) { return kSmallestBytes << size_class; }

  // Returns a block with the alignment of malloc, or nullptr if there is no memory.
  void* Allocate(int size_class);
  void Free(void* block, int size_class);
  // Completes the calls of Free that have met another thread.
  void Collect();
  // Returns true if a few blocks keep many slabs from being unmapped.
  bool IsSparse() const { return carved_bytes_.load() > 4 * used_bytes_.load() + kSlabBytes; }

 private:
  static constexpr size_t kUrgentBytesMax = 2048;  // The block for the largest urgent message.

  // The content of a block that is not in use.
  struct Unused {
    Unused* next;
    int size_class;
  };
  struct Slab {
    Unused* unused = nullptr;
    size_t carved_bytes = 0;  // The memory behind these bytes was never used.
    size_t used_bytes = 0;
  };
  // By descending address, so that lower_bound finds the slab of a block.
  using Slabs = std::map<char*, Slab, std::greater<>>;

  // Returns the slab that contains `block`, or the end.
  static Slabs::iterator Find(Slabs* slabs, char* block);
  // Returns false if there is no memory.
  bool AddSlab(int size_class) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void* TakeFromSlab(int size_class) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns a block to its slab or to malloc.
  void Return(Unused* block) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Mutex mu_;
  std::array<Slabs, kClasses> open_ ABSL_GUARDED_BY(mu_);  // Slabs with room, by size class.
  Slabs full_ ABSL_GUARDED_BY(mu_);
  std::atomic<Unused*> freed_{nullptr};  // The blocks for Collect.
  std::atomic<size_t> heap_bytes_{0};
  // The sums of all slabs.
  std::atomic<size_t> carved_bytes_{0};
  std::atomic<size_t> used_bytes_{0};
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_SLAB_ALLOCATOR_H_
