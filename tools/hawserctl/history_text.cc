// The text of the command events.

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "admin/diagnosis/members.h"
#include "tools/hawserctl/stream_text.h"

namespace hawser::ctl {
std::string EventsText(const admin::History& history, size_t columns) {
  if (history.events().empty()) return "nothing has happened in the last hour\n";
  // All events are from the last hour, so the time of day is enough in a terminal.
  const char* const format = columns == 0 ? "%Y-%m-%d %H:%M:%E3S" : "%H:%M:%E3S";
  Rows rows = {{"TIME (UTC)", "NODE", "EVENT", "WHY"}};
  for (const admin::Event& event : history.events()) {
    rows.push_back(
        {absl::FormatTime(format, absl::FromUnixMillis(event.time_ms()), absl::UTCTimeZone()),
         event.node() == 0 ? "-" : FittingName(admin::NameOf(event), columns),
         absl::StrCat(event.problem() ? "! " : "  ", event.what(),
                      event.count() > 1 ? absl::StrCat(" (", event.count(), ")") : ""),
         event.why()});
  }
  return FittingTable(std::move(rows), columns, {});
}

}  // namespace hawser::ctl
