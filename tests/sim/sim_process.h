#ifndef HAWSER_TESTS_SIM_SIM_PROCESS_H_
#define HAWSER_TESTS_SIM_SIM_PROCESS_H_

// A process of a simulated cluster: a node, and a handler that informs the oracle.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "tests/sim/oracle.h"
#include "tests/sim/scenario.h"
#include "tests/sim/sim_random.h"
#include "tests/sim/sim_timers.h"
#include "tests/sim/sim_trace.h"
#include "tests/sim/transition_table.h"
#include "tests/support/fake_link.h"
#include "tests/support/fake_node.h"

namespace hawser {

// The state that all processes of a simulation share.
struct SimWorld {
  SimWorld(const Scenario& drawn, bool trace_on)
      : scenario(drawn),
        random(drawn.seed ^ 0x5eed),
        trace(&network, trace_on),
        oracle(scenario, &trace) {}

  const Scenario scenario;
  SimRandom random;
  FakeNetwork network;
  SimTrace trace;
  SimTimers timers;
  TransitionTable transitions;  // The sum over all processes that have ended.
  Oracle oracle;
  // True while faults occur. After that, handlers send no messages by themselves.
  bool troubled = false;
};

// A node from its start to its end, with one incarnation.
//
// Owned by the Simulation. Still exists after the process has ended, because leases can outlive it.
class SimProcess : public RaftHandler {
 public:
  // Starts a node with `peers` that listens at `address`.
  SimProcess(SimWorld* world, uint32_t number, NodeId id, const std::string& address,
             const std::vector<NodeId>& peers);
  ~SimProcess() override;

  uint32_t number() const { return number_; }
  NodeId id() const { return id_; }
  const std::string& address() const { return address_; }
  bool alive() const { return node_ != nullptr; }
  FakeNode* node() { return node_.get(); }

  // Ends the process. With `kill`, the node sends nothing more.
  void End(bool kill);

  void AddPeer(NodeId peer);
  // With `for_good`, the peer is refused until it is added again.
  void RemovePeer(NodeId peer, bool for_good);
  void PinLink(NodeId peer, LinkKind kind);
  // Returns true if `peer` is a peer, possibly a provisional one.
  bool HasPeer(NodeId peer) const { return accounts_.contains(peer); }
  bool IsMember(NodeId peer) const { return HasPeer(peer) && !provisional_.contains(peer); }
  // Returns true if all peers are up and no messages are queued or in flight.
  bool AtRest() const;
  // Returns the account of a peer. REQUIRES: HasPeer(peer).
  uint32_t AccountOf(NodeId peer) const { return accounts_.at(peer); }
  void CheckSettled();
  // Returns a description for humans.
  std::string DescribePeers() const;

  // Sends up to `count` messages.
  void SendSome(NodeId to, int count, bool from_outside);
  // Sends messages as another thread would, inside the next callback or just before the loop
  // sleeps.
  void SendLater(NodeId to, int count, bool in_callback);
  void SendKind(NodeId to, SimKind kind, bool from_outside);

  // --- Control ---

  int64_t NextTurnNs() const;
  uint64_t NextTurnOrder() const { return node_->NextTurnOrder(); }
  void Turn();
  void Pause(int64_t until_ns) { paused_until_ns_ = until_ns; }
  int64_t paused_until_ns() const { return paused_until_ns_; }
  void set_handler_ns(int64_t handler_ns) { handler_ns_ = handler_ns; }
  void HoldLeases(int64_t until_ns) { hold_until_ns_ = until_ns; }
  // Ends all pauses and delays, and releases all leases.
  void Calm();
  // Release the leases of all messages or of one.
  void ReleaseLeases();
  void ReleaseLease(uint64_t message_number);

  // Implements RaftHandler.
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnUnreachable(NodeId peer, const LossReport& report) override;
  void OnSnapshotAcknowledged(NodeId peer, GroupId group) override;
  void OnWritable(NodeId peer) override;
  void OnPeerChange(NodeId peer, bool up, LinkKind link, CloseReason reason) override;
  void OnRefused(NodeId peer, CloseReason reason, absl::string_view text) override;
  UnknownPeerVerdict OnUnknownPeer(NodeId peer, absl::Span<const std::string> addresses) override;
  bool IsRemoved(NodeId peer) override { return removed_.contains(peer); }

 private:
  // A received message that the handler keeps.
  struct Kept {
    SimRun run;
    Lease lease;
    MessageView view;
    std::vector<EntryView> entries;
    SnapshotView snapshot;
  };
  struct Later {
    NodeId to = 0;
    int count = 0;
  };

  void SendInGroup(NodeId to, GroupId group, SimKind kind, bool from_outside);
  // Sends `count` appends, or responses to appends, of one group.
  void SendRun(NodeId to, int count, bool from_outside);
  // Returns how many messages the one that is being delivered stands for, by the node's counter.
  uint64_t OriginalsFrom(NodeId peer);
  void Keep(const SimRun& run, const MessageView& view, Lease lease);
  void SendDue(std::vector<Later>* later);
  SimKind DrawKind();
  bool ShouldRespond();
  SimLeases LeasesOf(NodeId peer) const;
  void CheckAccounts();
  void CheckAwake();
  // Closes the accounts of provisional peers that the node has removed.
  void CloseExpelled();

  SimWorld* const world_;
  const uint32_t number_;
  const NodeId id_;
  const std::string address_;
  std::unique_ptr<FakeNode> node_;
  absl::btree_map<NodeId, uint32_t> accounts_;
  absl::btree_set<NodeId> provisional_;
  absl::btree_set<NodeId> removed_;                   // Nodes for which IsRemoved returns true.
  absl::flat_hash_map<uint64_t, SimStream> streams_;  // By peer and group.
  absl::flat_hash_map<NodeId, uint64_t> received_;    // The node's counter for each peer.
  int64_t paused_until_ns_ = 0;
  int64_t handler_ns_ = 0;
  int64_t hold_until_ns_ = 0;
  absl::btree_map<uint64_t, std::unique_ptr<Kept>> leases_;  // By message number.
  std::vector<Later> in_callback_;
  std::vector<Later> before_sleep_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_SIM_PROCESS_H_
