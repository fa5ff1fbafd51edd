#include "transport/payload_pool.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstdlib>
#include <new>
#include <utility>

#include "base/check.h"

namespace hawser {
namespace {

bool IsWithin(absl::Span<const char> arena, const void* memory) {
  const auto start = reinterpret_cast<uintptr_t>(arena.data());
  return reinterpret_cast<uintptr_t>(memory) - start < arena.size();
}

}  // namespace

// Precedes each buffer, so that Free can find the pool and the size of the buffer.
struct alignas(64) PayloadPool::Header {
  PayloadPool* pool;
  int size_class;
  bool is_allocated = false;

  char* buffer() { return reinterpret_cast<char*>(this + 1); }
  static Header* Of(char* buffer) { return reinterpret_cast<Header*>(buffer) - 1; }
};

PayloadPool::~PayloadPool() {
  MutexLock lock(&mu_);
  HAWSER_CHECK(outstanding_ == 0 && "free the pool's buffers before the Transport is destroyed");
  for (auto& list : free_) {
    for (Header* header : list) {
      if (!InArena(header)) std::free(header);
    }
  }
  if (!arena_.empty()) munmap(arena_.data(), arena_.size());
}

absl::Span<char> PayloadPool::MakeArena(size_t bytes) {
  MutexLock lock(&mu_);
  HAWSER_CHECK(arena_.empty());
  void* memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory != MAP_FAILED) arena_ = absl::MakeSpan(static_cast<char*>(memory), bytes);
  return arena_;
}

bool PayloadPool::InArena(const void* memory) const { return IsWithin(arena_, memory); }

size_t PayloadPool::FreeOutside(int size_class) const {
  const std::vector<Header*>& free = free_[size_class];
  const auto is_outside = [arena = arena_](const Header* each) { return !IsWithin(arena, each); };
  return std::partition_point(free.begin(), free.end(), is_outside) - free.begin();
}

bool PayloadPool::MakeRoomInArena(size_t bytes) {
  if (arena_.size() - arena_used_ >= bytes) return true;
  if (arena_.size() < bytes) return false;
  size_t free_bytes = 0;
  for (int i = 0; i < kClasses; ++i) {
    free_bytes += (free_[i].size() - FreeOutside(i)) * (sizeof(Header) + (kBufferBytesMin << i));
  }
  if (free_bytes != arena_used_) return false;
  for (int i = 0; i < kClasses; ++i) free_[i].resize(FreeOutside(i));
  arena_used_ = 0;
  return true;
}

void* PayloadPool::NewMemory(size_t bytes) {
  if (arena_.size() - arena_used_ < bytes) return std::aligned_alloc(alignof(Header), bytes);
  void* memory = arena_.data() + arena_used_;
  arena_used_ += bytes;
  return memory;
}

absl::Span<char> PayloadPool::Allocate(size_t bytes) {
  if (bytes == 0 || bytes > kBufferBytesMax) return {};
  int size_class = 0;
  while ((kBufferBytesMin << size_class) < bytes) ++size_class;
  const size_t buffer_bytes = kBufferBytesMin << size_class;
  MutexLock lock(&mu_);
  std::vector<Header*>& free = free_[size_class];
  const size_t whole_bytes = sizeof(Header) + buffer_bytes;
  const bool has_registered = !free.empty() && InArena(free.back());
  if ((!has_registered && MakeRoomInArena(whole_bytes)) || free.empty()) {
    void* const memory = NewMemory(whole_bytes);
    if (memory == nullptr) return {};
    free.push_back(new (memory) Header{this, size_class});
  }
  Header* const header = free.back();
  free.pop_back();
  header->is_allocated = true;
  ++outstanding_;
  return {header->buffer(), buffer_bytes};
}

void PayloadPool::Free(char* buffer) {
  Header* header = Header::Of(buffer);
  HAWSER_CHECK(header->pool == this);
  MutexLock lock(&mu_);
  // The pool would otherwise give this buffer to two later callers.
  HAWSER_CHECK(header->is_allocated && "a buffer was freed twice");
  header->is_allocated = false;
  --outstanding_;
  std::vector<Header*>& free = free_[header->size_class];
  const size_t place = InArena(header) ? free.size() : FreeOutside(header->size_class);
  free.push_back(header);
  std::swap(free[place], free.back());
}

}  // namespace hawser
