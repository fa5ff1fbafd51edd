#ifndef HAWSER_ADMIN_PAGES_STREAMS_CARD_H_
#define HAWSER_ADMIN_PAGES_STREAMS_CARD_H_

// Shows the state of each stream, its link, its traffic, its last fallback, and what the codec
// saves.

#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "admin/admin.pb.h"

namespace hawser::admin {

// Returns the card of the front page.
std::string StreamsCard(const StreamList& list, const History& history, int64_t now_ms);

// Return cells for the page of a stream. For `label`, see Cell.
std::string StateCell(absl::string_view label, const Stream& stream);
std::string LinkBadgeCell(absl::string_view label, const Stream& stream);
std::string LinkReasonCell(absl::string_view label, const Stream& stream);
std::string FallbackCell(absl::string_view label, const Stream& stream);

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_PAGES_STREAMS_CARD_H_
