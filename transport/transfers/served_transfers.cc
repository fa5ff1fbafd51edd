// Handles the transfers of other nodes: ServedTransfer, and the methods of TransferTable for them.

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "codec/raftpb_wire.h"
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

// Returns the message as bytes, without the fields that depend on the sender.
std::string StateOf(MessageView message) {
  message.from = 0;
  message.term = 0;
  std::string state(RaftpbSize(message), '\0');
  WriteRaftpb(message, &state[0]);
  return state;
}

}  // namespace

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
                            CallResponder responder) {
  if (replaced()) return std::move(responder).Fail(CallStatus::kServerError, replaced_);
  if (name.verb == TransferVerb::kAlive) {
    if (name.attempt != attempt_) return RefuseAttempt(std::move(responder));
    return std::move(responder).Reply("");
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
  const std::shared_ptr<ContentSink> sink = std::move(parts_.sink);
  if (!keep_content) sink->Abort(absl::CancelledError(reason));
}

int64_t ServedTransfer::SendNext(bool may_send) {
  if (reads_.empty()) return -1;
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
  if (name.verb == TransferVerb::kReset) {
    Forget(key);
    return std::move(responder).Reply("");
  }
  const auto found = served_.find(key);
  if (found == served_.end()) return RefuseAttempt(std::move(responder));
  ServedTransfer* const transfer = found->second.get();
  transfer->called_ns = turn_->now_ns();
  if (turn_->HasBug(PlantedBug::kTransferOffsetIgnored) && name.verb == TransferVerb::kData) {
    name.offset = transfer->bytes_received();
  }
  transfer->busy = true;
  transfer->OnCall(name, request, std::move(lease), std::move(responder));
  transfer->busy = false;
  AdvanceServed(key);
}

void TransferTable::OnHeader(const Caller& caller, const TransferName& name,
                             absl::string_view request, CallResponder responder) {
  TransferHeader header;
  if (request.size() > kHeaderBytesMax ||
      !header.ParseFromArray(request.data(), static_cast<int>(request.size()))) {
    return std::move(responder).Fail(CallStatus::kRequestError, "the header is malformed");
  }
  const ServedKey key(caller.node, name.id);
  auto found = served_.find(key);
  if (found == served_.end() && header.resumes()) {
    transport::v1::TransferProgress progress;
    progress.set_unknown(true);
    return std::move(responder).Reply(progress.SerializeAsString());
  }
  if (found == served_.end()) {
    absl::StatusOr<std::unique_ptr<ServedTransfer>> opened = Open(caller, name.id, header);
    if (!opened.ok()) {
      return std::move(responder).Fail(StatusOf(opened.status()), opened.status().message());
    }
    found = served_.emplace(key, *std::move(opened)).first;
  }
  found->second->called_ns = turn_->now_ns();
  turn_->WakeAt(found->second->forget_ns());
  found->second->OnHeader(name.attempt, header, std::move(responder));
}

bool TransferTable::MakeRoom(NodeId caller) {
  int running = 0;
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

absl::StatusOr<std::unique_ptr<ServedTransfer>> TransferTable::Open(const Caller& caller,
                                                                    uint64_t id,
                                                                    const TransferHeader& header) {
  if (!MakeRoom(caller.node)) return absl::ResourceExhaustedError(kTooManyTransfers);
  ServedTransfer::Parts parts;
  parts.caller = caller.node;
  parts.since_ns = turn_->now_ns();
  parts.data_bytes_max = DataBytesMax(turn_->options());
  // Another leader can continue a snapshot, so its content is kept for the longest time.
  if (header.snapshot().empty()) parts.silent_ns = SilentNs(header);
  if (!header.snapshot().empty()) {
    parts.name = "snapshot";
    absl::StatusOr<std::shared_ptr<ContentSink>> opened =
        OpenSnapshot(caller, header, &parts.snapshot);
    if (!opened.ok()) {
      ++refused_;
      if (refusal_log_.ShouldLog(opened.status().message())) {
        Log(LogLevel::kWarning,
            absl::StrCat("refused a snapshot of group ", header.group(), " from node ", caller.node,
                         ": ", opened.status().message(), " (refused so far: ", refused_, ")"));
      }
      return opened.status();
    }
    parts.sink = *std::move(opened);
  } else {
    parts.name = header.endpoint();
    const TransferSubject subject = SubjectOf(caller.node, header);
    if (absl::Status status = limits_.unfinished().Admit(subject); !status.ok()) return status;
    absl::StatusOr<CallContent> content =
        endpoints_->Open(caller, header.endpoint(), header.request());
    if (!content.ok()) return content.status();
    if (content->sent != nullptr) {
      parts.source = std::make_shared<ContentSource>(
          std::move(content->sent), relay_, &limits_, subject,
          [this, key = ServedKey(caller.node, id)] { AdvanceServed(key); });
    }
    if (content->received != nullptr) {
      parts.sink =
          std::make_shared<ContentSink>(std::move(content->received), relay_, &limits_, subject);
    }
  }
  if ((parts.sink != nullptr) != header.sends() || (parts.source != nullptr) != header.accepts()) {
    return absl::InvalidArgumentError("the endpoint expects other content");
  }
  return std::make_unique<ServedTransfer>(std::move(parts));
}

absl::StatusOr<std::shared_ptr<ContentSink>> TransferTable::OpenSnapshot(
    const Caller& caller, const TransferHeader& header, ServedTransfer::Snapshot* snapshot) {
  RaftpbDecoder decoder;
  MessageView message;
  if (decoder.Decode(header.snapshot(), &message) != DecodeError::kNone ||
      message.type != MessageType::kSnap || !IsEncodable(message)) {
    return absl::InvalidArgumentError("the header contains no MsgSnap");
  }
  *snapshot = {header.group(), message.to, message.term, StateOf(message)};
  ServedTransfer* const earlier = FindEarlier(*snapshot);
  if (earlier != nullptr && snapshot->term < earlier->parts().snapshot.term) {
    return absl::FailedPreconditionError("a snapshot of a later term is being received");
  }
  const std::shared_ptr<ContentSink> received =
      earlier == nullptr ? nullptr : earlier->parts().sink;
  if (received != nullptr && received->status().ok() && received->mac() != nullptr &&
      header.skips() && snapshot->state == earlier->parts().snapshot.state) {
    earlier->Replace(absl::StrCat("node ", caller.node, " has sent this snapshot again"),
                     /*keep_content=*/true);
    if (!received->finishing()) handler_->OnSnapshotResumed(caller.node, header.group(), message);
    return received;
  }
  const TransferSubject subject = SubjectOf(caller.node, header);
  if (absl::Status status = limits_.unfinished().Admit(subject); !status.ok()) return status;
  std::unique_ptr<ContentWriter> writer =
      handler_->OnSnapshot(caller.node, header.group(), message);
  if (writer == nullptr) {
    return absl::FailedPreconditionError("the application refuses the snapshot");
  }
  if (received != nullptr && !received->finishing()) {
    earlier->Replace(absl::StrCat("node ", caller.node, " has sent another snapshot"),
                     /*keep_content=*/false);
  }
  return std::make_shared<ContentSink>(std::move(writer), relay_, &limits_, subject,
                                       header.skips() ? ContentMac::WithRandomKey() : nullptr);
}

ServedTransfer* TransferTable::FindEarlier(const ServedTransfer::Snapshot& snapshot) const {
  for (const auto& [key, transfer] : served_) {
    const ServedTransfer::Snapshot& earlier = transfer->parts().snapshot;
    const bool receives = !transfer->replaced() && !earlier.state.empty();
    if (!receives || earlier.group != snapshot.group || earlier.replica != snapshot.replica) {
      continue;
    }
    const ContentSink& sink = *transfer->parts().sink;
    // The application may install a complete snapshot, which must not be interrupted.
    if (!sink.finishing() || (!sink.finished() && earlier.state == snapshot.state)) {
      return transfer.get();
    }
  }
  return nullptr;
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
