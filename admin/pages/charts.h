#ifndef HAWSER_ADMIN_PAGES_CHARTS_H_
#define HAWSER_ADMIN_PAGES_CHARTS_H_

// The plots of the status pages.

#include <cstdint>
#include <string>

#include "admin/admin.pb.h"
#include "admin/pages/plot.h"

namespace hawser::admin {

// Returns a frame for the last `span_ms`, or for the whole history if that is shorter.
PlotFrame FrameOf(const History& history, int64_t now_ms, int64_t span_ms);
// Returns the time that `frame` covers: "41s", "10m".
std::string SpanText(const PlotFrame& frame);

// Returns the newest sample of the stream to `node`, or an empty one.
StreamSample NewestOf(const History& history, uint64_t node);

// Returns a small plot of the messages to `node`. Times in which the stream was not up are shown as
// gaps.
std::string MessagesPlot(const History& history, uint64_t node, const PlotFrame& frame);

// Returns a card with up to the last hour of `stream`.
std::string HourCard(const History& history, const Stream& stream, int64_t now_ms);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_CHARTS_H_
