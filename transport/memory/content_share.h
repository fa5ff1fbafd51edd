#ifndef HAWSER_TRANSPORT_MEMORY_CONTENT_SHARE_H_
#define HAWSER_TRANSPORT_MEMORY_CONTENT_SHARE_H_

// ContentShare is the part of Options::memory_bytes_max that one reader or writer of content gets.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

namespace hawser {

// Divides a sixteenth of the limit equally among the readers and writers of a node.
//
// A transfer that stalls keeps the share that it had. Even if n transfers stall one after the
// other, they have only 1 + 1/2 + ... + 1/n sixteenths, which is less than half for a thousand. So
// no transfer has to wait for the memory of another one, and none can cause a deadlock.
class ContentShare {
 public:
  class Scope;
  using Token = std::shared_ptr<const void>;

  // Returns the share of each of `users` readers and writers. A limit of 0 means no limit.
  static ContentShare Of(uint64_t memory_bytes_max, uint64_t users) {
    const uint64_t available = memory_bytes_max / 16 / std::max<uint64_t>(users, 1);
    size_t bytes = kBytesMax;
    while (memory_bytes_max != 0 && bytes > available && bytes > kBytesMin) bytes /= 2;
    return ContentShare(bytes);
  }
  // Returns the share of the innermost Scope of this thread, or else the largest share.
  static ContentShare Current() { return ContentShare(current_bytes_); }
  // Returns the token of the innermost Scope of this thread, or nullptr. A reader or writer that
  // can wait for a disk keeps it, and so counts as a user even after its transfer has ended.
  static Token CurrentToken() { return current_token_ == nullptr ? nullptr : *current_token_; }

  // Returns the size of the segments that a reader should provide.
  size_t segment_bytes() const { return std::min(bytes_ / 2, kSegmentBytesMax); }
  // Returns how far a reader may be ahead of its receiver before it reads another segment.
  size_t window_bytes() const { return bytes_ - segment_bytes(); }
  // Returns how much a writer should collect for one write. It can keep six times as much.
  size_t write_bytes() const { return std::min(bytes_ / 8, kSegmentBytesMax); }

 private:
  // Shares are powers of two, so that the sizes of buffers seldom change.
  static constexpr size_t kBytesMin = size_t{64} << 10;
  static constexpr size_t kBytesMax = size_t{16} << 20;
  // Large segments need few context switches between an executor and the event loop.
  static constexpr size_t kSegmentBytesMax = size_t{1} << 20;

  explicit ContentShare(size_t bytes) : bytes_(bytes) {}

  // The linker would export an inline variable from the shared library.
  [[gnu::visibility("hidden")]] static inline thread_local size_t current_bytes_ = kBytesMax;
  [[gnu::visibility("hidden")]] static inline thread_local const Token* current_token_ = nullptr;
  size_t bytes_;
};

// Sets ContentShare::Current while it exists. The share thus reaches the readers and writers of
// files even if the application has wrapped them in its own.
class ContentShare::Scope {
 public:
  // `token` must outlive the scope.
  explicit Scope(ContentShare share, const Token* token = nullptr)
      : before_(std::exchange(current_bytes_, share.bytes_)),
        token_before_(std::exchange(current_token_, token)) {}
  ~Scope() {
    current_bytes_ = before_;
    current_token_ = token_before_;
  }
  Scope(const Scope&) = delete;
  Scope& operator=(const Scope&) = delete;

 private:
  const size_t before_;
  const Token* const token_before_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_CONTENT_SHARE_H_
