#ifndef HAWSER_ADMIN_PAGES_PLOT_H_
#define HAWSER_ADMIN_PAGES_PLOT_H_

// Draws small plots as SVG.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace hawser::admin {

struct PlotPoint {
  int64_t time_ms = 0;
  double value = 0;
  bool gap = false;  // There is no value. The plot shows this time as an outage.
};

struct PlotFrame {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  int width = 120;
  int height = 28;
  double top = 0;  // The value at the top of the vertical axis, or 0 for the largest one.
};

// Returns an svg element with a line through `points`, which must be ordered by time, and an area
// below it. The vertical axis starts at 0. `label` describes the plot to people who do not see it.
std::string Plot(const std::vector<PlotPoint>& points, const PlotFrame& frame,
                 absl::string_view label);

// Returns the times below a plot of `frame`.
std::string TimeScale(const PlotFrame& frame);

// Formats a value with its unit.
using ValueText = std::string (*)(double value);

// Returns a figure element with a plot that has scales, the newest and the largest value. The
// page's script shows the value under the pointer. `base` is 1024 for bytes and 1000 otherwise.
std::string Chart(const std::vector<PlotPoint>& points, const PlotFrame& frame,
                  absl::string_view label, ValueText text, int base);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_PLOT_H_
