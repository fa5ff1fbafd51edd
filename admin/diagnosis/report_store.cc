#include "admin/diagnosis/report_store.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/remote_text.h"

namespace hawser::admin {
namespace {

constexpr int64_t kReportLifetimeMs = 7000;
// Each node on the way adds up to 3 s to the age of a report.
constexpr int64_t kPassedOnLifetimeMs = 15000;
constexpr int kSharedGroupsMax = 20;
// Covers the tag and the length of a report that is passed on.
constexpr size_t kFieldBytes = 8;

NodeReport IdentityOf(const NodeReport& report) {
  NodeReport identity;
  identity.set_node(report.node());
  identity.set_admin_address(report.admin_address());
  identity.set_http_address(report.http_address());
  identity.set_uses_tls(report.uses_tls());
  identity.set_version(report.version());
  *identity.mutable_members() = report.members();
  return identity;
}

NodeReport WithShortLists(NodeReport report, int groups_max) {
  if (report.has_groups()) CutLists(groups_max, report.mutable_groups());
  return report;
}

// Returns true if a peer of `own` does not ask `node` for its report.
bool IsMissedByPeer(const NodeReport& own, uint64_t node, const NodeReports& reports) {
  return absl::c_any_of(own.connected(), [&](uint64_t peer) {
    const auto found = reports.find(peer);
    if (peer == node || found == reports.end() || found->second.replicas() == 0) return false;
    const auto is_it = [node](const ListedMember& member) { return member.node() == node; };
    return !absl::c_linear_search(found->second.connected(), node) ||
           absl::c_none_of(found->second.members(), is_it);
  });
}

}  // namespace

void ReportStore::Add(NodeReport report, int64_t asked_ms) {
  // A peer's texts must be safe for logs, terminals, links and printed commands.
  CleanTexts(&report);
  for (NodeReport& passed : *report.mutable_passed_on()) {
    const int64_t age_ms = std::clamp<int64_t>(passed.age_ms(), 0, kPassedOnLifetimeMs);
    Keep(std::move(passed), asked_ms - kSharedMs - age_ms, kPassedOnLifetimeMs);
  }
  Keep(std::move(report), asked_ms, kReportLifetimeMs);
}

void ReportStore::Keep(NodeReport report, int64_t time_ms, int64_t lifetime_ms) {
  const auto [entry, is_new] = received_.try_emplace(report.node());
  if (!is_new && entry->second.time_ms > time_ms) return;
  report.clear_passed_on();
  if (!IsHostPort(report.admin_address())) report.clear_admin_address();
  if (!IsHostPort(report.http_address())) report.clear_http_address();
  entry->second = {std::move(report), time_ms, time_ms + lifetime_ms};
}

NodeReports ReportStore::Current(const Cluster& cluster, int64_t now_ms) {
  NodeReports reports;
  for (auto at = received_.begin(); at != received_.end();) {
    auto& [node, received] = *at;
    if (now_ms > received.until_ms) {
      if (FindMember(cluster, node) == nullptr) {
        at = received_.erase(at);
        continue;
      }
      received.report = IdentityOf(received.report);
    }
    reports.emplace(node, received.report)
        .first->second.set_age_ms(std::max<int64_t>(now_ms - received.time_ms, 1));
    ++at;
  }
  return reports;
}

NodeReport SharedReport(uint64_t own, const NodeReports& reports) {
  NodeReport shared = WithShortLists(reports.at(own), kSharedGroupsMax);
  if (shared.ByteSizeLong() > kReportBytesMax / 2) shared = WithShortLists(shared, 1);
  size_t bytes = shared.ByteSizeLong();
  const auto has_many = [](const auto& entry) { return entry.second.replicas() > 1; };
  if (absl::c_none_of(reports, has_many)) return shared;
  for (const auto& [node, report] : reports) {
    if (node == own || report.replicas() == 0 || !IsMissedByPeer(shared, node, reports)) continue;
    NodeReport passed = WithShortLists(report, kNamedGroupsMax);
    passed.clear_leaders();
    passed.clear_followers();
    const size_t more = passed.ByteSizeLong() + kFieldBytes;
    if (bytes + more > kReportBytesMax) continue;
    bytes += more;
    *shared.add_passed_on() = std::move(passed);
  }
  return shared;
}

}  // namespace hawser::admin
