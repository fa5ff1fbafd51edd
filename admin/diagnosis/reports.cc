#include "admin/diagnosis/reports.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"

namespace hawser::admin {
namespace {

constexpr size_t kReportedProblemsMax = 32;

void AddConnections(const StreamList& list, NodeReport* report) {
  for (const ListedMember& member : list.node().members()) {
    const Stream* const stream = StreamTo(list, member.node());
    if (stream != nullptr && ShowsState(list.node(), *stream)) continue;
    if (member.stock() == ListedMember::STOCK_REACHED) report->add_connected(member.node());
    if (member.stock() == ListedMember::STOCK_LOST) report->add_disconnected(member.node());
  }
  for (const Stream& stream : list.streams()) {
    if (Responds(stream)) report->add_connected(stream.node());
    if (!Responds(stream) && !stream.not_member() && ShowsState(list.node(), stream)) {
      report->add_disconnected(stream.node());
    }
  }
}

void AddLeadership(const StreamList& list, NodeReport* report) {
  report->set_leads(list.node().leads());
  report->set_leads_other_groups(list.node().leads_other_groups());
  *report->mutable_leaders() = list.node().leaders();
  if (!report->leads()) return;
  for (const Stream& stream : list.streams()) {
    Follower* const follower = report->add_followers();
    follower->set_node(stream.node());
    *follower->mutable_behind() = stream.behind();
    *follower->mutable_delay() = stream.delay();
  }
}

void AddProblems(const StreamList& list, NodeReport* report) {
  std::vector<Problem> problems = FindLocalProblems(list);
  for (const Stream& stream : list.streams()) {
    if (!Matters(stream)) continue;
    if (!stream.drain().empty()) {
      problems.push_back(MakeProblem(PROBLEM_DRAINED, stream.node(), ""));
    }
    if (!stream.fallen_back()) continue;
    const std::string finder = stream.rdma_text_is_reported()
                                   ? ""
                                   : absl::StrCat("node ", NameOf(list.node()), " reports: ");
    problems.push_back(MakeProblem(PROBLEM_RDMA_LOST, stream.node(), finder + stream.rdma_text()));
  }
  problems.resize(std::min(problems.size(), kReportedProblemsMax));
  for (Problem& problem : problems) *report->add_problems() = std::move(problem);
}

void Depose(NodeReport* report) {
  report->clear_leads();
  report->clear_followers();
  if (absl::StartsWith(report->application().text(), "leader")) {
    report->mutable_application()->mutable_text()->insert(0, "former ");
  }
  // How far its followers were behind no longer matters.
  auto& problems = *report->mutable_problems();
  const auto is_of_leader = [](const Problem& each) {
    return (each.kind() >= PROBLEM_BEHIND && each.kind() <= PROBLEM_REJECTS_APPENDS) ||
           each.kind() == PROBLEM_CATCHING_UP;
  };
  problems.erase(std::remove_if(problems.begin(), problems.end(), is_of_leader), problems.end());
}

}  // namespace

NodeReport ReportOf(const StreamList& list) {
  NodeReport report;
  report.set_node(list.node().node());
  *report.mutable_application() = list.node().application();
  report.set_alarm(list.node().alarm());
  report.set_version(list.node().version());
  report.set_certificate_expires_s(list.node().certificate_expires_s());
  *report.mutable_members() = list.node().members();
  report.set_replicas(list.node().replicas());
  if (list.node().has_group_summary()) *report.mutable_groups() = list.node().group_summary();
  AddConnections(list, &report);
  AddLeadership(list, &report);
  AddProblems(list, &report);
  return report;
}

void DeposeOldLeaders(const Node& listed, NodeReports* reports) {
  std::map<uint64_t, GroupLeader> newest;  // By group.
  for (const auto& [node, report] : *reports) {
    for (const GroupLeader& leader : report.leaders()) {
      GroupLeader& known = newest[leader.group()];
      if (leader.term() > known.term()) known = leader;
    }
  }
  for (auto& [node, report] : *reports) {
    // A sole voter sends no appends, so the last leader that anyone knows is one that has left.
    const auto has_other_leader = [&, node = node](const GroupLeader& leader) {
      const uint64_t successor = newest[leader.group()].node();
      return successor != node && FindListed(listed, successor) != nullptr;
    };
    if (report.leads_other_groups() ||
        report.replicas() > static_cast<uint64_t>(std::max(report.leaders_size(), 1)) ||
        report.leaders().empty()) {
      continue;
    }
    if (absl::c_all_of(report.leaders(), has_other_leader)) Depose(&report);
  }
}

}  // namespace hawser::admin
