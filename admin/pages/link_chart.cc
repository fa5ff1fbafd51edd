#include "admin/pages/link_chart.h"

#include <algorithm>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/pages/html.h"

namespace hawser::admin {
namespace {

struct LinkPeriod {
  LinkKind link;
  int64_t from_ms;
  int64_t to_ms;
};

// Returns at least one period. Events have the exact times, and samples outlast them.
std::vector<LinkPeriod> LinkPeriods(const History& history, const Stream& stream, int64_t from_ms,
                                    int64_t now_ms) {
  std::map<int64_t, LinkKind> links;
  for (const Sample& sample : history.samples()) {
    for (const StreamSample& each : sample.streams()) {
      if (each.node() == stream.node()) links[sample.time_ms()] = each.link();
    }
  }
  for (const Event& event : history.events()) {
    const bool changes = event.link() != LINK_NONE || event.what() == "disconnected";
    if (changes && event.node() == stream.node()) links[event.time_ms()] = event.link();
  }
  std::vector<LinkPeriod> periods;
  for (const auto& [time_ms, link] : links) {
    if (time_ms >= now_ms) break;
    if (time_ms <= from_ms) periods.clear();
    if (!periods.empty() && periods.back().link == link) continue;
    if (!periods.empty()) periods.back().to_ms = time_ms;
    periods.push_back({link, std::max(time_ms, from_ms), now_ms});
  }
  if (periods.empty()) periods.push_back({stream.link(), now_ms - 1, now_ms});
  return periods;
}

const char* PeriodClass(LinkKind link) {
  return link == LINK_RDMA ? "rdma" : link == LINK_GRPC ? "grpc" : "down";
}

std::string PeriodName(const Stream& stream, LinkKind link) {
  return link == LINK_NONE ? "not connected" : LinkName(stream, link);
}

}  // namespace

std::string LinkPlot(const History& history, const Stream& stream, const PlotFrame& frame) {
  // Each link has a row, so that a short period can be drawn wide enough to be seen.
  constexpr double kPercentMin = 0.7;
  const double percent_per_ms = 100 / static_cast<double>(frame.to_ms - frame.from_ms);
  std::string svg =
      "<svg class=plot viewBox=\"0 0 100 3\" preserveAspectRatio=none role=img aria-label=\"the "
      "link over time\">";
  for (const LinkPeriod& period : LinkPeriods(history, stream, frame.from_ms, frame.to_ms)) {
    const double x = static_cast<double>(period.from_ms - frame.from_ms) * percent_per_ms;
    const double width = static_cast<double>(period.to_ms - period.from_ms) * percent_per_ms;
    absl::StrAppendFormat(
        &svg, "<rect class=%s x=%.1f y=%d width=%.1f height=1><title>%s, %s to %s</title></rect>",
        PeriodClass(period.link), std::min(x, 100 - kPercentMin), LINK_RDMA - period.link,
        std::max(width, kPercentMin), PeriodName(stream, period.link), ClockText(period.from_ms),
        ClockText(period.to_ms));
  }
  return svg + "</svg>";
}

std::string LinkChart(const History& history, const Stream& stream, const PlotFrame& frame) {
  return absl::StrCat("<figure id=link><figcaption><span>Link</span><span class=quiet>now ",
                      PeriodName(stream, stream.link()),
                      "</span></figcaption><div class=periods><div "
                      "class=scale><span>RDMA</span><span>gRPC</span><span>down</span></div>",
                      LinkPlot(history, stream, frame), "</div>", TimeScale(frame), "</figure>");
}

}  // namespace hawser::admin
