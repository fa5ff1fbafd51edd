#ifndef HAWSER_TOOLS_FLAGS_HELP_H_
#define HAWSER_TOOLS_FLAGS_HELP_H_

// Chooses the flags that --help lists.

#include "absl/flags/usage_config.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace hawser {

// Makes --help list the flags of `source`, which is the __FILE__ of the caller. By default, Abseil
// looks for a source with the name of the program, and installed programs have other names.
inline void ListFlagsInHelp(const char* source) {
  absl::FlagsUsageConfig config;
  config.contains_help_flags = [source](absl::string_view file) {
    return absl::EndsWith(source, file);
  };
  config.contains_helpshort_flags = config.contains_help_flags;
  absl::SetFlagsUsageConfig(config);
}

}  // namespace hawser

#endif  // HAWSER_TOOLS_FLAGS_HELP_H_
