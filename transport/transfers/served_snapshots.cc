// The methods of TransferTable that admit and begin the snapshots of other nodes.

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "codec/raftpb_wire.h"
#include "transport/transfers/transfer_table.h"

namespace hawser {
namespace {

// Returns the message as bytes, without the fields that depend on the sender.
std::string StateOf(MessageView message) {
  message.from = 0;
  message.term = 0;
  std::string state(RaftpbSize(message), '\0');
  WriteRaftpb(message, &state[0]);
  return state;
}

// Stores the MsgSnap of `header` in `message`, which then refers to both other arguments.
absl::Status DecodeSnap(const transport::v1::TransferHeader& header, RaftpbDecoder* decoder,
                        MessageView* message) {
  const bool is_valid = decoder->Decode(header.snapshot(), message) == DecodeError::kNone &&
                        message->type == MessageType::kSnap && IsEncodable(*message);
  return is_valid ? absl::OkStatus() : absl::InvalidArgumentError("the header contains no MsgSnap");
}

}  // namespace

ServedTransfer* TransferTable::Earlier::ContinuedBy(
    const transport::v1::TransferHeader& header, const ServedTransfer::Snapshot& snapshot) const {
  for (ServedTransfer* const each : {running, installing}) {
    if (each != nullptr && header.skips() && each->IsContinuedBy(snapshot)) return each;
  }
  return nullptr;
}

void TransferTable::OfferSnapshot(const ServedKey& key, HeaderCall call) {
  RaftpbDecoder decoder;
  MessageView message;
  const transport::v1::TransferHeader header = call.header;  // `message` outlives `call`.
  if (absl::Status status = DecodeSnap(header, &decoder, &message); !status.ok()) {
    return RefuseSnapshot(status, std::move(call));
  }
  call.snapshot = {header.group(), message.to, message.term, StateOf(message)};
  const absl::StatusOr<Earlier> earlier = FindEarlier(call.snapshot);
  if (!earlier.ok()) return RefuseSnapshot(earlier.status(), std::move(call));
  RefuseEarlierOffers(call.snapshot);
  if (earlier->ContinuedBy(header, call.snapshot) != nullptr) {
    return BeginSnapshot(key, std::move(call));
  }
  const absl::StatusOr<uint64_t> bytes = FindPlace(key, message, &call);
  if (!bytes.ok()) return RefuseSnapshot(bytes.status(), std::move(call));
  if (call.snapshot.place == nullptr) {
    return FailHeader(absl::ResourceExhaustedError(kTooManyTransfers), std::move(call.responder));
  }
  if (gate_ == nullptr) return BeginSnapshot(key, std::move(call));
  call.snapshot.place->handed_ns = turn_->now_ns();
  opening_.emplace(key, std::move(call));
  // The relay runs nothing after this table has gone.
  gate_->Ask(header.group(), message, *bytes, [this, key, relay = relay_](absl::Status answer) {
    relay->Run([this, key, answer = std::move(answer)] { OnAnswer(key, answer); });
  });
}

absl::StatusOr<uint64_t> TransferTable::FindPlace(const ServedKey& key, const MessageView& message,
                                                  HeaderCall* call) {
  const transport::v1::TransferHeader& header = call->header;
  const absl::StatusOr<SnapshotGate::Terms> terms =
      gate_ == nullptr ? SnapshotGate::Terms() : gate_->TermsOf(header.group(), message);
  if (!terms.ok()) return terms.status();
  const uint64_t bytes = header.bytes() != 0 ? header.bytes() : terms->size.bytes.value_or(0);
  SnapshotClaim claim;
  claim.sender = key.first;
  claim.transfer = key.second;
  claim.queue = call->snapshot.queue = terms->queue;
  claim.memory_bytes = std::max(header.memory_bytes(), terms->size.memory_bytes);
  claim.is_small = IsSmallSnapshot(bytes) && claim.memory_bytes <= kSmallSnapshotBytesMax;
  claim.is_needed = header.needed();
  claim.can_wait = header.waits();
  do {
    const ServedTransfer* const replaced = FindEarlier(call->snapshot).value_or(Earlier()).running;
    call->snapshot.place = budget_.Take(
        claim, replaced == nullptr ? nullptr : replaced->parts().snapshot.place, turn_->now_ns());
  } while (call->snapshot.place == nullptr && ForgetAbandoned(claim));
  return bytes;
}

bool TransferTable::ForgetAbandoned(const SnapshotClaim& claim) {
  const bool needs_memory = claim.memory_bytes > kSmallSnapshotBytesMax;
  auto oldest = served_.end();
  for (auto each = served_.begin(); each != served_.end(); ++each) {
    if (!each->second->IsAbandoned(turn_->now_ns())) continue;
    if (!needs_memory && each->second->parts().snapshot.queue != claim.queue) continue;
    if (oldest == served_.end() || each->second->called_ns < oldest->second->called_ns) {
      oldest = each;
    }
  }
  if (oldest == served_.end()) return false;
  Forget(oldest->first);
  return true;
}

void TransferTable::RefuseEarlierOffers(const ServedTransfer::Snapshot& later) {
  for (auto next = opening_.begin(); next != opening_.end();) {
    const auto each = next++;
    const ServedTransfer::Snapshot& earlier = each->second.snapshot;
    if (earlier.place == nullptr || earlier.group != later.group ||
        earlier.replica != later.replica || earlier.term > later.term) {
      continue;
    }
    FailHeader(absl::AbortedError(kReplacedWhileWaiting),
               std::move(opening_.extract(each).mapped().responder));
  }
}

void TransferTable::OnAnswer(const ServedKey& key, const absl::Status& answer) {
  const auto found = opening_.find(key);
  // A faulty peer can have used the id again for a call.
  if (found == opening_.end() || found->second.snapshot.place == nullptr) return;
  auto waiting = opening_.extract(found);
  if (!answer.ok()) return RefuseSnapshot(answer, std::move(waiting.mapped()));
  waiting.mapped().snapshot.place->handed_ns = kNever;
  BeginSnapshot(key, std::move(waiting.mapped()));
}

void TransferTable::RefuseSnapshot(const absl::Status& reason, HeaderCall call) {
  ++refused_;
  if (refusal_log_.ShouldLog(reason.message())) {
    Log(LogLevel::kWarning, absl::StrCat("refused a snapshot of group ", call.header.group(),
                                         " from node ", call.caller.node, ": ", reason.message(),
                                         " (refused so far: ", refused_, ")"));
  }
  FailHeader(reason, std::move(call.responder));
}

void TransferTable::BeginSnapshot(const ServedKey& key, HeaderCall call) {
  absl::StatusOr<std::shared_ptr<ContentSink>> sink =
      OpenSnapshot(call.caller, call.header, &call.snapshot);
  if (!sink.ok()) return RefuseSnapshot(sink.status(), std::move(call));
  ServedTransfer::Parts parts;
  parts.name = "snapshot";
  parts.snapshot = std::move(call.snapshot);
  parts.sink = *std::move(sink);
  AddServed(key, std::move(parts), std::move(call));
}

absl::StatusOr<std::shared_ptr<ContentSink>> TransferTable::OpenSnapshot(
    const Caller& caller, const transport::v1::TransferHeader& header,
    ServedTransfer::Snapshot* snapshot) {
  RaftpbDecoder decoder;
  MessageView message;
  if (absl::Status status = DecodeSnap(header, &decoder, &message); !status.ok()) return status;
  // A peer can have repeated its header with another message while the gate has decided.
  if (header.group() != snapshot->group || StateOf(message) != snapshot->state) {
    return absl::InvalidArgumentError("the header has changed");
  }
  const absl::StatusOr<Earlier> earlier = FindEarlier(*snapshot);
  if (!earlier.ok()) return earlier.status();
  const auto end_running = [&caller, running = earlier->running] {
    if (running == nullptr || running->replaced()) return;
    running->Replace(absl::StrCat("node ", caller.node, " has sent another snapshot"),
                     /*keep_content=*/false);
  };
  if (ServedTransfer* const continued = earlier->ContinuedBy(header, *snapshot)) {
    std::shared_ptr<ContentSink> received = continued->parts().sink;
    snapshot->queue = continued->parts().snapshot.queue;
    snapshot->place = continued->parts().snapshot.place;
    continued->Replace(absl::StrCat("node ", caller.node, " has sent this snapshot again"),
                       /*keep_content=*/true);
    end_running();
    if (continued == earlier->running) {
      handler_->OnSnapshotResumed(caller.node, header.group(), message);
    }
    return received;
  }
  const TransferSubject subject = SubjectOf(caller.node, header);
  if (absl::Status status = limits_.unfinished().Admit(subject); !status.ok()) return status;
  std::unique_ptr<ContentWriter> writer =
      handler_->OnSnapshot(caller.node, header.group(), message);
  if (writer == nullptr) {
    return absl::FailedPreconditionError("the application refuses the snapshot");
  }
  end_running();
  return std::make_shared<ContentSink>(std::move(writer), relay_, &limits_, subject,
                                       header.skips() ? ContentMac::WithRandomKey() : nullptr);
}

absl::StatusOr<TransferTable::Earlier> TransferTable::FindEarlier(
    const ServedTransfer::Snapshot& snapshot) const {
  Earlier found;
  for (const auto& [key, transfer] : served_) {
    const ServedTransfer::Snapshot& earlier = transfer->parts().snapshot;
    const bool receives = !transfer->replaced() && !earlier.state.empty();
    if (!receives || earlier.group != snapshot.group || earlier.replica != snapshot.replica) {
      continue;
    }
    const ContentSink& sink = *transfer->parts().sink;
    if (!sink.finishing()) {
      found.running = transfer.get();
    } else if (!sink.finished() && transfer->IsContinuedBy(snapshot)) {
      found.installing = transfer.get();
    }
  }
  for (const ServedTransfer* const earlier : {found.running, found.installing}) {
    if (earlier != nullptr && snapshot.term < earlier->parts().snapshot.term) {
      return absl::FailedPreconditionError("a snapshot of a later term is being received");
    }
  }
  return found;
}

}  // namespace hawser
