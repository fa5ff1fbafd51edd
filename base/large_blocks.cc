#include "base/large_blocks.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <cstring>
#include <new>
#include <vector>

#include "absl/base/attributes.h"
#include "base/container_memory.h"
#include "base/fillable_bytes.h"
#include "base/monotonic.h"
#include "base/mutex.h"

namespace hawser {
namespace {

struct Block {
  void* memory = nullptr;
  size_t bytes = 0;
  int64_t freed_ns = 0;
};

// The freed large or medium blocks of the process. Makes no system call while it has its lock.
class IdleBlocks {
 public:
  // The instances are never destroyed, because threads can free blocks while the process exits.
  static IdleBlocks& Large() {
    static auto* const blocks = new IdleBlocks(kIdleBlockBytesMax);
    return *blocks;
  }
  static IdleBlocks& Medium() {
    static auto* const blocks = new IdleBlocks(kIdleMediumBytesMax);
    return *blocks;
  }

  // Returns false if there is no room for `block`.
  bool Add(const Block& block) {
    MutexLock lock(&mu_);
    if (block.bytes > bytes_max_ - bytes_) return false;
    blocks_.push_back(block);
    bytes_ += block.bytes;
    return true;
  }

  // Removes the block whose size is closest to `bytes`. Returns an empty block if there is none.
  Block TakeClosest(size_t bytes) {
    const auto distance = [bytes](const Block& block) {
      return std::max(block.bytes, bytes) - std::min(block.bytes, bytes);
    };
    MutexLock lock(&mu_);
    // The newest of equal blocks is taken, so that surplus ones become old.
    const auto closest = std::min_element(
        blocks_.rbegin(), blocks_.rend(),
        [&distance](const Block& a, const Block& b) { return distance(a) < distance(b); });
    return closest == blocks_.rend() ? Block() : Take(closest.base() - 1);
  }

  // Removes the newest block of `bytes` bytes. Returns an empty block if there is none.
  Block TakeEqual(size_t bytes) {
    MutexLock lock(&mu_);
    const auto equal = std::find_if(blocks_.rbegin(), blocks_.rend(),
                                    [bytes](const Block& block) { return block.bytes == bytes; });
    return equal == blocks_.rend() ? Block() : Take(equal.base() - 1);
  }

  // Removes a block that was freed at least `idle_ns` ago. Returns an empty block if there is none.
  // Takes no lock if there are no blocks, because each event loop calls it with its timers.
  Block TakeOld(int64_t idle_ns) {
    if (bytes_.load(std::memory_order_relaxed) == 0) return Block();
    MutexLock lock(&mu_);
    const bool old = !blocks_.empty() && MonotonicNs() - blocks_.front().freed_ns >= idle_ns;
    return old ? Take(blocks_.begin()) : Block();
  }

 private:
  explicit IdleBlocks(size_t bytes_max) : bytes_max_(bytes_max) {}

  Block Take(std::vector<Block>::iterator place) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const Block block = *place;
    blocks_.erase(place);
    bytes_ -= block.bytes;
    return block;
  }

  const size_t bytes_max_;
  Mutex mu_;
  std::vector<Block> blocks_ ABSL_GUARDED_BY(mu_);  // The oldest first.
  std::atomic<size_t> bytes_{0};                    // Changed only with mu_.
};

// The blocks from kCheckedBytesMin on that are in use. The kernel counts a page only when it is
// filled, which for a received message can be much later. The process has one instance.
class GrantedBlocks {
 public:
  static GrantedBlocks& All() {
    static auto* const blocks = new GrantedBlocks;
    return *blocks;
  }

  void Add(void* memory, size_t bytes) {
    if (bytes < kCheckedBytesMin) return;
    MutexLock lock(&mu_);
    blocks_.push_back({memory, bytes});
  }
  void Remove(void* memory, size_t bytes) {
    if (bytes < kCheckedBytesMin) return;
    MutexLock lock(&mu_);
    blocks_.erase(std::find_if(blocks_.begin(), blocks_.end(),
                               [memory](const Block& block) { return block.memory == memory; }));
  }
  std::vector<Block> List() {
    MutexLock lock(&mu_);
    return blocks_;
  }

 private:
  Mutex mu_;
  std::vector<Block> blocks_ ABSL_GUARDED_BY(mu_);
};

// Returns the size of the pages of `block` that are not in memory, or 0 if it has been unmapped.
size_t UnfilledBytes(const Block& block) {
  const auto page_bytes = static_cast<size_t>(getpagesize());
  std::vector<unsigned char> pages((block.bytes + page_bytes - 1) / page_bytes);
  if (mincore(block.memory, block.bytes, pages.data()) != 0) return 0;
  return page_bytes *
         std::count_if(pages.begin(), pages.end(), [](int page) { return !(page & 1); });
}

// Returns true if there is free memory for `bytes`, kHeadroomBytes, and the rest of all granted
// blocks. Frees the idle blocks if memory is short.
bool LeavesFreeMemory(size_t bytes) {
  try {
    const std::vector<Block> granted = GrantedBlocks::All().List();
    uint64_t at_most = bytes + kHeadroomBytes;
    for (const Block& block : granted) at_most += block.bytes;
    if (ContainerHasRoom(at_most)) return true;
    uint64_t needed = bytes + kHeadroomBytes;
    for (const Block& block : granted) needed += UnfilledBytes(block);
    if (ContainerHasRoom(needed)) return true;
    ReleaseIdleBlocks(/*idle_ns=*/0);
    return ContainerHasRoom(needed);
  } catch (const std::bad_alloc&) {
    return false;
  }
}

// Returns the address space that the process uses, or 0 if that is unknown. Allocates no memory.
size_t MappedBytes() {
  const int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  char pages[32] = {};
  const bool has_pages = read(fd, pages, sizeof(pages) - 1) > 0;
  close(fd);
  return has_pages ? std::strtoull(pages, nullptr, 10) * static_cast<size_t>(getpagesize()) : 0;
}

// Returns true if the limit on address space has room for `bytes` and kHeadroomBytes. A trial
// mapping would take the headroom from other threads for a moment.
bool LeavesHeadroom(size_t bytes) {
  rlimit limit = {};
  if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return true;
  return bytes <= limit.rlim_cur && MappedBytes() + kHeadroomBytes <= limit.rlim_cur - bytes;
}

// Returns nullptr and keeps `memory` if the growth would not leave kHeadroomBytes.
void* Remap(void* memory, size_t bytes, size_t new_bytes) {
  if (new_bytes > bytes && !LeavesHeadroom(new_bytes - bytes)) return nullptr;
  void* const resized = mremap(memory, bytes, new_bytes, MREMAP_MAYMOVE);
  return resized == MAP_FAILED ? nullptr : resized;
}

// Returns an idle or a new mapping of `bytes` bytes, or nullptr.
void* MapLargeBlock(size_t bytes) {
  if (const Block idle = IdleBlocks::Large().TakeClosest(bytes); idle.memory != nullptr) {
    if (idle.bytes == bytes) return idle.memory;
    // The block keeps its pages, and nothing is copied.
    if (void* const resized = Remap(idle.memory, idle.bytes, bytes)) return resized;
    munmap(idle.memory, idle.bytes);
  }
  return MapMemory(bytes);
}

void* GrowLargeBlock(void* block, size_t bytes, size_t new_bytes) {
  if (!CanFillMemory(bytes, new_bytes)) return nullptr;
  // After Remap, another thread can get the old address.
  GrantedBlocks::All().Remove(block, bytes);
  void* const grown = Remap(block, bytes, new_bytes);
  GrantedBlocks::All().Add(grown != nullptr ? grown : block, grown != nullptr ? new_bytes : bytes);
  return grown;
}

}  // namespace

void* MapMemory(size_t bytes) {
  if (!LeavesHeadroom(bytes)) return nullptr;
  void* const memory =
      mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  return memory == MAP_FAILED ? nullptr : memory;
}

bool CanMapMemory(size_t bytes) {
  void* const memory = MapMemory(bytes);
  if (memory != nullptr) munmap(memory, bytes);
  return memory != nullptr;
}

ABSL_ATTRIBUTE_NOINLINE bool CanFillMemory(size_t bytes, size_t new_bytes) {
  return new_bytes / kCheckedBytesMin <= bytes / kCheckedBytesMin ||
         LeavesFreeMemory(new_bytes - bytes);
}

size_t FillableBytes(size_t bytes_max) {
  ReleaseIdleBlocks(/*idle_ns=*/0);
  try {
    uint64_t reserved = kHeadroomBytes;
    for (const Block& block : GrantedBlocks::All().List()) reserved += UnfilledBytes(block);
    return std::max(ContainerFreeBytes(reserved + bytes_max), reserved) - reserved;
  } catch (const std::bad_alloc&) {
    return 0;
  }
}

void* AllocateBlock(size_t bytes) {
  if (bytes < kMediumBlockBytesMin) return std::malloc(bytes);
  if (bytes < kLargeBlockBytesMin) {
    void* const idle = IdleBlocks::Medium().TakeEqual(BlockBytes(bytes)).memory;
    return idle != nullptr ? idle : std::malloc(BlockBytes(bytes));
  }
  void* const block = MapLargeBlock(bytes);
  if (block == nullptr || bytes < kCheckedBytesMin) return block;
  // The block counts before the check, so that two threads cannot get the same free memory.
  GrantedBlocks::All().Add(block, bytes);
  if (LeavesFreeMemory(0)) return block;
  GrantedBlocks::All().Remove(block, bytes);
  munmap(block, bytes);
  return nullptr;
}

void* GrowBlock(void* block, size_t bytes, size_t new_bytes) {
  if (new_bytes < kLargeBlockBytesMin) return std::realloc(block, BlockBytes(new_bytes));
  if (bytes >= kLargeBlockBytesMin) return GrowLargeBlock(block, bytes, new_bytes);
  void* const grown = AllocateBlock(new_bytes);
  if (grown == nullptr || block == nullptr) return grown;
  std::memcpy(grown, block, bytes);
  std::free(block);
  return grown;
}

void FreeBlock(void* block, size_t bytes) {
  if (bytes < kMediumBlockBytesMin) return std::free(block);
  const Block freed = {block, BlockBytes(bytes), MonotonicNs()};
  if (bytes < kLargeBlockBytesMin) {
    if (!IdleBlocks::Medium().Add(freed)) std::free(block);
    return;
  }
  GrantedBlocks::All().Remove(block, bytes);
  if (!IdleBlocks::Large().Add(freed)) munmap(block, bytes);
}

bool Reserve(std::string* text, size_t bytes) {
  if (bytes <= text->capacity()) return true;
  bytes = std::max(bytes, 2 * text->capacity());
  if (bytes >= kLargeBlockBytesMin && !LeavesHeadroom(bytes)) return false;
  if (!CanFillMemory(0, text->size())) return false;  // The text is copied.
  try {
    text->reserve(bytes);
  } catch (const std::bad_alloc&) {
    return false;
  }
  return true;
}

void ReleaseIdleBlocks(int64_t idle_ns) {
  while (void* const memory = IdleBlocks::Medium().TakeOld(idle_ns).memory) std::free(memory);
  for (Block block; (block = IdleBlocks::Large().TakeOld(idle_ns)).memory != nullptr;) {
    munmap(block.memory, block.bytes);
  }
}

}  // namespace hawser
