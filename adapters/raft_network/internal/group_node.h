#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_GROUP_NODE_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_GROUP_NODE_H_

// The parts of RaftGroups and RaftNetwork that are compiled into the library.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "adapters/raft_network/internal/conf_state.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/ported_raft.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "codec/message_view.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

class Groups;
class Sender;

// How many received messages of one group can wait for its thread.
inline constexpr size_t kWaitingOfGroupMax = 16384;

// RaftGroups::Settings describes the first four members.
struct GroupSettings {
  enum class Kind : uint8_t {
    kManyGroups,   // Messages travel in bundles. A replica learns of its removal from notices.
    kSingleGroup,  // The replica learns of its removal from refused connections.
  };

  int threads = 1;
  std::function<NodeId(GroupId, uint64_t replica)> node_of;
  std::function<Conveyed(GroupId, NodeId from, const MessageView&)> on_unknown_replica;
  std::function<void(int thread)> wake;
  Kind kind = Kind::kManyGroups;
  // With kSingleGroup, the event loop calls it for each node that refuses this one as removed.
  std::function<void(NodeId)> on_refused;
};

// Has the methods of RaftGroups that need no messages, and owns the transport.
class GroupNode {
 public:
  explicit GroupNode(GroupSettings settings);
  ~GroupNode();
  GroupNode(const GroupNode&) = delete;
  GroupNode& operator=(const GroupNode&) = delete;

  void SetDialer(std::function<void(const DialRequest&)> dial);
  absl::Status Create(Options options);
  absl::Status Start(const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed);
  Transport* transport() { return transport_.get(); }
  void SetAddress(NodeId node, const std::string& address);
  void RemoveNodes(const std::set<NodeId>& nodes);
  std::set<NodeId> removed() const;

  absl::Status AddGroup(GroupId group, int thread, PlainCallbacks callbacks,
                        std::unique_ptr<PortedRaft> raft);
  void RemoveGroup(GroupId group);
  absl::Status MoveGroup(GroupId group, int thread);
  void SetMembers(GroupId group, const Configuration& lists, uint64_t index);

  void Deliver(int thread, std::chrono::nanoseconds patience);
  void Wake(int thread);

  Groups* groups() { return groups_.get(); }

 private:
  absl::Status SetPeer(NodeId node, const std::string& address);

  const std::unique_ptr<Groups> groups_;
  std::unique_ptr<Transport> transport_;
};

// Has the methods of RaftNetwork that need no messages.
class SingleGroupNode {
 public:
  static constexpr GroupId kGroup = 0;

  // `wake` can be empty.
  explicit SingleGroupNode(std::function<void()> wake);
  ~SingleGroupNode();
  SingleGroupNode(const SingleGroupNode&) = delete;
  SingleGroupNode& operator=(const SingleGroupNode&) = delete;

  absl::Status Create(Options options, PlainCallbacks callbacks, std::unique_ptr<PortedRaft> raft);
  absl::Status Start(const std::map<NodeId, std::string>& addresses,
                     const std::set<NodeId>& removed);
  void SetAddress(NodeId node, const std::string& address);
  void SetMembers(const Configuration& lists, uint64_t index);
  void RemoveNodes(const std::set<NodeId>& nodes);

  GroupNode& node() { return node_; }
  const GroupNode& node() const { return node_; }

 private:
  struct State;

  GroupSettings SettingsOf(std::function<void()> wake);
  void CheckRemovalLater();
  void End();

  const std::unique_ptr<State> state_;
  GroupNode node_;  // Is destroyed first, because its callbacks use the state.
};

// A MsgSnap that is sent.
struct OutgoingSnapshot {
  MessageView view;
  ViewStorage storage;
  absl::StatusOr<SnapshotFiles> files;  // An error fails the snapshot.
  std::string metadata;
  absl::string_view data;
  std::shared_ptr<const void> message;  // Keeps `view` and `data` valid.
};

struct ViewPlace {
  MessageView* view;
  ViewStorage* storage;
};

// Takes the views of one call of Send or SendBatch, on any thread. They must stay valid until the
// next call of Begin or Finish. After an exception, the destructor calls Finish.
class ViewOutbox {
 public:
  static constexpr size_t kGroupsMax = 64;

  // The replica whose messages are added. `raft` is null if there is none.
  struct Selected {
    PortedRaft* raft = nullptr;
    uint64_t id = 0;
  };

  // Only the messages of several groups travel in bundles.
  ViewOutbox(Groups* groups, bool has_several_groups);
  ~ViewOutbox();
  ViewOutbox(const ViewOutbox&) = delete;
  ViewOutbox& operator=(const ViewOutbox&) = delete;

  // Announces up to kGroupsMax groups, whose replicas are found together.
  void Begin(absl::Span<const GroupId> groups);
  // Makes the next messages those of the group at `position`.
  Selected Select(size_t position);

  // Returns where the view of the next message must be made.
  const ViewPlace& place() const { return place_; }
  // Sends the view in place() to another replica.
  void Add();
  // Like Add, but `owner` keeps the bytes valid, so that they need no copy.
  void Lend(const MessageView& view, std::shared_ptr<const void> owner);
  void AddSnapshot(OutgoingSnapshot* snapshot);
  // Queues `step`, which passes a message of the replica to itself, and is never dropped.
  void AddOwn(const MessageView& view, absl::AnyInvocable<void() &&> step);
  // Logs that a message cannot be sent, and reports that to the Raft.
  void Refuse(const MessageView& view, absl::string_view reason);
  // Sends the rest. No other call may follow.
  void Finish();

 private:
  Sender* sender_;  // Null after Finish.
  ViewPlace place_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_GROUP_NODE_H_
