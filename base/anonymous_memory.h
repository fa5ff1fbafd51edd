#ifndef HAWSER_BASE_ANONYMOUS_MEMORY_H_
#define HAWSER_BASE_ANONYMOUS_MEMORY_H_

// Tells anonymous memory from memory that maps a file.

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace hawser {

// Returns true if `maps`, the content of /proc/self/maps, shows that all of the `bytes` bytes at
// the address `begin` are anonymous memory. Such memory can be shared, or in huge pages.
bool IsAnonymousMemory(absl::string_view maps, uintptr_t begin, size_t bytes);

}  // namespace hawser

#endif  // HAWSER_BASE_ANONYMOUS_MEMORY_H_
