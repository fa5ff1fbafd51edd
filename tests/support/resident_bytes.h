#ifndef HAWSER_TESTS_SUPPORT_RESIDENT_BYTES_H_
#define HAWSER_TESTS_SUPPORT_RESIDENT_BYTES_H_

// Measures the memory of the test's process.

#include <cstddef>

#include "absl/base/config.h"

namespace hawser {

// True if the allocator of a sanitizer keeps freed memory.
#if defined(ABSL_HAVE_ADDRESS_SANITIZER) || defined(ABSL_HAVE_THREAD_SANITIZER)
inline constexpr bool kFreedIsKept = true;
#else
inline constexpr bool kFreedIsKept = false;
#endif

// Returns the resident memory of this process, or 0 if it cannot be read.
size_t ResidentBytes();

// Returns the resident bytes, or with a sanitizer the allocated ones. Shadow memory, freed blocks
// and old stack frames make the resident bytes of such a program several times as large. The
// allocated bytes omit the blocks that Hawser maps itself, so only other builds count those.
size_t UsedBytes();

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_RESIDENT_BYTES_H_
