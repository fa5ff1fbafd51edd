#include "adapters/c/options.h"

#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/read_file.h"

namespace hawser {
namespace {

// Parse a value. Return false if it does not fit the type of the option.
bool Parse(absl::string_view value, bool* out) { return absl::SimpleAtob(value, out); }
bool Parse(absl::string_view value, std::string* out) {
  *out = std::string(value);
  return true;
}
bool Parse(absl::string_view value, std::vector<std::string>* out) {
  *out = absl::StrSplit(value, ',', absl::SkipEmpty());
  return true;
}

struct Setter {
  const char* name;
  bool (*set)(absl::string_view value, NodeOptions* options);
};

#define HAWSER_ADMIN(name)                                                               \
  {                                                                                      \
#name, [](absl::string_view v, NodeOptions * o) { return Parse(v, &o->admin.name); } \
  }

// The options that are not those of the transport.
constexpr Setter kSetters[] = {
    {"endpoints", [](absl::string_view v, NodeOptions* o) { return Parse(v, &o->endpoints); }},
    {"content_endpoints",
     [](absl::string_view v, NodeOptions* o) {
       o->takes_content = true;
       return Parse(v, &o->content_endpoints);
     }},
    {"joining_endpoints",
     [](absl::string_view v, NodeOptions* o) { return Parse(v, &o->joining_endpoints); }},
    {"log_records", [](absl::string_view v, NodeOptions* o) { return Parse(v, &o->log_records); }},
    {"snapshot_directory",
     [](absl::string_view v, NodeOptions* o) { return Parse(v, &o->snapshot_directory); }},
    {"admin_address",
     [](absl::string_view v, NodeOptions* o) {
       o->has_admin = true;
       return Parse(v, &o->admin.listen_address);
     }},
    {"admin_http_address",
     [](absl::string_view v, NodeOptions* o) {
       o->has_admin = true;
       return Parse(v, &o->admin.http_address);
     }},
    HAWSER_ADMIN(change_token_file),
    HAWSER_ADMIN(changers),
    HAWSER_ADMIN(read_token_file),
    HAWSER_ADMIN(readers),
};

#undef HAWSER_ADMIN

absl::Status SetOption(absl::string_view name, absl::string_view value, NodeOptions* options) {
  for (const Setter& setter : kSetters) {
    if (setter.name != name) continue;
    if (setter.set(value, options)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("option ", name, " cannot have the value '", value, "'"));
  }
  return options->transport.Set(name, value);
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

absl::Status CheckJoiningEndpoints(const NodeOptions& options) {
  for (const std::string& name : options.joining_endpoints) {
    if (!absl::c_linear_search(options.endpoints, name) &&
        !absl::c_linear_search(options.content_endpoints, name)) {
      return absl::InvalidArgumentError(absl::StrCat(
          "joining_endpoints contains '", name, "'; add it to endpoints or content_endpoints"));
    }
  }
  return absl::OkStatus();
}

}  // namespace

EndpointOptions NodeOptions::OptionsOfEndpoint(absl::string_view name) const {
  EndpointOptions options;
  options.provisional = absl::c_linear_search(joining_endpoints, name);
  options.log_slow_calls = false;
  return options;
}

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
  return CheckJoiningEndpoints(*options);
}

absl::Status WithAdminOptionNames(const absl::Status& error) {
  absl::string_view text = error.message();
  if (!absl::ConsumePrefix(&text, "listen_") && !absl::StartsWith(text, "http_address")) {
    return error;
  }
  return absl::Status(error.code(), absl::StrCat("admin_", text));
}

}  // namespace hawser
