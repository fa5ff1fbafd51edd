#ifndef HAWSER_TOOLS_HAWSERCTL_STREAM_TEXT_H_
#define HAWSER_TOOLS_HAWSERCTL_STREAM_TEXT_H_

// Formats streams as text for operators. Tables with many columns take the width of the terminal in
// characters, or 0 for no limit.

#include <string>
#include <vector>

#include "admin/admin.pb.h"
#include "tools/hawserctl/table.h"

namespace hawser::ctl {

// Returns "grpc", "rdma", or "-" if there is no link.
std::string LinkText(admin::LinkKind kind);

// Returns the state of a stream for a table, such as "up", "up, silent" or "down".
std::string StateName(const admin::Stream& stream);

// Returns the state of the node, a table with a line for each stream, and what is slow.
std::string StreamsText(const admin::StreamList& list, size_t columns = 0);
// Returns the state of the node, and tables with all columns of its streams and all endpoints.
std::string WideStreamsText(const admin::StreamList& list, size_t columns = 0);

// Returns all details of a stream.
std::string StreamText(const admin::Stream& stream);

// Returns a line for each event.
std::string EventsText(const admin::History& history, size_t columns = 0);

// Returns the rates and latencies between two states that are `seconds` apart, and the `groups_max`
// busiest groups.
admin::Sample SampleBetween(const admin::StreamList& before, const admin::StreamList& after,
                            double seconds, int groups_max);

// Returns SampleBetween as text.
std::string TopText(const admin::StreamList& before, const admin::StreamList& after, double seconds,
                    int groups_max, size_t columns = 0);

// Returns the state of a stream on one line, without a newline.
std::string ChangeText(const admin::Stream& stream);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_STREAM_TEXT_H_
