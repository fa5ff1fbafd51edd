// Tests that invalid calls and responses of a peer are rejected with the right reason.

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"
#include "transport/calls/call_message.h"

namespace hawser {
namespace {

constexpr uint32_t kCallsMax = 10;

// Node 2, and a peer that violates the protocol, node 1.
class CallBadInputTest : public ::testing::Test {
 protected:
  void SetUp() override {
    Options options = FakeOptions(2);
    options.calls_max = kCallsMax;
    node_ = cluster_.Add(options);
    cluster_.Drive(&raw_);
    const absl::Status added = node_->RegisterEndpoint(
        "later",
        [this](const Caller&, absl::string_view, Lease, CallResponder responder) {
          kept_.push_back(std::move(responder));
        },
        {});
    ASSERT_TRUE(added.ok());
    node_->AddPeer(1, {});
    node_->Start();
    ASSERT_TRUE(raw_.Open(&cluster_, node_));
    cluster_.RunFor(10);
  }

  void SendCoded(const std::string& body) {
    FrameHeader header;
    header.type = FrameType::kData;
    header.lane = Lane::kAppend;
    header.count = 1;
    raw_.SendFrame(header, body);
  }
  void Send(const MessageView& message) { SendCoded(raw_.Encode(Lane::kAppend, message)); }
  void SendNumbered(MessageView message, uint64_t number) {
    message.zero_fields = kCallBit;
    SendCoded(raw_.EncodeOfCall(Lane::kAppend, message, number));
  }
  void ExpectClosed(CloseReason reason) {
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, 1000))
        << "still up; expected " << CloseReasonName(reason);
    EXPECT_STREQ(CloseReasonName(raw_.closed), CloseReasonName(reason));
    raw_.incarnation += 1;
    ASSERT_TRUE(raw_.Open(&cluster_, node_));
    cluster_.RunFor(10);
  }

  // Makes the node connect, and refuses it.
  void RefuseNode() {
    raw_.Close();
    raw_.frames.clear();
    cluster_.RunFor(1);
    node_->UpdatePeer(1, {FakeAddress(1)});
    ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kHello) != nullptr; }));
    raw_.SendControl(FrameType::kGoaway, EncodeGoaway(CloseReason::kUnknownPeer, "not yet"));
    ASSERT_TRUE(cluster_.RunUntil([&] { return !node_->raft.refusals.empty(); }));
  }
  CallDone Record() {
    return [this](CallResult result) { ends_.push_back(result.status); };
  }

  std::vector<CallStatus> ends_;
  FakeCluster cluster_;
  RawPeer raw_{&cluster_.network, 1};
  FakeNode* node_ = nullptr;
  std::vector<CallResponder> kept_;
  EntryView entry_;
};

TEST_F(CallBadInputTest, InvalidCallsAreRejected) {
  const std::string long_name(kEndpointNameBytesMax + 1, 'x');
  const MessageView good = ViewOf(CallRequest{1, 0, "later", "x"}, &entry_);
  std::vector<MessageView> bad(4, good);
  bad[0].context = absl::string_view();
  bad[1].context = long_name;
  bad[2].commit = 0;
  bad[3].entries = absl::Span<const EntryView>();
  for (const MessageView& message : bad) {
    Send(message);
    ExpectClosed(CloseReason::kBadMessage);
  }
  Send(good);
  cluster_.RunFor(10);
  EXPECT_EQ(kept_.size(), 1u);
}

TEST_F(CallBadInputTest, InvalidResponsesAreRejected) {
  // The status kUnavailable is never sent. Only the node of the caller reports it.
  Send(ViewOf(CallResponse{1, false, CallStatus::kUnavailable, "x"}, &entry_));
  ExpectClosed(CloseReason::kBadMessage);
  // The response to a successful append must be a message.
  Send(ViewOf(CallResponse{1, true, CallStatus::kOk, "x"}, &entry_));
  ExpectClosed(CloseReason::kBadMessage);
  SendNumbered(TestMessage(MessageType::kHup), 1);
  ExpectClosed(CloseReason::kLocalOnlyType);
}

TEST_F(CallBadInputTest, ResponsesToUnknownCallsAreDropped) {
  Send(ViewOf(CallResponse{77, false, CallStatus::kOk, "x"}, &entry_));
  Send(ViewOf(CallResponse{77, true, CallStatus::kServerError, "x"}, &entry_));
  SendNumbered(TestMessage(MessageType::kAppResp), 78);
  cluster_.RunFor(10);
  EXPECT_EQ(node_->Describe(1).answers_late, 3u);
  EXPECT_EQ(node_->Describe(1).state, PeerState::kUp);
}

// The first response has the number of a call that does not exist, and the second one belongs to an
// append.
TEST_F(CallBadInputTest, OnlyTheMatchingResponseEndsACall) {
  raw_.acknowledge = false;
  int ends = 0;
  const CallId id = node_->Call(1, "any", std::string(1000, 'x'), 0, [&](CallResult result) {
    EXPECT_EQ(result.response, "right");
    ++ends;
  });
  Send(ViewOf(CallResponse{id + 1, false, CallStatus::kOk, "wrong"}, &entry_));
  Send(ViewOf(CallResponse{id, true, CallStatus::kServerError, "wrong"}, &entry_));
  cluster_.RunFor(10);
  EXPECT_EQ(ends, 0);
  Send(ViewOf(CallResponse{id, false, CallStatus::kOk, "right"}, &entry_));
  Send(ViewOf(CallResponse{id, false, CallStatus::kOk, "again"}, &entry_));
  cluster_.RunFor(10);
  EXPECT_EQ(ends, 1);
}

TEST_F(CallBadInputTest, ErrorTextOfPeerIsCleanedAndLimited) {
  raw_.acknowledge = false;
  std::string text;
  const CallId id =
      node_->Call(1, "any", "", 0, [&](CallResult result) { text = std::string(result.text); });
  const std::string sent = "\x1b[2J\n\xc2\x9b\xff" + std::string(300, 'x');
  Send(ViewOf(CallResponse{id, false, CallStatus::kServerError, sent}, &entry_));
  ASSERT_TRUE(cluster_.RunUntil([&] { return !text.empty(); }));
  EXPECT_EQ(text, "?[2J???" + std::string(249, 'x'));
}

TEST_F(CallBadInputTest, TooManyCallsCloseTheLink) {
  for (uint64_t i = 1; i <= uint64_t{4} * kCallsMax; ++i) {
    Send(ViewOf(CallRequest{i, 0, "later", "x"}, &entry_));
  }
  cluster_.RunFor(10);
  EXPECT_EQ(node_->Describe(1).calls_served, uint64_t{4} * kCallsMax);
  SendNumbered(TestAppend(1).view(), 1);
  ExpectClosed(CloseReason::kCallLimit);
  EXPECT_EQ(node_->Describe(1).calls_served, 0u);
}

TEST_F(CallBadInputTest, PeerWithoutCallFeatureCannotCallOrBeCalled) {
  raw_.Close();
  raw_.incarnation += 1;
  raw_.Dial(2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
  Hello hello = raw_.MakeHello(2);
  hello.features &= ~kFeatureCalls;
  raw_.SendHello(hello);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kHello) != nullptr; }));
  raw_.SendFence();
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kStart) != nullptr; }));
  raw_.SendStart();
  cluster_.RunFor(10);
  CallResult seen;
  std::string text;
  node_->Call(1, "any", "", 0, [&](CallResult result) {
    text = std::string(result.text);
    seen.status = result.status;
  });
  cluster_.RunFor(10);
  EXPECT_EQ(seen.status, CallStatus::kNotSent);
  EXPECT_EQ(text, "the peer does not support calls");
  Send(ViewOf(CallRequest{1, 0, "later", "x"}, &entry_));
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.closed != CloseReason::kNone; }, 1000));
  EXPECT_STREQ(CloseReasonName(raw_.closed), "bad_message");
}

TEST_F(CallBadInputTest, RepeatedResponseToAnAppendIsDropped) {
  node_->CallAppend(1, 0, TestAppend(1).view(), {}, 0, Record());
  cluster_.RunFor(1);
  for (int i = 0; i < 2; ++i) SendNumbered(TestMessage(MessageType::kAppResp), 1);
  cluster_.RunFor(1);
  EXPECT_EQ(ends_, std::vector<CallStatus>{CallStatus::kOk});
  EXPECT_EQ(node_->Describe(1).answers_late, 1u);
}

TEST_F(CallBadInputTest, PeerThatHasRefusedThisNodeCanBeCalledAfterItHasConnected) {
  ASSERT_NO_FATAL_FAILURE(RefuseNode());
  node_->Call(1, "any", "", 0, Record());
  ++raw_.incarnation;
  ASSERT_TRUE(raw_.Open(&cluster_, node_));
  const CallId id = node_->Call(1, "any", "", 0, Record());
  cluster_.RunFor(1);
  Send(ViewOf(CallResponse{id, false, CallStatus::kOk, ""}, &entry_));
  cluster_.RunFor(1);
  EXPECT_EQ(ends_, (std::vector<CallStatus>{CallStatus::kNotSent, CallStatus::kOk}));
}

// The peer has received the call, but has never started an epoch in which it could respond.
TEST_F(CallBadInputTest, CallThatWasSentBeforeARefusalMayHaveBeenExecuted) {
  ++raw_.incarnation;
  raw_.Dial(2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.up; }));
  raw_.SendHello(raw_.MakeHello(2));
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kHello) != nullptr; }));
  raw_.SendFence();
  node_->Call(1, "any", "", 0, Record());
  ASSERT_TRUE(cluster_.RunUntil([&] { return raw_.Find(FrameType::kData) != nullptr; }));
  ASSERT_NO_FATAL_FAILURE(RefuseNode());
  cluster_.RunFor(1);
  EXPECT_EQ(ends_, std::vector<CallStatus>{CallStatus::kUnavailable});
}

}  // namespace
}  // namespace hawser
