#ifndef HAWSER_TESTS_INTEGRATION_API_PROGRAM_MEMORY_H_
#define HAWSER_TESTS_INTEGRATION_API_PROGRAM_MEMORY_H_

// Content for tests, and memory that shows when it is used after its release.

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "transport/ownership.h"

namespace hawser {

inline constexpr size_t kTestContentBytesMax = 3 << 20;

// Returns the first `bytes` bytes of the content with this number. Contents with different numbers
// differ in almost every byte.
absl::string_view TestContent(uint64_t number, size_t bytes);

// Expects that the entries of `append` contain TestContent(log_term, commit).
void ExpectTestContent(const MessageView& append);

// Exists while its thread is inside Transport::Send, which must not release memory.
class InsideSend {
 public:
  InsideSend();
  ~InsideSend();
  InsideSend(const InsideSend&) = delete;
  InsideSend& operator=(const InsideSend&) = delete;
};

// Memory that is read-only until its Hold is released, and inaccessible afterwards. A process that
// reads released memory ends with SIGSEGV, and a system call that reads it fails with EFAULT. The
// first byte after the memory is inaccessible as well.
//
// The Hold can be released on any thread.
class HeldMemory {
 public:
  explicit HeldMemory(absl::string_view content);
  ~HeldMemory();
  HeldMemory(const HeldMemory&) = delete;
  HeldMemory& operator=(const HeldMemory&) = delete;

  absl::string_view bytes() const { return bytes_; }
  Hold hold();
  void Release();
  int releases() const { return releases_.load(); }

 private:
  const size_t mapped_;
  char* const start_;
  absl::string_view bytes_;
  std::atomic<int> releases_{0};
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_API_PROGRAM_MEMORY_H_
