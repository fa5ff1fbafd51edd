#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PORTED_RAFT_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PORTED_RAFT_H_

// What the library needs of a replica's Raft, without the type of its messages.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/raft_network/raft_callbacks.h"
#include "codec/message_view.h"
#include "transport/content.h"

namespace hawser::raft_network_internal {

// What has become of a view that was meant for a callback.
enum class Conveyed : uint8_t {
  kYes,
  kUnreadable,  // The message has a field that this node cannot read.
  kNoMemory,
};

// The members of RaftCallbacks in which no message occurs.
struct PlainCallbacks {
  std::function<void(uint64_t replica)> report_unreachable;
  std::function<void(uint64_t replica, bool succeeded)> report_snapshot;
  std::function<void()> on_removed;
  uint64_t replica = 0;
  std::string snapshot_directory;
  ContentTimeouts snapshot_timeouts;
  std::function<RaftState()> state;
  std::function<void()> forget_leader;
  std::function<void()> campaign;
  std::optional<uint64_t> lease_ms;
  bool has_step = false;
  bool has_step_snapshot = false;
  bool has_wake = false;
  bool has_accept_snapshot = false;
  std::function<void(uint64_t replica, const std::string& reason)> report_snapshot_error;
  std::function<void(uint64_t replica)> report_reachable;
};

// The string or vector in which the data of a snapshot arrives.
class SnapshotBuffer {
 public:
  virtual ~SnapshotBuffer() = default;

  virtual char* data() = 0;
  virtual size_t size() const = 0;
  virtual size_t capacity() const = 0;
  virtual size_t max_size() const = 0;
  virtual void Reserve(size_t bytes) = 0;
  virtual void Append(absl::string_view bytes) = 0;
};

class PortedRaft;

// A MsgSnap whose data is arriving. Can outlive its PortedRaft. Not thread-safe.
class PortedSnapshot : public SnapshotBuffer {
 public:
  virtual void SetSender(uint64_t from, uint64_t term) = 0;
  // Moves the data into the message. Returns false if that cannot take its other fields.
  virtual bool Complete(const std::string& metadata) = 0;
  // Returns what accept_snapshot of `raft` says about the complete message.
  virtual absl::Status Offer(PortedRaft* raft, uint64_t bytes) const = 0;
  // Passes the complete message to `raft`, which has begun it. Takes `*done` only if the Raft has
  // step_snapshot.
  virtual void Step(PortedRaft* raft, std::string path, ContentWriter::Done* done) = 0;
};

// Converts views for the callbacks of one replica.
class PortedRaft {
 public:
  virtual ~PortedRaft() = default;

  // Calls `step` with the message of `view`. Only the replica's `thread` may call this method.
  virtual Conveyed Step(int thread, const MessageView& view) = 0;
  // Returns null if the message would lack a field. Any thread can call this method.
  virtual std::unique_ptr<PortedSnapshot> BeginSnapshot(const MessageView& view) const = 0;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_PORTED_RAFT_H_
