#include "bench/support/command_line.h"

#include <cstdio>
#include <cstdlib>

#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "absl/synchronization/mutex.h"

namespace hawser::bench {

std::vector<std::string> ParseFlagsOrExit(int argc, char** argv, absl::string_view usage) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  absl::SetProgramUsageMessage(usage);
  std::vector<std::string> command(argv, argv + argc);
  const std::vector<char*> rest = absl::ParseCommandLine(argc, argv);
  if (rest.size() > 1) {
    std::fprintf(stderr, "unexpected argument '%s'; see --help\n", rest[1]);
    std::exit(1);
  }
  return command;
}

}  // namespace hawser::bench
