#include "adapters/c/options.h"

#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/read_file.h"

namespace hawser {
namespace {

std::vector<std::string> ListOf(absl::string_view value) {
  return absl::StrSplit(value, ',', absl::SkipEmpty());
}

// Sets an option of the C interface, of the admin server or of the transport.
absl::Status SetOption(absl::string_view name, absl::string_view value, NodeOptions* options) {
  if (name == "endpoints") {
    options->endpoints = ListOf(value);
  } else if (name == "content_endpoints") {
    options->takes_content = true;
    options->content_endpoints = ListOf(value);
  } else if (name == "log_records") {
    if (absl::SimpleAtob(value, &options->log_records)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("option log_records cannot have the value '", value, "'"));
  } else if (name == "snapshot_directory") {
    options->snapshot_directory = std::string(value);
  } else if (name == "admin_address") {
    options->has_admin = true;
    options->admin.listen_address = std::string(value);
  } else if (name == "admin_http_address") {
    options->has_admin = true;
    options->admin.http_address = std::string(value);
  } else if (name == "change_token_file") {
    options->admin.change_token_file = std::string(value);
  } else if (name == "changers") {
    options->admin.changers = ListOf(value);
  } else if (name == "read_token_file") {
    options->admin.read_token_file = std::string(value);
  } else if (name == "readers") {
    options->admin.readers = ListOf(value);
  } else {
    return options->transport.Set(name, value);
  }
  return absl::OkStatus();
}

// Gives an admin server the TLS files of its node if its addresses or permissions need TLS. Without
// such files, plain text is allowed where the node allows it.
void SecureAdminServer(const Options& node, admin::AdminOptions* admin) {
  if (admin->Validate().ok()) return;
  admin->allow_insecure_network = !node.tls() && node.allow_insecure_network;
  if (!node.tls()) return;
  admin->tls_certificate_file = node.tls_certificate_file;
  admin->tls_key_file = node.tls_key_file;
  admin->tls_ca_file = node.tls_ca_file;
  admin->tls_identities = node.tls_identities;
}

}  // namespace

absl::Status ParseNodeOptions(absl::string_view text, NodeOptions* options) {
  for (absl::string_view line : absl::StrSplit(TextIn(text), absl::ByAnyChar("\r\n"))) {
    line = absl::StripAsciiWhitespace(line);
    if (line.empty() || line[0] == '#') continue;
    std::pair<absl::string_view, absl::string_view> option =
        absl::StrSplit(line, absl::MaxSplits('=', 1));
    option = {absl::StripAsciiWhitespace(option.first), absl::StripAsciiWhitespace(option.second)};
    absl::Status status = SetOption(option.first, option.second, options);
    if (!status.ok()) return status;
  }
  SecureAdminServer(options->transport, &options->admin);
  return absl::OkStatus();
}

}  // namespace hawser
