#ifndef HAWSER_ADMIN_PAGES_CHARTS_H_
#define HAWSER_ADMIN_PAGES_CHARTS_H_

// The plots of the status pages.

#include <cstdint>
#include <string>

#include "admin/admin.pb.h"

namespace hawser::admin {

// A value of a stream over time.
using Series = double (*)(const StreamSample& sample);

double MessagesPerS(const StreamSample& sample);
double ResponseP99Us(const StreamSample& sample);

// Returns the newest sample of the stream to `node`, or an empty one.
StreamSample NewestOf(const History& history, uint64_t node);

// Returns a table cell with a small plot of the last 10 minutes. Times in which the stream was not
// up are shown as gaps.
std::string PlotCell(const History& history, uint64_t node, int64_t now_ms, const char* label,
                     Series series);

// Returns a card with the last hour of `stream`.
std::string HourCard(const History& history, const Stream& stream, int64_t now_ms);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_CHARTS_H_
