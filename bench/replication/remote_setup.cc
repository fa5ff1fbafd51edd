#include "bench/replication/remote_setup.h"

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "bench/support/network.h"
#include "bench/support/workload.h"
#include "transport/options.h"

namespace hawser::bench {
namespace {

// True if the option takes a number, one of a few words, or a choice of TLS. Hawser may use the
// text of any other option as a path or an address.
bool IsOnlyTuning(absl::string_view name) {
  if (name == "tls_versions" || name == "tls_cipher_suites") return true;
  return !Options().Set(name, "text:1").ok();
}

}  // namespace

absl::Status CheckRemoteOptions(const Workload& workload) {
  for (const std::string& option : workload.options()) {
    // In the C interface, a line break begins another option.
    if (absl::StrContains(option, '\n')) {
      return absl::InvalidArgumentError("an option contains a line break");
    }
    const auto [name, value] = SplitOption(option);
    if (absl::Status valid = Options().Set(name, value); !valid.ok()) return valid;
    if (IsOnlyTuning(name)) continue;
    return absl::InvalidArgumentError(absl::StrCat(
        "leave out ", name, "; a follower on another machine takes no paths, addresses or names"));
  }
  return absl::OkStatus();
}

absl::Status CheckRemoteSetup(const Setup& setup, int control_fd) {
  const absl::StatusOr<std::string> own_host = OwnHostOf(control_fd);
  if (!own_host.ok()) return own_host.status();
  if (own_host->empty()) return absl::OkStatus();
  if (setup.node() == kLeaderNode || !setup.followers().empty()) {
    return absl::PermissionDeniedError("another machine can start only followers here");
  }
  if (!IsSameHost(setup.host(), *own_host) || !setup.admin_address().empty()) {
    return absl::PermissionDeniedError(absl::StrCat("a follower listens only at ", *own_host));
  }
  if (!setup.record_directory().empty() || !setup.workload().records().empty()) {
    return absl::PermissionDeniedError("a follower takes no path from another machine");
  }
  return CheckRemoteOptions(setup.workload());
}

}  // namespace hawser::bench
