// Tests that invalid HELLO frames are refused with the right reason, by the node that has connected
// and by the node that has accepted the connection.

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"
#include "transport/wire/wire.pb.h"

namespace hawser {
namespace {

// Node 2, a peer that violates the protocol and connects to it, node 1, and node 3, which must not
// be affected.
class SessionHelloTest : public ::testing::Test {
 protected:
  void SetUp() override {
    node_ = cluster_.Add(2);
    other_ = cluster_.Add(3);
    node_->AddPeer(1, {});
    cluster_.Drive(&raw_);
    ASSERT_TRUE(cluster_.Connect(node_, other_));
  }

  uint64_t Refused(CloseReason reason) {
    return node_->Describe().refused[static_cast<int>(reason)];
  }

  // Connects, calls `send`, and expects that the connection is refused with `reason`.
  void ExpectRefused(CloseReason reason, const std::function<void()>& send) {
    SCOPED_TRACE(CloseReasonName(reason));
    const uint64_t before = Refused(reason);
    raw_.Dial(2);
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
    send();
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, 5000));
    EXPECT_STREQ(CloseReasonName(raw_.closed), CloseReasonName(reason)) << raw_.closed_text;
    EXPECT_EQ(Refused(reason), before + 1);
    EXPECT_EQ(raw_.Find(FrameType::kHello), nullptr);
    EXPECT_EQ(node_->Describe(3).connects, 1u);
    EXPECT_EQ(node_->Describe(3).state, PeerState::kUp);
    ASSERT_TRUE(raw_.Open(&cluster_, node_));
    raw_.incarnation += 1;
  }

  // Sends a HELLO that was modified by `change`, and expects that it is refused with `reason`.
  void ExpectRefused(CloseReason reason, void (*change)(Hello*)) {
    ExpectRefused(reason, [&] {
      Hello hello = raw_.MakeHello(2);
      change(&hello);
      raw_.SendHello(hello);
    });
  }

  FakeCluster cluster_;
  RawPeer raw_{&cluster_.network, 1};
  FakeNode* node_ = nullptr;
  FakeNode* other_ = nullptr;
};

TEST_F(SessionHelloTest, NodeOfAnotherClusterIsRefused) {
  ExpectRefused(CloseReason::kWrongCluster, [](Hello* hello) { hello->cluster_id = "other"; });
  ExpectRefused(CloseReason::kWrongCluster, [](Hello* hello) { hello->cluster_id = ""; });
}

TEST_F(SessionHelloTest, NodeWithOwnIdIsRefused) {
  ExpectRefused(CloseReason::kOwnId, [](Hello* hello) { hello->node_id = 2; });
}

TEST_F(SessionHelloTest, HelloForAnotherNodeIsRefused) {
  ExpectRefused(CloseReason::kWrongNode, [](Hello* hello) { hello->to_node_id = 4; });
}

TEST_F(SessionHelloTest, UnknownNodeIsRefused) {
  ExpectRefused(CloseReason::kUnknownPeer, [](Hello* hello) { hello->node_id = 77; });
}

TEST_F(SessionHelloTest, RemovedNodeIsRefused) {
  node_->raft.removed_node = 66;
  ExpectRefused(CloseReason::kPeerRemoved, [](Hello* hello) { hello->node_id = 66; });
}

TEST_F(SessionHelloTest, NodeWithoutCommonVersionIsRefused) {
  ExpectRefused(CloseReason::kVersionMismatch, [](Hello* hello) {
    hello->wire_version_min = 2;
    hello->wire_version_max = 9;
  });
  ExpectRefused(CloseReason::kVersionMismatch, [](Hello* hello) {
    hello->wire_version_min = 0;
    hello->wire_version_max = 0;
  });
}

TEST_F(SessionHelloTest, UnknownRequiredFeatureIsRefused) {
  ExpectRefused(CloseReason::kVersionMismatch,
                [](Hello* hello) { hello->features_required |= uint64_t{1} << 50; });
}

TEST_F(SessionHelloTest, OldNodeOfAnotherClusterIsNotToldToUpgrade) {
  ExpectRefused(CloseReason::kWrongCluster, [](Hello* hello) {
    hello->cluster_id = "other";
    hello->features &= ~kFeatureRdmaNotices;
  });
}

TEST_F(SessionHelloTest, ZeroIdsAreRefused) {
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->node_id = 0; });
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->to_node_id = 0; });
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->incarnation = 0; });
}

TEST_F(SessionHelloTest, InvalidLimitsAreRefused) {
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->frame_bytes_max = 4095; });
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->message_bytes_max = 0; });
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->receive_unit_bytes = 0; });
  ExpectRefused(CloseReason::kBadHello, [](Hello* hello) { hello->receive_unit_bytes = 4096; });
  ExpectRefused(CloseReason::kBadHello,
                [](Hello* hello) { hello->cluster_id = std::string(65, 'c'); });
  ExpectRefused(CloseReason::kBadHello,
                [](Hello* hello) { hello->grpc_addresses.assign(9, "node:1"); });
  ExpectRefused(CloseReason::kBadHello,
                [](Hello* hello) { hello->grpc_addresses = {std::string(257, 'a')}; });
}

TEST_F(SessionHelloTest, TooSmallFirstGrantIsRefused) {
  raw_.first_grant = 31;
  ExpectRefused(CloseReason::kBadHello, [&] {
    raw_.SendHello(raw_.MakeHello(2));
    raw_.first_grant = 512;
  });
}

TEST_F(SessionHelloTest, UndecodableHelloIsRefused) {
  ExpectRefused(CloseReason::kBadHello,
                [&] { raw_.SendControl(FrameType::kHello, std::string(50, '\xff')); });
}

TEST_F(SessionHelloTest, TooLargeHelloIsRefused) {
  ExpectRefused(CloseReason::kBadHello, [&] {
    transport::v1::Hello hello;
    ASSERT_TRUE(hello.ParseFromString(EncodeHello(raw_.MakeHello(2))));
    // Unknown fields are allowed, but this one makes the frame too large.
    hello.GetReflection()->MutableUnknownFields(&hello)->AddLengthDelimited(500,
                                                                            std::string(5000, 'u'));
    raw_.SendControl(FrameType::kHello, hello.SerializeAsString());
  });
}

TEST_F(SessionHelloTest, UnknownFieldsAndFeaturesAreIgnored) {
  raw_.Dial(2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
  transport::v1::Hello hello;
  ASSERT_TRUE(hello.ParseFromString(EncodeHello(raw_.MakeHello(2))));
  hello.set_features(hello.features() | uint64_t{1} << 60);
  hello.GetReflection()->MutableUnknownFields(&hello)->AddVarint(500, 1);
  raw_.SendControl(FrameType::kHello, hello.SerializeAsString());
  EXPECT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kHello) != nullptr; }));
}

TEST_F(SessionHelloTest, ConnectionWithoutHelloTimesOut) {
  const int64_t before_ms = cluster_.now_ms();
  ExpectRefused(CloseReason::kHelloTimeout, [] {});
  EXPECT_LT(cluster_.now_ms() - before_ms, 2100);
}

TEST_F(SessionHelloTest, ConnectionWithoutFenceTimesOut) {
  raw_.Dial(2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
  raw_.SendHello(raw_.MakeHello(2));
  const int64_t timeout_ms = node_->options().peer_silent_ms + 100;
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, timeout_ms));
  EXPECT_STREQ(CloseReasonName(raw_.closed), "hello_timeout");
}

// New connections replace the oldest ones without a HELLO. The remaining ones time out.
TEST_F(SessionHelloTest, SilentConnectionsAreLimitedAndTimeOut) {
  const uint64_t kAtOnce = Options().tuning.hello_connections_max;
  std::vector<std::unique_ptr<RawPeer>> silent;
  for (int i = 0; i < 100; ++i) {
    silent.push_back(std::make_unique<RawPeer>(&cluster_.network, 1000 + i));
    cluster_.Drive(silent.back().get());
    silent.back()->Dial(2);
  }
  cluster_.RunFor(1000);
  EXPECT_EQ(Refused(CloseReason::kResourceExhausted), 100 - kAtOnce);
  cluster_.RunFor(1100);
  for (const auto& peer : silent) EXPECT_NE(peer->closed, CloseReason::kNone);
  EXPECT_EQ(Refused(CloseReason::kHelloTimeout), kAtOnce);
  EXPECT_EQ(cluster_.network.buffers_held(), 0u);
  EXPECT_EQ(node_->Describe(3).state, PeerState::kUp);
  ASSERT_TRUE(raw_.Open(&cluster_, node_));
}

// Node 2 connects to node 5 and receives an invalid response.
class SessionHelloResponseTest : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.Drive(&raw_);
    node_ = cluster_.Add(2);
    node_->AddPeer(5);
    node_->Start();
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kHello) != nullptr; }));
  }

  void ExpectRefused(CloseReason reason, void (*change)(Hello*)) {
    Hello hello = raw_.MakeHello(2);
    change(&hello);
    raw_.SendHello(hello);
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, 5000));
    EXPECT_STREQ(CloseReasonName(raw_.closed), CloseReasonName(reason));
    ASSERT_TRUE(cluster_.RunUntil([&] { return node_->Describe(5).reason == reason; }));
    EXPECT_EQ(node_->Describe(5).state, PeerState::kIdle);
  }

  FakeCluster cluster_;
  RawPeer raw_{&cluster_.network, 5};
  FakeNode* node_ = nullptr;
};

TEST_F(SessionHelloResponseTest, ResponseOfAnotherNodeIsRefused) {
  ExpectRefused(CloseReason::kWrongNode, [](Hello* hello) { hello->node_id = 6; });
}

TEST_F(SessionHelloResponseTest, ResponseOfAnotherClusterIsRefused) {
  ExpectRefused(CloseReason::kWrongCluster, [](Hello* hello) { hello->cluster_id = "else"; });
}

TEST_F(SessionHelloResponseTest, ResponseWithOwnIdIsRefused) {
  ExpectRefused(CloseReason::kOwnId, [](Hello* hello) { hello->node_id = 2; });
}

TEST_F(SessionHelloResponseTest, ResponseForAnotherNodeIsRefused) {
  ExpectRefused(CloseReason::kWrongNode, [](Hello* hello) { hello->to_node_id = 9; });
}

TEST_F(SessionHelloResponseTest, StreamStartsAfterValidResponse) {
  raw_.SendHello(raw_.MakeHello(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kFence) != nullptr; }));
  raw_.SendFence();
  raw_.SendStart();
  EXPECT_TRUE(cluster_.RunUntil([&] { return node_->Describe(5).state == PeerState::kUp; }));
}

TEST_F(SessionHelloResponseTest, RefusalByPeerIsReported) {
  raw_.SendControl(FrameType::kGoaway, EncodeGoaway(CloseReason::kWrongCluster, "not ours"));
  ASSERT_TRUE(cluster_.RunUntil([&] { return !node_->raft.refusals.empty(); }));
  EXPECT_EQ(node_->raft.refusals[0], CloseReason::kWrongCluster);
  EXPECT_EQ(node_->Describe(5).reason, CloseReason::kWrongCluster);
}

TEST_F(SessionHelloResponseTest, MissingResponseTimesOutAndDialingIsRetried) {
  ASSERT_TRUE(cluster_.RunUntil(
      [&] { return node_->Describe(5).reason == CloseReason::kHelloTimeout; }, 2100));
  // Node 2 connects again.
  EXPECT_TRUE(cluster_.RunUntil([&] { return raw_.up; }, 2100));
}

// A peer that needed several attempts for the TLS handshake has little CPU time for its HELLO, too.
TEST_F(SessionHelloResponseTest, PeerWithLongHandshakeHasMoreTimeForItsHello) {
  cluster_.network.SetEarlierAttempts(FakeAddress(2), FakeAddress(5), 2000 * kMs);
  raw_.Close();
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.network.connections() == 2; }, 5000));
  cluster_.RunFor(9000);
  EXPECT_STREQ(CloseReasonName(raw_.closed), "none");
  raw_.SendHello(raw_.MakeHello(2));
  EXPECT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kFence) != nullptr; }));
  EXPECT_EQ(cluster_.network.connections(), 2u);
}

// Both HELLO frames were exchanged, but the peer does not send FENCE.
TEST_F(SessionHelloResponseTest, MissingFenceAfterHelloTimesOut) {
  raw_.SendHello(raw_.MakeHello(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kFence) != nullptr; }));
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, 5200));
  EXPECT_STREQ(CloseReasonName(raw_.closed), "hello_timeout");
}

}  // namespace
}  // namespace hawser
