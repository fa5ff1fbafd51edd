#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REPLICA_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REPLICA_H_

// What the network keeps for the local replica of one group.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/members.h"
#include "adapters/raft_network/core/removal.h"
#include "adapters/raft_network/core/unconfirmed_bytes.h"
#include "adapters/raft_network/internal/ported_raft.h"
#include "base/mutex.h"
#include "transport/call.h"
#include "transport/stream/follower_flow.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// The thread of a replica that was removed from the network.
inline constexpr int kNoThread = -1;

struct IncomingSnapshot;
struct CompleteSnapshot;

// The parts of a replica that several threads use, by subject.

struct MemberState {
  explicit MemberState(uint64_t self) : membership(self), removal(self) {}

  Membership membership;
  Removal removal;
  bool is_watched = false;   // By RemovalNotices.
  bool is_closed = false;    // The application has removed the replica from the network.
  bool lacks_nodes = false;  // The transport has no members of the group.
};

struct SnapshotState {
  // The latest snapshot for each replica, until its result is reported.
  std::map<uint64_t, std::shared_ptr<std::atomic<CallId>>> sent;
  std::shared_ptr<CompleteSnapshot> complete;  // Waits for the thread. Only the latest one does.
  bool is_installing = false;                  // True while the application has a `done`.
};

// The leader that the transport watches. Belongs to the thread of the replica.
struct WatchedLeader {
  uint64_t term = 0;
  bool is_reported = false;  // False if the transport must learn of the next leader that is heard.
};

// What the rules for appends need to know about the node of a follower.
struct FollowerNode {
  const AdmissionControl* admission = nullptr;
  CodecLimits limits;
  uint32_t losses = 0;  // AdmissionControl::losses.
};

// The Inboxes own the replicas. Thread-safe unless a comment says otherwise.
class Replica {
 public:
  // `context` must outlive the last call of a method.
  Replica(const Context* context, GroupId group, uint64_t id, int thread, PlainCallbacks callbacks,
          std::unique_ptr<PortedRaft> raft);

  GroupId group() const { return group_; }
  uint64_t id() const { return id_; }
  PortedRaft* raft() const { return raft_.get(); }
  const PlainCallbacks& callbacks() const { return callbacks_; }
  int thread() const { return thread_.load(); }
  void set_thread(int thread) { thread_.store(thread); }

  // Loads what a message needs into the processor's cache, except for raft().
  void Prefetch() const {
    for (size_t at = 0; at < kHotBytes; at += 64) {
      __builtin_prefetch(reinterpret_cast<const char*>(this) + at, 1);
    }
  }

  // --- Members ---

  // Returns true if a message for `to` belongs to this replica, and not to another one that this
  // node had or will have.
  bool Accepts(uint64_t to) const { return !has_own_ids_ || to == id_; }
  // Returns 0 if the node is unknown.
  NodeId NodeOfReplica(uint64_t replica) { return has_own_ids_ ? LookUpNode(replica) : replica; }
  // Returns the other members of the group whose nodes are in `nodes`.
  std::vector<uint64_t> ReplicasOn(const std::set<NodeId>& nodes);
  // Returns true unless the ConfState lacks a replica behind a forwarded request. `named` is its
  // `from`: the replica of the client, or the one that shall lead. It has come from `node`.
  bool IsOfMembers(NodeId node, uint64_t named);
  // Calls `use` with the state, and returns its result.
  template <typename Use>
  auto WithMembers(Use use) {
    MutexLock lock(&mu_);
    return use(members_);
  }
  // Must be called when `ids` have left the ConfState.
  void OnDeparted(const std::vector<uint64_t>& ids);

  // --- Messages ---

  // Takes each message before the Raft does, except a forwarded request. Returns false if its
  // sender has left the group.
  bool OnMessage(NodeId node, const MessageView& view);
  // Returns true if OnMessage has had a message since the last call for this purpose.
  enum Purpose : uint8_t { kForRemoval = 1, kForStatus = 2 };
  bool TakeHeard(Purpose purpose) {
    const auto others = static_cast<uint8_t>(~purpose);
    return (heard_.fetch_and(others, std::memory_order_relaxed) & purpose) != 0;
  }
  // Returns the entries of `append` that must travel, or nothing if it must be held back.
  // REQUIRES: `append` has entries.
  std::optional<EntryRange> OnAppend(const MessageView& append, const FollowerNode& node);
  // Records that the transport has refused `part` of an append.
  void OnRefused(const MessageView& part);

  // --- Reports and snapshots ---

  // Returns false if a report that `to` is unreachable is queued already.
  bool BeginReport(uint64_t to);
  void EndReport(uint64_t to);
  // Calls `use` with the state, and returns its result.
  template <typename Use>
  auto WithSnapshots(Use use) {
    MutexLock lock(&mu_);
    return use(snapshots_);
  }

  WatchedLeader& leader() { return leader_; }
  // Only the event loop may use the result.
  std::weak_ptr<IncomingSnapshot>& incoming_snapshot() { return incoming_snapshot_; }

 private:
  // Another replica, with which this one has exchanged messages.
  struct Contact {
    uint64_t id = 0;
    NodeId node = 0;      // The node from which it has sent, or 0.
    uint32_t losses = 0;  // FollowerNode::losses at the last append.
    bool has_left = false;
    FollowerFlow flow;
    std::unique_ptr<UnconfirmedBytes> unconfirmed;
  };

  // The members up to and with the contacts of a leader of three.
  static constexpr size_t kHotBytes = 256;
  // Peers choose the senders of their messages.
  static constexpr size_t kContactsMax = 256;
  static constexpr uint64_t kNoTerm = UINT64_MAX;

  NodeId LookUpNode(uint64_t replica);
  Contact& FindOrAdd(uint64_t id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  Contact& AddContact(uint64_t id) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const GroupId group_;
  const uint64_t id_;
  const std::unique_ptr<PortedRaft> raft_;
  std::atomic<int> thread_;
  const bool has_own_ids_;         // True with Settings::node_of.
  std::atomic<uint8_t> heard_{0};  // Has a bit for each Purpose.
  Mutex mu_;
  uint64_t counted_term_ ABSL_GUARDED_BY(mu_) = kNoTerm;  // That of the last counted append.
  absl::InlinedVector<Contact, 2> contacts_ ABSL_GUARDED_BY(mu_);
  WatchedLeader leader_;

  const Context* const context_;
  const PlainCallbacks callbacks_;
  MemberState members_ ABSL_GUARDED_BY(mu_){id_};
  std::set<uint64_t> unreachable_ ABSL_GUARDED_BY(mu_);  // The reports that are queued.
  SnapshotState snapshots_ ABSL_GUARDED_BY(mu_);
  std::weak_ptr<IncomingSnapshot> incoming_snapshot_;
};

using SharedReplica = std::shared_ptr<Replica>;

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REPLICA_H_
