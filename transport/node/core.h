#ifndef HAWSER_TRANSPORT_NODE_CORE_H_
#define HAWSER_TRANSPORT_NODE_CORE_H_

// Core contains the peers and sessions of a node. PeerDirectory finds the AdmissionControl of a
// node on any thread.

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "transport/calls/endpoints.h"
#include "transport/elections/elections.h"
#include "transport/internal/group_states.h"
#include "transport/link/link.h"
#include "transport/memory/memory_budget.h"
#include "transport/memory/message_pool.h"
#include "transport/node/log_sweep.h"
#include "transport/options.h"
#include "transport/peer/node_shared.h"
#include "transport/peer/peer.h"
#include "transport/peer/session_table.h"
#include "transport/raft_handler.h"
#include "transport/status.h"
#include "transport/stream/admission_control.h"
#include "transport/stream/turn.h"
#include "transport/transfers/transfer_table.h"
#include "transport/types.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {

// A hash table whose entries never move and are never removed, so that Find needs no lock. It needs
// about 250 bytes for each node that was ever a peer.
//
// Each node has one instance. Thread-safe.
class PeerDirectory {
 public:
  explicit PeerDirectory(const Options& options)
      : options_(options), budget_(std::make_shared<MemoryBudget>(options.memory_bytes_max)) {}
  ~PeerDirectory() {
    for (std::atomic<Entry*>& bucket : buckets_) {
      for (Entry* entry = bucket.load(); entry != nullptr;) {
        delete std::exchange(entry, entry->next);
      }
    }
  }
  PeerDirectory(const PeerDirectory&) = delete;
  PeerDirectory& operator=(const PeerDirectory&) = delete;

  // Returns the admission of `node`, even if the node was removed. Returns nullptr if the node was
  // never a peer.
  AdmissionControl* Find(NodeId node) const {
    Entry* entry = buckets_[BucketOf(node)].load(std::memory_order_acquire);
    while (entry != nullptr && entry->admission.node() != node) entry = entry->next;
    return entry == nullptr ? nullptr : &entry->admission;
  }

  AdmissionControl* FindOrAdd(NodeId node) {
    MutexLock lock(&mu_);
    if (AdmissionControl* const found = Find(node)) return found;
    std::atomic<Entry*>& bucket = buckets_[BucketOf(node)];
    auto* const entry =
        new Entry{{node, options_, budget_}, bucket.load(std::memory_order_relaxed)};
    bucket.store(entry, std::memory_order_release);
    return &entry->admission;
  }

  const std::shared_ptr<MemoryBudget>& budget() const { return budget_; }

 private:
  struct Entry {
    AdmissionControl admission;
    Entry* const next;  // In the same bucket.
  };

  static size_t BucketOf(NodeId node) { return node * 0x9e3779b97f4a7c15u >> 56; }

  const Options options_;
  const std::shared_ptr<MemoryBudget> budget_;
  std::array<std::atomic<Entry*>, 256> buckets_{};
  Mutex mu_;  // Held while an entry is added.
};

// Runs the peers and sessions of a node, turn by turn.
//
// Each Node has one instance. The Core does not read the clock at the start of a turn: the event
// loop sets the time. Loop thread only.
class Core {
 public:
  // All parameters except `parts` must outlive the Core.
  Core(const NodeParts& parts, const Options& options, PeerDirectory* directory,
       MessagePool* messages, Endpoints* endpoints, LoopThread* loop_thread,
       TransferTable* transfers);
  ~Core();
  Core(const Core&) = delete;
  Core& operator=(const Core&) = delete;

  // Starts to connect to peers. Peers can be added before or afterwards.
  void Start(int64_t now_ns);

  // --- Commands of the application ---

  void AddPeer(AdmissionControl* admission, std::vector<std::string> addresses, bool on_demand);
  void RemovePeer(AdmissionControl* admission);
  // Returns the peer of `admission`, which becomes active if it was idle. Returns nullptr if the
  // node is not a peer.
  Peer* Activate(AdmissionControl* admission);
  // Queues a message that its admission has accepted.
  void Enqueue(QueuedMessage* message);
  void Cancel(CallId call);
  // REQUIRES: `members` is sorted by node, and contains no node twice.
  void SetMembers(GroupId group, absl::Span<const GroupMember> members);
  Elections* elections() { return &elections_; }
  void Resign() { shared_.resigned = true; }

  // --- Turns ---

  // Returns the Turn, whose time the event loop must set before links report events.
  Turn* turn() { return &turn_; }
  // Runs timers and sends everything that is due. Must be called at the end of each turn.
  // `has_read` means that the links were just read, so that the silence of peers can be measured.
  void FinishTurn(bool has_read = false);
  // Handles a connection that another node has made. Returns nullptr if it is refused.
  LinkEvents* OnAccepted(Link* link) { return stopped_ ? nullptr : sessions_.Accept(link); }
  // Counts a connection that has ended before it became a link.
  // See AdapterApi::WatchConnections.
  void WatchConnections(std::function<void(NodeId, LinkKind, bool)> on_connected) {
    shared_.on_connected = std::move(on_connected);
  }
  // See Node::ServeGroups.
  void ServeGroups(BundleHandler* bundles, uint64_t unconfirmed_bytes_max) {
    shared_.replicas_keep_flow = true;
    shared_.bundle_handler = bundles;
    shared_.unconfirmed_bytes_max = unconfirmed_bytes_max;
  }
  void CountRefused(CloseReason reason) { sessions_.CountRefused(reason); }
  // Returns how many peers have got something to send since the last FinishTurn.
  size_t busy_peers() const { return shared_.dirty.size(); }
  // Calls Peer::WriteOpenFrames for these peers, except for the `first_peer` earliest ones.
  void WriteOpenFrames(size_t first_peer);
  // Returns true if Peer::HasUnwritten is true for one of these peers.
  bool HasUnwritten() const;
  // Returns true if no message is queued or in flight.
  bool IsQuiet() const;
  // Implements TransferTable::RoundTrip.
  int64_t ShortestRoundTripNs(NodeId node) const;
  // Makes peers send the acknowledgements that they have kept for their next frame.
  void AskForAcks();
  // Returns true if the messages of a peer travel over gRPC.
  bool HasPeerOnGrpc() const;
  // Returns true if FinishTurn has Holds to release.
  bool has_due_holds() const { return shared_.messages->has_due_holds(); }
  // Must be called after FinishTurn in turns that read the links. An application that only sends
  // is late.
  void OnPolled() {
    if (watchdog_is_stale_) PostponeWatchdog();
  }
  // Sends signs of life between two turns if the next one is late, and stops as soon as `turning`
  // is true. Runs no code of the application.
  void ShowLife(const std::atomic<bool>& turning);
  void Shutdown();
  // Releases Holds until none is due. REQUIRES: no message is accepted any more.
  void ReleaseAllHolds() {
    while (has_due_holds()) shared_.ReleaseHolds();
  }

  // Changes nothing before Start and after Shutdown, when several threads may call it.
  void Describe(TransportStatus* status);
  // See AdapterApi::DescribeGroups. `replicas` can be null.
  GroupStates DescribeGroups(GroupId first, size_t count, ReplicaSource* replicas) const;
  void CheckInvariants() const {
    for (const auto& [node, peer] : shared_.peers) peer->CheckInvariants();
  }

  Peer* FindPeer(NodeId node) const { return shared_.FindPeer(node); }
  // Returns the reason why this node can never use RDMA, or kNoLink if it can. Any thread.
  LinkReason rdma_obstacle() const { return shared_.rdma_obstacle; }

 private:
  // What is kept of a peer on demand while it is idle.
  struct IdlePeer {
    std::vector<std::string> addresses;
    Ledger ledger;
  };

  // Implements NodeShared::admit.
  CloseReason Admit(const Hello& hello);
  void RunTimers(bool has_read);
  // Moves the watchdog behind the next beat, or stops it if no peer needs signs of life.
  void PostponeWatchdog();
  void SetWatchdog(int64_t due_ns);
  // Releases the Holds that are due, and lets the peers send.
  void ReleaseAndSend();
  void DeleteRemoved();
  // Frees the memory that a burst has left.
  void TrimMemory();
  void EndProvisional();
  // Deletes the peers that have become idle, after reporting their losses.
  void RetireIdle();
  // Measures the silence of the processes in departed_.
  void WatchDeparted();
  // Decides which peers on demand may connect now, because thousands at once stall all others.
  void PaceDials();
  Peer* MakePeer(AdmissionControl* admission);
  // Closes the links of a peer, and loses its messages.
  void DeletePeer(AdmissionControl* admission, CloseReason reason, absl::string_view text);

  PeerDirectory* const directory_;
  TransferTable* const transfers_;
  Turn turn_;
  NodeShared shared_;  // Its peers use turn_ until they are deleted.
  SessionTable sessions_;
  Elections elections_;
  LogSweep log_sweep_{&shared_};
  std::vector<std::unique_ptr<Peer>> removed_;  // Deleted at the end of the turn.
  absl::flat_hash_map<NodeId, IdlePeer> idle_;
  // The processes of deleted peers, until there is evidence against them or the peer returns.
  std::map<NodeId, Liveness> departed_;
  int64_t trim_ns_ = 0;             // When the peers are trimmed next.
  int64_t dials_renewed_ns_ = 0;    // When dials_left_ is renewed next.
  int64_t watchdog_ns_ = kNever;    // From when the event loop counts as late.
  bool watchdog_is_stale_ = false;  // True if timers have run since PostponeWatchdog.
  size_t dials_left_ = 0;
  bool started_ = false;
  bool stopped_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_NODE_CORE_H_
