#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOTS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOTS_H_

// Streams the data of snapshots, which can exceed Options::message_bytes_max.

#include <cstddef>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/internal/warnings.h"
#include "codec/message_view.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

template <typename Message>
struct ReceivedSnapshot {
  Message message;
  ArrivedFields further;
  std::string metadata;
  std::string data;
  ContentWriter::Done done;  // Reports a failure if it is destroyed without a call.
};

// Keeps each snapshot in memory, as the ports do.
//
// Each RaftNetwork owns one. The event loop calls Receive and Resume, and the Raft's thread calls
// the other methods.
template <typename Message, typename Fields>
class Snapshots {
 public:
  Snapshots(Inbox<Message>* inbox, Warnings* warnings) : inbox_(inbox), warnings_(warnings) {}

  // Starts to send a MsgSnap. Its result replaces an earlier one in the inbox.
  void Send(Transport* transport, Message message) {
    auto held = std::make_unique<Message>(std::move(message));
    ViewStorage storage;
    MessageView view = Fields::ViewOf(*held, &storage.entries);
    inbox_->Put([&](Arrivals<Message>& arrivals) { arrivals.results.erase(view.to); });
    const auto report = [this, node = view.to](bool succeeded, std::string error) {
      inbox_->Put([&](Arrivals<Message>& arrivals) {
        arrivals.results[node] = {succeeded, std::move(error)};
      });
    };
    const absl::Status status = Conversion<Message, Fields>::AddFurther(*held, &storage, &view);
    if (!status.ok()) return report(false, std::string(status.message()));
    const std::string metadata = Fields::SnapshotMetadata(*held);
    const SnapshotView snapshot = {{}, metadata, {}};
    view.snapshot = &snapshot;
    const absl::string_view data = Fields::SnapshotData(*held);
    const Hold hold = {[](void* owned) { delete static_cast<Message*>(owned); }, held.release()};
    transport->SendSnapshot(view.to, kGroup, view, ReadMemory(data, hold), absl::InfiniteFuture(),
                            [report](const CallResult& result) {
                              if (result.status == CallStatus::kSuperseded) return;
                              report(result.status == CallStatus::kOk, std::string(result.text));
                            });
  }

  void LogFailure(NodeId node, const std::string& error) {
    warnings_->Repeat(absl::StrCat("snapshot ", node, " ", error.substr(0, 16)),
                      absl::StrCat("a snapshot for member ", node, " has failed: ", error));
  }

  // Returns a writer that puts the complete snapshot into the inbox, or null if the snapshot would
  // lack a field.
  std::unique_ptr<ContentWriter> Receive(const MessageView& view) {
    if (view.snapshot == nullptr || !view.snapshot->unknown_fields.empty()) return nullptr;
    auto snapshot = std::make_shared<ReceivedSnapshot<Message>>();
    std::optional<Message> message = Conversion<Message, Fields>::Begin(view, &snapshot->further);
    if (!message.has_value()) return nullptr;
    snapshot->message = *std::move(message);
    snapshot->metadata = std::string(view.snapshot->metadata);
    incoming_ = snapshot;
    auto finished = [this, snapshot](std::string&& data, ContentWriter::Done done) mutable {
      snapshot->data = std::move(data);
      snapshot->done = std::move(done);
      inbox_->Put([&](Arrivals<Message>& arrivals) { arrivals.snapshot.swap(snapshot); });
      snapshot.reset();  // Fails an older snapshot that has waited, outside of the lock.
    };
    return WriteMemory(std::numeric_limits<size_t>::max(), std::move(finished));
  }

  // Takes the term of the new leader, because the Raft would ignore a snapshot of the former one.
  void Resume(const MessageView& view) {
    const auto snapshot = incoming_.lock();
    ArrivedFields same;
    std::optional<Message> message = Conversion<Message, Fields>::Begin(view, &same);
    if (snapshot != nullptr && message.has_value()) snapshot->message = *std::move(message);
  }

  // Confirms the snapshot only after the step. An earlier probe would cause another snapshot.
  static void Step(ReceivedSnapshot<Message> snapshot, const std::function<void(Message)>& step) {
    if (!Fields::SetSnapshot(snapshot.metadata, std::move(snapshot.data), &snapshot.message) ||
        !Conversion<Message, Fields>::Complete(snapshot.further, &snapshot.message)) {
      return std::move(snapshot.done)(absl::InvalidArgumentError(
          "the metadata is malformed, or has fields that the receiver lacks"));
    }
    step(std::move(snapshot.message));
    std::move(snapshot.done)(absl::OkStatus());
  }

 private:
  Inbox<Message>* const inbox_;
  Warnings* const warnings_;
  std::weak_ptr<ReceivedSnapshot<Message>> incoming_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOTS_H_
