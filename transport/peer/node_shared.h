#ifndef HAWSER_TRANSPORT_PEER_NODE_SHARED_H_
#define HAWSER_TRANSPORT_PEER_NODE_SHARED_H_

// NodeShared contains what the peers and sessions of a node share.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "base/clock.h"
#include "codec/payload_compressor.h"
#include "transport/calls/endpoints.h"
#include "transport/close_reason.h"
#include "transport/elections/elections.h"
#include "transport/link/link.h"
#include "transport/link/link_ticket.h"
#include "transport/link/recording/link_recorder.h"
#include "transport/link_reason.h"
#include "transport/memory/message_pool.h"
#include "transport/peer/bundle_handler.h"
#include "transport/raft_handler.h"
#include "transport/stream/commit_watch.h"
#include "transport/stream/group_load.h"
#include "transport/stream/loop_thread.h"
#include "transport/stream/turn.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

class Peer;
class SessionTable;

// The parts of a node that are provided from outside. They must outlive the node.
struct NodeParts {
  RaftHandler* handler = nullptr;
  LinkWaiter* links = nullptr;  // Waits for the links of both providers.
  LinkProvider* grpc = nullptr;
  LinkTickets* rdma = nullptr;              // nullptr if the node has no RDMA.
  std::string rdma_absent;                  // Why the node has no RDMA, for people.
  LinkRecorder* recorder = nullptr;         // Records every frame. Can be nullptr.
  PayloadCompressor* compressor = nullptr;  // nullptr if payloads are never compressed.
  // Calls Watchdog::Set of the watchdog that calls Node::ShowLife. Empty if there is none.
  std::function<void(int64_t due_ns)> set_watchdog;
  // Must outlive the node, because executors may use it to check deadlines.
  const Clock* clock = SystemClock();
  uint64_t incarnation = 0;                    // Random, not 0, and different at each start.
  PlantedBug planted_bug = PlantedBug::kNone;  // Tests only.
  // Tests only: the value from which sequence numbers, credit, epochs and fences count, so that
  // they wrap around soon. Must be the same at all nodes.
  uint32_t counters_start = 0;
};

// Each Core has one instance. Loop thread only, except for members that never change.
struct NodeShared : NodeParts {
  Peer* FindPeer(NodeId node) const {
    const auto found = peers.find(node);
    return found == peers.end() ? nullptr : found->second.get();
  }
  // Releases the Holds that are due. REQUIRES: see MessagePool::ReleaseHolds.
  void ReleaseHolds() const {
    turn->NoteCallback();
    messages->ReleaseHolds();
  }

  // The following members and those of NodeParts never change while the node exists.
  MessagePool* messages = nullptr;
  Endpoints* endpoints = nullptr;
  LoopThread* loop_thread = nullptr;
  Turn* turn = nullptr;
  SessionTable* sessions = nullptr;
  Elections* elections = nullptr;
  LinkReason rdma_obstacle = LinkReason::kNoLink;  // Why there is no RDMA; kNoLink if there is.
  // Decides whether the node that has sent a HELLO may connect, and makes it a peer for a while if
  // it is none. Returns why it is refused, or kNone.
  std::function<CloseReason(const Hello&)> admit;
  // Called when the process of a peer has said that it stops, or was replaced by another one.
  std::function<void(NodeId)> on_process_ended;
  // See AdapterApi::WatchConnections. Can be empty.
  std::function<void(NodeId, LinkKind, bool)> on_connected;
  // See Node::ServeGroups, which sets these members before the node starts.
  bool replicas_keep_flow = false;
  BundleHandler* bundle_handler = nullptr;
  uint64_t unconfirmed_bytes_max = 0;

  absl::btree_map<NodeId, std::unique_ptr<Peer>> peers;
  std::vector<Peer*> dirty;            // Peers whose Pump must run at the end of the turn.
  std::vector<Peer*> awaiting_leases;  // Peers with credit that Peer::ReleaseCredit must release.
  bool resigned = false;               // True after Transport::Resign.
  GroupLoad groups;
  CommitWatch commits;
  int64_t eager_peers = 0;       // How many had PeerDialer::IsEager when timers last ran.
  int64_t followed_ns = kNever;  // See DialOrder::Look.
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_NODE_SHARED_H_
