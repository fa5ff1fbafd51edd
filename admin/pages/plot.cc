#include "admin/pages/plot.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/pages/html.h"

namespace hawser::admin {
namespace {

int64_t SpanMs(const PlotFrame& frame) { return std::max<int64_t>(frame.to_ms - frame.from_ms, 1); }

// Converts values to coordinates.
class Scale {
 public:
  Scale(const std::vector<PlotPoint>& points, const PlotFrame& frame)
      : frame_(frame), max_(frame.top) {
    for (const PlotPoint& point : points) max_ = std::max(max_, point.value);
  }
  double X(int64_t time_ms) const {
    return static_cast<double>(time_ms - frame_.from_ms) * frame_.width /
           static_cast<double>(SpanMs(frame_));
  }
  // Leaves room for the width of the line.
  double Y(double value) const {
    return frame_.height - 1 - (max_ > 0 ? value / max_ * (frame_.height - 3) : 0);
  }

 private:
  const PlotFrame frame_;
  double max_;
};

// Returns the smallest number that is not less than `value`, and is 1, 2, 5, 10, ..., 500 times a
// power of `base`. Half of it is a whole number.
double RoundUp(double value, int base) {
  double unit = 1;
  while (value > 500 * unit) unit *= base;
  for (const double step : {1, 2, 5, 10, 20, 50, 100, 200}) {
    const bool is_odd = unit == 1 && (step == 1 || step == 5);
    if (value <= step * unit && !is_odd) return step * unit;
  }
  return 500 * unit;
}

// Adds a line through the points from `begin` to `end`, and the area below it.
void AppendLine(const std::vector<PlotPoint>& points, size_t begin, size_t end, const Scale& scale,
                const PlotFrame& frame, std::string* svg) {
  std::string line;
  for (size_t i = begin; i < end; ++i) {
    absl::StrAppendFormat(&line, "%s%.1f %.1f", i == begin ? "" : "L", scale.X(points[i].time_ms),
                          scale.Y(points[i].value));
  }
  absl::StrAppendFormat(svg, "<path class=\"area\" d=\"M%sV%dH%.1fZ\"/>", line, frame.height,
                        scale.X(points[begin].time_ms));
  absl::StrAppend(svg, "<path class=\"line\" d=\"M", line, "\"/>");
}

}  // namespace

std::string Plot(const std::vector<PlotPoint>& points, const PlotFrame& frame,
                 absl::string_view label) {
  const Scale scale(points, frame);
  std::string svg = absl::StrFormat(
      "<svg class=\"plot\" viewBox=\"0 0 %d %d\" preserveAspectRatio=\"none\" role=\"img\" "
      "aria-label=\"%s\">",
      frame.width, frame.height, EscapeHtml(label));
  for (size_t begin = 0; begin < points.size();) {
    size_t end = begin + 1;
    while (end < points.size() && points[end].gap == points[begin].gap) ++end;
    if (points[begin].gap) {
      const double from = scale.X(begin == 0 ? points[0].time_ms : points[begin - 1].time_ms);
      absl::StrAppendFormat(&svg,
                            "<rect class=\"gap\" x=\"%.1f\" y=\"0\" width=\"%.1f\" "
                            "height=\"%d\"/>",
                            from, std::max(1.0, scale.X(points[end - 1].time_ms) - from),
                            frame.height);
    } else {
      AppendLine(points, begin, end, scale, frame, &svg);
    }
    begin = end;
  }
  return absl::StrCat(svg, "</svg>");
}

std::string TimeScale(const PlotFrame& frame) {
  return absl::StrCat("<div class=times><span>", ClockText(frame.from_ms), "</span><span>",
                      ClockText((frame.from_ms + frame.to_ms) / 2), "</span><span>",
                      ClockText(frame.to_ms), " UTC</span></div>");
}

std::string Chart(const std::vector<PlotPoint>& points, const PlotFrame& frame,
                  absl::string_view label, ValueText text, int base) {
  double max = 0;
  std::string values;
  for (const PlotPoint& point : points) {
    max = std::max(max, point.value);
    const int64_t permille = 1000 * (point.time_ms - frame.from_ms) / SpanMs(frame);
    absl::StrAppend(&values, permille, ",", point.gap ? "not connected" : text(point.value), ";");
  }
  PlotFrame scaled = frame;
  scaled.top = RoundUp(max, base);
  const double newest = points.empty() ? 0 : points.back().value;
  return absl::StrCat("<figure><figcaption><span>", EscapeHtml(label),
                      "</span><span class=quiet>last ", text(newest), ", highest ", text(max),
                      "</span></figcaption><div class=chart data-from=", frame.from_ms,
                      " data-to=", frame.to_ms, " data-values=\"", EscapeHtml(values),
                      "\"><div class=scale><span>", max > 0 ? text(scaled.top) : "",
                      "</span><span>", max > 0 ? text(scaled.top / 2) : "",
                      "</span><span>0</span></div>", Plot(points, scaled, label),
                      "<output></output></div>", TimeScale(frame), "</figure>");
}

}  // namespace hawser::admin
