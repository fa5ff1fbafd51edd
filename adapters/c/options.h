#ifndef HAWSER_ADAPTERS_C_OPTIONS_H_
#define HAWSER_ADAPTERS_C_OPTIONS_H_

// Parses the options of hawser_create.

#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "admin/admin_options.h"
#include "transport/call.h"
#include "transport/options.h"

namespace hawser {

// The options of a node and of its admin server.
struct NodeOptions {
  // Returns the options with which the endpoint `name` is registered.
  EndpointOptions OptionsOfEndpoint(absl::string_view name) const;

  Options transport;
  admin::AdminOptions admin;
  // The directory for received snapshots, or empty.
  std::string snapshot_directory;
  // The names under which other nodes can call this node.
  std::vector<std::string> endpoints;
  // The names under which other nodes can send content as a stream.
  std::vector<std::string> content_endpoints;
  // Those of both kinds of names that a node may call although it is not a peer.
  std::vector<std::string> joining_endpoints;
  // True if content_endpoints was set, even without a name.
  bool takes_content = false;
  // True if log lines are records instead of text on stderr.
  bool log_records = false;
  // True if an option for the admin server was set.
  bool has_admin = false;
};

// Parses lines of the form name=value. Empty lines are ignored. Returns InvalidArgument for an
// unknown name or an unsuitable value. Does not check whether the transport's options work
// together.
absl::Status ParseNodeOptions(absl::string_view text, NodeOptions* options);

// Returns an error of AdminServer::Start with the names admin_address and admin_http_address.
absl::Status WithAdminOptionNames(const absl::Status& error);

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_OPTIONS_H_
