#ifndef HAWSER_ADMIN_DIAGNOSIS_SURROUNDINGS_H_
#define HAWSER_ADMIN_DIAGNOSIS_SURROUNDINGS_H_

// Surroundings has what a node knows about the other nodes while it judges its groups.

#include <cstdint>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "admin/admin.pb.h"
#include "transport/types.h"

namespace hawser::admin {

// An index of one StreamList. Performs no I/O.
class Surroundings {
 public:
  struct Other {
    std::string name;
    bool is_absent = false;  // No member reaches the node.
    bool responds = false;   // The stream to it works.
    bool judges = true;      // The node runs, and judges its groups.
    bool confirms = false;   // Its Raft responds to appends with MsgAppResp.
    // True if it gets a snapshot as calls, whose group is not known.
    bool gets_installation = false;
    uint64_t incarnation = 0;  // Identifies its process.
    uint64_t epochs = 0;       // Changes whenever the stream forgets the positions in its groups.
  };

  Surroundings() = default;
  // `cluster` can be somewhat older than the streams in `list`.
  Surroundings(const StreamList& list, const Cluster& cluster);

  NodeId self() const { return self_; }
  // Returns true if Raft's messages can also take a stock transport, where Hawser misses them.
  bool uses_stock() const { return uses_stock_; }
  // Also describes this node.
  const Other& Of(NodeId node) const;
  std::string NameOf(NodeId node) const;
  // Returns true if all other members have sent their views of `group`, and none of them leads it.
  bool NobodyLeads(GroupId group) const;
  // Returns the highest term in which another member's view says that it leads `group`, or 0.
  uint64_t TermLedElsewhere(GroupId group) const;
  // Returns the snapshot of `group` that this node sends to `node`, or nullptr.
  const Transfer* SnapshotTo(NodeId node, GroupId group) const;

 private:
  // What the other members see of one group.
  struct Views {
    int count = 0;
    uint64_t led_term = 0;
  };

  void AddViews(const Member& member);

  NodeId self_ = 0;
  bool uses_stock_ = false;
  absl::flat_hash_map<NodeId, Other> nodes_;
  Other unknown_;
  int others_ = 0;  // The other members that are not down.
  absl::flat_hash_map<GroupId, Views> views_;
  absl::flat_hash_map<std::pair<NodeId, GroupId>, Transfer> snapshots_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_SURROUNDINGS_H_
