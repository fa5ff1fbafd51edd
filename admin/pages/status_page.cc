#include "admin/pages/status_page.h"

#include <prometheus/metric_family.h>

#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/charts.h"
#include "admin/pages/cluster_card.h"
#include "admin/pages/html.h"
#include "admin/pages/metrics.h"
#include "admin/pages/page_files.h"
#include "admin/pages/streams_card.h"
#include "base/json_text.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

constexpr char kHtml[] = "text/html; charset=utf-8";
constexpr int kEventsShown = 25;

// Returns the tag for the name of `event`. A stream that has stopped working has a red event of its
// own.
const char* EventTag(const Event& event) {
  if (!event.problem()) return "<span>";
  const bool continues = event.what() == "fallback" || event.what() == "messages lost";
  return continues ? "<span class=warn>" : "<span class=bad>";
}

// Returns the explanation of `event`, without the cause of a fallback that the page states already.
std::string WhyText(const Event& event, const StreamList& list) {
  const Stream* const stream = StreamTo(list, event.node());
  if (stream == nullptr || event.what() != "fallback") return event.why();
  const std::string cause = absl::StrCat(": ", stream->last_fallback().cause(), "; ");
  return absl::StrReplaceAll(event.why(), {{cause, "; "}});
}

std::string EventsCard(const StreamList& list, const History& history, uint64_t node,
                       int64_t now_ms) {
  std::string rows;
  int shown = 0;
  for (auto event = history.events().rbegin(); event != history.events().rend(); ++event) {
    if (node != 0 && event->node() != node) continue;
    if (++shown > kEventsShown) break;
    const std::string peer = event->node() == 0 ? "" : absl::StrCat("peer ", NameOf(*event));
    const std::string count = event->count() > 1 ? absl::StrCat(" (", event->count(), ")") : "";
    absl::StrAppend(&rows, "<tr><td>", ClockText(event->time_ms()),
                    event->last_ms() / 1000 > event->time_ms() / 1000
                        ? absl::StrCat(" to ", ClockText(event->last_ms()))
                        : "",
                    "<small>", AgeText(now_ms - event->last_ms()), " ago</small></td>",
                    NameCell("", EscapeHtml(peer)), "<td>", EventTag(*event),
                    EscapeHtml(event->what()), count, "</span></td><td class=text>",
                    TextHtml(WhyText(*event, list)), "</td></tr>\n");
  }
  if (rows.empty()) rows = "<tr><td>Nothing has happened in the last hour.</td></tr>";
  return absl::StrCat(
      "<section class=card><h2>Events <span class=quiet>UTC</span></h2>"
      "<table id=events>",
      rows, "</table></section>\n");
}

std::string GroupsCard(const History& history) {
  if (history.samples().empty() || history.samples().rbegin()->groups_size() < 2) return "";
  std::string rows;
  for (const GroupSample& group : history.samples().rbegin()->groups()) {
    absl::StrAppend(&rows, "<tr>", Cell("Raft group", absl::StrCat(group.group())),
                    Cell("Messages", RateText(group.messages_per_s())),
                    Cell("Payload", ByteRateText(group.bytes_per_s())), "</tr>");
  }
  return absl::StrCat(
      "<section class=card><h2>Busiest groups</h2><table class=rows><tr><th>Raft group"
      "<th>Messages<th>Payload</tr>",
      rows, "</table></section>\n");
}

std::string TransfersCard(const StreamList& list) {
  if (list.node().transfers().empty()) return "";
  std::string rows;
  for (const Transfer& transfer : list.node().transfers()) {
    absl::StrAppend(&rows, "<tr>", Cell("Name", transfer.name()),
                    NameCell("Peer", EscapeHtml(NameIn(list, transfer.node()))),
                    Cell("Sent", ProgressText(transfer)),
                    Cell("Received", BytesText(transfer.bytes_received())),
                    Cell("Age", AgeText(transfer.age_ms())), "</tr>");
  }
  return absl::StrCat(
      "<section class=card><h2>Snapshots and content</h2><table class=rows><tr><th>Name"
      "<th>Peer<th>Sent<th>Received<th>Age</tr>",
      rows, "</table></section>\n");
}

HttpResponse Page(const Node& node, const std::string& title, const std::string& main) {
  return {
      200, kHtml,
      absl::StrCat("<!DOCTYPE html>\n<html lang=en><head><meta charset=utf-8>"
                   "<meta name=viewport content=\"width=device-width\">"
                   "<noscript><meta http-equiv=refresh content=10></noscript>"
                   "<link rel=stylesheet href=/style.css><link rel=icon href=\"data:,\">"
                   "<script src=/live.js defer></script><title>",
                   EscapeHtml(title), "</title></head>\n<body><header><h1><a href=/>Node ",
                   EscapeHtml(NameOf(node)), "</a></h1><span class=quiet>",
                   EscapeHtml(node.cluster_id()), ", ", EscapeHtml(node.listen_address()),
                   "</span></header>\n<div class=\"banner bad\" id=lost hidden>This node does not "
                   "respond. The page shows its last state.</div>\n<main>",
                   main, "</main></body></html>\n")};
}

HttpResponse FrontPage(const StreamList& list, const History& history, absl::Time now) {
  const int64_t now_ms = absl::ToUnixMillis(now);
  const std::vector<Problem> problems = FindProblems(list, now);
  const std::string title = absl::StrCat(problems.empty() ? "" : "! ", "Node ", NameOf(list.node()),
                                         ", ", list.node().cluster_id());
  return Page(
      list.node(), title,
      absl::StrCat(Banner(list, problems), ClusterCard(list), StreamsCard(list, history, now_ms),
                   "<div class=columns><div>", EventsCard(list, history, 0, now_ms), "</div><div>",
                   TransfersCard(list), GroupsCard(history), "</div></div>"));
}

std::string LimitRows(const Stream& stream) {
  if (stream.window_bytes() == 0) return "";
  const std::string waits = WaitsNote(stream);
  return absl::StrCat(
      "<tr><td>Limited by</td>", Cell("", waits.empty() ? "nothing" : waits, "in the last seconds"),
      "</tr><tr><td>Window</td>", Cell("", BytesText(stream.window_bytes())), "</tr>");
}

std::string StateCard(const Stream& stream) {
  const auto reason = [](const std::string& name, const std::string& text) {
    return name.empty() || name == "none" ? kNoValue : absl::StrCat(name, ": ", text);
  };
  std::string rows = absl::StrCat(
      "<tr><td>State</td>", StateCell("", stream),
      "</tr><tr><td>Why the last connection ended</td><td class=text>",
      TextHtml(reason(stream.down_reason(), stream.down_text())),
      "</td></tr><tr><td>Why there is no connection now</td><td class=text>",
      TextHtml(stream.state() == "up" ? kNoValue
                                      : reason(stream.state_reason(), stream.state_text())),
      "</td></tr><tr><td>Link</td>", LinkBadgeCell("", stream), "</tr><tr><td>Why this link</td>",
      LinkReasonCell("", stream), "</tr><tr><td>Last fallback</td>", FallbackCell("", stream),
      "</tr>", LimitRows(stream));
  if (!absl::StrContains(LinkReasonNote(stream), stream.rdma_text())) {
    const bool has_rdma = IsLinkUp(stream, LINK_RDMA);
    absl::StrAppend(&rows, "<tr><td>", has_rdma ? "RDMA link" : "Why there is no RDMA link",
                    "</td><td class=text>", TextHtml(stream.rdma_text()), "</td></tr>");
  }
  if (stream.lacks_fast_election()) {
    rows +=
        "<tr><td>Fast elections</td><td class=text>off wherever the peer votes: it lacks the "
        "option fast_election</td></tr>";
  }
  if (const Compression& counts = stream.compression(); counts.payload_bytes() > 0) {
    absl::StrAppend(&rows, "<tr><td>Compression</td>",
                    Cell("", absl::StrCat(counts.sent_bytes() * 100 / counts.payload_bytes(), " %"),
                         absl::StrCat("of ", BytesText(counts.payload_bytes()), " of payloads",
                                      counts.history_bytes() > 0 ? ", as a stream" : "")),
                    "</tr>");
  }
  if (!stream.name().empty()) {
    absl::StrAppend(&rows, "<tr><td>Node id</td><td>", stream.node(), "</td></tr>");
  }
  absl::StrAppend(&rows, "<tr><td>Addresses</td><td class=text>",
                  EscapeHtml(stream.addresses().empty() ? "none: the peer connects"
                                                        : absl::StrJoin(stream.addresses(), ", ")),
                  "</td></tr>");
  return absl::StrCat("<section class=card><h2>Stream to node ", EscapeHtml(NameOf(stream)),
                      "</h2><table>", rows, "</table></section>\n");
}

double ValueOf(const prometheus::ClientMetric& metric, prometheus::MetricType type) {
  if (type == prometheus::MetricType::Counter) return metric.counter.value;
  if (type == prometheus::MetricType::Gauge) return metric.gauge.value;
  return static_cast<double>(metric.histogram.sample_count);
}

// Returns all figures of one stream that are not 0.
std::string FiguresCard(const StreamList& list, const std::string& node) {
  std::string rows;
  for (const prometheus::MetricFamily& family : MetricsOf(list)) {
    for (const prometheus::ClientMetric& metric : family.metric) {
      if (metric.label.empty() || metric.label[0].name != "peer" || metric.label[0].value != node) {
        continue;
      }
      const double value = ValueOf(metric, family.type);
      if (value == 0) continue;
      const char* const suffix = family.type == prometheus::MetricType::Histogram ? "_count" : "";
      absl::StrAppend(
          &rows, "<tr>",
          Cell("", family.name + suffix, metric.label.size() > 1 ? metric.label[1].value : ""),
          "<td class=number>", absl::StrFormat("%.15g", value), "</td><td class=\"text quiet\">",
          EscapeHtml(family.help), "</td></tr>\n");
    }
  }
  return absl::StrCat(
      "<section class=card><h2>Metrics <span class=quiet>that are not 0; all are on "
      "<a href=/metrics>/metrics</a></span></h2><table id=figures>",
      rows, "</table></section>\n");
}

HttpResponse PeerPage(absl::string_view node, const StreamList& list, const History& history,
                      absl::Time now) {
  for (const Stream& stream : list.streams()) {
    if (absl::StrCat(stream.node()) != node) continue;
    const int64_t now_ms = absl::ToUnixMillis(now);
    return Page(list.node(),
                absl::StrCat("Node ", NameOf(list.node()), " to node ", NameOf(stream)),
                absl::StrCat(Banner(list, FindProblems(list, now)), StateCard(stream),
                             HourCard(history, stream, now_ms),
                             EventsCard(list, history, stream.node(), now_ms),
                             FiguresCard(list, std::string(node))));
  }
  HttpResponse page = Page(list.node(), "Not found", "<p>This node is not a peer.</p>");
  page.status = 404;
  return page;
}

HttpResponse JsonPage(const StreamList& list) {
  absl::StatusOr<std::string> json = JsonText(list, /*compact=*/false);
  if (json.ok()) return {200, "application/json", *std::move(json)};
  return {500, "text/plain; charset=utf-8", absl::StrCat(json.status().message(), "\n")};
}

}  // namespace

HttpResponse PageAt(const std::string& path, const StreamList& list,
                    const HistoryRecorder& recorder, absl::Time now) {
  if (path == "/") return FrontPage(list, recorder.Get(), now);
  if (path == "/metrics") {
    return {200, "text/plain; version=0.0.4; charset=utf-8", MetricsText(list)};
  }
  if (path == "/streams.json") return JsonPage(list);
  if (path == "/style.css") return {200, "text/css; charset=utf-8", kStyleSheet};
  if (path == "/live.js") return {200, "text/javascript; charset=utf-8", kScript};
  if (path == "/health") {
    const std::vector<std::string> problems = ProblemsOf(list, now);
    return {problems.empty() ? 200 : 503, "text/plain; charset=utf-8",
            problems.empty() ? "healthy\n" : absl::StrCat(absl::StrJoin(problems, "\n"), "\n")};
  }
  absl::string_view node = path;
  if (absl::ConsumePrefix(&node, "/peer/")) return PeerPage(node, list, recorder.Get(), now);
  return {404, "text/plain; charset=utf-8", "there is no such page\n"};
}

}  // namespace hawser::admin
