#include "bench/support/command_line.h"

#include <cstdio>
#include <cstdlib>
#include <utility>

#include "absl/flags/usage.h"
#include "absl/synchronization/mutex.h"
#include "tools/flags/parse_flags.h"

namespace hawser::bench {

std::vector<std::string> ParseFlagsOrExit(int argc, char** argv, absl::string_view usage) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  absl::SetProgramUsageMessage(usage);
  absl::StatusOr<std::vector<std::string>> command = ExpandFlagFiles({argv, argv + argc});
  if (!command.ok()) {
    std::fprintf(stderr, "ERROR: %s\n", std::string(command.status().message()).c_str());
    std::exit(1);
  }
  const std::vector<std::string> rest = ParseFlags(*command, /*exit_code=*/1);
  if (!rest.empty()) {
    std::fprintf(stderr, "unexpected argument '%s'; see --help\n", rest[0].c_str());
    std::exit(1);
  }
  return *std::move(command);
}

std::set<std::string> FlagNames(const std::vector<std::string>& command) {
  std::set<std::string> names;
  for (const std::string& argument : command) {
    const size_t begin = argument.find_first_not_of('-');
    if (begin == 0 || begin == std::string::npos) continue;
    names.insert(argument.substr(begin, argument.find('=') - begin));
  }
  return names;
}

}  // namespace hawser::bench
