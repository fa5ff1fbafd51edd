#ifndef HAWSER_TRANSPORT_LINK_ADDRESS_H_
#define HAWSER_TRANSPORT_LINK_ADDRESS_H_

// Addresses as text, and as the structs of the kernel.

#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace hawser {

struct Address {
  // Without the brackets of an IPv6 address. A link-local address ends with "%" and the name of a
  // network interface of this machine.
  std::string host;
  uint16_t port = 0;

  std::string ToString() const;
};

// Parses "host:port" or "[ipv6]:port". Ignores blanks around the host and the port. Returns
// InvalidArgument if `text` has another form, or if the host can be neither a name nor an address.
absl::StatusOr<Address> ParseAddress(absl::string_view text);

// Returns true if the application dials `address`: it begins with kAppAddressPrefix.
bool IsAppAddress(absl::string_view address);

// Returns true for 127.0.0.0/8, ::1 and the name "localhost". Returns false for wildcards (0.0.0.0,
// ::) and for all other names, because the addresses of a name can change.
bool IsLoopback(const Address& address);

// Returns true if the peer of a connection has a loopback address. `grpc_peer` is the peer's
// address as gRPC writes it: "ipv4:127.0.0.1:42" or "ipv6:%5B::1%5D:42". Returns false for all
// other forms.
bool IsLoopbackConnection(absl::string_view grpc_peer);

// An IP address and a port in the form that system calls use.
struct SocketAddress {
  sockaddr_storage storage{};

  // Returns "host:port" or "[ipv6]:port". A link-local address contains the name of its network
  // interface, for which this function asks the kernel.
  std::string ToString() const;

  bool is_ip() const { return storage.ss_family == AF_INET || storage.ss_family == AF_INET6; }
  const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  void set_port(uint16_t port);
};

// Stores the IP address `host` with `port` in `*out`. Returns false if `host` is not an IP address,
// or if it contains the name of a network interface.
bool ToSocketAddress(const std::string& host, uint16_t port, SocketAddress* out);

// Returns the IP addresses of `host`, without ports. If there are none, sets `*error`. `family` is
// AF_UNSPEC, AF_INET or AF_INET6. Can take many seconds. Sets `*unanswered`, if it is given, to
// whether the lookup has failed because no name server has responded.
std::vector<SocketAddress> LookUpHost(const std::string& host, int family, std::string* error,
                                      bool* unanswered = nullptr);

// Stores the 16 bytes of the IPv6 address `text` in `*bytes`. An IPv4 address is stored as an
// IPv4-mapped IPv6 address. Returns false if `text` is not an IP address.
bool ParseIp(const std::string& text, std::array<uint8_t, 16>* bytes);

std::string HostOf(const sockaddr* address);
uint16_t PortOf(const sockaddr* address);

// Return true if `host`, the text of an IP address, is an IPv6 address or a wildcard.
inline bool IsV6(const std::string& host) { return host.find(':') != std::string::npos; }
inline bool IsWildcard(const std::string& host) { return host == "0.0.0.0" || host == "::"; }

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_ADDRESS_H_
