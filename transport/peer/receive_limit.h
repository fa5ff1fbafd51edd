#ifndef HAWSER_TRANSPORT_PEER_RECEIVE_LIMIT_H_
#define HAWSER_TRANSPORT_PEER_RECEIVE_LIMIT_H_

// ReceiveLimit keeps a peer from repeating a message for which this node has no memory.

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/clock.h"

namespace hawser {

// Decides which message_bytes_max this node announces to a peer.
//
// A message without memory closes its link, and Raft sends it again. With a lower limit in the next
// HELLO, the peer loses such messages without sending them, and the link stays up for all others.
// Each Peer has one instance. Performs no I/O and reads no clock. Loop thread only.
class ReceiveLimit {
 public:
  // The lowest limit, which leaves room for the calls of transfers.
  static constexpr uint32_t kBytesMin = 128 * 1024;

  // `fit` returns about the largest size up to `bytes` of which `copies` copies can be allocated
  // now.
  ReceiveLimit(uint32_t bytes_max, size_t (*fit)(size_t bytes, int copies))
      : bytes_max_(bytes_max), fit_(fit), bytes_(bytes_max) {}

  uint32_t bytes() const { return bytes_; }

  // Records that there was no memory for `copies` copies of a message of `bytes` bytes. Returns
  // true if that lowers the limit.
  bool OnNoMemory(size_t bytes, int copies, int64_t now_ns) {
    if (bytes <= kBytesMin || bytes > bytes_) return false;
    const bool again = failed_bytes_ != 0 && now_ns < look_ns_ + kDelayNsMax;
    delay_ns_ = again ? std::min(2 * delay_ns_, kDelayNsMax) : kLookNs;
    look_ns_ = now_ns + delay_ns_;
    failed_bytes_ = static_cast<uint32_t>(bytes);
    copies_ = copies;
    bytes_ = Fit(failed_bytes_ - 1);
    return true;
  }
  // Raises the limit if there is enough memory again.
  void Tick(int64_t now_ns) {
    if (bytes_ == bytes_max_ || now_ns < look_ns_) return;
    look_ns_ = now_ns + kLookNs;
    const uint32_t fits = Fit(failed_bytes_);
    // Each change needs a new link, so small gains do not count.
    if (fits == failed_bytes_) {
      bytes_ = bytes_max_;
    } else if (fits / 2 >= bytes_) {
      bytes_ = fits;
    }
  }

 private:
  static constexpr int64_t kLookNs = 1000 * kMs;
  // The limit stays for up to this time if messages fail although there seems to be memory.
  static constexpr int64_t kDelayNsMax = 32000 * kMs;

  // Returns about the largest size up to `bytes` for which there is memory.
  uint32_t Fit(uint32_t bytes) const {
    return std::max(static_cast<uint32_t>(fit_(bytes, copies_)), kBytesMin);
  }

  const uint32_t bytes_max_;
  size_t (*const fit_)(size_t, int);
  uint32_t bytes_;
  uint32_t failed_bytes_ = 0;
  int copies_ = 1;
  int64_t delay_ns_ = 0;
  int64_t look_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_RECEIVE_LIMIT_H_
