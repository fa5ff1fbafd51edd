#include "admin/pages/links_card.h"

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/html.h"
#include "admin/pages/link_chart.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

// Counts both directions, because a follower sends no appends.
std::string PredictedCell(const Stream& stream) {
  uint64_t appends = 0;
  uint64_t predicted = 0;
  for (const Traffic* traffic : {&stream.sent(), &stream.received()}) {
    for (const MessageKind& kind : traffic->kinds()) {
      if (kind.type() != "MsgApp") continue;
      appends += kind.messages();
      predicted += kind.predicted();
    }
  }
  if (appends == 0) return Cell("Predicted appends", kNoValue);
  const uint64_t permille = 1000 * predicted / appends;
  return Cell("Predicted appends", absl::StrCat(permille / 10, ".", permille % 10, " %"),
              absl::StrCat("of ", CountText(appends)));
}

std::string SavedCell(const Stream& stream) {
  const uint64_t raftpb = stream.sent().raftpb_bytes() + stream.received().raftpb_bytes();
  const int64_t saved = stream.sent().bytes_saved() + stream.received().bytes_saved();
  if (raftpb == 0) return Cell("Saved by the codec", kNoValue);
  const double share = static_cast<double>(saved) / static_cast<double>(raftpb);
  return Cell("Saved by the codec", absl::StrCat(saved < 0 ? "-" : "", BytesText(std::abs(saved))),
              absl::StrFormat("%.0f %% less than protobuf", 100 * share));
}

}  // namespace

std::string LinkBadgeCell(absl::string_view label, const Stream& stream) {
  if (stream.link() == LINK_NONE) return Cell(label, kNoValue);
  return HtmlCell(
      label, absl::StrCat("<span class=\"badge ", stream.fallen_back() ? "warn" : "good", "\">",
                          LinkName(stream, stream.link()), "</span><small>for ",
                          AgeText(stream.link_age_ms()), "</small>"));
}

std::string LinkReasonCell(absl::string_view label, const Stream& stream) {
  return HtmlCell(label,
                  absl::StrCat("<span class=why>", EscapeHtml(LinkReasonNote(stream)), "</span>"));
}

std::string FallbackCell(absl::string_view label, const Stream& stream) {
  if (!stream.has_last_fallback()) return Cell(label, "none");
  const Fallback& last = stream.last_fallback();
  return HtmlCell(
      label, absl::StrCat(FallbackCost(last.pause_us(), last.messages_lost()), "<small class=why>",
                          AgeText(last.age_ms()), " ago: ", EscapeHtml(last.cause()), "</small>"));
}

std::string LinksCard(const StreamList& list, const History& history, int64_t now_ms) {
  if (list.streams().empty()) return "";
  std::string rows;
  for (const Stream& stream : list.streams()) {
    absl::StrAppend(&rows, "<tr>", PeerCell(stream), LinkBadgeCell("Link", stream),
                    LinkReasonCell("Why", stream), HtmlCell("", LinkPlot(history, stream, now_ms)),
                    FallbackCell("Last fallback", stream), PredictedCell(stream), SavedCell(stream),
                    "</tr>\n");
  }
  const std::string note = LinksNote(list);
  return absl::StrCat("<section class=card><h2>Links and codec <span class=quiet>", note,
                      note.empty() ? "" : "; ", "this node ", PollingNote(list.node()),
                      "</span></h2><table class=rows id=links><tr><th><th>Link<th>Why"
                      "<th><span class=rdma>RDMA</span> or gRPC, 10 minutes"
                      "<th>Last fallback<th>Predicted appends<th>Saved by the codec</tr>\n",
                      rows, "</table></section>\n");
}

}  // namespace hawser::admin
