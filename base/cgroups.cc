#include "base/cgroups.h"

#include <unistd.h>

#include <algorithm>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/read_file.h"

namespace hawser {
namespace {

void AddCgroupWithAncestors(const std::string& mount, absl::string_view cgroup,
                            std::vector<std::string>* directories) {
  // A container without a cgroup namespace has its own cgroup at `mount`, but sees the whole path.
  while (!cgroup.empty() && access(absl::StrCat(mount, cgroup).c_str(), F_OK) != 0) {
    cgroup.remove_prefix(std::min(cgroup.find('/', 1), cgroup.size()));
  }
  std::string directory = mount;
  for (const absl::string_view part : absl::StrSplit(cgroup, '/')) {
    absl::StrAppend(&directory, part, "/");
    directories->push_back(directory);
  }
}

}  // namespace

std::vector<std::string> CgroupDirectories(absl::string_view controller, const std::string& root) {
  std::vector<std::string> directories;
  const std::string mounts = root + "/sys/fs/cgroup";
  const std::string cgroups = ReadWholeFile(root + "/proc/self/cgroup").value_or("");
  for (const absl::string_view line : absl::StrSplit(cgroups, '\n')) {
    // A line has a number, the controllers and a path. Version 2 names no controllers.
    const std::vector<absl::string_view> fields = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (fields.size() != 3) continue;
    if (fields[1].empty()) {
      AddCgroupWithAncestors(mounts, fields[2], &directories);
    } else if (absl::c_linear_search(absl::StrSplit(fields[1], ','), controller)) {
      // Controllers that share a hierarchy are mounted under their list, or under each name.
      for (const absl::string_view name : {fields[1], controller}) {
        AddCgroupWithAncestors(absl::StrCat(mounts, "/", name), fields[2], &directories);
      }
    }
  }
  return directories;
}

}  // namespace hawser
