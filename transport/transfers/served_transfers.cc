// Handles the transfers of other nodes: ServedTransfer, and the methods of TransferTable for them.

#include <algorithm>
#include <iterator>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "transport/transfers/transfer_table.h"

namespace hawser {
namespace {

void RefuseAttempt(CallResponder responder) {
  std::move(responder).Fail(CallStatus::kRequestError, kOtherAttempt);
}

// Returns a callback that responds with `response`, or with the error of the writer.
ContentSink::Done RespondWith(CallResponder responder, std::string response = "") {
  return [responder = std::move(responder),
          response = std::move(response)](const absl::Status& status) mutable {
    if (status.ok()) return std::move(responder).Reply(response);
    std::move(responder).Fail(CallStatus::kServerError, status.message());
  };
}

using transport::v1::TransferHeader;

constexpr size_t kHeaderBytesMax = 4096;

CallStatus StatusOf(const absl::Status& error) {
  if (absl::IsNotFound(error)) return CallStatus::kUnknownEndpoint;
  if (absl::IsPermissionDenied(error)) return CallStatus::kPermissionDenied;
  return absl::IsInvalidArgument(error) ? CallStatus::kRequestError : CallStatus::kServerError;
}

std::string AliveResponse(bool advances) {
  transport::v1::TransferProgress progress;
  progress.set_advances(advances);
  return progress.SerializeAsString();
}

}  // namespace

void FailHeader(const absl::Status& error, CallResponder responder) {
  std::move(responder).Fail(StatusOf(error), error.message());
}

void ServedTransfer::OnHeader(uint32_t attempt, const transport::v1::TransferHeader& header,
                              CallResponder responder) {
  if (replaced()) return std::move(responder).Fail(CallStatus::kServerError, replaced_);
  if (attempt <= attempt_) return RefuseAttempt(std::move(responder));
  attempt_ = attempt;
  read_bytes_max_ = std::min(kTransferBytesMax, std::max(header.data_bytes_max(), uint32_t{1}));
  reads_.clear();
  if (parts_.source != nullptr && !parts_.source->Rewind(header.received())) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the offset is impossible");
  }
  transport::v1::TransferProgress progress;
  progress.set_data_bytes_max(parts_.data_bytes_max);
  if (parts_.sink == nullptr) return std::move(responder).Reply(progress.SerializeAsString());
  window_bytes_ = kContentWindowBytes;
  AnnounceWindow(&progress);
  parts_.sink->Flush([sink = parts_.sink.get(), progress,
                      responder = std::move(responder)](const absl::Status& status) mutable {
    if (!status.ok()) return std::move(responder).Fail(CallStatus::kServerError, status.message());
    progress.set_received(sink->received());
    if (sink->mac() != nullptr) {
      progress.set_mac_key(sink->mac()->key());
      progress.set_mac(sink->mac()->value());
    }
    progress.set_finished(sink->finished());
    std::move(responder).Reply(progress.SerializeAsString());
  });
}

void ServedTransfer::OnCall(const TransferName& name, absl::string_view request, Lease lease,
                            uint64_t installed, CallResponder responder) {
  if (replaced()) return std::move(responder).Fail(CallStatus::kServerError, replaced_);
  const bool advances = TakeAdvance(installed);
  if (name.verb == TransferVerb::kAlive) {
    if (name.attempt != attempt_) return RefuseAttempt(std::move(responder));
    return std::move(responder).Reply(AliveResponse(advances));
  }
  const bool sends = name.verb == TransferVerb::kData || name.verb == TransferVerb::kTrailer;
  if (sends ? parts_.sink == nullptr : parts_.source == nullptr) {
    return std::move(responder).Fail(CallStatus::kRequestError, "there is no such content");
  }
  if (name.attempt != attempt_ || (sends && name.offset != parts_.sink->received())) {
    return RefuseAttempt(std::move(responder));
  }
  switch (name.verb) {
    case TransferVerb::kData:
      return OnData(request, std::move(lease), std::move(responder));
    case TransferVerb::kTrailer:
      return OnTrailer(request, std::move(responder));
    case TransferVerb::kRead:
      if (!parts_.source->Accept(name.offset)) {
        return std::move(responder).Fail(CallStatus::kRequestError, "the offset is impossible");
      }
      reads_.push_back(std::move(responder));
      return;
    default:
      return OnResultRequest(std::move(responder));
  }
}

bool ServedTransfer::TakeAdvance(uint64_t installed) {
  const uint64_t steps = parts_.sink == nullptr ? 0 : parts_.sink->steps_done();
  const bool has_worked = std::exchange(steps_, steps) != steps;
  const bool has_moved_up = std::exchange(installed_, installed) != installed && is_installing();
  return std::exchange(was_limited_, false) || has_worked || has_moved_up;
}

void ServedTransfer::AnnounceWindow(transport::v1::TransferProgress* progress) {
  const uint32_t bytes = parts_.sink->window_bytes();
  if (std::exchange(window_bytes_, bytes) != bytes) progress->set_window_bytes(bytes);
}

void ServedTransfer::OnData(absl::string_view request, Lease lease, CallResponder responder) {
  transport::v1::TransferProgress progress;
  AnnounceWindow(&progress);
  parts_.sink->Write(request, std::move(lease),
                     RespondWith(std::move(responder), progress.SerializeAsString()));
}

void ServedTransfer::OnTrailer(absl::string_view request, CallResponder responder) {
  transport::v1::TransferTrailer trailer;
  if (!trailer.ParseFromArray(request.data(), static_cast<int>(request.size()))) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the trailer is malformed");
  }
  parts_.sink->Finish(trailer.bytes(), trailer.checksum(), RespondWith(std::move(responder)));
}

void ServedTransfer::OnResultRequest(CallResponder responder) {
  if (!parts_.source->all_sent()) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the content is not complete");
  }
  transport::v1::TransferTrailer trailer;
  trailer.set_bytes(parts_.source->sent());
  trailer.set_checksum(parts_.source->checksum());
  std::move(responder).Reply(trailer.SerializeAsString());
}

void ServedTransfer::Replace(const std::string& reason, bool keep_content) {
  Log(LogLevel::kInfo,
      absl::StrCat("the snapshot of group ", parts_.snapshot.group, " from node ", parts_.caller,
                   " ends after ", bytes_received(), " bytes: ", reason));
  replaced_ = reason;
  parts_.snapshot.place = nullptr;
  const std::shared_ptr<ContentSink> sink = std::move(parts_.sink);
  if (!keep_content) sink->Abort(absl::CancelledError(reason));
}

bool ServedTransfer::IsAbandoned(int64_t now_ns) const {
  // Its sender would have made two "alive" calls in this time.
  const bool is_silent = now_ns - called_ns > kSilentNsMax * 5 / 12;
  return parts_.snapshot.place != nullptr && !busy && !is_installing() && (orphaned_ || is_silent);
}

bool ServedTransfer::IsContinuedBy(const Snapshot& snapshot) const {
  return parts_.sink->status().ok() && parts_.sink->mac() != nullptr &&
         snapshot.state == parts_.snapshot.state;
}

int64_t ServedTransfer::SendNext(bool may_send) {
  if (reads_.empty()) return -1;
  was_limited_ = was_limited_ || !may_send;
  if (may_send) parts_.source->ReadOnDemand();
  Hold hold;
  const absl::string_view bytes =
      may_send ? parts_.source->Next(read_bytes_max_, &hold) : absl::string_view();
  const absl::Status& status = parts_.source->status();
  if (bytes.empty() && status.ok() && !parts_.source->all_sent()) return -1;
  CallResponder responder = std::move(reads_.front());
  reads_.pop_front();
  if (status.ok()) {
    std::move(responder).Reply(bytes, hold);
  } else {
    std::move(responder).Fail(CallStatus::kServerError, status.message());
  }
  return static_cast<int64_t>(bytes.size());
}

void TransferTable::Serve(const Caller& caller, absl::string_view call, absl::string_view request,
                          Lease lease, CallResponder responder) {
  TransferName name;
  if (!ParseTransferName(call, &name) || stopped_) {
    return std::move(responder).Fail(CallStatus::kUnknownEndpoint,
                                     stopped_ ? kStopped : kNoSuchEndpoint);
  }
  if (name.verb == TransferVerb::kHeader) {
    return OnHeader(caller, name, request, std::move(responder));
  }
  const ServedKey key(caller.node, name.id);
  const auto found = served_.find(key);
  if (found == served_.end()) return ServeUnopened(key, name, std::move(responder));
  ServedTransfer* const transfer = found->second.get();
  const ServedTransfer::Parts& parts = transfer->parts();
  uint64_t* const installed =
      parts.snapshot.place == nullptr ? nullptr : &installed_[parts.snapshot.queue];
  if (name.verb == TransferVerb::kReset) {
    if (installed != nullptr && parts.sink->finishing() && !transfer->is_installing()) ++*installed;
    Forget(key);
    return std::move(responder).Reply("");
  }
  transfer->called_ns = turn_->now_ns();
  if (turn_->HasBug(PlantedBug::kTransferOffsetIgnored) && name.verb == TransferVerb::kData) {
    name.offset = transfer->bytes_received();
  }
  transfer->busy = true;
  transfer->OnCall(name, request, std::move(lease), installed == nullptr ? 0 : *installed,
                   std::move(responder));
  transfer->busy = false;
  if (parts.snapshot.place != nullptr && transfer->is_installing()) {
    int64_t& handed_ns = parts.snapshot.place->handed_ns;
    handed_ns = std::min(handed_ns, turn_->now_ns());
  }
  AdvanceServed(key);
}

void TransferTable::ServeUnopened(const ServedKey& key, const TransferName& name,
                                  CallResponder responder) {
  if (name.verb == TransferVerb::kReset) {
    opening_.erase(key);
    return std::move(responder).Reply("");
  }
  // A snapshot that waits for the thread of its group has no running clock.
  const auto found = opening_.find(key);
  const bool waits = name.verb == TransferVerb::kAlive && found != opening_.end() &&
                     found->second.attempt == name.attempt &&
                     found->second.snapshot.place != nullptr;
  waits ? std::move(responder).Reply(AliveResponse(true)) : RefuseAttempt(std::move(responder));
}

void TransferTable::OnHeader(const Caller& caller, const TransferName& name,
                             absl::string_view request, CallResponder responder) {
  TransferHeader header;
  if (request.size() > kHeaderBytesMax ||
      !header.ParseFromArray(request.data(), static_cast<int>(request.size()))) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the header is malformed");
  }
  const ServedKey key(caller.node, name.id);
  const auto found = served_.find(key);
  if (found == served_.end() && header.resumes()) {
    transport::v1::TransferProgress progress;
    progress.set_unknown(true);
    return std::move(responder).Reply(progress.SerializeAsString());
  }
  HeaderCall call = {caller, name.attempt, std::move(header), std::move(responder)};
  if (found != served_.end()) return PassHeader(found->second.get(), std::move(call));
  if (auto earlier = opening_.extract(key)) {
    call.snapshot = std::move(earlier.mapped().snapshot);
    opening_.emplace(key, std::move(call));
    return RefuseAttempt(std::move(earlier.mapped().responder));
  }
  if (!MakeRoom(caller.node)) {
    return FailHeader(absl::ResourceExhaustedError(kTooManyTransfers), std::move(call.responder));
  }
  if (call.header.snapshot().empty()) return OpenCall(key, std::move(call));
  OfferSnapshot(key, std::move(call));
}

void TransferTable::OpenCall(const ServedKey& key, HeaderCall call) {
  const absl::Status admitted = limits_.unfinished().Admit(SubjectOf(key.first, call.header));
  if (!admitted.ok()) return FailHeader(admitted, std::move(call.responder));
  const HeaderCall& waiting = opening_.emplace(key, std::move(call)).first->second;
  // The relay runs nothing after this table has gone.
  auto opened = [this, key, relay = relay_](absl::StatusOr<CallContent> content) {
    relay->Run(
        [this, key, content = std::move(content)]() mutable { OnOpened(key, std::move(content)); });
  };
  endpoints_->Open(waiting.caller, waiting.header.endpoint(), waiting.header.request(),
                   std::move(opened));
}

void TransferTable::OnOpened(const ServedKey& key, absl::StatusOr<CallContent> content) {
  auto waiting = opening_.extract(key);
  if (waiting.empty()) return;
  HeaderCall& call = waiting.mapped();
  if (!content.ok()) return FailHeader(content.status(), std::move(call.responder));
  ServedTransfer::Parts parts;
  parts.name = call.header.endpoint();
  // Another leader can continue a snapshot, so only that is kept for the longest time.
  parts.silent_ns = SilentNs(call.header);
  const TransferSubject subject = SubjectOf(key.first, call.header);
  if (content->sent != nullptr) {
    parts.source = std::make_shared<ContentSource>(std::move(content->sent), relay_, &limits_,
                                                   subject, [this, key] { AdvanceServed(key); });
  }
  if (content->received != nullptr) {
    parts.sink =
        std::make_shared<ContentSink>(std::move(content->received), relay_, &limits_, subject);
  }
  AddServed(key, std::move(parts), std::move(call));
}

void TransferTable::AddServed(const ServedKey& key, ServedTransfer::Parts parts, HeaderCall call) {
  if ((parts.sink != nullptr) != call.header.sends() ||
      (parts.source != nullptr) != call.header.accepts()) {
    return FailHeader(absl::InvalidArgumentError("the endpoint expects other content"),
                      std::move(call.responder));
  }
  parts.caller = key.first;
  parts.since_ns = turn_->now_ns();
  parts.data_bytes_max = DataBytesMax(turn_->options());
  const auto added = served_.emplace(key, std::make_unique<ServedTransfer>(std::move(parts))).first;
  PassHeader(added->second.get(), std::move(call));
}

void TransferTable::PassHeader(ServedTransfer* transfer, HeaderCall call) {
  transfer->called_ns = turn_->now_ns();
  turn_->WakeAt(transfer->forget_ns());
  transfer->OnHeader(call.attempt, call.header, std::move(call.responder));
}

bool TransferTable::MakeRoom(NodeId caller) {
  auto running =
      std::distance(opening_.lower_bound({caller, 0}), opening_.upper_bound({caller, UINT64_MAX}));
  std::vector<std::pair<int64_t, ServedKey>> orphans;  // With the times of their last calls.
  for (const auto& [key, transfer] : served_) {
    if (key.first != caller) continue;
    if (transfer->orphaned()) {
      orphans.emplace_back(transfer->called_ns, key);
    } else {
      ++running;
    }
  }
  std::sort(orphans.begin(), orphans.end());
  for (size_t i = 0; i + kTransfersMax < orphans.size(); ++i) Forget(orphans[i].second);
  return running < kTransfersMax;
}

void TransferTable::AdvanceServed(const ServedKey& key) {
  const auto found = served_.find(key);
  if (found == served_.end() || found->second->busy) return;
  ServedTransfer* const transfer = found->second.get();
  transfer->busy = true;
  for (int64_t sent; (sent = transfer->SendNext(limits_.MaySend(key.first))) >= 0;) {
    limits_.OnSent(key.first, static_cast<uint64_t>(sent));
  }
  transfer->busy = false;
}

void TransferTable::OnCallerEnded(NodeId caller) {
  opening_.erase(opening_.lower_bound({caller, 0}), opening_.upper_bound({caller, UINT64_MAX}));
  for (const auto& [key, transfer] : served_) {
    if (key.first != caller) continue;
    transfer->OnCallerEnded();
    turn_->WakeAt(turn_->now_ns());
  }
}

void TransferTable::TickServed() {
  std::vector<ServedKey> keys;
  for (const auto& [key, transfer] : served_) keys.push_back(key);
  for (const ServedKey& key : keys) {
    ServedTransfer* const transfer = served_[key].get();
    if (turn_->HasBug(PlantedBug::kTransferForgotten)) transfer->called_ns = turn_->now_ns();
    const int64_t forget_ns = transfer->forget_ns();
    if (turn_->now_ns() >= forget_ns) {
      Forget(key);
      continue;
    }
    turn_->WakeAt(forget_ns);
    AdvanceServed(key);
  }
}

}  // namespace hawser
