#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RECEIVER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RECEIVER_H_

// Takes the messages and losses that the event loop reports to the inboxes.

#include <set>
#include <vector>

#include "absl/types/span.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "base/mutex.h"
#include "codec/bundle.h"
#include "transport/ledger.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. The event loop calls the methods.
class Receiver {
 public:
  Receiver(Context* context, Inboxes* inboxes)
      : context_(context), inboxes_(inboxes), lost_(inboxes->threads()) {}

  void OnMessage(NodeId from, GroupId group, const MessageView& view, Lease* lease) {
    if (!inboxes_->Put(from, group, view, lease)) PutCharged(from, group, view, lease);
  }
  void OnBundle(NodeId from, absl::Span<const BundledHead> records, const Lease& lease);
  void OnUnreachable(NodeId node, const LossReport& report);

 private:
  // Queues a message for a thread that is behind, so that it counts for its group and not for its
  // peer. `lease` is empty for a record.
  void PutCharged(NodeId from, GroupId group, const MessageView& view, Lease* lease);
  // Reports the nodes that are lost for all groups. Runs on `thread`.
  void ReportLost(int thread);

  Context* const context_;
  Inboxes* const inboxes_;
  Mutex mu_;
  std::vector<std::set<NodeId>> lost_ ABSL_GUARDED_BY(mu_);  // By thread.
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_RECEIVER_H_
