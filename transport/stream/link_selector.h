#ifndef HAWSER_TRANSPORT_STREAM_LINK_SELECTOR_H_
#define HAWSER_TRANSPORT_STREAM_LINK_SELECTOR_H_

// Chooses the link on which messages to a peer are sent. See "The choice" in docs/failover.md.

#include <array>
#include <cstdint>

#include "transport/link_reason.h"
#include "transport/tuning.h"
#include "transport/types.h"

namespace hawser {

// How many round trips are measured before RDMA is used. One slow wake-up must not decide.
inline constexpr int kProbePings = 8;
inline constexpr int kFlapsMax = 16;  // The maximum of Tuning::rdma_flaps_max.

// The round trips that were measured on one link.
struct LinkMeasure {
  int samples = 0;
  int64_t rtt_ns_min = 0;
};

// The facts on which a choice is based. An RDMA link counts as failed if it was up at the last
// choice and is not up now, while gRPC is up.
struct LinkFacts {
  int64_t now_ns = 0;
  bool grpc_up = false;
  bool rdma_up = false;
  // Why RDMA is not possible. kNoLink means that it is possible.
  LinkReason obstacle = LinkReason::kNoLink;
  LinkKind pinned = LinkKind::kNone;
  bool rdma_only = false;  // Messages must not be sent on gRPC links.
  // True if messages are sent on RDMA, or if messages on RDMA are not acknowledged after a SWITCH.
  bool rdma_in_use = false;
  bool peer_uses_rdma = false;  // The messages of the peer arrive on RDMA.
  bool rdma_slow = false;       // The RDMA path has become slow while it was used (SlowRdmaCheck).
  LinkMeasure grpc;
  LinkMeasure rdma;
  bool rdma_not_made = false;   // An attempt to make an RDMA link has failed.
  bool rdma_suspected = false;  // Only a short silence has ended the RDMA link that is not up now.
  bool rdma_requested = false;  // One of the two nodes has begun an attempt to make an RDMA link.
  bool other_path = false;      // After a failure, RDMA can be tried on another path at once.
  uint32_t random = 0;          // A random number for jitter.
};

// The result of a choice.
struct LinkSelection {
  SelectorState state = SelectorState::kConnecting;
  LinkReason reason = LinkReason::kNoLink;
  // The kind of link on which messages must be sent.
  LinkKind link = LinkKind::kNone;
  bool make_rdma = false;  // True if an RDMA link must be made.
  bool measure = false;    // True if the round-trip times of both links must be measured.
  int64_t since_ns = 0;    // When the state began.
  // When the choice must be repeated even if no fact has changed; 0 if this is not necessary.
  int64_t again_ns = 0;

  // The following members are only used by the next choice.
  bool rdma_up = false;
  int64_t retry_ns = 0;       // RDMA is not tried before this time.
  int64_t delay_ns = 0;       // The last delay, without jitter.
  int64_t slow_delay_ns = 0;  // The last delay after a slow RDMA path was left.
  LinkReason retry_reason = LinkReason::kRdmaFailed;
  int64_t quarantined_until_ns = 0;
  std::array<int64_t, kFlapsMax> losses_ns{};  // When RDMA was lost, in ascending order.
  int losses = 0;
  // How many further attempts to make a link prove that the last loss was no false alarm; 0 if it
  // needs no proof.
  int attempts_for_proof = 0;
};

// Returns the choice that follows `was`. Has no side effects. The first rule that applies decides,
// and the numbers in rules 5 and 6 are the defaults of Tuning:
// 1. If only one link is up, it is used, unless the policy is only RDMA.
// 2. If one of the nodes cannot or may not use RDMA, gRPC is used.
// 3. A pinned link is used while it is up.
// 4. Messages on RDMA stay there, unless the path becomes slow. A link that has become slow stays
//    open, and is measured again after 10 s instead of the delay of rule 6. If it is soon slow
//    again, that wait doubles, up to five minutes.
// 5. If RDMA is lost five times in a minute, it is not used for five minutes. The count starts
//    again when both links have ended, as after a reset of TCP. A timeout of rdma_silent_ms counts
//    toward this quarantine only if reconnecting fails.
// 6. If RDMA has failed, or a new link was slower than gRPC (rule 7), RDMA is tried again with a
//    delay that doubles from 0.1 to 30 s, until RDMA has lasted for 10 s. Another path, or a device
//    that has changed, is tried at once.
// 7. A new RDMA link is measured with eight round trips, and is used if the fastest of them is at
//    least as fast as a round trip on gRPC. It is also used if the peer has chosen it, unless this
//    node has already fallen back from a slow path to that peer. A path that drops large packets is
//    never used ("Probes" in docs/reference/wire_format.md).
LinkSelection Select(const Tuning& tuning, const LinkSelection& was, const LinkFacts& facts);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_LINK_SELECTOR_H_
