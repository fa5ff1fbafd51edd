#include "tools/hawserctl/address.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"

namespace hawser::ctl {
namespace {

constexpr int kDefaultPort = 7101;
constexpr int kPortMax = 65535;

struct Cause {
  const char* words;  // In the message of gRPC's library.
  const char* text;
};

constexpr char kUsesTls[] =
    "the server has closed the connection; it probably uses TLS, so set the --tls_* flags";
constexpr char kRefusedCertificate[] =
    "the server has closed the connection; its log says whether it has refused the certificate";

constexpr Cause kCauses[] = {
    {"wrong version number", "the server does not use TLS, so leave out the --tls_* flags"},
    {"certificate verify failed",
     "the CA in --tls_ca_file has not issued the certificate of the server, or it has expired"},
    {"Failed to create security handshaker",
     "gRPC's library cannot use the files of the --tls_* flags; the key may be too weak"},
    {"ALPN", "the server does not offer gRPC; this may be the port of the status page"},
    {"http1.x server", "this is the port of a web server, such as the status page"},
    {"Failed parsing HTTP/2", "another program uses this port"},
    {"DNS resolution failed", "the host name cannot be resolved"},
};

absl::Status Invalid(absl::string_view address, absl::string_view why) {
  return absl::InvalidArgumentError(absl::StrCat("--address: '", address, "' ", why));
}

absl::StatusOr<std::string> WithPort(absl::string_view address) {
  if (address.empty()) return absl::InvalidArgumentError("--address contains an empty address");
  if (absl::StartsWith(address, "unix:")) return std::string(address);
  if (absl::StrContains(address, '/') || absl::StrContains(address, ' ')) {
    return Invalid(address, "is not of the form HOST:PORT");
  }
  const bool bare_ipv6 = address[0] != '[' && std::count(address.begin(), address.end(), ':') > 1;
  if (bare_ipv6) return absl::StrCat("[", address, "]:", kDefaultPort);
  const size_t colon = address.rfind(':');
  const size_t bracket = address.rfind(']');
  if (colon == address.npos || (bracket != address.npos && colon < bracket)) {
    return absl::StrCat(address, ":", kDefaultPort);
  }
  int port = 0;
  if (!absl::SimpleAtoi(address.substr(colon + 1), &port) || port < 1 || port > kPortMax) {
    return Invalid(address, "has no valid port");
  }
  return std::string(address);
}

}  // namespace

absl::StatusOr<std::string> ServerAddresses(absl::string_view list) {
  std::vector<std::string> addresses;
  for (const absl::string_view address : absl::StrSplit(list, ',')) {
    absl::StatusOr<std::string> one = WithPort(absl::StripAsciiWhitespace(address));
    if (!one.ok()) return one.status();
    addresses.push_back(*std::move(one));
  }
  return absl::StrJoin(addresses, ",");
}

std::string CauseOf(const grpc::Status& status, bool tls, absl::string_view certificate_problem) {
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) {
    return "nothing has arrived within --timeout_seconds";
  }
  std::string message = status.error_message();
  if (!certificate_problem.empty() && absl::StrContains(message, "create security handshaker")) {
    return std::string(certificate_problem);
  }
  for (const Cause& cause : kCauses) {
    if (absl::StrContains(message, cause.words)) return cause.text;
  }
  if (absl::StrContains(message, "Socket closed") ||
      absl::StrContains(message, "Connection reset") || absl::StrContains(message, "Broken pipe")) {
    if (!certificate_problem.empty()) {
      return absl::StrCat("the server has closed the connection; ", certificate_problem);
    }
    return tls ? kRefusedCertificate : kUsesTls;
  }
  // The library puts its own steps before the cause: "failed to connect to all addresses; last
  // error: UNKNOWN: ipv4:10.0.0.1:7101: Failed to connect to remote host: Connection refused".
  if (!absl::StrContains(message, "last error: ")) return message;
  const size_t last = message.rfind(": ");
  return message.substr(last + 2);
}

bool IsNameOf(absl::string_view wanted, absl::string_view name) {
  if (!absl::ConsumeSuffix(&wanted, "/*")) return name == wanted;
  uint64_t node = 0;
  return absl::ConsumePrefix(&name, wanted) && absl::ConsumePrefix(&name, "/") &&
         absl::SimpleAtoi(name, &node) && node != 0;
}

}  // namespace hawser::ctl
