#include "tools/hawserctl/stream_text.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "base/units_text.h"
#include "transport/close_reason.h"
#include "transport/connection.h"

namespace hawser::ctl {
namespace {

std::string TallyText(const admin::Tally& tally) {
  return absl::StrCat(tally.messages(), " (", BytesText(tally.bytes()), ")");
}

// Returns the link on which messages are sent, or nullptr if there is none.
const admin::Link* CurrentLink(const admin::Stream& stream) {
  for (const admin::Link& link : stream.links()) {
    if (link.kind() == stream.link() && link.up()) return &link;
  }
  return nullptr;
}

admin::Tally Queued(const admin::Stream& stream) {
  admin::Tally sum;
  for (const admin::Lane& lane : stream.lanes()) {
    sum.set_messages(sum.messages() + lane.queued().messages());
    sum.set_bytes(sum.bytes() + lane.queued().bytes());
  }
  return sum;
}

std::string SavedText(const admin::Traffic& traffic) {
  if (traffic.raftpb_bytes() == 0) return admin::kNoValue;
  return absl::StrFormat("%.0f%%", 100.0 * static_cast<double>(traffic.bytes_saved()) /
                                       static_cast<double>(traffic.raftpb_bytes()));
}

// Returns true if nothing is wrong when a connection ends with the reason `name`, as when two nodes
// connect to each other at the same time.
bool IsIntendedReason(const std::string& name) {
  for (int i = 0; i < kCloseReasonCount; ++i) {
    const auto reason = static_cast<CloseReason>(i);
    if (name == CloseReasonName(reason)) return IsIntended(reason);
  }
  return false;
}

// Returns why the last connection has ended or failed, or "" if an operator need not know.
std::string ReasonText(const admin::Stream& stream) {
  const std::string& reason = stream.state_reason();
  // Two nodes that connect to each other at the same time close one of the connections.
  if (reason.empty() || reason == "none" || reason == CloseReasonName(CloseReason::kTieLost)) {
    return "";
  }
  return absl::StrCat(reason, ": ", stream.state_text());
}

std::string StateText(const admin::Stream& stream) {
  const std::string why = ReasonText(stream);
  return absl::StrCat(StateName(stream), why.empty() ? "" : absl::StrCat(" (", why, ")"));
}

// Returns what is unusual about a stream, such as a pin or a drain, in brackets.
std::string WishText(const admin::Stream& stream) {
  std::string text;
  if (stream.pinned() != admin::LINK_NONE) {
    absl::StrAppend(&text, " [pinned to ", LinkText(stream.pinned()), "]");
  }
  if (!stream.drain().empty()) absl::StrAppend(&text, " [", stream.drain(), "]");
  if (stream.drain().empty() && stream.draining_there()) text += " [drained by the peer]";
  if (stream.lacks_fast_election()) text += " [the peer lacks fast_election]";
  if (stream.not_member()) text += " [not a member]";
  return text;
}

// Returns the link in use for a text without the head that LinksNote is part of.
std::string UsedLinkText(const admin::Stream& stream) {
  const bool emulated = stream.rdma_emulated() && stream.link() == admin::LINK_RDMA;
  return absl::StrCat(LinkText(stream.link()), emulated ? " (emulated)" : "");
}

std::string FallbackText(const admin::Fallback& fallback) {
  return absl::StrCat(AgeText(fallback.age_ms()), " ago, ",
                      admin::FallbackCost(fallback.pause_us(), fallback.messages_lost()));
}

// Returns a line for each stream that has had a fallback.
std::string FallbacksText(const admin::StreamList& list, size_t columns) {
  std::string text;
  for (const admin::Stream& stream : list.streams()) {
    if (!stream.has_last_fallback()) continue;
    text += FittingTable({{absl::StrCat("last fallback for node ", admin::NameOf(stream), ": ",
                                        FallbackText(stream.last_fallback()))}},
                         columns, {});
  }
  return text;
}

void AppendTraffic(const char* name, const admin::Traffic& traffic, std::string* text) {
  absl::StrAppend(text, name, ": ", admin::Counted(traffic.messages(), "message"), " in ",
                  admin::Counted(traffic.frames(), "frame"), ", ", BytesText(traffic.frame_bytes()),
                  " on the wire");
  if (traffic.ack_frames() > 0) {
    absl::StrAppend(text, ", and ", admin::Counted(traffic.ack_frames(), "frame"),
                    " with only acknowledgements");
  }
  absl::StrAppend(text, "\n");
  if (traffic.kinds().empty()) return;
  std::vector<std::vector<std::string>> rows = {
      {"  TYPE", "MESSAGES", "SHORT FORM", "ENCODED", "AS RAFTPB", "SAVED"}};
  for (const admin::MessageKind& kind : traffic.kinds()) {
    admin::Traffic one;
    one.set_raftpb_bytes(kind.raftpb_bytes());
    one.set_bytes_saved(static_cast<int64_t>(kind.raftpb_bytes() - kind.encoded_bytes()));
    rows.push_back({absl::StrCat("  ", kind.type()), absl::StrCat(kind.messages()),
                    absl::StrCat(kind.predicted()), BytesText(kind.encoded_bytes()),
                    BytesText(kind.raftpb_bytes()), SavedText(one)});
  }
  absl::StrAppend(text, Table(rows));
}

void AppendLinks(const admin::Stream& stream, std::string* text) {
  std::vector<std::vector<std::string>> rows = {
      {"  LINK", "UP", "REMOTE", "UNACKED", "CREDIT", "RTT LAST", "MIN", "P50", "P99", "MAX"}};
  for (const admin::Link& link : stream.links()) {
    const admin::Durations& rtt = link.rtt();
    const auto round_trip = [&](int64_t us) {
      return rtt.count() == 0 ? std::string(admin::kNoValue) : DurationText(us);
    };
    rows.push_back(
        {absl::StrCat(link.kind() == stream.link() ? "* " : "  ", LinkText(link.kind())),
         link.up() ? "yes" : "no",
         link.remote_address().empty() ? admin::kNoValue : link.remote_address(),
         absl::StrCat(link.frames_unacknowledged()), absl::StrCat(link.credit_units_left()),
         link.up() ? round_trip(rtt.last_us()) : admin::kNoValue, round_trip(rtt.min_us()),
         round_trip(rtt.p50_us()), round_trip(rtt.p99_us()), round_trip(rtt.max_us())});
  }
  absl::StrAppend(text, Table(rows));
  for (const admin::Link& link : stream.links()) {
    if (link.segments_retransmitted() > 0) {
      absl::StrAppend(text, "TCP has retransmitted ", link.segments_retransmitted(), " of ",
                      admin::Counted(link.segments_sent(), "segment"), "\n");
    }
    if (!admin::HasExpiry(link.certificate_expires_s(), absl::Now())) continue;
    absl::StrAppend(text, "certificate of the peer on ", LinkText(link.kind()), " ",
                    admin::ExpiryText(link.certificate_expires_s(), absl::Now()), "\n");
  }
}

void AppendLimits(const admin::Stream& stream, std::string* text) {
  if (stream.window_bytes() == 0) return;
  const std::string recent = admin::WaitsNote(stream);
  absl::StrAppend(text, "limited by: ", recent.empty() ? "nothing" : recent,
                  " in the last seconds\n");
  for (const admin::Wait& wait : stream.waits()) {
    if (wait.total_us() == 0) continue;
    absl::StrAppend(text, "  total wait for ", wait.reason(), ": ", DurationText(wait.total_us()),
                    "\n");
  }
  absl::StrAppend(text, "window: ", BytesText(stream.window_bytes()), ", ", stream.window_mode(),
                  "\n");
}

void AppendLedger(const admin::Stream& stream, std::string* text) {
  const admin::Ledger& ledger = stream.ledger();
  absl::StrAppend(text, "ledger: accepted ", TallyText(ledger.accepted()), " = queued ",
                  TallyText(ledger.queued()), " + in flight ", TallyText(ledger.in_flight()),
                  " + acknowledged ", TallyText(ledger.acknowledged()), " + superseded ",
                  TallyText(ledger.superseded()), " + lost ", TallyText(ledger.lost_total()), "\n");
  for (const admin::ReasonTally& lost : ledger.lost()) {
    absl::StrAppend(text, "  lost ", lost.reason(), ": ", TallyText(lost.tally()), "\n");
  }
  for (const admin::ReasonCount& refused : stream.refused()) {
    absl::StrAppend(text, "  sends refused ", refused.reason(), ": ", refused.count(), "\n");
  }
}

void AppendCalls(const admin::Calls& calls, std::string* text) {
  if (calls.waiting() + calls.received() == 0 && calls.done().empty()) return;
  const auto done_text = [](std::string* out, const admin::ReasonCount& done) {
    absl::StrAppend(out, done.reason(), " ", done.count());
  };
  absl::StrAppend(text, "calls to the peer: ", calls.waiting(), " waiting; completed: ",
                  calls.done().empty() ? "none" : absl::StrJoin(calls.done(), ", ", done_text),
                  "; late responses: ", calls.answers_late(), "\n");
  absl::StrAppend(text, "calls from the peer: ", calls.received(), " received, ", calls.served(),
                  " waiting\n");
}

// Returns a table of the node's endpoints, or an empty string if there are none. Without `all`,
// has only those at which calls have failed: an operator cannot change a slow handler.
std::string EndpointsText(const admin::Node& node, bool all) {
  Rows rows = {{"ENDPOINT", "CALLS", "NOT PERMITTED", "EXPIRED", "OVER 1 MS", "SLOWEST"}};
  for (const admin::Endpoint& endpoint : node.endpoints()) {
    if (!all && endpoint.refused() + endpoint.expired() == 0) continue;
    const char* const not_slow = endpoint.calls() == 0 ? admin::kNoValue : "under 1 ms";
    rows.push_back({endpoint.name(), absl::StrCat(endpoint.calls()),
                    absl::StrCat(endpoint.refused()), absl::StrCat(endpoint.expired()),
                    absl::StrCat(endpoint.slow()),
                    endpoint.slow() == 0 ? not_slow : DurationText(endpoint.slowest_us())});
  }
  return rows.size() == 1 ? "" : Table(rows);
}

// Returns a table of the transfers that are running, or an empty string if there are none.
std::string TransfersText(const admin::StreamList& list, size_t columns) {
  if (list.node().transfers().empty()) return "";
  std::vector<std::vector<std::string>> rows = {
      {"TRANSFER", "NODE", "STARTED BY", "AGE", "SENT", "RECEIVED"}};
  for (const admin::Transfer& transfer : list.node().transfers()) {
    const bool has_group = transfer.name() == "snapshot" && transfer.group() != 0;
    rows.push_back(
        {has_group ? absl::StrCat("snapshot of group ", transfer.group()) : transfer.name(),
         FittingName(admin::NameIn(list, transfer.node()), columns),
         transfer.call() == 0 ? "peer" : "this node", AgeText(transfer.age_ms()),
         admin::ProgressText(transfer), BytesText(transfer.bytes_received())});
  }
  const uint64_t more = list.node().transfers_unlisted();
  return Table(rows) + (more == 0 ? "" : absl::StrCat("and ", more, " more that wait\n"));
}

// Returns a table of the paths for RDMA links, or "" if there is at most one.
std::string PathsText(const admin::Stream& stream) {
  if (stream.rdma_paths_size() < 2) return "";
  std::vector<std::vector<std::string>> rows = {{"  RDMA FROM", "TO", "STATE"}};
  for (const admin::RdmaPath& path : stream.rdma_paths()) {
    std::string state = path.in_use() ? "in use" : "not in use";
    if (!path.in_use() && !path.failure().empty()) {
      state = absl::StrCat("failed ", AgeText(path.failed_age_ms()), " ago: ", path.failure());
    }
    rows.push_back({absl::StrCat("  ", path.local_address()), path.remote_address(), state});
  }
  return Table(rows);
}

// Returns the lines above the table of streams. Without `all`, omits that a node does not poll.
std::string HeadText(const admin::StreamList& list, bool all) {
  const admin::Node& node = list.node();
  const std::string links = admin::LinksNote(list);
  std::string text = absl::StrCat("node ", admin::NameOf(node), " of ", node.cluster_id(),
                                  node.listen_address() == kNoListener
                                      ? ", on the connections of its application"
                                      : absl::StrCat(", listening on ", node.listen_address()),
                                  links.empty() ? "" : ", ", links, "\n");
  const bool polls = node.polling().spin_us() > 0 || node.polling().rdma_spin_us_max() > 0;
  if (polls || (all && node.has_polling())) {
    absl::StrAppend(&text, "this node ", admin::PollingNote(node), "\n");
  }
  const absl::Time now = absl::Now();
  if (admin::HasExpiry(node.certificate_expires_s(), now)) {
    absl::StrAppend(&text, "certificate ", admin::ExpiryText(node.certificate_expires_s(), now),
                    "\n");
  }
  for (const admin::ReasonCount& refused : node.refused()) {
    if (IsIntendedReason(refused.reason())) continue;
    absl::StrAppend(&text, "connections refused, ", refused.reason(), ": ", refused.count(), "\n");
  }
  return text;
}

// Returns the cells NODE, STATE, LINK and SINCE, followed by `more`.
std::vector<std::string> StreamCells(const admin::Stream& stream, size_t columns,
                                     const std::vector<std::string>& more) {
  std::vector<std::string> cells = {
      FittingName(admin::NameOf(stream), columns), StateName(stream), LinkText(stream.link()),
      AgeText(CurrentLink(stream) == nullptr ? stream.down_ms() : stream.link_age_ms())};
  cells.insert(cells.end(), more.begin(), more.end());
  return cells;
}

// Returns what is unusual about a stream: why it is down, why it does not use RDMA, or a drain.
std::string WhyText(const admin::Stream& stream) {
  const std::string why = stream.state() == "up" ? admin::LinkNote(stream) : ReasonText(stream);
  return std::string(absl::StripLeadingAsciiWhitespace(why + WishText(stream)));
}

// Returns a line for each problem of a member that the table of streams does not show.
std::string MemberProblemsText(const admin::StreamList& list, size_t columns) {
  std::string text;
  for (const admin::Member& member : list.cluster().members()) {
    const admin::Stream* const stream = admin::StreamTo(list, member.node());
    if (member.problem().empty() || (stream != nullptr && !admin::Responds(*stream))) continue;
    text += FittingTable({{absl::StrCat("node ", admin::NameOf(member), " ", member.problem())}},
                         columns, {});
  }
  return text;
}

}  // namespace

std::string LinkText(admin::LinkKind kind) {
  if (kind == admin::LINK_GRPC) return "grpc";
  return kind == admin::LINK_RDMA ? "rdma" : admin::kNoValue;
}

std::string StateName(const admin::Stream& stream) {
  const bool silent = stream.state() == "up" && !admin::Responds(stream);
  return absl::StrCat(admin::StateWord(stream), stream.stalled() ? ", stalled"
                                                : silent         ? ", silent"
                                                                 : "");
}

std::string StreamsText(const admin::StreamList& list, size_t columns) {
  Rows rows = {{"NODE", "STATE", "LINK", "SINCE", "RTT", "QUEUED", "LOST", ""}};
  for (const admin::Stream& stream : list.streams()) {
    const admin::Link* const link = CurrentLink(stream);
    const bool measured = link != nullptr && link->rtt().count() > 0;
    rows.push_back(
        StreamCells(stream, columns,
                    {measured ? DurationText(link->rtt().p50_us()) : admin::kNoValue,
                     absl::StrCat(Queued(stream).messages()),
                     absl::StrCat(stream.ledger().lost_total().messages()), WhyText(stream)}));
    if (!rows.back().back().empty()) rows.front().back() = "WHY";
  }
  return absl::StrCat(HeadText(list, /*all=*/false),
                      FittingTable(std::move(rows), columns, {"QUEUED", "RTT"}),
                      FallbacksText(list, columns), MemberProblemsText(list, columns),
                      TransfersText(list, columns), EndpointsText(list.node(), /*all=*/false));
}

std::string WideStreamsText(const admin::StreamList& list, size_t columns) {
  Rows rows = {{"NODE", "STATE", "LINK", "SINCE", "QUEUED", "IN FLIGHT", "RTT P50", "P99", "SENT",
                "SAVED", "LOST", "UP/FALL", "WHY"}};
  for (const admin::Stream& stream : list.streams()) {
    const admin::Link* const link = CurrentLink(stream);
    rows.push_back(
        StreamCells(stream, columns,
                    {TallyText(Queued(stream)), TallyText(stream.ledger().in_flight()),
                     link == nullptr ? admin::kNoValue : DurationText(link->rtt().p50_us()),
                     link == nullptr ? admin::kNoValue : DurationText(link->rtt().p99_us()),
                     absl::StrCat(stream.sent().messages()), SavedText(stream.sent()),
                     absl::StrCat(stream.ledger().lost_total().messages()),
                     absl::StrCat(stream.upgrades(), "/", stream.fallbacks()),
                     absl::StrCat(admin::LinkReasonNote(stream), WishText(stream))}));
  }
  return absl::StrCat(HeadText(list, /*all=*/true), Table(rows), FallbacksText(list, columns),
                      TransfersText(list, columns), EndpointsText(list.node(), /*all=*/true));
}

std::string StreamText(const admin::Stream& stream) {
  std::string text = absl::StrCat(
      "stream to node ", admin::NameOf(stream),
      stream.name().empty() ? "" : absl::StrCat(" (id ", stream.node(), ")"),
      stream.provisional() ? " (provisional)" : "", ", dialed at ",
      stream.addresses().empty() ? "no address" : absl::StrJoin(stream.addresses(), ", "), "\n",
      "state: ", StateText(stream), ", for ", AgeText(admin::StateAgeMs(stream)), "\n");
  absl::StrAppend(&text, "link: ", UsedLinkText(stream), " for ", AgeText(stream.link_age_ms()),
                  ", ", stream.link_state(), ": ", stream.link_reason(), WishText(stream), "\n");
  if (!stream.rdma_text().empty()) absl::StrAppend(&text, "rdma: ", stream.rdma_text(), "\n");
  if (stream.has_last_fallback()) {
    absl::StrAppend(&text, "last fallback: ", FallbackText(stream.last_fallback()), ": ",
                    stream.last_fallback().cause(), "\n");
  }
  absl::StrAppend(&text, PathsText(stream));
  AppendLinks(stream, &text);
  absl::StrAppend(&text, "epochs: sent ", stream.send_epoch(), ", received ",
                  stream.receive_epoch(), "; peer incarnation ", absl::Hex(stream.incarnation()),
                  stream.checksums() ? "; with checksums" : "", "\n");
  std::vector<std::vector<std::string>> rows = {
      {"  LANE", "QUEUED", "IN FLIGHT", "UNACKNOWLEDGED"}};
  for (const admin::Lane& lane : stream.lanes()) {
    rows.push_back({absl::StrCat("  ", lane.name()), TallyText(lane.queued()),
                    TallyText(lane.in_flight()), BytesText(lane.unacknowledged_frame_bytes())});
  }
  absl::StrAppend(&text, Table(rows));
  AppendLimits(stream, &text);
  AppendLedger(stream, &text);
  AppendTraffic("sent", stream.sent(), &text);
  AppendTraffic("received", stream.received(), &text);
  if (const admin::Compression& counts = stream.compression(); counts.messages() > 0) {
    absl::StrAppend(&text, "compression: ", BytesText(counts.payload_bytes()),
                    " of payloads sent as ", BytesText(counts.sent_bytes()), "; ",
                    counts.messages_plain(), " of ", admin::Counted(counts.messages(), "message"),
                    " not compressed\n");
  }
  if (const uint64_t bytes = stream.compression().history_bytes(); bytes > 0) {
    absl::StrAppend(&text, "compression: as a stream, with ", BytesText(bytes), " of memory\n");
  }
  AppendCalls(stream.calls(), &text);
  absl::StrAppend(&text, "connects ", stream.connects(), ", disconnects ", stream.disconnects(),
                  ", switches ", stream.switches(), " (", stream.upgrades(),
                  " to RDMA), fallbacks ", stream.fallbacks(), "; leased memory ",
                  BytesText(stream.leased_bytes()), ", copied messages ",
                  stream.messages_copied_out(), "\n");
  return text;
}

std::string ChangeText(const admin::Stream& stream) {
  std::string link = UsedLinkText(stream);
  if (!admin::IsGrpcOnly(stream) || stream.fallen_back()) {
    absl::StrAppend(&link, "  ", stream.link_state(), ": ", stream.link_reason());
  }
  return absl::StrCat("node ", admin::NameOf(stream), "  ", link, WishText(stream), "  ",
                      StateText(stream), "  epochs ", stream.send_epoch(), "/",
                      stream.receive_epoch(), "  lost ", stream.ledger().lost_total().messages());
}

}  // namespace hawser::ctl
