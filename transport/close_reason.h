#ifndef HAWSER_TRANSPORT_CLOSE_REASON_H_
#define HAWSER_TRANSPORT_CLOSE_REASON_H_

// The reasons why streams and links end.

#include <cstdint>

namespace hawser {

// Why a stream or a link has ended. The numbers are sent on the wire (GOAWAY) and must not change.
// "Closing" in docs/reference/wire_format.md describes how the peer reacts to each reason.
enum class CloseReason : uint8_t {
  kNone = 0,
  kLocalStop = 1,               // This node has stopped.
  kPeerStop = 2,                // The peer has stopped.
  kPeerRemoved = 3,             // The node was removed from the cluster.
  kWrongCluster = 4,            // The two nodes have different cluster ids.
  kWrongNode = 5,               // Another node responds at the address.
  kUnknownPeer = 6,             // The node is not a peer.
  kOwnId = 7,                   // The node uses the id of the node to which it connects.
  kDuplicateNode = 8,           // Another process with the same node id is running.
  kVersionMismatch = 9,         // The nodes have no wire version in common, or a required feature
                                // is missing.
  kBadHello = 10,               // A HELLO is malformed or violates a limit.
  kHelloTimeout = 11,           // The link was not completely opened in time.
  kBadFrame = 12,               // A frame is malformed.
  kBadSequence = 13,            // A frame is missing or repeated.
  kBadAck = 14,                 // An acknowledgement or a grant of credit is impossible.
  kBadEpoch = 15,               // An epoch was started or ended out of order.
  kCreditOverrun = 16,          // The peer has sent more than its credit allows.
  kFrameTooLarge = 17,          // A frame is larger than frame_bytes_max.
  kMessageTooLarge = 18,        // A message is larger than message_bytes_max.
  kBadMessage = 19,             // A message cannot be decoded.
  kLocalOnlyType = 20,          // A message has a type that must not be sent.
  kLinkError = 21,              // The network or the other process has failed.
  kPeerSilent = 22,             // Nothing has arrived for too long.
  kReplaced = 23,               // A newer link between the same processes has replaced this one.
  kTieLost = 24,                // Another link is used: both nodes have connected at the same time,
                                // or an older link still works.
  kNotBuilt = 25,               // The peer has requested a feature that this version does not have.
  kResourceExhausted = 26,      // There is no memory, file descriptor or slot left.
  kUnauthenticated = 27,        // The node has not proven its identity.
  kInternal = 28,               // An internal error has occurred.
  kLeaseLimit = 29,             // Leases hold more receive memory than the links may use.
  kSupersededIncarnation = 30,  // The node was restarted.
  kDrained = 31,                // The application has drained the stream (DrainPeer).
  kCallLimit = 32,              // The peer has too many calls without a response.
};

inline constexpr int kCloseReasonCount = 33;

// Returns true if the other node has refused this one, and will do so until something is changed.
bool IsRefusal(CloseReason reason);
// Returns true if the next attempt to connect should be made after the longest delay. See "slowly"
// in "Closing" in docs/reference/wire_format.md.
bool IsSlow(CloseReason reason);

// Returns true if a node has closed the connection on purpose, and nothing has failed.
bool IsIntended(CloseReason reason);

// Returns the name that logs, metrics and documentation use, for example "bad_frame". Returns
// "unknown" for an unknown number.
const char* CloseReasonName(CloseReason reason);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CLOSE_REASON_H_
