#include "transport/link/address.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>

#include <cstring>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/clean_text.h"
#include "transport/connection.h"

namespace hawser {
namespace {

constexpr size_t kHostBytesMax = 253;
static_assert(offsetof(sockaddr_in, sin_port) == offsetof(sockaddr_in6, sin6_port));

absl::Status BadAddress(absl::string_view text, absl::string_view why) {
  const std::string shown =
      IsCleanText(text) ? absl::Utf8SafeCHexEscape(text) : absl::CHexEscape(text);
  return absl::InvalidArgumentError(
      absl::StrCat("address \"", shown, "\": ", why, "; use host:port or [ipv6]:port"));
}

// Returns why `host`, which is not an IPv6 address, can be neither a name nor an IPv4 address.
// Returns nothing if it can.
std::string ProblemOf(absl::string_view host) {
  if (host.empty()) return "no host";
  if (host.size() > kHostBytesMax) return "the host is too long";
  if (host == "*") return "for all addresses of this machine, the host is 0.0.0.0 or [::]";
  for (const char c : host) {
    const auto byte = static_cast<unsigned char>(c);
    // Names in /etc/hosts can contain characters that are not ASCII.
    if (absl::ascii_isalnum(byte) || byte >= 0x80 || c == '.' || c == '-' || c == '_') continue;
    return absl::StrCat("the host contains \"", absl::string_view(&c, 1), "\"");
  }
  return "";
}

// Returns why `host`, the text in brackets, is not the IPv6 address of a machine. Returns nothing
// if it is.
std::string ProblemOfIpv6(absl::string_view host) {
  const std::pair<absl::string_view, absl::string_view> parts =
      absl::StrSplit(host, absl::MaxSplits('%', 1));
  in6_addr ipv6;
  if (inet_pton(AF_INET6, std::string(parts.first).c_str(), &ipv6) != 1) {
    return "the text in brackets is not an IPv6 address";
  }
  const bool has_interface = parts.first.size() != host.size();
  if (has_interface && IN6_IS_ADDR_LINKLOCAL(&ipv6)) return ProblemOf(parts.second);
  if (has_interface) return "only a link-local address has a network interface";
  if (!IN6_IS_ADDR_LINKLOCAL(&ipv6)) return "";
  return "a link-local address needs a network interface of this machine, as in fe80::1%eth0";
}

// Replaces other forms of an IPv4 address, such as 127.1, by the usual one. Returns false if `host`
// consists only of digits and dots, but is not an IPv4 address.
bool NormalizeIpv4(std::string* host) {
  if (host->find_first_not_of("0123456789.") != std::string::npos) return true;
  in_addr address;
  if (inet_aton(host->c_str(), &address) == 0) return false;
  char text[INET_ADDRSTRLEN] = "";
  *host = inet_ntop(AF_INET, &address, text, sizeof(text));
  return true;
}

}  // namespace

std::string Address::ToString() const {
  return host.find(':') == std::string::npos ? absl::StrCat(host, ":", port)
                                             : absl::StrCat("[", host, "]:", port);
}

absl::StatusOr<Address> ParseAddress(absl::string_view text) {
  const size_t colon = text.rfind(':');
  if (colon == absl::string_view::npos) return BadAddress(text, "no port");
  absl::string_view host = absl::StripAsciiWhitespace(text.substr(0, colon));
  uint32_t port = 0;
  if (!absl::SimpleAtoi(text.substr(colon + 1), &port) || port > 65535) {
    return BadAddress(text, "the port must be a number from 0 to 65535");
  }
  if (!IsCleanText(host)) {
    return BadAddress(text, "the host contains a control character or invalid UTF-8");
  }
  Address address;
  address.port = static_cast<uint16_t>(port);
  if (absl::ConsumePrefix(&host, "[") && absl::ConsumeSuffix(&host, "]")) {
    address.host = std::string(host);
    if (const std::string problem = ProblemOfIpv6(host); !problem.empty()) {
      return BadAddress(text, problem);
    }
    return address;
  }
  if (const std::string problem = ProblemOf(host); !problem.empty()) {
    return BadAddress(text, problem);
  }
  address.host = std::string(host);
  if (!NormalizeIpv4(&address.host)) {
    return BadAddress(text, "the host is not a valid IPv4 address");
  }
  return address;
}

bool IsAppAddress(absl::string_view address) {
  return absl::StartsWith(address, kAppAddressPrefix);
}

bool IsLoopback(const Address& address) {
  if (absl::EqualsIgnoreCase(absl::StripSuffix(address.host, "."), "localhost")) return true;
  in_addr ipv4;
  if (inet_pton(AF_INET, address.host.c_str(), &ipv4) == 1) {
    return (ntohl(ipv4.s_addr) >> 24) == 127;
  }
  in6_addr ipv6;
  if (inet_pton(AF_INET6, address.host.c_str(), &ipv6) != 1) return false;
  if (IN6_IS_ADDR_V4MAPPED(&ipv6)) return ipv6.s6_addr[12] == 127;
  return IN6_IS_ADDR_LOOPBACK(&ipv6);
}

bool IsLoopbackConnection(absl::string_view grpc_peer) {
  const bool ipv4 = absl::ConsumePrefix(&grpc_peer, "ipv4:");
  if (!ipv4 && !absl::ConsumePrefix(&grpc_peer, "ipv6:")) return false;
  const std::string text = absl::StrReplaceAll(grpc_peer, {{"%5B", "["}, {"%5D", "]"}});
  const absl::StatusOr<Address> address = ParseAddress(text);
  return address.ok() && address->host != "localhost" && IsLoopback(*address);
}

std::string SocketAddress::ToString() const {
  std::string host = HostOf(get());
  const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&storage);
  if (v6->sin6_family == AF_INET6 && v6->sin6_scope_id != 0) {
    char name[IF_NAMESIZE] = "";
    absl::StrAppend(&host, "%");
    if (if_indextoname(v6->sin6_scope_id, name) != nullptr) {
      absl::StrAppend(&host, name);
    } else {
      absl::StrAppend(&host, v6->sin6_scope_id);
    }
  }
  return Address{host, PortOf(get())}.ToString();
}

void SocketAddress::set_port(uint16_t port) {
  reinterpret_cast<sockaddr_in*>(&storage)->sin_port = htons(port);
}

bool ToSocketAddress(const std::string& host, uint16_t port, SocketAddress* out) {
  out->storage = sockaddr_storage();
  out->storage.ss_family = host.find(':') == std::string::npos ? AF_INET : AF_INET6;
  void* const ip =
      out->storage.ss_family == AF_INET
          ? static_cast<void*>(&reinterpret_cast<sockaddr_in*>(&out->storage)->sin_addr)
          : &reinterpret_cast<sockaddr_in6*>(&out->storage)->sin6_addr;
  out->set_port(port);
  return inet_pton(out->storage.ss_family, host.c_str(), ip) == 1;
}

std::vector<SocketAddress> LookUpHost(const std::string& host, int family, std::string* error,
                                      bool* unanswered) {
  addrinfo hints{};
  hints.ai_family = family;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  int result = getaddrinfo(host.c_str(), nullptr, &hints, &list);
  // /etc/hosts has names without the last dot. The dot still forbids names from search domains.
  const std::string name(absl::StripSuffix(host, "."));
  hints.ai_flags = AI_CANONNAME;
  if (result != 0 && name != host && getaddrinfo(name.c_str(), nullptr, &hints, &list) == 0) {
    if (absl::EqualsIgnoreCase(absl::NullSafeStringView(list->ai_canonname), name)) result = 0;
    if (result != 0) freeaddrinfo(list);
  }
  if (unanswered != nullptr) *unanswered = result == EAI_AGAIN;
  std::vector<SocketAddress> addresses;
  if (result != 0) {
    *error = gai_strerror(result);
    return addresses;
  }
  for (const addrinfo* entry = list; entry != nullptr; entry = entry->ai_next) {
    addresses.emplace_back();
    std::memcpy(&addresses.back().storage, entry->ai_addr, entry->ai_addrlen);
  }
  freeaddrinfo(list);
  return addresses;
}

bool ParseIp(const std::string& text, std::array<uint8_t, 16>* bytes) {
  if (inet_pton(AF_INET6, text.c_str(), bytes->data()) == 1) return true;
  bytes->fill(0);
  if (inet_pton(AF_INET, text.c_str(), bytes->data() + 12) != 1) return false;
  (*bytes)[10] = (*bytes)[11] = 0xFF;
  return true;
}

std::string HostOf(const sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = "";
  const void* ip = &reinterpret_cast<const sockaddr_in6*>(address)->sin6_addr;
  if (address->sa_family == AF_INET) ip = &reinterpret_cast<const sockaddr_in*>(address)->sin_addr;
  inet_ntop(address->sa_family == AF_INET ? AF_INET : AF_INET6, ip, text, sizeof(text));
  return text;
}

uint16_t PortOf(const sockaddr* address) {
  return ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port);
}

}  // namespace hawser
