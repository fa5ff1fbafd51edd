// Tests how a node replaces a link without losses. See "Renewal" in docs/reference/wire_format.md.

#include <gtest/gtest.h>

#include <vector>

#include "tests/transport/peer/scripted_peer.h"

namespace hawser {
namespace {

class ScriptedRenewalTest : public ScriptedPeerTest {
 protected:
  // Opens a link to a peer whose address the node knows.
  ScriptedLink* OpenWithAddress() {
    ScriptedLink* const link = Open();
    EXPECT_TRUE(node_->UpdatePeer(peer_, {"192.0.2.1:7000"}).ok());
    Settle();
    return link;
  }
  void Expire(ScriptedLink* link) {
    link->Happen([link] { link->events->OnLinkExpiring(); });
    Settle();
  }
  void RequestRenewal(ScriptedLink* link, bool please_dial) {
    link->Deliver(FrameType::kControl, EncodeRenew(please_dial));
    Settle();
  }
  // Moves the direction in which the peer sends.
  void Move(ScriptedLink* from, ScriptedLink* to, uint32_t fence) {
    from->DeliverSwitch(++epoch_);
    to->DeliverStart(epoch_, fence);
    Settle();
  }
  // Returns `please_dial` of each CONTROL(Renew) that the node has sent.
  static std::vector<bool> Renewals(const ScriptedLink* link) {
    std::vector<bool> renewals;
    for (const Control& control : link->Controls(Control::Kind::kRenew)) {
      renewals.push_back(control.please_dial);
    }
    return renewals;
  }
};

TEST_F(ScriptedRenewalTest, NodeWithLowerIdAnnouncesRenewalAndConnectsAtOnce) {
  peer_ = 3;
  ScriptedLink* const old = OpenWithAddress();
  Expire(old);
  EXPECT_EQ(Renewals(old), std::vector<bool>{false});
  ASSERT_EQ(network_.dials.size(), 1u);
  const ScriptedLink* const link = Greet(CompleteDial());
  EXPECT_EQ(old->Count(FrameType::kSwitch), 1u);
  EXPECT_EQ(link->Count(FrameType::kStart), 1u);
  EXPECT_FALSE(old->closed);
}

TEST_F(ScriptedRenewalTest, NodeWithoutAddressAsksPeerToConnect) {
  ScriptedLink* const link = Open();
  Expire(link);
  EXPECT_EQ(Renewals(link), std::vector<bool>{true});
}

TEST_F(ScriptedRenewalTest, NodeWhoseDialsFailAsksPeerOnceAndKeepsDialing) {
  ScriptedLink* const link = OpenWithAddress();
  Expire(link);
  for (size_t dials = 1; dials <= 3; ++dials) {
    ASSERT_TRUE(RunUntil([&] { return network_.dials.size() == dials; }));
    network_.dials.back()->Fail();
    Settle();
    EXPECT_EQ(Renewals(link), (std::vector<bool>{false, true}));
  }
}

TEST_F(ScriptedRenewalTest, LateRequestToConnectDoesNotApplyToNextRenewal) {
  ScriptedLink* const old = OpenWithAddress();
  ScriptedLink* const link = AddLink(LinkKind::kGrpc);
  RequestRenewal(old, /*please_dial=*/true);
  Move(old, link, old->fence());
  ASSERT_TRUE(RunUntil([&] { return old->closed; }));
  RequestRenewal(link, /*please_dial=*/false);
  RunFor(3000);
  EXPECT_TRUE(network_.dials.empty());
}

TEST_F(ScriptedRenewalTest, LinkThatExpiresWhileOpeningIsRenewedAfterwards) {
  StartNode();
  ScriptedLink* const link = Greet(Connect());
  Expire(link);
  EXPECT_TRUE(Renewals(link).empty());
  EXPECT_EQ(Renewals(StartEpochs(link)).size(), 1u);
}

TEST_F(ScriptedRenewalTest, NodeWithHigherIdLetsPeerConnectFirst) {
  RequestRenewal(OpenWithAddress(), /*please_dial=*/true);
  RunFor(options_.tuning.hello_timeout_ms - 1);
  EXPECT_TRUE(network_.dials.empty());
  RunFor(1);
  EXPECT_EQ(network_.dials.size(), 1u);
}

TEST_F(ScriptedRenewalTest, RequestToConnectEndsWithRenewal) {
  ScriptedLink* const old = OpenWithAddress();
  RequestRenewal(old, /*please_dial=*/true);
  ScriptedLink* const link = AddLink(LinkKind::kGrpc);
  Move(old, link, old->fence());
  ASSERT_TRUE(RunUntil([&] { return old->closed; }));
  RequestRenewal(link, /*please_dial=*/false);
  RunFor(3000);
  EXPECT_TRUE(network_.dials.empty());
}

TEST_F(ScriptedRenewalTest, RequestToConnectEndsWithItsLink) {
  ScriptedLink* const old = OpenWithAddress();
  RequestRenewal(old, /*please_dial=*/true);
  old->Fail();
  RequestRenewal(Open(), /*please_dial=*/false);
  RunFor(3000);
  EXPECT_TRUE(network_.dials.empty());
}

TEST_F(ScriptedRenewalTest, OldLinkIsClosedWhenItWasNotUsedForSwitchTimeout) {
  ScriptedLink* const old = Open();
  ScriptedLink* const link = AddLink(LinkKind::kGrpc);
  // The time starts again each time that the peer leaves the old link.
  Move(old, link, old->fence());
  RunFor(1000);
  Move(link, old, old->fence());
  RunFor(6000);
  Move(old, link, old->fence());
  RunFor(4900);
  EXPECT_FALSE(old->closed);
  RunFor(200);
  EXPECT_EQ(old->reason, CloseReason::kReplaced);
  EXPECT_EQ(Status().state, PeerState::kUp);
  EXPECT_EQ(raft_.unreachable + raft_.downs.size(), 0u);
}

TEST_F(ScriptedRenewalTest, SilentOldLinkIsClosedAlthoughPeerHasNotLeftIt) {
  ScriptedLink* const old = Open();
  const ScriptedLink* const link = AddLink(LinkKind::kGrpc);
  RunFor(1);
  old->responds = false;
  RunFor(2900);
  EXPECT_FALSE(old->closed);
  RunFor(300);
  EXPECT_EQ(old->reason, CloseReason::kPeerSilent);
  EXPECT_EQ(link->Count(FrameType::kFence), 1u);
}

TEST_F(ScriptedRenewalTest, SecondRenewalClosesOldestLink) {
  ScriptedLink* const oldest = Open();
  ScriptedLink* const old = AddLink(LinkKind::kGrpc);
  Move(oldest, old, oldest->fence());
  RunFor(10);
  AddLink(LinkKind::kGrpc);
  EXPECT_EQ(oldest->reason, CloseReason::kReplaced);
  EXPECT_FALSE(old->closed);
}

}  // namespace
}  // namespace hawser
