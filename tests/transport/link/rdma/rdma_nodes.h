#ifndef HAWSER_TESTS_TRANSPORT_LINK_RDMA_RDMA_NODES_H_
#define HAWSER_TESTS_TRANSPORT_LINK_RDMA_RDMA_NODES_H_

// RdmaNodes runs two complete nodes that are connected over a FakeFabric, for tests that measure
// the cost of messages.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/plain_link.h"
#include "tests/transport/link/rdma/fake_nic.h"
#include "tests/transport/link/rdma/fake_poller.h"
#include "transport/link/poller.h"
#include "transport/link/rdma/rdma_provider.h"
#include "transport/node/node.h"
#include "transport/raft_handler.h"

namespace hawser {

// Counts the messages and outages that a node reports.
class MessageCounter : public RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView& message, Lease) override {
    ++messages;
    if (on_message) on_message(message);
  }
  void OnUnreachable(NodeId, const LossReport&) override { ++outages; }

  uint64_t messages = 0;
  uint64_t outages = 0;
  std::function<void(const MessageView&)> on_message;
};

// A node whose event loop is run by calling Turn. It has a simulated NIC for RDMA, and a PlainLink
// instead of gRPC.
class RdmaNode {
 public:
  // Listens for RDMA connections at all addresses of `fake_nic`.
  RdmaNode(NodeId id, const Clock* clock, FakeNic* fake_nic, RdmaSecurity security,
           uint32_t slot_bytes);

  // Adds `peer`, pins it to RDMA, and starts the node. The plain provider has one link: only one of
  // the two nodes may have an address to dial.
  void Start(NodeId peer, std::vector<std::string> addresses);
  void Send(const MessageView& message, Hold hold = {});
  // Sends a message that may be refused.
  void TrySend(const MessageView& message) { node_->Send(peer_, 0, message, {}); }
  void Turn() { node_->Turn(0); }
  void RemovePeer();
  // Must be called before either node is destroyed.
  void Stop() { node_->Stop(0); }
  PeerStatus Status() const;
  void CheckInvariants() const { node_->core().CheckInvariants(); }

  FakeNic* const nic;
  FakePoller poller{nic};
  MessageCounter raft;
  PlainProvider grpc;
  std::unique_ptr<RdmaProvider> rdma;

 private:
  std::unique_ptr<LinkPoller> links_;
  std::unique_ptr<Node> node_;
  NodeId peer_ = 0;
};

// Nodes 1 and 2, which are connected by one or more wires. Node N has the address 10.W.0.N on wire
// W, on a device of its own.
class RdmaNodes final : private Clock {
 public:
  // Sees and changes what the NICs transmit; see FakeFabric.
  using OnTransmit = std::function<void(const std::string& from, std::string* bytes)>;

  // Starts the nodes, and returns when they are connected over RDMA.
  explicit RdmaNodes(int wires = 1, RdmaSecurity security = RdmaSecurity::kUnset,
                     OnTransmit on_transmit = nullptr);
  // Starts the nodes on a network with these options.
  RdmaNodes(int wires, const FakeFabricOptions& options,
            RdmaSecurity security = RdmaSecurity::kUnset, OnTransmit on_transmit = nullptr,
            uint32_t slot_bytes = Options().rdma_slot_bytes);
  ~RdmaNodes();

  // Returns the address of node `id` on `wire`.
  static std::string AddressOn(int wire, NodeId id) { return absl::StrCat("10.", wire, ".0.", id); }
  // Cuts the wire, or repairs it.
  void Cut(int wire, bool cut) { fabric.Cut(AddressOn(wire, 1), AddressOn(wire, 2), cut); }
  // Returns true if both nodes send on RDMA.
  bool OnRdma() const;

  // Advances the time by `us` and runs one turn of each node's event loop.
  void Turns(int64_t us = 5);

  // How long a turn of an event loop took at most. Time passes during a turn only if a call blocks.
  int64_t longest_turn_ns = 0;
  FakeFabric fabric;
  RdmaNode a;
  RdmaNode b;

 private:
  int64_t NowNs() const override { return fabric.now_ns(); }
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_RDMA_RDMA_NODES_H_
