#ifndef HAWSER_TRANSPORT_STREAM_RDMA_EXPECTATION_H_
#define HAWSER_TRANSPORT_STREAM_RDMA_EXPECTATION_H_

// RdmaExpectation decides whether a stream should be on RDMA and is not. See "When gRPC is a
// problem" in docs/failover.md.

#include <algorithm>
#include <cstdint>

#include "base/clock.h"
#include "transport/types.h"

namespace hawser {

// Decides PeerStatus::fallen_back, which the log, the status page, hawserctl, /health and the
// metric all show.
//
// Each Peer has one instance. Performs no I/O and reads no clock.
class RdmaExpectation {
 public:
  // How long a stream may need to reach RDMA, unless it is known to have fallen back.
  static constexpr int64_t kGraceNs = 5000 * kMs;

  struct Facts {
    int64_t now_ns = 0;
    LinkKind link = LinkKind::kNone;  // The link of a stream that is up and not changing its link.
    bool peer_responds = false;
    bool declined = false;      // A policy or a pin of either node selects gRPC.
    bool configured = false;    // This node sets rdma_listen_address.
    bool opens_device = false;  // This node sets it too, but still opens its devices.
    bool has_device = false;
    bool peer_has_device = false;
    bool peer_misses_device = false;  // The peer reports MissesDevice.
    bool link_works = false;          // An RDMA link works, and may be used if it is faster.
  };

  // Returns true if the stream should be on RDMA, and uses gRPC.
  bool IsUnmet(const Facts& facts) const {
    if (facts.link != LinkKind::kGrpc || !IsExpected(facts)) return false;
    // The RDMA link of a peer that dies can end long before its gRPC link.
    return unmet_ || (facts.peer_responds && facts.now_ns - kGraceNs >= since_ns_);
  }
  // Returns true if the stream uses gRPC, and it is too early to tell whether that is a problem.
  bool IsUndecided(const Facts& facts) const {
    return facts.link == LinkKind::kGrpc && !IsUnmet(facts) &&
           (IsExpected(facts) || (facts.opens_device && !facts.declined));
  }
  // Returns true if this node should have an RDMA device, and has none.
  bool MissesDevice(const Facts& facts) const {
    return !facts.has_device && (facts.configured || used_);
  }

  // Must be called whenever timers run.
  void Look(const Facts& facts) {
    const bool waits = facts.link == LinkKind::kGrpc && IsExpected(facts);
    since_ns_ = waits ? std::min(since_ns_, facts.now_ns) : kNever;
    // An outage of the whole stream does not repair RDMA.
    if (facts.link == LinkKind::kNone) return;
    unmet_ = IsUnmet(facts);
    if (facts.declined) used_since_outage_ = false;
    if (facts.link == LinkKind::kRdma) used_ = used_since_outage_ = true;
  }
  // Records that RDMA has failed, and that messages continue on gRPC.
  void OnFallback() { used_ = used_since_outage_ = unmet_ = true; }
  // Records that the last link has ended. The peer may return with other options or hardware.
  void OnOutage() {
    used_since_outage_ = false;
    since_ns_ = kNever;
  }

 private:
  bool IsExpected(const Facts& facts) const {
    if (facts.declined) return false;
    if (used_since_outage_ || MissesDevice(facts)) return true;
    if (!facts.peer_has_device) return used_ && facts.peer_misses_device;
    return (used_ || facts.configured) && !facts.link_works;
  }

  bool used_ = false;  // True if the stream has ever used RDMA.
  bool used_since_outage_ = false;
  bool unmet_ = false;
  int64_t since_ns_ = kNever;  // Since when the stream uses gRPC although RDMA is expected.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_RDMA_EXPECTATION_H_
