#ifndef HAWSER_ADAPTERS_C_CONTENT_DESCRIPTOR_H_
#define HAWSER_ADAPTERS_C_CONTENT_DESCRIPTOR_H_

// The descriptors from which a program reads the content of calls.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "transport/content.h"

namespace hawser {

// Records how the content of a received call has ended. Only the first end counts. Thread-safe.
class ContentEnd {
 public:
  void Complete(uint64_t bytes) { Set(bytes); }
  void Fail() { Set(kFailed); }

  bool IsComplete(uint64_t bytes) const { return bytes < kFailed && state_ == bytes; }
  bool failed() const { return state_ == kFailed; }

 private:
  static constexpr uint64_t kOpen = UINT64_MAX;
  static constexpr uint64_t kFailed = kOpen - 1;

  void Set(uint64_t state) {
    uint64_t open = kOpen;
    state_.compare_exchange_strong(open, state);
  }

  std::atomic<uint64_t> state_{kOpen};  // The size of complete content.
};

// Owns a descriptor until the program takes it. Not thread-safe.
class ContentDescriptor {
 public:
  ContentDescriptor() = default;
  ContentDescriptor(int socket, std::shared_ptr<ContentEnd> end)
      : fd_(socket), end_(std::move(end)) {}
  // Opens the complete file at `path`, and removes its name. The result is empty after an error.
  static ContentDescriptor TakeFile(const std::string& path);
  // Closes a file on another thread, because freeing its blocks can take long.
  ~ContentDescriptor();
  ContentDescriptor(ContentDescriptor&& other) noexcept { *this = std::move(other); }
  ContentDescriptor& operator=(ContentDescriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(is_file_, other.is_file_);
    std::swap(end_, other.end_);
    return *this;
  }

  bool empty() const { return fd_ < 0; }
  // REQUIRES: the object has or had a descriptor.
  const ContentEnd& end() const { return *end_; }
  // Returns the descriptor, which the caller then owns, or -1 if it is empty.
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
  bool is_file_ = false;
  std::shared_ptr<ContentEnd> end_;
};

// Returns a writer whose content can be read from the socket `*reader`. The socket ends after
// Finish. If the writer is destroyed without Finish, reading fails with ECONNRESET instead. If the
// socket is closed, the writer drops the rest of the content. The writer sets `end` before the
// socket ends, and stops waiting for the reader if `end` has failed.
absl::StatusOr<std::unique_ptr<ContentWriter>> WriteToSocket(std::shared_ptr<ContentEnd> end,
                                                             ContentDescriptor* reader);

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_DESCRIPTOR_H_
