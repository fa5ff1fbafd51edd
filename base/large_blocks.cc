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

void* AllocateBlock(size_t bytes) {
  if (bytes < kMediumBlockBytesMin) return std::malloc(bytes);
  if (bytes < kLargeBlockBytesMin) {
    void* const idle = IdleBlocks::Medium().TakeEqual(BlockBytes(bytes)).memory;
    return idle != nullptr ? idle : std::malloc(BlockBytes(bytes));
  }
  if (const Block idle = IdleBlocks::Large().TakeClosest(bytes); idle.memory != nullptr) {
    if (idle.bytes == bytes) return idle.memory;
    // The block keeps its pages, and nothing is copied.
    if (void* const resized = Remap(idle.memory, idle.bytes, bytes)) return resized;
    munmap(idle.memory, idle.bytes);
  }
  return MapMemory(bytes);
}

void* GrowBlock(void* block, size_t bytes, size_t new_bytes) {
  if (new_bytes < kLargeBlockBytesMin) return std::realloc(block, BlockBytes(new_bytes));
  if (bytes >= kLargeBlockBytesMin) return Remap(block, bytes, new_bytes);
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
  } else if (!IdleBlocks::Large().Add(freed)) {
    munmap(block, bytes);
  }
}

bool Reserve(std::string* text, size_t bytes) {
  if (bytes <= text->capacity()) return true;
  bytes = std::max(bytes, 2 * text->capacity());
  if (bytes >= kLargeBlockBytesMin && !LeavesHeadroom(bytes)) return false;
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
