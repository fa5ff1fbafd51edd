#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_BUDGET_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_BUDGET_H_

// Applies Options::memory_bytes_max to the requests that the adapter keeps.

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "transport/types.h"

namespace hawser {

// Returns the memory of the entries of `request`, which is more than their encoding needs.
inline uint64_t NuRaftEntryBytes(::nuraft::req_msg& request) {
  constexpr uint64_t kOverheadBytes = 192;  // A log_entry, a buffer, and their reference counts.
  uint64_t bytes = 0;
  for (const auto& entry : request.log_entries()) {
    bytes += kOverheadBytes + (entry->is_buf_null() ? 0 : entry->get_buf().size());
  }
  return bytes;
}

// Divides a limit among the requests that wait for another server or for a raft_server.
//
// The requests to one node, and those from it, may take as much as is left free: at most half of
// the limit. Those of one group may take at most a third, so a group whose disk hangs leaves room
// for the others. One more request for each node and direction passes whatever its size. If that
// one stalls, a large request of another group passes as well, up to kExcessMax of them. Each
// NuRaftTransport has one instance, which its Shares keep alive.
//
// Threads: every method can be called on any thread.
class NuRaftBudget : public std::enable_shared_from_this<NuRaftBudget> {
 public:
  using Clock = std::chrono::steady_clock;
  enum class Direction : uint8_t { kSent, kReceived };
  // The memory of one request, which counts until its Share is destroyed. Can be null.
  using Share = std::shared_ptr<void>;

  // The reason of a request for which Take has returned nothing.
  static constexpr char kExceeded[] = "the open requests have reached memory_bytes_max";

  // A request beyond the limit counts as stalled after this time.
  static constexpr std::chrono::seconds kStall{2};
  static constexpr size_t kExcessMax = 4;

  explicit NuRaftBudget(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  // Returns nothing if there is no room for a request of `bytes`.
  std::optional<Share> Take(Direction direction, NodeId node, GroupId group, uint64_t bytes) {
    if (bytes <= kUncountedBytesMax) return Share();
    std::unique_lock<std::mutex> lock(mu_);
    Account* const account = &accounts_[{direction, node}];
    uint64_t* const of_group = &account->groups[group];
    const uint64_t taken = bytes_ + account->bytes + *of_group;
    if (taken > bytes_max_ || bytes > (bytes_max_ - taken) / 3) {
      if (!AddExcess(account, group, bytes)) return std::nullopt;
      lock.unlock();
      return Share(account, [self = shared_from_this(), group](Account* owner) {
        const std::lock_guard<std::mutex> guard(self->mu_);
        owner->excess.erase(group);
      });
    }
    for (uint64_t* const sum : {&bytes_, &account->bytes, of_group}) *sum += bytes;
    lock.unlock();
    return Share(account, [self = shared_from_this(), of_group, bytes](Account* owner) {
      const std::lock_guard<std::mutex> guard(self->mu_);
      for (uint64_t* const sum : {&self->bytes_, &owner->bytes, of_group}) *sum -= bytes;
    });
  }

 private:
  // Heartbeats, votes and short appends always pass. Options::calls_max limits their number.
  static constexpr uint64_t kUncountedBytesMax = 1024;

  // The requests to one node, or those from it.
  struct Account {
    uint64_t bytes = 0;
    std::map<GroupId, uint64_t> groups;           // The part of `bytes` that each group has.
    std::map<GroupId, Clock::time_point> excess;  // When requests have passed without room.
  };

  // Returns true if a request of `group` may pass without room, and records it.
  bool AddExcess(Account* account, GroupId group, uint64_t bytes) const {
    // One stalled group leaves room for a ninth, so a smaller request finds many groups stalled.
    const size_t excess_max = bytes > bytes_max_ / 9 ? kExcessMax : 1;
    const Clock::time_point now = Clock::now();
    const auto stalls = [now](const auto& request) { return now - request.second >= kStall; };
    auto& excess = account->excess;
    return excess.size() < excess_max && std::all_of(excess.begin(), excess.end(), stalls) &&
           excess.emplace(group, now).second;
  }

  const uint64_t bytes_max_;
  std::mutex mu_;  // Guards the members below.
  uint64_t bytes_ = 0;
  std::map<std::pair<Direction, NodeId>, Account> accounts_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_BUDGET_H_
