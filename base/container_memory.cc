#include "base/container_memory.h"

#include <unistd.h>

#include <algorithm>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/read_file.h"

namespace hawser {
namespace {

// Returns the lowest number in the files `name` of `cgroup` and of the cgroups above it. In a
// container, only the one at `mount` may exist. A cgroup without a limit has "max".
uint64_t LowestCgroupLimit(const std::string& mount, absl::string_view cgroup,
                           absl::string_view name) {
  uint64_t lowest = UINT64_MAX;
  std::string directory = mount;
  for (const absl::string_view part : absl::StrSplit(cgroup, '/')) {
    absl::StrAppend(&directory, part, "/");
    uint64_t limit = 0;
    if (absl::SimpleAtoi(ReadWholeFile(absl::StrCat(directory, name)).value_or(""), &limit)) {
      lowest = std::min(lowest, limit);
    }
  }
  return lowest;
}

}  // namespace

uint64_t ContainerMemoryBytes(const std::string& root) {
  auto bytes = static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * getpagesize();
  const std::string mounts = root + "/sys/fs/cgroup";
  const std::string cgroups = ReadWholeFile(root + "/proc/self/cgroup").value_or("");
  for (const absl::string_view line : absl::StrSplit(cgroups, '\n')) {
    // A line has a number, the controllers and a path. Version 2 names no controllers.
    const std::vector<absl::string_view> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    if (fields[1].empty()) {
      bytes = std::min(bytes, LowestCgroupLimit(mounts, fields[2], "memory.max"));
    } else if (fields[1] == "memory") {
      bytes = std::min(bytes,
                       LowestCgroupLimit(mounts + "/memory", fields[2], "memory.limit_in_bytes"));
    }
  }
  return bytes;
}

}  // namespace hawser
