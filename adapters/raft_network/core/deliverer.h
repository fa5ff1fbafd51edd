#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELIVERER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELIVERER_H_

// Passes what waits in an inbox to the Rafts, on their thread.

#include <cstdint>
#include <vector>

#include "adapters/raft_network/core/arrivals.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/deleted_replicas.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/removal_notices.h"
#include "codec/bundle.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. Thread-safe.
class Deliverer {
 public:
  Deliverer(Context* context, Inboxes* inboxes, RemovalNotices* notices)
      : context_(context), inboxes_(inboxes), notices_(notices), readers_(inboxes->threads()) {}

  // Only `thread` may call this method. If a callback throws, the next call continues behind it.
  void Deliver(int thread, int64_t patience_ns);

  // Keeps messages from creating a replica again.
  void OnDeleted(const Replica& replica) {
    if (context_->settings.on_unknown_replica) deleted_.Add(replica.group(), replica.id());
  }

 private:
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
  DeletedReplicas deleted_;
  std::vector<BundleReader> readers_;  // By thread.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_DELIVERER_H_
