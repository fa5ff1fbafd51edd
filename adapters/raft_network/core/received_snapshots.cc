#include "adapters/raft_network/core/received_snapshots.h"

#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/fast_elections.h"
#include "adapters/raft_network/core/snapshot_content.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "base/called_once.h"
#include "base/mutex.h"
#include "transport/content_io.h"

namespace hawser::raft_network_internal {
namespace {

using Question = absl::AnyInvocable<absl::Status() &&>;

absl::Status MalformedMetadata() {
  return absl::InvalidArgumentError(
      "the metadata is malformed, or has fields that the receiver lacks");
}

absl::Status NoReplica() {
  return absl::FailedPreconditionError(
      "the node refuses the snapshot, because it lacks the replica");
}

// Returns a function for the replica's thread that asks accept_snapshot about `snap`. Returns null
// if there is nothing to ask, or if the snapshot is unreadable, which OnSnapshot reports.
Question QuestionOf(Replica* replica, MessageView snap, uint64_t bytes) {
  if (!replica->callbacks().has_accept_snapshot) return nullptr;
  std::optional<SnapshotHead> head = TakeHead(&snap);
  std::unique_ptr<PortedSnapshot> message =
      head.has_value() ? replica->raft()->BeginSnapshot(snap) : nullptr;
  if (!head.has_value() || message == nullptr) return nullptr;
  return [replica, bytes, message = std::move(message), metadata = std::move(head->metadata)] {
    if (!message->Complete(metadata)) return MalformedMetadata();
    const absl::Status status = message->Offer(replica->raft(), bytes);
    if (status.ok()) return absl::OkStatus();
    return absl::FailedPreconditionError(
        absl::StrCat("the application refuses the snapshot: ", status.message()));
  };
}

}  // namespace

struct IncomingSnapshot {
  NodeId from = 0;
  MessageView numbers;  // A result of NumbersOf.
  std::string metadata;
  std::unique_ptr<PortedSnapshot> message;
};

// Fails the transfer, and so removes the files, unless the Raft has got them.
struct CompleteSnapshot {
  CompleteSnapshot(std::shared_ptr<IncomingSnapshot> whole, std::string files,
                   ContentWriter::Done on_end)
      : snapshot(std::move(whole)), path(std::move(files)), done(std::move(on_end)) {}
  ~CompleteSnapshot() {
    if (done) std::move(done)(absl::AbortedError("the receiver no longer needs the snapshot"));
  }

  std::shared_ptr<IncomingSnapshot> snapshot;
  std::string path;
  ContentWriter::Done done;
};

// The thread that stores files can outlive the network.
struct ReceivedSnapshots::Gate {
  explicit Gate(ReceivedSnapshots* open_for) : owner(open_for) {}

  Mutex mu;
  ReceivedSnapshots* owner ABSL_GUARDED_BY(mu);
};

ReceivedSnapshots::ReceivedSnapshots(Context* context, Inboxes* inboxes)
    : context_(context),
      inboxes_(inboxes),
      gate_(std::make_shared<Gate>(this)),
      installed_(inboxes->threads()),
      untaken_(inboxes->threads()) {
  for (std::shared_ptr<const void>& each : untaken_) each = std::make_shared<char>();
}

void ReceivedSnapshots::Close() {
  MutexLock lock(&gate_->mu);
  gate_->owner = nullptr;
}

absl::StatusOr<SnapshotGate::Terms> ReceivedSnapshots::TermsOf(GroupId group,
                                                               const MessageView& snap) {
  const SharedReplica replica = inboxes_->Find(group);
  const int thread =
      replica != nullptr && replica->Accepts(snap.to) ? replica->thread() : kNoThread;
  if (thread == kNoThread) return NoReplica();
  Terms terms;
  terms.queue = thread;
  MessageView view = snap;
  if (const std::optional<SnapshotHead> head = TakeHead(&view)) {
    terms.size.memory_bytes = head->data_bytes;
    if (head->files == SnapshotHead::Files::kNone) terms.size.bytes = head->data_bytes;
  }
  return terms;
}

void ReceivedSnapshots::Ask(GroupId group, const MessageView& snap, uint64_t bytes, Done done) {
  Done answer = CalledOnce<absl::Status>(
      [done = std::move(done)](absl::Status status) mutable { std::move(done)(std::move(status)); },
      NoReplica());
  const SharedReplica shared = inboxes_->Find(group);
  Replica* const replica = shared.get();
  const int thread = replica == nullptr ? kNoThread : replica->thread();
  if (thread == kNoThread) return;
  Question question = QuestionOf(replica, snap, bytes);
  // A thread that hangs must not get a new snapshot for each one that its sender gives up.
  if (!question && untaken_[thread].use_count() == 1) return std::move(answer)(absl::OkStatus());
  inboxes_->Post(replica, [question = std::move(question), answer = std::move(answer)]() mutable {
    std::move(answer)(question ? std::move(question)() : absl::OkStatus());
  });
}

std::unique_ptr<ContentWriter> ReceivedSnapshots::OnSnapshot(NodeId from, GroupId group,
                                                             const MessageView& view) {
  const SharedReplica replica = inboxes_->Find(group);
  if (replica == nullptr || !replica->Accepts(view.to)) return nullptr;
  auto writer = Receive(replica, from, view);
  if (writer.ok()) return *std::move(writer);
  context_->warnings.Repeat("refused snapshot",
                            absl::StrCat("a snapshot of ", MemberName(group, view.from),
                                         " is refused: ", writer.status().message()));
  return std::make_unique<RefusingWriter>(writer.status());
}

absl::StatusOr<std::unique_ptr<ContentWriter>> ReceivedSnapshots::Receive(
    const SharedReplica& replica, NodeId from, MessageView view) {
  std::optional<SnapshotHead> head = TakeHead(&view);
  std::unique_ptr<PortedSnapshot> message =
      head.has_value() ? replica->raft()->BeginSnapshot(view) : nullptr;
  if (!head.has_value() || message == nullptr) {
    return absl::InvalidArgumentError("the snapshot has a field that the receiver cannot read");
  }
  const std::string& directory = replica->callbacks().snapshot_directory;
  if (head->files != SnapshotHead::Files::kNone && directory.empty()) {
    return absl::FailedPreconditionError(
        "the snapshot has files, but the receiver has no snapshot_directory");
  }
  const auto snapshot = std::make_shared<IncomingSnapshot>(
      IncomingSnapshot{from, NumbersOf(view), std::move(head->metadata), std::move(message)});
  replica->incoming_snapshot() = snapshot;
  SnapshotWriter::Parts parts = {
      {snapshot, snapshot->message.get()}, head->data_bytes, nullptr, nullptr, replica};
  parts.finished = [gate = gate_, weak = std::weak_ptr(replica), snapshot](
                       std::string path, ContentWriter::Done done) {
    const auto complete =
        std::make_shared<CompleteSnapshot>(snapshot, std::move(path), std::move(done));
    // Outlives the lock, because destroying a replica can destroy a `done`, which locks the gate.
    const SharedReplica shared = weak.lock();
    MutexLock lock(&gate->mu);
    if (gate->owner != nullptr) gate->owner->OnComplete(shared, complete);
  };
  if (head->files != SnapshotHead::Files::kNone) {
    auto* const write =
        head->files == SnapshotHead::Files::kFile ? &WriteNewFile : &WriteNewDirectory;
    parts.files = write(directory, nullptr, std::exchange(parts.finished, nullptr));
  }
  return std::make_unique<SnapshotWriter>(std::move(parts));
}

// Takes the term of the new leader, because the Raft would ignore a snapshot of the former one.
void ReceivedSnapshots::OnResumed(NodeId from, GroupId group, const MessageView& view) {
  const SharedReplica replica = inboxes_->Find(group);
  if (replica == nullptr || !replica->Accepts(view.to)) return;
  const std::shared_ptr<IncomingSnapshot> snapshot = replica->incoming_snapshot().lock();
  if (snapshot == nullptr || snapshot->numbers.to != view.to) return;
  snapshot->from = from;
  snapshot->numbers.from = view.from;
  snapshot->numbers.term = view.term;
  snapshot->message->SetSender(view.from, view.term);
}

void ReceivedSnapshots::OnComplete(const SharedReplica& shared,
                                   const std::shared_ptr<CompleteSnapshot>& complete) {
  if (shared == nullptr || shared->thread() == kNoThread) return;
  // Fails an older snapshot that has waited, outside of the lock.
  shared->WithSnapshots(
      [&](SnapshotState& state) { return std::exchange(state.complete, complete); });
  PostStep(shared, complete);
}

void ReceivedSnapshots::PostStep(const SharedReplica& shared,
                                 const std::shared_ptr<CompleteSnapshot>& complete) {
  const int thread = shared->thread();
  if (thread == kNoThread) return;
  inboxes_->Post(shared.get(), [this, weak_replica = std::weak_ptr(shared),
                                weak = std::weak_ptr(complete), untaken = untaken_[thread]] {
    const SharedReplica replica = weak_replica.lock();
    const std::shared_ptr<CompleteSnapshot> waiting = weak.lock();
    if (replica != nullptr && waiting != nullptr) StepIfDue(replica, waiting);
  });
}

void ReceivedSnapshots::StepIfDue(const SharedReplica& replica,
                                  const std::shared_ptr<CompleteSnapshot>& complete) {
  bool is_held = false;
  const bool is_due = replica->WithSnapshots([&](SnapshotState& state) {
    is_held = state.is_installing;
    if (state.complete != complete || is_held) return false;
    state.complete = nullptr;
    return true;
  });
  if (is_due) return Step(replica, complete.get());
  if (!is_held) return;
  context_->warnings.Repeat(
      "held snapshot",
      absl::StrCat("a snapshot for ", MemberName(replica->group(), complete->snapshot->numbers.to),
                   " waits until the program calls `done` of the last one"));
}

// A Raft that has one snapshot for its next Ready can ignore a second one. A program that kept only
// the later path would install those files under the index of the first.
ContentWriter::Done ReceivedSnapshots::HoldBackNext(const SharedReplica& shared,
                                                    ContentWriter::Done done) {
  shared->WithSnapshots([](SnapshotState& state) { return state.is_installing = true; });
  std::shared_ptr<void> turn(nullptr, [gate = gate_, weak = std::weak_ptr(shared)](void*) {
    const SharedReplica replica = weak.lock();
    if (replica == nullptr) return;
    const auto next = replica->WithSnapshots([](SnapshotState& state) {
      state.is_installing = false;
      return state.complete;
    });
    if (next == nullptr) return;
    MutexLock lock(&gate->mu);
    if (gate->owner != nullptr) gate->owner->PostStep(replica, next);
  });
  return [done = std::move(done), turn = std::move(turn)](absl::Status status) mutable {
    std::move(done)(std::move(status));
    turn.reset();
  };
}

void ReceivedSnapshots::Step(const SharedReplica& shared, CompleteSnapshot* complete) {
  Replica* const replica = shared.get();
  IncomingSnapshot& snapshot = *complete->snapshot;
  ContentWriter::Done done = std::exchange(complete->done, nullptr);
  if (!snapshot.message->Complete(snapshot.metadata)) {
    return std::move(done)(MalformedMetadata());
  }
  if (!replica->OnMessage(snapshot.from, snapshot.numbers)) {
    return std::move(done)(absl::FailedPreconditionError("the sender has left the group"));
  }
  const int thread = replica->thread();
  if (replica->callbacks().has_step_snapshot) done = HoldBackNext(shared, std::move(done));
  snapshot.message->Step(replica->raft(), std::move(complete->path), &done);
  if (done) {
    // The Raft installs the snapshot with its next Ready, and then calls Deliver again.
    installed_[thread].push_back(std::move(done));
    inboxes_->PostToThread(thread, nullptr);
  }
  AfterStep(*context_, thread, replica, snapshot.from, snapshot.numbers);
}

void ReceivedSnapshots::ConfirmInstalled(int thread) {
  if (installed_[thread].empty()) return;
  for (ContentWriter::Done& done : std::exchange(installed_[thread], {})) {
    std::move(done)(absl::OkStatus());
  }
}

}  // namespace hawser::raft_network_internal
