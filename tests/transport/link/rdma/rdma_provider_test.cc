// Tests RdmaProvider with simulated NICs: tickets, failures, and sleeping.

#include "transport/link/rdma/rdma_provider.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/broken_openssl.h"
#include "tests/transport/link/rdma/rdma_pair.h"

namespace hawser {
namespace {

class RdmaProviderTest : public RdmaCardTest {};
HAWSER_TEST_WITH_ALL_CARDS(RdmaProviderTest);

TEST_P(RdmaProviderTest, UsedTicketIsRejectedAndAllocatesNoResources) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  const FakeNicCounters before = pair.b.nic->counters();
  RecordingUser again;
  again.link = pair.a.provider->Redeem(pair.parties, pair.request, pair.ticket, &again);
  ASSERT_TRUE(pair.RunUntil([&] { return again.down; }));
  EXPECT_TRUE(again.unauthenticated);
  EXPECT_EQ(again.down_text, "the peer refuses the connection: unauthenticated");
  EXPECT_EQ(pair.b.nic->counters().qps, before.qps);
  EXPECT_EQ(pair.b.nic->counters().registrations, before.registrations);
  EXPECT_EQ(pair.b.nic->counters().ids, before.ids);
  EXPECT_EQ(pair.b.accepted, 1);
  // The link that has used the ticket still works.
  pair.a.Send(TestFrame(FrameType::kData, "x"));
  EXPECT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == 1; }));
}

TEST_P(RdmaProviderTest, VoidedOrExpiredTicketIsRejected) {
  for (const bool expire : {false, true}) {
    RdmaPair pair;
    pair.Open();
    if (expire) pair.b.options.tuning.rdma_ticket_ms = 100;
    ASSERT_TRUE(pair.Dial());
    if (!expire) pair.b.provider->Void(1);
    if (expire) pair.fabric.RunFor(5001 * int64_t{1000000});
    ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.down; }));
    EXPECT_TRUE(pair.a.user.unauthenticated);
    EXPECT_EQ(pair.b.accepted, 0);
    EXPECT_EQ(pair.b.nic->counters().registrations, 0u);
  }
}

TEST_P(RdmaProviderTest, ForgedTicketIsRejected) {
  RdmaPair pair;
  pair.Open();
  auto asked = pair.a.provider->Ask(pair.path(), 0);
  ASSERT_TRUE(asked.ok());
  Ticket forged;
  forged.id = 4711;
  forged.security = RdmaSecurity::kTrustFabric;
  forged.addresses = pair.b.provider->addresses();
  pair.a.user.link = pair.a.provider->Redeem(pair.parties, *asked, forged, &pair.a.user);
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.down; }));
  EXPECT_TRUE(pair.a.user.unauthenticated);
  EXPECT_EQ(pair.b.accepted, 0);
}

TEST_P(RdmaProviderTest, DialingPortWithoutListenerFails) {
  RdmaPair pair;
  pair.Open();
  auto asked = pair.a.provider->Ask(pair.path(), 0);
  ASSERT_TRUE(asked.ok());
  Ticket ticket;
  ticket.security = RdmaSecurity::kTrustFabric;
  asked->target_address = "10.0.0.2:1";
  ticket.addresses = {"10.0.0.2:1"};
  pair.a.user.link = pair.a.provider->Redeem(pair.parties, *asked, ticket, &pair.a.user);
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.down; }));
  EXPECT_EQ(pair.a.user.down_text.find("the peer refuses the connection or does not listen"), 0u);
  EXPECT_TRUE(pair.NothingLeft());
}

TEST_P(RdmaProviderTest, MalformedOrUnlistedAddressIsNotDialed) {
  RdmaPair pair;
  pair.Open();
  auto asked = pair.a.provider->Ask(pair.path(), 0);
  ASSERT_TRUE(asked.ok());
  Ticket ticket;
  ticket.security = RdmaSecurity::kTrustFabric;
  RecordingUser user;
  EXPECT_EQ(pair.a.provider->Redeem(pair.parties, *asked, ticket, &user), nullptr);
  for (const char* address : {"", "10.0.0.2", "10.0.0.2:0", "somewhere:80"}) {
    asked->target_address = address;
    ticket.addresses = {address};
    EXPECT_EQ(pair.a.provider->Redeem(pair.parties, *asked, ticket, &user), nullptr);
  }
  asked->target_address = pair.path().remote;
  ticket.addresses = pair.b.provider->addresses();
  ticket.security = RdmaSecurity::kUnset;
  EXPECT_EQ(pair.a.provider->Redeem(pair.parties, *asked, ticket, &user), nullptr);
  EXPECT_EQ(pair.a.provider->links(), 0u);
}

TEST_P(RdmaProviderTest, StricterSecurityOfBothMembersApplies) {
  for (const RdmaSecurity strict : {RdmaSecurity::kMac, RdmaSecurity::kAead}) {
    for (const bool dialer_is_strict : {true, false}) {
      RdmaPair pair;
      (dialer_is_strict ? pair.a : pair.b).options.rdma_security = strict;
      (dialer_is_strict ? pair.b : pair.a).options.rdma_security = RdmaSecurity::kTrustFabric;
      pair.Open();
      ASSERT_TRUE(pair.Connect());
      EXPECT_EQ(pair.ticket.security, strict);
      EXPECT_TRUE(pair.a.user.link->has_trailer());
      EXPECT_TRUE(pair.b.user.link->has_trailer());
      EXPECT_EQ(pair.a.user.link->frame_bytes_max(), 8192u - 16);
    }
  }
}

TEST_P(RdmaProviderTest, TicketWithLessSecurityThanRequiredIsNotUsed) {
  RdmaPair pair;
  pair.a.options.rdma_security = RdmaSecurity::kAead;
  pair.Open();
  auto asked = pair.a.provider->Ask(pair.path(), 0);
  ASSERT_TRUE(asked.ok());
  Ticket ticket;
  ticket.addresses = pair.b.provider->addresses();
  for (const RdmaSecurity less : {RdmaSecurity::kTrustFabric, RdmaSecurity::kMac}) {
    ticket.security = less;
    EXPECT_EQ(pair.a.provider->Redeem(pair.parties, *asked, ticket, &pair.a.user), nullptr);
  }
}

TEST_P(RdmaProviderTest, FrameWithWrongMacIsRefused) {
  RdmaPair pair;
  pair.a.options.rdma_security = RdmaSecurity::kMac;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  const std::string hello = TestFrame(FrameType::kHello, "who I am");
  pair.a.Send(hello);
  pair.b.Send(hello);
  pair.a.Send(TestFrame(FrameType::kData, "first"));
  ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == 2; }));
  EXPECT_EQ(pair.b.user.frames[0], hello);
  EXPECT_EQ(pair.b.user.frames[1], TestFrame(FrameType::kData, "first"));
  // Changes a byte after the MAC was computed. The NIC reads the memory only when the frame leaves.
  pair.fabric.options.bytes_per_second = 1000000;
  pair.a.SendUnflushed(TestFrame(FrameType::kData, std::string(3000, 'x')));
  pair.a.user.link->Flush();
  FrameBuffer next = pair.a.user.link->Allocate(100);
  next.data[-8192 + 500] ^= 1;
  ASSERT_TRUE(pair.RunUntil([&] { return !pair.b.user.garbage.empty(); }));
  EXPECT_EQ(pair.b.user.frames_seen, 2u);
}

TEST_P(RdmaProviderTest, FrameBeforeHelloIsRefusedIfMacsAreUsed) {
  RdmaPair pair;
  pair.a.options.rdma_security = RdmaSecurity::kMac;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.a.Send(TestFrame(FrameType::kData, "x"));
  ASSERT_TRUE(pair.RunUntil([&] { return !pair.b.user.garbage.empty(); }));
  EXPECT_EQ(pair.b.user.frames_seen, 0u);
}

TEST_P(RdmaProviderTest, LinksAreEncryptedIfTlsIsUsed) {
  RdmaPair pair;
  for (RdmaHost* host : {&pair.a, &pair.b}) {
    host->options.allow_insecure_network = false;
    host->options.tls_certificate_file = "certificate.pem";
  }
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  EXPECT_EQ(pair.ticket.security, RdmaSecurity::kAead);
}

TEST_P(RdmaProviderTest, LinksAreEncryptedIfTheApplicationMakesTheConnections) {
  RdmaPair pair;
  for (RdmaHost* host : {&pair.a, &pair.b}) {
    host->options.allow_insecure_network = false;
    host->options.listen_address = kNoListener;
    host->options.rdma_listen_address = "0.0.0.0:0";
  }
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  EXPECT_EQ(pair.ticket.security, RdmaSecurity::kAead);
}

TEST_P(RdmaProviderTest, PlainTextRequiresInsecureNetworkOption) {
  FakeFabric fabric;
  FakeNic* nic = fabric.AddNic({"10.0.0.1"});
  FakePoller poller(nic);
  Options options;
  options.node_id = 1;
  for (const char* address : {"127.0.0.1:0", "10.0.0.1:0", "0.0.0.0:0"}) {
    options.listen_address = address;
    EXPECT_FALSE(RdmaProvider::Create(options, nic, &poller).ok()) << address;
  }
  options.allow_insecure_network = true;
  EXPECT_TRUE(RdmaProvider::Create(options, nic, &poller).ok());
  options.listen_address = "127.0.0.1:0";
  EXPECT_FALSE(RdmaProvider::Create(options, nic, &poller).ok());
  options.rdma_listen_address = "10.0.0.1:0";
  EXPECT_TRUE(RdmaProvider::Create(options, nic, &poller).ok());
  for (const std::string wrong : {"mlx5_0", "10.0.0.2", "card.example:0"}) {
    options.rdma_listen_address = "10.0.0.1:0," + wrong;
    EXPECT_EQ(RdmaProvider::Create(options, nic, &poller).status().message(),
              "\"" + wrong + "\" is not an IP address with a port; set rdma_listen_address to " +
                  "one, for example to 10.1.0.1:0");
  }
}

TEST_P(RdmaProviderTest, OnlyExistingAddressesOfOptionAreUsed) {
  RdmaPair pair;
  pair.a.options.rdma_listen_address = "10.0.0.9:0,10.0.0.1:7009";
  // Another device may get this address later.
  pair.b.options.rdma_listen_address = "10.9.9.9:0";
  pair.Open();
  EXPECT_EQ(pair.a.provider->addresses(), std::vector<std::string>{"10.0.0.1:7009"});
  EXPECT_TRUE(pair.b.provider->addresses().empty());
  EXPECT_EQ(pair.b.provider->absence(),
            "this host does not have the IP address of 10.9.9.9:0; hawserctl doctor lists the "
            "addresses for rdma_listen_address");
}

// A completion between the last poll and the request for notification causes no notification.
TEST_P(RdmaProviderTest, CompletionBetweenPollAndArmIsHandledImmediately) {
  FakeFabricOptions fabric;
  fabric.land_before_arm_ns = 5000;
  RdmaPair pair(fabric);
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.a.Send(TestFrame(FrameType::kData, "x"));
  const int64_t began_ns = pair.fabric.now_ns();
  EXPECT_GT(pair.b.Poll(began_ns + 1000000000), 0);
  EXPECT_EQ(pair.b.user.frames_seen, 1u);
  EXPECT_LE(pair.fabric.now_ns() - began_ns, 100000);
}

TEST_P(RdmaProviderTest, PollReturnsForFrameAndForWake) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  pair.RunFor(1000);
  pair.a.Send(TestFrame(FrameType::kData, "x"));
  EXPECT_GT(pair.b.Poll(pair.fabric.now_ns() + 1000000000), 0);
  pair.b.links->Wake();
  pair.b.links->Wake();
  EXPECT_EQ(pair.b.Poll(pair.fabric.now_ns() + 1000000000), 0);
}

TEST_P(RdmaProviderTest, RefusedLinkIsClosed) {
  RdmaPair pair;
  pair.b.refuse = true;
  pair.Open();
  ASSERT_TRUE(pair.Dial());
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.down; }));
  EXPECT_TRUE(pair.RunUntil([&] { return pair.b.provider->links() == 0; }));
  EXPECT_TRUE(pair.NothingLeft());
}

// Makes each call of the RDMA libraries fail once, on either host. Both links must end without
// leaking resources, and the next attempt to connect must succeed.
TEST_P(RdmaProviderTest, ConnectingRecoversFromFailureOfAnyCall) {
  for (const bool at_dialer : {true, false}) {
    uint64_t call = 1;
    for (bool failed = true; failed; ++call) {
      RdmaPair pair;
      FakeNic* const nic = at_dialer ? pair.a.nic : pair.b.nic;
      pair.a.options.rdma_receive_slots = pair.b.options.rdma_receive_slots = 64;
      pair.Open();
      nic->FailCall(call);
      if (pair.Connect()) {
        for (int i = 0; i < 40 && !pair.a.user.down; ++i) {
          pair.a.Send(TestFrame(FrameType::kData, std::string(1000, 'x')));
          pair.RunFor(10);
        }
        pair.RunUntil([&] { return pair.a.user.down || pair.b.user.frames_seen == 40; }, 100);
        if (!pair.a.user.down) {
          pair.a.Send(TestFrame(FrameType::kGoaway, ""));
          pair.a.user.link->Close();
        }
      } else {
        // The dialer may not have noticed the failure. In a complete node, the session would close
        // the link after a timeout.
        if (!pair.a.user.down && pair.a.user.link != nullptr) pair.a.user.link->Close();
      }
      ASSERT_TRUE(pair.RunUntil([&] {
        return pair.a.provider->links() + pair.b.provider->links() == 0;
      })) << call;
      failed = nic->failed();
      nic->FailCall(0);
      pair.a.user = RecordingUser();
      pair.b.user = RecordingUser();
      EXPECT_TRUE(pair.Connect()) << call;
      EXPECT_TRUE(pair.NothingLeft()) << call;
    }
    EXPECT_GT(call, 50u);
  }
}

// Makes each call that is necessary to listen fail once.
TEST_P(RdmaProviderTest, ListeningRecoversFromFailureOfAnyCall) {
  for (uint64_t call = 1;; ++call) {
    RdmaPair pair;
    pair.a.nic->FailCall(call);
    pair.Open();
    if (!pair.a.nic->failed()) break;
    EXPECT_FALSE(pair.a.Listens());
    EXPECT_FALSE(pair.a.provider->absence().empty());
    EXPECT_TRUE(pair.RunUntil([&] { return pair.a.Listens(); }, 2000));
    ASSERT_LT(call, 100u);
  }
}

// The last message of the connection setup is lost, so the acceptor gets no event.
TEST_P(RdmaProviderTest, FirstFrameEstablishesLink) {
  FakeFabricOptions fabric;
  fabric.lose_last_message = true;
  RdmaPair pair(fabric);
  pair.Open();
  ASSERT_TRUE(pair.Dial());
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.up; }));
  pair.RunFor(1000);
  EXPECT_FALSE(pair.b.user.up);
  pair.a.Send(TestFrame(FrameType::kData, "x"));
  EXPECT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == 1; }, 10));
  EXPECT_EQ(pair.b.accepted, 1);
}

TEST_P(RdmaProviderTest, MoreReceiveSlotsThanDeviceSupportsAreReported) {
  RdmaPair pair;
  pair.a.options.rdma_receive_slots = 4096;
  pair.Open();
  EXPECT_EQ(pair.Connect(), GetParam()->requests_max >= 4096);
  if (GetParam()->requests_max >= 4096) return;
  EXPECT_EQ(pair.a.user.down_text.find("rdma_receive_slots is 4096, but fake0 supports at most"),
            0u)
      << pair.a.user.down_text;
}

// Two transports of one process have the same device, and with it the same queue of events.
TEST_P(RdmaProviderTest, TransportsOfOneProcessDoNotDisturbEachOther) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  RdmaHost second;
  second.nic = pair.b.nic;
  second.options = pair.b.options;
  second.options.node_id = 3;
  second.options.rdma_listen_address = "10.0.0.2:0";
  second.Open();
  ASSERT_TRUE(pair.RunUntil([&] {
    second.Poll(0);
    return second.Listens();
  }));
  const TicketParties parties = {1, 11, 3, 33};
  const auto asked = pair.a.provider->Ask({"10.0.0.1", second.provider->listen_address()}, 1);
  ASSERT_TRUE(asked.ok());
  Ticket ticket;
  std::string text;
  ASSERT_EQ(second.provider->Issue(parties, *asked, &ticket, &text), CloseReason::kNone);
  RecordingUser user;
  user.link = pair.a.provider->Redeem(parties, *asked, ticket, &user);
  const auto run_until = [&](const std::function<bool()>& done) {
    return pair.RunUntil([&] {
      second.Poll(0);
      return done();
    });
  };
  ASSERT_TRUE(run_until([&] { return user.up && second.user.up; }));
  // The first link ends. Only its owner may notice that.
  ibv_qp_attr attributes{};
  attributes.qp_state = IBV_QPS_ERR;
  auto* const link = static_cast<RdmaLink*>(pair.b.user.link);
  ASSERT_EQ(pair.b.nic->ModifyQp(link->endpoint()->qp(), &attributes, IBV_QP_STATE), 0);
  ASSERT_TRUE(run_until([&] { return pair.b.user.down; }));
  EXPECT_EQ(pair.b.nic->counters().queue_pair_events,
            GetParam()->raises_queue_pair_events ? 1u : 0);
  EXPECT_FALSE(second.user.down);
  const std::string frame = TestFrame(FrameType::kData, "x");
  const FrameBuffer buffer = user.link->Allocate(frame.size());
  frame.copy(buffer.data, frame.size());
  user.link->Send(buffer, frame.size());
  user.link->Flush();
  EXPECT_TRUE(run_until([&] { return second.user.frames_seen == 1; }));
}

TEST(RdmaUnusableCardTest, CardWithoutConnectionManagerIsNotUsed) {
  FakeFabricOptions fabric;
  fabric.card = &kEfa;
  RdmaPair pair(fabric);
  pair.Open();
  EXPECT_TRUE(pair.a.provider->addresses().empty());
  EXPECT_EQ(pair.a.provider->absence(),
            "10.0.0.1 is not an address of an RDMA device; hawserctl doctor lists the addresses "
            "for rdma_listen_address");
}

TEST(RdmaCryptographyTest, OpenSslWithoutAlgorithmsIsReportedWithItsReason) {
  FakeFabric fabric;
  FakeNic* nic = fabric.AddNic({"10.0.0.1"});
  FakePoller poller(nic);
  Options options;
  options.listen_address = "10.0.0.1:0";
  options.allow_insecure_network = true;
  const BrokenOpenSsl broken;
  const absl::Status status = RdmaProvider::Create(options, nic, &poller).status();
  EXPECT_NE(status.message().find("OpenSSL cannot provide random bytes: unsupported"),
            std::string::npos)
      << status;
}

}  // namespace
}  // namespace hawser
