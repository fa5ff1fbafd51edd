#include "base/container_memory.h"

#include <unistd.h>

#include <algorithm>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/read_file.h"

namespace hawser {
namespace {

// Returns the lowest number in the files `name` of `cgroup` and of the cgroups above it. A cgroup
// without a limit has "max".
uint64_t LowestCgroupLimit(const std::string& mount, absl::string_view cgroup,
                           absl::string_view name) {
  // A container without a cgroup namespace has its own cgroup at `mount`, but sees the whole path.
  while (!cgroup.empty() && access(absl::StrCat(mount, cgroup).c_str(), F_OK) != 0) {
    cgroup.remove_prefix(std::min(cgroup.find('/', 1), cgroup.size()));
  }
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
      for (const char* const name : {"memory.max", "memory.high"}) {
        bytes = std::min(bytes, LowestCgroupLimit(mounts, fields[2], name));
      }
    } else if (absl::StrContains(fields[1], "memory")) {
      // Controllers that share a hierarchy are mounted under their list, or under each name.
      for (const absl::string_view directory : {fields[1], absl::string_view("memory")}) {
        const std::string mount = absl::StrCat(mounts, "/", directory);
        bytes = std::min(bytes, LowestCgroupLimit(mount, fields[2], "memory.limit_in_bytes"));
      }
    }
  }
  return bytes;
}

}  // namespace hawser
