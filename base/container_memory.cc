#include "base/container_memory.h"

#include <unistd.h>

#include <algorithm>

#include "absl/strings/numbers.h"
#include "base/cgroups.h"
#include "base/read_file.h"

namespace hawser {

uint64_t ContainerMemoryBytes(const std::string& root) {
  auto bytes = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * getpagesize();
  for (const std::string& directory : CgroupDirectories("memory", root)) {
    for (const char* const name : {"memory.max", "memory.high", "memory.limit_in_bytes"}) {
      uint64_t limit = 0;  // A cgroup without a limit has "max".
      if (absl::SimpleAtoi(ReadWholeFile(directory + name).value_or(""), &limit)) {
        bytes = std::min(bytes, limit);
      }
    }
  }
  return bytes;
}

}  // namespace hawser
