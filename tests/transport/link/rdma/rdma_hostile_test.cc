// Tests that malicious RDMA peers are refused or disconnected with a specific reason, and that no
// resources leak. Uses simulated NICs.

#include <gtest/gtest.h>
#include <unistd.h>

#include <string>

#include "tests/transport/link/rdma/raw_rdma.h"
#include "tests/transport/link/rdma/rdma_pair.h"
#include "transport/link/rdma/ticket_book.h"

namespace hawser {
namespace {

constexpr char kHostA[] = "10.0.0.1";

// Host b runs the tested provider. The attackers are on host a.
class RdmaHostileTest : public ::testing::Test {
 protected:
  void SetUp() override {
    pair_.Open();
    request_ = *pair_.a.provider->Ask(pair_.path(), /*epoch=*/3);
  }
  // Returns private data that host b accepts.
  std::string GoodRequest(uint32_t slot_bytes = 8192) {
    std::string text;
    EXPECT_EQ(pair_.b.provider->Issue(pair_.parties, request_, &ticket_, &text),
              CloseReason::kNone);
    ConnectData data;
    data.security = ticket_.security;
    data.ticket_id = ticket_.id;
    data.dialer = pair_.parties.dialer;
    data.dialer_incarnation = pair_.parties.dialer_incarnation;
    data.epoch = request_.epoch;
    data.slot_bytes = slot_bytes;
    ConnectProof proof;
    proof.acceptor = pair_.parties.acceptor;
    proof.acceptor_incarnation = pair_.parties.acceptor_incarnation;
    proof.nonce = request_.nonce;
    ParseIp(request_.source_address, &proof.source_address);
    return EncodeConnect(data, ticket_.key, proof);
  }
  bool Dial(RawRdma* raw, const std::string& data) {
    return raw->Dial(pair_.b.provider->listen_address(), data) &&
           RunUntil(raw, [raw] { return raw->state() != RawRdma::State::kConnecting; });
  }
  // Connects with a valid ticket.
  void Open(RawRdma* raw) {
    ASSERT_TRUE(Dial(raw, GoodRequest()));
    ASSERT_EQ(raw->state(), RawRdma::State::kUp);
    ASSERT_TRUE(RunUntil(raw, [&] { return pair_.b.user.up; }));
  }
  bool RunUntil(RawRdma* raw, const std::function<bool()>& done, int64_t for_ms = 10000) {
    return pair_.RunUntil(
        [&] {
          raw->Poll();
          return done();
        },
        for_ms);
  }
  void ExpectNothingReserved() {
    const FakeNicCounters& counters = pair_.b.nic->counters();
    EXPECT_EQ(counters.registrations, 0u);
    EXPECT_EQ(counters.qps, 0);
    EXPECT_EQ(counters.ids, 1);  // The listener.
    EXPECT_EQ(pair_.b.accepted, 0);
  }

  RdmaPair pair_;
  TicketRequest request_;
  Ticket ticket_;
};

TEST_F(RdmaHostileTest, TruncatedConnectRequestIsRejected) {
  const std::string good = GoodRequest();
  for (size_t bytes = 0; bytes < good.size(); ++bytes) {
    RawRdma raw(pair_.a.nic, kHostA);
    ASSERT_TRUE(Dial(&raw, good.substr(0, bytes)));
    ASSERT_EQ(raw.state(), RawRdma::State::kRejected) << bytes;
    EXPECT_EQ(DecodeReject(raw.told()), CloseReason::kUnauthenticated);
  }
  ExpectNothingReserved();
  RawRdma raw(pair_.a.nic, kHostA);
  // The longest truncated request has used up the ticket, so GoodRequest issues a new one.
  ASSERT_TRUE(Dial(&raw, GoodRequest()));
  EXPECT_EQ(raw.state(), RawRdma::State::kUp);
}

TEST_F(RdmaHostileTest, InvalidSlotSizeIsRejected) {
  for (const uint32_t bytes : {0U, 1U, 4096U, 9000U, 128U * 1024, ~0U}) {
    RawRdma raw(pair_.a.nic, kHostA);
    ASSERT_TRUE(Dial(&raw, GoodRequest(bytes)));
    ASSERT_EQ(raw.state(), RawRdma::State::kRejected) << bytes;
    EXPECT_EQ(DecodeReject(raw.told()), CloseReason::kBadHello);
  }
  ExpectNothingReserved();
}

TEST_F(RdmaHostileTest, InvalidRequestsAllocateNoResources) {
  for (int i = 0; i < 500; ++i) {
    RawRdma raw(pair_.a.nic, kHostA);
    ASSERT_TRUE(Dial(&raw, std::string(56, static_cast<char>(i))));
    ASSERT_EQ(raw.state(), RawRdma::State::kRejected);
  }
  ExpectNothingReserved();
}

// The provider has accepted the request, but the last message of the connection setup is lost.
TEST_F(RdmaHostileTest, ConnectionThatIsNeverEstablishedIsClosedAfterTimeout) {
  RawRdma raw(pair_.a.nic, kHostA);
  ASSERT_TRUE(raw.Dial(pair_.b.provider->listen_address(), GoodRequest()));
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.provider->links() == 1; }));
  pair_.fabric.Cut(kHostA, "10.0.0.2", true);
  const int64_t began_ns = pair_.fabric.now_ns();
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.provider->links() == 0; }));
  EXPECT_LE(pair_.fabric.now_ns() - began_ns, 2100 * int64_t{1000000});
  EXPECT_EQ(pair_.b.accepted, 0);
  EXPECT_EQ(pair_.b.nic->counters().qps, 0);
  EXPECT_EQ(pair_.b.nic->counters().regions, 0);
}

TEST_F(RdmaHostileTest, DuplicateEstablishedEventIsIgnored) {
  RawRdma raw(pair_.a.nic, kHostA);
  Open(&raw);
  pair_.b.nic->RaiseCm(RDMA_CM_EVENT_ESTABLISHED);
  ASSERT_TRUE(raw.Send(TestFrame(FrameType::kData, "x")));
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.user.frames_seen == 1; }));
  EXPECT_EQ(pair_.b.accepted, 1);
}

TEST_F(RdmaHostileTest, EmptyAndOneByteFramesAreDelivered) {
  RawRdma raw(pair_.a.nic, kHostA);
  Open(&raw);
  ASSERT_TRUE(raw.Send(""));
  ASSERT_TRUE(raw.Send("x"));
  // Short frames are refused by the session, not by the link.
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.user.frames_seen == 2; }));
  EXPECT_EQ(pair_.b.user.frames[0], "");
  EXPECT_EQ(pair_.b.user.frames[1], "x");
}

TEST_F(RdmaHostileTest, FrameWithoutValidMacIsRefused) {
  for (const size_t bytes : {0, 1, 15, 16, 17, 31, 32, 8192}) {
    RdmaPair pair;
    pair.b.options.rdma_security = RdmaSecurity::kMac;
    pair.Open();
    ASSERT_TRUE(pair.Connect());
    pair.a.Send(TestFrame(FrameType::kHello, "who I am"));
    ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == 1; }));
    // Posts the frame without using the link, which would add a MAC.
    auto* const qp = static_cast<RdmaLink*>(pair.a.user.link)->endpoint()->qp();
    const FrameBuffer frame = pair.a.user.link->Allocate(100);
    std::memset(frame.data, 0x11, bytes);
    ibv_sge segment = {reinterpret_cast<uint64_t>(frame.data), static_cast<uint32_t>(bytes), 1};
    ibv_send_wr request{};
    request.sg_list = &segment;
    request.num_sge = bytes == 0 ? 0 : 1;
    request.opcode = IBV_WR_SEND;
    ibv_send_wr* bad;
    ASSERT_EQ(PostSend(qp, &request, &bad), 0);
    ASSERT_TRUE(pair.RunUntil([&] { return !pair.b.user.garbage.empty(); }, 100)) << bytes;
    EXPECT_EQ(pair.b.user.frames_seen, 1u);
  }
}

TEST_F(RdmaHostileTest, FrameLargerThanSlotClosesLink) {
  RawRdma raw(pair_.a.nic, kHostA);
  Open(&raw);
  ASSERT_TRUE(raw.Send(std::string(8193, 'x')));
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.user.down; }));
  EXPECT_EQ(pair_.b.user.down_text.find("a frame is larger than its slot"), 0u);
  EXPECT_EQ(pair_.b.user.frames_seen, 0u);
  EXPECT_TRUE(RunUntil(&raw, [&] { return pair_.b.provider->links() == 0; }));
}

// Sends twice as many frames as receives are posted. The NIC delays the frames and loses none. In a
// complete node, the session closes the link with credit_overrun.
TEST_F(RdmaHostileTest, FramesBeyondCreditWaitWithoutLoss) {
  RawRdma raw(pair_.a.nic, kHostA);
  Open(&raw);
  for (int i = 0; i < 512; ++i) {
    ASSERT_TRUE(raw.Send(TestFrame(FrameType::kData, std::to_string(i))));
  }
  pair_.fabric.RunFor(1000000);
  EXPECT_GT(pair_.b.nic->counters().not_ready, 0u);
  const int64_t began_ns = pair_.fabric.now_ns();
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.user.frames_seen == 512; }));
  // Each delay takes 640 us. With the default RNR timer, it would take 655 ms.
  EXPECT_LE(pair_.fabric.now_ns() - began_ns, 20 * int64_t{1000000});
  for (int i = 0; i < 512; ++i) {
    ASSERT_EQ(pair_.b.user.frames[i].substr(16), std::to_string(i));
  }
  EXPECT_FALSE(pair_.b.user.down);
}

// The peer has posted only two receives.
TEST_F(RdmaHostileTest, PeerThatStopsPostingReceivesIsDisconnected) {
  RawRdma raw(pair_.a.nic, kHostA, /*receives=*/2);
  Open(&raw);
  const std::string frame = TestFrame(FrameType::kData, std::string(1000, 'x'));
  while (pair_.b.user.link->writable()) pair_.b.Send(frame);
  EXPECT_FALSE(RunUntil(
      &raw, [&] { return pair_.b.user.link->writable(); }, 1000));
  EXPECT_EQ(raw.received().size(), 2u);
  // Too many waiting frames end the link. In a complete node, credit prevents this.
  for (int i = 0; i < 9000 && !pair_.b.user.down; ++i) {
    pair_.b.Send(frame);
    if (i % 100 == 0) pair_.Poll();
  }
  ASSERT_TRUE(RunUntil(&raw, [&] { return pair_.b.user.down; }));
  EXPECT_EQ(pair_.b.user.down_text, "too many frames are waiting for a send slot");
  EXPECT_TRUE(RunUntil(&raw, [&] { return pair_.b.nic->counters().regions == 0; }));
}

TEST_F(RdmaHostileTest, CloseEndsInTimeIfPeerStopsPostingReceives) {
  RawRdma raw(pair_.a.nic, kHostA, /*receives=*/2);
  Open(&raw);
  for (int i = 0; i < 40; ++i) pair_.b.Send(TestFrame(FrameType::kData, "x"));
  pair_.b.Send(TestFrame(FrameType::kGoaway, ""));
  pair_.b.user.link->Close();
  EXPECT_TRUE(RunUntil(
      &raw, [&] { return pair_.b.provider->links() == 0; }, 350));
}

// An attacker that accepts the connection instead of the peer does not have the key of the ticket.
TEST_F(RdmaHostileTest, AcceptWithoutProofFailsAsUnauthenticated) {
  for (size_t bytes = 0; bytes <= 196; ++bytes) {
    RawRdma raw(pair_.b.nic, "10.0.0.2");
    AcceptData data;
    data.security = RdmaSecurity::kTrustFabric;
    data.slot_bytes = 8192;
    std::string response = EncodeAccept(data, TicketKey{}, std::string(56, '\0'));
    response.resize(bytes, '\1');
    GoodRequest();
    request_.target_address = raw.Listen(response);
    ticket_.addresses = {request_.target_address};
    RecordingUser user;
    user.link = pair_.a.provider->Redeem(pair_.parties, request_, ticket_, &user);
    ASSERT_NE(user.link, nullptr);
    ASSERT_TRUE(RunUntil(&raw, [&] { return user.down; })) << bytes;
    EXPECT_TRUE(user.unauthenticated);
    EXPECT_FALSE(user.up);
    EXPECT_TRUE(RunUntil(&raw, [&] { return pair_.a.provider->links() == 0; }));
    EXPECT_EQ(pair_.a.nic->counters().regions, 0);
  }
}

TEST_F(RdmaHostileTest, RejectWithoutReasonIsReported) {
  for (size_t bytes = 0; bytes <= 148; ++bytes) {
    RawRdma raw(pair_.b.nic, "10.0.0.2");
    GoodRequest();
    request_.target_address = raw.Listen(std::string(bytes, 'H'), /*reject=*/true);
    ticket_.addresses = {request_.target_address};
    RecordingUser user;
    user.link = pair_.a.provider->Redeem(pair_.parties, request_, ticket_, &user);
    ASSERT_TRUE(RunUntil(&raw, [&] { return user.down; })) << bytes;
    EXPECT_EQ(user.down_text,
              "the peer refuses the connection or does not listen (RDMA_CM_EVENT_REJECTED: by the "
              "peer's process or kernel)");
    EXPECT_TRUE(RunUntil(&raw, [&] { return pair_.a.provider->links() == 0; }));
    EXPECT_EQ(pair_.a.nic->counters().regions, 0);
  }
}

}  // namespace
}  // namespace hawser
