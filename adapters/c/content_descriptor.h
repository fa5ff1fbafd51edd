#ifndef HAWSER_ADAPTERS_C_CONTENT_DESCRIPTOR_H_
#define HAWSER_ADAPTERS_C_CONTENT_DESCRIPTOR_H_

// The descriptors from which a program reads the content of calls.

#include <memory>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "transport/content.h"

namespace hawser {

// Owns a descriptor until the program takes it. Not thread-safe.
class ContentDescriptor {
 public:
  ContentDescriptor() = default;
  explicit ContentDescriptor(int socket) : fd_(socket) {}
  // Opens the file at `path`, and removes its name. The result is empty after an error.
  static ContentDescriptor TakeFile(const std::string& path);
  // Closes a file on another thread, because freeing its blocks can take long.
  ~ContentDescriptor();
  ContentDescriptor(ContentDescriptor&& other) noexcept { *this = std::move(other); }
  ContentDescriptor& operator=(ContentDescriptor&& other) noexcept {
    std::swap(fd_, other.fd_);
    std::swap(is_file_, other.is_file_);
    return *this;
  }

  bool empty() const { return fd_ < 0; }
  int get() const { return fd_; }
  // Returns the descriptor, which the caller then owns, or -1 if it is empty.
  int Release() { return std::exchange(fd_, -1); }

 private:
  int fd_ = -1;
  bool is_file_ = false;
};

// Returns a writer whose content can be read from the socket `*reader`. The socket ends after
// Finish. If the writer is destroyed without Finish, reading fails with ECONNRESET instead. If the
// socket is closed, the writer drops the rest of the content.
absl::StatusOr<std::unique_ptr<ContentWriter>> WriteToSocket(ContentDescriptor* reader);

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_DESCRIPTOR_H_
