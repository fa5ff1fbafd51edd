#ifndef HAWSER_ADMIN_PAGES_HTML_H_
#define HAWSER_ADMIN_PAGES_HTML_H_

// Parts of the status pages that several cards use.

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "admin/admin.pb.h"

namespace hawser::admin {

// Replaces the characters that have a meaning in HTML.
std::string EscapeHtml(absl::string_view text);

// Like EscapeHtml, for a text of the transport: also spells "RDMA" and "gRPC" as the page does,
// except in commands, options and file names.
std::string TextHtml(absl::string_view text);

// Returns a table cell. `label` is the title of the column, which narrow screens show in each row.
// `small` is a second line in a smaller font, or "".
std::string Cell(absl::string_view label, absl::string_view text, absl::string_view small = "");
// Returns a table cell that contains `html`.
std::string HtmlCell(absl::string_view label, absl::string_view html);
// Returns a table cell with `html` that names a node. A long name gets several lines. `small` is a
// further line in a smaller font, or "".
std::string NameCell(absl::string_view label, absl::string_view html, absl::string_view small = "");
// Returns a table cell with the name of a peer, which leads to the page of its stream.
std::string PeerCell(const Stream& stream);

// Returns a link to the page of `group`, whose text is `prefix` and the id.
std::string GroupLink(uint64_t group, absl::string_view prefix = "");
// Returns a line with the advice and the runbook of `problem`, or "" if it has none.
std::string AdviceHtml(const Problem& problem);

std::string Badge(bool good, absl::string_view text);

// Returns the name of a kind of link of `stream`: "gRPC", "RDMA", "RDMA (emulated)" or kNoValue.
std::string LinkName(const Stream& stream, LinkKind kind);
// Returns the time of day in UTC, with seconds.
std::string ClockText(int64_t time_ms);

// Format values for people. UsText returns kNoValue for 0, which means "not measured".
std::string UsText(double us);
std::string RateText(double per_s);
std::string ByteRateText(double per_s);
std::string CountOfText(double count);
// Returns "99.9 %", rounded down, or kNoValue if `whole` is 0.
std::string ShareText(uint64_t part, uint64_t whole);

// Returns the cell that says how far a follower is behind. `behind` is nullptr if the row is not
// about a follower.
// A follower is only called up to date if it `responds`.
std::string BehindCell(const Behind* behind, bool responds);
// Returns the cell that says how long a follower takes to respond to an append, and why.
std::string DelayCell(const Delay& delay);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_HTML_H_
