#include "tools/hawserctl/cluster_text.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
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
    case admin::Problem::About::kCertificate:
      // The cluster has only the certificates of the members to which its node has a link.
      return problem.node == node && cluster.voters() > 0 &&
             std::any_of(cluster.members().begin(), cluster.members().end(), [&](const auto& each) {
               return each.node() == node && each.certificate_expires_s() == 0;
             });
    default:
      return false;
  }
}

// Returns true if the node of `list` cannot tell yet whether all its streams will reach RDMA.
bool AwaitsRdma(const admin::StreamList& list) {
  return absl::c_any_of(list.streams(), [](const admin::Stream& stream) {
    return stream.awaits_rdma() && !stream.not_member();
  });
}

std::string MemberText(const admin::Member& member, const admin::Cluster& cluster,
                       const NodeResponse& response) {
  const bool found = !response.address.empty();
  std::string text =
      absl::StrCat("node ", admin::NameOf(member),
                   found ? absl::StrCat(" (", response.address, ")") : "", ": ", member.state());
  if (member.non_voter()) text += ", no vote";
  if (member.over_stock()) text += ", over the stock transport";
  const std::string role = admin::RoleText(member, cluster);
  if (!role.empty()) absl::StrAppend(&text, ", ", role);
  if (member.behind().entries() > 0) {
    absl::StrAppend(&text, ", ", admin::Counted(member.behind().entries(), "entry"), " behind");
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
    own.set_admin_address(reports[node].admin_address());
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

// Adds the problems in `response` that `cluster`, which is the view of the node `first`, lacks.
void AddNews(uint64_t first, const NodeResponse& response, absl::Time now,
             admin::Cluster* cluster) {
  const admin::Node& node = response.list.node();
  const auto add = [&](const std::string& text) {
    cluster->add_findings(absl::StrCat("Node ", admin::NameOf(node), text));
    cluster->set_healthy(false);
  };
  for (const admin::Problem& problem : admin::FindProblems(response.list, now)) {
    // A node reports itself only for tls_optional. The rolling restarts that lead to TLS wait for a
    // healthy cluster, so that is only a warning.
    if (problem.about == admin::Problem::About::kStream && problem.node == node.node()) {
      cluster->add_findings(absl::StrCat("Node ", admin::NameOf(node), ": ", problem.text, "."));
    } else if (IsNews(node.node(), problem, *cluster)) {
      absl::string_view text = problem.text;
      const bool is_about_itself = absl::ConsumePrefix(&text, "this node ");
      add(absl::StrCat(is_about_itself ? " " : ": ", text, "."));
    }
  }
  for (const admin::Stream& stream : response.list.streams()) {
    // The cluster has the drains of the first node.
    if (node.node() == first || stream.drain().empty() || stream.not_member()) continue;
    add(absl::StrCat(" has drained its stream to node ", admin::NameOf(stream),
                     "; \"hawserctl --address=", response.address, " resume ",
                     admin::ArgumentFor(stream), "\" ends this."));
  }
}

// Adds one finding for each pair of nodes of which at least one has fallen back.
void AddFallbacks(const Responses& responses, admin::Cluster* cluster) {
  std::map<std::pair<uint64_t, uint64_t>, std::string> findings;
  for (const auto& [node, response] : responses) {
    for (const admin::Stream& stream : response.list.streams()) {
      if (!stream.fallen_back() || stream.not_member()) continue;
      const std::string own = admin::NameOf(response.list.node());
      const std::string peer = admin::NameOf(stream);
      const bool is_lower = node < stream.node();
      // The node with the lower id comes first.
      findings.emplace(
          std::pair(std::min(node, stream.node()), std::max(node, stream.node())),
          absl::StrCat(
              "Nodes ", is_lower ? own : peer, " and ", is_lower ? peer : own,
              " use gRPC instead of RDMA; ",
              admin::IsCauseReported(stream) ? "" : absl::StrCat("node ", own, " reports: "),
              stream.rdma_text(), "."));
    }
  }
  for (const auto& [pair, finding] : findings) cluster->add_findings(finding);
  if (!findings.empty()) cluster->set_healthy(false);
}

}  // namespace

admin::Cluster JudgeCluster(uint64_t first, Responses responses, absl::Time now) {
  const uint64_t source = NodeWithMembers(first, responses);
  if (source == 0) {
    first = NodeWithAllPeers(first, responses);
  } else {
    ShareMembers(source, &responses);
    if (responses.count(first) == 0) first = source;
  }
  const admin::StreamList& list = responses.at(first).list;
  admin::Cluster cluster = admin::ClusterOf(list, ReportsOf(first, responses), now);
  if (source == 0) CheckForUnknownLeader(list, &cluster);
  for (auto& [node, response] : responses) {
    // What a node has concluded from old reports can be from before a change of members.
    response.list.clear_cluster();
    AddNews(first, response, now, &cluster);
  }
  AddFallbacks(responses, &cluster);
  return cluster;
}

bool IsComplete(const admin::Cluster& cluster, const Responses& responses) {
  // The reports in `cluster` do not say which transport connects two other nodes.
  for (const admin::Member& member : cluster.members()) {
    const auto response = responses.find(member.node());
    if (response == responses.end()) continue;
    if (AwaitsRdma(response->second.list)) return false;
    if (member.non_voter()) continue;
    for (const admin::ListedMember& other : response->second.list.node().members()) {
      if (other.votes() && other.stock() != admin::ListedMember::STOCK_UNUSED) return false;
    }
  }
  return admin::IsCertain(cluster) && admin::AreVotersLinked(cluster) && !Disagree(responses);
}

std::string ClusterText(const admin::Cluster& cluster, const Responses& responses) {
  std::string text = absl::StrCat(cluster.summary(), "\n");
  for (int i = 1; i < cluster.findings_size(); ++i) {
    absl::StrAppend(&text, cluster.findings(i), "\n");
  }
  std::set<uint64_t> members;
  const NodeResponse not_asked;
  for (const admin::Member& member : cluster.members()) {
    members.insert(member.node());
    const auto response = responses.find(member.node());
    text += MemberText(member, cluster, response == responses.end() ? not_asked : response->second);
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
