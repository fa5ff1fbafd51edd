#ifndef HAWSER_ADMIN_DIAGNOSIS_REPLICATION_LAG_H_
#define HAWSER_ADMIN_DIAGNOSIS_REPLICATION_LAG_H_

// ReplicationLag finds how far the log of each follower is behind.

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "admin/admin.pb.h"
#include "transport/status.h"

namespace hawser::admin {

// Returns true if the node sends a snapshot to `peer`.
bool GetsSnapshot(const TransportStatus& status, NodeId peer);

// Compares the logs of this node and its peers in the busiest Raft groups that this node leads, and
// adds what the transport has found in the others.
//
// The end of the log is the last entry that this node has sent to any follower. The end of a
// follower's log is the last entry that the follower has confirmed in this term, also after its
// connection was lost. Without a confirmation, only a lower limit of the distance is known.
// Each StatusPoller has one instance. Performs no I/O and reads no clock.
class ReplicationLag {
 public:
  // Must be called with each status of the node, in order. `now_ms` is a monotonic time.
  void Update(const TransportStatus& status, int64_t now_ms);
  // Fills in how far `peer`, which must be part of the last status, is behind, or that this is
  // unknown.
  void Fill(const PeerStatus& peer, Behind* behind) const;
  // Fills in whether this node leads, and the leaders of the busiest groups.
  void FillLeaders(Node* node) const;
  // Returns true if this node leads at least one group.
  bool leads() const;
  // Returns a sentence about what Fill does not cover, or "".
  std::string Note() const;

 private:
  // A time at which the log was found to end with `index`.
  struct End {
    uint64_t index = 0;
    int64_t time_ms = 0;
    uint64_t bytes = 0;  // The estimated size of all entries after the first End.
  };
  // The appends that a peer has received.
  struct Sent {
    uint64_t entries = 0;
    uint64_t bytes = 0;
  };
  // The end of a follower's log.
  struct Position {
    uint64_t index = 0;
    bool confirmed = false;                   // If false, the follower may have fewer entries.
    std::optional<int64_t> advanced_ms = {};  // When it has last confirmed more.
  };
  // The log of a group.
  struct Log {
    uint32_t restarts = 0;  // GroupStatus::restarts at the last Update.
    uint64_t term = 0;      // The highest term in any message.
    bool leads = false;
    // The sender of the append with the highest term, and that term. 0 without appends.
    NodeId leader = 0;
    uint64_t leader_term = 0;
    std::deque<End> ends;  // In ascending order. Empty until this node leads.
    // The last entry of each follower. While this node does not lead, contains only peers that are
    // not connected, with the last entry that this node had when they were lost.
    absl::flat_hash_map<NodeId, Position> followers;

    uint64_t last() const { return ends.empty() ? 0 : ends.back().index; }
  };

  static void UpdateLeader(const TransportStatus& status, GroupId group, Log* log);
  void UpdateLog(const TransportStatus& status, GroupId group, Log* log) const;
  // `newest` has the highest values of all peers.
  void UpdatePosition(const PeerStatus& peer, const LogStatus& newest, Log* log) const;
  // Returns true if messages do not show what the connected follower `peer` has of `log`. `seen` is
  // what its connection knows about this log, or nullptr.
  static bool UsesNoMessages(const PeerStatus& peer, const LogStatus* seen, const Log& log);
  void AddEnd(uint64_t index, Log* log) const;
  // Measures the average size of the entries that were sent since the last call.
  void UpdateEntryBytes(const TransportStatus& status);
  // Returns the estimated size of the entries after `index`. `next` is the first End after `index`.
  uint64_t BytesAfter(uint64_t index, const std::deque<End>::const_iterator& next,
                      const Log& log) const;

  int64_t now_ms_ = 0;
  uint64_t entry_bytes_ = 0;   // The average size of the entries that are being sent.
  bool leads_others_ = false;  // True if this node leads a group that is not among the busiest.
  bool has_appends_ = false;   // True if any append has travelled as MsgApp.
  bool incomplete_ = false;    // See OtherLogs.
  absl::flat_hash_set<NodeId> getting_snapshots_;
  absl::flat_hash_map<NodeId, Sent> sent_;
  absl::flat_hash_map<GroupId, Log> logs_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_REPLICATION_LAG_H_
