#include "tools/hawserctl/cluster_text.h"

#include <map>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/advice.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/verdict.h"
#include "admin/diagnosis/wording.h"
#include "admin/server/stream_proto.h"
#include "base/units_text.h"
#include "tools/hawserctl/peers_as_members.h"

namespace hawser::ctl {
namespace {

// Returns true if the node of `list` cannot tell yet whether all its streams will reach RDMA.
bool AwaitsRdma(const admin::StreamList& list) {
  return absl::c_any_of(list.streams(), [](const admin::Stream& stream) {
    return stream.awaits_rdma() && !stream.not_member();
  });
}

bool HasNewStream(const admin::StreamList& list, int64_t age_ms_max) {
  return absl::c_any_of(list.streams(), [&](const admin::Stream& stream) {
    return !stream.not_member() && stream.state_age_ms() <= age_ms_max;
  });
}

// Returns true if the node of `list` has many groups, which were not all judged since a member has
// connected, or waits for the first response of a voter.
bool AwaitsGroups(const admin::StreamList& list, const admin::Cluster& cluster) {
  const admin::Node& node = list.node();
  // A leader that judges no groups reports a follower only when that has been behind for a while.
  const bool has_old_leader = absl::c_any_of(cluster.members(), [&](const admin::Member& member) {
    const admin::NodeReport& report = member.report();
    return report.leads() && !report.has_groups() &&
           (node.replicas() > 1 || report.leaders_size() > 1 || report.leads_other_groups());
  });
  if (has_old_leader && HasNewStream(list, 2 * admin::kBehindMs)) return true;
  if (node.replicas() <= 1) return false;
  return !node.has_group_summary() || node.group_summary().unconfirmed() > 0 ||
         HasNewStream(list, node.group_summary().age_ms());
}

std::string MemberText(const admin::Member& member, const NodeResponse& response,
                       const admin::Cluster& cluster) {
  const bool found = !response.address.empty();
  std::string text =
      absl::StrCat("node ", admin::NameOf(member),
                   found ? absl::StrCat(" (", response.address, ")") : "", ": ", member.state());
  if (member.non_voter()) text += ", no vote";
  if (member.over_stock()) text += ", over the stock transport";
  const std::string role = admin::RoleText(member);
  if (!role.empty()) absl::StrAppend(&text, ", ", role);
  if (member.behind().entries() > 0) {
    absl::StrAppend(&text, ", ", admin::EntriesText(member.behind()), " behind");
    if (member.behind().group() != 0) {
      absl::StrAppend(&text, " (group ", member.behind().group(), ")");
    }
  } else if (admin::HasUnknownDistance(member)) {
    absl::StrAppend(&text, ", lag unknown");
  }
  if (member.delay().response_us() > 0) {
    absl::StrAppend(&text, ", responds to appends in ", DurationText(member.delay().response_us()));
  }
  const std::string slow = admin::SlowNote(member.delay());
  if (!slow.empty()) absl::StrAppend(&text, " (", slow, ")");
  if (admin::HasEmulatedRdma(response.list)) text += ", with emulated RDMA";
  if (AwaitsRdma(response.list)) text += ", waiting for RDMA";
  if (AwaitsGroups(response.list, cluster)) text += ", still checking its groups";
  if (!member.report().version().empty()) {
    absl::StrAppend(&text, ", version ", member.report().version());
  }
  if (found && !response.error.empty()) {
    absl::StrAppend(&text, "; no response from its admin server: ", response.error);
  } else if (!response.error.empty() && member.state() != admin::kMemberDown &&
             !member.over_stock()) {
    text += "; its admin server was not found";
  }
  return absl::StrCat(text, "\n");
}

// Returns the node whose list of members counts, or 0 if no node has one.
uint64_t NodeWithMembers(uint64_t first, const Responses& responses) {
  if (admin::KnowsMembers(responses.at(first).list.node())) return first;
  uint64_t found = 0;
  for (const auto& [node, response] : responses) {
    const admin::Node& each = response.list.node();
    if (admin::KnowsMembers(each) && (found == 0 || each.leads())) found = node;
  }
  return found;
}

// Gives the members of the node `source` to the members that have none. Removes the responses of
// other nodes.
void ShareMembers(uint64_t source, Responses* responses) {
  const admin::Node& listed = responses->at(source).list.node();
  for (auto entry = responses->begin(); entry != responses->end();) {
    if (entry->first != source && admin::FindListed(listed, entry->first) == nullptr) {
      entry = responses->erase(entry);
      continue;
    }
    NodeResponse& response = (entry++)->second;
    if (!response.error.empty() || admin::KnowsMembers(response.list.node())) continue;
    *response.list.mutable_node()->mutable_members() = listed.members();
    for (admin::ListedMember& member : *response.list.mutable_node()->mutable_members()) {
      member.clear_stock();  // Only `source` has this contact.
    }
    *response.list.mutable_node()->mutable_voter_sets() = listed.voter_sets();
    admin::ApplyMembers(&response.list);
  }
}

// Returns a report of each node. Those that the nodes have exchanged are some seconds old, so they
// count only for nodes that have not responded. The copies of the node `first` take precedence.
admin::NodeReports ReportsOf(uint64_t first, const Responses& responses) {
  admin::NodeReports reports;
  const auto add_copies = [&reports](const NodeResponse& response) {
    for (const admin::Member& member : response.list.cluster().members()) {
      if (member.has_report()) reports.try_emplace(member.node(), member.report());
    }
  };
  add_copies(responses.at(first));
  for (const auto& [node, response] : responses) add_copies(response);
  for (const auto& [node, response] : responses) {
    if (!response.error.empty()) continue;
    admin::NodeReport own = admin::ReportOf(response.list);
    own.set_admin_address(response.address);
    own.set_http_address(reports[node].http_address());
    own.set_uses_tls(reports[node].uses_tls());
    reports[node] = std::move(own);
  }
  return reports;
}

// Returns true if the responses disagree about the process of a node, or about whether a stream is
// up. A server's status is a moment old, so it can be from before a restart of another node.
bool Disagree(const Responses& responses) {
  std::map<uint64_t, std::set<uint64_t>> processes;
  for (const auto& [node, response] : responses) {
    if (response.error.empty()) processes[node].insert(response.list.node().incarnation());
    for (const admin::Stream& stream : response.list.streams()) {
      if (stream.state() != "up" || stream.not_member()) continue;
      processes[stream.node()].insert(stream.incarnation());
      const auto peer = responses.find(stream.node());
      if (peer == responses.end() || !peer->second.error.empty()) continue;
      const admin::Stream* const back = admin::StreamTo(peer->second.list, node);
      if (back == nullptr || back->state() != "up") return true;
    }
  }
  return absl::c_any_of(processes, [](const auto& entry) { return entry.second.size() > 1; });
}

}  // namespace

admin::Cluster JudgeCluster(uint64_t first, Responses responses, absl::Time now) {
  const uint64_t source = NodeWithMembers(first, responses);
  if (source == 0) {
    first = NodeWithAllPeers(first, responses);
  } else {
    const auto has_many = [](const auto& entry) { return entry.second.list.node().replicas() > 1; };
    // With many groups, the members are those of all nodes.
    if (absl::c_none_of(responses, has_many)) ShareMembers(source, &responses);
    if (responses.count(first) == 0 || !admin::KnowsMembers(responses.at(first).list.node())) {
      first = source;
    }
  }
  const admin::StreamList& list = responses.at(first).list;
  admin::Cluster cluster = admin::ClusterOf(list, ReportsOf(first, responses), now);
  if (source == 0) CheckForUnknownLeader(list, &cluster);
  return cluster;
}

bool IsComplete(const admin::Cluster& cluster, const Responses& responses) {
  // The reports in `cluster` do not say which transport connects two other nodes.
  for (const admin::Member& member : cluster.members()) {
    const auto response = responses.find(member.node());
    if (response == responses.end()) continue;
    const admin::StreamList& list = response->second.list;
    if (AwaitsRdma(list) || AwaitsGroups(list, cluster)) return false;
    if (member.non_voter()) continue;
    for (const admin::ListedMember& other : list.node().members()) {
      if (other.votes() && other.stock() != admin::ListedMember::STOCK_UNUSED) return false;
    }
  }
  return admin::IsCertain(cluster) && admin::AreVotersLinked(cluster) && !Disagree(responses);
}

std::string ClusterText(const admin::Cluster& cluster, const Responses& responses) {
  std::string text = absl::StrCat(cluster.summary(), "\n");
  for (int i = 1; i < cluster.findings_size(); ++i) {
    absl::StrAppend(&text, cluster.findings(i), "\n");
    if (i > cluster.problems_size() || admin::SharesAdviceWithNext(cluster, i - 1)) continue;
    const admin::Problem& problem = cluster.problems(i - 1);
    absl::StrAppend(&text, "    ", problem.advice(), " Runbook: ", problem.runbook(), ".\n");
  }
  std::set<uint64_t> members;
  const NodeResponse not_asked;
  for (const admin::Member& member : cluster.members()) {
    members.insert(member.node());
    const auto response = responses.find(member.node());
    text += MemberText(member, response == responses.end() ? not_asked : response->second, cluster);
  }
  if (cluster.voters() == 0) return text;
  for (const auto& [node, response] : responses) {
    if (!response.error.empty() || members.count(node) > 0) continue;
    absl::StrAppend(&text, "node ", admin::NameOf(response.list.node()), " (", response.address,
                    "): not a member\n");
  }
  return text;
}

}  // namespace hawser::ctl
