#include "tests/support/resident_bytes.h"

#include <unistd.h>

#include <cstdio>

// Null in a program without sanitizers.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" __attribute__((weak)) size_t __sanitizer_get_current_allocated_bytes();

namespace hawser {

size_t ResidentBytes() {
  size_t pages = 0;
  size_t resident = 0;
  FILE* file = fopen("/proc/self/statm", "r");
  if (file == nullptr || fscanf(file, "%zu %zu", &pages, &resident) != 2) resident = 0;
  if (file != nullptr) fclose(file);
  return resident * static_cast<size_t>(sysconf(_SC_PAGESIZE));
}

size_t UsedBytes() {
  if (__sanitizer_get_current_allocated_bytes == nullptr) return ResidentBytes();
  return __sanitizer_get_current_allocated_bytes();
}

}  // namespace hawser
