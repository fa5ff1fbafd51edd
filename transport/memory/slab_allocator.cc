#include "transport/memory/slab_allocator.h"

#include <sys/mman.h>

#include <cstdlib>
#include <new>
#include <utility>

#include "base/large_blocks.h"

namespace hawser {

void* SlabAllocator::Allocate(int size_class) {
  const size_t bytes = BytesOf(size_class);
  if (heap_bytes_.load() + bytes > kHeapBytesMax && mu_.TryLock()) {
    void* const block = TakeFromSlab(size_class);
    mu_.Unlock();
    // Votes and responses must pass when appends have taken all memory except for the headroom.
    const bool may_use_headroom = bytes <= kUrgentBytesMax && heap_bytes_ < 2 * kHeapBytesMax;
    if (block != nullptr || !may_use_headroom) return block;
  }
  void* const block = std::malloc(bytes);
  if (block != nullptr) heap_bytes_ += bytes;
  return block;
}

void SlabAllocator::Free(void* block, int size_class) {
  auto* const unused = new (block) Unused{freed_.load(), size_class};
  while (!freed_.compare_exchange_weak(unused->next, unused)) continue;
  Collect();
}

void SlabAllocator::Collect() {
  if (freed_.load() == nullptr || !mu_.TryLock()) return;
  for (Unused* block = freed_.exchange(nullptr); block != nullptr;) {
    Return(std::exchange(block, block->next));
  }
  mu_.Unlock();
}

SlabAllocator::Slabs::iterator SlabAllocator::Find(Slabs* slabs, char* block) {
  const auto slab = slabs->lower_bound(block);
  const bool contains = slab != slabs->end() && std::less<>()(block, slab->first + kSlabBytes);
  return contains ? slab : slabs->end();
}

bool SlabAllocator::AddSlab(int size_class) {
  void* const memory = MapMemory(kSlabBytes);
  if (memory == nullptr) return false;
  try {
    open_[size_class].emplace(static_cast<char*>(memory), Slab());
  } catch (const std::bad_alloc&) {
    munmap(memory, kSlabBytes);
    return false;
  }
  return true;
}

void* SlabAllocator::TakeFromSlab(int size_class) {
  Slabs& open = open_[size_class];
  if (open.empty() && !AddSlab(size_class)) return nullptr;
  // Using the slabs in the order of their addresses lets the last ones become empty.
  auto& [memory, slab] = *open.begin();
  const size_t bytes = BytesOf(size_class);
  void* block = memory + slab.carved_bytes;
  if (slab.unused != nullptr) {
    block = std::exchange(slab.unused, slab.unused->next);
  } else {
    slab.carved_bytes += bytes;
    carved_bytes_ += bytes;
  }
  slab.used_bytes += bytes;
  used_bytes_ += bytes;
  if (slab.used_bytes == kSlabBytes) full_.insert(open.extract(open.begin()));
  return block;
}

void SlabAllocator::Return(Unused* block) {
  char* const address = reinterpret_cast<char*>(block);
  const size_t bytes = BytesOf(block->size_class);
  Slabs& open = open_[block->size_class];
  if (const auto full = Find(&full_, address); full != full_.end()) {
    open.insert(full_.extract(full));
  }
  const auto found = Find(&open, address);
  if (found == open.end()) {
    heap_bytes_ -= bytes;
    return std::free(block);
  }
  Slab& slab = found->second;
  block->next = std::exchange(slab.unused, block);
  slab.used_bytes -= bytes;
  used_bytes_ -= bytes;
  if (slab.used_bytes != 0) return;
  carved_bytes_ -= slab.carved_bytes;
  munmap(found->first, kSlabBytes);
  open.erase(found);
}

}  // namespace hawser
