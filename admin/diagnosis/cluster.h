#ifndef HAWSER_ADMIN_DIAGNOSIS_CLUSTER_H_
#define HAWSER_ADMIN_DIAGNOSIS_CLUSTER_H_

// Judges the state of the whole cluster.

#include <string>

#include "absl/time/time.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/reports.h"
#include "admin/diagnosis/verdict.h"

namespace hawser::admin {

// Returns the state of each member, a verdict, and all problems. `list` has the members and the
// streams of this node. If it has no members, this node and its peers take their place.
Cluster ClusterOf(const StreamList& list, const NodeReports& reports, absl::Time now);

// Returns the status text of the application of `member`, and whether it leads, or "" if neither is
// known. Leaves out a text from before the member became the leader. With many groups, returns how
// many of them it leads.
std::string RoleText(const Member& member);

// Returns true if the node of `list` leads a group, and has not lost its quorum.
bool LeadsQuorum(const StreamList& list);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_CLUSTER_H_
