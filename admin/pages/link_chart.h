#ifndef HAWSER_ADMIN_PAGES_LINK_CHART_H_
#define HAWSER_ADMIN_PAGES_LINK_CHART_H_

// Draws which link a stream has used over time.

#include <string>

#include "admin/admin.pb.h"
#include "admin/pages/plot.h"

namespace hawser::admin {

// Returns an svg element with the time of `frame`, in which each link has its color and height.
std::string LinkPlot(const History& history, const Stream& stream, const PlotFrame& frame);

// Returns a figure element with the time of `frame`, a legend and times.
std::string LinkChart(const History& history, const Stream& stream, const PlotFrame& frame);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_LINK_CHART_H_
