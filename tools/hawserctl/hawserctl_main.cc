// hawserctl inspects and changes the streams of a running node. See docs/operating.md.

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/flags/reflection.h"
#include "absl/flags/usage.h"
#include "absl/flags/usage_config.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "tools/flags/parse_flags.h"
#include "tools/hawserctl/address.h"
#include "tools/hawserctl/command.h"

ABSL_FLAG(std::string, address, "127.0.0.1:7101",
          "host:port of the node's admin server; cluster, groups, doctor: a list with commas");
ABSL_FLAG(std::string, token_file, "", "file with the token for the admin server");
ABSL_FLAG(std::string, tls_ca_file, "", "PEM file of the CA of the server's certificate");
ABSL_FLAG(std::string, tls_certificate_file, "", "PEM file of the certificate of hawserctl");
ABSL_FLAG(std::string, tls_key_file, "", "PEM file of the private key of hawserctl");
ABSL_FLAG(std::string, tls_server_name, "",
          "URI or DNS name that the server's certificate must have: hawser://CLUSTER/NODE");
ABSL_FLAG(bool, json, false, "print JSON; watch: print each update on one line");
ABSL_FLAG(bool, release, false, "pin: let the transport choose the link again");
ABSL_FLAG(bool, counters, false, "watch: print all streams at each interval");
ABSL_FLAG(bool, strict, false, "cluster: also exit with 1 if it is not known whether all is well");
ABSL_FLAG(bool, wide, false, "streams: print all columns and all endpoints");
ABSL_FLAG(int, updates, 0, "watch, top: exit after this number of updates; 0: do not exit");
ABSL_FLAG(double, timeout_seconds, 5, "time limit for a response of the server");

namespace hawser::ctl {
namespace {

// The file with flags that is read first if it exists. The environment variable can name another.
constexpr char kFlagFile[] = "/etc/hawser/hawserctl.conf";
constexpr char kFlagFileVariable[] = "HAWSERCTL_FLAGFILE";

// Returns the command line, with the file of flags in front of the given flags.
std::vector<std::string> WordsOf(int argc, char** argv) {
  std::vector<std::string> words(argv, argv + argc);
  const char* const named = std::getenv(kFlagFileVariable);
  const std::string file = named != nullptr ? named : access(kFlagFile, F_OK) == 0 ? kFlagFile : "";
  if (!file.empty()) words.insert(words.begin() + 1, absl::StrCat("--flagfile=", file));
  return words;
}

// Returns all flags except the address.
ToolFlags FlagsAsGiven() {
  ToolFlags flags;
  flags.token_file = absl::GetFlag(FLAGS_token_file);
  flags.tls_ca_file = absl::GetFlag(FLAGS_tls_ca_file);
  flags.tls_certificate_file = absl::GetFlag(FLAGS_tls_certificate_file);
  flags.tls_key_file = absl::GetFlag(FLAGS_tls_key_file);
  flags.tls_server_name = absl::GetFlag(FLAGS_tls_server_name);
  flags.json = absl::GetFlag(FLAGS_json);
  flags.release = absl::GetFlag(FLAGS_release);
  flags.counters = absl::GetFlag(FLAGS_counters);
  flags.strict = absl::GetFlag(FLAGS_strict);
  flags.wide = absl::GetFlag(FLAGS_wide);
  flags.updates = absl::GetFlag(FLAGS_updates);
  flags.timeout_seconds = absl::GetFlag(FLAGS_timeout_seconds);
  return flags;
}

std::string Usage() {
  std::string text =
      "Inspects and changes the streams of a running node.\n\n"
      "    hawserctl [FLAGS] COMMAND [ARGUMENTS]\n\n";
  for (const Command& command : Commands()) {
    absl::StrAppend(
        &text, absl::StrFormat("    %-24s %s\n", absl::StrCat(command.name, " ", command.arguments),
                               command.summary));
  }
  absl::StrAppend(&text, "    help COMMAND             explains a command\n",
                  "    --version                prints the version\n\n",
                  "Begin with cluster. NODE is the name or the id of a node. id:7 always\n"
                  "means the node with the id 7. The output has a node's name, or else its id.\n\n",
                  "Flags are also read from ", kFlagFile, ", or from the file that ",
                  kFlagFileVariable,
                  "\nnames, one on each line. Those on the command line "
                  "have priority.\n\n"
                  "Exit codes: 0 success, 1 an error or a problem, 2 invalid command line,\n"
                  "3 no response from a server, 4 no permission.");
  return text;
}

// Returns the names of the flags of this program, each with "--".
std::string FlagNames() {
  std::vector<std::string> names;
  for (const auto& [name, flag] : absl::GetAllFlags()) {
    if (absl::StrContains(flag->Filename(), "hawserctl")) names.push_back(absl::StrCat("--", name));
  }
  std::sort(names.begin(), names.end());
  return absl::StrJoin(names, " ");
}

const Command* Find(const std::string& name) {
  for (const Command& command : Commands()) {
    if (name == command.name) return &command;
  }
  return nullptr;
}

int Help(Arguments arguments) {
  const Command* const command = arguments.empty() ? nullptr : Find(arguments[0]);
  if (!arguments.empty() && command == nullptr) {
    return Complain(kExitUsage, absl::StrCat("unknown command '", arguments[0], "'"));
  }
  if (command == nullptr) {
    std::printf("%s\n\n--help lists the flags.\n", Usage().c_str());
  } else {
    std::printf("hawserctl %s %s: %s\n%s", command->name, command->arguments, command->summary,
                command->help);
  }
  return kExitOk;
}

int Run(const std::vector<std::string>& words) {
  if (words.empty()) return Complain(kExitUsage, "no command given; see hawserctl help");
  const Arguments arguments = absl::MakeConstSpan(words).subspan(1);
  if (words[0] == "help") return Help(arguments);
  const Command* const command = Find(words[0]);
  if (command == nullptr) {
    return Complain(kExitUsage,
                    absl::StrCat("unknown command '", words[0], "'; see hawserctl help"));
  }
  absl::StatusOr<std::string> addresses = ServerAddresses(absl::GetFlag(FLAGS_address));
  if (!addresses.ok()) return Complain(kExitUsage, addresses.status().message());
  ToolFlags flags = FlagsAsGiven();
  flags.address = *std::move(addresses);
  return command->run(flags, arguments);
}

}  // namespace

int RunCompletion(const ToolFlags& /*flags*/, Arguments arguments) {
  if (!arguments.empty()) return Complain(kExitUsage, "completion takes no arguments");
  const std::string commands = absl::StrJoin(
      Commands(), " ",
      [](std::string* out, const Command& command) { absl::StrAppend(out, command.name); });
  std::printf(
      "_hawserctl() {\n"
      "  local words=\"help %s\"\n"
      "  [[ $2 != -* ]] || words=\"%s\"\n"
      "  mapfile -t COMPREPLY < <(compgen -W \"$words\" -- \"$2\")\n"
      "}\n"
      "complete -o default -F _hawserctl hawserctl\n",
      commands.c_str(), FlagNames().c_str());
  return kExitOk;
}

}  // namespace hawser::ctl

int main(int argc, char** argv) {
  absl::FlagsUsageConfig config;
  // The BUILD file defines HAWSER_VERSION.
  config.version_string = [] { return std::string("hawserctl " HAWSER_VERSION "\n"); };
  absl::SetFlagsUsageConfig(config);
  absl::SetProgramUsageMessage(hawser::ctl::Usage());
  // hawserctl reports errors of gRPC's library itself.
  setenv("GRPC_VERBOSITY", "NONE", /*overwrite=*/0);
  const int exit_code = hawser::ctl::Run(
      hawser::ParseFlags(hawser::ctl::WordsOf(argc, argv), hawser::ctl::kExitUsage));
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return exit_code;
  return hawser::ctl::Complain(hawser::ctl::kExitFailed, "cannot write the output");
}
