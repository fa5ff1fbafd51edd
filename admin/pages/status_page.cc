#include "admin/pages/status_page.h"

#include <prometheus/metric_family.h>

#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/group_verdict.h"
#include "admin/diagnosis/group_view.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "admin/pages/charts.h"
#include "admin/pages/cluster_card.h"
#include "admin/pages/groups_card.h"
#include "admin/pages/html.h"
#include "admin/pages/metrics.h"
#include "admin/pages/page_files.h"
#include "admin/pages/statistics_card.h"
#include "admin/pages/streams_card.h"
#include "base/json_text.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

constexpr char kHtml[] = "text/html; charset=utf-8";
constexpr uint64_t kEventsShown = 25;
constexpr int kTransfersShown = 20;
constexpr int kFrontGroupsShown = 2;  // Of each list.

// Returns the tag for the name of `event`. A stream that has stopped working has a red event of its
// own.
const char* EventTag(const Event& event) {
  if (!event.problem()) return "<span>";
  const bool continues = event.what() == "fallback" || event.what() == "messages lost";
  return continues ? "<span class=warn>" : "<span class=bad>";
}

std::string EventRow(const Event& event, int64_t now_ms) {
  const std::string peer = event.node() == 0 ? "" : absl::StrCat("peer ", NameOf(event));
  const std::string count = event.count() > 1 ? absl::StrCat(" (", event.count(), ")") : "";
  const bool has_lasted = event.last_ms() / 1000 > event.time_ms() / 1000;
  return absl::StrCat(
      "<tr data-key=", event.time_ms(), "-", event.node(), "><td>", ClockText(event.time_ms()),
      has_lasted ? absl::StrCat(" to ", ClockText(event.last_ms())) : "", "<small>",
      AgeText(now_ms - event.last_ms()), " ago</small></td>", NameCell("", EscapeHtml(peer)),
      "<td>", EventTag(event), EscapeHtml(event.what()), count, "</span></td><td class=text>",
      TextHtml(event.why()), "</td></tr>\n");
}

// Returns the events of the peer `node`, or all if it is 0.
std::string EventsCard(const History& history, uint64_t node, int64_t now_ms) {
  std::string rows;
  uint64_t found = 0;
  for (auto event = history.events().rbegin(); event != history.events().rend(); ++event) {
    if (node != 0 && event->node() != node) continue;
    if (++found <= kEventsShown) rows += EventRow(*event, now_ms);
  }
  if (rows.empty()) rows = "<tr><td>Nothing has happened in the last hour.</td></tr>";
  const std::string note =
      found <= kEventsShown
          ? ""
          : absl::StrCat("<p class=note>\"hawserctl events\" lists ",
                         Counted(found - kEventsShown, "older event"), " as well.</p>");
  return absl::StrCat(
      "<section class=card data-key=events><h2>Events <span class=quiet>UTC</span></h2>"
      "<table id=events>",
      rows, "</table>", note, "</section>\n");
}

std::string BusiestCard(const History& history) {
  if (history.samples().empty() || history.samples().rbegin()->groups_size() < 2) return "";
  std::string rows;
  for (const GroupSample& group : history.samples().rbegin()->groups()) {
    absl::StrAppend(&rows, "<tr data-key=", group.group(), ">",
                    HtmlCell("Raft group", GroupLink(group.group())),
                    Cell("Messages", RateText(group.messages_per_s())),
                    Cell("Payload", ByteRateText(group.bytes_per_s())), "</tr>");
  }
  return absl::StrCat(
      "<section class=card data-key=groups><h2>Busiest groups</h2><table class=rows><tr><th>Raft "
      "group"
      "<th>Messages<th>Payload</tr>",
      rows, "</table></section>\n");
}

std::string TransfersCard(const StreamList& list) {
  if (list.node().transfers().empty()) return "";
  std::string rows;
  uint64_t unlisted = list.node().transfers_unlisted();
  int shown = 0;
  for (const Transfer& transfer : list.node().transfers()) {
    if (++shown > kTransfersShown) {
      ++unlisted;
      continue;
    }
    const std::string group =
        transfer.name() == "snapshot"
            ? absl::StrCat("<small>", GroupLink(transfer.group(), "group "), "</small>")
            : "";
    absl::StrAppend(&rows, "<tr>", HtmlCell("Name", EscapeHtml(transfer.name()) + group),
                    NameCell("Peer", EscapeHtml(NameIn(list, transfer.node()))),
                    Cell("Sent", ProgressText(transfer)),
                    Cell("Received", BytesText(transfer.bytes_received())),
                    Cell("Age", AgeText(transfer.age_ms())), "</tr>");
  }
  return absl::StrCat(
      "<section class=card data-key=transfers><h2>Snapshots and content</h2><table "
      "class=rows><tr><th>Name"
      "<th>Peer<th>Sent<th>Received<th>Age</tr>",
      rows, "</table>",
      unlisted == 0 ? "" : absl::StrCat("<p class=note>and ", unlisted, " more</p>"),
      "</section>\n");
}

// Returns a page that begins with the verdict. Its title begins with "!" if there is a problem.
HttpResponse Page(const StreamList& list, const std::string& title, const std::string& cards,
                  int64_t now_ms) {
  const Node& node = list.node();
  return {200, kHtml,
          absl::StrCat("<!DOCTYPE html>\n<html lang=en><head><meta charset=utf-8>"
                       "<meta name=viewport content=\"width=device-width\">"
                       "<noscript><meta http-equiv=refresh content=10></noscript>"
                       "<link rel=stylesheet href=/style.css><link rel=icon href=\"data:,\">"
                       "<script src=/live.js defer></script><title>",
                       list.cluster().problems().empty() ? "" : "! ", EscapeHtml(title),
                       "</title></head>\n<body><div class=\"banner bad\" id=lost role=alert hidden>"
                       "</div>\n<main",
                       IsBlocked(node) ? " class=blocked" : "", "><header><h1><a href=/>Node ",
                       EscapeHtml(NameOf(node)), "</a></h1><span class=quiet>",
                       EscapeHtml(node.cluster_id()), ", ", EscapeHtml(node.listen_address()),
                       "</span><time class=quiet>", ClockText(now_ms), " UTC</time></header>\n",
                       Banner(list.cluster()), cards, "</main></body></html>\n")};
}

HttpResponse FrontPage(const StreamList& list, const History& history, int64_t now_ms) {
  const Cluster& cluster = list.cluster();
  const std::string groups =
      HasManyGroups(cluster) ? GroupListsCard(cluster, kFrontGroupsShown) : "";
  return Page(
      list, absl::StrCat("Node ", NameOf(list.node()), ", ", list.node().cluster_id()),
      absl::StrCat(ClusterCard(list), groups, StreamsCard(list, history, now_ms),
                   "<div class=columns data-key=columns><div>", EventsCard(history, 0, now_ms),
                   "</div><div>", TransfersCard(list), BusiestCard(history), "</div></div>"),
      now_ms);
}

std::string LimitRows(const Stream& stream) {
  if (stream.window_bytes() == 0) return "";
  const std::string waits = WaitsNote(stream);
  return absl::StrCat("<tr data-key=limit><td>Limited by</td>",
                      Cell("", waits.empty() ? "nothing" : waits, "in the last seconds"),
                      "</tr><tr data-key=window><td>Window</td>",
                      Cell("", BytesText(stream.window_bytes())), "</tr>");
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
  // The row "Why this link" has the other texts.
  if (!stream.rdma_text().empty() && (stream.fallen_back() || CauseForGrpc(stream).empty())) {
    const bool has_rdma = IsLinkUp(stream, LINK_RDMA);
    absl::StrAppend(&rows, "<tr data-key=rdma><td>",
                    has_rdma ? "RDMA link" : "Why there is no RDMA link", "</td><td class=text>",
                    TextHtml(stream.rdma_text()), "</td></tr>");
  }
  if (stream.lacks_fast_election()) {
    rows +=
        "<tr data-key=elections><td>Fast elections</td><td class=text>off wherever the peer votes: "
        "it lacks the "
        "option fast_election</td></tr>";
  }
  if (const Compression& counts = stream.compression(); counts.payload_bytes() > 0) {
    absl::StrAppend(&rows, "<tr data-key=compression><td>Compression</td>",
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
  return absl::StrCat("<section class=card data-key=state><h2>Stream to node ",
                      EscapeHtml(NameOf(stream)), "</h2><table>", rows, "</table></section>\n");
}

// Returns the counters and gauges of one stream that are not 0.
std::string FiguresCard(const StreamList& list, const std::string& node) {
  std::string rows;
  for (const prometheus::MetricFamily& family : MetricsOf(list)) {
    const bool is_counter = family.type == prometheus::MetricType::Counter;
    for (const prometheus::ClientMetric& metric : family.metric) {
      if (metric.label.empty() || metric.label[0].name != "peer" || metric.label[0].value != node) {
        continue;
      }
      const double value = is_counter ? metric.counter.value : metric.gauge.value;
      if (value == 0) continue;
      const std::string label = metric.label.size() > 1 ? metric.label[1].value : "";
      absl::StrAppend(&rows, "<tr data-key=\"", family.name, " ", EscapeHtml(label), "\">",
                      Cell("", family.name, label), "<td class=number>",
                      absl::StrFormat("%.15g", value), "</td><td class=\"text quiet\">",
                      EscapeHtml(family.help), "</td></tr>\n");
    }
  }
  return absl::StrCat(
      "<section class=card data-key=figures><h2>Metrics <span class=quiet>that are not 0; all are "
      "on <a href=/metrics>/metrics</a></span></h2><table id=figures>",
      rows, "</table></section>\n");
}

HttpResponse PeerPage(absl::string_view node, const StreamList& list, const History& history,
                      int64_t now_ms) {
  for (const Stream& stream : list.streams()) {
    if (absl::StrCat(stream.node()) != node) continue;
    return Page(
        list, absl::StrCat("Node ", NameOf(list.node()), " to node ", NameOf(stream)),
        absl::StrCat(StatisticsCard(stream), StateCard(stream), HourCard(history, stream, now_ms),
                     EventsCard(history, stream.node(), now_ms),
                     FiguresCard(list, std::string(node))),
        now_ms);
  }
  uint64_t id = 0;
  const bool is_id = absl::SimpleAtoi(node, &id) && id != list.node().node();
  if (is_id && (list.node().is_starting() || FindListed(list.node(), id) != nullptr)) {
    return Page(list, "No stream yet",
                "<p id=missing>This node has no stream to that node yet.</p>", now_ms);
  }
  HttpResponse page =
      Page(list, "No such peer", "<p id=missing>This node has no peer with that id.</p>", now_ms);
  page.status = 404;
  return page;
}

// `own` is what this node sees of `group`, unless its event loop is blocked.
HttpResponse GroupPage(uint64_t group, const std::optional<GroupView>& own, const StreamList& list,
                       int64_t now_ms) {
  std::vector<GroupView> views;
  if (own.has_value()) views.push_back(*own);
  for (const Member& member : list.cluster().members()) {
    if (!Responds(member)) continue;
    views.insert(views.end(), member.report().views().begin(), member.report().views().end());
  }
  return Page(list, absl::StrCat("Group ", group, ", ", list.node().cluster_id()),
              GroupCard(JoinViews(group, views, list.cluster()), list.cluster()), now_ms);
}

HttpResponse JsonPage(const StreamList& list) {
  absl::StatusOr<std::string> json = JsonText(list, /*compact=*/false);
  if (json.ok()) return {200, "application/json", *std::move(json)};
  return {500, "text/plain; charset=utf-8", absl::StrCat(json.status().message(), "\n")};
}

}  // namespace

HttpResponse PageAt(const std::string& path, const StreamList& list,
                    const HistoryRecorder& recorder, absl::Time now,
                    const std::function<std::optional<GroupView>(uint64_t group)>& view_of) {
  const int64_t now_ms = absl::ToUnixMillis(now);
  if (path == "/") return FrontPage(list, recorder.Get(), now_ms);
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
  if (path == "/groups") {
    return Page(list, absl::StrCat("Groups, ", list.node().cluster_id()),
                GroupListsCard(list.cluster(), kListedGroupsMax), now_ms);
  }
  uint64_t group = 0;
  if (absl::string_view id = path;
      absl::ConsumePrefix(&id, "/group/") && absl::SimpleAtoi(id, &group)) {
    return GroupPage(group, view_of ? view_of(group) : std::nullopt, list, now_ms);
  }
  absl::string_view node = path;
  if (absl::ConsumePrefix(&node, "/peer/")) return PeerPage(node, list, recorder.Get(), now_ms);
  return {404, "text/plain; charset=utf-8", "there is no such page\n"};
}

}  // namespace hawser::admin
