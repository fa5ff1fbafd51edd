#include "tests/transport/link/rdma/rdma_nodes.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"

namespace hawser {
namespace {

Options OptionsOf(NodeId id, RdmaSecurity security) {
  Options options;
  options.node_id = id;
  options.cluster_id = "cluster-of-rdma-nodes";
  options.loop_mode = LoopMode::kPoll;
  options.listen_address = "0.0.0.0:7000";
  options.allow_insecure_network = true;
  options.rdma_security = security;
  return options;
}

std::vector<std::string> AddressesOf(NodeId id, int wires) {
  std::vector<std::string> addresses;
  for (int wire = 0; wire < wires; ++wire) addresses.push_back(RdmaNodes::AddressOn(wire, id));
  return addresses;
}

}  // namespace

RdmaNode::RdmaNode(NodeId id, const Clock* clock, FakeNic* fake_nic, RdmaSecurity security,
                   uint32_t slot_bytes)
    : nic(fake_nic) {
  Options options = OptionsOf(id, security);
  options.rdma_slot_bytes = slot_bytes;
  auto provider = RdmaProvider::Create(options, nic, &poller);
  HAWSER_CHECK(provider.ok());
  rdma = *std::move(provider);
  links_ = std::make_unique<LinkPoller>(&poller, std::vector<LinkProvider*>{&grpc, rdma.get()});
  NodeParts parts;
  parts.handler = &raft;
  parts.links = links_.get();
  parts.grpc = &grpc;
  parts.rdma = rdma.get();
  parts.clock = clock;
  parts.incarnation = id;
  node_ = std::make_unique<Node>(options, parts);
}

void RdmaNode::Start(NodeId peer, std::vector<std::string> addresses) {
  peer_ = peer;
  HAWSER_CHECK(node_->AddPeer(peer, std::move(addresses)).ok());
  HAWSER_CHECK(node_->PinLink(peer, LinkKind::kRdma).ok());
  HAWSER_CHECK(node_->Start().ok());
  Turn();
}

void RdmaNode::Send(const MessageView& message, Hold hold) {
  HAWSER_CHECK(node_->Send(peer_, 0, message, hold) == SendResult::kAccepted);
}

void RdmaNode::RemovePeer() {
  HAWSER_CHECK(node_->RemovePeer(peer_).ok());
  Turn();
}

PeerStatus RdmaNode::Status() const { return node_->Describe().peers[0]; }

RdmaNodes::RdmaNodes(int wires, RdmaSecurity security, OnTransmit on_transmit)
    : RdmaNodes(wires, FakeFabricOptions(), security, std::move(on_transmit)) {
  for (int i = 0; i < 10000 && !OnRdma(); ++i) Turns(100);
  HAWSER_CHECK(OnRdma());
}

RdmaNodes::RdmaNodes(int wires, const FakeFabricOptions& options, RdmaSecurity security,
                     OnTransmit on_transmit, uint32_t slot_bytes)
    : fabric(options),
      a(1, this, fabric.AddNic(AddressesOf(1, wires)), security, slot_bytes),
      b(2, this, fabric.AddNic(AddressesOf(2, wires)), security, slot_bytes) {
  fabric.on_transmit = std::move(on_transmit);
  for (int i = 0; i < wires; ++i) {
    for (int j = 0; j < wires; ++j) {
      if (i != j) fabric.Cut(AddressOn(i, 1), AddressOn(j, 2), true);
    }
  }
  a.grpc.other = &b.grpc;
  b.grpc.other = &a.grpc;
  b.Start(1, {});
  a.Start(2, {"plain"});
}

bool RdmaNodes::OnRdma() const {
  return a.Status().link == LinkKind::kRdma && b.Status().link == LinkKind::kRdma;
}

RdmaNodes::~RdmaNodes() {
  a.Stop();
  b.Stop();
}

void RdmaNodes::Turns(int64_t us) {
  fabric.RunFor(us * 1000);
  for (RdmaNode* const node : {&a, &b}) {
    const int64_t began_ns = fabric.now_ns();
    node->Turn();
    longest_turn_ns = std::max(longest_turn_ns, fabric.now_ns() - began_ns);
  }
}

}  // namespace hawser
