#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_INBOXES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_INBOXES_H_

// Takes what the transport has received to the thread of its group.

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/types/span.h"
#include "adapters/raft_network/core/arrivals.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/deleted_replicas.h"
#include "adapters/raft_network/core/early_votes.h"
#include "adapters/raft_network/core/replica.h"
#include "codec/bundle.h"
#include "transport/internal/group_states.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

// What an inbox has not taken.
struct Dropped {
  size_t overflow = 0;
  std::optional<std::pair<NodeId, GroupId>> unknown;  // The last message for an unknown group.
};

// The replicas of a node, and a queue for each of its threads. Thread-safe, but only `thread` may
// call the methods that say so.
//
// A lease slows down its peer, but for all threads. So each of several threads gets only a share of
// the leases, and the caller must charge further messages to their groups.
class Inboxes {
 public:
  // How many messages can wait for one thread. Requests of clients get half of these places, and of
  // those of their group. Beyond them, each group still has kOwnPlaces.
  static constexpr size_t kWaitingOfThreadMax = 524288;
  static constexpr size_t kOwnPlaces = 64;

  // Calls Settings::wake, if there is one, whenever an empty inbox gets work.
  explicit Inboxes(const Context* context);

  // Lets Await run the event loop of the node, which has LoopMode::kShared, while it waits. A
  // message then wakes one thread instead of two.
  void WaitInNode() { polls_.store(true); }
  int threads() const { return static_cast<int>(inboxes_.size()); }
  std::vector<ThreadState> DescribeThreads() const;

  // --- Replicas ---

  // Returns false if the node has a replica of that group. Otherwise, queues the requests for votes
  // that have waited for the group, unless this replica was removed before.
  bool Add(const SharedReplica& replica);
  // Returns true if Move has removed that replica lately.
  bool WasRemoved(GroupId group, uint64_t id) const { return deleted_.Contains(group, id); }
  // Returns null if the node has no replica of `group`.
  SharedReplica Find(GroupId group) const;
  // Like Find for each of `groups`. REQUIRES: the elements of `replicas` are null.
  void FindAll(absl::Span<const GroupId> groups, SharedReplica* replicas) const;
  // Returns the replica of a RaftNetwork, also after its removal, or else null. Takes no lock,
  // because that replica is added before the network is used.
  const SharedReplica& only_replica() const { return only_replica_; }
  // Calls `use` with the replica of `group`, if there is one. Unlike the result of Find, this never
  // destroys a replica. `use` must not call the inboxes or the application.
  template <typename Use>
  void WithReplica(GroupId group, Use use) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (const auto found = routes_.find(group); found != routes_.end()) {
      use(found->second.replica.get());
    }
  }
  // Returns the thread for the messages of `group`. `replica` is null if the node has none of it.
  int ThreadOf(GroupId group, const Replica* replica) const {
    return replica != nullptr ? replica->thread() : static_cast<int>(group % inboxes_.size());
  }
  std::vector<SharedReplica> ReplicasOf(int thread) const;
  // Gives `replica` and its arrivals to `thread`, or removes it if that is kNoThread. Only its
  // present thread may call this method.
  void Move(const SharedReplica& replica, int thread);

  // --- Messages. Only the event loop may call these methods, and ends with AnnounceMessages. ---

  // Queues a received message, or drops it. Returns false and does nothing if the message has a
  // lease and no charge, and its thread has its share of the leases.
  bool Put(NodeId from, GroupId group, const MessageView& view, Lease* lease,
           MemoryCharge charge = nullptr);
  // Like Put for each record. Returns those whose threads have their shares, or all without a
  // lease.
  std::vector<const BundledHead*> PutBundle(NodeId from, absl::Span<const BundledHead> records,
                                            const Lease& lease);
  // Wakes the threads for which messages were queued. A thread that was woken for each message
  // would take it at once, and sleep again before the next one.
  void AnnounceMessages();

  // --- Work ---

  // Queues `work` for the thread of `replica`. It does not run after the replica was removed.
  void Post(Replica* replica, Work work);
  // Queues `work` for `thread`. Only wakes the thread if `work` is null.
  void PostToThread(int thread, Work work);
  // Queues a call of report_unreachable, unless the same one waits.
  void PostUnreachable(Replica* replica, uint64_t to);
  // Queues on_removed, unless that has happened before.
  void PostRemoval(Replica* replica);

  // Replaces Taken by the new arrivals. Waits up to `patience_ns` if nothing has happened since the
  // last call. Only `thread` may call these two methods. REQUIRES: Taken has no next arrival.
  Dropped Await(int thread, int64_t patience_ns);
  Arrivals& Taken(int thread) { return inboxes_[thread].taken; }

 private:
  // The messages of a group since its thread has last taken any.
  struct Count {
    uint32_t round = 0;
    uint32_t messages = 0;
  };
  struct Route {
    SharedReplica replica;
    int thread = 0;
    Count count;
  };
  // The leases of one peer that wait for a thread.
  struct Leased {
    NodeId node = 0;
    const ReceiveBuffer* last = nullptr;
    size_t bytes = 0;
  };
  // What has become of the bundle that is being put.
  enum class Opened : uint8_t { kNotYet, kLeased, kRefused };

  struct alignas(64) Inbox {
    Arrivals taken;  // Belongs to the thread of the inbox.

    alignas(64) Arrivals waiting;
    uint32_t round = 0;  // Counts the calls of Await.
    Count unknown;       // All groups without a replica count as one.
    std::vector<Leased> leased;
    Dropped dropped;
    Opened opened = Opened::kNotYet;
    bool is_unannounced = false;  // AnnounceMessages must set `has_work`.
    bool is_asleep = false;       // The thread waits for `arrived`.
    std::atomic<bool> has_work{false};
    std::condition_variable arrived;
    uint64_t groups = 0;
  };

  struct GroupHash {
    size_t operator()(GroupId group) const {
      const uint64_t product = group * 0x9e3779b97f4a7c15u;
      return product ^ product >> 32;
    }
  };

  // The place of a message.
  struct Target {
    Inbox* inbox;
    Replica* replica;  // Null if the group is unknown.
    Count* count;
  };

  Target TargetOf(GroupId group);
  // Takes a place for a message, or records that it is dropped.
  static bool Admit(const Target& target, MessageType type);
  // Take a message for a group without a replica. Return true if it must be queued, for
  // on_unknown_replica. A request for a vote waits for Add instead.
  bool OnUnknown(Inbox* inbox, NodeId from, GroupId group, const MessageView& view);
  bool OnUnknown(Inbox* inbox, NodeId from, const BundledHead& head);
  // Counts `lease` for `inbox`. Returns false if that would be above its share.
  bool AdmitLease(Inbox* inbox, NodeId from, const Lease& lease) const;
  void OpenBundle(Inbox* inbox, NodeId from, const Lease& lease);
  void AnnounceLater(Inbox* inbox, std::unique_lock<std::mutex>* lock);
  void Announce(Inbox* inbox, std::unique_lock<std::mutex>* lock);
  void Poll(const Inbox& inbox, int64_t deadline_ns);

  const Context* const context_;
  // Protects the routes, the inboxes and the early votes. No code of the application runs with it.
  mutable std::mutex mutex_;
  absl::flat_hash_map<GroupId, Route, GroupHash> routes_;
  std::vector<Inbox> inboxes_;
  SharedReplica only_replica_;
  // These two belong to the event loop.
  std::vector<Inbox*> opened_;
  std::vector<Inbox*> unannounced_;
  std::atomic<bool> polls_{false};
  EarlyVotes early_votes_;
  DeletedReplicas deleted_;
};

inline bool IsRequest(MessageType type) {
  return type == MessageType::kProp || type == MessageType::kReadIndex ||
         type == MessageType::kReadIndexResp;
}

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_INBOXES_H_
