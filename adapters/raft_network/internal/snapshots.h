#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOTS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOTS_H_

// Streams snapshots, which can exceed Options::message_bytes_max and the memory.

#include <sys/stat.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/replica.h"
#include "adapters/raft_network/internal/sender.h"
#include "adapters/raft_network/internal/snapshot_content.h"
#include "adapters/raft_network/internal/warnings.h"
#include "codec/message_view.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

// Sends the snapshots of a node's replicas. Thread-safe.
template <typename Message, typename Fields>
class SentSnapshots {
 public:
  using Shared = std::shared_ptr<Replica<Message>>;

  SentSnapshots(Inboxes<Message>* inboxes, Warnings* warnings)
      : inboxes_(inboxes), warnings_(warnings) {}

  // Starts to send a MsgSnap. Only the result of the latest one for a replica is reported.
  void Send(Transport* transport, const Shared& replica, Message message) {
    auto held = std::make_unique<Message>(std::move(message));
    ViewStorage storage;
    MessageView view = Fields::ViewOf(*held, &storage.entries);
    const auto call = std::make_shared<std::atomic<CallId>>(0);
    replica->With([&](SharedState& state) { state.sent_snapshots[view.to] = call; });
    const Transfer transfer = {replica, view.to, call};
    const auto& find = replica->raft().find_snapshot;
    absl::StatusOr<SnapshotFiles> files = find ? find(*held) : SnapshotFiles();
    absl::Status status = files.status();
    status.Update(Conversion<Message, Fields>::AddFurtherOfSnapshot(held.get(), &storage, &view));
    if (!status.ok()) return Report(transfer, false, std::string(status.message()));
    const SnapshotHead head = {KindOf(files->path), Fields::SnapshotData(*held).size(),
                               Fields::SnapshotMetadata(*held)};
    HeadStorage head_storage;
    PutHead(head, &head_storage, &storage.entries, &view);
    // `view` needs the message until SendSnapshot returns.
    const std::shared_ptr<const Message> shared = std::move(held);
    *call = transport->SendSnapshot(
        replica->NodeOfReplica(view.to), replica->group(), view,
        ContentOf(head, shared, *std::move(files)), absl::InfiniteFuture(),
        [this, transfer](const CallResult& result) {
          Report(transfer, result.status == CallStatus::kOk, std::string(result.text));
        },
        replica->raft().snapshot_timeouts);
    if (replica->thread() == kNoThread) transport->Cancel(*call);
  }

  static void CancelAll(Transport* transport, Replica<Message>* replica) {
    const auto take = [](SharedState& state) { return std::exchange(state.sent_snapshots, {}); };
    for (const auto& [to, call] : replica->With(take)) transport->Cancel(*call);
  }

 private:
  struct Transfer {
    std::weak_ptr<Replica<Message>> replica;
    uint64_t to = 0;
    std::shared_ptr<std::atomic<CallId>> call;
  };

  static SnapshotHead::Files KindOf(const std::string& path) {
    if (path.empty()) return SnapshotHead::Files::kNone;
    struct stat state = {};
    const bool is_directory = stat(path.c_str(), &state) == 0 && S_ISDIR(state.st_mode);
    return is_directory ? SnapshotHead::Files::kDirectory : SnapshotHead::Files::kFile;
  }

  static std::unique_ptr<ContentReader> ContentOf(const SnapshotHead& head,
                                                  const std::shared_ptr<const Message>& message,
                                                  SnapshotFiles files) {
    auto data = ReadMemory(Fields::SnapshotData(*message), HoldOf(message));
    if (head.files == SnapshotHead::Files::kNone) return data;
    auto* const read = head.files == SnapshotHead::Files::kFile ? &ReadFile : &ReadDirectory;
    return std::make_unique<SnapshotReader>(std::move(data), *head.data_bytes,
                                            read(std::move(files.path), nullptr),
                                            std::move(files.owner));
  }

  void Report(const Transfer& transfer, bool succeeded, std::string error) {
    const Shared replica = transfer.replica.lock();
    if (replica == nullptr) return;
    inboxes_->Post(replica.get(), [this, replica = replica.get(), transfer, succeeded,
                                   error = std::move(error)] {
      const bool is_latest = replica->With([&](SharedState& state) {
        const auto found = state.sent_snapshots.find(transfer.to);
        if (found == state.sent_snapshots.end() || found->second != transfer.call) return false;
        state.sent_snapshots.erase(found);
        return true;
      });
      if (!is_latest) return;
      if (!succeeded) {
        warnings_->Repeat(absl::StrCat("snapshot ", error.substr(0, 16)),
                          absl::StrCat("a snapshot for ", MemberName(replica->group(), transfer.to),
                                       " has failed: ", error));
      }
      replica->raft().report_snapshot(transfer.to, succeeded);
    });
  }

  Inboxes<Message>* const inboxes_;
  Warnings* const warnings_;
};

// Exists if Fields has the SetSnapshot of PlainFields.
template <typename Fields, typename Message>
using PlainSetSnapshot =
    decltype(Fields::SetSnapshot("", "", std::declval<Message*>(), IsCommon()));

// The type in which the data of a snapshot needs no further copy.
template <typename Message, typename Fields, bool = kDetected<PlainSetSnapshot, Fields, Message>>
struct SnapshotData {
  using Type = std::string;
  static bool Set(const std::string& metadata, Type data, Message* message) {
    return Fields::SetSnapshot(metadata, std::move(data), message);
  }
};
template <typename Message, typename Fields>
struct SnapshotData<Message, Fields, true> {
  using Type = decltype(std::declval<Message>().snapshot.data);
  static bool Set(const std::string& metadata, Type data, Message* message) {
    const bool is_valid = Fields::SetSnapshot(metadata, "", message);
    message->snapshot.data = std::move(data);
    return is_valid;
  }
};

// Receives the snapshots of a node's replicas. The event loop calls the methods.
template <typename Message, typename Fields>
class ReceivedSnapshots {
 public:
  using Shared = std::shared_ptr<Replica<Message>>;
  // Runs on the replica's thread. Only the numbers of `view` are valid.
  using Step = std::function<void(Replica<Message>*, NodeId from, const MessageView& view, Message,
                                  std::string path, ContentWriter::Done)>;

  ReceivedSnapshots(Inboxes<Message>* inboxes, Step step)
      : inboxes_(inboxes), step_(std::move(step)), gate_(std::make_shared<Gate>(this)) {}
  ~ReceivedSnapshots() { Close(); }
  ReceivedSnapshots(const ReceivedSnapshots&) = delete;
  ReceivedSnapshots& operator=(const ReceivedSnapshots&) = delete;

  // Makes the snapshots fail that are completed from now on. Any thread can call it.
  void Close() {
    const std::lock_guard<std::mutex> lock(gate_->mutex);
    gate_->owner = nullptr;
  }

  // Returns a writer that passes the complete snapshot to the replica's thread.
  absl::StatusOr<std::unique_ptr<ContentWriter>> Receive(const Shared& replica, NodeId from,
                                                         const MessageView& view) {
    const auto snapshot = std::make_shared<Snapshot>();
    if (!snapshot->SetMessage(from, view)) {
      return absl::InvalidArgumentError("the snapshot has a field that the receiver cannot read");
    }
    const SnapshotHead& head = snapshot->head;
    const std::string& directory = replica->raft().snapshot_directory;
    if (head.files != SnapshotHead::Files::kNone && directory.empty()) {
      return absl::FailedPreconditionError(
          "the snapshot has files, but the receiver has no snapshot_directory");
    }
    replica->incoming_snapshot = snapshot;
    typename SnapshotWriter<typename Data::Type>::Parts parts = {
        {snapshot, &snapshot->data}, head.data_bytes, nullptr, nullptr, replica};
    parts.finished = [gate = gate_, weak = std::weak_ptr(replica), snapshot](
                         std::string path, ContentWriter::Done done) {
      const auto complete = std::make_shared<Complete>(std::move(*snapshot), std::move(path));
      complete->done = std::move(done);
      const std::lock_guard<std::mutex> lock(gate->mutex);
      if (gate->owner != nullptr) gate->owner->OnComplete(weak.lock(), complete);
    };
    if (head.files != SnapshotHead::Files::kNone) {
      auto* const write =
          head.files == SnapshotHead::Files::kFile ? &WriteNewFile : &WriteNewDirectory;
      parts.files = write(directory, nullptr, std::exchange(parts.finished, nullptr));
    }
    return std::make_unique<SnapshotWriter<typename Data::Type>>(std::move(parts));
  }

  // Takes the term of the new leader, because the Raft would ignore a snapshot of the former one.
  static void Resume(Replica<Message>* replica, NodeId from, const MessageView& view) {
    const auto snapshot = std::static_pointer_cast<Snapshot>(replica->incoming_snapshot.lock());
    if (snapshot != nullptr && snapshot->numbers.to == view.to) snapshot->SetSender(from, view);
  }

 private:
  using Data = SnapshotData<Message, Fields>;

  struct Snapshot {
    // Returns false, and changes nothing, if the message would lack a field.
    bool SetMessage(NodeId node, MessageView view) {
      std::optional<SnapshotHead> taken = TakeHead(&view);
      if (!taken.has_value()) return false;
      ArrivedFields arrived;
      std::optional<Message> begun = Conversion<Message, Fields>::Begin(view, &arrived);
      if (!begun.has_value()) return false;
      from = node;
      numbers = NumbersOf(view);
      head = *std::move(taken);
      further = std::move(arrived);
      message = *std::move(begun);
      return true;
    }

    // Takes only the sender and the term of `view`.
    void SetSender(NodeId node, const MessageView& view) {
      std::vector<EntryView> entries;
      MessageView own = Fields::ViewOf(message, &entries);
      from = node;
      own.from = numbers.from = view.from;
      own.term = numbers.term = view.term;
      message = Fields::CopyOf(own);
    }

    NodeId from = 0;
    MessageView numbers;
    SnapshotHead head;
    ArrivedFields further;
    Message message{};
    typename Data::Type data;
  };

  // Fails the transfer, and so removes the files, unless the Raft has got them.
  struct Complete {
    Complete(Snapshot whole, std::string files)
        : snapshot(std::move(whole)), path(std::move(files)) {}
    ~Complete() {
      if (done) std::move(done)(absl::AbortedError("the receiver no longer needs the snapshot"));
    }

    Snapshot snapshot;
    std::string path;
    ContentWriter::Done done;
  };

  // The thread that stores files can outlive the network.
  struct Gate {
    explicit Gate(ReceivedSnapshots* open_for) : owner(open_for) {}

    std::mutex mutex;
    ReceivedSnapshots* owner;
  };

  void OnComplete(const Shared& replica, const std::shared_ptr<Complete>& complete) {
    if (replica == nullptr) return;
    // Fails an older snapshot that has waited, outside of the lock.
    replica->With(
        [&](SharedState& state) { return std::exchange(state.complete_snapshot, complete); });
    inboxes_->Post(replica.get(), [this, replica = replica.get(), weak = std::weak_ptr(complete)] {
      const std::shared_ptr<Complete> waiting = weak.lock();
      const bool is_latest = waiting != nullptr && replica->With([&](SharedState& state) {
        if (state.complete_snapshot != waiting) return false;
        state.complete_snapshot = nullptr;
        return true;
      });
      if (is_latest) Deliver(replica, waiting.get());
    });
  }

  void Deliver(Replica<Message>* replica, Complete* complete) {
    Snapshot& snapshot = complete->snapshot;
    ContentWriter::Done done = std::exchange(complete->done, nullptr);
    if (!Data::Set(snapshot.head.metadata, std::move(snapshot.data), &snapshot.message) ||
        !Conversion<Message, Fields>::Complete(snapshot.further, &snapshot.message)) {
      return std::move(done)(absl::InvalidArgumentError(
          "the metadata is malformed, or has fields that the receiver lacks"));
    }
    step_(replica, snapshot.from, snapshot.numbers, std::move(snapshot.message),
          std::move(complete->path), std::move(done));
  }

  Inboxes<Message>* const inboxes_;
  const Step step_;
  const std::shared_ptr<Gate> gate_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SNAPSHOTS_H_
