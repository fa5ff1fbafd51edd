#ifndef HAWSER_TRANSPORT_PEER_FALLBACK_METER_H_
#define HAWSER_TRANSPORT_PEER_FALLBACK_METER_H_

// FallbackMeter measures what the failure of a link costs.

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "base/clock.h"
#include "transport/status.h"

namespace hawser {

// Measures from the failure of a link until the stream is up on another one, and keeps the last
// result.
//
// Each Peer has one instance. Loop thread only.
class FallbackMeter {
 public:
  // Records that a link has delivered nothing since `since_ns`.
  void OnFailure(uint64_t number, absl::string_view cause, int64_t since_ns, const Ledger& ledger) {
    failure_ = Failure{number, std::string(cause), since_ns, ledger.lost_total().messages};
  }
  // Continues the last measurement, because the link has failed again after it was carried over.
  void Reopen() {
    if (failure_) failure_->measured = false;
  }
  // Discards the measurement, because the other link has ended as well.
  void OnOutage() { failure_.reset(); }
  // Completes the measurement, if there is one.
  void OnUp(LinkKind link, int64_t now_ns, const Ledger& ledger) {
    if (!failure_ || std::exchange(failure_->measured, true)) return;
    last_.number = failure_->number;
    last_.link = link;
    last_.pause_us = (now_ns - failure_->since_ns) / 1000;
    last_.messages_lost = ledger.lost_total().messages - failure_->lost_before;
    last_.cause = failure_->cause;
    up_ns_ = now_ns;
  }

  FallbackStatus Describe(int64_t now_ns) const {
    FallbackStatus status = last_;
    if (status.number != 0) status.age_ms = (now_ns - up_ns_) / kMs;
    return status;
  }

 private:
  struct Failure {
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
