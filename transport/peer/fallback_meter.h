#ifndef HAWSER_TRANSPORT_PEER_FALLBACK_METER_H_
#define HAWSER_TRANSPORT_PEER_FALLBACK_METER_H_

// FallbackMeter counts the fallbacks from RDMA to gRPC, and measures what they cost.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/clock.h"
#include "transport/status.h"

namespace hawser {

// Measures from the failure of RDMA until the stream is up on gRPC, and keeps the last result. Only
// then is the failure a fallback: the end of a process or of a whole stream can also begin on RDMA.
//
// Each Peer has one instance. Loop thread only.
class FallbackMeter {
 public:
  // Records that an RDMA link has delivered nothing since `since_ns`. `link` is a number that
  // differs for each link. A link that was carried over can fail again, which continues its
  // measurement.
  void OnFailure(uint64_t link, absl::string_view cause, int64_t since_ns, const Ledger& ledger) {
    if (failure_ && failure_->link == link) {
      failure_->measured = false;
      return;
    }
    failure_ =
        Failure{link, last_.number + 1, std::string(cause), since_ns, ledger.lost_total().messages};
  }
  // Discards the measurement, because gRPC has failed as well, or RDMA is still used.
  void Cancel() { failure_.reset(); }
  // Completes the measurement, and returns true if there was one.
  bool OnUpOnGrpc(int64_t now_ns, const Ledger& ledger) {
    if (!failure_ || std::exchange(failure_->measured, true)) return false;
    last_.number = failure_->number;
    last_.link = LinkKind::kGrpc;
    last_.pause_us = (now_ns - failure_->since_ns) / 1000;
    last_.messages_lost = ledger.lost_total().messages - failure_->lost_before;
    last_.cause = failure_->cause;
    up_ns_ = now_ns;
    return true;
  }

  uint64_t fallbacks() const { return last_.number; }
  FallbackStatus Describe(int64_t now_ns) const {
    FallbackStatus status = last_;
    if (status.number != 0) status.age_ms = (now_ns - up_ns_) / kMs;
    return status;
  }

 private:
  struct Failure {
    uint64_t link;
    uint64_t number;
    std::string cause;
    int64_t since_ns;
    uint64_t lost_before;
    bool measured = false;
  };

  std::optional<Failure> failure_;
  FallbackStatus last_;
  int64_t up_ns_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_FALLBACK_METER_H_
