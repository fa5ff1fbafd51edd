// A file of its own, so that a static program needs the admin server's libraries only if it calls
// this function.

#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/c/find_admin.h"
#include "adapters/c/options.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "adapters/libraft/server_network.h"

namespace hawser::libraft {
namespace {

absl::Status StartAdminServer(ServerNetwork* network, absl::string_view text) {
  if (network->transport() == nullptr) return absl::InvalidArgumentError("call raft_init first");
  if (network->has_admin()) return absl::InvalidArgumentError("the admin server runs already");
  NodeOptions options;
  options.transport = *network->transport_options();  // The admin server can need its TLS files.
  if (absl::Status status = ParseNodeOptions(text, &options); !status.ok()) return status;
  if (!options.has_admin) {
    return absl::InvalidArgumentError("set admin_address or admin_http_address");
  }
  const auto found = FindAdminModule();
  if (!found.ok()) return found.status();
  auto server = (*found)->start(network->transport(), options.admin);
  if (!server.ok()) return WithAdminOptionNames(server.status());
  network->set_admin(*std::move(server));
  return absl::OkStatus();
}

}  // namespace
}  // namespace hawser::libraft

int hawser_raft_io_start_admin(struct raft_io* io, const char* options) {
  const absl::Status status = hawser::libraft::StartAdminServer(hawser::libraft::NetworkOf(io),
                                                                absl::NullSafeStringView(options));
  if (status.ok()) return 0;
  io->errmsg[status.message().copy(io->errmsg, sizeof(io->errmsg) - 1)] = '\0';
  return absl::IsInvalidArgument(status) ? RAFT_INVALID : RAFT_IOERR;
}
