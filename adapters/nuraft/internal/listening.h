#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_LISTENING_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_LISTENING_H_

// Takes the addresses that the application has left open from a server's own endpoint.

#include <libnuraft/nuraft.hxx>
#include <optional>
#include <string>

#include "adapters/nuraft/internal/peers.h"
#include "transport/options.h"

namespace hawser {

inline constexpr char kNuRaftNoEndpoint[] =
    "the configuration does not contain this server, as while it joins, so its port is unknown";

// True if the application has left listen_address to the adapter.
inline bool NuRaftListensAtEndpoint(const Options& options) {
  return options.listen_address == Options().listen_address;
}

// Returns the address of this server in its stored configuration. A server that joins has none: it
// stores the leader's configuration, and gets the one that adds it only when it has caught up.
inline std::optional<std::string> NuRaftOwnAddress(::nuraft::state_mgr* state_manager) {
  const auto config = state_manager->load_config();
  const auto self = config == nullptr ? nullptr : config->get_server(state_manager->server_id());
  if (self == nullptr) return std::nullopt;
  return NuRaftAddress(self->get_endpoint());
}

// Uses `address` for the addresses in `options` that the application has left open.
inline void NuRaftUseOwnAddress(const std::string& address, Options* options) {
  if (NuRaftListensAtEndpoint(*options)) options->listen_address = address;
  const NuRaftEndpoint endpoint(address);
  const bool is_wildcard = endpoint.host == "0.0.0.0" || endpoint.host == "[::]";
  // Port 0 is passed on, so that Transport::Create refuses it.
  if (is_wildcard && endpoint.port != "0") return;
  if (options->advertised_addresses.empty()) options->advertised_addresses = {address};
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_LISTENING_H_
