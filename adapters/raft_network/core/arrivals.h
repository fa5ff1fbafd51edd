#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_ARRIVALS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_ARRIVALS_H_

// The queue of what has arrived for one thread.

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/inlined_vector.h"
#include "absl/functional/any_invocable.h"
#include "adapters/raft_network/core/replica.h"
#include "codec/bundle.h"
#include "codec/message_view.h"
#include "transport/ownership.h"
#include "transport/transport.h"
#include "transport/types.h"

namespace hawser::raft_network_internal {

using Work = absl::AnyInvocable<void() &&>;

// Holds a single message, the records of a bundle, or other work. All share one queue, because a
// heartbeat that overtook the loss of its leader, or fell behind it, could break that leader's
// lease.
struct Parcel {
  Parcel(NodeId sender, GroupId of_group, const MessageView& message, Lease memory,
         MemoryCharge charged = nullptr)
      : from(sender),
        group(of_group),
        view(message),
        lease(std::move(memory)),
        charge(std::move(charged)) {}
  explicit Parcel(Work given) : work(std::move(given)) {}

  void Release() {
    lease.Release();
    charge.reset();
  }

  NodeId from = 0;
  GroupId group = 0;  // Only a single message has a group and a view.
  MessageView view;
  Lease lease;
  MemoryCharge charge;  // Is set if the memory does not count as a lease of the peer.
  Work work;
};

// Copies the content of `*view` to a block of its own. Returns an empty Lease without memory.
Lease CopyToBlock(MessageView* view);

// One message or piece of work.
struct Arrival {
  Arrival(Replica* replica, const BundledHead& of_record, uint32_t in_parcel)
      : to(replica), head(of_record), parcel(in_parcel) {}

  Replica* to;       // Null for a group that is unknown, and for work of the node.
  BundledHead head;  // Has no record unless the message lies in a bundle.
  uint32_t parcel;
  bool has_moved = false;  // True if it is in the queue of another thread now.
};

// Not thread-safe.
class Arrivals {
 public:
  // Adds a parcel, to which the next arrivals belong.
  template <typename... Arguments>
  void AddParcel(Arguments&&... arguments) {
    parcels_.emplace_back(std::forward<Arguments>(arguments)...);
    last_parcel_ = static_cast<uint32_t>(parcels_.size() - 1);
  }
  void Add(Replica* to, const BundledHead& head = {}) {
    arrivals_.emplace_back(to, head, last_parcel_);
  }
  // Keeps `replica` until Clear, because arrivals and a running callback refer to it.
  void Keep(SharedReplica replica) { kept_.push_back(std::move(replica)); }

  // Passes the remaining arrivals of `replica` to `other`, and returns their number. Looks at each
  // arrival only once, however many replicas move.
  size_t MoveTo(Replica* replica, Arrivals* other);

  size_t size() const { return arrivals_.size(); }
  bool HasNext() const { return next_ < arrivals_.size(); }
  // The result is valid until Clear.
  const Arrival& Next() { return arrivals_[next_++]; }
  // Returns the arrival that follows after `count` others, or null.
  const Arrival* Peek(size_t count) const {
    return next_ + count < arrivals_.size() ? &arrivals_[next_ + count] : nullptr;
  }
  Parcel& ParcelOf(const Arrival& arrival) { return parcels_[arrival.parcel]; }

  // REQUIRES: this queue is clear.
  void Swap(Arrivals* other) {
    arrivals_.swap(other->arrivals_);
    parcels_.swap(other->parcels_);
    if (!other->kept_.empty()) kept_.swap(other->kept_);
    if (other->indexed_ == 0) return;
    positions_.swap(other->positions_);
    std::swap(indexed_, other->indexed_);
  }
  // Runs destructors of the application.
  void Clear();

 private:
  std::vector<Arrival> arrivals_;
  std::vector<Parcel> parcels_;
  uint32_t last_parcel_ = 0;
  size_t next_ = 0;
  std::vector<SharedReplica> kept_;
  // The positions of the first `indexed_` arrivals. Only MoveTo needs them.
  absl::flat_hash_map<Replica*, absl::InlinedVector<uint32_t, 4>> positions_;
  size_t indexed_ = 0;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_ARRIVALS_H_
