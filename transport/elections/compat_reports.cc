// The methods of Elections for voters of version 0.2.1, which lack kFeatureLastingReports. Such a
// voter repeats its report, and believes that of another voter only for a short time.

#include "transport/elections/elections.h"

namespace hawser {
namespace {

constexpr int64_t kReportRepeatNs = 100 * kMs;
constexpr int64_t kReportValidNs = 250 * kMs;
constexpr int64_t kReportRepeatsEndNs = 5000 * kMs;

}  // namespace

int64_t Elections::ValidUntilNs(NodeId voter) const {
  return find_voter_(voter).repeats_reports ? now_ns() + kReportValidNs : kNever;
}

void Elections::StartRepeating(Vacancy* vacancy) const {
  vacancy->repeat_ns = now_ns() + kReportRepeatNs;
  vacancy->repeats_end_ns = now_ns() + kReportRepeatsEndNs;
}

int64_t Elections::RepeatReport(Vacancy* vacancy) {
  if (now_ns() >= vacancy->repeats_end_ns) return kNever;
  const bool is_due = now_ns() >= vacancy->repeat_ns;
  if (is_due) vacancy->repeat_ns = now_ns() + kReportRepeatNs;
  int64_t next_ns = kNever;
  for (const NodeId voter : vacancy->succession.lost().voters) {
    if (!find_voter_(voter).repeats_reports) continue;
    if (is_due) Enqueue(*vacancy, voter);
    next_ns = vacancy->repeat_ns;
  }
  return next_ns;
}

}  // namespace hawser
