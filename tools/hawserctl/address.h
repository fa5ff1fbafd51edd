#ifndef HAWSER_TOOLS_HAWSERCTL_ADDRESS_H_
#define HAWSER_TOOLS_HAWSERCTL_ADDRESS_H_

// Addresses of admin servers, and the reasons why a server does not respond.

#include <grpcpp/support/status.h>

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace hawser::ctl {

// Returns the addresses in `list`, separated by commas and each with a port. The default port is
// 7101. Returns InvalidArgument if an address cannot be one.
absl::StatusOr<std::string> ServerAddresses(absl::string_view list);

// Returns why there was no response, for an operator. `tls` is true if the client used TLS.
// `certificate_problem` is what the client has found wrong with its own certificate, or empty.
std::string CauseOf(const grpc::Status& status, bool tls,
                    absl::string_view certificate_problem = {});

// True if a certificate with `name` belongs to the server `wanted`. `wanted` can end with /*, which
// stands for all nodes of a cluster.
bool IsNameOf(absl::string_view wanted, absl::string_view name);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_ADDRESS_H_
