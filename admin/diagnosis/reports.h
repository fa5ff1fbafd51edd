#ifndef HAWSER_ADMIN_DIAGNOSIS_REPORTS_H_
#define HAWSER_ADMIN_DIAGNOSIS_REPORTS_H_

// The reports that the nodes of a cluster exchange. No I/O.

#include <cstdint>
#include <map>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Reports are up to 3 s old when they arrive, and their node notices after 2.5 s that a peer is
// silent.
inline constexpr int64_t kReportDelayMs = 6000;

// A node renews the report that it shares within this time.
inline constexpr int64_t kSharedMs = 1000;

// The newest report of each node that has sent one, and that of this node.
using NodeReports = std::map<uint64_t, NodeReport>;

// Returns true if `report` is that of this node, or if hawserctl has just got it from its node.
inline bool IsFresh(const NodeReport& report) { return report.age_ms() == 0; }

// Returns what the node of `list` reports to its peers, except for its addresses.
NodeReport ReportOf(const StreamList& list);

// Removes what a node reports as a leader if each of its groups has a leader of a later term among
// the members of `listed`. Its report is then outdated, or the node has not heard of its successor.
void DeposeOldLeaders(const Node& listed, NodeReports* reports);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_REPORTS_H_
