#ifndef HAWSER_TRANSPORT_PAYLOAD_POOL_H_
#define HAWSER_TRANSPORT_PAYLOAD_POOL_H_

// Memory that RDMA links can send without copying it.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "absl/types/span.h"
#include "base/mutex.h"
#include "transport/ownership.h"

namespace hawser {

// Allocates buffers for the data of entries.
//
// If this node has RDMA, the first rdma_pool_bytes of the pool are registered with the NIC.
// Messages that are sent from there with a Hold are not copied, unless the link encrypts. The rest
// of the pool is ordinary memory, from which gRPC links can send without copying as well. Call Free
// when the Holds of all messages that refer to a buffer were released.
// Buffers have powers of two as sizes, from 4 KiB to 1 MiB, and are reused.
//
// Links have priority for the memory that the process may lock. To use the pool with a limit of
// 8 MiB, set rdma_pool_bytes to 3 MiB, and call Transport::payload_pool before the first link is
// made, because that call registers the memory.
//
// Each Transport owns one instance. Thread-safe. The pool must outlive its buffers.
class PayloadPool {
 public:
  PayloadPool() = default;
  ~PayloadPool();
  PayloadPool(const PayloadPool&) = delete;
  PayloadPool& operator=(const PayloadPool&) = delete;

  static constexpr size_t kBufferBytesMin = 4 * 1024;
  static constexpr size_t kBufferBytesMax = 1024 * 1024;

  // Returns a buffer of at least `bytes` bytes. Returns an empty span if `bytes` is 0 or over
  // kBufferBytesMax, or if there is no memory.
  absl::Span<char> Allocate(size_t bytes);

  // Frees a buffer. `buffer` is the start of a span that Allocate has returned. Aborts if the
  // buffer is free, which cannot be detected once it has been allocated again.
  void Free(char* buffer);

  // Allocates `bytes` bytes of contiguous memory, from which buffers are taken first, and returns
  // it. Returns an empty span if there is no memory. Can be called once, before Allocate.
  absl::Span<char> MakeArena(size_t bytes);

 private:
  struct Header;
  static constexpr int kClasses = 9;  // 4 KiB << 0 .. 4 KiB << 8

  // Returns true if the arena has room for a new buffer. If free buffers of other sizes fill the
  // arena, gives them up.
  bool MakeRoomInArena(size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns memory for a new buffer, or nullptr if there is none.
  void* NewMemory(size_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Returns the number of free buffers outside of the arena. They begin the list, and are used
  // last.
  size_t FreeOutside(int size_class) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  bool InArena(const void* memory) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  Mutex mu_;
  std::vector<Header*> free_[kClasses] ABSL_GUARDED_BY(mu_);
  size_t outstanding_ ABSL_GUARDED_BY(mu_) = 0;
  absl::Span<char> arena_ ABSL_GUARDED_BY(mu_);
  size_t arena_used_ ABSL_GUARDED_BY(mu_) = 0;
};

// Memory of the application that RDMA links can send without copying it while this object exists.
//
// Transport::RegisterMemory creates instances. Destroy the instance after the Holds of all messages
// from this memory were released, and before the memory and the Transport.
class MemoryRegistration {
 public:
  virtual ~MemoryRegistration() = default;
  // Returns true if a NIC can read the memory. This becomes true with the first RDMA link, and
  // never if this node has no RDMA or the memory maps a file.
  virtual bool registered() const = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PAYLOAD_POOL_H_
