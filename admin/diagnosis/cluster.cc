#include "admin/diagnosis/cluster.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/findings.h"
#include "admin/diagnosis/group_verdict.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"

namespace hawser::admin {
namespace {

constexpr char kNoMembers[] = "There is no verdict: the program has not told Hawser its members.";
constexpr char kStarting[] = "There is no verdict yet: this node has just started.";
constexpr char kBlocked[] = "There is no verdict: this node is blocked. Ask another member.";
constexpr char kNoVoters[] =
    "There is no verdict: the program has named no voters. Some of them may not use Hawser yet.";

// Returns true if `a` has lasted longer than `b`, or as long and only `a` is known.
bool IsWorse(const Behind& a, const Behind& b) {
  return a.age_ms() != b.age_ms() ? a.age_ms() > b.age_ms() : b.unknown() && !a.unknown();
}

// Returns true if `report` describes a time after this node had lost the peer of `stream`.
bool IsAfterLoss(const NodeReport& report, const Stream& stream) {
  return report.age_ms() + kReportDelayMs < std::max(stream.down_ms(), stream.silent_ms());
}

// Sets the problem of `member`, unless it has one or `text` is empty.
void SetProblem(ProblemKind kind, const std::string& text, Member* member) {
  if (text.empty() || !member->problem().empty()) return;
  member->set_problem(text);
  member->set_problem_kind(kind);
}

bool HasDrained(const Member& from, const Member& to) {
  return absl::c_any_of(from.report().problems(), [&](const Problem& problem) {
    return problem.kind() == PROBLEM_DRAINED && problem.node() == to.node();
  });
}

// Returns a Node whose members are the node of `list` and its peers, which all vote.
Node WithPeersAsMembers(const StreamList& list) {
  std::map<uint64_t, std::string> names = {{list.node().node(), list.node().name()}};
  for (const Stream& stream : list.streams()) {
    if (!stream.provisional()) names[stream.node()] = stream.name();
  }
  Node node;
  VoterSet* const set = node.add_voter_sets();
  for (const auto& [id, name] : names) {
    ListedMember* const member = node.add_members();
    member->set_node(id);
    member->set_name(name);
    member->set_votes(true);
    set->add_voters(id);
  }
  return node;
}

const char* WhyNoVerdict(const Node& node) {
  if (node.is_starting()) return kStarting;
  return node.members().empty() ? kNoMembers : kNoVoters;
}

// Returns the text for a member with many groups, which has no single role.
std::string ManyRolesText(const NodeReport& report) {
  const std::string groups = Counted(report.replicas(), "group");
  std::string text = report.has_groups()
                         ? absl::StrCat("leads ", report.groups().leads(), " of ", groups)
                         : groups;
  const std::string& own = report.application().text();
  const bool is_role = absl::StrContains(own, "lead") || absl::StartsWith(own, "follower");
  if (!own.empty() && !is_role) absl::StrAppend(&text, ", ", own);
  return text;
}

// Builds a Cluster, one member at a time.
class ClusterBuilder {
 public:
  // `listed` has the members.
  ClusterBuilder(const StreamList& list, const Node& listed, const NodeReports& reports,
                 absl::Time now)
      : list_(list), listed_(listed), own_(list.node().node()), now_(now) {
    for (const auto& [node, report] : reports) {
      // A node that was removed may not know it, and may still think that it leads.
      const bool counts =
          !KnowsMembers(list.node()) || node == own_ || FindListed(listed, node) != nullptr;
      if (counts) reports_.emplace(node, report);
    }
    DeposeOldLeaders(listed, &reports_);
  }

  Cluster Build() && {
    for (const ListedMember& member : listed_.members()) Add(member);
    MarkUnknownDistances();
    if (std::optional<GroupSummary> sum = SumOfGroups(cluster_)) *cluster_.mutable_groups() = *sum;
    const bool known = KnowsMembers(list_.node());
    const bool has_many = known && (HasManyGroups(cluster_) || listed_.voter_sets().empty());
    const Verdict verdict =
        has_many ? GroupVerdictOf(cluster_) : VerdictOf(cluster_, listed_.voter_sets());
    FindCuts(/*one_report_suffices=*/known && verdict.split);
    cluster_.set_voters(known ? verdict.voters : 0);
    cluster_.set_summary(known ? verdict.text : WhyNoVerdict(list_.node()));
    if (IsBlocked(list_.node())) cluster_.set_summary(kBlocked);
    cluster_.set_working(verdict.working);
    cluster_.set_needed(verdict.needed);
    for (Member& member : *cluster_.mutable_members()) {
      AddSlowLeader(std::max(verdict.needed, 1u), &member);
      member.set_lacks_quorum(known && !has_many && member.report().leads() &&
                              HasLostMajorities(member, cluster_, listed_.voter_sets()));
    }
    cluster_.add_findings(verdict.text);
    AddFindings(list_, reports_, now_, &cluster_);
    return std::move(cluster_);
  }

 private:
  void Add(const ListedMember& listed) {
    Member* const member = cluster_.add_members();
    member->set_node(listed.node());
    member->set_name(listed.name());
    member->set_non_voter(!listed.votes());
    const auto report = reports_.find(listed.node());
    if (report != reports_.end()) *member->mutable_report() = report->second;
    member->set_certificate_expires_s(member->report().certificate_expires_s());
    AddLeadersView(member);
    if (listed.node() == own_) {
      member->set_certificate_expires_s(list_.node().certificate_expires_s());
      return SetProgress(member);
    }
    const Stream* const stream = StreamTo(list_, listed.node());
    if (listed.stock() == ListedMember::STOCK_REACHED) return SetStockState(stream, member);
    // This node needs no stream to a member of other nodes' groups.
    if (stream == nullptr || (stream->not_member() && !Responds(*stream))) {
      return SetReportedState(nullptr, member);
    }
    for (const Link& link : stream->links()) {
      if (link.certificate_expires_s() == 0) continue;
      member->set_certificate_expires_s(link.certificate_expires_s());
    }
    if (Responds(*stream)) return SetProgress(member);
    if (!ShowsState(list_.node(), *stream)) return SetReportedState(stream, member);
    SetLostState(*stream, member);
  }

  // Sets the state of a member that responds over the stock transport. `stream` can be nullptr.
  static void SetStockState(const Stream* stream, Member* member) {
    member->set_over_stock(true);
    SetProgress(member);
    if (stream != nullptr) SetProblem(PROBLEM_DRAINED, DrainText(*stream), member);
  }

  // Sets a problem if two other members that work have lost each other.
  void FindCuts(bool one_report_suffices) {
    const auto is_other = [this](const Member& member) {
      return member.state() == kMemberUp && member.node() != own_;
    };
    for (Member& member : *cluster_.mutable_members()) {
      for (const Member& other : cluster_.members()) {
        if (is_other(member) && is_other(other) && !HasDrained(member, other) &&
            !HasDrained(other, member) && HasLost(member, other) &&
            (one_report_suffices || HasLost(other, member))) {
          SetProblem(PROBLEM_CUT, absl::StrCat("is not connected to node ", NameOf(other)),
                     &member);
        }
      }
    }
  }

  // Marks the members that respond and do not lead, and whose distance no leader knows.
  void MarkUnknownDistances() {
    if (cluster_.members_size() == 1) return;
    for (Member& member : *cluster_.mutable_members()) {
      const bool follows = member.state() == kMemberUp && !member.report().leads();
      if (follows && !member.has_behind()) member.mutable_behind()->set_unknown(true);
    }
  }

  // Sets how far the member is behind. If there are several leaders, the worst view counts, but the
  // entries of leaders with many groups are added.
  void AddLeadersView(Member* member) const {
    uint64_t entries = 0;
    uint64_t bytes = 0;
    for (const auto& [node, report] : reports_) {
      for (const Follower& follower : report.followers()) {
        if (!report.leads() || follower.node() != member->node()) continue;
        const bool worse = !member->has_behind() || IsWorse(follower.behind(), member->behind());
        if (worse) *member->mutable_behind() = follower.behind();
        if (report.replicas() > 1) {
          entries += follower.behind().entries();
          bytes += follower.behind().bytes();
        }
        // Only one of the paths to the member may be slow, or lose packets.
        const bool has_cause = !follower.delay().cause().empty();
        const bool had_cause = !member->delay().cause().empty();
        if (has_cause == had_cause ? worse : has_cause) {
          *member->mutable_delay() = follower.delay();
        }
      }
    }
    if (entries <= member->behind().entries()) return;
    member->mutable_behind()->set_entries(entries);
    member->mutable_behind()->set_bytes(bytes);
  }

  // Returns true if another node was connected to the peer after this node had lost it.
  bool IsConnectedToOthers(const Stream& stream) const {
    return absl::c_any_of(reports_, [&](const auto& entry) {
      return entry.first != stream.node() && IsAfterLoss(entry.second, stream) &&
             absl::c_linear_search(entry.second.connected(), stream.node());
    });
  }

  // Sets the state of a member that is a peer, and does not respond.
  void SetLostState(const Stream& stream, Member* member) const {
    const std::string down = DownText(stream);
    SetProblem(PROBLEM_DRAINED, DrainText(stream), member);
    if (IsConnectedToOthers(stream)) {
      SetProgress(member);
      return SetProblem(PROBLEM_CUT,
                        down.empty() ? "" : "works for other nodes, but here it " + down, member);
    }
    SetProblem(DownKind(stream), down, member);
    SetAbsent(down.empty() ? kMemberDrained : kMemberDown, member);
  }

  // Sets the state of a member that is no peer from the reports of the others. `lost` is the
  // stream to it if that has no connection, or nullptr if there is no stream.
  void SetReportedState(const Stream* lost, Member* member) const {
    uint64_t misses = 0;  // A node that has no connection to the member.
    for (const auto& [node, report] : reports_) {
      // A node can have failed together with the member, after its last report.
      const Stream* const stream = StreamTo(list_, node);
      if (stream != nullptr && !Responds(*stream) && !IsAfterLoss(report, *stream)) continue;
      const bool connected = absl::c_linear_search(report.connected(), member->node());
      if (connected && (lost == nullptr || IsAfterLoss(report, *lost))) {
        return SetReachedByOthers(member);
      }
      if (absl::c_linear_search(report.disconnected(), member->node())) misses = node;
    }
    const bool is_far = FindListed(list_.node(), member->node()) == nullptr;
    if (is_far && member->has_report() && IsFresh(member->report())) return SetProgress(member);
    if (misses == 0) return SetAbsent(kMemberUnknown, member);
    SetProblem(PROBLEM_DOWN, absl::StrCat("is not connected to node ", NameIn(list_, misses)),
               member);
    SetAbsent(kMemberDown, member);
  }

  // Sets the state of a member that is no peer, and to which another node is connected.
  void SetReachedByOthers(Member* member) const {
    SetProgress(member);
    const ListedMember* const listed = FindListed(listed_, member->node());
    if (listed->stock() != ListedMember::STOCK_LOST) return;
    SetProblem(PROBLEM_CUT, "does not respond here, but another node has recently reached it",
               member);
  }

  // Sets the state of a member that is not known to respond.
  static void SetAbsent(const char* state, Member* member) {
    member->set_state(state);
    // The leader still knows how fast the member has responded before it was lost.
    member->clear_delay();
    // The last report of the member may still call it the leader.
    if (!member->has_report()) return;
    member->mutable_report()->clear_application();
    member->mutable_report()->clear_leads();
    member->mutable_report()->clear_alarm();
    member->mutable_report()->clear_groups();
  }

  // Sets the state of a member that works.
  static void SetProgress(Member* member) {
    member->set_state(IsBehind(member->behind()) ? kMemberBehind : kMemberUp);
    SetProblem(SlowKind(member->behind(), member->delay()),
               SlowText(member->behind(), member->delay()), member);
  }

  void AddSlowLeader(uint32_t needed, Member* member) const {
    if (!member->report().leads()) return;
    std::vector<Delay> delays;
    for (const Follower& follower : member->report().followers()) {
      if (MayVote(list_.node(), follower.node())) delays.push_back(follower.delay());
    }
    SetProblem(PROBLEM_SLOW_LEADER,
               SlowLeaderText(member->report().application(), delays, needed - 1), member);
  }

  const StreamList& list_;
  const Node& listed_;
  const uint64_t own_;
  const absl::Time now_;
  NodeReports reports_;
  Cluster cluster_;
};

}  // namespace

Cluster ClusterOf(const StreamList& list, const NodeReports& reports, absl::Time now) {
  const Node& own = list.node();
  if (!KnowsMembers(own)) {
    return ClusterBuilder(list, WithPeersAsMembers(list), reports, now).Build();
  }
  const bool has_many = absl::c_any_of(reports, [&](const auto& entry) {
    return entry.second.replicas() > 1 && FindListed(own, entry.first) != nullptr;
  });
  return ClusterBuilder(list, has_many ? WithAllMembers(own, reports) : own, reports, now).Build();
}

std::string RoleText(const Member& member) {
  if (member.report().replicas() > 1) return ManyRolesText(member.report());
  const std::string& text = member.report().application().text();
  if (!member.report().leads()) return text;
  const bool cut_off = member.lacks_quorum();
  const char* const leader = cut_off ? "led until it lost its quorum" : "leader";
  if (text.empty() || text == "leader") return leader;
  if (absl::string_view rest = text; absl::ConsumePrefix(&rest, "leader,")) {
    return absl::StrCat(leader, ",", rest);
  }
  // A node with several groups can have both roles.
  if (absl::StrContains(text, "lead")) return cut_off ? text + ", without a quorum" : text;
  if (absl::StartsWith(text, "follower") || absl::StartsWith(text, "candidate")) {
    // Hawser learns that a leader has stepped down only from a later term, which needs a majority.
    return cut_off ? text : leader;
  }
  return absl::StrCat(text, ", ", leader);
}

bool LeadsQuorum(const StreamList& list) {
  if (list.node().replicas() > 1) return list.node().group_summary().leads() > 0;
  const Member* const own = FindMember(list.cluster(), list.node().node());
  return list.node().leads() && (own == nullptr || !own->lacks_quorum());
}

}  // namespace hawser::admin
