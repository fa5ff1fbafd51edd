#ifndef HAWSER_TRANSPORT_SEND_RESULT_H_
#define HAWSER_TRANSPORT_SEND_RESULT_H_

// The result of Transport::Send.

#include <cstdint>

namespace hawser {

// Whether Send has accepted a message. All values except kAccepted mean that it was refused. Then
// the Hold is not released, and the message still belongs to the caller.
enum class SendResult : uint8_t {
  kAccepted,
  kUnknownPeer,    // The node is not a peer.
  kNotConnected,   // There has been no link for longer than no_link_append_ms.
  kQueueMessages,  // The queue of the lane contains too many messages (see OnWritable).
  kQueueBytes,     // The queue of the lane contains too many bytes (see OnWritable).
  kDraining,       // This node or the peer drains the stream (DrainPeer).
  kStopped,        // The transport has stopped, or was not started yet.
  kLocalOnlyType,  // Messages of this type are never sent to other nodes, or the type is unknown.
  kTooLarge,       // The message exceeds the limits of either node (PayloadBytesMax).
  kMalformed,      // The message cannot be encoded, for example because of an invalid entry type.
};

const char* SendResultName(SendResult result);

// The number of results that depend on the state of the peer. PeerStatus::refused counts them.
inline constexpr int kSendRefusalCount = 4;

constexpr SendResult SendRefusal(int number) {
  return static_cast<SendResult>(static_cast<int>(SendResult::kNotConnected) + number);
}
static_assert(SendRefusal(kSendRefusalCount - 1) == SendResult::kDraining, "in this order");

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_SEND_RESULT_H_
