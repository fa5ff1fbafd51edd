#include "base/container_memory.h"

#include <unistd.h>

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "base/cgroups.h"
#include "base/read_file.h"

namespace hawser {
namespace {

struct MemoryCgroup {
  std::string directory;
  uint64_t limit_bytes = 0;
  bool is_version_1 = false;
  bool only_throttles = false;  // The kernel ends no process at this limit.
};

uint64_t Remainder(uint64_t bytes, uint64_t taken) { return bytes - std::min(bytes, taken); }

uint64_t MachineBytes() { return static_cast<uint64_t>(sysconf(_SC_PHYS_PAGES)) * getpagesize(); }

// Returns nothing if the file is missing or has no number. A cgroup without a limit has "max".
std::optional<uint64_t> NumberInFile(const std::string& path) {
  uint64_t number = 0;
  if (!absl::SimpleAtoi(ReadWholeFile(path).value_or(""), &number)) return std::nullopt;
  return number;
}

// Returns the sum of the numbers in the lines that begin with one of `names`, or 0 without any.
uint64_t SumInFile(const std::string& path, std::initializer_list<absl::string_view> names) {
  const std::string text = ReadWholeFile(path).value_or("");
  uint64_t sum = 0;
  for (const absl::string_view line : absl::StrSplit(text, '\n')) {
    const std::vector<absl::string_view> words = absl::StrSplit(line, ' ', absl::SkipEmpty());
    uint64_t number = 0;
    if (words.size() < 2 || !absl::c_linear_search(names, words[0])) continue;
    if (absl::SimpleAtoi(words[1], &number)) sum += number;
  }
  return sum;
}

// Returns the cgroups that have a limit, each before those inside of it.
std::vector<MemoryCgroup> LimitedCgroups(const std::string& root) {
  std::vector<MemoryCgroup> cgroups;
  for (const std::string& directory : CgroupDirectories("memory", root)) {
    if (const std::optional<uint64_t> limit = NumberInFile(directory + "memory.limit_in_bytes")) {
      cgroups.push_back({directory, *limit, /*is_version_1=*/true});
    }
    if (const std::optional<uint64_t> limit = NumberInFile(directory + "memory.max")) {
      cgroups.push_back({directory, *limit});
    }
    if (const std::optional<uint64_t> limit = NumberInFile(directory + "memory.high")) {
      cgroups.push_back({directory, *limit, /*is_version_1=*/false, /*only_throttles=*/true});
    }
  }
  if (cgroups.empty() || !cgroups.back().is_version_1) return cgroups;
  // A container cannot see the cgroups above its own. Version 1 reveals their lowest limit.
  const uint64_t lowest =
      SumInFile(cgroups.back().directory + "memory.stat", {"hierarchical_memory_limit"});
  const auto is_above = [lowest](const MemoryCgroup& each) { return each.limit_bytes > lowest; };
  if (lowest != 0 && absl::c_all_of(cgroups, is_above)) cgroups.front().limit_bytes = lowest;
  return cgroups;
}

// Returns the part of the usage that the kernel frees before it ends a process: caches of files
// and directories. Files in tmpfs and locked pages are in neither list of file pages.
uint64_t ReclaimableBytes(const MemoryCgroup& cgroup) {
  const std::string stat = cgroup.directory + "memory.stat";
  if (!cgroup.is_version_1) {
    return SumInFile(stat, {"active_file", "inactive_file", "slab_reclaimable"});
  }
  // Version 1 has one number for the kernel's memory, which is large only because of caches.
  return SumInFile(stat, {"total_active_file", "total_inactive_file"}) +
         NumberInFile(cgroup.directory + "memory.kmem.usage_in_bytes").value_or(0);
}

// Returns the free memory of `cgroup`, or `bytes_max` if that is less.
uint64_t CgroupFreeBytes(const MemoryCgroup& cgroup, uint64_t bytes_max) {
  const char* const name = cgroup.is_version_1 ? "memory.usage_in_bytes" : "memory.current";
  uint64_t used = NumberInFile(cgroup.directory + name).value_or(0);
  // The kernel can be slow to provide memory.stat of a cgroup that contains many others.
  if (Remainder(cgroup.limit_bytes, used) >= bytes_max) return bytes_max;
  used = Remainder(used, ReclaimableBytes(cgroup));
  return std::min(bytes_max, Remainder(cgroup.limit_bytes, used));
}

}  // namespace

uint64_t ContainerMemoryBytes(const std::string& root) {
  uint64_t bytes = MachineBytes();
  for (const MemoryCgroup& each : LimitedCgroups(root)) bytes = std::min(bytes, each.limit_bytes);
  return bytes;
}

uint64_t ContainerFreeBytes(uint64_t bytes_max, const std::string& root) {
  // MemAvailable would take the cache of ZFS for used memory. Both figures must come from one
  // source, because a sandbox can report its own size in one and the machine's usage in another.
  const std::string meminfo = root + "/proc/meminfo";
  const uint64_t used = 1024 * SumInFile(meminfo, {"AnonPages:", "Shmem:"});
  const uint64_t total = 1024 * SumInFile(meminfo, {"MemTotal:"});
  uint64_t bytes =
      std::min({bytes_max, MachineBytes(), Remainder(total != 0 ? total : MachineBytes(), used)});
  for (const MemoryCgroup& each : LimitedCgroups(root)) {
    if (!each.only_throttles) bytes = CgroupFreeBytes(each, bytes);
  }
  return bytes;
}

bool ContainerHasRoom(uint64_t bytes, const std::string& root) {
  return ContainerFreeBytes(bytes, root) == bytes;
}

}  // namespace hawser
