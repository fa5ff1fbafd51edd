#include "tests/support/imitated_container.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/large_blocks.h"
#include "tests/support/resident_bytes.h"

namespace hawser {
namespace {

std::atomic<size_t> limit_bytes{0};  // 0 without an instance.
std::atomic<bool> is_cache_full{false};
std::atomic<int> opened_count{0};

int OpenText(const std::string& text) {
  const int fd = memfd_create("imitated", MFD_CLOEXEC);
  return pwrite(fd, text.data(), text.size(), 0) < 0 ? -1 : fd;
}

int OpenCgroupFile(absl::string_view path) {
  ++opened_count;
  const size_t limit = limit_bytes;
  const size_t resident = ResidentBytes();
  const size_t cache = is_cache_full ? limit - std::min(resident, limit) : 0;
  if (absl::EndsWith(path, "/memory.max")) return OpenText(absl::StrCat(limit, "\n"));
  if (absl::EndsWith(path, "/memory.current")) {
    return OpenText(absl::StrCat(resident + cache, "\n"));
  }
  if (absl::EndsWith(path, "/memory.stat")) {
    return OpenText(absl::StrCat("active_file ", cache, "\n"));
  }
  errno = ENOENT;
  return -1;
}

}  // namespace

ImitatedContainer::ImitatedContainer(size_t free_bytes, bool has_full_cache) {
  ReleaseIdleBlocks(/*idle_ns=*/0);
  opened_count = 0;
  is_cache_full = has_full_cache;
  limit_bytes = ResidentBytes() + free_bytes;
}

ImitatedContainer::~ImitatedContainer() { limit_bytes = 0; }

bool ImitatedContainer::IsExceeded() const { return ResidentBytes() > limit_bytes; }

int ImitatedContainer::opened_files() const { return opened_count; }

}  // namespace hawser

// Takes the place of the C library's function, which its headers can define inline.
extern "C" int ImitatedOpen(const char* path, int flags, ...) __asm__("open");
extern "C" int ImitatedOpen(const char* path, int flags, ...) {
  if (hawser::limit_bytes != 0) {
    if (absl::string_view(path) == "/proc/self/cgroup") return hawser::OpenText("0::/\n");
    if (absl::StartsWith(path, "/sys/fs/cgroup/")) return hawser::OpenCgroupFile(path);
  }
  va_list arguments;
  va_start(arguments, flags);
  const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
  const mode_t mode = has_mode ? va_arg(arguments, mode_t) : 0;
  va_end(arguments);
  return openat(AT_FDCWD, path, flags, mode);
}
