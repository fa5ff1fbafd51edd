#include "transport/transfers/outgoing_transfer.h"

#include <iterator>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "transport/calls/endpoints.h"
#include "transport/send_result.h"
#include "transport/transfers/snapshot_budget.h"

namespace hawser {
namespace {

// By TransferVerb.
constexpr absl::string_view kVerbs[] = {"header", "data",  "trailer", "read",
                                        "result", "alive", "reset"};

// A receiver waits at least this long, which limits the rate of "alive" calls.
constexpr int64_t kStallMsMin = 500;
// How often a receiver without room is asked again, and for how long. It forgets the transfers that
// take up the room after kSilentNsMax.
constexpr int64_t kNoRoomRetryNs = 250 * kMs;
constexpr int64_t kNoRoomNsMax = 2 * kSilentNsMax;

using transport::v1::TransferHeader;
using transport::v1::TransferTrailer;

template <typename Message>
bool ParseResponse(absl::string_view bytes, Message* message) {
  return message->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

}  // namespace

bool Replaces(const NewTransfer& later, const NewTransfer& earlier) {
  return !later.header.snapshot().empty() && !earlier.header.snapshot().empty() &&
         later.node == earlier.node && later.header.group() == earlier.header.group() &&
         later.replica == earlier.replica && later.term >= earlier.term;
}

TransferRank RankOf(const NewTransfer& transfer) {
  const uint64_t bytes = transfer.header.bytes();
  return {!transfer.header.needed(), IsSmallSnapshot(bytes) ? bytes : UINT64_MAX, transfer.call};
}

bool IsRefusedForNow(const CallResult& result) {
  return result.status == CallStatus::kNotSent &&
         (absl::EndsWith(result.text, kCallsWait) || result.refusal == SendResult::kQueueBytes);
}

std::string FormatTransferName(const TransferName& name) {
  return absl::StrCat(kTransferPrefix, absl::Hex(name.id), "/", name.attempt, "/",
                      kVerbs[static_cast<int>(name.verb)], "/", name.offset);
}

bool ParseTransferName(absl::string_view text, TransferName* name) {
  const std::vector<absl::string_view> parts = absl::StrSplit(text, '/');
  if (parts.size() != 5) return false;
  const auto* const verb = std::find(std::begin(kVerbs), std::end(kVerbs), parts[3]);
  if (verb == std::end(kVerbs)) return false;
  name->verb = static_cast<TransferVerb>(verb - std::begin(kVerbs));
  return absl::SimpleHexAtoi(parts[1], &name->id) && absl::SimpleAtoi(parts[2], &name->attempt) &&
         absl::SimpleAtoi(parts[4], &name->offset);
}

OutgoingTransfer::OutgoingTransfer(uint64_t id, NewTransfer transfer, Turn* turn,
                                   const std::shared_ptr<LoopRelay>& relay, ContentLimits* limits,
                                   std::function<void()> on_change)
    : id_(id),
      transfer_(std::move(transfer)),
      transitions_(turn->transitions()),
      on_change_(std::move(on_change)),
      moved_ns_(turn->now_ns()),
      accepted_(transfer_.content.sent == nullptr) {
  CallContent& content = transfer_.content;
  const TransferSubject subject = SubjectOf(node(), header());
  if (content.sent != nullptr) {
    source_ = std::make_shared<ContentSource>(std::move(content.sent), relay, limits, subject,
                                              on_change_);
  }
  if (content.received != nullptr) {
    sink_ = std::make_shared<ContentSink>(std::move(content.received), relay, limits, subject);
  }
  transfer_.header.set_skips(!header().snapshot().empty());
  const int64_t stall_ms = absl::ToInt64Milliseconds(transfer_.timeouts.stall);
  if (stall_ms < kSilentNsMax / kMs) {
    transfer_.header.set_stall_ms(static_cast<uint32_t>(std::max(stall_ms, kStallMsMin)));
  }
}

NewTransfer OutgoingTransfer::TakeBack() {
  if (source_ != nullptr) transfer_.content.sent = source_->TakeReader();
  return std::move(transfer_);
}

bool OutgoingTransfer::OnLimited(int64_t now_ns) {
  const bool waits = state_ == TransferState::kMoving && !accepted_ && !source_->all_sent() &&
                     !source_->waits_for_reader() && bytes_unaccepted() == 0;
  if (waits) moved_ns_ = now_ns;
  return waits;
}

// The response can restart either timeout, so it must come before both.
int64_t OutgoingTransfer::AliveNs() const {
  const int64_t finish_ns = absl::ToInt64Nanoseconds(transfer_.timeouts.finish);
  return std::min(SilentNs(header()), std::max(finish_ns, kStallMsMin * kMs)) / 6;
}

bool OutgoingTransfer::finishing() const {
  const bool taken =
      source_ == nullptr || (source_->all_sent() && source_->accepted() == source_->sent());
  return header().resumes() && (taken || accepted_) && bytes_received() == 0;
}

int64_t OutgoingTransfer::CheckProgress(int64_t now_ns) {
  const uint64_t moved = bytes_sent() + bytes_received();
  if (moved != moved_ || finishing() != was_finishing_) {
    moved_ = moved;
    moved_ns_ = now_ns;
    was_finishing_ = finishing();
  }
  const ContentTimeouts& timeouts = transfer_.timeouts;
  const int64_t limit_ns = absl::ToInt64Nanoseconds(finishing() ? timeouts.finish : timeouts.stall);
  return moved_ns_ + std::min(std::max<int64_t>(limit_ns, 0), transfer_.deadline_ns - moved_ns_);
}

void OutgoingTransfer::Expire(int64_t now_ns) {
  const int64_t waited_ms = (now_ns - moved_ns_) / kMs;
  std::string text;
  if (now_ns >= transfer_.deadline_ns) {
    text = "the transfer is not complete at its deadline";
  } else if (finishing()) {
    text = absl::StrCat("the receiver has all content, but has not finished within ", waited_ms,
                        " ms");
  } else {
    const bool source_stalls =
        state_ == TransferState::kMoving && !accepted_ && source_->accepted() == source_->sent();
    text = absl::StrCat(
        "no content has moved for ", waited_ms, " ms, after ", moved_, " bytes: ",
        source_stalls ? "the source provides none" : "the receiver is away or takes none");
  }
  End(CallStatus::kDeadlineExceeded, text);
}

void OutgoingTransfer::End(CallStatus status, absl::string_view text) {
  if (ended()) return;
  SetState(TransferState::kEnded);
  status_ = status;
  text_ = std::string(text);
}

void OutgoingTransfer::Reopen() {
  if (state_ == TransferState::kMoving) SetState(TransferState::kOpening);
  const uint32_t number = attempt_.number;
  attempt_ = Attempt();
  attempt_.number = number;
}

bool OutgoingTransfer::Next(const TransferWindow& window, bool may_send, Request* request) {
  CheckContent();
  *request = Request();
  // The receiver would take a repeated "header" for the later one of the two snapshots.
  if (replaced && attempt_.number != 0 && !attempt_.header_sent && !header().resumes()) {
    End(CallStatus::kServerError, kReplacedWhileWaiting);
  }
  if (state_ == TransferState::kOpening && !attempt_.header_sent) {
    attempt_.header_sent = true;
    request->name = {id_, ++attempt_.number, TransferVerb::kHeader, 0};
    transfer_.header.set_received(bytes_received());
    request->header = header().SerializeAsString();
    return true;
  }
  if (ended()) return false;
  request->name.id = id_;
  request->name.attempt = attempt_.number;
  // The response to "header" can wait for a slow writer as well.
  if (std::exchange(life_due_, false)) {
    attempt_.life_shown = true;
    request->name.verb = TransferVerb::kAlive;
    return true;
  }
  if (state_ != TransferState::kMoving) return false;
  if (NextToSend(window, may_send, request)) return true;
  // The reader may have failed, or provided other content, while NextToSend was reading.
  CheckContent();
  return !ended() && NextToReceive(window, request);
}

void OutgoingTransfer::CheckContent() {
  if (source_ != nullptr && !source_->status().ok()) {
    return End(CallStatus::kCancelled,
               absl::StrCat("cannot read the content: ", source_->status().message()));
  }
  if (sink_ != nullptr && !sink_->status().ok()) {
    return End(CallStatus::kCancelled,
               absl::StrCat("cannot write the content: ", sink_->status().message()));
  }
  if (source_ != nullptr && source_->differs()) {
    return End(CallStatus::kUnavailable,
               "the receiver had a part of other content for this snapshot; "
               "send it again");
  }
  const bool opened = header().resumes();
  if (opened && accepted_ && (sink_ == nullptr || sink_->finished())) End(CallStatus::kOk, "");
}

bool OutgoingTransfer::NextToSend(const TransferWindow& window, bool may_send, Request* request) {
  if (accepted_ || attempt_.trailer_sent) return false;
  const uint64_t window_bytes = std::min(window.bytes, attempt_.window_bytes);
  source_->set_window_bytes(std::max(window_bytes, kContentWindowBytes));
  if (may_send && bytes_unaccepted() < window_bytes && attempt_.data_calls < window.calls) {
    request->bytes =
        source_->Next(std::min<uint64_t>(data_bytes_max_, attempt_.window_bytes), &request->hold);
    // Next may have skipped bytes.
    request->name.offset = source_->sent() - request->bytes.size();
    request->name.verb = TransferVerb::kData;
    if (!request->bytes.empty()) {
      ++attempt_.data_calls;
      return true;
    }
  }
  // The reader may have cancelled the transfer instead of reporting an error.
  if (!source_->all_sent() || source_->differs() || ended()) return false;
  attempt_.trailer_sent = true;
  TransferTrailer trailer;
  trailer.set_bytes(source_->sent());
  trailer.set_checksum(source_->checksum());
  request->name.verb = TransferVerb::kTrailer;
  request->name.offset = source_->sent();
  request->header = trailer.SerializeAsString();
  return true;
}

bool OutgoingTransfer::NextToReceive(const TransferWindow& window, Request* request) {
  if (sink_ == nullptr || attempt_.result_requested || sink_->finishing()) return false;
  request->name.offset = sink_->received();
  if (attempt_.all_read) {
    attempt_.result_requested = true;
    request->name.verb = TransferVerb::kResult;
    return true;
  }
  const uint64_t expected = attempt_.reads * kTransferBytesMax + sink_->unwritten();
  // The other node reads no further ahead than kContentWindowBytes.
  const auto room = std::min<uint64_t>({window.bytes, kContentWindowBytes, sink_->window_bytes()});
  if (attempt_.reads >= window.calls || expected >= room) return false;
  ++attempt_.reads;
  request->name.verb = TransferVerb::kRead;
  return true;
}

void OutgoingTransfer::OnResult(const TransferName& name, CallResult result, int64_t now_ns) {
  // After Reopen, the attempt keeps its number until the next "header" call.
  if (ended() || name.attempt != attempt_.number || !attempt_.header_sent) return;
  // The link was lost, or the receiver expects other bytes because earlier ones were lost.
  const bool again = result.status == CallStatus::kRequestError && result.text == kOtherAttempt;
  if (result.status == CallStatus::kUnavailable || again) return Reopen();
  const bool no_room = name.verb == TransferVerb::kHeader &&
                       result.status == CallStatus::kServerError &&
                       result.text == kTooManyTransfers;
  found_no_place_ = no_room && header().waits() && !header().resumes();
  if (found_no_place_) return;
  if ((no_room || IsRefusedForNow(result)) && now_ns < moved_ns_ + kNoRoomNsMax) {
    retry_ns_ = now_ns + kNoRoomRetryNs;
    return Reopen();
  }
  // Only the first call decides that nothing of the transfer was sent.
  const bool first = name.attempt == 1 && name.verb == TransferVerb::kHeader;
  if (result.status == CallStatus::kNotSent && !first) {
    return End(CallStatus::kUnavailable, result.text);
  }
  if (result.status != CallStatus::kOk) return End(result.status, result.text);
  switch (name.verb) {
    case TransferVerb::kHeader:
      return OnHeader(result.response);
    case TransferVerb::kData:
      return OnData(/*end=*/name.offset, result.response);
    case TransferVerb::kTrailer:
      source_->Accept(name.offset);
      accepted_ = true;
      return;
    case TransferVerb::kRead:
      return OnRead(std::move(result));
    case TransferVerb::kResult:
      return OnTrailer(result.response);
    case TransferVerb::kAlive:
      return OnAlive(result.response, now_ns);
    case TransferVerb::kReset:
      return;
  }
}

void OutgoingTransfer::OnHeader(absl::string_view response) {
  transport::v1::TransferProgress progress;
  if (!ParseResponse(response, &progress)) {
    return End(CallStatus::kServerError, "the response is malformed");
  }
  if (progress.unknown()) {
    return End(CallStatus::kUnavailable, "the receiver has forgotten the transfer");
  }
  const bool skips =
      source_ != nullptr && header().skips() && progress.received() > source_->sent();
  if (skips) {
    source_->SkipTo(progress.received(), progress.mac_key(), progress.mac());
  } else if (source_ != nullptr && !source_->Rewind(progress.received())) {
    return End(CallStatus::kServerError, "the receiver expects an impossible offset");
  }
  // Rewind releases Holds, whose functions can cancel the transfer.
  if (ended()) return;
  transfer_.header.set_resumes(true);
  if (progress.window_bytes() != 0) attempt_.window_bytes = progress.window_bytes();
  data_bytes_max_ = std::min(data_bytes_max_, std::max(progress.data_bytes_max(), uint32_t{1}));
  if (source_ != nullptr && progress.finished()) {
    // The receiver may have finished the content of an earlier transfer of this snapshot.
    source_->LimitTo(progress.received());
    accepted_ = accepted_ || (!skips && source_->all_sent());
  }
  SetState(TransferState::kMoving);
}

void OutgoingTransfer::OnData(uint64_t end, absl::string_view response) {
  transport::v1::TransferProgress progress;
  if (ParseResponse(response, &progress) && progress.window_bytes() != 0) {
    attempt_.window_bytes = progress.window_bytes();
  }
  --attempt_.data_calls;
  source_->Accept(end);
}

void OutgoingTransfer::OnAlive(absl::string_view response, int64_t now_ns) {
  attempt_.life_shown = false;
  transport::v1::TransferProgress progress;
  if (ParseResponse(response, &progress) && progress.advances()) advanced_ns_ = moved_ns_ = now_ns;
}

void OutgoingTransfer::OnRead(CallResult result) {
  --attempt_.reads;
  if (result.response.empty()) {
    attempt_.all_read = true;
    return;
  }
  sink_->Write(result.response, std::move(result.lease),
               [on_change = on_change_](const absl::Status&) { on_change(); });
}

void OutgoingTransfer::OnTrailer(absl::string_view response) {
  TransferTrailer trailer;
  if (!ParseResponse(response, &trailer)) {
    return End(CallStatus::kServerError, "the trailer is malformed");
  }
  sink_->Finish(trailer.bytes(), trailer.checksum(),
                [on_change = on_change_](const absl::Status&) { on_change(); });
}

}  // namespace hawser
