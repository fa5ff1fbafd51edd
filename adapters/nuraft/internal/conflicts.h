#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_CONFLICTS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_CONFLICTS_H_

// Shortens a leader's search for the last entry that it has in common with a follower.
//
// NuRaft goes back by one entry for each rejection, and counts the follower as silent meanwhile. On
// a long path, one leader after another would step down before its search ends. Terms never fall
// along a log, so both servers can skip the entries whose term is above that of the other one.
//
// Only positions that the follower would reject may be skipped. An earlier position can be missing
// from either log, and NuRaft can exit if it sends a snapshot that the follower does not need.

#include <algorithm>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <optional>

#include "adapters/nuraft/internals.h"

namespace hawser {

// Where the log of a follower can match that of its leader. Travels as the context of a rejection.
struct NuRaftConflict {
  // NuRaft takes the first byte of a context for its version, and ignores unknown versions.
  static constexpr uint8_t kMark = 'H';
  static constexpr uint64_t kBytes = sizeof(kMark) + 3 * sizeof(uint64_t);

  ::nuraft::ptr<::nuraft::buffer> Encode() const {
    ::nuraft::ptr<::nuraft::buffer> context = ::nuraft::buffer::alloc(kBytes);
    ::nuraft::buffer_serializer out(context);
    out.put_u8(kMark);
    for (const uint64_t number : {first_index, last_index, term_max}) out.put_u64(number);
    return context;
  }

  // Returns nothing if `response` is not a rejection with a result of Encode.
  static std::optional<NuRaftConflict> Of(const ::nuraft::resp_msg& response) {
    if (response.get_accepted()) return std::nullopt;
    const ::nuraft::ptr<::nuraft::buffer> context = response.get_ctx();
    if (context == nullptr || context->size() != kBytes) return std::nullopt;
    ::nuraft::buffer_serializer in(*context);
    if (in.get_u8() != kMark) return std::nullopt;
    return NuRaftConflict{in.get_u64(), in.get_u64(), in.get_u64()};
  }

  // Removes the positions at which `log` cannot match, with a binary search. Leaves at least one.
  // `log` must reach last_index.
  void Narrow(::nuraft::log_store* log) {
    first_index = std::max<uint64_t>(first_index, log->start_index() - 1);
    uint64_t possible = first_index;
    while (possible < last_index) {
      const uint64_t middle = last_index - (last_index - possible) / 2;
      if (log->term_at(middle) <= term_max) {
        possible = middle;
      } else {
        last_index = middle - 1;
      }
    }
    last_index = possible;
    if (last_index > first_index) term_max = log->term_at(last_index);
  }

  // Is never skipped. The entries that a snapshot has left in a log can have lower terms than it.
  uint64_t first_index = 0;
  uint64_t last_index = 0;
  uint64_t term_max = 0;  // Of a common entry after first_index.
};

// Returns the context for the rejection of `append`, which does not match the log of `follower`.
// Returns null if there is nothing to skip, or if the log is too short, which NuRaft reports
// itself.
inline ::nuraft::ptr<::nuraft::buffer> NuRaftDescribeConflict(::nuraft::raft_server* follower,
                                                              const ::nuraft::req_msg& append) {
  if (append.get_last_log_term() == 0) return nullptr;  // The leader has compacted that entry.
  const NuRaftInternals locked(follower);
  if (NuRaftInternals::HasEnded(*follower)) return nullptr;
  const uint64_t rejected = append.get_last_log_idx();
  const uint64_t applied = follower->get_committed_log_idx();
  if (rejected <= applied || rejected > follower->get_last_log_idx()) return nullptr;
  NuRaftConflict conflict = {applied, rejected - 1, append.get_last_log_term()};
  conflict.Narrow(follower->get_log_store().get());
  return conflict.Encode();
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_CONFLICTS_H_
