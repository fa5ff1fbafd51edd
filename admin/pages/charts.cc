#include "admin/pages/charts.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "admin/pages/html.h"
#include "admin/pages/link_chart.h"
#include "base/units_text.h"

namespace hawser::admin {
namespace {

constexpr int64_t kHourMs = 3600000;
constexpr int kCount = 1000;
constexpr int kBytes = 1024;

std::string SizeText(double bytes) { return BytesText(static_cast<uint64_t>(bytes)); }

// A value of a stream over time.
using Series = double (*)(const StreamSample& sample);

double MessagesPerS(const StreamSample& sample) { return sample.messages_per_s(); }
double ResponseP99Us(const StreamSample& sample) {
  return static_cast<double>(sample.response_p99_us());
}
double BehindEntries(const StreamSample& sample) {
  return static_cast<double>(sample.behind().entries());
}
double ResponseP50Us(const StreamSample& sample) {
  return static_cast<double>(sample.response_p50_us());
}
double HandledP50Us(const StreamSample& sample) {
  return static_cast<double>(sample.append_p50_us());
}
double HandledP99Us(const StreamSample& sample) {
  return static_cast<double>(sample.append_p99_us());
}
double RttUs(const StreamSample& sample) { return static_cast<double>(sample.rtt_p50_us()); }
double SentPerS(const StreamSample& sample) { return sample.sent_bytes_per_s(); }
double ReceivedPerS(const StreamSample& sample) { return sample.received_bytes_per_s(); }
double BehindBytes(const StreamSample& sample) {
  return static_cast<double>(sample.behind().bytes());
}

// A chart of the page of a stream.
struct HourChart {
  const char* name;
  Series series;
  ValueText text;
  int base;
  bool without_link = false;  // There are values while the peer is not connected.
};

constexpr HourChart kHourCharts[] = {
    {"Behind, entries", &BehindEntries, &CountOfText, kCount, true},
    {"Behind, bytes", &BehindBytes, &SizeText, kBytes, true},
    {"Response of Raft, median", &ResponseP50Us, &UsText, kCount},
    {"Response of Raft, p99", &ResponseP99Us, &UsText, kCount},
    {"Append handled, median", &HandledP50Us, &UsText, kCount},
    {"Append handled, p99", &HandledP99Us, &UsText, kCount},
    {"Round trip of pings", &RttUs, &UsText, kCount},
    {"Messages", &MessagesPerS, &RateText, kCount},
    {"Sent", &SentPerS, &ByteRateText, kBytes},
    {"Received", &ReceivedPerS, &ByteRateText, kBytes},
};

// The times without a link are gaps, unless `without_link` is true.
std::vector<PlotPoint> PointsOf(const History& history, uint64_t node, int64_t from_ms,
                                Series series, bool without_link = false) {
  std::vector<PlotPoint> points;
  for (const Sample& sample : history.samples()) {
    if (sample.time_ms() < from_ms) continue;
    for (const StreamSample& stream : sample.streams()) {
      if (stream.node() != node) continue;
      const bool gap = stream.link() == LINK_NONE && !without_link;
      points.push_back({sample.time_ms(), gap ? 0 : series(stream), gap});
    }
  }
  return points;
}

}  // namespace

PlotFrame FrameOf(const History& history, int64_t now_ms, int64_t span_ms) {
  int64_t first_ms = now_ms;
  if (!history.samples().empty()) first_ms = history.samples(0).time_ms();
  if (!history.events().empty()) first_ms = std::min(first_ms, history.events(0).time_ms());
  PlotFrame frame;
  frame.from_ms = std::clamp(first_ms, now_ms - span_ms, now_ms - 1);
  frame.to_ms = now_ms;
  return frame;
}

std::string SpanText(const PlotFrame& frame) { return AgeText(frame.to_ms - frame.from_ms); }

StreamSample NewestOf(const History& history, uint64_t node) {
  if (history.samples().empty()) return {};
  for (const StreamSample& stream : history.samples().rbegin()->streams()) {
    if (stream.node() == node) return stream;
  }
  return {};
}

std::string MessagesPlot(const History& history, uint64_t node, const PlotFrame& frame) {
  return Plot(PointsOf(history, node, frame.from_ms, &MessagesPerS), frame,
              absl::StrCat("messages per second in the last ", SpanText(frame)));
}

std::string HourCard(const History& history, const Stream& stream, int64_t now_ms) {
  PlotFrame frame = FrameOf(history, now_ms, kHourMs);
  frame.width = 600;
  frame.height = 72;
  std::string charts = LinkChart(history, stream, frame);
  for (const HourChart& chart : kHourCharts) {
    charts +=
        Chart(PointsOf(history, stream.node(), frame.from_ms, chart.series, chart.without_link),
              frame, chart.name, chart.text, chart.base);
  }
  return absl::StrCat("<section class=card data-key=hour><h2>The last ", SpanText(frame),
                      "</h2><div class=plots>", charts, "</div></section>\n");
}

}  // namespace hawser::admin
