#include "admin/diagnosis/health.h"

#include <algorithm>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

constexpr absl::Duration kExpiresSoon = absl::Hours(7 * 24);
constexpr absl::Duration kExpiresNever = absl::Hours(100 * 365 * 24);
constexpr int64_t kBehindMs = 10000;
constexpr double kSlowCommitMs = 50;
// Frames arrive every 100 ms, or every 2 s from a busy peer with little credit.
constexpr int64_t kSilentMs = 2500;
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

void AddProblemsOf(const Node& node, const Stream& stream, absl::Time now,
                   std::vector<Problem>* problems) {
  // A node that is not a member, such as one that was removed, may leave at any time.
  if (stream.not_member() || (stream.provisional() && !Responds(stream))) return;
  const std::string peer = absl::StrCat("peer ", NameOf(stream));
  const auto add = [&](Problem::About about, const std::string& text) {
    if (!text.empty()) problems->push_back({about, stream.node(), absl::StrCat(peer, " ", text)});
  };
  if (ShowsState(node, stream)) {
    add(Problem::About::kMember,
        Responds(stream) ? SlowText(stream.behind(), stream.delay()) : DownText(stream));
  }
  if (stream.down_ms() >= kDrainForgottenMs) add(Problem::About::kDrain, DrainText(stream));
  if (stream.stalled()) add(Problem::About::kStream, "acknowledges nothing");
  if (stream.too_large_bytes() != 0) {
    add(Problem::About::kStream, absl::StrCat("misses a message: ", stream.too_large_text()));
  }
  if (stream.lacks_grpc()) {
    add(Problem::About::kStream,
        "has no working gRPC link, so a failure of RDMA would stop the stream");
  }
  if (stream.fallen_back()) {
    add(Problem::About::kFallback, absl::StrCat("uses gRPC instead of RDMA: ", stream.rdma_text()));
  }
  for (const Link& link : stream.links()) {
    if (link.up() && ExpiresSoon(link.certificate_expires_s(), now)) {
      problems->push_back({Problem::About::kCertificate, stream.node(),
                           absl::StrCat("the certificate of ", peer, " ",
                                        ExpiryText(link.certificate_expires_s(), now))});
    }
  }
}

// Adds the problems of the members about which only the reports of other nodes say something.
void AddReportedProblems(const StreamList& list, std::vector<Problem>* problems) {
  for (const Member& member : list.cluster().members()) {
    if (member.problem().empty() || member.node() == list.node().node()) continue;
    const Stream* const stream = StreamTo(list, member.node());
    if (stream != nullptr && ShowsState(list.node(), *stream)) continue;
    if (stream != nullptr && member.problem() == DrainText(*stream)) continue;
    problems->push_back({Problem::About::kMember, member.node(),
                         absl::StrCat("node ", NameOf(member), " ", member.problem())});
  }
}

}  // namespace

bool Responds(const Stream& stream) {
  return stream.state() == "up" && stream.silent_ms() < kSilentMs;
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

bool IsBehind(const Behind& behind) { return behind.age_ms() >= kBehindMs; }

std::string SlowText(const Behind& behind, const Delay& delay) {
  const std::string cause = CauseText(delay);
  if (IsBehind(behind)) {
    return absl::StrCat(
        "is ", Counted(behind.entries(), "entry"), " (", BytesText(behind.bytes()), ") behind for ",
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
    if (delay.cause() == "packet_loss") continue;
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

std::vector<Problem> FindProblems(const StreamList& list, absl::Time now) {
  std::vector<Problem> problems;
  if (!list.node().alarm().empty()) {
    problems.push_back(
        {Problem::About::kAlarm, list.node().node(), absl::StrCat("alarm: ", list.node().alarm())});
  }
  if (ExpiresSoon(list.node().certificate_expires_s(), now)) {
    problems.push_back({Problem::About::kCertificate, list.node().node(),
                        absl::StrCat("the certificate of this node ",
                                     ExpiryText(list.node().certificate_expires_s(), now))});
  }
  if (list.node().accepts_plain_text()) {
    problems.push_back({Problem::About::kStream, list.node().node(),
                        "this node accepts plain text; remove tls_optional when all have TLS"});
  }
  std::vector<Delay> delays;
  for (const Stream& stream : list.streams()) {
    AddProblemsOf(list.node(), stream, now, &problems);
    if (MayVote(list.node(), stream.node())) delays.push_back(stream.delay());
  }
  AddReportedProblems(list, &problems);
  std::string slow = list.node().leads() ? SlowLeaderText(list.node().application(), delays,
                                                          (delays.size() + 1) / 2)
                                         : "";
  // Only the leader can measure how slow this node is as a follower.
  for (const Member& member : list.cluster().members()) {
    if (slow.empty() && member.node() == list.node().node()) slow = member.problem();
  }
  if (!slow.empty()) {
    problems.push_back(
        {Problem::About::kMember, list.node().node(), absl::StrCat("this node ", slow)});
  }
  return problems;
}

std::vector<std::string> ProblemsOf(const StreamList& list, absl::Time now) {
  std::vector<std::string> texts;
  for (Problem& problem : FindProblems(list, now)) texts.push_back(std::move(problem.text));
  return texts;
}

std::vector<std::string> ProblemsElsewhere(const StreamList& list, absl::Time now) {
  const std::vector<Problem> own = FindProblems(list, now);
  std::vector<std::string> texts;
  for (const Member& member : list.cluster().members()) {
    const bool seen_here = absl::c_any_of(own, [&](const Problem& problem) {
      return problem.about == Problem::About::kMember && problem.node == member.node();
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
