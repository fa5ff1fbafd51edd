#ifndef HAWSER_ADAPTERS_LIBRAFT_SEND_REQUESTS_H_
#define HAWSER_ADAPTERS_LIBRAFT_SEND_REQUESTS_H_

// Tracks the send requests of libraft until their callbacks have run.

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "adapters/libraft/libraft.h"
#include "transport/ownership.h"
#include "transport/types.h"

namespace hawser::libraft {

class SendRequests;

// One call of raft_io::send, or the owner of a copy of its entries.
struct SendRequest {
  SendRequests* owner = nullptr;
  raft_io_send* request = nullptr;  // Null if there is no callback.
  NodeId node = 0;
  int status = 0;
  uint64_t held_bytes = 0;  // Bytes of entries that libraft keeps until the callback.
  uint64_t outages = 0;     // The node's number of outages when this was sent.
  bool append = false;
  // The term of an append with entries, and the index before them.
  std::pair<raft_term, raft_index> place;
  // True for a snapshot. Its callback waits until its transfer has ended (`settled`).
  bool transfer = false;
  bool released = false;  // Hawser has released the Hold.
  bool settled = false;
  std::unique_ptr<char[]> copy;  // The lent bytes, if they are not libraft's.
};

// Keeps send requests until their callbacks are due, and runs the callbacks in Fire.
//
// libraft does not allow callbacks inside send. It keeps the memory of entries and snapshots valid
// until the callback, so the callback is due when Hawser has released the bytes. Entries that
// libraft has loaded at its start are copied, because it can free them earlier.
//
// The status of a callback is 0, or RAFT_NOCONNECTION if the connection to the node was lost before
// the request was complete; libraft then probes the node. A snapshot is complete when the adapter
// of the follower has passed it to libraft. Other requests are complete when Hawser has released
// their bytes.
//
// Each ServerNetwork owns one. Must be used on the thread that runs the libuv loop.
class SendRequests {
 public:
  // `pipelines` returns true if libraft sends appends to a node without waiting for responses. For
  // other nodes a failed append is reported with status 0, because an error would make libraft
  // restart its probing.
  explicit SendRequests(std::function<bool(NodeId)> pipelines) : pipelines_(std::move(pipelines)) {}
  SendRequests(const SendRequests&) = delete;
  SendRequests& operator=(const SendRequests&) = delete;
  ~SendRequests();

  // Returns a new request to `node`, which is completed by Finish or by the release of its Hold. If
  // `callback` is null, as for a leadership transfer, `request` is not used after this call, and
  // may be null.
  SendRequest* Open(raft_io_send* request, raft_io_send_cb callback, NodeId node);

  // Completes `request`. The next Fire runs its callback with `status`.
  void Finish(SendRequest* request, int status);

  // Returns a Hold whose release makes the callback due. The callback gets the request's status, or
  // RAFT_NOCONNECTION if there was an outage since Open. Call Held once Hawser has accepted the
  // message.
  Hold HoldOf(SendRequest* request) { return Hold{&SendRequests::Released, request}; }
  // Records that Hawser has accepted the message of `request` with the Hold.
  void Held(SendRequest* request);

  // Returns the bytes of entries to `node` that Hawser has not released yet.
  uint64_t held_bytes(NodeId node) const;

  // Returns the nodes whose entries Hawser has held since the last call, without releasing any.
  std::vector<NodeId> TakeStalled();

  // Returns true if libraft probes the node of `request`, and the last append that Hawser has
  // accepted for this node has the same place and was not released yet.
  bool RepeatsHeldProbe(const SendRequest& request) const;

  // Records that the transfer of `request` has ended, with the status for its callback.
  void OnTransferEnded(SendRequest* request, int status);
  // Records that the connection to `node` was lost, or that `node` was removed.
  void OnOutage(NodeId node);

  // Makes all callbacks from now on report RAFT_CANCELED.
  void Cancel() { canceled_ = true; }

  // Runs the callbacks that are due. Returns false if there were none. Must not be called inside
  // raft_io::send.
  bool Fire();
  bool due() const { return !due_.empty(); }

 private:
  struct Destination {
    uint64_t held_bytes = 0;
    uint64_t outages = 0;
    const SendRequest* last_held = nullptr;  // Null once it is released or lost.
    bool stalled = false;  // TakeStalled has seen held entries, and none was released since.
  };

  static void Released(void* argument);

  const std::function<bool(NodeId)> pipelines_;
  absl::flat_hash_map<NodeId, Destination> destinations_;
  std::vector<SendRequest*> due_;
  std::vector<SendRequest*> firing_;
  std::vector<SendRequest*> spare_;
  bool canceled_ = false;
};

}  // namespace hawser::libraft

#endif  // HAWSER_ADAPTERS_LIBRAFT_SEND_REQUESTS_H_
