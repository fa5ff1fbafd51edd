#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_VIEW_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_VIEW_H_

// Joins what several nodes see of one group. No I/O.

#include <cstdint>
#include <vector>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns one view of `group`. Its members and positions are those of the leader, or else of the
// node with the highest term. Each node adds its thread, and whether it has a replica at all.
// `cluster` adds the conditions that it lists for the group.
GroupView JoinViews(uint64_t group, const std::vector<GroupView>& views, const Cluster& cluster);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_VIEW_H_
