#include "tools/hawserctl/cluster_text.h"

#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/cluster.h"
#include "admin/health.h"
#include "base/units_text.h"

namespace hawser::ctl {
namespace {

// Returns true if `cluster` does not show `problem`, which `node` has reported.
bool IsNews(uint64_t node, const admin::Problem& problem, const admin::Cluster& cluster) {
  switch (problem.about) {
    case admin::Problem::About::kStream:
      return true;
    case admin::Problem::About::kMember:
      // A node that has lost its connections reports all others.
      return !admin::IsFound(problem, cluster) &&
             std::none_of(
                 cluster.members().begin(), cluster.members().end(),
                 [&](const auto& each) { return each.node() == node && each.state() == "down"; });
    default:
      return false;
  }
}

std::string MemberText(const admin::Member& member, const NodeResponse& response) {
  const std::string address = response.address.empty() ? "address unknown" : response.address;
  std::string text = absl::StrCat("node ", member.node(), " (", address, "): ", member.state());
  const std::string& role = member.report().application().text();
  if (!role.empty()) absl::StrAppend(&text, ", ", role);
  if (member.report().leads() && !absl::StrContains(role, "lead")) text += ", leader";
  if (member.behind().entries() > 0) {
    absl::StrAppend(&text, ", ", member.behind().entries(), " entries behind");
    if (member.behind().group() != 0) {
      absl::StrAppend(&text, " (group ", member.behind().group(), ")");
    }
  } else if (admin::HasUnknownDistance(member)) {
    absl::StrAppend(&text, ", distance unknown");
  }
  if (member.delay().response_us() > 0) {
    absl::StrAppend(&text, ", responds to appends in ", DurationText(member.delay().response_us()));
  }
  if (!response.error.empty()) {
    absl::StrAppend(&text, "; no response from its admin server: ", response.error);
  }
  return absl::StrCat(text, "\n");
}

std::set<uint64_t> MembersOf(const admin::StreamList& list) {
  std::set<uint64_t> members = {list.node().node()};
  for (const admin::Stream& stream : list.streams()) {
    if (!stream.provisional()) members.insert(stream.node());
  }
  return members;
}

// Returns the node whose peers count as the members. With some Rafts, a follower has only the peers
// to which it has sent a request.
uint64_t NodeThatKnowsMembers(uint64_t first, const Responses& responses) {
  const admin::StreamList& list = responses.at(first).list;
  if (list.node().leads()) return first;
  for (const auto& [node, response] : responses) {
    if (response.list.node().leads() && MembersOf(response.list) != MembersOf(list)) return node;
  }
  return first;
}

// Returns a node that talks to the node of `list` without being its peer, if no member is known to
// lead. Otherwise returns 0.
uint64_t UnknownLeaderOf(const admin::StreamList& list, const admin::Cluster& cluster) {
  for (const admin::Member& member : cluster.members()) {
    if (member.report().leads()) return 0;
  }
  for (const admin::Stream& stream : list.streams()) {
    if (stream.provisional() && admin::Responds(stream)) return stream.node();
  }
  return 0;
}

}  // namespace

admin::Cluster JudgeCluster(uint64_t first, const Responses& responses, absl::Time now) {
  first = NodeThatKnowsMembers(first, responses);
  const admin::StreamList& list = responses.at(first).list;
  admin::NodeReports reports;
  for (const admin::Member& member : list.cluster().members()) {
    if (member.has_report()) reports[member.node()] = member.report();
  }
  for (const auto& [node, response] : responses) {
    if (!response.error.empty()) continue;
    const admin::NodeReport own = admin::ReportOf(response.list);
    // Nodes of earlier versions send no reports to their peers.
    admin::NodeReport& report = reports.emplace(node, own).first->second;
    // A report is some seconds old, so it can be from before an election.
    report.set_leads(own.leads());
    *report.mutable_followers() = own.followers();
  }
  admin::Cluster cluster = admin::ClusterOf(list, reports, now);
  const auto add = [&cluster](const std::string& text) {
    cluster.add_findings(text);
    cluster.set_healthy(false);
  };
  if (const uint64_t leader = UnknownLeaderOf(list, cluster); leader != 0) {
    // A verdict that counts only the known members would be false.
    *cluster.mutable_findings(0) =
        absl::StrCat("Node ", first, " does not know all members. Add the admin server of node ",
                     leader, ", which may lead, to --address.");
    cluster.set_healthy(false);
  }
  for (const auto& [node, response] : responses) {
    for (const admin::Problem& problem : admin::FindProblems(response.list, now)) {
      if (IsNews(node, problem, cluster)) add(absl::StrCat("Node ", node, ": ", problem.text, "."));
    }
    for (const admin::Stream& stream : response.list.streams()) {
      // The cluster has the drains of the first node.
      if (node == first || stream.drain().empty()) continue;
      add(absl::StrCat("Node ", node, " has drained its stream to node ", stream.node(),
                       "; \"hawserctl --address=", response.address, " resume ", stream.node(),
                       "\" ends this."));
    }
  }
  return cluster;
}

std::string ClusterText(const admin::Cluster& cluster, const Responses& responses) {
  std::string text;
  for (const std::string& finding : cluster.findings()) absl::StrAppend(&text, finding, "\n");
  for (const admin::Member& member : cluster.members()) {
    const auto response = responses.find(member.node());
    if (response != responses.end()) absl::StrAppend(&text, MemberText(member, response->second));
  }
  if (cluster.members_size() == 1) {
    text += "This node has no peers. If it should have some, add their servers to --address.\n";
  }
  return text;
}

}  // namespace hawser::ctl
