#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELIVERER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELIVERER_H_

// Passes what waits in an inbox to the Rafts, on their thread.

#include <cstdint>
#include <deque>
#include <vector>

#include "adapters/raft_network/core/arrivals.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/removal_notices.h"
#include "base/mutex.h"
#include "codec/bundle.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. Thread-safe.
class Deliverer {
 public:
  Deliverer(Context* context, Inboxes* inboxes, RemovalNotices* notices)
      : context_(context), inboxes_(inboxes), notices_(notices), threads_(inboxes->threads()) {}

  // Only `thread` may call this method. If a callback throws, the next call continues behind it.
  // REQUIRES: !IsInside(thread).
  void Deliver(int thread, int64_t patience_ns);
  // Returns true while Deliver runs. Only `thread` may call this method.
  bool IsInside(int thread) const { return threads_.at(thread).is_inside; }
  // Takes the place of Deliver in a callback, which still uses the arrivals. Runs only work for
  // calls, so that the callback can wait for a result.
  void DeliverInside(int64_t patience_ns);

  // Queues a handler or the callback of a call. REQUIRES: there is one thread.
  void PostForCall(Work work);

 private:
  struct alignas(64) Thread {
    BundleReader reader;
    bool is_inside = false;
  };

  // Returns false if no such work waits.
  bool RunForCall();
  void HandleAll(int thread, Arrivals* arrivals);
  void Handle(int thread, const Arrival& arrival, Parcel* parcel);
  // Handles a message whose replica was missing when it arrived.
  void HandleUnknown(int thread, GroupId group, NodeId from, const MessageView& view);
  bool MayCreate(GroupId group, const MessageView& view);
  // Returns false if the Raft must not get the message.
  bool Admit(Replica* replica, NodeId from, const MessageView& view);
  bool AdmitRequest(Replica* replica, NodeId from, const MessageView& view);
  void Step(int thread, Replica* replica, NodeId from, const MessageView& view);
  void WarnOf(Conveyed result, GroupId group, const MessageView& view);
  void WarnOf(const Dropped& dropped);

  Context* const context_;
  Inboxes* const inboxes_;
  RemovalNotices* const notices_;
  std::vector<Thread> threads_;
  Mutex mu_;
  std::deque<Work> for_calls_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELIVERER_H_
