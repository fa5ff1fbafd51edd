// Tests that each call ends once, whatever happens to the link, the response or the peer.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/transport/calls/call_nodes.h"

namespace hawser {
namespace {

class CallEndTest : public PeerCallTest {
 protected:
  // Connects two nodes. Node 1 sends over gRPC, and node 2 over RDMA.
  void OpenWithTwoLinks() {
    FakeNodeParts parts;
    parts.rdma_ports = 1;
    Open(FakeOptions(1), FakeOptions(2), parts);
    ASSERT_TRUE(a_->PinLink(2, LinkKind::kGrpc).ok());
    ASSERT_TRUE(cluster_.RunUntil([&] {
      return a_->Describe(2).link == LinkKind::kGrpc && b_->Describe(1).link == LinkKind::kRdma;
    }));
    cluster_.RunFor(100);
  }
};

TEST_F(CallEndTest, CallEndsAtItsDeadlineAndLateResponseIsDropped) {
  Open();
  const Outcome* const late = Call("later", "", /*deadline_ms=*/50);
  const Outcome* const late_append = CallAppend(1, 0, /*deadline_ms=*/50);
  const Outcome* const patient = CallAppend(2);
  cluster_.RunFor(49);
  EXPECT_EQ(late->times, 0);
  cluster_.RunFor(2);
  EXPECT_EQ(late->status, CallStatus::kDeadlineExceeded);
  EXPECT_EQ(late_append->status, CallStatus::kDeadlineExceeded);
  ASSERT_EQ(kept_.size(), 3u);
  std::move(*kept_[0]).Reply("too late");
  kept_[0].reset();
  Respond(1, 1);
  Respond(2, 2);
  cluster_.RunFor(10);
  EXPECT_EQ(late->times, 1);
  EXPECT_EQ(late_append->times, 1);
  EXPECT_EQ(patient->index, 2u);
  EXPECT_EQ(a_->Describe(2).answers_late, 2u);
}

TEST_F(CallEndTest, CancelledCallEndsOnce) {
  Open();
  const Outcome* const sent = Call("later", "");
  const CallId sent_id = call_;
  cluster_.RunFor(10);
  a_->Cancel(sent_id);
  a_->Cancel(sent_id);
  const Outcome* const unsent = Call("later", "");
  a_->Cancel(call_);
  a_->Cancel(12345);
  cluster_.RunFor(10);
  EXPECT_EQ(sent->status, CallStatus::kCancelled);
  EXPECT_EQ(unsent->status, CallStatus::kCancelled);
  // The second call was cancelled before it was sent, so it is not sent.
  EXPECT_EQ(kept_.size(), 1u);
  kept_.clear();
  cluster_.RunFor(10);
  EXPECT_EQ(sent->times, 1);
  EXPECT_EQ(unsent->times, 1);
}

TEST_F(CallEndTest, LossOfLinkEndsCallsAndDropsTheirResponses) {
  Open();
  const Outcome* const call = Call("later", "");
  const Outcome* const append = CallAppend(1);
  cluster_.RunFor(10);
  ASSERT_EQ(kept_.size(), 2u);
  CutAndReconnect();
  EXPECT_EQ(call->status, CallStatus::kUnavailable);
  EXPECT_EQ(append->status, CallStatus::kUnavailable);
  EXPECT_EQ(b_->Describe(1).calls_served, 0u);
  const Outcome* const next = CallAppend(2);
  cluster_.RunFor(10);
  ASSERT_EQ(kept_.size(), 3u);
  // These responders belong to calls that have ended with the previous link.
  std::move(*kept_[0]).Reply("old");
  kept_[0].reset();
  Respond(1, 1);
  cluster_.RunFor(10);
  EXPECT_EQ(next->times, 0);
  Respond(2, 2);
  cluster_.RunFor(10);
  EXPECT_EQ(next->index, 2u);
  EXPECT_EQ(call->times, 1);
  EXPECT_EQ(append->times, 1);
  // Raft gets a loss report for the append, but not for the other call.
  ASSERT_EQ(a_->raft.reports.size(), 1u);
}

TEST_F(CallEndTest, HoldOfDroppedResponseCanRespondToAnotherCall) {
  Open();
  for (int i = 0; i < 4; ++i) Call("later", "");
  cluster_.RunFor(10);
  ASSERT_EQ(kept_.size(), 4u);
  const auto reply_and_drop_next = [this](size_t i) {
    using Kept = decltype(kept_)::value_type;
    const Hold hold = {[](void* next) { static_cast<Kept*>(next)->reset(); }, &kept_[i + 1]};
    std::move(*kept_[i]).Reply("old", hold);
    cluster_.RunFor(10);
    EXPECT_FALSE(kept_[i + 1]);
  };
  CutAndReconnect();
  reply_and_drop_next(0);
  b_->RemovePeer(1);
  cluster_.RunFor(10);
  reply_and_drop_next(2);
}

TEST_F(CallEndTest, ResponseInFlightIsLostWithTheLink) {
  Open();
  const Outcome* const append = CallAppend(1);
  cluster_.RunFor(10);
  cluster_.network.SetDelay(b_->address(), a_->address(), 20 * int64_t{1000000});
  Respond(0, 1);
  cluster_.RunFor(5);
  cluster_.network.Cut(a_->address(), b_->address());
  ASSERT_TRUE(cluster_.RunUntil([&] { return append->times > 0; }));
  EXPECT_EQ(append->status, CallStatus::kUnavailable);
  cluster_.RunFor(5000);
  EXPECT_EQ(append->times, 1);
}

// The new process of node 1 uses the same numbers for its calls as the previous one.
TEST_F(CallEndTest, QueuedResponsesAreNotSentToNewProcess) {
  constexpr int kCalls = 6;
  Open();
  for (int i = 0; i < kCalls; ++i) Call("later", "");
  CallAppend(1);
  cluster_.RunFor(10);
  ASSERT_EQ(kept_.size(), kCalls + 1u);
  cluster_.network.Stall(b_->address(), a_->address(), true);
  // The responses are too large to be sent at once.
  for (int i = 0; i < kCalls; ++i) std::move(*kept_[i]).Reply(std::string(600000, 'o'));
  Respond(kCalls, 77);
  cluster_.RunFor(1);
  EXPECT_EQ(b_->Describe(1).ledger.queued.messages, kCalls + 1u);
  a_->Kill();
  cluster_.network.Stall(b_->address(), a_->address(), false);
  a_ = cluster_.Add(FakeOptions(1));
  a_->AddPeer(2);
  a_->Start();
  std::vector<const Outcome*> calls;
  for (int i = 0; i < kCalls; ++i) calls.push_back(Call("later", ""));
  calls.push_back(CallAppend(1));
  ASSERT_TRUE(cluster_.RunUntil([&] { return kept_.size() == 2 * kCalls + 2u; }));
  cluster_.RunFor(500);
  for (const Outcome* call : calls) EXPECT_EQ(call->times, 0);
  EXPECT_EQ(b_->Describe(1).ledger.lost_total().messages, kCalls + 1u);
  for (int i = kCalls + 1; i < 2 * kCalls + 1; ++i) std::move(*kept_[i]).Reply("new");
  Respond(2 * kCalls + 1, 78);
  cluster_.RunFor(50);
  for (int i = 0; i < kCalls; ++i) EXPECT_TRUE(calls[i]->response == "new");
  EXPECT_EQ(calls.back()->index, 78u);
}

// Node 2 continues to send a response after the link of the call has failed, because the response
// uses another link. The response ends when this link is closed.
TEST_F(CallEndTest, PartlySentResponseIsNotUsedForPeerThatWasAddedAgain) {
  ASSERT_NO_FATAL_FAILURE(OpenWithTwoLinks());
  CallAppend(1);
  cluster_.RunFor(10);
  ASSERT_EQ(kept_.size(), 1u);
  cluster_.network.SetDelay(b_->address() + "/rdma", a_->address() + "/rdma",
                            20 * int64_t{1000000});
  const std::string large(1000000, 'o');
  MessageView old = TestMessage(MessageType::kAppResp, 77);
  old.context = large;
  std::move(*kept_[0]).Reply(old);
  kept_[0].reset();
  cluster_.RunFor(5);
  cluster_.network.Cut(a_->address(), b_->address());
  cluster_.RunFor(1);
  EXPECT_EQ(b_->Describe(1).ledger.queued.messages, 1u);
  a_->RemovePeer(2);
  a_->AddPeer(2);
  const Outcome* const append = CallAppend(1);
  ASSERT_TRUE(cluster_.RunUntil([&] { return kept_.size() == 2; }));
  cluster_.RunFor(500);
  EXPECT_EQ(append->times, 0) << append->index;
  Respond(1, 78);
  cluster_.RunFor(50);
  EXPECT_EQ(append->index, 78u);
}

// The calls were sent on another link, which still works. That of the responses is not carried
// over.
TEST_F(CallEndTest, ResponsesAreLostWithTheirLinkEvenIfCallsUsedAnother) {
  cluster_.network.set_has_cards(false);
  ASSERT_NO_FATAL_FAILURE(OpenWithTwoLinks());
  const Outcome* const call = Call("later", "");
  const Outcome* const append = CallAppend(1);
  cluster_.RunFor(10);
  const uint32_t epoch = a_->Describe(2).send_epoch;
  const std::string from = b_->address() + "/rdma";
  const std::string to = a_->address() + "/rdma";
  cluster_.network.SetDelay(from, to, 20 * int64_t{1000000});
  std::move(*kept_[0]).Reply("lost");
  kept_[0].reset();
  Respond(1, 1);
  cluster_.RunFor(5);
  cluster_.network.Cut(from, to);
  ASSERT_TRUE(cluster_.RunUntil([&] { return call->times > 0 && append->times > 0; }));
  EXPECT_EQ(call->status, CallStatus::kUnavailable);
  EXPECT_EQ(append->status, CallStatus::kUnavailable);
  EXPECT_EQ(a_->Describe(2).send_epoch, epoch);
  const Outcome* const next = Call("echo", "again");
  ASSERT_TRUE(cluster_.RunUntil([&] { return next->times > 0; }));
  EXPECT_EQ(next->response, "again");
}

// After a lost append, later appends of its group are not sent. This does not apply to other calls.
TEST_F(CallEndTest, CallsAreSentAfterALostAppend) {
  Open();
  cluster_.network.SetDelay(a_->address(), b_->address(), 20 * int64_t{1000000});
  ASSERT_EQ(a_->Send(2, 0, TestAppend(1).view()), SendResult::kAccepted);
  cluster_.RunFor(5);
  cluster_.network.Cut(a_->address(), b_->address());
  cluster_.network.SetDelay(a_->address(), b_->address(), 50000);
  cluster_.RunFor(1);
  const Outcome* const call = Call("echo", "after");
  const Outcome* const append = CallAppend(2);
  ASSERT_TRUE(cluster_.RunUntil([&] { return call->times > 0; }));
  EXPECT_EQ(call->response, "after");
  EXPECT_EQ(append->status, CallStatus::kNotSent);
  EXPECT_EQ(append->text, "behind_gap");
}

TEST_F(CallEndTest, CallsWaitForConnectionUntilTheirDeadline) {
  Open();
  cluster_.network.RefuseDials(b_->address(), true);
  cluster_.network.RefuseDials(a_->address(), true);
  cluster_.network.Cut(a_->address(), b_->address());
  cluster_.RunFor(10);
  std::vector<const Outcome*> impatient;
  std::vector<const Outcome*> patient;
  for (const Lane lane : {Lane::kUrgent, Lane::kAppend, Lane::kBulk}) {
    impatient.push_back(Call("echo", "", 1500, lane));
    // A newer call must not replace an older one, unlike a heartbeat.
    patient.push_back(Call("echo", "1", 0, lane));
    patient.push_back(Call("echo", "2", 0, lane));
  }
  cluster_.RunFor(1400);
  for (const Outcome* call : impatient) EXPECT_EQ(call->times, 0);
  cluster_.RunFor(200);
  for (const Outcome* call : impatient) EXPECT_EQ(call->status, CallStatus::kDeadlineExceeded);
  cluster_.network.RefuseDials(b_->address(), false);
  cluster_.RunFor(2000);
  for (size_t i = 0; i < patient.size(); ++i) {
    EXPECT_EQ(patient[i]->response, i % 2 == 0 ? "1" : "2");
  }
}

TEST_F(CallEndTest, CallsOverLimitOfPeerAreNotSent) {
  Options second = FakeOptions(2);
  second.calls_max = 10;
  Open(FakeOptions(1), second);
  for (int i = 0; i < 10; ++i) Call("later", "");
  const Outcome* const one_more = Call("later", "");
  cluster_.RunFor(10);
  EXPECT_EQ(one_more->status, CallStatus::kNotSent);
  EXPECT_EQ(kept_.size(), 10u);
  ExpectCallsAfterResponses();
}

// The peer may still execute calls that have timed out, so they count towards the limit.
TEST_F(CallEndTest, TimedOutCallsCountTowardsTheLimit) {
  Options first = FakeOptions(1);
  first.calls_max = 5;
  Open(first);
  for (int i = 0; i < 5; ++i) Call("later", "", /*deadline_ms=*/10);
  cluster_.RunFor(20);
  const Outcome* const more = Call("later", "");
  cluster_.RunFor(1);
  EXPECT_EQ(more->status, CallStatus::kNotSent);
  ExpectCallsAfterResponses();
}

TEST_F(CallEndTest, TooLargeResponseIsReportedAsServerError) {
  Options first = FakeOptions(1);
  first.message_bytes_max = 64 * 1024;
  Make(first);
  AddEndpoint(b_, "large", [](const Caller&, absl::string_view, Lease, CallResponder responder) {
    std::move(responder).Reply(std::string(100000, 'x'));
  });
  Connect();
  const Outcome* const large = Call("large", "");
  cluster_.RunFor(10);
  EXPECT_EQ(large->status, CallStatus::kServerError);
  EXPECT_EQ(large->text, "the response is larger than the caller accepts");
}

TEST_F(CallEndTest, RemovePeerAndStopEndAllCalls) {
  Open();
  HoldCounter holds;
  Outcome held;
  const TestAppend append(1);
  a_->CallAppend(2, 0, append.view(), holds.Next(), 0, Record(&held));
  const Outcome* const sent = Call("later", "");
  cluster_.RunFor(10);
  EXPECT_EQ(holds.released(), 1);
  a_->RemovePeer(2);
  cluster_.RunFor(1);
  EXPECT_EQ(sent->status, CallStatus::kUnavailable);
  EXPECT_EQ(held.status, CallStatus::kUnavailable);
  // A call of node 2 ends when node 2 stops.
  Outcome back;
  b_->Call(1, "echo", "", 0, Record(&back));
  b_->Stop();
  EXPECT_EQ(back.times, 1);
  // Destroys responders whose node has stopped.
  kept_.clear();
}

TEST_F(CallEndTest, DrainingWaitsForResponsesInBothDirections) {
  Make();
  AddEndpoint(a_, "later",
              [this](const Caller&, absl::string_view, Lease, CallResponder responder) {
                Keep(std::move(responder));
              });
  Connect();
  const Outcome* const call = Call("later", "");
  Outcome back;
  b_->Call(1, "later", "", 0, Record(&back));
  cluster_.RunFor(10);
  a_->DrainPeer(2);
  cluster_.RunFor(100);
  EXPECT_EQ(a_->Describe(2).drain, DrainState::kDraining);
  for (Kept& kept : kept_) {
    std::move(*kept).Reply("done");
    kept.reset();
  }
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).drain == DrainState::kDrained; }));
  EXPECT_EQ(call->response, "done");
  EXPECT_EQ(back.response, "done");
}

TEST_F(CallEndTest, CallsCanBeMadeInsideCallDone) {
  Open();
  Outcome second;
  Outcome third;
  a_->Call(2, "echo", "1", 0, [&](CallResult) {
    a_->Call(2, "nobody", "2", 0, [&](CallResult result) {
      Record (&second)(std::move(result));
      a_->Call(7, "echo", "3", 0, Record(&third));
    });
  });
  cluster_.RunFor(10);
  EXPECT_EQ(second.status, CallStatus::kUnknownEndpoint);
  EXPECT_EQ(third.status, CallStatus::kNotSent);
  EXPECT_EQ(third.text, "unknown_peer");
}

TEST_F(CallEndTest, HoldOfResponseAfterStopCanRespondToAnotherCall) {
  Open();
  for (int i = 0; i < 2; ++i) Call("later", "");
  cluster_.RunFor(10);
  b_->Stop();
  const Hold hold = {[](void* next) { static_cast<Kept*>(next)->reset(); }, &kept_.at(1)};
  std::move(*kept_[0]).Reply("late", hold);
  EXPECT_FALSE(kept_[1]);
}

TEST_F(CallEndTest, CancelBehindOtherCommandsFindsItsCallAndKeepsItsOrder) {
  Open();
  a_->AddPeer(3, {});
  const Outcome* const handed_over = Call("later", "");
  a_->Cancel(call_);
  cluster_.RunFor(1);
  EXPECT_EQ(handed_over->status, CallStatus::kCancelled);
  outcomes_.push_back(std::make_unique<Outcome>());
  const CallId to_last_peer = a_->Call(3, "any", "", 0, Record(outcomes_.back().get()));
  a_->AddPeer(4, {});
  a_->Cancel(to_last_peer);
  a_->RemovePeer(3);
  cluster_.RunFor(1);
  EXPECT_EQ(outcomes_.back()->status, CallStatus::kCancelled);
}

}  // namespace
}  // namespace hawser
