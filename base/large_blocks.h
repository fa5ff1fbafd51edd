#ifndef HAWSER_BASE_LARGE_BLOCKS_H_
#define HAWSER_BASE_LARGE_BLOCKS_H_

// Memory for messages of any size, in which large blocks are used again.
//
// malloc returns large blocks to the system, so each page of the next one causes a page fault. That
// takes several times as long as copying a message into the page. All functions are thread-safe.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/base/config.h"

namespace hawser {

// Smaller blocks come from malloc.
inline constexpr size_t kLargeBlockBytesMin = size_t{1} << 20;
// Blocks of malloc are used again from this size on. When a Raft frees a batch of them, malloc
// would return their pages as well.
inline constexpr size_t kMediumBlockBytesMin = size_t{32} << 10;
// The limit for the freed medium blocks that a process keeps. AddressSanitizer must see each free.
#ifdef ABSL_HAVE_ADDRESS_SANITIZER
inline constexpr size_t kIdleMediumBytesMax = 0;
#else
inline constexpr size_t kIdleMediumBytesMax = size_t{16} << 20;
#endif
// The limit for the freed large blocks that a process keeps.
inline constexpr size_t kIdleBlockBytesMax = size_t{256} << 20;
// How long freed blocks should be kept for the next messages.
inline constexpr int64_t kIdleBlockNs = int64_t{5} * 1000 * 1000 * 1000;

// What a large allocation must leave of the memory that the process may map. Its failure ends one
// operation, but that of a small one ends the process, in Hawser as in most applications.
inline constexpr size_t kHeadroomBytes = size_t{16} << 20;
// Smaller allocations are taken from the headroom, without a look at the free memory.
inline constexpr size_t kCheckedBytesMin = kHeadroomBytes / 2;

// Returns a new mapping of `bytes` bytes, for munmap, or nullptr if there is no memory for it and
// kHeadroomBytes.
void* MapMemory(size_t bytes);
// Returns true if MapMemory would succeed now. A container refuses no mapping, but ends the process
// that fills too much of it, so also ask CanFillMemory.
bool CanMapMemory(size_t bytes);
// Returns true if the container and the machine have free memory to fill a buffer from `bytes` to
// `new_bytes` bytes, for kHeadroomBytes, and for the pages of blocks that are not filled yet. Reads
// files of the kernel, but only if the size reaches another multiple of kCheckedBytesMin.
bool CanFillMemory(size_t bytes, size_t new_bytes);

// Returns how much memory a block of `bytes` bytes occupies. Medium blocks have eight sizes between
// two powers of two, so that one can replace another.
inline size_t BlockBytes(size_t bytes) {
  if (bytes < kMediumBlockBytesMin || bytes >= kLargeBlockBytesMin) return bytes;
  size_t step = kMediumBlockBytesMin / 8;
  while (16 * step < bytes) step *= 2;
  return (bytes + step - 1) & ~(step - 1);
}

// Returns `bytes` bytes with the alignment of malloc, or nullptr if there is no memory.
void* AllocateBlock(size_t bytes);
// Returns a block of `new_bytes` bytes with the content of `block`, which is null or has the
// smaller size `bytes`. Returns nullptr and keeps `block` if there is no memory. Copies no large
// block.
void* GrowBlock(void* block, size_t bytes, size_t new_bytes);
// Frees a block. `bytes` must be the size that was requested for it.
void FreeBlock(void* block, size_t bytes);
// Makes room for `bytes` bytes in `text`. Returns false if there is no memory.
bool Reserve(std::string* text, size_t bytes);
// Returns the blocks to the system that were freed at least `idle_ns` ago.
void ReleaseIdleBlocks(int64_t idle_ns);

}  // namespace hawser

#endif  // HAWSER_BASE_LARGE_BLOCKS_H_
