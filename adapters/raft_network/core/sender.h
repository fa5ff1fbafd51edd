#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SENDER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SENDER_H_

// Applies the flow rules to the messages of Readies, and passes them to the node in bundles or one
// by one.

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/replica.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/group_node.h"
#include "codec/bundle.h"
#include "transport/batch.h"
#include "transport/node/node.h"

namespace hawser::raft_network_internal {

// Implements ViewOutbox, whose comments describe the methods. It collects views, so that runs of
// them can be merged, and so that no code of the application runs while it uses the node.
//
// Each thread keeps an instance for its next call of Send, in any network. Not thread-safe.
class Sender {
 public:
  Sender() { AddPlace(); }

  void Open(Context* context, Inboxes* inboxes, bool may_bundle);
  // Sends the rest, and queues the reports of refusals.
  void Close();

  void Begin(absl::Span<const GroupId> groups);
  ViewOutbox::Selected Select(size_t position);
  ViewPlace place() { return {&views_[count_].message, sources_[count_].storage.get()}; }
  void Add();
  void Lend(const MessageView& view, std::shared_ptr<const void> owner);
  void AddSnapshot(OutgoingSnapshot* snapshot);
  void AddOwn(const MessageView& view, Work step);
  void Refuse(const MessageView& view, absl::string_view reason) {
    Refuse(selected()->group(), view, reason);
  }

 private:
  // A node to which this call sends.
  struct Destination {
    NodeId node = 0;
    AdmissionControl* admission = nullptr;
    FollowerNode follower;
    bool takes_bundles = false;
    // The open bundles of the lanes kUrgent and kAppend. A frame holds an urgent one whole.
    std::array<BundleWriter, 2> writers = {BundleWriter(3700), BundleWriter(kBundleBytesMax)};
  };

  // What belongs to a view.
  struct Source {
    Replica* replica = nullptr;
    std::unique_ptr<ViewStorage> storage = std::make_unique<ViewStorage>();
  };

  void AddPlace();
  void ReleaseReplicas();
  const SharedReplica& selected() const { return replicas_[selected_]; }
  // Returns null if `node` has never been a peer. The result is valid until the next call.
  Destination* DestinationOf(NodeId node);
  Destination* AddDestination(NodeId node);
  void GrowDestinations();

  // Sends the views, and with `closes` also the open bundles.
  void Flush(bool closes);
  void ReleaseLargeStorages();
  SendResult SendByRules(Replica* replica, NodeId node, const MessageView& view, Hold hold);
  // Sends a message that the rules have passed.
  SendResult Pass(Destination* to, Replica* replica, const MessageView& view, Hold hold);
  // Adds a message to its open bundle, unless it must travel alone.
  SendResult Bundle(Destination* to, Replica* replica, const MessageView& view, Hold hold);
  SendResult SendSingle(Destination* to, GroupId group, const MessageView& view, Hold hold);
  void CloseBundle(Destination* to, Lane lane);
  // Sends the records of a bundle that the node has refused one by one.
  void SendRecords(Destination* to, absl::string_view records);
  Node::Batch& batch();

  void OnResult(GroupId group, const MessageView& view, SendResult result);
  void Refuse(GroupId group, const MessageView& view, absl::string_view reason);

  Context* context_ = nullptr;
  Inboxes* inboxes_ = nullptr;
  bool may_bundle_ = false;

  absl::Span<const GroupId> groups_;         // Those of the last call of Begin.
  const SharedReplica* replicas_ = nullptr;  // Has an element for each of `groups_`.
  std::array<SharedReplica, ViewOutbox::kGroupsMax> found_;
  size_t selected_ = 0;

  // Both have more than `count_` elements, and those behind it are free places.
  std::vector<BatchMessage> views_;
  std::vector<Source> sources_;
  size_t count_ = 0;
  size_t view_bytes_ = 0;
  bool may_be_large_ = false;  // True if a storage can have grown too much to be kept.

  std::vector<Destination> destinations_;  // The first `destinations_used_` belong to this call.
  size_t destinations_used_ = 0;
  bool sends_alone_ = false;          // True while the node may write a message at once.
  std::optional<Node::Batch> batch_;  // Exists only inside Flush.
  // The groups and the replicas in them that the Raft must probe again.
  std::vector<std::pair<GroupId, uint64_t>> unreachable_;
  // The kinds and texts of log lines, which wait until no Node::Batch exists.
  std::vector<std::pair<std::string, std::string>> warnings_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_SENDER_H_
