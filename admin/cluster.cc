#include "admin/cluster.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/health.h"

namespace hawser::admin {
namespace {

constexpr char kUp[] = "up";
constexpr char kDown[] = "down";
constexpr char kBehind[] = "behind";
constexpr char kDrained[] = "drained";
// Reports are up to 3 s old when they arrive, and their node notices after 2.5 s that a peer is
// silent.
constexpr int64_t kReportDelayMs = 6000;

// Returns the first sentence about a cluster. For each working member, `reach` has the number of
// working members to which it is connected, including itself.
std::string VerdictOf(std::vector<uint32_t> reach, uint32_t members, uint32_t needed) {
  const size_t working = reach.size();
  const std::string count = absl::StrCat(working, " of ", members, " nodes work");
  if (working < needed) return absl::StrCat(count, ", and writes need ", needed, ".");
  if (working == needed) return absl::StrCat(count, ". One more failure stops writes.");
  // After n failures, one of the n + 1 best connected members is left, and must reach a majority.
  std::sort(reach.rbegin(), reach.rend());
  uint32_t spare = 0;
  while (spare + 1 < working && reach[spare + 1] > needed + spare) ++spare;
  if (spare == 0) return absl::StrCat(count, ". One more failure can stop writes.");
  return absl::StrCat(count, ". Writes continue after ", spare, " more failure",
                      spare == 1 ? "." : "s.");
}

// Returns the first sentence about a cluster in which the distances of the members `unknown` are
// not known, so that nobody knows how many failures it survives.
std::string UnknownVerdictOf(const std::vector<uint64_t>& unknown, uint32_t working,
                             uint32_t members) {
  const bool one = unknown.size() == 1;
  return absl::StrCat(working, " of ", members, " nodes respond, but it is not known how far ",
                      one ? "node " : "nodes ", absl::StrJoin(unknown, ", "), one ? " is" : " are",
                      " behind.");
}

// Returns true if `a` has lasted longer than `b`, or as long and only `a` is known.
bool IsWorse(const Behind& a, const Behind& b) {
  return a.age_ms() != b.age_ms() ? a.age_ms() > b.age_ms() : b.unknown() && !a.unknown();
}

// Builds a Cluster, one member at a time.
class ClusterBuilder {
 public:
  ClusterBuilder(const NodeReports& reports, absl::Time now) : reports_(reports), now_(now) {}

  // Adds a member. `stream` is the stream to it, or nullptr for this node.
  void Add(uint64_t node, int64_t certificate_expires_s, const Stream* stream) {
    Member member;
    member.set_node(node);
    if (stream == nullptr) own_ = node;
    member.set_certificate_expires_s(certificate_expires_s);
    const auto report = reports_.find(node);
    if (report != reports_.end()) *member.mutable_report() = report->second;
    AddLeadersView(&member);
    SetState(stream, &member);
    members_.push_back(std::move(member));
  }

  Cluster Build() {
    std::sort(members_.begin(), members_.end(),
              [](const Member& a, const Member& b) { return a.node() < b.node(); });
    Cluster cluster;
    cluster.set_needed(static_cast<uint32_t>(members_.size() / 2 + 1));
    cluster.set_working(static_cast<uint32_t>(
        std::count_if(members_.begin(), members_.end(),
                      [](const Member& member) { return member.state() == kUp; })));
    cluster.set_healthy(cluster.working() >= cluster.needed());
    const auto members = static_cast<uint32_t>(members_.size());
    const std::string verdict = VerdictOf(FindReach(), members, cluster.needed());
    const std::vector<uint64_t> unknown = MarkUnknownDistances();
    // The verdict about a cluster that has lost all of its spare members is bad news in any case.
    const bool is_bad = cluster.working() < members && cluster.working() <= cluster.needed();
    cluster.add_findings(unknown.empty() || is_bad
                             ? verdict
                             : UnknownVerdictOf(unknown, cluster.working(), members));
    for (Member& member : members_) {
      AddSlowLeader(cluster.needed(), &member);
      if (!member.problem().empty()) {
        cluster.set_healthy(false);
        cluster.add_findings(absl::StrCat("Node ", member.node(), " ", member.problem(), "."));
      }
    }
    AddCertificate(&cluster);
    for (Member& member : members_) *cluster.add_members() = std::move(member);
    return cluster;
  }

 private:
  // Returns true if `from` reports that it has lost `to`, and `to` does not report the opposite.
  static bool HasLost(const Member& from, const Member& to) {
    return absl::c_linear_search(from.report().disconnected(), to.node()) &&
           !absl::c_linear_search(to.report().connected(), from.node());
  }

  // Returns the argument `reach` of VerdictOf. Sets a problem if two other members that work have
  // lost each other.
  std::vector<uint32_t> FindReach() {
    std::vector<uint32_t> reach;
    for (Member& member : members_) {
      if (member.state() != kUp) continue;
      reach.push_back(0);
      for (const Member& other : members_) {
        if (other.state() != kUp) continue;
        if (!HasLost(member, other) && !HasLost(other, member)) ++reach.back();
        if (HasLost(member, other) && HasLost(other, member) && member.node() != own_ &&
            other.node() != own_ && member.problem().empty()) {
          member.set_problem(absl::StrCat("is not connected to node ", other.node()));
        }
      }
    }
    return reach;
  }

  // Marks and returns the members that respond and do not lead, and whose distance no leader knows.
  std::vector<uint64_t> MarkUnknownDistances() {
    std::vector<uint64_t> unknown;
    for (Member& member : members_) {
      const bool follows = member.state() == kUp && !member.report().leads() && members_.size() > 1;
      if (!follows || (member.has_behind() && !member.behind().unknown())) continue;
      member.mutable_behind()->set_unknown(true);
      unknown.push_back(member.node());
    }
    return unknown;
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
    const int64_t lost_ms = std::max(stream.down_ms(), stream.silent_ms());
    return std::any_of(reports_.begin(), reports_.end(), [&](const auto& entry) {
      const auto& connected = entry.second.connected();
      return entry.first != stream.node() && entry.second.age_ms() + kReportDelayMs < lost_ms &&
             std::find(connected.begin(), connected.end(), stream.node()) != connected.end();
    });
  }

  // `stream` is nullptr for this node.
  void SetState(const Stream* stream, Member* member) const {
    if (stream == nullptr || Responds(*stream)) return SetProgress(member);
    const std::string down = DownText(*stream);
    const std::string drained = DrainText(*stream);
    if (IsConnectedToOthers(*stream)) {
      SetProgress(member);
      if (!drained.empty()) member->set_problem(drained);
      if (down.empty() || !member->problem().empty()) return;
      return member->set_problem(absl::StrCat("works for other nodes, but here it ", down));
    }
    member->set_problem(down.empty() ? drained : down);
    member->set_state(down.empty() ? kDrained : kDown);
    // The leader still knows how fast the member has responded before it was lost.
    member->clear_delay();
    // The last report of the member may still call it the leader.
    if (!member->has_report()) return;
    member->mutable_report()->clear_application();
    member->mutable_report()->clear_leads();
  }

  // Sets the state of a member that works.
  static void SetProgress(Member* member) {
    member->set_state(IsBehind(member->behind()) ? kBehind : kUp);
    member->set_problem(SlowText(member->behind(), member->delay()));
  }

  static void AddSlowLeader(uint32_t needed, Member* member) {
    if (!member->report().leads() || !member->problem().empty()) return;
    std::vector<Delay> delays;
    for (const Follower& follower : member->report().followers()) {
      delays.push_back(follower.delay());
    }
    member->set_problem(SlowLeaderText(member->report().application(), delays, needed - 1));
  }

  // Adds which certificate expires first.
  void AddCertificate(Cluster* cluster) const {
    const Member* first = nullptr;
    for (const Member& member : members_) {
      if (member.certificate_expires_s() == 0) continue;
      if (first == nullptr || member.certificate_expires_s() < first->certificate_expires_s()) {
        first = &member;
      }
    }
    if (first == nullptr) return;
    const bool soon = ExpiresSoon(first->certificate_expires_s(), now_);
    cluster->add_findings(absl::StrCat(
        "The certificate of node ", first->node(), " ",
        ExpiryText(first->certificate_expires_s(), now_), ", before all others.",
        soon ? " Replace it: less than a week is left, which counts as a problem." : ""));
    if (soon) cluster->set_healthy(false);
  }

  const NodeReports& reports_;
  const absl::Time now_;
  uint64_t own_ = 0;
  std::vector<Member> members_;
};

}  // namespace

NodeReport ReportOf(const StreamList& list) {
  NodeReport report;
  report.set_node(list.node().node());
  report.set_leads(list.node().leads());
  *report.mutable_application() = list.node().application();
  for (const Stream& stream : list.streams()) {
    if (Responds(stream)) report.add_connected(stream.node());
    if (!Responds(stream) && !stream.provisional()) report.add_disconnected(stream.node());
    if (!list.node().leads()) continue;
    Follower* const follower = report.add_followers();
    follower->set_node(stream.node());
    *follower->mutable_behind() = stream.behind();
    *follower->mutable_delay() = stream.delay();
  }
  return report;
}

Cluster ClusterOf(const StreamList& list, const NodeReports& reports, absl::Time now) {
  ClusterBuilder builder(reports, now);
  builder.Add(list.node().node(), list.node().certificate_expires_s(), nullptr);
  for (const Stream& stream : list.streams()) {
    if (stream.provisional()) continue;
    int64_t expires_s = 0;
    for (const Link& link : stream.links()) {
      if (link.certificate_expires_s() != 0) expires_s = link.certificate_expires_s();
    }
    builder.Add(stream.node(), expires_s, &stream);
  }
  return builder.Build();
}

bool HasUnknownDistance(const Member& member) {
  return member.state() == kUp && !member.report().leads() && member.behind().unknown();
}

bool IsFound(const Problem& problem, const Cluster& cluster) {
  return problem.about == Problem::About::kMember &&
         std::any_of(cluster.members().begin(), cluster.members().end(), [&](const Member& member) {
           return member.node() == problem.node && !member.problem().empty();
         });
}

}  // namespace hawser::admin
