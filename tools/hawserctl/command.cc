#include "tools/hawserctl/command.h"

#include <cstdio>

namespace hawser::ctl {

int Complain(int exit_code, absl::string_view what) {
  std::fprintf(stderr, "hawserctl: %.*s\n", static_cast<int>(what.size()), what.data());
  return exit_code;
}

}  // namespace hawser::ctl
