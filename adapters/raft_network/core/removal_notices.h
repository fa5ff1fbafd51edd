#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REMOVAL_NOTICES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REMOVAL_NOTICES_H_

// Lets a replica that has left its group find out when the remaining voters no longer need it.
// docs/reference/wire_format.md has the calls.

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/core/context.h"
#include "adapters/raft_network/core/inboxes.h"
#include "adapters/raft_network/core/replica.h"
#include "base/mutex.h"

namespace hawser::raft_network_internal {

// A member sends a notice when it applies the removal, when the removed replica asks for a vote,
// and after a question. A member that has not seen the removal, for example because it has
// restarted, sends the index of its state instead, and the replica decides. Its Removal says when a
// replica asks.
//
// Each Groups owns one. Thread-safe.
class RemovalNotices {
 public:
  RemovalNotices(const Context* context, Inboxes* inboxes) : context_(context), inboxes_(inboxes) {}

  // Without this call, no notices are sent. Must be called before the node starts.
  absl::Status Serve();

  // Notifies the replica `other` on `node` if the ConfState of `replica` lacks it.
  void Notify(Replica* replica, uint64_t other, NodeId node);
  // Makes AskIfDue look at `replica` for as long as it can have a reason to ask.
  void Watch(const SharedReplica& replica);
  void AskIfDue() {
    if (has_watched_.load(std::memory_order_relaxed)) Ask();
  }

 private:
  using Ids = std::vector<uint64_t>;
  using Handler = void (RemovalNotices::*)(const SharedReplica&, NodeId, uint64_t from,
                                           const Ids& rest);

  absl::Status Register(absl::string_view endpoint, Handler handler);
  void Call(absl::string_view endpoint, Replica* from, uint64_t to, NodeId node, Ids numbers);
  void Ask();
  std::vector<SharedReplica> TakeDue();
  void OnQuestion(const SharedReplica& replica, NodeId node, uint64_t sender, const Ids& rest);
  void OnAbsence(const SharedReplica& replica, NodeId node, uint64_t sender, const Ids& rest);
  void OnNotice(const SharedReplica& replica, NodeId node, uint64_t sender, const Ids& voters);

  const Context* const context_;
  Inboxes* const inboxes_;
  bool is_serving_ = false;
  Mutex mu_;
  std::deque<std::weak_ptr<Replica>> watched_ ABSL_GUARDED_BY(mu_);
  int64_t next_ns_ ABSL_GUARDED_BY(mu_) = 0;
  std::atomic<bool> has_watched_{false};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REMOVAL_NOTICES_H_
