#ifndef HAWSER_TOOLS_HAWSERCTL_COMMAND_H_
#define HAWSER_TOOLS_HAWSERCTL_COMMAND_H_

// The subcommands of hawserctl, and what they have in common.

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace hawser::ctl {

// Exit codes of the program.
inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;  // The server returned an error, such as an unknown peer, or
                                       // something is not healthy.
inline constexpr int kExitUsage = 2;   // The command line is invalid.
inline constexpr int kExitUnreachable = 3;  // No admin server responds at the address.
inline constexpr int kExitForbidden = 4;  // The token or certificate is missing or not sufficient.

// The flags of all subcommands.
struct ToolFlags {
  std::string address;
  std::string token_file;
  std::string tls_ca_file;
  std::string tls_certificate_file;
  std::string tls_key_file;
  std::string tls_server_name;
  bool json = false;
  bool release = false;
  bool counters = false;
  bool strict = false;
  bool wide = false;
  int updates = 0;
  double timeout_seconds = 5;
};

// Runs a subcommand with the arguments after its name. Returns the exit code of the program.
using Arguments = absl::Span<const std::string>;
using RunCommand = int (*)(const ToolFlags& flags, Arguments arguments);

struct Command {
  const char* name;
  // The arguments in the usage text, for example "NODE grpc|rdma".
  const char* arguments;
  const char* summary;
  // More lines for `hawserctl help NAME`, or empty.
  const char* help;
  RunCommand run;
};

// Returns all subcommands, from the table in commands.cc.
absl::Span<const Command> Commands();

int RunStreams(const ToolFlags& flags, Arguments arguments);
int RunStream(const ToolFlags& flags, Arguments arguments);
int RunWatch(const ToolFlags& flags, Arguments arguments);
int RunPin(const ToolFlags& flags, Arguments arguments);
int RunRelease(const ToolFlags& flags, Arguments arguments);
int RunDrain(const ToolFlags& flags, Arguments arguments);
int RunResume(const ToolFlags& flags, Arguments arguments);
int RunDoctor(const ToolFlags& flags, Arguments arguments);
int RunTop(const ToolFlags& flags, Arguments arguments);
int RunEvents(const ToolFlags& flags, Arguments arguments);
int RunMetrics(const ToolFlags& flags, Arguments arguments);
int RunHealth(const ToolFlags& flags, Arguments arguments);
int RunCluster(const ToolFlags& flags, Arguments arguments);
int RunGroups(const ToolFlags& flags, Arguments arguments);
int RunCompletion(const ToolFlags& flags, Arguments arguments);

// Runs the command doctor for the path to the peer that `argument` names.
int RunPathDoctor(const ToolFlags& flags, const std::string& argument);

// Prints "hawserctl: " and `what` to stderr. Returns `exit_code`.
int Complain(int exit_code, absl::string_view what);

}  // namespace hawser::ctl

#endif  // HAWSER_TOOLS_HAWSERCTL_COMMAND_H_
