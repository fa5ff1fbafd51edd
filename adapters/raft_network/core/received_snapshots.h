#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RECEIVED_SNAPSHOTS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RECEIVED_SNAPSHOTS_H_

// Receives the snapshots of a node's replicas, and passes them to their Rafts.

#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/replica.h"
#include "codec/message_view.h"
#include "transport/content.h"
#include "transport/transfers/snapshot_gate.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. The event loop calls the methods unless a comment says otherwise.
class ReceivedSnapshots final : public SnapshotGate {
 public:
  ReceivedSnapshots(Context* context, Inboxes* inboxes);
  ~ReceivedSnapshots() { Close(); }
  ReceivedSnapshots(const ReceivedSnapshots&) = delete;
  ReceivedSnapshots& operator=(const ReceivedSnapshots&) = delete;

  // Makes the snapshots fail that are completed from now on. Any thread can call it.
  void Close();

  int queues() const override { return inboxes_->threads(); }
  absl::StatusOr<Terms> TermsOf(GroupId group, const MessageView& snap) override;
  void Ask(GroupId group, const MessageView& snap, uint64_t bytes, Done done) override;

  // Implement RaftHandler::OnSnapshot and OnSnapshotResumed.
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group, const MessageView& view);
  void OnResumed(NodeId from, GroupId group, const MessageView& view);

  // Confirms the snapshots that the last Deliver of `thread` has passed to `step`. Only `thread`
  // may call this method.
  void ConfirmInstalled(int thread);

 private:
  struct Gate;

  // Returns a writer that passes the complete snapshot to the replica's thread.
  absl::StatusOr<std::unique_ptr<ContentWriter>> Receive(const SharedReplica& replica, NodeId from,
                                                         MessageView view);
  void OnComplete(const SharedReplica& replica, const std::shared_ptr<CompleteSnapshot>& complete);
  // Lets the replica's thread step `complete`, unless it is replaced or held back by then.
  void PostStep(const SharedReplica& replica, const std::shared_ptr<CompleteSnapshot>& complete);
  // Holds back the replica's next snapshot until the result is called or destroyed.
  ContentWriter::Done HoldBackNext(const SharedReplica& replica, ContentWriter::Done done);
  // These run on the replica's thread.
  void StepIfDue(const SharedReplica& replica, const std::shared_ptr<CompleteSnapshot>& complete);
  void Step(const SharedReplica& replica, CompleteSnapshot* complete);

  Context* const context_;
  Inboxes* const inboxes_;
  const std::shared_ptr<Gate> gate_;
  std::vector<std::vector<ContentWriter::Done>> installed_;  // By thread.
  // For each thread, an object that each complete snapshot shares until the thread takes it.
  std::vector<std::shared_ptr<const void>> untaken_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RECEIVED_SNAPSHOTS_H_
