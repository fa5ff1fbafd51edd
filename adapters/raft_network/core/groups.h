#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_GROUPS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_GROUPS_H_

// Groups connects the replicas of a process to one node: that of a Transport, or a simulated one.

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/status/status.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/deliverer.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/nodes.h"
#include "adapters/raft_network/core/received_snapshots.h"
#include "adapters/raft_network/core/receiver.h"
#include "adapters/raft_network/core/removal_notices.h"
#include "adapters/raft_network/core/replica_status.h"
#include "adapters/raft_network/core/returns.h"
#include "adapters/raft_network/internal/group_node.h"
#include "transport/peer/bundle_handler.h"
#include "transport/raft_handler.h"

namespace hawser::raft_network_internal {

// Returns an error if a Raft lacks a function that it needs with `options`.
absl::Status CheckCallbacks(const PlainCallbacks& raft, const Options& options);

// The comments in raft_groups.h describe the methods with the same names. ViewOutbox sends.
// Thread-safe after Attach.
class Groups final : public RaftHandler, public BundleHandler {
 public:
  explicit Groups(GroupSettings settings) : context_(std::move(settings)) {}

  // Adapts `options` to the settings, and returns those with which the node must be made.
  const Options& Configure(Options options);
  // Takes the node, whose handler is this object, and its clock. The node must not have started,
  // and must be destroyed before this object, and after Close.
  absl::Status Attach(Node* node);
  void Close() { snapshots_.Close(); }

  void set_dialer(std::function<void(const DialRequest&)> dial) { dial_ = std::move(dial); }
  bool has_dialer() const { return static_cast<bool>(dial_); }
  void RemoveNodes(const std::set<NodeId>& nodes);
  NodeSet& removed() { return removed_; }

  absl::Status AddGroup(GroupId group, int thread, PlainCallbacks callbacks,
                        std::unique_ptr<PortedRaft> raft);
  void RemoveGroup(GroupId group);
  absl::Status MoveGroup(GroupId group, int thread);
  void SetMembers(GroupId group, const Configuration& lists, uint64_t index);
  // Like SetMembers, but sends no notices. Returns the replicas that have left with this state.
  std::vector<uint64_t> UpdateMembers(Replica* replica, const Configuration& lists, uint64_t index);

  void Deliver(int thread, int64_t patience_ns) {
    if (deliverer_.IsInside(thread)) return deliverer_.DeliverInside(patience_ns);
    notices_.AskIfDue();
    snapshots_.ConfirmInstalled(thread);
    deliverer_.Deliver(thread, patience_ns);
  }
  void PostForCall(Work work) { deliverer_.PostForCall(std::move(work)); }

  Context& context() { return context_; }
  Inboxes& inboxes() { return inboxes_; }

  // --- The event loop calls these methods. ---

  // As the library's only handler, it would be inlined into the decoder's loop, and slow that down.
  ABSL_ATTRIBUTE_NOINLINE void OnMessage(NodeId from, GroupId group, const MessageView& view,
                                         Lease lease) override {
    receiver_.OnMessage(from, group, view, &lease);
  }
  void OnBundle(NodeId from, absl::Span<const BundledHead> records, const Lease& lease) override {
    receiver_.OnBundle(from, records, lease);
  }
  ABSL_ATTRIBUTE_NOINLINE void AfterMessages() override { inboxes_.AnnounceMessages(); }
  void OnUnreachable(NodeId node, const LossReport& report) override {
    receiver_.OnUnreachable(node, report);
  }
  void OnPeerChange(NodeId node, bool up, LinkKind, CloseReason) override {
    returns_.OnPeerChange(node, up);
  }
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& view) override {
    return snapshots_.OnSnapshot(from, group, view);
  }
  void OnSnapshotResumed(NodeId from, GroupId group, const MessageView& view) override {
    snapshots_.OnResumed(from, group, view);
  }
  void OnLeaderLost(const LeaderLoss& loss) override;
  void OnCampaign(GroupId group, uint64_t term) override;
  bool IsRemoved(NodeId node) override { return removed_.Contains(node); }
  void OnRefused(NodeId node, CloseReason reason, absl::string_view text) override;
  bool OnDial(const DialRequest& request) override;

 private:
  absl::Status CheckThread(int thread) const;
  // Returns no members if a voter has no known node, because the others would seem to be all.
  std::vector<GroupMember> NodesOf(Replica* replica, const Configuration& lists);

  Context context_;
  std::function<void(const DialRequest&)> dial_;
  NodeSet removed_;
  Inboxes inboxes_{&context_};
  RemovalNotices notices_{&context_, &inboxes_};
  Receiver receiver_{&context_, &inboxes_};
  Returns returns_{&inboxes_};
  ReplicaStatus status_{&context_, &inboxes_};
  Deliverer deliverer_{&context_, &inboxes_, &notices_};
  ReceivedSnapshots snapshots_{&context_, &inboxes_};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_GROUPS_H_
