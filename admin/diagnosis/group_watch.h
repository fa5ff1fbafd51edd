#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_WATCH_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_WATCH_H_

// GroupWatch judges the groups of a node, a part at a time.

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/group_history.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/surroundings.h"
#include "transport/internal/group_states.h"

namespace hawser::admin {

// Goes through the groups in the order of their ids, and then begins again. Keeps about 100 bytes
// for each group, and twice that for one that the node leads.
// Each GroupPoller has one instance. Performs no I/O and reads no clock.
class GroupWatch {
 public:
  void set_surroundings(Surroundings around) { around_ = std::move(around); }

  // Returns the group with which the next part must begin.
  GroupId next() const { return next_; }
  // Takes the next part. `is_last` means that no group follows it.
  void Add(const GroupStates& part, bool is_last, int64_t now_ms);

  // Returns the result of the last complete pass, or nothing before the first one.
  std::optional<GroupSummary> Summary(int64_t now_ms) const;
  // Describes `group`. `part` begins with its state, if the node has a replica of it.
  GroupView ViewOf(GroupId group, const GroupStates& part, int64_t now_ms) const;

 private:
  // The number of a thread's last Deliver, and since when work has waited for the next one.
  struct Waiting {
    uint32_t deliveries = 0;
    std::optional<int64_t> since_ms;
  };

  void UpdateThreads(const std::vector<ThreadState>& threads, int64_t now_ms);

  Surroundings around_;
  std::vector<Waiting> waiting_;  // By thread.
  std::vector<RaftThread> threads_;
  absl::btree_map<GroupId, GroupHistory> histories_;
  // The pass that is in progress.
  GroupId next_ = 0;
  int64_t began_ms_ = 0;
  GroupSummary found_;
  GroupLists lists_;
  // The last complete pass.
  int64_t summary_began_ms_ = 0;
  std::optional<GroupSummary> summary_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_WATCH_H_
