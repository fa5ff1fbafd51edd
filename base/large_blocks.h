#ifndef HAWSER_BASE_LARGE_BLOCKS_H_
#define HAWSER_BASE_LARGE_BLOCKS_H_

// Memory for messages of any size, in which large blocks are used again.
//
// malloc returns large blocks to the system, so each page of the next one causes a page fault. That
// takes several times as long as copying a message into the page. All functions are thread-safe.

#include <cstddef>
#include <cstdint>
#include <string>

namespace hawser {

// Smaller blocks come from malloc.
inline constexpr size_t kLargeBlockBytesMin = size_t{1} << 20;
// The limit for the freed large blocks that a process keeps.
inline constexpr size_t kIdleBlockBytesMax = size_t{256} << 20;
// How long freed large blocks should be kept for the next messages.
inline constexpr int64_t kIdleBlockNs = int64_t{5} * 1000 * 1000 * 1000;

// What a large allocation must leave of the memory that the process may map. Its failure ends one
// operation, but that of a small one ends the process, in Hawser as in most applications.
inline constexpr size_t kHeadroomBytes = size_t{16} << 20;

// Returns a new mapping of `bytes` bytes, for munmap, or nullptr if there is no memory for it and
// kHeadroomBytes.
void* MapMemory(size_t bytes);
// Returns true if MapMemory would succeed now.
bool CanMapMemory(size_t bytes);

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
