#ifndef HAWSER_TRANSPORT_LEDGER_H_
#define HAWSER_TRANSPORT_LEDGER_H_

// Accounts for all messages that Send has accepted, so that no loss goes unnoticed.

#include <array>
#include <cstdint>

#include "absl/types/span.h"
#include "transport/types.h"

namespace hawser {

// Why an accepted message was lost.
enum class LossReason : uint8_t {
  kLinkLost = 0,       // The link failed before the message was acknowledged. It may have arrived.
  kPeerRestarted = 1,  // The peer was restarted before it acknowledged the message.
  kBehindGap = 2,      // An earlier message of the group was lost.
  kExpired = 3,        // The message waited too long for a link, or is no longer useful.
  kStopped = 4,        // The transport was stopped.
  kPeerRemoved = 5,    // The peer was removed.
  kOverPeerLimit = 6,  // The message is larger than the peer accepts, or has memory for.
};

inline constexpr int kLossReasonCount = 7;

// Returns the name that metrics and documentation use, for example "link_lost".
const char* LossReasonName(LossReason reason);

// Counts the messages to one peer by their state, with their payload bytes.
//
// An accepted message is queued, then in flight, then acknowledged. It can also become superseded
// (by a newer heartbeat) or lost. Messages that another thread has sent are counted when the event
// loop has seen them. Until then, they are in PeerStatus::handed_over.
//
// Each peer has one instance. Thread of the event loop only; PeerStatus contains copies.
// Invariant: accepted = queued + in_flight + acknowledged + superseded + lost, for messages and for
// bytes. Balanced() checks this.
struct Ledger {
  Tally accepted;
  Tally queued;
  Tally in_flight;
  Tally acknowledged;
  Tally superseded;
  std::array<Tally, kLossReasonCount> lost;

  void Accept(uint64_t bytes);
  void Post(Tally messages);         // From queued to in flight.
  void Acknowledge(Tally messages);  // From in flight to acknowledged.
  void Supersede(uint64_t bytes);    // From queued to superseded.
  void LoseQueued(uint64_t bytes, LossReason reason);
  void LoseInFlight(Tally messages, LossReason reason);

  Tally lost_total() const;
  bool Balanced() const;
};

// The messages that one group has lost.
struct GroupLoss {
  GroupId group = 0;
  uint64_t messages = 0;
  // True if a MsgSnap was lost. In etcd-raft, this is ReportSnapshot with SnapshotFailure.
  bool snapshot = false;
  // kOverPeerLimit if that applies to one of the messages, because such a loss repeats. Otherwise,
  // why the first one was lost.
  LossReason reason = LossReason::kLinkLost;
};

// The losses that RaftHandler::OnUnreachable reports.
struct LossReport {
  std::array<Tally, kLossReasonCount> by_reason;
  // The groups that have lost messages. Each group occurs once. Valid during the callback.
  absl::Span<const GroupLoss> groups;
  // Returns true if no message was lost. The connection to the peer was lost nevertheless.
  bool empty() const;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LEDGER_H_
