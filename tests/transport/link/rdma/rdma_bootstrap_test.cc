// Tests how a node requests, issues and refuses tickets, and when it moves between its links.

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

constexpr char kNearAddress[] = "10.0.0.2:1";
constexpr char kFarAddress[] = "10.9.0.2:1";
constexpr int64_t kRetryMs = 20;

// Records the requests of a node, and finds every ticket invalid.
struct ScriptedTickets final : LinkTickets {
  const std::vector<std::string>& addresses() const override { return own; }
  const std::string& absence() const override { return refusal; }
  absl::StatusOr<TicketRequest> Ask(const LinkPath& path, uint32_t epoch) override {
    targets.push_back(path.remote);
    TicketRequest request;
    request.request_id = static_cast<uint32_t>(targets.size());
    return request;
  }
  Link* Redeem(const TicketParties&, const TicketRequest&, const Ticket&, LinkEvents*) override {
    ++redeemed;
    return nullptr;
  }
  CloseReason Issue(const TicketParties&, const TicketRequest& request, Ticket* ticket,
                    std::string* text) override {
    ticket->request_id = request.request_id;
    *text = refusal;
    return refusal.empty() ? CloseReason::kNone : CloseReason::kResourceExhausted;
  }
  void Void(NodeId dialer) override {}

  std::vector<std::string> own = {"10.0.0.1:1"};
  std::string refusal;               // If not empty, no tickets are issued.
  std::vector<std::string> targets;  // Request N has the id N, starting at 1.
  int redeemed = 0;
};

// Drives a node with ScriptedTickets. Its peer is node 2, whose frames the test writes.
class RdmaBootstrapTest : public ::testing::Test, private FakeParty {
 protected:
  void TearDown() override { node_->Stop(0); }

  void Open(NodeId id, bool has_rdma = true) {
    Options options = FakeOptions(id);
    options.loop_mode = LoopMode::kPoll;
    options.spin_us = 0;
    options.peer_silent_ms = 60000;
    options.tuning.rdma_retry_ms_min = options.tuning.rdma_retry_ms_max = kRetryMs;
    NodeParts parts;
    parts.handler = &raft_;
    parts.links = &links_;
    parts.grpc = &links_;
    parts.rdma = has_rdma ? &tickets_ : nullptr;
    parts.rdma_absent = "there is no library";
    parts.clock = &cluster_.network;
    parts.incarnation = 4711;
    node_ = std::make_unique<Node>(options, parts);
    ASSERT_TRUE(node_->AddPeer(2, {FakeAddress(2)}).ok());
    ASSERT_TRUE(node_->Start().ok());
    node_->WaitFd();
    cluster_.Drive(this);
    cluster_.Drive(&peer_);
    ASSERT_TRUE(cluster_.RunUntil([&] { return peer_.Find(FrameType::kHello) != nullptr; }));
    peer_.SendHello(peer_.MakeHello(id));
    peer_.SendFence();
    ASSERT_TRUE(cluster_.RunUntil([&] { return peer_.Find(FrameType::kStart) != nullptr; }));
    peer_.SendStart();
    cluster_.RunFor(5);
    ASSERT_EQ(Status().state, PeerState::kUp);
  }

  // Sends a CONTROL frame, and waits for what the node does at once.
  void Tell(const std::string& body) {
    peer_.SendControl(FrameType::kControl, body);
    cluster_.RunFor(1);
  }
  void Refuse(uint32_t request_id) {
    Tell(EncodeTicketRefusal({request_id, CloseReason::kResourceExhausted, "not now"}));
  }
  void Grant(uint32_t request_id) {
    Ticket ticket;
    ticket.request_id = request_id;
    Tell(EncodeTicket(ticket));
  }
  // Requests a ticket with the id 77, and returns the response.
  Control Request() {
    TicketRequest request;
    request.request_id = 77;
    peer_.frames.clear();
    Tell(EncodeTicketRequest(request));
    Control response;
    const RawFrame* const frame = peer_.Find(FrameType::kControl);
    EXPECT_TRUE(frame != nullptr && DecodeControl(frame->body, &response));
    return response;
  }
  void ExpectRefusal(CloseReason reason, const std::string& text) {
    const Control response = Request();
    EXPECT_EQ(response.kind, Control::Kind::kTicketRefusal);
    EXPECT_EQ(response.refusal.request_id, 77u);
    EXPECT_EQ(response.refusal.reason, reason);
    EXPECT_EQ(response.refusal.text, text);
  }
  bool RunUntilRequests(size_t count, int64_t within_ms) {
    return cluster_.RunUntil([&] { return requests() == count; }, within_ms);
  }
  size_t requests() const { return tickets_.targets.size(); }
  PeerStatus Status() { return node_->Describe().peers[0]; }

  FakeCluster cluster_;
  RawPeer peer_{&cluster_.network, 2};
  FakeProvider grpc_{&cluster_.network, "tested"};
  FakeLinks links_{&grpc_, nullptr};
  OneThreadRaft raft_;
  ScriptedTickets tickets_;
  std::unique_ptr<Node> node_;

 private:
  void Turn() override {
    links_.Awake();
    node_->Turn(cluster_.network.now_ns());
  }
  int64_t NextTurnNs() const override {
    return links_.woken() ? 0 : std::min(node_->loop().NextDeadlineNs(), grpc_.NextEventNs());
  }
  uint64_t NextTurnOrder() const override { return 0; }
};

TEST_F(RdmaBootstrapTest, NodeWithoutRdmaRefusesTicketWithItsReason) {
  Open(3, /*has_rdma=*/false);
  ExpectRefusal(CloseReason::kNotBuilt, "there is no library");
}

TEST_F(RdmaBootstrapTest, NodeWithLowerIdRefusesTicket) {
  Open(1);
  ExpectRefusal(CloseReason::kWrongNode, "the node with the lower id makes RDMA connections");
}

TEST_F(RdmaBootstrapTest, StatusOfIssuerShowsOnlyRefusals) {
  Open(3);
  EXPECT_EQ(Request().kind, Control::Kind::kTicket);
  EXPECT_EQ(Status().rdma_text, "");
  tickets_.refusal = "no random numbers";
  ExpectRefusal(CloseReason::kResourceExhausted, "no random numbers");
  EXPECT_EQ(Status().rdma_text, "the peer was refused a ticket: no random numbers");
}

TEST_F(RdmaBootstrapTest, OnlyRefusalOfOpenRequestEndsAttempt) {
  Open(1);
  Tell(EncodeRdmaAddresses({kNearAddress}));
  ASSERT_EQ(requests(), 1u);
  Refuse(99);
  EXPECT_EQ(Status().rdma_text, "a ticket was requested");
  Refuse(1);
  EXPECT_EQ(Status().rdma_text, "the peer refused a ticket: resource_exhausted: not now");
  EXPECT_EQ(Status().selector_state, SelectorState::kBackingOff);
  EXPECT_EQ(Status().link_reason, LinkReason::kRdmaFailed);
  Grant(1);
  EXPECT_EQ(tickets_.redeemed, 0);
}

TEST_F(RdmaBootstrapTest, RefusedRequestIsRepeatedAfterDelayWithJitter) {
  Open(1);
  Tell(EncodeRdmaAddresses({kNearAddress}));
  std::vector<int64_t> delays_ms;
  for (uint32_t id = 1; id <= 10; ++id) {
    const int64_t refused_ms = cluster_.now_ms();
    Refuse(id);
    ASSERT_TRUE(RunUntilRequests(id + 1, kRetryMs));
    delays_ms.push_back(cluster_.now_ms() - refused_ms);
  }
  std::sort(delays_ms.begin(), delays_ms.end());
  EXPECT_GE(delays_ms.front(), kRetryMs / 2);
  EXPECT_GT(delays_ms.back(), delays_ms.front() + 1);
}

TEST_F(RdmaBootstrapTest, UnansweredRequestIsRepeatedAfterTimeout) {
  Open(1);
  Tell(EncodeRdmaAddresses({kNearAddress}));
  cluster_.RunFor(Tuning().hello_timeout_ms);
  EXPECT_EQ(requests(), 1u);
  EXPECT_EQ(Status().rdma_text, "the peer has not responded to the request for a ticket");
  EXPECT_TRUE(RunUntilRequests(2, kRetryMs));
}

TEST_F(RdmaBootstrapTest, NewAddressesReplaceOpenRequestAtOnce) {
  Open(1);
  Tell(EncodeRdmaAddresses({kNearAddress}));
  Tell(EncodeRdmaAddresses({kFarAddress}));
  EXPECT_EQ(tickets_.targets, (std::vector<std::string>{kNearAddress, kFarAddress}));
}

TEST_F(RdmaBootstrapTest, TicketIsRequestedAtOnceWhenPinIsRemoved) {
  Open(1);
  ASSERT_TRUE(node_->PinLink(2, LinkKind::kGrpc).ok());
  Tell(EncodeRdmaAddresses({kNearAddress}));
  EXPECT_EQ(requests(), 0u);
  ASSERT_TRUE(node_->PinLink(2, LinkKind::kNone).ok());
  EXPECT_TRUE(RunUntilRequests(1, 1));
}

TEST_F(RdmaBootstrapTest, InvalidTicketIsReportedAndTriedOnce) {
  Open(1);
  Tell(EncodeRdmaAddresses({kNearAddress}));
  Grant(1);
  Grant(1);
  EXPECT_EQ(tickets_.redeemed, 1);
  const PeerStatus status = Status();
  EXPECT_EQ(status.rdma_text, "the ticket is invalid");
  ASSERT_EQ(status.rdma_paths.size(), 1u);
  EXPECT_EQ(status.rdma_paths[0].failure, "the ticket is invalid");
  EXPECT_EQ(status.selector_state, SelectorState::kBackingOff);
}

// A refusal says nothing about the path, so the search starts again with the best one.
TEST_F(RdmaBootstrapTest, InvalidTicketLeadsToNextPathAndRefusalToFirst) {
  Open(1);
  Tell(EncodeRdmaAddresses({kFarAddress, kNearAddress}));
  Grant(1);
  ASSERT_EQ(requests(), 2u);
  Refuse(2);
  ASSERT_TRUE(RunUntilRequests(3, kRetryMs));
  EXPECT_EQ(tickets_.targets, (std::vector<std::string>{kNearAddress, kFarAddress, kNearAddress}));
}

// Nodes 1 and 2, which both have RDMA.
class RdmaChoiceTest : public ::testing::Test {
 protected:
  void Connect() {
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    node_ = cluster_.Add(FakeOptions(1), parts);
    ASSERT_TRUE(cluster_.Connect(node_, cluster_.Add(FakeOptions(2), parts)));
  }
  // Sets the latency from node 1 to node 2 on both kinds of links.
  void SetDelays(int64_t grpc_ms, int64_t rdma_ms) {
    cluster_.network.SetDelay(FakeAddress(1), FakeAddress(2), grpc_ms * kMs);
    cluster_.network.SetDelay(FakeAddress(1) + "/rdma", FakeAddress(2) + "/rdma", rdma_ms * kMs);
  }
  bool RunUntil(SelectorState state) {
    return cluster_.RunUntil([&] { return node_->Describe(2).selector_state == state; }, 1000);
  }

  FakeCluster cluster_;
  FakeNode* node_ = nullptr;
};

TEST_F(RdmaChoiceTest, StatusShowsThatTicketIsBeingUsed) {
  SetDelays(1, 10);
  Connect();
  EXPECT_TRUE(cluster_.RunUntil([&] { return node_->Describe(2).rdma_text == "connecting"; }, 10));
  EXPECT_FALSE(node_->Describe(2).links[1].up);
}

TEST_F(RdmaChoiceTest, RdmaIsSelectedOnceGrpcHasBecomeSlower) {
  SetDelays(1, 2);
  Connect();
  ASSERT_TRUE(RunUntil(SelectorState::kBackingOff));
  SetDelays(5, 2);
  EXPECT_TRUE(RunUntil(SelectorState::kOnRdma));
}

TEST_F(RdmaChoiceTest, RdmaIsDrainedBeforeItIsLeft) {
  SetDelays(5, 2);
  Connect();
  ASSERT_TRUE(RunUntil(SelectorState::kOnRdma));
  cluster_.RunFor(50);
  ASSERT_EQ(node_->Send(2, 0, TestAppend(1, "data").view()), SendResult::kAccepted);
  cluster_.RunFor(1);
  ASSERT_TRUE(node_->PinLink(2, LinkKind::kGrpc).ok());
  EXPECT_TRUE(RunUntil(SelectorState::kDraining));
  EXPECT_TRUE(RunUntil(SelectorState::kOnGrpc));
  EXPECT_EQ(node_->Describe(2).ledger.acknowledged.messages, 1u);
}

}  // namespace
}  // namespace hawser
