#include "admin/diagnosis/findings.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/diagnosis/advice.h"
#include "admin/diagnosis/group_verdict.h"
#include "admin/diagnosis/group_wording.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/remote_text.h"
#include "admin/diagnosis/verdict.h"

namespace hawser::admin {
namespace {

// Two nodes, of which the first has the lower id.
using Pair = std::pair<uint64_t, uint64_t>;

// Returns the cause of a fallback without the node that has found it, unless the cause is about
// that node.
std::string WithoutFinder(const std::string& cause) {
  constexpr absl::string_view kReports = " reports: ";
  const size_t end = absl::string_view(cause).find(kReports);
  if (end == std::string::npos || absl::StrContains(cause, "this ")) return cause;
  return cause.substr(end + kReports.size());
}

// Collects the findings of one Cluster.
class FindingList {
 public:
  FindingList(const StreamList& list, const NodeReports& reports, Cluster* cluster)
      : list_(list), reports_(reports), cluster_(*cluster) {}

  void AddAll(absl::Time now) {
    cluster_.set_healthy(cluster_.working() >= cluster_.needed());
    AddAlarms();
    for (const Member& member : cluster_.members()) AddOfMember(member);
    AddGroups();
    AddCertificate(now);
    for (const auto& [node, report] : reports_) {
      for (const Problem& problem : report.problems()) AddReported(report, problem);
    }
    AddFallbacks();
    for (std::string& note : notes_) cluster_.add_findings(std::move(note));
  }

 private:
  // `text` has no period.
  void Add(ProblemKind kind, uint64_t node, const std::string& text) {
    // A thread that hangs delays responses as a disk does.
    if (kind == PROBLEM_SLOW_DISK && HasLateThread(cluster_, node)) return;
    Add(MakeProblem(kind, node, text));
  }
  void Add(Problem problem) {
    problem.mutable_text()->push_back('.');
    if (problem.kind() == PROBLEM_NONE) return notes_.push_back(problem.text());
    Advise(cluster_, &problem);
    cluster_.add_findings(problem.text());
    if (problem.kind() != PROBLEM_PLAIN_TEXT) cluster_.set_healthy(false);
    *cluster_.add_problems() = std::move(problem);
  }

  // The verdict and the members of a single group already show who is absent or behind.
  void AddGroups() {
    const bool has_many = HasManyGroups(cluster_);
    for (const GroupList& list : cluster_.groups().lists()) {
      const GroupCondition condition = list.condition();
      if (!has_many && condition == GROUP_NO_LEADER) {
        cluster_.set_summary(absl::StrCat("There is no leader. ", cluster_.summary()));
      }
      if (has_many || condition == GROUP_NO_LEADER || condition == GROUP_LATE_THREAD ||
          condition == GROUP_ORPHAN) {
        Add(ProblemOf(list, cluster_));
      }
    }
  }

  // Adds one problem for all pairs of nodes whose fallbacks have the same cause.
  void AddFallbacks() {
    std::map<std::string, std::vector<Pair>> by_cause;
    for (const auto& [nodes, cause] : fallbacks_) by_cause[WithoutFinder(cause)].push_back(nodes);
    for (const auto& [cause, pairs] : by_cause) {
      const auto append = [this](std::string* out, const Pair& nodes) {
        absl::StrAppend(out, NameIn(list_, nodes.first), " and ", NameIn(list_, nodes.second));
      };
      Add(PROBLEM_RDMA_LOST, pairs[0].first,
          absl::StrCat("Nodes ", absl::StrJoin(pairs, ", ", append), " use gRPC instead of RDMA; ",
                       fallbacks_[pairs[0]]));
    }
  }

  // Several members can report the same alarm.
  void AddAlarms() {
    std::map<std::string, uint64_t> alarms;
    for (const Member& member : cluster_.members()) {
      if (!member.report().alarm().empty()) alarms.emplace(member.report().alarm(), member.node());
    }
    // This node need not be a member.
    if (!list_.node().alarm().empty()) alarms.emplace(list_.node().alarm(), list_.node().node());
    if (alarms.empty()) return;
    cluster_.set_summary(absl::StrCat("An alarm is active. ", cluster_.summary()));
    for (const auto& [alarm, node] : alarms) Add(PROBLEM_ALARM, node, "Alarm: " + alarm);
  }

  void AddOfMember(const Member& member) {
    const std::string name = absl::StrCat("Node ", NameOf(member), " ");
    if (!member.problem().empty()) {
      Add(member.problem_kind(), member.node(), name + member.problem());
    } else if (member.state() == kMemberUnknown && !member.non_voter()) {
      Add(PROBLEM_UNKNOWN_VOTER, member.node(), name + "is a voter about which no member reports");
    }
    // The stock transport is no problem, because a migration needs it.
    const Stream* const stream = StreamTo(list_, member.node());
    if (!member.over_stock() || stream == nullptr || DownText(*stream).empty()) return;
    notes_.push_back(
        absl::StrCat(name, "uses the stock transport: its stream ", DownText(*stream), "."));
  }

  // Adds which certificate expires first.
  void AddCertificate(absl::Time now) {
    // The end of a certificate, and its node.
    std::set<std::pair<int64_t, uint64_t>> ends;
    const auto add = [&](int64_t expires_s, uint64_t node) {
      if (HasExpiry(expires_s, now)) ends.emplace(expires_s, node);
    };
    add(list_.node().certificate_expires_s(), list_.node().node());
    for (const Member& member : cluster_.members()) {
      add(member.certificate_expires_s(), member.node());
    }
    if (ends.empty()) return;
    const auto [expires_s, node] = *ends.begin();
    const std::string text = absl::StrCat("The certificate of node ", NameIn(list_, node), " ",
                                          ExpiryText(expires_s, now), ", before all others");
    if (!ExpiresSoon(expires_s, now)) return notes_.push_back(text + ".");
    Add(PROBLEM_CERTIFICATE, node, text + ", and less than a week is left");
  }

  void AddReported(const NodeReport& report, const Problem& problem) {
    const Member* const reporter = FindMember(cluster_, report.node());
    const bool is_down = reporter != nullptr && reporter->state() == kMemberDown;
    // The last report of a node says nothing about the present.
    if (is_down && report.age_ms() > 0) return;
    if (problem.kind() == PROBLEM_RDMA_LOST) return AddFallback(report, problem);
    if (problem.kind() == PROBLEM_DRAINED) return AddDrain(report, problem.node());
    // A node that has lost its connections reports all others.
    if (IsAboutProgress(problem.kind()) && (is_down || !IsNews(report, problem))) return;
    Add(problem.kind(), problem.node(),
        absl::StrCat("Node ", NameIn(list_, report.node()), ": ", problem.text()));
  }

  // Returns true if the states of the members lack `problem`, and do not contradict it.
  bool IsNews(const NodeReport& report, const Problem& problem) const {
    const Member* const member = FindMember(cluster_, problem.node());
    if (member != nullptr && !member->problem().empty()) return false;
    if (report.age_ms() == 0 ||
        (problem.kind() != PROBLEM_DOWN && problem.kind() != PROBLEM_SILENT)) {
      return true;
    }
    // The node can have returned after the report.
    if (problem.node() == list_.node().node()) return false;
    const Stream* const stream = StreamTo(list_, problem.node());
    if (stream != nullptr && stream->state_age_ms() < report.age_ms() + kReportDelayMs) {
      return false;
    }
    return member == nullptr || !absl::c_linear_search(member->report().connected(), report.node());
  }

  // Both nodes of a pair can report its fallback.
  void AddFallback(const NodeReport& report, const Problem& problem) {
    const Stream* const own =
        problem.node() == list_.node().node() ? StreamTo(list_, report.node()) : nullptr;
    if (own != nullptr && own->link() == LINK_RDMA && report.age_ms() > 0) return;
    fallbacks_.emplace(
        std::pair(std::min(report.node(), problem.node()), std::max(report.node(), problem.node())),
        problem.text());
  }

  void AddDrain(const NodeReport& report, uint64_t peer) {
    const Member* const member = FindMember(cluster_, peer);
    const bool is_listed = member != nullptr && member->problem_kind() == PROBLEM_DRAINED;
    if (report.node() == list_.node().node() && is_listed) return;
    const std::string& address = report.admin_address();
    // The address in a report that was passed on can be valid only on its own machine.
    const bool has_address = report.age_ms() == 0 && IsHostPort(address) &&
                             !absl::StartsWith(address, "0.0.0.0:") &&
                             !absl::StartsWith(address, "[::]:");
    Add(PROBLEM_DRAINED, report.node(),
        absl::StrCat("Node ", NameIn(list_, report.node()), " has drained its stream to node ",
                     NameIn(list_, peer), "; \"hawserctl ",
                     has_address ? absl::StrCat("--address=", address, " ") : "", "resume ",
                     ArgumentIn(list_, peer), has_address ? "\"" : "\" there", " ends this"));
  }

  const StreamList& list_;
  const NodeReports& reports_;
  Cluster& cluster_;
  std::vector<std::string> notes_;
  std::map<Pair, std::string> fallbacks_;  // The values are the causes.
};

}  // namespace

void AddFindings(const StreamList& list, const NodeReports& reports, absl::Time now,
                 Cluster* cluster) {
  FindingList(list, reports, cluster).AddAll(now);
}

}  // namespace hawser::admin
