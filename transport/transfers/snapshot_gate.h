#ifndef HAWSER_TRANSPORT_TRANSFERS_SNAPSHOT_GATE_H_
#define HAWSER_TRANSPORT_TRANSFERS_SNAPSHOT_GATE_H_

// SnapshotGate lets the groups of a node take part in the admission of their snapshots.

#include <cstdint>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "codec/message_view.h"
#include "transport/content.h"
#include "transport/types.h"

namespace hawser {

// The event loop calls the methods, before RaftHandler::OnSnapshot. An error refuses the snapshot.
class SnapshotGate {
 public:
  struct Terms {
    int queue = 0;  // See SnapshotClaim. Is below queues().
    // What the message shows. It counts if the sender has announced no size.
    ContentSize size;
  };
  // Must be called once, on any thread.
  using Done = absl::AnyInvocable<void(absl::Status) &&>;

  virtual int queues() const = 0;
  // Describes a snapshot that asks for a place. Runs each time that it asks.
  virtual absl::StatusOr<Terms> TermsOf(GroupId group, const MessageView& snap) = 0;
  // Decides about a snapshot that has got its place. `bytes` is its size, or 0 if that is unknown.
  virtual void Ask(GroupId group, const MessageView& snap, uint64_t bytes, Done done) = 0;

 protected:
  ~SnapshotGate() = default;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_SNAPSHOT_GATE_H_
