#ifndef HAWSER_TOOLS_KV_DEMO_KV_CLIENT_H_
#define HAWSER_TOOLS_KV_DEMO_KV_CLIENT_H_

// A client of the demo's servers.

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"

namespace hawser::kv {

// Sends one line to `address` ("IP:port") and returns the response without the last newline.
absl::StatusOr<std::string> AskServer(const std::string& address, absl::string_view line,
                                      absl::Duration patience);

// Finds the leader and sends it a line, again after each failure and each change of the leader.
// Returns DeadlineExceeded if that takes longer than `patience`. A put is applied at most once: the
// result is Unknown if the leader cannot find out whether an earlier attempt was applied.
absl::StatusOr<std::string> AskLeader(const std::vector<std::string>& addresses,
                                      absl::string_view line, absl::Duration patience);

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_KV_CLIENT_H_
