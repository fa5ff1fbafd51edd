#ifndef HAWSER_ADMIN_PAGES_STATUS_PAGE_H_
#define HAWSER_ADMIN_PAGES_STATUS_PAGE_H_

// The pages of the HTTP server.

#include <functional>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "admin/admin.pb.h"
#include "admin/diagnosis/history_recorder.h"
#include "admin/server/http_server.h"

namespace hawser::admin {

// Returns the page at `path`:
//     /            the streams, events and busiest groups of the node
//     /peer/NODE   the details of one stream
//     /groups      the groups with a problem
//     /group/ID    one group, of which `view_of` returns what this node sees
//     /metrics     all figures in the text format of Prometheus
//     /health      the problems of the node; the status is 503 if there are any
//     /streams.json   the output of `hawserctl streams --json`
//     /style.css, /live.js
// The HTML pages are complete without JavaScript, and update themselves with it. No I/O.
HttpResponse PageAt(
    const std::string& path, const StreamList& list, const HistoryRecorder& recorder,
    absl::Time now,
    const std::function<std::optional<GroupView>(uint64_t group)>& view_of = nullptr);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_STATUS_PAGE_H_
