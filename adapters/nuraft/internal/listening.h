#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_LISTENING_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_LISTENING_H_

// Finds out where a server must listen if its application has set no listen_address. NuRaft's own
// listener uses all interfaces, so a server's own endpoint need not be the one that others dial.

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "adapters/nuraft/internal/peers.h"
#include "base/log.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

inline constexpr char kNuRaftNoEndpoint[] =
    "the configuration does not contain this server, as while it joins, so its port is unknown";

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
  if (options->listen_address == Options().listen_address) options->listen_address = address;
  const NuRaftEndpoint endpoint(address);
  const bool is_wildcard = endpoint.host == "0.0.0.0" || endpoint.host == "[::]";
  // Port 0 is passed on, so that Transport::Create refuses it.
  if (is_wildcard && endpoint.port != "0") return;
  if (options->advertised_addresses.empty()) options->advertised_addresses = {address};
}

// True if `host` means loopback on every machine.
inline bool NuRaftIsLoopback(const std::string& host) {
  in_addr ip{};
  if (inet_pton(AF_INET, host.c_str(), &ip) == 1) return absl::StartsWith(host, "127.");
  return host == "localhost" || host == "[::1]";
}

// True if `config` has several servers, and all of them have loopback endpoints.
inline bool NuRaftIsLocalCluster(const ::nuraft::cluster_config& config) {
  const auto& servers = config.get_servers();
  return servers.size() > 1 && std::all_of(servers.begin(), servers.end(), [](const auto& server) {
           return NuRaftIsLoopback(NuRaftEndpoint(NuRaftAddress(server->get_endpoint())).host);
         });
}

// Appends the host of `address` to `hosts`, with brackets for IPv6, if it is an IP address.
inline void NuRaftAppendIp(const sockaddr* address, socklen_t bytes,
                           std::vector<std::string>* hosts) {
  char text[NI_MAXHOST];
  if (getnameinfo(address, bytes, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) != 0) return;
  hosts->push_back(address->sa_family == AF_INET6 ? absl::StrCat("[", text, "]") : text);
}

// Returns the IP addresses of `host`. Returns none if the lookup fails, which Transport::Create
// then reports.
inline std::vector<std::string> NuRaftLookUp(const std::string& host) {
  const addrinfo hints{};
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return {};
  std::vector<std::string> ips;
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    NuRaftAppendIp(one->ai_addr, one->ai_addrlen, &ips);
  }
  freeaddrinfo(found);
  return ips;
}

// Returns a listen_address that includes `address`, and that other machines can reach. Returns
// `address` itself unless it is loopback on this machine.
inline absl::StatusOr<std::string> NuRaftReachableAddress(const std::string& address) {
  const NuRaftEndpoint endpoint(address);
  if (!NuRaftIsLoopback(endpoint.host)) {
    const std::vector<std::string> ips = NuRaftLookUp(endpoint.host);
    if (ips.empty() || !std::all_of(ips.begin(), ips.end(), NuRaftIsLoopback)) return address;
    // Debian gives this address to the name of a machine whose real address can come late.
    if (ips.front() == "127.0.1.1") return absl::StrCat("0.0.0.0:", endpoint.port);
  }
  // A wildcard would take the port from servers at other loopback addresses of this machine.
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) return absl::ErrnoToStatus(errno, "cannot list the interfaces");
  std::vector<std::string> ips;
  for (const ifaddrs* one = interfaces; one != nullptr; one = one->ifa_next) {
    // NuRaft's own listener has only IPv4.
    if (one->ifa_addr == nullptr || one->ifa_addr->sa_family != AF_INET) continue;
    NuRaftAppendIp(one->ifa_addr, sizeof(sockaddr_in), &ips);
  }
  freeifaddrs(interfaces);
  std::string list = address;
  for (const std::string& ip : ips) {
    if (!NuRaftIsLoopback(ip)) absl::StrAppend(&list, ",", ip, ":", endpoint.port);
  }
  return list;
}

// Creates a transport at the endpoint in `options`. If the endpoint is loopback, also listens on
// the network, provided that `options` allows that and the cluster can have other machines.
inline absl::StatusOr<std::unique_ptr<Transport>> NuRaftListenAtEndpoint(
    const Options& options, ::nuraft::state_mgr* state_manager, RaftHandler* handler) {
  if (!NuRaftOwnAddress(state_manager).has_value()) {
    // The server can still catch up over the links that it dials.
    Log(LogLevel::kError,
        absl::StrCat(kNuRaftNoEndpoint, ", and no server can connect to it; set listen_address, ",
                     "or restart the server when it has joined"));
    return Transport::Create(options, handler);
  }
  const bool allows_network = options.tls() || options.allow_insecure_network;
  if (!allows_network || NuRaftIsLocalCluster(*state_manager->load_config())) {
    return Transport::Create(options, handler);
  }
  const absl::StatusOr<std::string> address = NuRaftReachableAddress(options.listen_address);
  if (address.ok() && *address == options.listen_address) {
    return Transport::Create(options, handler);
  }
  Options wider = options;
  wider.listen_address = address.value_or("");
  auto transport = address.ok() ? Transport::Create(wider, handler) : address.status();
  std::string result = absl::StrCat("so the server listens on ", wider.listen_address);
  if (!transport.ok()) {
    result = absl::StrCat("and other machines cannot connect: ", transport.status().message());
    transport = Transport::Create(options, handler);
    if (!transport.ok()) return transport;
  }
  Log(LogLevel::kWarning, absl::StrCat(options.listen_address, " is loopback on this machine, ",
                                       result, "; set listen_address to choose an interface"));
  return transport;
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_LISTENING_H_
