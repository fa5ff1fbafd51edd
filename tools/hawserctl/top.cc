// The command top.

#include <cstdio>
#include <memory>
#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "tools/hawserctl/client.h"
#include "tools/hawserctl/command.h"
#include "tools/hawserctl/stream_text.h"

namespace hawser::ctl {
namespace {

constexpr absl::Duration kInterval = absl::Seconds(2);
constexpr int kGroupsShown = 8;
constexpr char kClearScreen[] = "\x1b[H\x1b[2J";

// Returns 0, or the exit code of the program after an error.
int PrintUpdate(const ToolFlags& flags, const admin::StreamList& before,
                const admin::StreamList& now, double seconds) {
  if (flags.json) {
    admin::Sample sample = SampleBetween(before, now, seconds, kGroupsShown);
    sample.set_time_ms(absl::ToUnixMillis(absl::Now()));
    return PrintJson(sample, /*compact=*/true);
  }
  const size_t columns = TerminalColumns();
  std::printf("%s%s", columns > 0 ? kClearScreen : "",
              TopText(before, now, seconds, kGroupsShown, columns).c_str());
  std::fflush(stdout);
  return kExitOk;
}

}  // namespace

int RunTop(const ToolFlags& flags, Arguments arguments) {
  if (!arguments.empty()) return Complain(kExitUsage, "top takes no arguments");
  absl::StatusOr<std::unique_ptr<Client>> client = Client::Create(flags);
  if (!client.ok()) return Complain(kExitUsage, client.status().message());
  admin::StreamList before;
  absl::Time before_at;
  for (int update = 0; flags.updates == 0 || update <= flags.updates; ++update) {
    if (update > 0) absl::SleepFor(kInterval);
    admin::StreamList now;
    const grpc::Status status = (**client)->ListStreams((*client)->Context().get(), {}, &now);
    if (!status.ok()) return (*client)->Report(status);
    const absl::Time now_at = absl::Now();
    if (update > 0) {
      const double seconds = absl::ToDoubleSeconds(now_at - before_at);
      if (const int error = PrintUpdate(flags, before, now, seconds); error != 0) return error;
    }
    before = std::move(now);
    before_at = now_at;
  }
  return kExitOk;
}

}  // namespace hawser::ctl
