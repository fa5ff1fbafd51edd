// Tests RDMA connections of a hostile peer, over real verbs. Each must be refused or closed with a
// specific reason, and the gRPC stream of the peer must continue. Skipped on machines without an
// RDMA device.

#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/little_endian.h"
#include "tests/integration/rdma_fixture.h"
#include "tests/support/raw_grpc.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/raw_rdma.h"
#include "transport/link/rdma/ticket_book.h"
#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

constexpr uint64_t kIncarnation = 4711;
constexpr uint32_t kCredit = 512;

// Runs node 2. The tests play node 1, whose gRPC stream follows the protocol and whose RDMA
// connections do not.
class RdmaHostilePeerTest : public RdmaFixture {
 protected:
  void SetUp() override {
    RdmaFixture::SetUp();
    if (IsSkipped()) return;
    Options options = OptionsOf(2);
    // The played node 1 does not respond to pings on gRPC.
    options.peer_silent_ms = 30000;
    b_ = *Transport::Create(options, &raft_b_);
    ASSERT_TRUE(b_->AddPeer(1, {}).ok());
    ASSERT_TRUE(b_->Start().ok());
    OpenGrpc();
  }

  // Reads frames from the gRPC stream until one has `type`, and removes it. Returns false if the
  // stream ends.
  bool ReadUntil(FrameType type, RawFrame* found) {
    while (true) {
      for (size_t i = 0; i < read_.size(); ++i) {
        if (read_[i].header.type != type) continue;
        *found = read_[i];
        read_.erase(read_.begin() + static_cast<ptrdiff_t>(i));
        return true;
      }
      std::vector<RawFrame> more;
      if (!grpc_->Read(&more)) return false;
      read_.insert(read_.end(), more.begin(), more.end());
    }
  }
  void SendFrame(FrameType type, const std::string& body) {
    ASSERT_TRUE(grpc_->Write(FramesMessage({RawControlFrame(type, body, kCredit)})));
  }
  void OpenGrpc() {
    grpc_ = std::make_unique<RawGrpcClient>(b_->listen_address());
    ASSERT_TRUE(grpc_->Start());
    SendFrame(FrameType::kHello, EncodeHello(RawHello(1, 2, kIncarnation)));
    RawFrame frame;
    ASSERT_TRUE(ReadUntil(FrameType::kHello, &frame));
    ASSERT_EQ(DecodeHello(frame.body, &hello_), CloseReason::kNone);
    SendFrame(FrameType::kFence, FenceBody(0, 0, 1));
    ASSERT_TRUE(ReadUntil(FrameType::kFence, &frame));
    const auto fence = LoadLittle<uint32_t>(frame.body.data() + 8);
    ASSERT_TRUE(ReadUntil(FrameType::kStart, &frame));
    SendFrame(FrameType::kStart, StartBody(1, fence));
    ASSERT_TRUE(WaitUntil([&] { return OnlyPeer(b_.get()).state == PeerState::kUp; }));
    // Another thread makes the listeners. Until the node announces them, tickets have no address.
    while (hello_.rdma_addresses.empty()) {
      Control control;
      ASSERT_TRUE(ReadUntil(FrameType::kControl, &frame));
      ASSERT_TRUE(DecodeControl(frame.body, &control));
      hello_.rdma_addresses = control.rdma_addresses;
    }
  }
  // Requests a ticket and sets `private_data_` to valid private data for it.
  void RequestTicket() {
    TicketRequest request;
    request.request_id = ++requests_;
    request.epoch = 1;
    request.source_address = hosts_[0];
    SendFrame(FrameType::kControl, EncodeTicketRequest(request));
    RawFrame frame;
    Control control;
    do {
      ASSERT_TRUE(ReadUntil(FrameType::kControl, &frame));
      ASSERT_TRUE(DecodeControl(frame.body, &control));
    } while (control.kind != Control::Kind::kTicket);
    ticket_ = control.ticket;
    ConnectData data;
    data.security = ticket_.security;
    data.ticket_id = ticket_.id;
    data.dialer = 1;
    data.dialer_incarnation = kIncarnation;
    data.epoch = request.epoch;
    data.slot_bytes = 8192;
    ConnectProof proof;
    proof.acceptor = 2;
    proof.acceptor_incarnation = hello_.incarnation;
    proof.nonce = request.nonce;
    ParseIp(request.source_address, &proof.source_address);
    private_data_ = EncodeConnect(data, ticket_.key, proof);
  }
  // Dials node 2 and waits until the connection is established or refused.
  std::unique_ptr<RawRdma> Dial(const std::string& private_data, uint32_t receives = 64) {
    auto raw = std::make_unique<RawRdma>(*LoadVerbs(), hosts_[0], receives);
    EXPECT_TRUE(raw->Dial(ticket_.addresses[0], private_data));
    EXPECT_TRUE(WaitUntil([&] {
      raw->Poll();
      return raw->state() != RawRdma::State::kConnecting;
    }));
    return raw;
  }
  // Establishes an RDMA link and completes the handshake. Returns nullptr if that fails.
  std::unique_ptr<RawRdma> OpenRdma(uint32_t receives = 64) {
    RequestTicket();
    std::unique_ptr<RawRdma> raw = Dial(private_data_, receives);
    if (raw->state() != RawRdma::State::kUp) return nullptr;
    Hello hello = RawHello(1, 2, kIncarnation);
    hello.frame_bytes_max = hello.receive_unit_bytes = 8192;
    const Mac proof = HelloProof(ticket_.key, /*dialer=*/true, private_data_, raw->told());
    hello.rdma_proof.assign(proof.begin(), proof.end());
    raw->Send(RawControlFrame(FrameType::kHello, EncodeHello(hello), kCredit));
    const auto polled = [&](const std::function<bool()>& done) {
      return WaitUntil([&] {
        raw->Poll();
        return done();
      });
    };
    if (!polled([&] { return !raw->received().empty(); })) return nullptr;
    // The dialer sends a FENCE first. Its content repeats that of the gRPC stream.
    raw->Send(RawControlFrame(FrameType::kFence, FenceBody(0, 0, 1), kCredit));
    return polled([&] { return OnlyPeer(b_.get()).connects == 2; }) ? std::move(raw) : nullptr;
  }
  // Waits until the RDMA link is closed and returns the reason. Expects that the gRPC stream
  // continues.
  std::string AwaitLinkError(RawRdma* raw) {
    EXPECT_TRUE(WaitUntil([&] {
      raw->Poll();
      return OnlyPeer(b_.get()).disconnects == 1;
    }));
    const PeerStatus status = OnlyPeer(b_.get());
    EXPECT_EQ(status.state, PeerState::kUp);
    EXPECT_EQ(status.link, LinkKind::kGrpc);
    return status.rdma_text;
  }
  std::string Data(uint32_t sequence, size_t bytes = 10) {
    FrameHeader header;
    header.type = FrameType::kData;
    header.lane = Lane::kAppend;
    header.count = 1;
    header.sequence = sequence;
    header.credit = kCredit;
    return RawFrameBytes(header, std::string(bytes, 'x'));
  }

  RecordingRaft raft_b_;
  std::unique_ptr<RawGrpcClient> grpc_;
  std::vector<RawFrame> read_;
  Hello hello_;
  uint32_t requests_ = 0;
  Ticket ticket_;
  std::string private_data_;
};

TEST_F(RdmaHostilePeerTest, InvalidPrivateDataIsRejected) {
  RequestTicket();
  for (const size_t bytes : {0, 1, 8, 39, 40, 55}) {
    const auto raw = Dial(private_data_.substr(0, bytes));
    EXPECT_EQ(raw->state(), RawRdma::State::kRejected) << bytes;
    EXPECT_EQ(DecodeReject(raw->told()), CloseReason::kUnauthenticated) << bytes;
  }
  std::string forged = private_data_;
  forged[55] = static_cast<char>(forged[55] ^ 1);
  EXPECT_EQ(Dial(forged)->state(), RawRdma::State::kRejected);
  // The forged private data named the ticket, which can be used only once.
  EXPECT_EQ(Dial(private_data_)->state(), RawRdma::State::kRejected);
}

TEST_F(RdmaHostilePeerTest, TicketIsAcceptedOnce) {
  RequestTicket();
  const auto first = Dial(private_data_);
  EXPECT_EQ(first->state(), RawRdma::State::kUp);
  EXPECT_EQ(Dial(private_data_)->state(), RawRdma::State::kRejected);
}

TEST_F(RdmaHostilePeerTest, HelloWithoutProofClosesConnection) {
  RequestTicket();
  const auto raw = Dial(private_data_);
  ASSERT_EQ(raw->state(), RawRdma::State::kUp);
  raw->Send(RawControlFrame(FrameType::kHello, EncodeHello(RawHello(1, 2, kIncarnation)), kCredit));
  EXPECT_TRUE(WaitUntil([&] {
    raw->Poll();
    return raw->state() == RawRdma::State::kDown;
  }));
  EXPECT_EQ(OnlyPeer(b_.get()).connects, 1u);
}

TEST_F(RdmaHostilePeerTest, ConnectionWithoutHelloIsClosed) {
  RequestTicket();
  const auto raw = Dial(private_data_);
  EXPECT_TRUE(WaitUntil([&] {
    raw->Poll();
    return raw->state() == RawRdma::State::kDown;
  }));
}

TEST_F(RdmaHostilePeerTest, FrameLargerThanSlotClosesLink) {
  const auto raw = OpenRdma();
  ASSERT_NE(raw, nullptr);
  raw->Send(Data(1, 8193));
  EXPECT_EQ(AwaitLinkError(raw.get()).find("link_error: "), 0u) << OnlyPeer(b_.get()).rdma_text;
}

TEST_F(RdmaHostilePeerTest, EmptyFrameClosesLink) {
  const auto raw = OpenRdma();
  ASSERT_NE(raw, nullptr);
  raw->Send("");
  EXPECT_EQ(AwaitLinkError(raw.get()).find("bad_frame: "), 0u) << OnlyPeer(b_.get()).rdma_text;
}

TEST_F(RdmaHostilePeerTest, TruncatedFrameClosesLink) {
  const auto raw = OpenRdma();
  ASSERT_NE(raw, nullptr);
  raw->Send("x");
  EXPECT_EQ(AwaitLinkError(raw.get()).find("bad_frame: "), 0u) << OnlyPeer(b_.get()).rdma_text;
}

TEST_F(RdmaHostilePeerTest, DataWithoutEpochClosesLink) {
  const auto raw = OpenRdma();
  ASSERT_NE(raw, nullptr);
  raw->Send(Data(1));
  EXPECT_EQ(AwaitLinkError(raw.get()).find("bad_epoch: "), 0u) << OnlyPeer(b_.get()).rdma_text;
}

TEST_F(RdmaHostilePeerTest, WrongSequenceClosesLink) {
  const auto raw = OpenRdma();
  ASSERT_NE(raw, nullptr);
  FrameHeader header;
  header.type = FrameType::kAck;
  header.sequence = 7;
  header.credit = kCredit;
  raw->Send(RawFrameBytes(header, ""));
  EXPECT_EQ(AwaitLinkError(raw.get()).find("bad_sequence: "), 0u) << OnlyPeer(b_.get()).rdma_text;
}

// The queue pair of the node would retry indefinitely, so the node must close the link.
TEST_F(RdmaHostilePeerTest, PeerWithoutReceiveSlotsIsDisconnected) {
  b_.reset();
  Options options = OptionsOf(2);
  options.peer_silent_ms = 3000;
  b_ = *Transport::Create(options, &raft_b_);
  ASSERT_TRUE(b_->AddPeer(1, {}).ok());
  ASSERT_TRUE(b_->Start().ok());
  read_.clear();
  OpenGrpc();
  const auto raw = OpenRdma(/*receives=*/2);
  ASSERT_NE(raw, nullptr);
  EXPECT_TRUE(WaitUntil([&] {
    raw->Poll();
    return OnlyPeer(b_.get()).disconnects >= 1;
  }));
}

}  // namespace
}  // namespace hawser
