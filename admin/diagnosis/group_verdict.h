#ifndef HAWSER_ADMIN_DIAGNOSIS_GROUP_VERDICT_H_
#define HAWSER_ADMIN_DIAGNOSIS_GROUP_VERDICT_H_

// Adds up what the nodes have found in their groups. No I/O.

#include <optional>

#include "admin/admin.pb.h"
#include "admin/diagnosis/reports.h"
#include "admin/diagnosis/verdict.h"

namespace hawser::admin {

// Returns true if a member of `cluster` reports more than one group.
bool HasManyGroups(const Cluster& cluster);

// Returns a Node with the members of `own`, those of their reports, and so on.
Node WithAllMembers(const Node& own, const NodeReports& reports);

// Implements Cluster.groups. `cluster` has its members.
std::optional<GroupSummary> SumOfGroups(const Cluster& cluster);

// Returns the verdict on a cluster with many groups, which has its members and its `groups`.
Verdict GroupVerdictOf(const Cluster& cluster);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_GROUP_VERDICT_H_
