#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_REFUSALS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_REFUSALS_H_

// Extends NuRaft's refusal of an append to the appends that are already on their way.

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>

#include "absl/time/time.h"
#include "adapters/nuraft/internal/appends.h"
#include "transport/transport.h"

namespace hawser {

// Determines which appends were sent before their sender knew that NuRaft had refused one.
//
// NuRaft's own transport drops them by closing the connection, and NuRaft relies on that. With
// use_full_consensus_among_healthy_members_, a follower refuses an append that is late. The next
// one in the queue looks punctual, and would let a follower that the leader has excluded serve
// reads. Each raft_server has one instance.
//
// Threads: OnReceived must be called on the thread of the transport, and every other method can be
// called on any thread.
class NuRaftRefusals {
 public:
  // `transport` must have stopped before this object is destroyed.
  explicit NuRaftRefusals(Transport* transport) : transport_(*transport) {}

  // Returns the number of an append that has arrived. Numbers begin with 1.
  uint64_t OnReceived() { return ++received_; }

  // Notes that NuRaft has refused an append of `node`. Must precede the response to it.
  void OnRefused(NodeId node) {
    RefuseUpTo(node, UINT64_MAX);
    // The response to this call arrives after all appends that `node` has sent before.
    const auto done = [this, node](const CallResult&) { RefuseUpTo(node, received_); };
    transport_.Call(node, kNuRaftAppendsEndpoint, "", absl::InfiniteFuture(), done, Lane::kAppend);
  }

  // True if NuRaft must not handle the append of `node` that has this number.
  bool Covers(NodeId node, uint64_t number) {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = last_refused_.find(node);
    return found != last_refused_.end() && number <= found->second;
  }

 private:
  void RefuseUpTo(NodeId node, uint64_t number) {
    const std::lock_guard<std::mutex> lock(mu_);
    last_refused_[node] = number;
  }

  Transport& transport_;
  std::atomic<uint64_t> received_{0};
  std::mutex mu_;
  std::map<NodeId, uint64_t> last_refused_;  // Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_REFUSALS_H_
