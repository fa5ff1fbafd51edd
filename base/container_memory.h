#ifndef HAWSER_BASE_CONTAINER_MEMORY_H_
#define HAWSER_BASE_CONTAINER_MEMORY_H_

// Finds out how much memory this process may use.

#include <cstdint>
#include <string>

namespace hawser {

// Returns the lowest limit of the process's cgroups, of version 1 or 2, or the memory of the
// machine if that is less. Reads /proc and /sys below `root`.
uint64_t ContainerMemoryBytes(const std::string& root = "");

// Returns how much memory is free now in the machine and in each of the process's cgroups, or
// `bytes_max` if that is less. Caches that the kernel can reclaim count as free, and swap does not.
// Ignores memory.high, at which the kernel only throttles. Reads /proc and /sys below `root`.
uint64_t ContainerFreeBytes(uint64_t bytes_max, const std::string& root = "");

// Returns true if ContainerFreeBytes finds `bytes` bytes.
bool ContainerHasRoom(uint64_t bytes, const std::string& root = "");

}  // namespace hawser

#endif  // HAWSER_BASE_CONTAINER_MEMORY_H_
