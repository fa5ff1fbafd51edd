#include "admin/diagnosis/cluster.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"

namespace hawser::admin {
namespace {

constexpr char kNoMembers[] = "There is no verdict: the program has not told Hawser its members.";
constexpr char kNoVoters[] =
    "There is no verdict: the program has named no voters. Some of them may not use Hawser yet.";
// Reports are up to 3 s old when they arrive, and their node notices after 2.5 s that a peer is
// silent.
constexpr int64_t kReportDelayMs = 6000;

// Returns true if `a` has lasted longer than `b`, or as long and only `a` is known.
bool IsWorse(const Behind& a, const Behind& b) {
  return a.age_ms() != b.age_ms() ? a.age_ms() > b.age_ms() : b.unknown() && !a.unknown();
}

// Returns true if `report` describes a time after this node had lost the peer of `stream`.
bool IsAfterLoss(const NodeReport& report, const Stream& stream) {
  return report.age_ms() + kReportDelayMs < std::max(stream.down_ms(), stream.silent_ms());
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
  }

  Cluster Build() && {
    for (const ListedMember& member : listed_.members()) Add(member);
    MarkUnknownDistances();
    const Verdict verdict = VerdictOf(cluster_, listed_.voter_sets());
    const bool known = KnowsMembers(list_.node());
    FindCuts(/*one_report_suffices=*/known && verdict.split);
    cluster_.set_voters(known ? verdict.voters : 0);
    const char* const no_verdict = list_.node().members().empty() ? kNoMembers : kNoVoters;
    cluster_.set_summary(known ? verdict.text : no_verdict);
    cluster_.set_working(verdict.working);
    cluster_.set_needed(verdict.needed);
    cluster_.set_healthy(verdict.working >= verdict.needed);
    cluster_.add_findings(verdict.text);
    AddAlarms();
    for (Member& member : *cluster_.mutable_members()) {
      AddSlowLeader(verdict.needed, &member);
      if (member.state() == kMemberUnknown && !member.non_voter()) cluster_.set_healthy(false);
      if (member.problem().empty()) continue;
      cluster_.set_healthy(false);
      cluster_.add_findings(absl::StrCat("Node ", NameOf(member), " ", member.problem(), "."));
    }
    AddMissingLinks();
    AddCertificate();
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
    AddLeadersView(member);
    if (listed.node() == own_) {
      member->set_certificate_expires_s(list_.node().certificate_expires_s());
      return SetProgress(member);
    }
    const Stream* const stream = StreamTo(list_, listed.node());
    if (listed.stock() == ListedMember::STOCK_REACHED) return SetStockState(stream, member);
    if (stream == nullptr) return SetReportedState(nullptr, member);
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
    if (stream != nullptr && member->problem().empty()) member->set_problem(DrainText(*stream));
  }

  // Sets a problem if two other members that work have lost each other.
  void FindCuts(bool one_report_suffices) {
    const auto is_other = [this](const Member& member) {
      return member.state() == kMemberUp && member.node() != own_;
    };
    for (Member& member : *cluster_.mutable_members()) {
      for (const Member& other : cluster_.members()) {
        if (is_other(member) && is_other(other) && member.problem().empty() &&
            HasLost(member, other) && (one_report_suffices || HasLost(other, member))) {
          member.set_problem(absl::StrCat("is not connected to node ", NameOf(other)));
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

  // Sets how far the member is behind. If there are several leaders, the worst view counts.
  void AddLeadersView(Member* member) const {
    for (const auto& [node, report] : reports_) {
      for (const Follower& follower : report.followers()) {
        if (!report.leads() || follower.node() != member->node()) continue;
        const bool worse = !member->has_behind() || IsWorse(follower.behind(), member->behind());
        if (worse) *member->mutable_behind() = follower.behind();
        // Only one of the paths to the member may be slow, or lose packets.
        const bool has_cause = !follower.delay().cause().empty();
        const bool had_cause = !member->delay().cause().empty();
        if (has_cause == had_cause ? worse : has_cause) {
          *member->mutable_delay() = follower.delay();
        }
      }
    }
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
    const std::string drained = DrainText(stream);
    if (IsConnectedToOthers(stream)) {
      SetProgress(member);
      if (!drained.empty()) member->set_problem(drained);
      if (down.empty() || !member->problem().empty()) return;
      return member->set_problem(absl::StrCat("works for other nodes, but here it ", down));
    }
    member->set_problem(down.empty() ? drained : down);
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
    if (misses == 0) return SetAbsent(kMemberUnknown, member);
    member->set_problem(absl::StrCat("is not connected to node ", NameIn(list_, misses)));
    SetAbsent(kMemberDown, member);
  }

  // Sets the state of a member that is no peer, and to which another node is connected.
  void SetReachedByOthers(Member* member) const {
    SetProgress(member);
    const ListedMember* const listed = FindListed(listed_, member->node());
    if (listed->stock() == ListedMember::STOCK_LOST && member->problem().empty()) {
      member->set_problem("does not respond here, but another node has recently reached it");
    }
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
  }

  // Sets the state of a member that works.
  static void SetProgress(Member* member) {
    member->set_state(IsBehind(member->behind()) ? kMemberBehind : kMemberUp);
    member->set_problem(SlowText(member->behind(), member->delay()));
  }

  void AddSlowLeader(uint32_t needed, Member* member) const {
    if (!member->report().leads() || !member->problem().empty()) return;
    std::vector<Delay> delays;
    for (const Follower& follower : member->report().followers()) {
      if (MayVote(list_.node(), follower.node())) delays.push_back(follower.delay());
    }
    member->set_problem(SlowLeaderText(member->report().application(), delays, needed - 1));
  }

  void AddAlarms() {
    const std::set<std::string> alarms = AlarmsOf(cluster_);
    if (alarms.empty()) return;
    cluster_.set_healthy(false);
    cluster_.set_summary(absl::StrCat("An alarm is active. ", cluster_.summary()));
    for (const std::string& alarm : alarms) {
      cluster_.add_findings(absl::StrCat("Alarm: ", alarm, "."));
    }
  }

  // Adds why peers use the stock transport. That is no problem, because a migration needs it.
  void AddMissingLinks() {
    for (const Member& member : cluster_.members()) {
      const Stream* const stream = StreamTo(list_, member.node());
      if (!member.over_stock() || stream == nullptr || DownText(*stream).empty()) continue;
      cluster_.add_findings(absl::StrCat("Node ", NameOf(member),
                                         " uses the stock transport: its stream ",
                                         DownText(*stream), "."));
    }
  }

  // Adds which certificate expires first.
  void AddCertificate() {
    const Member* first = nullptr;
    for (const Member& member : cluster_.members()) {
      if (!HasExpiry(member.certificate_expires_s(), now_)) continue;
      if (first == nullptr || member.certificate_expires_s() < first->certificate_expires_s()) {
        first = &member;
      }
    }
    if (first == nullptr) return;
    const bool soon = ExpiresSoon(first->certificate_expires_s(), now_);
    cluster_.add_findings(absl::StrCat(
        "The certificate of node ", NameOf(*first), " ",
        ExpiryText(first->certificate_expires_s(), now_), ", before all others.",
        soon ? " Replace it, or the CA that the node's log names: less than a week is left, which "
               "counts as a problem."
             : ""));
    if (soon) cluster_.set_healthy(false);
  }

  const StreamList& list_;
  const Node& listed_;
  const uint64_t own_;
  const absl::Time now_;
  NodeReports reports_;
  Cluster cluster_;
};

}  // namespace

NodeReport ReportOf(const StreamList& list) {
  NodeReport report;
  report.set_node(list.node().node());
  report.set_leads(list.node().leads());
  *report.mutable_application() = list.node().application();
  report.set_alarm(list.node().alarm());
  report.set_version(list.node().version());
  for (const ListedMember& member : list.node().members()) {
    const Stream* const stream = StreamTo(list, member.node());
    if (stream != nullptr && ShowsState(list.node(), *stream)) continue;
    if (member.stock() == ListedMember::STOCK_REACHED) report.add_connected(member.node());
    if (member.stock() == ListedMember::STOCK_LOST) report.add_disconnected(member.node());
  }
  for (const Stream& stream : list.streams()) {
    if (Responds(stream)) report.add_connected(stream.node());
    if (!Responds(stream) && ShowsState(list.node(), stream)) {
      report.add_disconnected(stream.node());
    }
    if (!list.node().leads()) continue;
    Follower* const follower = report.add_followers();
    follower->set_node(stream.node());
    *follower->mutable_behind() = stream.behind();
    *follower->mutable_delay() = stream.delay();
  }
  return report;
}

Cluster ClusterOf(const StreamList& list, const NodeReports& reports, absl::Time now) {
  if (KnowsMembers(list.node())) return ClusterBuilder(list, list.node(), reports, now).Build();
  return ClusterBuilder(list, WithPeersAsMembers(list), reports, now).Build();
}

std::string RoleText(const Member& member, const Cluster& cluster) {
  const std::string& text = member.report().application().text();
  if (!member.report().leads()) return text;
  const bool cut_off = HasLostMajority(member, cluster);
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

std::set<std::string> AlarmsOf(const Cluster& cluster) {
  std::set<std::string> alarms;
  for (const Member& member : cluster.members()) {
    if (!member.report().alarm().empty()) alarms.insert(member.report().alarm());
  }
  return alarms;
}

bool IsFound(const Problem& problem, const Cluster& cluster) {
  if (problem.about == Problem::About::kAlarm) return !AlarmsOf(cluster).empty();
  return problem.about == Problem::About::kMember &&
         std::any_of(cluster.members().begin(), cluster.members().end(), [&](const Member& member) {
           return member.node() == problem.node && !member.problem().empty();
         });
}

}  // namespace hawser::admin
