// Tests valid frames that arrive in an invalid order: fragments, epochs, HELLO frames and credit.

#include <gtest/gtest.h>

#include <string>

#include "base/little_endian.h"
#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

// Node 2, and a peer that violates the protocol, node 1.
class SessionBadOrderTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Options options = FakeOptions(2);
    options.message_bytes_max = 256 * 1024;
    options.receive_window_bytes = 64 * kGrpcCreditUnitBytes;
    node_ = cluster_.Add(options);
    node_->AddPeer(1, {});
    node_->Start();
    cluster_.Drive(&raw_);
  }

  void Open() {
    ASSERT_TRUE(raw_.Open(&cluster_, node_));
    cluster_.RunFor(10);
  }
  // Exchanges HELLO frames, but does not open the stream.
  void ExchangeHellos() {
    raw_.Dial(2);
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
    raw_.SendHello(raw_.MakeHello(2));
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kHello) != nullptr; }));
  }

  void SendFragment(uint16_t count, bool last, absl::string_view body, uint32_t total = 0,
                    Lane lane = Lane::kAppend) {
    FrameHeader header;
    header.type = FrameType::kFragment;
    header.lane = lane;
    header.count = count;
    header.first = count == 0;
    header.last = last;
    std::string bytes;
    if (header.first) {
      bytes.resize(4);
      StoreLittle<uint32_t>(total, &bytes[0]);
    }
    bytes.append(body.data(), body.size());
    raw_.SendFrame(header, bytes);
  }

  void ExpectClosed(CloseReason reason) {
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, 5000))
        << "still up; expected " << CloseReasonName(reason);
    EXPECT_STREQ(CloseReasonName(raw_.closed), CloseReasonName(reason)) << raw_.closed_text;
    EXPECT_EQ(node_->Describe(1).reason, reason);
    raw_.incarnation += 1;
    Open();
    raw_.SendMessage(TestMessage(MessageType::kVote, 4711));
    ASSERT_TRUE(cluster_.RunUntil([&] {
      return !node_->raft.messages.empty() && node_->raft.messages.back().index == 4711;
    }));
  }

  FakeCluster cluster_;
  RawPeer raw_{&cluster_.network, 1};
  FakeNode* node_ = nullptr;
};

TEST_F(SessionBadOrderTest, FragmentsAreJoined) {
  Open();
  const std::string message = raw_.Encode(Lane::kAppend, TestAppend(1, "abcdefgh").view());
  SendFragment(0, false, message.substr(0, 5), message.size());
  SendFragment(1, false, message.substr(5, 1));
  // A message of another lane arrives between the fragments.
  raw_.SendMessage(TestMessage(MessageType::kVote, 9));
  SendFragment(2, true, message.substr(6));
  ASSERT_TRUE(cluster_.RunUntil([&] { return node_->raft.messages.size() == 2; }));
  EXPECT_EQ(node_->raft.messages[0].index, 9u);
  EXPECT_EQ(node_->raft.messages[1].data[0], "abcdefgh");
}

TEST_F(SessionBadOrderTest, FragmentOfTooLargeMessageIsRejected) {
  Open();
  SendFragment(0, false, "x", 256 * 1024 + 1);
  ExpectClosed(CloseReason::kMessageTooLarge);
}

TEST_F(SessionBadOrderTest, FragmentOfLargestPossibleMessageIsRejected) {
  Open();
  SendFragment(0, false, "x", UINT32_MAX);
  ExpectClosed(CloseReason::kMessageTooLarge);
}

TEST_F(SessionBadOrderTest, MissingFragmentIsRejected) {
  Open();
  SendFragment(0, false, "abc", 100);
  SendFragment(2, false, "def");
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, LaterFragmentWithoutFirstOneIsRejected) {
  Open();
  SendFragment(1, false, "abc");
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, FirstFragmentInsideAMessageIsRejected) {
  Open();
  SendFragment(0, false, "abc", 100);
  SendFragment(0, false, "abc", 100);
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, DataBetweenFragmentsOfItsLaneIsRejected) {
  Open();
  SendFragment(0, false, "abc", 100);
  raw_.SendMessage(TestAppend(1).view());
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, FewerBytesThanAnnouncedAreRejected) {
  Open();
  SendFragment(0, false, "abc", 100);
  SendFragment(1, true, "def");
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, MoreBytesThanAnnouncedAreRejected) {
  Open();
  SendFragment(0, false, "abc", 4);
  SendFragment(1, true, "def");
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, LastByteOutsideOfLastFragmentIsRejected) {
  Open();
  SendFragment(0, false, "abc", 3);
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, UndecodableJoinedMessageIsRejected) {
  Open();
  SendFragment(0, false, "abc", 6);
  SendFragment(1, true, "def");
  ExpectClosed(CloseReason::kBadMessage);
}

TEST_F(SessionBadOrderTest, IncompleteMessageIsDroppedWithItsLink) {
  Open();
  SendFragment(0, false, "abc", 200000);
  cluster_.RunFor(10);
  raw_.Close();
  ASSERT_TRUE(cluster_.RunUntil([&] { return !node_->raft.downs.empty(); }));
  EXPECT_EQ(node_->raft.downs[0], CloseReason::kLinkError);
  EXPECT_TRUE(node_->raft.messages.empty());
  raw_.incarnation += 1;
  Open();
}

TEST_F(SessionBadOrderTest, FirstFrameMustBeHello) {
  raw_.Dial(2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
  raw_.SendControl(FrameType::kPing, "12345678");
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }));
  EXPECT_EQ(raw_.closed, CloseReason::kBadHello);
  EXPECT_EQ(node_->Describe().refused[static_cast<int>(CloseReason::kBadHello)], 1u);
}

TEST_F(SessionBadOrderTest, DataBeforeFenceIsRejected) {
  ExchangeHellos();
  raw_.SendMessage(TestAppend(1).view());
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }));
  EXPECT_STREQ(CloseReasonName(raw_.closed), "bad_epoch");
  EXPECT_EQ(node_->Describe().refused[static_cast<int>(CloseReason::kBadEpoch)], 1u);
}

TEST_F(SessionBadOrderTest, DataBeforeStartIsRejected) {
  ExchangeHellos();
  raw_.SendFence();
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kStart) != nullptr; }));
  raw_.SendMessage(TestAppend(1).view());
  ExpectClosed(CloseReason::kBadEpoch);
}

TEST_F(SessionBadOrderTest, StartBeforeFenceIsRejected) {
  ExchangeHellos();
  raw_.SendStart();
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }));
  EXPECT_STREQ(CloseReasonName(raw_.closed), "bad_epoch");
}

TEST_F(SessionBadOrderTest, StartForUnsentFenceIsRejected) {
  ExchangeHellos();
  raw_.SendFence();
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kStart) != nullptr; }));
  raw_.SendControl(FrameType::kStart, StartBody(1, 1000));
  ExpectClosed(CloseReason::kBadEpoch);
}

TEST_F(SessionBadOrderTest, SecondStartIsRejected) {
  Open();
  raw_.epoch = 2;
  raw_.SendStart();
  ExpectClosed(CloseReason::kBadEpoch);
}

TEST_F(SessionBadOrderTest, FenceOfUnknownEpochIsRejected) {
  ExchangeHellos();
  raw_.SendControl(FrameType::kFence, FenceBody(1000, 0, 1));
  ExpectClosed(CloseReason::kBadEpoch);
}

TEST_F(SessionBadOrderTest, FenceAfterLastSentFrameIsRejected) {
  Open();
  const uint32_t epoch = node_->Describe(1).send_epoch;
  raw_.SendControl(FrameType::kFence, FenceBody(epoch, 5, 2));
  ExpectClosed(CloseReason::kBadEpoch);
}

TEST_F(SessionBadOrderTest, RepeatedFenceIsIgnored) {
  Open();
  raw_.SendFence();
  cluster_.RunFor(50);
  EXPECT_EQ(node_->Describe(1).state, PeerState::kUp);
  EXPECT_EQ(node_->raft.unreachable, 0u);
}

// A new FENCE on a working link ends the epoch: the messages in flight are lost, and the next
// messages are sent in a new epoch.
TEST_F(SessionBadOrderTest, NewFenceOnWorkingLinkBeginsNewEpoch) {
  Open();
  raw_.acknowledge = false;
  ASSERT_EQ(node_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.received == 1; }));
  const uint32_t epoch = node_->Describe(1).send_epoch;
  raw_.SendControl(FrameType::kFence, FenceBody(epoch, 0, 2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return node_->Describe(1).send_epoch > epoch; }));
  EXPECT_EQ(node_->raft.lost, 1u);
  EXPECT_EQ(node_->raft.unreachable, 1u);
  EXPECT_EQ(node_->Describe(1).state, PeerState::kUp);
  ASSERT_EQ(node_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
  EXPECT_TRUE(cluster_.RunUntil([&] { return raw_.received == 2; }));
}

// Node 2 has no credit left to respond to the FENCE. It must not respond on the next link: the peer
// sends a new FENCE there and would not accept the epoch, so that its messages would be lost.
TEST_F(SessionBadOrderTest, PendingResponseToFenceIsNotSentOnNextLink) {
  raw_.first_grant = 64;
  Open();
  raw_.acknowledge = false;
  const uint32_t epoch = node_->Describe(1).send_epoch;
  for (uint32_t i = 0; i < raw_.first_grant; ++i) {
    ASSERT_EQ(node_->Send(1, 0, TestMessage(MessageType::kVote)), SendResult::kAccepted);
    cluster_.RunFor(1);
  }
  raw_.SendControl(FrameType::kFence, FenceBody(epoch, 0, 2));
  cluster_.RunFor(10);
  ASSERT_EQ(node_->Describe(1).state, PeerState::kSettling);
  ASSERT_EQ(node_->Describe(1).send_epoch, epoch);
  ExchangeHellos();
  raw_.SendControl(FrameType::kAck, "");
  cluster_.RunFor(10);
  ASSERT_NE(raw_.Find(FrameType::kFence), nullptr);
  EXPECT_EQ(raw_.Find(FrameType::kStart), nullptr);
  raw_.SendControl(FrameType::kFence, FenceBody(epoch, 0, 3));
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kStart) != nullptr; }));
  EXPECT_EQ(LoadLittle<uint32_t>(raw_.Find(FrameType::kStart)->body.data() + 4), 3u);
}

TEST_F(SessionBadOrderTest, SecondHelloIsRejected) {
  Open();
  raw_.SendHello(raw_.MakeHello(2));
  ExpectClosed(CloseReason::kBadHello);
}

TEST_F(SessionBadOrderTest, InvalidGoawayIsRejected) {
  Open();
  raw_.SendControl(FrameType::kGoaway, std::string(40, '\xff'));
  ExpectClosed(CloseReason::kBadFrame);
}

TEST_F(SessionBadOrderTest, GoawayWithUnknownReasonIsReportedAsLinkError) {
  for (int reason : {0, 1, kCloseReasonCount, 77}) {
    SCOPED_TRACE(reason);
    Open();
    node_->raft.downs.clear();
    raw_.SendControl(FrameType::kGoaway, EncodeGoaway(static_cast<CloseReason>(reason), "bye"));
    ASSERT_TRUE(cluster_.RunUntil([&] { return !node_->raft.downs.empty(); }));
    EXPECT_STREQ(CloseReasonName(node_->raft.downs[0]), "link_error");
    raw_.incarnation += 1;
  }
}

TEST_F(SessionBadOrderTest, UnexpectedPongIsIgnored) {
  Open();
  raw_.SendControl(FrameType::kPong, "notasked");
  cluster_.RunFor(20);
  EXPECT_EQ(raw_.closed, CloseReason::kNone);
}

TEST_F(SessionBadOrderTest, UnknownControlFrameIsIgnored) {
  Open();
  raw_.SendControl(FrameType::kControl, "\x82\x3f\x02hi");
  cluster_.RunFor(20);
  EXPECT_EQ(raw_.closed, CloseReason::kNone);
}

TEST_F(SessionBadOrderTest, PongRepeatsBodyOfPing) {
  Open();
  raw_.SendControl(FrameType::kPing, "12345678");
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kPong) != nullptr; }));
  EXPECT_EQ(raw_.Find(FrameType::kPong)->body, "12345678");
}

TEST_F(SessionBadOrderTest, PartOfDictionaryWithoutFirstOneIsRejected) {
  Options options = FakeOptions(2);
  options.compression = Compression::kOn;
  node_->Stop();
  node_ = cluster_.Add(options);
  node_->AddPeer(1, {});
  node_->Start();
  raw_.features |= kFeatureCompression;
  Open();
  raw_.SendControl(FrameType::kControl, EncodeDictionary({1, 10, /*offset=*/5, "12345"}));
  ExpectClosed(CloseReason::kBadMessage);
}

}  // namespace
}  // namespace hawser
