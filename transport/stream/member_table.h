#ifndef HAWSER_TRANSPORT_STREAM_MEMBER_TABLE_H_
#define HAWSER_TRANSPORT_STREAM_MEMBER_TABLE_H_

// MemberTable contains the members of the Raft groups of a node.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "absl/types/span.h"
#include "transport/election.h"
#include "transport/internal/group_states.h"
#include "transport/status.h"
#include "transport/types.h"

namespace hawser {

inline bool AsksForVote(MessageType type) {
  return type == MessageType::kVote || type == MessageType::kPreVote;
}

// Groups with the same members share one list, so that a group costs a few words.
//
// Each node has one instance. Performs no I/O. Loop thread only.
class MemberTable {
 public:
  // HasLeft knows at least so many of the last groups that this node has left.
  static constexpr size_t kLeftGroupsMin = 65536;

  explicit MemberTable(NodeId self) : self_(self) {}
  MemberTable(const MemberTable&) = delete;
  MemberTable& operator=(const MemberTable&) = delete;

  // Replaces the members of `group`. Returns true if its voters have changed.
  // REQUIRES: `members` is sorted by node, and contains no node twice.
  bool Set(GroupId group, absl::Span<const GroupMember> members);

  bool empty() const { return groups_.empty(); }
  // Returns the voters of `group` in ascending order, or none if it has a joint configuration, in
  // which no single majority decides. Valid until the next call of Set.
  absl::Span<const NodeId> VotersOf(GroupId group) const;
  // Returns true if this node is among VotersOf(group).
  bool Votes(GroupId group) const;
  // Returns true if the members of `group` were replaced by an empty list.
  bool HasLeft(GroupId group) const {
    return left_.contains(group) || left_earlier_.contains(group);
  }
  // Returns whether `node` is a member of `group`, or nothing if its members were never set.
  std::optional<bool> Contains(GroupId group, NodeId node) const;
  // Returns true if `node` votes in `group`, and the other voters that are ready are no majority.
  // This node is always ready.
  bool QuorumNeeds(GroupId group, NodeId node, absl::FunctionRef<bool(NodeId)> is_ready) const;
  // Returns true if `node` and this node are members of one group, and one of them votes in it.
  bool NeedsStream(NodeId node) const;

  // Returns the name of `node`, or "" if it has none.
  std::string NameOf(NodeId node) const;
  std::string NameOrId(NodeId node) const;
  const std::string& own_name() const { return own_name_; }

  // Records that `node` has asked for votes in `group`, if it is a member.
  void OnVoteRequest(GroupId group, NodeId node, int64_t now_ns);

  // Sets the members, the replicas and the voter sets of `status`.
  void Describe(TransportStatus* status) const;
  // Returns up to `count` groups from `first` on, with their members and requests for votes.
  std::vector<GroupState> DescribeGroups(GroupId first, size_t count, int64_t now_ns) const;

 private:
  struct List {
    bool operator<(const List& other) const {
      return std::tie(voters, others, outgoing) <
             std::tie(other.voters, other.others, other.outgoing);
    }

    std::vector<NodeId> voters;
    std::vector<NodeId> others;
    std::vector<NodeId> outgoing;  // These nodes are also in one of the lists above.
  };
  using Lists = std::map<List, int64_t>;  // The value is the number of groups.
  struct Group {
    const List& list() const { return counted->first; }

    Lists::iterator counted;
    uint32_t generation = 0;
  };
  // Counts the lists that contain a node.
  struct Membership {
    int64_t lists = 0;
    int64_t as_voter = 0;
    int64_t with_stream = 0;
    std::string name;
  };

  // Adds `step`, which is 1 or -1, to the counts of the nodes in `list`.
  void Count(const List& list, int64_t step);
  // Forgets the requests of the nodes that are no members of `group`.
  void ForgetRequests(GroupId group);

  const NodeId self_;
  Lists lists_;
  absl::btree_map<GroupId, Group> groups_;
  uint32_t generations_ = 0;
  absl::btree_map<std::pair<GroupId, NodeId>, int64_t> asked_ns_;  // The last requests for votes.
  std::map<NodeId, Membership> nodes_;
  std::string own_name_;
  // The first set replaces the second one when it has kLeftGroupsMin groups.
  absl::btree_set<GroupId> left_;
  absl::btree_set<GroupId> left_earlier_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_STREAM_MEMBER_TABLE_H_
