#ifndef HAWSER_TRANSPORT_PEER_FRAME_RECEIVER_H_
#define HAWSER_TRANSPORT_PEER_FRAME_RECEIVER_H_

// FrameReceiver turns the frames of a peer back into messages.

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/bundle.h"
#include "codec/history_body.h"
#include "codec/message_codec.h"
#include "transport/close_reason.h"
#include "transport/lane.h"
#include "transport/memory/memory_budget.h"
#include "transport/memory/receive_memory.h"
#include "transport/ownership.h"
#include "transport/peer/call_table.h"
#include "transport/peer/node_shared.h"
#include "transport/peer/receive_limit.h"
#include "transport/raft_handler.h"
#include "transport/stream/admission_control.h"
#include "transport/stream/bundled_logs.h"
#include "transport/stream/message_run.h"
#include "transport/stream/turn.h"
#include "transport/types.h"
#include "transport/wire/fragment_joiner.h"
#include "transport/wire/frame.h"

namespace hawser {

// Decodes frames, joins fragments, and delivers the messages to the application or the CallTable.
//
// Messages are views of the receive buffer, on which the application can keep a Lease. The
// buffer then takes over the arrays of the message. If leases
// use over half of the peer's memory limit, messages are copied into blocks of their own size, so
// that a small message does not keep a large buffer. With Options::merge_runs, the messages of a
// frame that form a MessageRun are delivered as one.
// Each Peer has one instance. Loop thread only.
class FrameReceiver {
 public:
  // Receives the frames of the node of `admission`. `leases` counts the memory that the application
  // keeps. All pointers must outlive the FrameReceiver.
  FrameReceiver(const NodeShared* shared, AdmissionControl* admission, const CodecLimits& limits,
                std::shared_ptr<LeaseAccount> leases, CallTable* calls);
  FrameReceiver(const FrameReceiver&) = delete;
  FrameReceiver& operator=(const FrameReceiver&) = delete;

  // Delivers the messages that end in this frame, which must be DATA or FRAGMENT and lie in
  // `buffer`. Returns why the link must be closed, or kNone.
  CloseReason Receive(const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer);
  // Writes the expanded `body` of a frame with a history to `out`, see HistoryExpander. Returns why
  // the link must be closed, or kNone.
  CloseReason ExpandWithHistory(absl::string_view body, char* out);

  // See FragmentJoiner::PlaceOfNext.
  char* PlaceOfFragment(Lane lane, size_t bytes) const {
    return joiners_[static_cast<int>(lane)].PlaceOfNext(bytes);
  }

  // Starts an epoch, in which no message refers to an earlier one.
  void BeginEpoch() {
    for (MessageDecoder& decoder : decoders_) decoder.Reset();
    for (BundledLogs& logs : bundled_) logs.EndEpoch();
    ForgetHistory();
  }
  void ForgetHistory() { expander_.reset(); }
  size_t history_bytes() const {
    return expander_ == nullptr ? 0 : HistoryExpander::kMemoryBytesMax;
  }
  void DropFragments() {
    for (FragmentJoiner& joiner : joiners_) joiner.Reset();
  }
  bool has_fragments() const;

  const MessageDecoder& decoder(Lane lane) const { return decoders_[static_cast<int>(lane)]; }
  const BundledLogs& bundled(Lane lane) const { return bundled_[static_cast<int>(lane)]; }
  ReceiveLimit& limit() { return limit_; }
  Tally received() const { return received_; }
  // Returns how many messages were copied because of the memory limit.
  uint64_t messages_copied() const { return messages_copied_; }

 private:
  CloseReason ReceiveData(const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer);
  // Like ReceiveData, but merges runs. Copies all messages with a payload if `copy_all` is true.
  CloseReason ReceiveRuns(const FrameHeader& header, absl::string_view body, ReceiveBuffer* buffer,
                          bool copy_all);
  CloseReason ReceiveFragment(const FrameHeader& header, absl::string_view body);
  // Delivers the message that the joiner of `lane` has completed.
  CloseReason DeliverJoined(Lane lane);
  CloseReason Deliver(DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer);
  // Delivers the last message of the decoder of `lane` without a copy.
  CloseReason DeliverInPlace(DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer);
  // Delivers a message that is not special. `originals` are the messages that it stands for.
  // `buffer` is null if the message needs no Lease.
  CloseReason DeliverPlain(const DecodedMessage& decoded, Lane lane, Tally originals,
                           ReceiveBuffer* buffer);
  CloseReason DeliverBundle(const MessageView& bundle, Lane lane, ReceiveBuffer* buffer);
  // Delivers a bundle or a message of a call, and refuses types that are never sent.
  CloseReason DeliverSpecial(DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer);
  // Lets `buffer` keep the arrays of `message`, which is the last one of the decoder of `lane`.
  void KeepDecodedArrays(const MessageView& message, Lane lane, ReceiveBuffer* buffer);
  // Lets `buffer` keep `arrays`, and charges `bytes` for them.
  void Keep(const std::shared_ptr<const void>& arrays, size_t bytes, ReceiveBuffer* buffer);
  // Charges the `block` of CopyOut if the application has kept its message.
  void ChargeCopy(const MessageView& message, ReceiveBuffer* block);
  // Copies the content of `*message` to a block of its own, to which the message then refers.
  // Returns an empty Lease if there is no memory.
  Lease CopyOut(MessageView* message);
  CloseReason DeliverCopy(const DecodedMessage& decoded, Lane lane);
  // Delivers a message of a frame, or a copy if `copy_all` is true or the message needs one.
  CloseReason DeliverOrCopy(DecodedMessage* decoded, Lane lane, ReceiveBuffer* buffer,
                            bool copy_all);
  // Delivers the messages in `run_` as one, and clears it. Does nothing if it is empty.
  CloseReason DeliverRun(Lane lane, ReceiveBuffer* buffer, bool copy_all);
  // Returns true if `decoded_` has begun a run.
  bool BeginRun();
  // Shows a message that is about to be delivered to the flow rules and the BundledLogs.
  void NoteMessage(const DecodedMessage& decoded, Lane lane);
  void NoteVoteRequest(GroupId group);
  // Shows the commit indexes of `records` to the flow rules, for the merging of later runs.
  void NoteCommits(absl::Span<const BundledHead> records);

  Turn* const turn_;
  AdmissionControl* const admission_;
  const NodeId node_;
  const uint64_t message_bytes_max_;
  const bool merge_runs_;
  const bool flow_rules_;
  const bool notes_responses_;  // False if the replicas keep the state of the flow rules.
  const bool notes_messages_;   // True if NoteMessage can have something to do.
  const std::shared_ptr<LeaseAccount> leases_;
  RaftHandler* const handler_;
  BundleHandler* const bundle_handler_;  // Can be null.
  CallTable* const calls_;
  std::array<MessageDecoder, kLaneCount> decoders_;  // By lane.
  std::array<FragmentJoiner, kLaneCount> joiners_;   // By lane.
  DecodedMessage decoded_;                           // The message that is being delivered.
  MessageRun run_;                                   // Empty between frames.
  Tally received_;
  uint64_t messages_copied_ = 0;
  ReceiveLimit limit_;
  const std::shared_ptr<MemoryBudget> budget_;
  std::unique_ptr<ChargedHistory<HistoryExpander>> expander_;  // Null if the epoch has no history.
  std::array<BundledLogs, kLaneCount> bundled_;                // By lane.
  std::vector<BundledHead> records_;  // Those of the bundle that is being delivered.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_FRAME_RECEIVER_H_
