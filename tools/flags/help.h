#ifndef HAWSER_TOOLS_FLAGS_HELP_H_
#define HAWSER_TOOLS_FLAGS_HELP_H_

// Sets what --help and --version print.

#include <string>

#include "absl/flags/usage_config.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace hawser {

// Makes --help list the flags of `source`, which is the __FILE__ of the caller. By default, Abseil
// looks for a source with the name of the program, and installed programs have other names.
// Makes --version print `name` and the version of Hawser, which the build defines.
inline void SetHelpAndVersion(const char* name, const char* source) {
  absl::FlagsUsageConfig config;
  config.contains_help_flags = [source](absl::string_view file) {
    return absl::EndsWith(source, file);
  };
  config.contains_helpshort_flags = config.contains_help_flags;
  config.version_string = [name] { return std::string(name) + " " HAWSER_VERSION "\n"; };
  absl::SetFlagsUsageConfig(config);
}

}  // namespace hawser

#endif  // HAWSER_TOOLS_FLAGS_HELP_H_
