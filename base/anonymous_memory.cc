#include "base/anonymous_memory.h"

#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"

namespace hawser {
namespace {

// The kernel backs shared memory and huge pages with files of its own, which have these names.
bool IsAnonymousMapping(absl::string_view inode, absl::string_view name) {
  // System V memory has its id as the inode, and the first id is 0.
  if (absl::StartsWith(name, "/SYSV")) return false;
  return inode == "0" || name == "/dev/zero" || name == "/dev/zero (deleted)" ||
         name == "/anon_hugepage (deleted)" || absl::StartsWith(name, "[anon");
}

}  // namespace

bool IsAnonymousMemory(absl::string_view maps, uintptr_t begin, size_t bytes) {
  uintptr_t next = begin;  // The first address that is not known to be anonymous.
  for (const absl::string_view line : absl::StrSplit(maps, '\n')) {
    // A line has a range, permissions, an offset, a device, an inode and perhaps a name.
    std::vector<absl::string_view> fields = absl::StrSplit(line, absl::MaxSplits(' ', 5));
    fields.resize(6);
    const std::pair<absl::string_view, absl::string_view> range = absl::StrSplit(fields[0], '-');
    uintptr_t first = 0;
    uintptr_t end = 0;
    if (!absl::SimpleHexAtoi(range.first, &first) || !absl::SimpleHexAtoi(range.second, &end)) {
      return false;
    }
    if (end <= next) continue;
    if (first > next || !IsAnonymousMapping(fields[4], absl::StripAsciiWhitespace(fields[5]))) {
      return false;
    }
    next = end;
    if (next - begin >= bytes) return true;
  }
  return false;
}

}  // namespace hawser
