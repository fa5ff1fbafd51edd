#ifndef HAWSER_TRANSPORT_STREAM_NETWORK_LIMIT_H_
#define HAWSER_TRANSPORT_STREAM_NETWORK_LIMIT_H_

// NetworkLimit decides whether messages wait for the network.

#include <cstdint>

#include "base/clock.h"

namespace hawser {

// Compares how long bytes wait on their way through the network with how many there are. Does not
// count the time that the peer needs to handle them.
//
// Each FrameSender has one instance. Performs no I/O and reads no clock.
class NetworkLimit {
 public:
  // Returns true if Look should be called.
  bool due(int64_t now_ns) const { return now_ns >= looked_ns_ + kLookNs; }
  // `sent_bytes` is the size of everything that was sent so far, and `queued_us` how long the last
  // bytes have waited.
  void Look(int64_t now_ns, uint64_t sent_bytes, int64_t queued_us) {
    const double elapsed_us = static_cast<double>(now_ns - looked_ns_) / 1000;
    const auto sent = static_cast<double>(sent_bytes - sent_bytes_);
    const double queued_bytes = sent * static_cast<double>(queued_us) / elapsed_us;
    if (queued_us >= kQueuedUsMin && queued_bytes >= kQueuedBytesMin) until_ns_ = now_ns + kLastsNs;
    looked_ns_ = now_ns;
    sent_bytes_ = sent_bytes;
  }
  // Returns true if the network was the limit in the last seconds.
  bool applies(int64_t now_ns) const { return now_ns < until_ns_; }

 private:
  static constexpr int64_t kLookNs = 20 * kMs;
  static constexpr int64_t kLastsNs = 10000 * kMs;
  static constexpr int64_t kQueuedUsMin = 1500;
  // With less, the time is that of delayed acknowledgements and not of a queue.
  static constexpr double kQueuedBytesMin = 16 * 1024;

  int64_t looked_ns_ = 0;
  uint64_t sent_bytes_ = 0;
  int64_t until_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_NETWORK_LIMIT_H_
