#ifndef HAWSER_BASE_FILLABLE_BYTES_H_
#define HAWSER_BASE_FILLABLE_BYTES_H_

// Measures the free memory that the blocks of large_blocks.h leave.

#include <cstddef>

namespace hawser {

// Returns the size of the largest new buffer, up to `bytes_max`, that leaves the free memory that
// CanFillMemory requires. Frees the idle blocks, and reads the files of the kernel once.
// Thread-safe.
size_t FillableBytes(size_t bytes_max);

}  // namespace hawser

#endif  // HAWSER_BASE_FILLABLE_BYTES_H_
