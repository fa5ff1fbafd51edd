// Tests hostile peers over real sockets. Each must be refused or disconnected with a specific
// reason and must not take much memory or affect the correct peer.

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "base/little_endian.h"
#include "tests/support/raw_grpc.h"
#include "tests/support/raw_http2.h"
#include "tests/support/recording_raft.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr size_t kMiB = 1024 * 1024;
// Limit for both ends of a thousand connections. Sanitizers keep some bytes for each.
constexpr size_t kThousandBytesMax = (kFreedIsKept ? 256 : 128) * kMiB;

Options OptionsOf(NodeId node) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.tuning.redial_delay_ms_max = 100;
  // This process is busy while it holds both ends of a thousand connections.
  options.peer_silent_ms = 3000;
  return options;
}

// Runs node 1 and node 2, a correct peer. Node 3, also a peer of node 1, is hostile and is played
// by the tests.
class HostilePeerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Options options = OptionsOf(1);
    options.tuning.hello_timeout_ms = hello_timeout_ms_;
    a_ = *Transport::Create(options, &raft_a_);
    b_ = *Transport::Create(OptionsOf(2), &raft_b_);
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(a_->AddPeer(3, {}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(b_->Start().ok());
    ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
    used_before_ = UsedBytes();
  }

  void TearDown() override {
    const size_t before = raft_b_.MessageCount();
    EXPECT_TRUE(WaitUntil([&] {
      a_->Send(2, 0, TestAppend(77).view());
      return raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() > before; },
                             std::chrono::milliseconds(100));
    }));
    EXPECT_EQ(PeerOf(2).connects, 1u) << "the correct peer was disconnected";
  }

  PeerStatus PeerOf(NodeId node) {
    for (const PeerStatus& peer : a_->Describe().peers) {
      if (peer.node == node) return peer;
    }
    return {};
  }

  uint64_t Refused(CloseReason reason) { return a_->Describe().refused[static_cast<int>(reason)]; }

  // Expects that this process, which includes the attacker, has grown by less than `bytes` since
  // the test began.
  void ExpectGrownLessThan(size_t bytes) const { EXPECT_LT(UsedBytes(), used_before_ + bytes); }

  // Connects to node 1 as node 3 and follows the protocol until both directions are started.
  // Returns nullptr if that fails.
  std::unique_ptr<RawGrpcClient> OpenAsNode3(uint32_t credit) {
    auto client = std::make_unique<RawGrpcClient>(a_->listen_address());
    const std::string hello = EncodeHello(RawHello(3, 1, 4711));
    if (!client->Start() ||
        !client->Write(FramesMessage({RawControlFrame(FrameType::kHello, hello, credit)}))) {
      return nullptr;
    }
    std::vector<RawFrame> frames;
    const auto find = [&frames](FrameType type) {
      return std::find_if(frames.begin(), frames.end(),
                          [type](const RawFrame& f) { return f.header.type == type; });
    };
    while (find(FrameType::kHello) == frames.end()) {
      if (!client->Read(&frames)) return nullptr;
    }
    client->Write(FramesMessage({RawControlFrame(FrameType::kFence, FenceBody(0, 0, 1), credit)}));
    while (find(FrameType::kFence) == frames.end() || find(FrameType::kStart) == frames.end()) {
      if (!client->Read(&frames)) return nullptr;
    }
    const auto fence = LoadLittle<uint32_t>(find(FrameType::kFence)->body.data() + 8);
    client->Write(FramesMessage({RawControlFrame(FrameType::kStart, StartBody(1, fence), credit)}));
    if (!WaitUntil([&] { return PeerOf(3).state == PeerState::kUp; })) return nullptr;
    return client;
  }

  void ExpectNode3Closed(CloseReason reason) {
    EXPECT_TRUE(WaitUntil([&] { return PeerOf(3).disconnects == 1; }));
    EXPECT_STREQ(CloseReasonName(PeerOf(3).reason), CloseReasonName(reason));
  }

  uint32_t hello_timeout_ms_ = 1000;
  size_t used_before_ = 0;
  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

TEST_F(HostilePeerTest, ConnectionWithoutHttp2IsClosed) {
  RawTcp tcp(a_->listen_address());
  ASSERT_TRUE(tcp.connected());
  tcp.Send(std::string(kMiB, 'x'));
  EXPECT_TRUE(tcp.WaitClosed());
}

TEST_F(HostilePeerTest, IncompletePrefaceIsClosed) {
  RawTcp tcp(a_->listen_address());
  ASSERT_TRUE(tcp.Send("PRI * HTTP/2.0\r\n"));
  EXPECT_TRUE(tcp.WaitClosed());
}

TEST_F(HostilePeerTest, ConnectionWithoutStreamIsClosed) {
  RawTcp tcp(a_->listen_address());
  const std::string opening = Http2CallOpening(kStreamMethod);
  // Sends only the preface and the settings.
  ASSERT_TRUE(tcp.Send(opening.substr(0, 24 + 9)));
  EXPECT_TRUE(tcp.WaitClosed());
}

// The length of the gRPC message is 4 GiB, but only a few bytes follow.
TEST_F(HostilePeerTest, GiantGrpcMessageIsRefusedByItsLength) {
  RawTcp tcp(a_->listen_address());
  ASSERT_TRUE(tcp.Send(Http2CallOpening(kStreamMethod)));
  ASSERT_TRUE(tcp.Send(Http2Data(GrpcMessageHead(0xffffffff) + "some bytes")));
  EXPECT_TRUE(WaitUntil([&] { return Refused(CloseReason::kBadFrame) == 1; }));
  EXPECT_TRUE(tcp.WaitClosed());
  ExpectGrownLessThan(64 * kMiB);
}

// Uses a long hello timeout, because the sender needs time to create its message.
class GiantMessageTest : public HostilePeerTest {
 protected:
  GiantMessageTest() { hello_timeout_ms_ = 60000; }
};

// The sender would send the whole message, but its length is enough to refuse it.
TEST_F(GiantMessageTest, GiantGrpcMessageIsRefused) {
  RawGrpcClient client(a_->listen_address());
  ASSERT_TRUE(client.Start());
  client.Write(std::string(256 * kMiB, 'g'));
  EXPECT_TRUE(WaitUntil([&] { return Refused(CloseReason::kBadFrame) == 1; }));
}

// A few KiB would decompress to a frame of 16 MiB. The node must not decompress them.
TEST_F(GiantMessageTest, CompressedMessageIsRefused) {
  std::string bytes("\x0a\x80\x80\x80\x08", 5);
  bytes.append(16 * kMiB, 'z');
  RawGrpcClient client(a_->listen_address());
  client.Compress();
  ASSERT_TRUE(client.Start());
  ASSERT_TRUE(client.Write(bytes));
  EXPECT_STREQ(CloseReasonName(client.ReadGoaway()), "bad_frame");
}

// The message header announces 1000 bytes, but only ten follow.
TEST_F(HostilePeerTest, IncompleteMessageTimesOut) {
  RawTcp tcp(a_->listen_address());
  ASSERT_TRUE(tcp.Send(Http2CallOpening(kStreamMethod)));
  ASSERT_TRUE(tcp.Send(Http2Data(GrpcMessageHead(1000) + "\x0a\xe5\x07ten bytes.")));
  EXPECT_TRUE(WaitUntil([&] { return Refused(CloseReason::kHelloTimeout) == 1; }));
  EXPECT_TRUE(tcp.WaitClosed());
}

// The protobuf field that contains the frame has a length of 4 GiB.
TEST_F(HostilePeerTest, GiantFrameIsRefused) {
  RawGrpcClient client(a_->listen_address());
  ASSERT_TRUE(client.Start());
  client.Write("\x0a\xff\xff\xff\xff\x0f some bytes");
  EXPECT_STREQ(CloseReasonName(client.ReadGoaway()), "bad_frame");
}

// The first fragment announces a message of 4 GiB.
TEST_F(HostilePeerTest, GiantFragmentedMessageIsRefused) {
  auto client = OpenAsNode3(512);
  ASSERT_NE(client, nullptr);
  FrameHeader header;
  header.type = FrameType::kFragment;
  header.lane = Lane::kAppend;
  header.first = true;
  header.sequence = 1;
  header.credit = 512;
  client->Write(FramesMessage({RawFrameBytes(header, "\xff\xff\xff\xff the fragment")}));
  ExpectNode3Closed(CloseReason::kMessageTooLarge);
  ExpectGrownLessThan(64 * kMiB);
}

// Sends more frames than it was granted, as fast as possible.
TEST_F(HostilePeerTest, TinyFramesBeyondCreditCloseStream) {
  auto client = OpenAsNode3(512);
  ASSERT_NE(client, nullptr);
  const std::vector<std::string> acks(20000, RawControlFrame(FrameType::kAck, "", 512));
  const std::string message = FramesMessage(acks);
  for (int i = 0; i < 50 && client->Write(message); ++i) {
  }
  ExpectNode3Closed(CloseReason::kCreditOverrun);
  ExpectGrownLessThan(64 * kMiB);
}

TEST_F(HostilePeerTest, TinyMessagesBeyondCreditCloseStream) {
  auto client = OpenAsNode3(512);
  ASSERT_NE(client, nullptr);
  const std::string message = FramesMessage({RawControlFrame(FrameType::kAck, "", 512)});
  for (int i = 0; i < 1000000 && client->Write(message); ++i) {
  }
  ExpectNode3Closed(CloseReason::kCreditOverrun);
}

// The peer grants a large credit but does not read from its socket.
TEST_F(HostilePeerTest, PeerThatNeverReadsIsDisconnected) {
  auto client = OpenAsNode3(1 << 20);
  ASSERT_NE(client, nullptr);
  const TestAppend append(1, std::string(100000, 'a'));
  SendResult result = SendResult::kAccepted;
  for (int i = 0; i < 100000 && result == SendResult::kAccepted; ++i) {
    result = a_->Send(3, 0, append.view());
  }
  // The queue is full, or the peer was already disconnected as silent.
  EXPECT_TRUE(result == SendResult::kQueueBytes || result == SendResult::kNotConnected)
      << SendResultName(result);
  ExpectNode3Closed(CloseReason::kPeerSilent);
  ExpectGrownLessThan(OptionsOf(1).append_queue_bytes_max + 64 * kMiB);
}

TEST_F(HostilePeerTest, SilentPeerIsDisconnected) {
  auto client = OpenAsNode3(512);
  ASSERT_NE(client, nullptr);
  ExpectNode3Closed(CloseReason::kPeerSilent);
}

TEST_F(HostilePeerTest, ThousandStreamsWithoutHelloAreClosed) {
  std::vector<std::unique_ptr<RawTcp>> silent;
  for (int i = 0; i < 1000; ++i) {
    silent.push_back(std::make_unique<RawTcp>(a_->listen_address()));
    ASSERT_TRUE(silent.back()->Send(Http2CallOpening(kStreamMethod))) << i;
  }
  ExpectGrownLessThan(kThousandBytesMax);
  for (const auto& tcp : silent) EXPECT_TRUE(tcp->WaitClosed());
  // Only connections that have become links are counted with a reason (see session_hello_test), not
  // those that are closed before their first bytes are read.
  EXPECT_LE(Refused(CloseReason::kResourceExhausted) + Refused(CloseReason::kHelloTimeout), 1000u);
}

TEST_F(HostilePeerTest, ThousandIdleConnectionsAreClosed) {
  std::vector<std::unique_ptr<RawTcp>> silent;
  for (int i = 0; i < 1000; ++i) {
    silent.push_back(std::make_unique<RawTcp>(a_->listen_address()));
    ASSERT_TRUE(silent.back()->connected()) << i;
  }
  ExpectGrownLessThan(kThousandBytesMax);
  for (const auto& tcp : silent) EXPECT_TRUE(tcp->WaitClosed());
}

}  // namespace
}  // namespace hawser
