#ifndef HAWSER_BASE_CGROUPS_H_
#define HAWSER_BASE_CGROUPS_H_

// Finds the cgroups that limit this process. Reads /proc and /sys below `root`.

#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace hawser {

// Returns the directories of the process's cgroups of version 2, and of version 1 for `controller`,
// with those of all cgroups above them. Each ends with a slash, and some may not exist.
std::vector<std::string> CgroupDirectories(absl::string_view controller, const std::string& root);

}  // namespace hawser

#endif  // HAWSER_BASE_CGROUPS_H_
