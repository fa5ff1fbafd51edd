#ifndef HAWSER_TRANSPORT_TRANSFERS_OUTGOING_TRANSFER_H_
#define HAWSER_TRANSPORT_TRANSFERS_OUTGOING_TRANSFER_H_

// OutgoingTransfer decides which calls a transfer of this node makes next. TransferName is the name
// of such a call. See "Transfers" in docs/reference/wire_format.md.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/string_view.h"
#include "transport/call.h"
#include "transport/calls/call_message.h"
#include "transport/options.h"
#include "transport/stream/transitions.h"
#include "transport/stream/turn.h"
#include "transport/transfers/content_stream.h"
#include "transport/wire/wire.pb.h"

namespace hawser {

enum class TransferVerb : uint8_t {
  kHeader,   // Starts or continues the transfer.
  kData,     // Sends content of the caller.
  kTrailer,  // Ends the content of the caller.
  kRead,     // Requests content of the receiver.
  kResult,   // Requests the size and the checksum of the receiver's content.
  kAlive,    // Shows that the caller has not forgotten the transfer.
  kReset,    // Ends the transfer.
};

// A name has the form "hawser/<id>/<attempt>/<verb>/<offset>".
struct TransferName {
  uint64_t id = 0;       // Unique among the transfers of all processes of a node.
  uint32_t attempt = 0;  // The number of the "header" call to which the call belongs, from 1.
  TransferVerb verb = TransferVerb::kHeader;
  uint64_t offset = 0;  // For kData: of the first byte. For kRead: what the caller has received.
};

// The text of the error (CallStatus::kRequestError) with which the receiver responds to calls that
// do not fit the state of the transfer. The caller then makes a new "header" call.
inline constexpr absl::string_view kOtherAttempt = "another attempt is expected";
// The text of the error (CallStatus::kServerError) with which the receiver responds to a "header"
// call if it has kTransfersMax transfers of the caller, or no place for a snapshot. The caller
// repeats the call later.
inline constexpr absl::string_view kTooManyTransfers = "too many transfers";

// Returns true if a call was refused for a reason that passes while its node stays connected.
bool IsRefusedForNow(const CallResult& result);

// Returns the name, which can be used as the endpoint of a call.
std::string FormatTransferName(const TransferName& name);
// Returns false if `text` is not the name of a call of a transfer.
bool ParseTransferName(absl::string_view text, TransferName* name);

// The size of the content in one call, unless a node accepts only smaller messages. Such a call
// fits into one frame of a gRPC link.
inline constexpr uint32_t kTransferBytesMax = 120 * 1024;
// How many transfers can run between this node and another one, in each direction.
inline constexpr int kTransfersMax = 64;
// The receiver forgets a transfer after this time without a call. The caller therefore makes an
// "alive" call if it has made no other call for some time.
inline constexpr int64_t kSilentNsMax = 60000 * kMs;

// Returns after how long without a call the receiver of incomplete content forgets its transfer.
inline int64_t SilentNs(const transport::v1::TransferHeader& header) {
  return header.stall_ms() == 0 ? kSilentNsMax : std::min(kSilentNsMax, header.stall_ms() * kMs);
}

// Returns the subject of a transfer to or from `node`.
inline TransferSubject SubjectOf(NodeId node, const transport::v1::TransferHeader& header) {
  return {node, header.group(), header.endpoint()};
}

// Returns the largest amount of content in a call that a node with these options accepts.
inline uint32_t DataBytesMax(const Options& options) {
  constexpr uint32_t kOverheadBytesMax = 4096;
  return std::min(kTransferBytesMax, options.message_bytes_max - kOverheadBytesMax);
}

struct NewTransfer {
  CallId call = 0;
  NodeId node = 0;
  transport::v1::TransferHeader header;
  CallContent content;
  int64_t deadline_ns = kNever;
  CallDone done;
  ContentTimeouts timeouts = {};
  // The fields `to` and `term` of a snapshot's message.
  uint64_t replica = 0;
  uint64_t term = 0;
  int64_t since_ns = 0;  // When the TransferTable has got it.
  bool may_have_descriptor = true;
};

// Orders the transfers to a node: first the snapshots that a quorum needs, then the small ones, and
// otherwise by their calls.
struct TransferRank {
  bool operator<(const TransferRank& other) const {
    return std::tie(can_wait, bytes, call) < std::tie(other.can_wait, other.bytes, other.call);
  }

  bool can_wait = false;
  uint64_t bytes = 0;  // Is the same for all that are not small.
  CallId call = 0;
};
TransferRank RankOf(const NewTransfer& transfer);

// Returns true if both are snapshots, and their receiver would give up `earlier` for `later`.
bool Replaces(const NewTransfer& later, const NewTransfer& earlier);
inline constexpr absl::string_view kReplacedWhileWaiting =
    "a later snapshot has replaced this one while it waited";

// How much a transfer may have under way, in each direction.
struct TransferWindow {
  uint64_t bytes = 0;  // Content that was sent or requested, and not written.
  uint64_t calls = 0;  // Calls without a response.
};

// The state of a transfer that this node has started.
enum class TransferState : uint8_t {
  kOpening,  // A "header" call must be made, or waits for its response.
  kMoving,   // Content is sent and received.
  kEnded,
};

// Sends and receives the content of one call or snapshot of this node.
//
// After a link was lost, makes a new "header" call and continues where the receiver has stopped.
// Each transfer has one instance, owned by the TransferTable, which makes the calls. Loop thread
// only.
class OutgoingTransfer {
 public:
  struct Request {
    TransferName name;
    std::string header;       // Used as request unless it is empty.
    absl::string_view bytes;  // Valid until `hold` is released.
    Hold hold;
  };

  // Calls `on_change` when the reader has provided something or the writer has taken something.
  OutgoingTransfer(uint64_t id, NewTransfer transfer, Turn* turn,
                   const std::shared_ptr<LoopRelay>& relay, ContentLimits* limits,
                   std::function<void()> on_change);
  OutgoingTransfer(const OutgoingTransfer&) = delete;
  OutgoingTransfer& operator=(const OutgoingTransfer&) = delete;

  // Returns true if a call must be made now. Sends no content if `may_send` is false.
  bool Next(const TransferWindow& window, bool may_send, Request* request);
  void OnResult(const TransferName& name, CallResult result, int64_t now_ns);
  // Returns the time before which Next must not be called, because one of the nodes has no room.
  int64_t retry_ns() const { return retry_ns_; }
  // Returns true if the receiver has no place for this snapshot. TakeBack must follow.
  bool found_no_place() const { return found_no_place_; }
  // Returns what the constructor has got. This object must not be used afterwards.
  NewTransfer TakeBack();
  // Records that a rate limit allows no content now. Returns true if the transfer waits for
  // nothing else, which is no stall.
  bool OnLimited(int64_t now_ns);
  // Returns after how long without another call an "alive" call is due.
  int64_t AliveNs() const;
  // Makes Next return a call that has no effect, unless there is one already.
  void ShowLife() { life_due_ = !attempt_.life_shown; }
  // Records the progress since the last call. Returns when the transfer exceeds its deadline or one
  // of its ContentTimeouts.
  int64_t CheckProgress(int64_t now_ns);
  // Ends the transfer, because the time that CheckProgress has returned is reached.
  void Expire(int64_t now_ns);
  // Ends the transfer, unless it has already ended.
  void End(CallStatus status, absl::string_view text);
  // Passes the outcome to the application. REQUIRES: ended().
  void ReportEnd() { EndCall(std::move(transfer_.done), status_, text_); }

  bool has_more_to_skip() const { return source_ != nullptr && source_->has_more_to_skip(); }
  bool ended() const { return state_ == TransferState::kEnded; }
  CallStatus status() const { return status_; }
  const std::string& text() const { return text_; }
  // Returns the name of the call that makes the receiver forget the transfer.
  TransferName ResetName() const { return {id_, attempt_.number, TransferVerb::kReset, 0}; }

  bool IsReplacedBy(const NewTransfer& later) const { return Replaces(later, transfer_); }
  NodeId node() const { return transfer_.node; }
  TransferRank rank() const { return RankOf(transfer_); }
  int64_t since_ns() const { return transfer_.since_ns; }
  // Returns when the receiver has last responded to "alive" that the transfer advances.
  int64_t advanced_ns() const { return advanced_ns_; }
  const transport::v1::TransferHeader& header() const { return transfer_.header; }
  // Return how many bytes the receiver has accepted, how many there are in total (0 if unknown),
  // and how many this node has received.
  uint64_t bytes_sent() const { return source_ == nullptr ? 0 : source_->accepted(); }
  uint64_t bytes_total() const { return source_ == nullptr ? 0 : source_->total(); }
  // Returns how many bytes were sent and are not accepted.
  uint64_t bytes_unaccepted() const {
    return source_ == nullptr ? 0 : source_->sent() - source_->accepted();
  }
  uint64_t bytes_received() const { return sink_ == nullptr ? 0 : sink_->received(); }

  // Used by the TransferTable.
  int64_t called_ns = 0;   // When the last call was made.
  bool busy = false;       // TransferTable::Advance is running.
  bool cancelled = false;  // The application has called Cancel.
  bool replaced = false;   // The application has sent a later snapshot.

 private:
  // What was requested since the last "header" call.
  struct Attempt {
    uint32_t number = 0;  // 0 before the first "header" call.
    bool header_sent = false;
    bool trailer_sent = false;
    bool result_requested = false;
    bool life_shown = false;  // The "alive" call has no response yet.
    // The number of "data" and "read" calls without a response.
    uint64_t data_calls = 0;
    uint64_t reads = 0;
    uint64_t window_bytes = kContentWindowBytes;  // What the receiver has room for.
    bool all_read = false;                        // The receiver has sent all of its content.
  };

  void SetState(TransferState next) { transitions_->Change(Machine::kTransfer, &state_, next); }
  // Makes the next call a "header" call. Results of earlier calls are ignored from now on.
  void Reopen();
  bool NextToSend(const TransferWindow& window, bool may_send, Request* request);
  bool NextToReceive(const TransferWindow& window, Request* request);
  void CheckContent();
  // Returns true if ContentTimeouts::finish applies.
  bool finishing() const;
  void OnHeader(absl::string_view response);
  // Handles the response to a "data" call whose bytes end at `end`.
  void OnData(uint64_t end, absl::string_view response);
  void OnAlive(absl::string_view response, int64_t now_ns);
  void OnRead(CallResult result);
  void OnTrailer(absl::string_view response);

  const uint64_t id_;
  NewTransfer transfer_;  // Without the content.
  TransitionCounts* const transitions_;
  const std::function<void()> on_change_;
  std::shared_ptr<ContentSource> source_;  // Null if this node sends no content.
  std::shared_ptr<ContentSink> sink_;      // Null if this node receives no content.
  TransferState state_ = TransferState::kOpening;
  CallStatus status_ = CallStatus::kOk;
  std::string text_;
  uint32_t data_bytes_max_ = kTransferBytesMax;  // The largest "data" call.
  Attempt attempt_;
  int64_t retry_ns_ = 0;
  uint64_t moved_ = 0;  // The bytes that both nodes had taken at moved_ns_.
  int64_t moved_ns_;    // The time of the last progress.
  int64_t advanced_ns_ = 0;
  bool found_no_place_ = false;
  bool was_finishing_ = false;  // What finishing() was at moved_ns_.
  bool life_due_ = false;       // The next call must be "alive".
  bool accepted_;               // The receiver has accepted all content of this node.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_OUTGOING_TRANSFER_H_
