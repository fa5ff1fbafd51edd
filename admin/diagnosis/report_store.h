#ifndef HAWSER_ADMIN_DIAGNOSIS_REPORT_STORE_H_
#define HAWSER_ADMIN_DIAGNOSIS_REPORT_STORE_H_

// ReportStore keeps the reports of the other nodes, and chooses those that must be passed on.

#include <cstddef>
#include <cstdint>
#include <map>

#include "admin/admin.pb.h"
#include "admin/diagnosis/reports.h"

namespace hawser::admin {

// A node ignores a larger report, with all that this passes on.
inline constexpr size_t kReportBytesMax = 64 * 1024;

// Each ReportExchange has one instance. Performs no I/O and reads no clock. Not thread-safe.
class ReportStore {
 public:
  // Takes the report that a peer was asked for at `asked_ms`, and those that it has passed on.
  void Add(NodeReport report, int64_t asked_ms);
  // Returns the newest report of each node. Of one that is too old, only the addresses, the
  // version and the members are left, and only while `cluster` has that member.
  NodeReports Current(const Cluster& cluster, int64_t now_ms);

 private:
  struct Received {
    NodeReport report;
    int64_t time_ms = 0;
    int64_t until_ms = 0;
  };

  void Keep(NodeReport report, int64_t time_ms, int64_t lifetime_ms);

  std::map<uint64_t, Received> received_;
};

// Returns what the node `own` sends to its peers: its report with shorter lists, and with many
// groups also the reports that one of its peers does not ask for.
NodeReport SharedReport(uint64_t own, const NodeReports& reports);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_DIAGNOSIS_REPORT_STORE_H_
