#ifndef HAWSER_ADMIN_DIAGNOSIS_CLUSTER_H_
#define HAWSER_ADMIN_DIAGNOSIS_CLUSTER_H_

// Judges the state of the whole cluster.

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "absl/time/time.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/verdict.h"

namespace hawser::admin {

// The newest report of each node that has sent one, and that of this node.
using NodeReports = std::map<uint64_t, NodeReport>;

// Returns what the node of `list` reports to its peers, except for its addresses.
NodeReport ReportOf(const StreamList& list);

// Returns the state of each member, and a verdict. `list` has the members and the streams of this
// node. If it has no members, this node and its peers take their place.
Cluster ClusterOf(const StreamList& list, const NodeReports& reports, absl::Time now);

// Returns the status text of the application of `member`, and whether it leads, or "" if neither is
// known. Leaves out a text from before the member became the leader.
std::string RoleText(const Member& member, const Cluster& cluster);

// Returns the alarms of the members. Several members can report the same one.
std::set<std::string> AlarmsOf(const Cluster& cluster);

// Returns true if `problem` is the alarm or the state of a member, and `cluster` contains it.
bool IsFound(const Problem& problem, const Cluster& cluster);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_CLUSTER_H_
