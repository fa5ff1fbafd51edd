// Tests each step with which a node opens and closes a link, and what it tells the operator.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/transport/peer/scripted_peer.h"

namespace hawser {
namespace {

constexpr char kPeerAddress[] = "192.0.2.1:7000";

class ScriptedOpenTest : public ScriptedPeerTest {
 protected:
  // Records the addresses of unknown peers.
  struct AddressRaft : OneThreadRaft {
    UnknownPeerVerdict OnUnknownPeer(NodeId node, absl::Span<const std::string> at) override {
      addresses.assign(at.begin(), at.end());
      return UnknownPeerVerdict::kRefuse;
    }
    std::vector<std::string> addresses;
  };

  void TearDown() override { node_.reset(); }

  static Hello HelloOn(const ScriptedLink* link) {
    Hello hello;
    EXPECT_EQ(DecodeHello(link->Last(FrameType::kHello).body, &hello), CloseReason::kNone);
    return hello;
  }
  // Makes the node's next `count` attempts to connect fail.
  void FailDials(int count) {
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(RunUntil([&] { return !network_.dials.back()->closed; }));
      network_.dials.back()->Fail();
      Settle();
    }
  }
  // Completes the node's next attempt to connect at a server with the certificate of node 7.
  ScriptedLink* DialReachesNode7() {
    EXPECT_TRUE(RunUntil([&] { return !network_.dials.back()->closed; }));
    network_.dials.back()->proven.required = true;
    network_.dials.back()->proven.node = 7;
    return CompleteDial();
  }
  void Call() {
    node_->Call(
        peer_, "work", "", kNever, [this](CallResult result) { ended_.push_back(result.status); },
        Lane::kAppend);
    Settle();
  }

  AddressRaft address_raft_;
  std::vector<CallStatus> ended_;
};

// --- HELLO ---

TEST_F(ScriptedOpenTest, HelloContainsAdvertisedAddressesAndLimits) {
  options_.advertised_addresses = {"192.0.2.8:1", "192.0.2.9:2"};
  options_.message_entries_max = 77;
  options_.tuning.codec_groups_max = 55;
  const Hello hello = HelloOn(Open());
  EXPECT_EQ(hello.grpc_addresses, options_.advertised_addresses);
  EXPECT_EQ(hello.message_entries_max, 77u);
  EXPECT_EQ(hello.codec_groups_max, 55u);
}

TEST_F(ScriptedOpenTest, HelloContainsListenAddressesThatAreNotAnnouncedAgain) {
  const ScriptedLink* const link = Open();
  RunFor(300);
  EXPECT_EQ(HelloOn(link).grpc_addresses, std::vector<std::string>{network_.listen_address()});
  EXPECT_EQ(HelloOn(link).rdma_addresses, network_.addresses());
  EXPECT_TRUE(link->Controls(Control::Kind::kRdmaAddresses).empty());
}

TEST_F(ScriptedOpenTest, WildcardOfUnknownPeerBecomesHostFromWhichItConnects) {
  handler_ = &address_raft_;
  StartNode();
  Hello hello = RawHello(9, 2, 1);
  hello.grpc_addresses = {"0.0.0.0:7000"};
  Connect()->Deliver(FrameType::kHello, EncodeHello(hello));
  Settle();
  EXPECT_EQ(address_raft_.addresses, std::vector<std::string>{kPeerAddress});
}

TEST_F(ScriptedOpenTest, MessageWithMoreEntriesThanAnnouncedClosesLink) {
  options_.message_entries_max = 2;
  ScriptedLink* const link = Open();
  const std::vector<EntryView> entries(3);
  MessageView message = TestMessage(MessageType::kProp);
  for (const size_t count : {2, 3}) {
    EXPECT_FALSE(link->closed);
    message.entries = absl::MakeConstSpan(entries.data(), count);
    link->DeliverMessage(message);
    Settle();
  }
  EXPECT_TRUE(link->closed);
  EXPECT_EQ(raft_.messages.size(), 1u);
}

TEST_F(ScriptedOpenTest, StateForMoreGroupsThanAnnouncedClosesLink) {
  options_.tuning.codec_groups_max = 2;
  ScriptedLink* const link = Open();
  for (const GroupId group : {1, 2, 3}) link->DeliverMessage(TestAppend(1).view(), group);
  Settle();
  EXPECT_TRUE(link->closed);
  EXPECT_EQ(raft_.messages.size(), 2u);
}

TEST_F(ScriptedOpenTest, IdleNodeClosesConnectionWithoutHelloInTime) {
  StartNode();
  RunFor(10000);
  const int64_t connected_ns = now_ns();
  const ScriptedLink* const link = Connect();
  RunFor(3000);
  EXPECT_EQ(link->reason, CloseReason::kHelloTimeout);
  EXPECT_EQ(link->closed_ns - connected_ns, 2000 * kMs);
  EXPECT_EQ(Logged("refused a connection"), 0);
}

TEST_F(ScriptedOpenTest, AcceptedLinkWaitsForCommitAsLongAsForSilentPeer) {
  StartNode();
  const ScriptedLink* const link = Greet(Connect());
  RunFor(4999);
  EXPECT_FALSE(link->closed);
  RunFor(1);
  EXPECT_EQ(link->reason, CloseReason::kHelloTimeout);
}

TEST_F(ScriptedOpenTest, OldestConnectionWithoutHelloMakesRoom) {
  options_.tuning.hello_connections_max = 3;
  StartNode();
  const ScriptedLink* const links[] = {Connect(), Connect(), Connect(), Connect()};
  EXPECT_EQ(links[0]->reason, CloseReason::kResourceExhausted);
  EXPECT_FALSE(links[1]->closed || links[2]->closed || links[3]->closed);
}

TEST_F(ScriptedOpenTest, RepeatedRefusalIsLoggedOnceWithAddress) {
  StartNode();
  peer_ = 9;
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Greet(Connect())->reason, CloseReason::kUnknownPeer);
  EXPECT_EQ(Logged("refused a connection"), 1);
  EXPECT_EQ(Logged("refused a connection from 192.0.2.1:50000, node 9: unknown_peer"), 1);
}

TEST_F(ScriptedOpenTest, RefusalByTheOtherNodeIsLoggedWithAddress) {
  StartNode();
  Connect()->Deliver(FrameType::kGoaway, EncodeGoaway(CloseReason::kUnauthenticated, "no", 0));
  Settle();
  EXPECT_EQ(Logged("refused a connection from 192.0.2.1:50000"), 1);
}

TEST_F(ScriptedOpenTest, NewestOfTwoWaitingProcessesReplacesSilentOne) {
  ScriptedLink* const old = Open();
  old->responds = false;
  ++incarnation_;
  const ScriptedLink* const second = Greet(Connect());
  ++incarnation_;
  ScriptedLink* const third = Greet(Connect());
  EXPECT_EQ(second->reason, CloseReason::kReplaced);
  RunFor(500);
  StartEpochs(third);
  EXPECT_EQ(old->reason, CloseReason::kSupersededIncarnation);
  EXPECT_EQ(Status().incarnation, incarnation_);
}

// --- Certificates ---

TEST_F(ScriptedOpenTest, ServerWithCertificateOfAnotherNodeGetsNoHello) {
  StartNode({kPeerAddress});
  network_.dials.at(0)->proven.required = true;
  network_.dials.at(0)->proven.node = 5;
  const ScriptedLink* const link = CompleteDial();
  EXPECT_EQ(link->reason, CloseReason::kUnauthenticated);
  EXPECT_EQ(link->Count(FrameType::kHello), 0u);
}

TEST_F(ScriptedOpenTest, RefusedCertificateEndsLinkWithoutFurtherUse) {
  ScriptedLink* const link = Open();
  link->Happen([link] {
    link->closed = true;
    link->events->OnLinkUnauthenticated("unknown CA");
  });
  Settle();
  EXPECT_EQ(raft_.downs, std::vector<CloseReason>{CloseReason::kUnauthenticated});
  EXPECT_EQ(Status().reason_text, "unknown CA");
}

TEST_F(ScriptedOpenTest, ExpiryOfPeersCertificateIsShownAndLoggedOnce) {
  StartNode();
  ScriptedLink* const link = Connect();
  link->proven.certificate_expires = absl::FromUnixSeconds(1234567);
  link->proven.certificate_valid = absl::Seconds(1);
  StartEpochs(Greet(link));
  EXPECT_EQ(Status().links[0].certificate_expires_s, 1234567);
  RunFor(900);
  EXPECT_EQ(Logged("has expired"), 0);
  RunFor(600);
  EXPECT_EQ(Logged("has expired"), 1);
  EXPECT_FALSE(link->closed);
}

// --- Both nodes connect ---

TEST_F(ScriptedOpenTest, ConnectionOfPeerWithLowerIdWinsTie) {
  StartNode({kPeerAddress});
  const ScriptedLink* const own = CompleteDial();
  ScriptedLink* const other = Greet(Connect());
  EXPECT_EQ(own->reason, CloseReason::kTieLost);
  StartEpochs(other);
}

TEST_F(ScriptedOpenTest, ConnectionOfPeerWithHigherIdLosesTie) {
  peer_ = 3;
  StartNode({kPeerAddress});
  ScriptedLink* const own = CompleteDial();
  EXPECT_EQ(Greet(Connect())->reason, CloseReason::kTieLost);
  StartEpochs(Greet(own));
  EXPECT_EQ(Logged("cannot connect"), 0);
}

TEST_F(ScriptedOpenTest, AttemptToConnectEndsWhenPeerHasConnected) {
  StartNode({kPeerAddress});
  Open();
  EXPECT_TRUE(network_.dials.at(0)->closed);
}

// The peer may be sending messages on its link already.
TEST_F(ScriptedOpenTest, NodeDoesNotConnectWhilePeerMayHaveCommittedALink) {
  peer_ = 3;
  StartNode({kPeerAddress});
  ScriptedLink* const other = Greet(Connect());
  RunFor(950);
  ASSERT_EQ(network_.dials.size(), 1u);
  EXPECT_TRUE(network_.dials[0]->closed);
  EXPECT_FALSE(other->closed);
  StartEpochs(other);
  EXPECT_EQ(Logged("cannot connect"), 0);
}

TEST_F(ScriptedOpenTest, OverdueLinkOfPeerCanStillBeCommittedWhileNodeConnects) {
  peer_ = 3;
  StartNode({kPeerAddress});
  ScriptedLink* const other = Greet(Connect());
  RunFor(4000);
  EXPECT_GT(network_.dials.size(), 1u);
  EXPECT_FALSE(other->closed);
  StartEpochs(other);
  EXPECT_TRUE(network_.dials.back()->closed);
}

TEST_F(ScriptedOpenTest, NodeConnectsSoonAfterUncommittedLinkOfPeerEnds) {
  peer_ = 3;
  StartNode({kPeerAddress});
  ScriptedLink* const other = Greet(Connect());
  RunFor(1000);
  other->Fail();
  RunFor(25);
  ASSERT_EQ(network_.dials.size(), 2u);
  StartEpochs(Greet(CompleteDial()));
}

// --- Connecting again ---

TEST_F(ScriptedOpenTest, HandshakeWithoutResponseIsReplacedThriceAfterALostLink) {
  StartNode({kPeerAddress});
  Open()->Fail();
  for (int attempt = 0; attempt < 4; ++attempt) {
    ASSERT_TRUE(RunUntil([&] { return !network_.dials.back()->closed; }));
    const ScriptedLink* const own = CompleteDial();
    RunFor(450);
    EXPECT_FALSE(own->closed) << attempt;
    RunFor(200);
    EXPECT_EQ(own->closed, attempt < 3) << attempt;
  }
}

TEST_F(ScriptedOpenTest, FailuresToConnectAreLoggedOnceForEachOutage) {
  StartNode({kPeerAddress});
  FailDials(3);
  EXPECT_EQ(Logged("cannot connect"), 1);
  EXPECT_EQ(Logged("peer 1: cannot connect over grpc (1 so far): link_error"), 1);
  ScriptedLink* const link = Open();
  EXPECT_EQ(Logged("connected again"), 0);
  link->Fail();
  FailDials(3);
  EXPECT_EQ(Logged("cannot connect"), 2);
  Open();
  EXPECT_EQ(Logged("peer 1: connected again over grpc"), 1);
}

TEST_F(ScriptedOpenTest, SuccessfulConnectionResetsDelayBetweenAttempts) {
  StartNode({kPeerAddress});
  FailDials(8);
  Open()->Fail();
  const size_t dials = network_.dials.size();
  RunFor(options_.tuning.redial_delay_ms_min);
  EXPECT_EQ(network_.dials.size(), dials + 1);
}

TEST_F(ScriptedOpenTest, OtherNodeAtAddressOfPeerIsReportedOnBothSides) {
  StartNode({kPeerAddress});
  EXPECT_EQ(DialReachesNode7()->reason, CloseReason::kUnauthenticated);
  EXPECT_EQ(Logged("(1 so far): unauthenticated: the certificate is of node 7"), 1);
}

TEST_F(ScriptedOpenTest, OtherNodeAtAddressOfPeerOnDemandIsAFailureOnlyIfTheAddressStays) {
  options_.peer_idle_ms = 5000;
  StartNode();
  ASSERT_TRUE(node_->SetPeerOnDemand(3, {kPeerAddress}).ok());
  ASSERT_TRUE(RunUntil([&] { return !network_.dials.empty(); }));
  EXPECT_EQ(DialReachesNode7()->reason, CloseReason::kReplaced);
  EXPECT_EQ(log_, std::vector<std::string>{"peer 3: node 7 is at its address"});
  DialReachesNode7();
  DialReachesNode7();
  EXPECT_EQ(Logged("cannot connect"), 1);
  EXPECT_EQ(Logged("(2 so far): unauthenticated: the certificate is of node 7"), 1);
}

TEST_F(ScriptedOpenTest, CallsFailAfterRefusalUntilPeerIsUpdated) {
  StartNode({kPeerAddress});
  Call();
  CompleteDial()->Deliver(FrameType::kGoaway, EncodeGoaway(CloseReason::kWrongNode, ""));
  Settle();
  EXPECT_EQ(Status().ledger.queued.messages, 0u);
  Call();
  EXPECT_EQ(ended_, std::vector<CallStatus>(2, CallStatus::kNotSent));
  ASSERT_TRUE(node_->UpdatePeer(peer_, {"192.0.2.7:7000"}).ok());
  Settle();
  Call();
  EXPECT_EQ(Status().calls_waiting, 1u);
}

// The turn also brings a message of another peer, whose handler may take long.
TEST_F(ScriptedOpenTest, EndOfLinkIsReportedBeforeNextEvent) {
  StartNode();
  ASSERT_TRUE(node_->AddPeer(3, {}).ok());
  peer_ = 3;
  ScriptedLink* const other = Greet(Connect());
  Fence(other)->DeliverStart(1, other->fence());
  peer_ = 1;
  for (const bool goaway : {true, false}) {
    ScriptedLink* const link = Open();
    raft_.log.clear();
    if (goaway) link->Deliver(FrameType::kGoaway, EncodeGoaway(CloseReason::kPeerStop, ""));
    link->Fail();
    other->DeliverVote(5);
    Settle();
    EXPECT_EQ(raft_.log, (std::vector<std::string>{"down", "message 5"})) << goaway;
  }
}

// --- Without a link ---

TEST_F(ScriptedOpenTest, UrgentMessageWithoutLinkExpiresInTime) {
  StartNode();
  RunFor(10000);
  Send(TestMessage(MessageType::kVote));
  RunFor(999);
  EXPECT_EQ(Status().ledger.queued.messages, 1u);
  RunFor(1);
  EXPECT_EQ(Status().ledger.queued.messages, 0u);
}

TEST_F(ScriptedOpenTest, OnlyNewestWaitingVoteIsSentOnNewLink) {
  StartNode();
  for (const uint64_t index : {1, 2, 3}) Send(TestMessage(MessageType::kVote, index));
  EXPECT_EQ(Open()->Last(FrameType::kData).header.count, 1);
  EXPECT_EQ(raft_.lost, 2u);
}

TEST_F(ScriptedOpenTest, EachLongOutageIsReportedWithItsLosses) {
  for (const size_t outage : {1, 2}) {
    ScriptedLink* const link = Open();
    link->acknowledges = false;
    Send(TestAppend(1).view());
    Settle();
    link->Fail();
    Settle();
    Send(TestAppend(2).view());
    Send(TestSnapshot("state").view());
    RunFor(options_.tuning.no_link_append_ms);
    ASSERT_EQ(raft_.reports.size(), outage);
    for (const auto why : {LossReason::kLinkLost, LossReason::kBehindGap, LossReason::kExpired}) {
      EXPECT_EQ(raft_.reports.back().messages(why), 1u) << LossReasonName(why);
    }
  }
}

TEST_F(ScriptedOpenTest, DrainOfUnconnectedPeerIsShownAsReason) {
  StartNode();
  ASSERT_TRUE(node_->DrainPeer(peer_).ok());
  Settle();
  EXPECT_EQ(Status().reason, CloseReason::kDrained);
}

TEST_F(ScriptedOpenTest, LeaseThatOutlivesNodeWakesNobody) {
  options_.leased_bytes_max = 1 << 20;
  std::vector<Lease> leases;
  raft_.on_message = [&](NodeId, GroupId, const MessageView&, Lease* lease) {
    leases.push_back(std::move(*lease));
  };
  ScriptedLink* const link = Open();
  for (int i = 0; i < 11; ++i) link->DeliverMessage(TestAppend(i, std::string(100000, 'x')).view());
  Settle();
  ASSERT_GE(Status().leased_bytes, options_.leased_bytes_max);
  node_.reset();
  network_.woken = false;
  leases.clear();
  EXPECT_FALSE(network_.woken);
}

}  // namespace
}  // namespace hawser
