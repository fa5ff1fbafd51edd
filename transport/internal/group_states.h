#ifndef HAWSER_TRANSPORT_INTERNAL_GROUP_STATES_H_
#define HAWSER_TRANSPORT_INTERNAL_GROUP_STATES_H_

// What the messages of a node say about its Raft groups. The admin server judges these facts.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "transport/types.h"

namespace hawser {

// A member of a group, which can be this node. A new epoch of its stream clears the positions.
struct MemberFacts {
  NodeId node = 0;
  bool votes = false;
  bool votes_outgoing = false;
  // True if it has sent nothing in this group, although it was sent an append.
  bool ignores_appends = false;
  bool awaits_snapshot = false;  // True if a snapshot for it has not started yet.
  // The term of its last response to an append, or 0, and the last entry that it had then.
  uint64_t confirmed_term = 0;
  uint64_t confirmed_index = 0;
  std::optional<int64_t> asked_ms;  // How long ago it has last asked for votes.
  // True if it has responded to this node since it has last asked this node for a vote.
  bool has_responded = false;
  // True if this node has responded to it since this node has last asked it for a vote.
  bool was_answered = false;
};

struct GroupState {
  // Records that `node` has sent a heartbeat, or the entries up to `index`, in `its_term`.
  void SeeLeader(NodeId node, uint64_t its_term, uint64_t index) {
    if (its_term == 0 || its_term < leader_term) return;
    if (its_term > leader_term || index > last_index) last_index = index;
    leader = node;
    leader_term = its_term;
  }

  GroupId group = 0;
  uint32_t generation = 0;  // Changes if this node leaves the group and joins it again.
  uint64_t term = 0;        // The highest term of an append, a heartbeat or a response.
  // The sender of the append or heartbeat with the highest term, that term, and the last entry that
  // was sent in it. Each is 0 if it is not known.
  NodeId leader = 0;
  uint64_t leader_term = 0;
  uint64_t last_index = 0;
  absl::InlinedVector<MemberFacts, 3> members;  // In ascending order.

  // Only RaftGroups and RaftNetwork set these two.
  std::optional<int> thread;
  int64_t empty_ms = 0;  // How long the replica has had no members, and has heard no message.
};

// A thread that calls Deliver.
struct ThreadState {
  uint64_t groups = 0;
  uint32_t deliveries = 0;  // Wraps around.
  bool has_work = false;
};

// The result of AdapterApi::DescribeGroups.
struct GroupStates {
  std::vector<GroupState> groups;  // In ascending order.
  std::vector<ThreadState> threads;
};

// Adds what only RaftGroups knows. The event loop calls these methods.
class ReplicaSource {
 public:
  virtual ~ReplicaSource() = default;

  // Returns up to `count` groups from `first` on whose replicas know no members, in order.
  virtual std::vector<GroupId> EmptyGroups(GroupId first, size_t count) = 0;
  // Sets the threads, and the last two fields of each group.
  virtual void Complete(GroupStates* states) = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_INTERNAL_GROUP_STATES_H_
