#ifndef HAWSER_ADMIN_DIAGNOSIS_FINDINGS_H_
#define HAWSER_ADMIN_DIAGNOSIS_FINDINGS_H_

// Lists the problems of a whole cluster, for the status page and for hawserctl. No I/O.

#include "absl/time/time.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/reports.h"

namespace hawser::admin {

// Adds the problems and the notes to `cluster`, and decides whether it is healthy. `cluster` has
// its members and its verdict, as the node of `list` sees them.
void AddFindings(const StreamList& list, const NodeReports& reports, absl::Time now,
                 Cluster* cluster);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_FINDINGS_H_
