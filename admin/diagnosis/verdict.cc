#include "admin/diagnosis/verdict.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "admin/diagnosis/members.h"

namespace hawser::admin {
namespace {

using MemberPointers = std::vector<const Member*>;

// The prospects of a set of voters, the worst first.
enum class Outlook : uint8_t { kStopped, kSplit, kMayHaveStopped, kNoSpare, kUncertain, kHasSpare };

// The state of one set of voters.
struct Quorum {
  uint32_t needed() const { return voters / 2 + 1; }
  // Sets with the same rank are equally bad, and the lowest rank is the worst.
  std::pair<Outlook, uint32_t> rank() const {
    return {outlook, outlook == Outlook::kHasSpare ? spare : 0};
  }

  uint32_t voters = 0;
  MemberPointers working;
  MemberPointers unknown_state;
  MemberPointers unknown_distance;  // A part of `working`.
  uint32_t reach = 0;               // The highest number in ReachOf(working).
  uint32_t spare = 0;               // The number of failures that the quorum tolerates.
  Outlook outlook = Outlook::kStopped;
};

// Returns for each of `working` to how many of them it is connected, including itself. The highest
// number comes first.
std::vector<uint32_t> ReachOf(const MemberPointers& working) {
  std::vector<uint32_t> reach;
  for (const Member* member : working) {
    reach.push_back(static_cast<uint32_t>(absl::c_count_if(working, [member](const Member* other) {
      return !HasLost(*member, *other) && !HasLost(*other, *member);
    })));
  }
  std::sort(reach.rbegin(), reach.rend());
  return reach;
}

// Returns how many members can fail, so that one of the others still reaches `needed`.
uint32_t SpareOf(const std::vector<uint32_t>& reach, uint32_t needed) {
  // After n failures, one of the n + 1 best connected members is left, and must reach a majority.
  uint32_t spare = 0;
  while (spare + 1 < reach.size() && reach[spare + 1] > needed + spare) ++spare;
  return spare;
}

Outlook OutlookOf(const Quorum& quorum) {
  const size_t working = quorum.working.size();
  if (working + quorum.unknown_state.size() < quorum.needed()) return Outlook::kStopped;
  if (working < quorum.needed()) return Outlook::kMayHaveStopped;
  if (quorum.reach < quorum.needed() && quorum.unknown_state.empty()) return Outlook::kSplit;
  if (!quorum.unknown_state.empty()) return Outlook::kUncertain;
  // The loss of all spare members is bad news at any distance.
  if (working < quorum.voters && working == quorum.needed()) return Outlook::kNoSpare;
  if (!quorum.unknown_distance.empty()) return Outlook::kUncertain;
  return quorum.spare == 0 ? Outlook::kNoSpare : Outlook::kHasSpare;
}

Quorum QuorumOf(const Cluster& cluster, const VoterSet& set) {
  Quorum quorum;
  quorum.voters = static_cast<uint32_t>(set.voters_size());
  for (const uint64_t node : set.voters()) {
    const auto member = absl::c_lower_bound(
        cluster.members(), node, [](const Member& each, uint64_t id) { return each.node() < id; });
    if (member == cluster.members().end() || member->node() != node) continue;
    if (member->state() == kMemberUnknown) quorum.unknown_state.push_back(&*member);
    if (member->state() == kMemberUp) quorum.working.push_back(&*member);
    if (HasUnknownDistance(*member) && quorum.voters > 1) {
      quorum.unknown_distance.push_back(&*member);
    }
  }
  const std::vector<uint32_t> reach = ReachOf(quorum.working);
  quorum.reach = reach.empty() ? 0 : reach[0];
  quorum.spare = SpareOf(reach, quorum.needed());
  quorum.outlook = OutlookOf(quorum);
  return quorum;
}

std::string QuorumText(const Quorum& quorum) {
  const size_t working = quorum.working.size();
  const size_t unknown = quorum.unknown_state.size();
  const std::string healthy = HealthyText(working, quorum.voters);
  const std::string respond = absl::StrCat(working, " of ", quorum.voters, " voters respond");
  const std::string need = absl::StrCat("a quorum needs ", quorum.needed());
  if (quorum.outlook == Outlook::kStopped) {
    return absl::StrCat(unknown == 0 ? "" : "At most ",
                        HealthyText(working + unknown, quorum.voters), ", but ", need, ".");
  }
  if (quorum.outlook == Outlook::kSplit) {
    return absl::StrCat(respond, ", but ", need, " that are connected.");
  }
  if (unknown > 0) {
    return absl::StrCat("The state of ", NodesText(quorum.unknown_state),
                        " is not known. At least ", healthy, "; ", need, ".");
  }
  if (quorum.outlook == Outlook::kUncertain) {
    return absl::StrCat(respond, ", but it is not known how far ",
                        NodesText(quorum.unknown_distance),
                        quorum.unknown_distance.size() == 1 ? " is" : " are", " behind.");
  }
  if (working == quorum.needed()) return healthy + "; the quorum tolerates no failure.";
  if (quorum.spare == 0) {
    return healthy + ", but not all are connected; one failure can break the quorum.";
  }
  return absl::StrCat(healthy, "; the quorum tolerates ", quorum.spare,
                      quorum.spare == 1 ? " failure." : " failures.");
}

}  // namespace

Verdict VerdictOf(const Cluster& cluster,
                  const google::protobuf::RepeatedPtrField<VoterSet>& sets) {
  Quorum worst;
  for (const VoterSet& set : sets) {
    Quorum quorum = QuorumOf(cluster, set);
    if (worst.voters == 0 || quorum.rank() < worst.rank()) worst = std::move(quorum);
  }
  return {worst.voters, static_cast<uint32_t>(worst.working.size()), worst.needed(),
          worst.outlook == Outlook::kSplit, QuorumText(worst)};
}

std::string NodesText(const MemberPointers& members) {
  const auto append = [](std::string* out, const Member* member) { *out += NameOf(*member); };
  return absl::StrCat(members.size() == 1 ? "node " : "nodes ",
                      absl::StrJoin(members, ", ", append));
}

std::string HealthyText(size_t healthy, uint32_t voters) {
  return absl::StrCat(healthy, " of ", voters, voters == 1 ? " voter" : " voters",
                      healthy == 1 ? " is" : " are", " healthy");
}

bool HasLost(const Member& from, const Member& to) {
  return absl::c_linear_search(from.report().disconnected(), to.node()) &&
         !absl::c_linear_search(to.report().connected(), from.node());
}

bool HasLostMajorities(const Member& member, const Cluster& cluster,
                       const google::protobuf::RepeatedPtrField<VoterSet>& sets) {
  const auto may_reach = [&](uint64_t node) {
    const Member* const other = FindMember(cluster, node);
    return other == nullptr || (other->state() != kMemberDown && other->state() != kMemberDrained &&
                                !HasLost(member, *other));
  };
  bool votes = false;
  for (const VoterSet& set : sets) {
    if (!absl::c_linear_search(set.voters(), member.node())) continue;
    if (absl::c_count_if(set.voters(), may_reach) > set.voters_size() / 2) return false;
    votes = true;
  }
  return votes;
}

bool Responds(const Member& member) {
  return member.state() == kMemberUp || member.state() == kMemberBehind;
}

bool HasUnknownDistance(const Member& member) {
  return member.state() == kMemberUp && !member.report().leads() && member.behind().unknown();
}

bool AreVotersLinked(const Cluster& cluster) {
  for (const Member& member : cluster.members()) {
    if (member.non_voter()) continue;
    if (member.over_stock()) return false;
    for (const Member& other : cluster.members()) {
      if (!other.non_voter() && HasLost(member, other)) return false;
    }
  }
  return true;
}

bool IsCertain(const Cluster& cluster) {
  return cluster.voters() > 0 && absl::c_none_of(cluster.members(), [](const Member& each) {
           return !each.non_voter() && (each.state() == kMemberUnknown || HasUnknownDistance(each));
         });
}

}  // namespace hawser::admin
