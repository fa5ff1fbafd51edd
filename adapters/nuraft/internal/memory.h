#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_MEMORY_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_MEMORY_H_

// Charges the requests that the adapter keeps to the memory of the transport.

#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <optional>

#include "transport/transport.h"
#include "transport/types.h"

namespace hawser {

// The reason of a request for which NuRaftCharge has returned nothing.
inline constexpr char kNuRaftNoRoom[] = "the open requests have reached memory_bytes_max";

// Returns the memory of `entry`, which is more than its encoding needs.
inline uint64_t NuRaftEntryBytes(const ::nuraft::log_entry& entry) {
  constexpr uint64_t kOverheadBytes = 192;  // A log_entry, a buffer, and their reference counts.
  return kOverheadBytes + (entry.is_buf_null() ? 0 : entry.get_buf().size());
}

// Returns the memory of all entries of `request`.
inline uint64_t NuRaftEntryBytes(::nuraft::req_msg& request) {
  uint64_t bytes = 0;
  for (const auto& entry : request.log_entries()) bytes += NuRaftEntryBytes(*entry);
  return bytes;
}

enum class NuRaftDirection : uint8_t { kSent, kReceived };

// Returns nothing if there is no room for `bytes`. Heartbeats, votes and short appends always pass,
// with a charge that is null. Options::calls_max limits their number.
//
// The two directions count as different nodes, because a forwarded write stays open until its entry
// has come back in an append of the same node.
inline std::optional<MemoryCharge> NuRaftCharge(Transport* transport, NuRaftDirection direction,
                                                NodeId node, GroupId group, uint64_t bytes) {
  constexpr uint64_t kUncountedBytesMax = 1024;
  if (bytes <= kUncountedBytesMax) return MemoryCharge();
  MemoryCharge charge =
      transport->Charge(direction == NuRaftDirection::kSent ? ~node : node, group, bytes);
  if (charge == nullptr) return std::nullopt;
  return charge;
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_MEMORY_H_
