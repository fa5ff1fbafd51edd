#ifndef HAWSER_TRANSPORT_ELECTIONS_LIVENESS_H_
#define HAWSER_TRANSPORT_ELECTIONS_LIVENESS_H_

// Liveness decides what counts as evidence about the process of a peer.

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "transport/close_reason.h"
#include "transport/election.h"
#include "transport/options.h"
#include "transport/stream/link_counters.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// Evidence about one process.
struct Finding {
  Evidence evidence = Evidence::kHeard;
  uint64_t incarnation = 0;
  int64_t since_ns = 0;  // Since when the process has been out of reach.
};

// What follows when a link is attached. Both parts are empty if its process is known.
struct ProcessChange {
  // Each process gets evidence, or a notice that none will come about the incarnation `unwatched`.
  struct Outcome {
    std::optional<Finding> finding;
    uint64_t unwatched = 0;
  };

  Outcome earlier;
  Outcome later;
};

// Turns the events of all links to one process into evidence. docs/elections.md has the rules.
//
// Each method with a result returns the evidence that is new, if there is any. Each Peer has one
// instance for its current process. Performs no I/O and reads no clock.
class Liveness {
 public:
  // Finds nothing. For peers that have not connected, and if a node has fast_election off: the Raft
  // of such a peer may be reachable in other ways.
  Liveness() = default;
  // Watches the process `incarnation`, whose first link is attached at `now_ns`.
  Liveness(const Options& options, uint64_t incarnation, int64_t now_ns);

  bool watches() const { return incarnation_ != 0; }
  // Returns the process, or 0 if none is watched.
  uint64_t incarnation() const { return incarnation_; }
  // Returns true if the process is watched, and there is no evidence against it.
  bool alive() const { return watches() && evidence_ == Evidence::kHeard; }

  // --- Silence ---

  // Handles bytes of the process on an attached link. REQUIRES: watches().
  std::optional<Finding> OnArrival();
  // Returns true if something has arrived since the last Look. The next Look starts the silence.
  bool has_arrival() const { return has_arrival_; }
  // Measures the silence. Unless has_arrival(), the links must have been read since the last call.
  // The limit is longer by `grace_ns`, which a link needs to resume after a gap in the network.
  std::optional<Finding> Look(int64_t now_ns, int64_t grace_ns = 0);
  int64_t NextLookNs() const;
  int64_t looked_ns() const { return looked_ns_; }

  // --- Ends ---

  // Handles a GOAWAY that says that the transport of the process has stopped.
  void OnGoodbye(bool resigned) { goodbye_ = resigned ? Goodbye::kResigned : Goodbye::kPlain; }
  std::optional<Finding> OnLastLinkGone(CloseReason reason, int64_t now_ns);
  // Records that another process with the same node id has run at the same time as this one. From
  // then on, neither a new process nor a refusal proves that this one has ended.
  void OnTwin() { has_twin_ = true; }
  // Returns true if the watched process may still run, although the process `incarnation` has
  // opened a connection at `opened_ns`.
  bool MayRunBeside(uint64_t incarnation, int64_t opened_ns) const {
    return alive() && incarnation != incarnation_ && !IsEndProvenBy(opened_ns);
  }
  // Watches the sender of `hello` from now on, if it is another process that takes part.
  ProcessChange OnAttached(const Options& options, const Hello& hello, int64_t opened_ns,
                           int64_t now_ns);

  // --- Refusals ---

  // Returns true if this node should connect although it has a link. A refusal means nothing unless
  // the process has once accepted a connection at one of the `addresses`.
  bool NeedsProbe(size_t addresses) const;
  // Handles a HELLO of the process `incarnation` on a connection that this node has made.
  void OnReached(uint64_t incarnation) { reached_ = reached_ || incarnation == incarnation_; }
  // Handles that the attempts start again with the first address.
  void OnAddressesSet(bool changed);
  // Handles the failure of an attempt to connect to the next one of `addresses`.
  std::optional<Finding> OnDialFailed(bool refused, size_t addresses);

 private:
  enum class Goodbye : uint8_t { kNone, kPlain, kResigned };

  std::optional<Finding> Find(Evidence evidence);
  // Returns true if the process has ended, given that another one has opened a connection at
  // `opened_ns`.
  bool IsEndProvenBy(int64_t opened_ns) const;
  // Handles that another process takes the place of this one on such a connection.
  std::optional<Finding> OnReplaced(int64_t opened_ns);
  // Returns true if the links have ended as they do when a process dies, or when they are reset.
  bool MayHaveDied() const { return ended_ns_ != kNever && goodbye_ == Goodbye::kNone; }

  uint64_t incarnation_ = 0;
  int64_t suspect_ns_ = 0;
  int64_t grace_ns_ = 0;  // Of the last Look.
  bool direct_ = false;
  Evidence evidence_ = Evidence::kHeard;
  Goodbye goodbye_ = Goodbye::kNone;
  SilenceClock silence_{0};
  bool has_arrival_ = false;
  bool has_twin_ = false;
  int64_t first_heard_ns_ = 0;
  int64_t heard_ns_ = 0;
  int64_t looked_ns_ = 0;
  int64_t ended_ns_ = kNever;  // When the other side has ended the last link.
  bool reached_ = false;       // True if the process has accepted a connection at its addresses.
  size_t failed_dials_ = 0;
  size_t refusals_ = 0;  // The refused attempts in a row since `ended_ns_`.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_ELECTIONS_LIVENESS_H_
