#ifndef HAWSER_TOOLS_HAWSERCTL_PATH_REPORT_H_
#define HAWSER_TOOLS_HAWSERCTL_PATH_REPORT_H_

// Explains the state and the speed of the path between two nodes. No I/O.

#include <cstddef>
#include <string>

#include "admin/admin.pb.h"

namespace hawser::ctl {

// Sets the increase of each counter in `after` since `before`.
void SetIncreases(const admin::Diagnosis& before, admin::Diagnosis* after);

// Adds the findings that follow from report->nodes(), which contains one or two nodes. `refusal` is
// why the admin server of the second node has refused, or empty.
void AddFindings(admin::PathReport* report, const std::string& refusal = "");

// Returns a table with a column for each direction, and the findings. `columns` is the width of the
// terminal, or 0.
std::string PathText(const admin::PathReport& report, size_t columns = 0);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_PATH_REPORT_H_
