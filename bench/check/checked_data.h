#ifndef HAWSER_BENCH_CHECK_CHECKED_DATA_H_
#define HAWSER_BENCH_CHECK_CHECKED_DATA_H_

// The bytes that the nodes of a check send, and against which they compare what they receive.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"

namespace hawser::bench::check {

// The largest entry has 1 MiB.
inline constexpr uint32_t kSizeBitsMax = 20;
inline constexpr size_t kSnapshotBytes = size_t{8} << 20;

// Returns the number of consecutive entries after which all orders of size have occurred.
constexpr uint64_t SizeCycle(uint32_t size_bits) { return size_bits + 2; }

// A CheckedData computes what one node sends. The bytes look random, and differ between the nodes.
//
// Each node has one for itself and one for its peer. Thread-safe.
class CheckedData {
 public:
  explicit CheckedData(uint64_t node);

  // Returns the data of an entry. Each cycle has an empty entry, one of 2 ^ size_bits bytes, and
  // one between each two powers of two. REQUIRES: `size_bits` is at most kSizeBitsMax.
  absl::string_view Entry(uint64_t index, uint32_t size_bits) const;
  absl::string_view Snapshot() const { return bytes_; }

  // Returns a hash of the snapshot and a cycle of entries. It does not depend on the machine.
  uint32_t Hash() const;

 private:
  std::string bytes_;
};

// Returns where `received` differs from `sent`, or "" if it does not.
std::string DifferenceOf(absl::string_view received, absl::string_view sent);

}  // namespace hawser::bench::check

#endif  // HAWSER_BENCH_CHECK_CHECKED_DATA_H_
