#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_REPLICA_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_REPLICA_H_

// What the network keeps for the local replica of one group.

#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "transport/call.h"
#include "transport/options.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// The thread of a replica that was removed from the network.
inline constexpr int kNoThread = -1;

using NodeOf = std::function<NodeId(GroupId, uint64_t replica)>;

// Returns an error if `raft` lacks a function that it needs with `options`.
template <typename Message>
absl::Status CheckCallbacks(const RaftCallbacks<Message>& raft, const Options& options) {
  if (!raft.step || !raft.report_unreachable || !raft.report_snapshot || !raft.on_removed) {
    return absl::InvalidArgumentError(
        "the Raft needs the functions step, report_unreachable, report_snapshot and on_removed");
  }
  if (options.fast_election != FastElection::kOff) {
    if (!raft.state || !raft.forget_leader || !raft.campaign || !raft.lease_ms.has_value()) {
      return absl::InvalidArgumentError(
          "fast_election needs the Raft's functions state, forget_leader and campaign, and its "
          "lease_ms, which is 0 if it serves no reads from a lease");
    }
    if (absl::Status status = options.ValidateLease(*raft.lease_ms); !status.ok()) return status;
  }
  if (!raft.snapshot_directory.empty() && !raft.step_snapshot) {
    return absl::InvalidArgumentError("snapshot_directory needs the function step_snapshot");
  }
  if (!raft.snapshot_directory.empty() &&
      access(absl::StrCat(raft.snapshot_directory, "/.").c_str(), W_OK) != 0) {
    return absl::InvalidArgumentError(
        absl::StrCat("snapshot_directory \"", raft.snapshot_directory,
                     "\" is not a directory in which this process can write; create it first"));
  }
  return absl::OkStatus();
}

// The state of a replica that several threads use.
struct SharedState {
  explicit SharedState(uint64_t self) : members(self) {}

  bool IsLeaving(uint64_t self) const { return members.HasLeft(self) || !knowing.empty(); }
  // Returns true if the replica can have to ask whether it was removed, because it asks for no
  // votes.
  bool MayAsk(uint64_t self) const {
    return !removal_reported && (IsLeaving(self) || members.Lacks(self) ||
                                 absl::c_linear_search(members.lists().learners, self));
  }

  bool is_closed = false;  // The application has removed the replica from the network.
  Membership members;
  bool lacks_nodes = false;    // The transport has no members of the group.
  std::set<uint64_t> knowing;  // The voters that have reported the removal of this replica.
  std::vector<uint64_t> notified_voters;  // Those of the latest such report.
  bool is_watched = false;                // By RemovalNotices.
  uint64_t silent_pauses = 0;             // How often it has looked since the last message.
  bool removal_reported = false;          // on_removed was queued.
  std::set<uint64_t> unreachable;         // The reports that are queued.
  std::map<uint64_t, NodeId> senders;     // The nodes from which other replicas have sent.
  // The latest snapshot for each replica, until its result is reported.
  std::map<uint64_t, std::shared_ptr<std::atomic<CallId>>> sent_snapshots;
  std::shared_ptr<void> complete_snapshot;  // Waits for the thread. Only the latest one does.
};

// The leader that the transport watches. Belongs to the thread of the replica.
struct WatchedLeader {
  uint64_t term = 0;
  bool is_reported = false;  // False if the transport must learn of the next leader that is heard.
};

// The Inboxes own the replicas. Thread-safe unless a comment says otherwise.
template <typename Message>
class Replica {
 public:
  // `node_of` can be empty, and must outlive the last call of a method.
  Replica(GroupId group, uint64_t id, int thread, RaftCallbacks<Message> raft,
          const NodeOf* node_of)
      : group_(group), id_(id), raft_(std::move(raft)), node_of_(node_of), thread_(thread) {}

  GroupId group() const { return group_; }
  uint64_t id() const { return id_; }
  const RaftCallbacks<Message>& raft() const { return raft_; }
  int thread() const { return thread_.load(); }
  void set_thread(int thread) { thread_.store(thread); }

  // Returns true if a message for `to` belongs to this replica, and not to another one that this
  // node had or will have.
  bool Accepts(uint64_t to) const { return !*node_of_ || to == id_; }

  // Calls `use` with the shared state, and returns its result.
  template <typename Use>
  auto With(Use use) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return use(shared_);
  }

  // Returns 0 if the node is unknown.
  NodeId NodeOfReplica(uint64_t replica) {
    if (!*node_of_) return replica;
    if (const NodeId node = (*node_of_)(group_, replica); node != 0) return node;
    return With([&](SharedState& state) {
      const auto found = state.senders.find(replica);
      return found == state.senders.end() ? 0 : found->second;
    });
  }

  // Returns the members of the group that are on `node`.
  std::vector<uint64_t> ReplicasOn(NodeId node) {
    const std::set<uint64_t> ids =
        With([](SharedState& state) { return IdsOf(state.members.lists()); });
    if (ids.empty() && !*node_of_) return {node};
    std::vector<uint64_t> replicas;
    for (const uint64_t id : ids) {
      if (id != id_ && NodeOfReplica(id) == node) replicas.push_back(id);
    }
    return replicas;
  }

  // Takes each message before the Raft does, except a forwarded request. Returns false if its
  // sender has left the group.
  bool OnMessage(NodeId node, uint64_t sender) {
    return With([&](SharedState& state) {
      if (state.senders.size() >= kSendersMax) state.senders.clear();
      if (*node_of_) state.senders[sender] = node;
      state.silent_pauses = 0;
      return !state.members.HasLeft(sender);
    });
  }

  // Returns true unless the ConfState lacks a replica behind a forwarded request. `named` is its
  // `from`: the replica of the client, or the one that shall lead. It has come from `node`.
  bool IsOfMembers(NodeId node, uint64_t named) {
    const auto [is_known, is_lacking] = With([named](SharedState& state) {
      return std::pair(state.members.IsKnown(), state.members.Lacks(named));
    });
    if (!is_known) return true;
    if (named != 0 && is_lacking) return false;
    return (named != 0 && NodeOfReplica(named) == node) || !ReplicasOn(node).empty();
  }

  WatchedLeader leader;
  std::weak_ptr<void> incoming_snapshot;  // Belongs to the event loop.

 private:
  static constexpr size_t kSendersMax = 1024;

  const GroupId group_;
  const uint64_t id_;
  const RaftCallbacks<Message> raft_;
  const NodeOf* const node_of_;
  std::atomic<int> thread_;
  std::mutex mutex_;
  SharedState shared_{id_};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_REPLICA_H_
