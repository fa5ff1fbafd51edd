#include "admin/diagnosis/health.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"
#include "transport/close_reason.h"

namespace hawser::admin {
namespace {

constexpr absl::Duration kExpiresSoon = absl::Hours(7 * 24);
constexpr absl::Duration kExpiresNever = absl::Hours(100 * 365 * 24);
constexpr double kSlowCommitMs = 50;
// Frames arrive every 100 ms, or every 2 s from a busy peer with little credit.
constexpr int64_t kSilentMs = 2500;
// Peers close their links after this time. A few slow turns in a row take less.
constexpr int64_t kBlockedMs = 5000;
// An upgrade does not take that long.
constexpr int64_t kDrainForgottenMs = 600000;
// A response over a long distance takes some 100 ms, although nothing is wrong.
constexpr int64_t kSlowNetworkUs = 1000000;

// Returns the end of a sentence about a slow follower.
std::string CauseText(const Delay& delay) {
  const std::string& cause = delay.cause();
  if (cause == "packet_loss") {
    return absl::StrFormat("the path to it loses packets, and TCP retransmits %.0f %% of them",
                           100 * delay.retransmitted_share());
  }
  if (cause == "rejects_appends") {
    return "it rejects appends, because its log differs or it cannot store them";
  }
  if (cause == "network") return "the network to it is slow";
  if (cause == "handler") return "its handler of messages is slow";
  if (cause == "disk") return "its disk or its Raft is slow";
  return "";
}

// Returns true if a follower is behind, and an operator needs only to wait.
bool IsCatchingUp(const Behind& behind, const Delay& delay) {
  // The time that a recovery takes can look like a slow disk or network.
  const bool has_cause = !delay.cause().empty() && !delay.preliminary();
  return IsBehind(behind) && (behind.gets_snapshot() || (behind.advances() && !has_cause));
}

// Adds a problem of the peer of `stream`, unless `text` is empty.
void AddOfPeer(const Stream& stream, ProblemKind kind, absl::string_view text,
               std::vector<Problem>* problems) {
  if (text.empty()) return;
  problems->push_back(
      MakeProblem(kind, stream.node(), absl::StrCat("peer ", NameOf(stream), " ", text)));
}

void AddLocalProblems(const Node& node, const Stream& stream, std::vector<Problem>* problems) {
  const auto add = [&](ProblemKind kind, absl::string_view text) {
    AddOfPeer(stream, kind, text, problems);
  };
  if (Responds(stream)) {
    add(SlowKind(stream.behind(), stream.delay()), SlowText(stream.behind(), stream.delay()));
  } else if (ShowsState(node, stream)) {
    add(DownKind(stream), DownText(stream));
  }
  if (stream.stalled()) add(PROBLEM_STALLED, "acknowledges nothing");
  if (stream.too_large_bytes() != 0) {
    add(PROBLEM_TOO_LARGE, absl::StrCat("misses a message: ", stream.too_large_text()));
  }
  if (stream.lacks_grpc()) {
    add(PROBLEM_GRPC_LOST, "has no working gRPC link, so a failure of RDMA would stop the stream");
  }
}

// Adds the problems of `stream` that AddLocalProblems leaves out.
void AddOtherProblems(const Stream& stream, absl::Time now, std::vector<Problem>* problems) {
  if (stream.down_ms() >= kDrainForgottenMs) {
    AddOfPeer(stream, PROBLEM_DRAINED, DrainText(stream), problems);
  }
  if (stream.fallen_back()) {
    AddOfPeer(stream, PROBLEM_RDMA_LOST,
              absl::StrCat("uses gRPC instead of RDMA: ", stream.rdma_text()), problems);
  }
  for (const Link& link : stream.links()) {
    if (link.up() && ExpiresSoon(link.certificate_expires_s(), now)) {
      problems->push_back(MakeProblem(PROBLEM_CERTIFICATE, stream.node(),
                                      absl::StrCat("the certificate of peer ", NameOf(stream), " ",
                                                   ExpiryText(link.certificate_expires_s(), now))));
    }
  }
}

// Adds that this node is slow as a leader or as a follower.
void AddOwnSlowness(const StreamList& list, std::vector<Problem>* problems) {
  const Node& node = list.node();
  std::vector<Delay> delays;
  for (const Stream& stream : list.streams()) {
    if (MayVote(node, stream.node())) delays.push_back(stream.delay());
  }
  const auto add = [&](ProblemKind kind, const std::string& text) {
    problems->push_back(MakeProblem(kind, node.node(), absl::StrCat("this node ", text)));
  };
  const std::string slow =
      node.leads() ? SlowLeaderText(node.application(), delays, (delays.size() + 1) / 2) : "";
  if (!slow.empty()) return add(PROBLEM_SLOW_LEADER, slow);
  // Only the leader can measure how slow this node is as a follower.
  const Member* const own = FindMember(list.cluster(), node.node());
  if (own != nullptr && !own->problem().empty()) add(own->problem_kind(), own->problem());
}

// Adds the problems of the members about which only the reports of other nodes say something.
void AddReportedProblems(const StreamList& list, std::vector<Problem>* problems) {
  for (const Member& member : list.cluster().members()) {
    if (member.problem().empty() || member.node() == list.node().node()) continue;
    if (KnowsMembers(list.node()) && FindListed(list.node(), member.node()) == nullptr) continue;
    const Stream* const stream = StreamTo(list, member.node());
    if (stream != nullptr && ShowsState(list.node(), *stream)) continue;
    if (stream != nullptr && member.problem() == DrainText(*stream)) continue;
    problems->push_back(MakeProblem(member.problem_kind(), member.node(),
                                    absl::StrCat("node ", NameOf(member), " ", member.problem())));
  }
}

}  // namespace

Problem MakeProblem(ProblemKind kind, uint64_t node, std::string text) {
  Problem problem;
  problem.set_kind(kind);
  problem.set_node(node);
  problem.set_text(std::move(text));
  return problem;
}

bool IsAboutProgress(ProblemKind kind) {
  return (kind >= PROBLEM_DOWN && kind <= PROBLEM_DRAINED) || kind == PROBLEM_CATCHING_UP;
}

bool IsBlocked(const Node& node) { return node.blocked_ms() >= kBlockedMs; }

bool Responds(const Stream& stream) {
  return stream.state() == "up" && stream.silent_ms() < kSilentMs;
}

bool Matters(const Stream& stream) {
  return !stream.not_member() && (!stream.provisional() || Responds(stream));
}

bool ShowsState(const Node& node, const Stream& stream) {
  return Responds(stream) || (!stream.provisional() && !MayUseStock(node, stream.node()));
}

std::string StateWord(const Stream& stream) {
  if (stream.state() != "idle") return stream.state();
  return stream.drain().empty() && !stream.draining_there() ? "down" : "drained";
}

int64_t StateAgeMs(const Stream& stream) {
  return std::max(stream.state_age_ms(), stream.down_ms());
}

ProblemKind DownKind(const Stream& stream) {
  const bool fell_silent = stream.down_reason() == CloseReasonName(CloseReason::kPeerSilent);
  // The machine refuses connections once the process has ended.
  const bool has_ended = absl::StrContains(stream.state_text(), std::strerror(ECONNREFUSED));
  return stream.state() == "up" || (fell_silent && !has_ended) ? PROBLEM_SILENT : PROBLEM_DOWN;
}

ProblemKind SlowKind(const Behind& behind, const Delay& delay) {
  const std::string& cause = delay.cause();
  if (IsCatchingUp(behind, delay)) return PROBLEM_CATCHING_UP;
  if (cause == "packet_loss") return PROBLEM_PACKET_LOSS;
  if (cause == "rejects_appends") return PROBLEM_REJECTS_APPENDS;
  if (cause == "network") return PROBLEM_SLOW_NETWORK;
  if (cause == "handler") return PROBLEM_SLOW_HANDLER;
  return cause == "disk" ? PROBLEM_SLOW_DISK : PROBLEM_BEHIND;
}

std::string DownText(const Stream& stream) {
  if (Responds(stream) || !stream.drain().empty() || stream.draining_there()) return "";
  if (stream.state() == "up") {
    return absl::StrCat("has not responded for ", AgeText(stream.silent_ms()));
  }
  const bool known = !stream.state_reason().empty() && stream.state_reason() != "none";
  return absl::StrCat(
      "has not been connected for ", AgeText(stream.down_ms()),
      known ? absl::StrCat(" (", stream.state_reason(), ": ", stream.state_text(), ")") : "");
}

std::string DrainText(const Stream& stream) {
  if (stream.drain().empty()) {
    if (!stream.draining_there()) return "";
    return absl::StrCat("has drained its stream, and has not been connected for ",
                        AgeText(stream.down_ms()));
  }
  return absl::StrCat("is drained here; \"hawserctl resume ", ArgumentFor(stream), "\" ends this");
}

bool HasDistance(const Behind& behind) { return !behind.unknown() || behind.entries() > 0; }

bool IsBehind(const Behind& behind) { return behind.age_ms() >= kBehindMs && !behind.is_excused(); }

std::string EntriesText(const Behind& behind) {
  return absl::StrCat(behind.is_lower_limit() ? "at least " : "",
                      Counted(behind.entries(), "entry"));
}

void ExcuseLags(StreamList* list) {
  for (Stream& stream : *list->mutable_streams()) {
    const bool catches_up = stream.behind().advances() || stream.behind().gets_snapshot();
    if (list->node().replicas() > 1 || (catches_up && !MayVote(list->node(), stream.node()))) {
      stream.mutable_behind()->set_is_excused(true);
    }
  }
}

std::string SlowText(const Behind& behind, const Delay& delay) {
  std::string cause = CauseText(delay);
  if (IsCatchingUp(behind, delay)) {
    cause = behind.gets_snapshot() ? "it gets a snapshot" : "it is catching up";
  }
  if (IsBehind(behind)) {
    return absl::StrCat(
        "is ", EntriesText(behind), " (", BytesText(behind.bytes()), ") behind for ",
        AgeText(behind.age_ms()),
        behind.group() == 0 ? "" : absl::StrCat(", furthest in group ", behind.group()),
        cause.empty() ? "" : ": ", cause);
  }
  if (delay.cause() == "packet_loss") return absl::StrCat("gets messages late: ", cause);
  const std::string time = DurationText(delay.response_us());
  if (delay.cause() == "disk" || delay.cause() == "rejects_appends") {
    return absl::StrCat("takes ", time, " to store an entry: ", cause);
  }
  if (cause.empty() || delay.response_us() < kSlowNetworkUs) return "";
  return absl::StrCat("responds to appends after ", time, ": ", cause);
}

std::string SlowLeaderText(const Application& application, const std::vector<Delay>& delays,
                           size_t needed) {
  const auto commit =
      std::find_if(application.figures().begin(), application.figures().end(),
                   [](const Figure& figure) { return figure.name() == "commit_ms"; });
  if (commit == application.figures().end() || commit->value() < kSlowCommitMs) return "";
  std::vector<int64_t> responses_us;
  for (const Delay& delay : delays) {
    // The median hides the appends that wait for a retransmission.
    if (delay.cause() == "packet_loss" || delay.preliminary()) continue;
    if (delay.response_us() > 0) responses_us.push_back(delay.response_us());
  }
  if (responses_us.size() < needed) return "";
  std::sort(responses_us.begin(), responses_us.end());
  const int64_t response_us = needed == 0 ? 0 : responses_us[needed - 1];
  const auto commit_us = static_cast<int64_t>(1000 * commit->value());
  if (commit_us < 2 * response_us) return "";
  return absl::StrCat("takes ", DurationText(commit_us), " to commit an entry, and its followers ",
                      DurationText(response_us), " to store it: its own disk or Raft is slow");
}

bool HasExpiry(int64_t expires_s, absl::Time now) {
  return expires_s != 0 && absl::FromUnixSeconds(expires_s) - now < kExpiresNever;
}

bool ExpiresSoon(int64_t expires_s, absl::Time now) {
  return expires_s != 0 && absl::FromUnixSeconds(expires_s) - now < kExpiresSoon;
}

std::string ProgressText(const Transfer& transfer) {
  std::string sent = BytesText(transfer.bytes_sent());
  if (transfer.bytes_total() == 0) return sent;
  return absl::StrCat(sent, " of ", BytesText(transfer.bytes_total()), " (",
                      100 * transfer.bytes_sent() / transfer.bytes_total(), "%)");
}

std::string ExpiryText(int64_t expires_s, absl::Time now) {
  const absl::Time time = absl::FromUnixSeconds(expires_s);
  return absl::StrCat(time <= now ? "EXPIRED " : "expires ",
                      absl::FormatTime("%Y-%m-%d %H:%M UTC", time, absl::UTCTimeZone()));
}

std::vector<Problem> FindLocalProblems(const StreamList& list) {
  const Node& node = list.node();
  std::vector<Problem> problems;
  if (IsBlocked(node)) {
    problems.push_back(
        MakeProblem(PROBLEM_BLOCKED, node.node(),
                    absl::StrCat("the event loop has been blocked for ", AgeText(node.blocked_ms()),
                                 ", so all that this node shows is as old")));
  }
  if (node.accepts_plain_text()) {
    problems.push_back(
        MakeProblem(PROBLEM_PLAIN_TEXT, node.node(),
                    "this node accepts plain text; remove tls_optional when all have TLS"));
  }
  for (const Stream& stream : list.streams()) {
    if (Matters(stream)) AddLocalProblems(node, stream, &problems);
  }
  return problems;
}

std::vector<Problem> FindProblems(const StreamList& list, absl::Time now) {
  const Node& node = list.node();
  std::vector<Problem> problems;
  if (!node.alarm().empty()) {
    problems.push_back(
        MakeProblem(PROBLEM_ALARM, node.node(), absl::StrCat("alarm: ", node.alarm())));
  }
  if (ExpiresSoon(node.certificate_expires_s(), now)) {
    problems.push_back(MakeProblem(PROBLEM_CERTIFICATE, node.node(),
                                   absl::StrCat("the certificate of this node ",
                                                ExpiryText(node.certificate_expires_s(), now))));
  }
  for (Problem& problem : FindLocalProblems(list)) problems.push_back(std::move(problem));
  for (const Stream& stream : list.streams()) {
    if (Matters(stream)) AddOtherProblems(stream, now, &problems);
  }
  AddReportedProblems(list, &problems);
  AddOwnSlowness(list, &problems);
  for (const Problem& problem : list.cluster().problems()) {
    if (problem.groups().empty()) continue;
    problems.push_back(MakeProblem(problem.kind(), problem.node(),
                                   std::string(absl::StripSuffix(problem.text(), "."))));
  }
  return problems;
}

std::vector<std::string> ProblemsOf(const StreamList& list, absl::Time now) {
  std::vector<std::string> texts;
  for (const Problem& problem : FindProblems(list, now)) texts.push_back(problem.text());
  return texts;
}

std::vector<std::string> ProblemsElsewhere(const StreamList& list, absl::Time now) {
  const std::vector<Problem> own = FindProblems(list, now);
  std::vector<std::string> texts;
  for (const Member& member : list.cluster().members()) {
    const bool seen_here = absl::c_any_of(own, [&](const Problem& problem) {
      return IsAboutProgress(problem.kind()) && problem.node() == member.node();
    });
    // A drain is intended, and each node shows its own.
    const Stream* const stream = StreamTo(list, member.node());
    const bool drained = stream != nullptr && !DrainText(*stream).empty();
    if (member.problem().empty() || seen_here || drained) continue;
    texts.push_back(absl::StrCat("node ", NameOf(member), " ", member.problem()));
  }
  return texts;
}

}  // namespace hawser::admin
