// Tests attacks on HTTP/2 against a whole node. The node must close and count each connection,
// bound its memory, and not affect a correct peer. docs/reference/attacks.md lists the attacks.

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/big_endian.h"
#include "base/little_endian.h"
#include "tests/support/http2_attacks.h"
#include "tests/support/raw_frames.h"
#include "tests/support/raw_http2.h"
#include "tests/support/recording_raft.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/link/grpc/transport.pb.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr char kMethod[] = "/hawser.transport.v1.Transport/Stream";
constexpr size_t kMiB = 1024 * 1024;
constexpr size_t kMessageHeadBytes = 5;

Options OptionsOf(NodeId node) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.tuning.redial_delay_ms_max = 100;
  options.tuning.hello_timeout_ms = 1000;
  options.peer_silent_ms = 3000;
  return options;
}

// Runs node 1 and node 2, a correct peer. Node 3, also a peer of node 1, is hostile and is played
// by the tests.
class Http2AttackTest : public ::testing::Test {
 protected:
  void SetUp() override {
    a_ = *Transport::Create(OptionsOf(1), &raft_a_);
    b_ = *Transport::Create(OptionsOf(2), &raft_b_);
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(a_->AddPeer(3, {}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(b_->Start().ok());
    ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
    resident_before_ = ResidentBytes();
  }

  void TearDown() override {
    EXPECT_LT(ResidentBytes(), resident_before_ + (kFreedIsKept ? 256 : 64) * kMiB);
    const size_t before = raft_b_.MessageCount();
    EXPECT_EQ(a_->Send(2, 0, TestAppend(77).view()), SendResult::kAccepted);
    EXPECT_TRUE(
        raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() > before; }));
    EXPECT_EQ(PeerOf(2).connects, 1u) << "the correct peer was disconnected";
  }

  PeerStatus PeerOf(NodeId node) {
    for (const PeerStatus& peer : a_->Describe().peers) {
      if (peer.node == node) return peer;
    }
    return {};
  }

  uint64_t Refused(CloseReason reason) { return a_->Describe().refused[static_cast<int>(reason)]; }

  size_t resident_before_ = 0;
  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

class Http2FloodTest : public Http2AttackTest, public ::testing::WithParamInterface<Http2Attack> {};

TEST_P(Http2FloodTest, AttackIsRefusedAndCounted) {
  const Http2Attack& attack = GetParam();
  RawTcp tcp(a_->listen_address());
  ASSERT_TRUE(tcp.Send(attack.opening));
  std::thread reader([&] {
    if (attack.reads) tcp.WaitClosed();
  });
  for (uint32_t round = 0; tcp.Send(attack.next(round)); ++round) {
  }
  reader.join();
  EXPECT_TRUE(WaitUntil([&] { return Refused(CloseReason::kBadFrame) > 0; }));
}

INSTANTIATE_TEST_SUITE_P(, Http2FloodTest, ::testing::ValuesIn(Http2Attacks()),
                         [](const auto& info) { return std::string(info.param.name); });

std::string HelloOfNode3() {
  const std::string frame =
      RawControlFrame(FrameType::kHello, EncodeHello(RawHello(3, 1, 4711)), 512);
  transport::v1::Frames message;
  message.add_frame(frame);
  const std::string bytes = message.SerializeAsString();
  return GrpcMessageHead(static_cast<uint32_t>(bytes.size())) + bytes;
}

TEST_F(Http2AttackTest, HelloSentByteByByteTimesOut) {
  RawTcp tcp(a_->listen_address());
  ASSERT_TRUE(tcp.Send(Http2CallOpening(kMethod)));
  const std::string hello = HelloOfNode3();
  const auto began = std::chrono::steady_clock::now();
  for (const char byte : hello) {
    if (!tcp.Send(Http2Data({&byte, 1}))) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  EXPECT_LT(std::chrono::steady_clock::now() - began,
            std::chrono::milliseconds(100) * hello.size());
  EXPECT_EQ(Refused(CloseReason::kHelloTimeout), 1u);
}

TEST_F(Http2AttackTest, HeadersSentByteByByteTimeOut) {
  RawTcp tcp(a_->listen_address());
  for (const char byte : Http2CallOpening(kMethod)) {
    if (!tcp.Send({&byte, 1})) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  EXPECT_EQ(Refused(CloseReason::kHelloTimeout), 1u);
}

TEST_F(Http2AttackTest, PeerWithoutInitialWindowTimesOut) {
  RawTcp tcp(a_->listen_address());
  const std::string no_window = std::string("\0\4", 2) + BigEndian32(0);
  ASSERT_TRUE(tcp.Send(kHttp2Preface + Http2Frame{kHttp2Settings, 0, 0, no_window}.ToBytes() +
                       Http2Call(kMethod, 1) + Http2Data(HelloOfNode3())));
  EXPECT_TRUE(tcp.WaitClosed());
  EXPECT_EQ(Refused(CloseReason::kHelloTimeout), 1u);
}

// Plays node 3 over raw HTTP/2. Its flow control window is 64 KiB and is never enlarged.
class MemberWithoutWindow {
 public:
  explicit MemberWithoutWindow(const std::string& address) : tcp(address) {
    tcp.Send(Http2CallOpening(kMethod) + Http2Data(HelloOfNode3()));
  }

  void Send(FrameType type, const std::string& body) {
    transport::v1::Frames message;
    message.add_frame(RawControlFrame(type, body, 512));
    const std::string bytes = message.SerializeAsString();
    tcp.Send(Http2Data(GrpcMessageHead(static_cast<uint32_t>(bytes.size())) + bytes));
  }

  // Reads until a frame of `type` has arrived, and returns its body. Returns "" if the connection
  // ends.
  std::string Await(FrameType type) {
    while (true) {
      for (const RawFrame& frame : frames_) {
        if (frame.header.type == type) return frame.body;
      }
      Http2Frame http2;
      if (!tcp.Read(&http2)) return "";
      // The messages are small, so each DATA frame has whole ones.
      absl::string_view rest = http2.type == kHttp2DataFrame ? absl::string_view(http2.body) : "";
      while (rest.size() > kMessageHeadBytes) {
        const size_t size = LoadBig32(rest.data() + 1);
        Take(std::string(rest.substr(kMessageHeadBytes, size)));
        rest.remove_prefix(std::min(rest.size(), kMessageHeadBytes + size));
      }
    }
  }

  RawTcp tcp;

 private:
  void Take(const std::string& bytes) {
    transport::v1::Frames message;
    ASSERT_TRUE(message.ParseFromString(bytes));
    for (const std::string& frame : message.frame()) {
      RawFrame raw;
      absl::string_view body;
      ASSERT_EQ(DecodeFrame(frame, &raw.header, &body), CloseReason::kNone);
      raw.body = std::string(body);
      frames_.push_back(raw);
    }
  }

  std::vector<RawFrame> frames_;
};

TEST_F(Http2AttackTest, PeerThatNeverEnlargesWindowIsDisconnected) {
  MemberWithoutWindow member(a_->listen_address());
  ASSERT_FALSE(member.Await(FrameType::kHello).empty());
  member.Send(FrameType::kFence, FenceBody(0, 0, 1));
  ASSERT_FALSE(member.Await(FrameType::kStart).empty());
  const auto fence = LoadLittle<uint32_t>(member.Await(FrameType::kFence).data() + 8);
  member.Send(FrameType::kStart, StartBody(1, fence));
  ASSERT_TRUE(WaitUntil([&] { return PeerOf(3).state == PeerState::kUp; }));
  const TestAppend append(1, std::string(100000, 'a'));
  for (int i = 0; i < 100; ++i) a_->Send(3, 0, append.view());
  EXPECT_TRUE(member.tcp.WaitClosed());
  EXPECT_TRUE(WaitUntil([&] { return PeerOf(3).disconnects == 1; }));
  EXPECT_STREQ(CloseReasonName(PeerOf(3).reason), "peer_silent");
}

}  // namespace
}  // namespace hawser
