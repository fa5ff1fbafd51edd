#ifndef HAWSER_ADMIN_PAGES_LINK_CHART_H_
#define HAWSER_ADMIN_PAGES_LINK_CHART_H_

// Draws which link a stream has used over time.

#include <cstdint>
#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns an svg element with the last 10 minutes, in which each link has its color and height.
std::string LinkPlot(const History& history, const Stream& stream, int64_t now_ms);

// Returns a figure element with the last hour, a legend and times.
std::string LinkChart(const History& history, const Stream& stream, int64_t now_ms);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_LINK_CHART_H_
