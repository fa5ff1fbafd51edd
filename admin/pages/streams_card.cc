#include "admin/pages/streams_card.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/charts.h"
#include "admin/pages/html.h"
#include "admin/pages/link_chart.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

constexpr int64_t kPlotMs = 600000;

// The state of a stream, and how long it has lasted.
struct ShownState {
  std::string name;
  std::string age;
};

ShownState ShownStateOf(const Stream& stream) {
  const std::string age = absl::StrCat("for ", AgeText(StateAgeMs(stream)));
  const bool up = stream.state() == "up";
  // The status does not say when a stall or a drain has begun.
  const std::string other_age = up ? absl::StrCat("connected ", age) : age;
  if (stream.stalled()) return {"stalled", other_age};
  if (up && !Responds(stream)) return {"silent", absl::StrCat("for ", AgeText(stream.silent_ms()))};
  if (!stream.drain().empty()) return {stream.drain(), other_age};
  if (stream.draining_there()) return {"drained by the peer", other_age};
  return {StateWord(stream), age};
}

// Returns a line in a smaller font that can be broken, or "" if `text` is empty.
std::string NoteHtml(absl::string_view text) {
  return text.empty() ? "" : absl::StrCat("<small class=why>", TextHtml(text), "</small>");
}

std::string RoundTripCell(const Stream& stream) {
  for (const Link& link : stream.links()) {
    if (link.kind() != stream.link() || !link.up() || link.rtt().count() == 0) continue;
    return Cell("Round trip", DurationText(link.rtt().p50_us()),
                absl::StrCat("p99 ", DurationText(link.rtt().p99_us())));
  }
  return Cell("Round trip", kNoValue);
}

std::string MessagesCell(const Stream& stream, const StreamSample& sample) {
  const std::string waits = WaitsNote(stream);
  // The newest sample is up to 10 s old.
  const StreamSample& newest = Responds(stream) ? sample : StreamSample::default_instance();
  return HtmlCell("Messages",
                  absl::StrCat(RateText(newest.messages_per_s()), "<small>",
                               ByteRateText(newest.sent_bytes_per_s()), "</small><small>",
                               stream.ledger().lost_total().messages(), " lost</small>",
                               NoteHtml(waits.empty() ? "" : absl::StrCat("limited by ", waits))));
}

// Counts both directions, because a follower sends no appends.
std::string PredictedText(const Stream& stream) {
  const MessageKind sent = AppendsOf(stream.sent());
  const MessageKind received = AppendsOf(stream.received());
  const uint64_t appends = sent.messages() + received.messages();
  if (appends == 0) return "no appends";
  return absl::StrCat(ShareText(sent.predicted() + received.predicted(), appends), " predicted");
}

std::string CodecCell(const Stream& stream) {
  const uint64_t raftpb = stream.sent().raftpb_bytes() + stream.received().raftpb_bytes();
  const int64_t saved = stream.sent().bytes_saved() + stream.received().bytes_saved();
  if (raftpb == 0) return Cell("Codec", kNoValue);
  const double share = static_cast<double>(saved) / static_cast<double>(raftpb);
  if (saved < 0) {
    return Cell("Codec", PredictedText(stream),
                absl::StrFormat("%.0f %% more than protobuf", -100 * share));
  }
  return HtmlCell(
      "Codec", absl::StrFormat("%s<small>%s saved</small><small>%.0f %% less than protobuf</small>",
                               PredictedText(stream), BytesText(saved), 100 * share));
}

// Returns the cost and the age of the last fallback. `cause` follows the age.
std::string FallbackCellWith(absl::string_view label, const Stream& stream,
                             absl::string_view cause) {
  if (!stream.has_last_fallback()) return Cell(label, "none");
  const Fallback& last = stream.last_fallback();
  return HtmlCell(
      label,
      absl::StrCat("<span class=why>", FallbackCost(last.pause_us(), last.messages_lost()),
                   "</span>", NoteHtml(absl::StrCat(AgeText(last.age_ms()), " ago", cause))));
}

// Returns true if the page's banner says why `stream` does not use RDMA.
bool IsCauseInBanner(const Stream& stream) { return stream.fallen_back() && !stream.not_member(); }

// Returns a row with the causes that are too long for a cell, or "" if there are none.
std::string CausesRow(const Stream& stream) {
  std::string html = IsCauseInBanner(stream) ? "" : NoteHtml(CauseForGrpc(stream));
  if (stream.has_last_fallback() && !IsInFallback(stream)) {
    html += NoteHtml(absl::StrCat("Last fallback: ", stream.last_fallback().cause()));
  }
  if (html.empty()) return "";
  return absl::StrCat("<tr class=causes data-key=causes", stream.node(), "><td colspan=9>", html,
                      "</td></tr>\n");
}

std::string StreamRow(const Stream& stream, const History& history, const PlotFrame& frame) {
  const std::string why = stream.fallen_back() ? "rdma failed" : stream.link_reason();
  return absl::StrCat(
      "<tr data-key=", stream.node(), ">", PeerCell(stream), StateCell("State", stream),
      LinkBadgeCell("Link", stream),
      HtmlCell("Why", absl::StrCat("<span class=why>", TextHtml(why), "</span>")),
      RoundTripCell(stream), MessagesCell(stream, NewestOf(history, stream.node())),
      HtmlCell("", LinkPlot(history, stream, frame) + MessagesPlot(history, stream.node(), frame)),
      FallbackCellWith("Last fallback", stream, ""), CodecCell(stream), "</tr>\n",
      CausesRow(stream));
}

}  // namespace

std::string StateCell(absl::string_view label, const Stream& stream) {
  const ShownState state = ShownStateOf(stream);
  return HtmlCell(
      label, absl::StrCat(Badge(Responds(stream) && !stream.stalled(), state.name), "<small>",
                          state.age, "</small>",
                          NoteHtml(stream.lacks_fast_election() ? "lacks fast_election" : "")));
}

std::string LinkBadgeCell(absl::string_view label, const Stream& stream) {
  if (stream.link() == LINK_NONE) return Cell(label, kNoValue);
  const bool warns = stream.fallen_back() || stream.lacks_grpc();
  return HtmlCell(label, absl::StrCat("<span class=\"badge ", warns ? "warn" : "good", "\">",
                                      LinkName(stream, stream.link()), "</span><small>for ",
                                      AgeText(stream.link_age_ms()), "</small>"));
}

std::string LinkReasonCell(absl::string_view label, const Stream& stream) {
  const std::string why = IsCauseInBanner(stream) ? "rdma failed" : LinkReasonNote(stream);
  return HtmlCell(label, absl::StrCat("<span class=why>", TextHtml(why), "</span>"));
}

std::string FallbackCell(absl::string_view label, const Stream& stream) {
  return FallbackCellWith(label, stream, absl::StrCat(": ", stream.last_fallback().cause()));
}

std::string StreamsCard(const StreamList& list, const History& history, int64_t now_ms) {
  const PlotFrame frame = FrameOf(history, now_ms, kPlotMs);
  std::string rows;
  for (const Stream& stream : list.streams()) rows += StreamRow(stream, history, frame);
  if (list.streams().empty()) rows = "<tr><td colspan=9>This node has no peers.</td></tr>";
  const std::string note = LinksNote(list);
  return absl::StrCat("<section class=card data-key=streams><h2>Streams <span class=quiet>", note,
                      note.empty() ? "" : "; ", "this node ", PollingNote(list.node()),
                      "; plots show the last ", SpanText(frame),
                      "</span></h2><table class=rows id=streams><tr><th><th>State<th>Link<th>Why"
                      "<th>Round trip<th>Messages<th><span class=rdma>RDMA</span> or gRPC; messages"
                      "<th>Last fallback<th>Codec</tr>\n",
                      rows, "</table></section>\n");
}

}  // namespace hawser::admin
