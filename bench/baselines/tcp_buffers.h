#ifndef HAWSER_BENCH_BASELINES_TCP_BUFFERS_H_
#define HAWSER_BENCH_BASELINES_TCP_BUFFERS_H_

// The buffers of a TCP connection for received bytes and for bytes that wait to be sent. No I/O.

#include <sys/uio.h>

#include <cstddef>
#include <memory>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "bench/support/workload.h"

namespace hawser::bench {

// The size of the largest frame of a workload and its number of entries.
struct FrameLimits {
  explicit FrameLimits(const Workload& workload);

  size_t bytes;
  size_t entries;
};

// An InputBuffer holds received bytes until complete frames have been read from them. It does not
// allocate memory after construction.
class InputBuffer {
 public:
  explicit InputBuffer(const FrameLimits& limits);

  // Returns free memory for the next bytes. The result is empty only if unread() contains a
  // complete frame. Invalidates earlier results of unread().
  absl::Span<char> Room();
  // Appends the first `bytes` bytes of Room() to unread().
  void Fill(size_t bytes) { end_ += bytes; }

  absl::string_view unread() const { return {bytes_.get() + begin_, end_ - begin_}; }
  void Consume(size_t bytes) { begin_ += bytes; }

 private:
  const size_t capacity_;
  const std::unique_ptr<char[]> bytes_;
  size_t begin_ = 0;
  size_t end_ = 0;
};

// An OutputQueue holds the frames that a connection has not sent yet, as segments for one sendmsg
// call. It does not allocate memory after construction.
class OutputQueue {
 public:
  explicit OutputQueue(const FrameLimits& limits);

  bool empty() const { return first_ == segments_.size(); }
  // Returns true if another frame can be added.
  bool has_room() const;

  // Returns memory for the next `bytes` bytes of a frame.
  // REQUIRES: has_room() when the frame was begun.
  char* Extend(size_t bytes);
  // Adds bytes to a frame. Short ones are copied. Longer ones must stay valid and unchanged until
  // they are sent.
  // REQUIRES: has_room() when the frame was begun.
  void Add(absl::string_view bytes);

  // Returns the unsent segments in order.
  absl::Span<const iovec> segments() const { return absl::MakeSpan(segments_).subspan(first_); }
  // Removes the first `bytes` bytes of segments(), which have been sent.
  void RemoveFront(size_t bytes);

 private:
  const std::unique_ptr<char[]> copied_;
  size_t copied_bytes_ = 0;
  std::vector<iovec> segments_;
  size_t first_ = 0;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_TCP_BUFFERS_H_
