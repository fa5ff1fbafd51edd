#ifndef HAWSER_TRANSPORT_PEER_FRAME_RECEIVER_H_
#define HAWSER_TRANSPORT_PEER_FRAME_RECEIVER_H_

// FrameReceiver turns the frames of a peer back into messages.

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/message_codec.h"
#include "transport/close_reason.h"
#include "transport/lane.h"
#include "transport/memory/receive_memory.h"
#include "transport/ownership.h"
#include "transport/peer/call_table.h"
#include "transport/raft_handler.h"
#include "transport/stream/turn.h"
#include "transport/types.h"
#include "transport/wire/fragment_joiner.h"
#include "transport/wire/frame.h"

namespace hawser {

// Decodes frames, joins fragments, and delivers the messages to the application or the CallTable.
//
// Messages are views of the receive buffer, on which the application can keep a Lease. If leases
// use over half of the peer's memory limit, messages are copied into blocks of their own size, so
// that a small message does not keep a large buffer.
// Each Peer has one instance. Loop thread only.
class FrameReceiver {
 public:
  // Receives the frames of `node`. `leases` counts the memory that the application keeps. All
  // pointers must outlive the FrameReceiver.
  FrameReceiver(Turn* turn, NodeId node, const CodecLimits& limits,
                std::shared_ptr<LeaseAccount> leases, RaftHandler* handler, CallTable* calls);
  FrameReceiver(const FrameReceiver&) = delete;
  FrameReceiver& operator=(const FrameReceiver&) = delete;

  // Delivers the messages that end in this frame, which must be DATA or FRAGMENT and lie in
  // `buffer`. Returns why the link must be closed, or kNone.
  CloseReason Receive(const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer);

  // Starts an epoch, in which no message refers to an earlier one.
  void BeginEpoch() {
    for (MessageDecoder& decoder : decoders_) decoder.Reset();
  }
  void DropFragments() {
    for (FragmentJoiner& joiner : joiners_) joiner.Reset();
  }
  bool has_fragments() const;

  const MessageDecoder& decoder(Lane lane) const { return decoders_[static_cast<int>(lane)]; }
  Tally received() const { return received_; }
  // Returns how many messages were copied because of the memory limit.
  uint64_t messages_copied() const { return messages_copied_; }

 private:
  CloseReason ReceiveData(const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer);
  CloseReason ReceiveFragment(const FrameHeader& header, absl::string_view body);
  CloseReason Deliver(DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer);
  // Delivers a message that is not special.
  CloseReason DeliverPlain(const DecodedMessage& decoded, uint64_t payload_bytes,
                           ReceiveBuffer* buffer);
  // Delivers a message of a call, and refuses types that are never sent.
  CloseReason DeliverSpecial(DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer);
  // Delivers a message that lies in `block` alone.
  CloseReason DeliverBlock(DecodedMessage* decoded, Lane lane, ReceiveBuffer* block);
  CloseReason DeliverCopy(const DecodedMessage& decoded, Lane lane);

  Turn* const turn_;
  const NodeId node_;
  const uint64_t message_bytes_max_;
  const std::shared_ptr<LeaseAccount> leases_;
  RaftHandler* const handler_;
  CallTable* const calls_;
  std::array<MessageDecoder, kLaneCount> decoders_;  // By lane.
  std::array<FragmentJoiner, kLaneCount> joiners_;   // By lane.
  DecodedMessage decoded_;                           // The message that is being delivered.
  std::vector<char> structs_;                        // The entries of a message that is copied.
  Tally received_;
  uint64_t messages_copied_ = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_FRAME_RECEIVER_H_
