// Tests which data calls can transfer, who may call an endpoint, and the order of responses to
// appends.

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/log.h"
#include "tests/transport/calls/call_nodes.h"

namespace hawser {
namespace {

using CallCarryTest = PeerCallTest;

// Provides one segment with `hold`.
class OneSegment : public ContentReader {
 public:
  explicit OneSegment(Hold hold) : segment_{"content", hold, 0} {}
  void Read(Done done) override { std::move(done)(std::exchange(segment_, {})); }

 private:
  ContentSegment segment_;
};

class Discarder : public ContentWriter {
 public:
  void Write(absl::string_view, Lease, Done done) override { Finish(std::move(done)); }
  void Finish(Done done) override { std::move(done)(absl::OkStatus()); }
};

TEST_F(CallCarryTest, CallsReturnResponsesOfAllSizesAndLanes) {
  Open();
  const std::string large(3000000, 'x');
  const Outcome* const small = Call("echo", "hello");
  const Outcome* const empty = Call("echo", "");
  const Outcome* const fragmented = Call("echo", large);
  const Outcome* const bulk = Call("echo", large, 0, Lane::kBulk);
  const Outcome* const urgent = Call("echo", "now", 0, Lane::kUrgent);
  const Outcome* const unknown = Call("nobody", "hello");
  cluster_.RunFor(1000);
  EXPECT_EQ(small->response, "hello");
  EXPECT_EQ(empty->status, CallStatus::kOk);
  EXPECT_EQ(empty->response, "");
  EXPECT_EQ(fragmented->response, large);
  EXPECT_EQ(bulk->response, large);
  EXPECT_EQ(urgent->response, "now");
  EXPECT_EQ(unknown->status, CallStatus::kUnknownEndpoint);
  for (const auto& outcome : outcomes_) EXPECT_EQ(outcome->times, 1);
  const PeerStatus status = a_->Describe(2);
  EXPECT_EQ(status.calls_done[static_cast<int>(CallStatus::kOk)], 5u);
  EXPECT_EQ(status.calls_done[static_cast<int>(CallStatus::kUnknownEndpoint)], 1u);
  EXPECT_EQ(status.calls_waiting, 0u);
  EXPECT_EQ(b_->Describe(1).calls_received, 6u);
  EXPECT_EQ(b_->Describe(1).calls_served, 0u);
}

TEST_F(CallCarryTest, ErrorsOfHandlersAreReported) {
  Make();
  AddEndpoint(b_, "request", [](const Caller&, absl::string_view, Lease, CallResponder responder) {
    std::move(responder).Fail(CallStatus::kRequestError, "not like this");
  });
  AddEndpoint(b_, "impostor", [](const Caller&, absl::string_view, Lease, CallResponder responder) {
    std::move(responder).Fail(CallStatus::kUnavailable, std::string(1000, 'x'));
  });
  AddEndpoint(b_, "drops", [](const Caller&, absl::string_view, Lease, CallResponder) {});
  AddEndpoint(b_, "message", [](const Caller&, absl::string_view, Lease, CallResponder responder) {
    std::move(responder).Reply(TestMessage(MessageType::kAppResp));
  });
  Connect();
  const Outcome* const request = Call("request", "");
  const Outcome* const impostor = Call("impostor", "");
  const Outcome* const drops = Call("drops", "");
  const Outcome* const message = Call("message", "");
  cluster_.RunFor(10);
  EXPECT_EQ(request->status, CallStatus::kRequestError);
  EXPECT_EQ(request->text, "not like this");
  EXPECT_EQ(impostor->status, CallStatus::kServerError);
  EXPECT_EQ(impostor->text.size(), 256u);
  EXPECT_EQ(drops->status, CallStatus::kServerError);
  EXPECT_EQ(message->status, CallStatus::kServerError);
}

TEST_F(CallCarryTest, OnlyListedNodesMayCallAnEndpoint) {
  Make();
  EndpointOptions options;
  options.callers = {3};
  int runs = 0;
  AddEndpoint(
      b_, "private", [&runs](const Caller&, absl::string_view, Lease, CallResponder) { ++runs; },
      options);
  options.callers = {1, 3};
  AddEndpoint(
      b_, "ours",
      [](const Caller& caller, absl::string_view, Lease, CallResponder responder) {
        EXPECT_EQ(caller.node, 1u);
        EXPECT_FALSE(caller.provisional);
        std::move(responder).Reply("in");
      },
      options);
  Connect();
  const Outcome* const refused = Call("private", "");
  const Outcome* const let_in = Call("ours", "");
  cluster_.RunFor(10);
  EXPECT_EQ(refused->status, CallStatus::kPermissionDenied);
  EXPECT_EQ(let_in->response, "in");
  EXPECT_EQ(runs, 0);
  for (const EndpointStatus& endpoint : b_->Describe().endpoints) {
    EXPECT_EQ(endpoint.refused, endpoint.name == "private" ? 1u : 0u);
  }
}

TEST_F(CallCarryTest, ProvisionalNodesMayOnlyCallEndpointsThatAllowIt) {
  a_ = cluster_.Add(1);
  b_ = cluster_.Add(2);
  b_->raft.unknown_peer = UnknownPeerVerdict::kProvisional;
  const EndpointHandler respond = [](const Caller&, absl::string_view, Lease,
                                     CallResponder responder) { std::move(responder).Reply("in"); };
  EndpointOptions options;
  AddEndpoint(b_, "members", respond, options);
  options.provisional = true;
  AddEndpoint(b_, "join", respond, options);
  a_->AddPeer(2);
  a_->Start();
  b_->Start();
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->Describe(2).state == PeerState::kUp; }));
  const Outcome* const members = Call("members", "");
  const Outcome* const join = Call("join", "");
  cluster_.RunFor(10);
  EXPECT_EQ(members->status, CallStatus::kPermissionDenied);
  EXPECT_EQ(join->status, CallStatus::kOk);
}

TEST_F(CallCarryTest, ResponsesToAppendsHaveTheOrderOfTheCalls) {
  Open();
  std::vector<const Outcome*> calls;
  for (uint64_t i = 0; i < 5; ++i) calls.push_back(CallAppend(i));
  const Outcome* const other_group = CallAppend(0, /*group=*/9);
  cluster_.RunFor(10);
  ASSERT_EQ(kept_.size(), 6u);
  EXPECT_EQ(b_->Describe(1).calls_served, 6u);
  EXPECT_EQ(b_->Describe(1).calls_received, 6u);
  EXPECT_EQ(b_->Describe(1).received, a_->Describe(2).ledger.accepted);
  EXPECT_EQ(a_->Describe(2).calls_waiting, 6u);
  for (const size_t at : {4, 2, 5, 1}) Respond(at, 100 + at);
  cluster_.RunFor(10);
  EXPECT_EQ(order_, std::vector<const Outcome*>{other_group});
  std::move(*kept_[0]).Fail(CallStatus::kRequestError, "a gap");
  kept_[0].reset();
  cluster_.RunFor(10);
  EXPECT_EQ(order_.size(), 4u);
  Respond(3, 103);
  cluster_.RunFor(10);
  ASSERT_EQ(order_.size(), 6u);
  for (size_t i = 0; i < 5; ++i) EXPECT_EQ(order_[1 + i], calls[i]);
  EXPECT_EQ(calls[0]->status, CallStatus::kRequestError);
  EXPECT_EQ(calls[0]->text, "a gap");
  for (size_t i = 1; i < 5; ++i) {
    EXPECT_EQ(calls[i]->type, MessageType::kAppResp);
    EXPECT_EQ(calls[i]->index, 100 + i);
  }
}

// After the first messages of a stream, an append and its response have the same size with
// CallAppend as with Send.
TEST_F(CallCarryTest, CallAppendSendsNoMoreBytesThanSend) {
  Open();
  b_->raft.on_call_append = [](NodeId, GroupId, const MessageView& message,
                               CallResponder responder) {
    std::move(responder).Reply(TestMessage(MessageType::kAppResp, message.index + 1));
  };
  b_->raft.on_message = [&](NodeId, GroupId group, const MessageView& message, Lease*) {
    if (group != 1) return;
    b_->Send(1, 1, TestMessage(MessageType::kAppResp, message.index + 1));
  };
  const auto bytes = [&] {
    uint64_t sum = 0;
    for (const MessageType type : {MessageType::kApp, MessageType::kAppResp}) {
      sum += a_->Describe(2).codec_sent[static_cast<int>(type)].bytes +
             b_->Describe(1).codec_sent[static_cast<int>(type)].bytes;
    }
    return sum;
  };
  const auto take = [&](bool call, uint64_t first) {
    for (uint64_t i = first; i < first + 3; ++i) {
      call ? void(CallAppend(i)) : void(a_->Send(2, 1, TestAppend(i).view()));
      cluster_.RunFor(10);
    }
    const uint64_t before = bytes();
    for (uint64_t i = first + 3; i < first + 50; ++i) {
      call ? void(CallAppend(i)) : void(a_->Send(2, 1, TestAppend(i).view()));
      cluster_.RunFor(10);
    }
    return bytes() - before;
  };
  const uint64_t sends = take(false, 1);
  EXPECT_EQ(take(true, 1), sends);
  EXPECT_EQ(order_.size(), 50u);
}

TEST_F(CallCarryTest, FirstRefusedCallAndFirstSlowCallAreLogged) {
  std::vector<std::string> log;
  Options second = FakeOptions(2);
  second.log_sink = [&log](const LogLine& line) { log.emplace_back(line.text); };
  Make(FakeOptions(1), second);
  const auto slow = [this](const Caller&, absl::string_view, Lease, CallResponder) {
    b_->Spend(3 * kMs);
  };
  AddEndpoint(b_, "slow", slow);
  EndpointOptions options;
  options.callers = {3};
  AddEndpoint(b_, "private", slow, options);
  Connect();
  for (const char* name : {"private", "slow", "private", "slow", "private", "slow"}) Call(name, "");
  cluster_.RunFor(20);
  EXPECT_EQ(log.size(), 2u);
  EXPECT_EQ(log.at(0), "endpoint private: node 1 must not call it (refused so far: 1)");
  EXPECT_TRUE(absl::StrContains(log.at(1), "for 3000 us (1 so far")) << log[1];
  b_->Stop();
}

TEST_F(CallCarryTest, ExecutorSkipsCallsWhoseDeadlineHasPassed) {
  Make();
  std::vector<absl::AnyInvocable<void() &&>> queue;
  EndpointOptions options;
  options.executor = [&](absl::AnyInvocable<void() &&> work) { queue.push_back(std::move(work)); };
  std::string handled;
  const auto handle = [&](const Caller&, absl::string_view request, Lease, CallResponder) {
    handled += std::string(request);
  };
  AddEndpoint(b_, "busy", handle, options);
  Connect();
  Call("busy", "a", /*deadline_ms=*/48);
  Call("busy", "b", /*deadline_ms=*/52);
  Call("busy", "c");
  cluster_.RunFor(50);
  for (auto& work : queue) std::move(work)();
  EXPECT_EQ(handled, "bc");
  EXPECT_EQ(b_->Describe().endpoints.at(0).expired, 1u);
}

TEST_F(CallCarryTest, ResponseUsesTheLaneOfItsCallAndOnlySmallCallsAreUrgent) {
  Open();
  cluster_.network.Stall(b_->address(), a_->address(), true);
  Call("echo", "b", 0, Lane::kBulk);
  Call("echo", "u", 0, Lane::kUrgent);
  Call("later", std::string(kUrgentMessageBytesMax, 'x'), 0, Lane::kUrgent);
  for (const Tally& queued : a_->Describe(2).queued) EXPECT_EQ(queued.messages, 1u);
  cluster_.RunFor(1);
  EXPECT_EQ(b_->Describe(1).queued[static_cast<int>(Lane::kBulk)].messages, 1u);
  EXPECT_EQ(b_->Describe(1).queued[static_cast<int>(Lane::kUrgent)].messages, 1u);
}

TEST_F(CallCarryTest, ResponseOfAHandlerLeavesInTheSameTurnAndIsTimedFromThere) {
  Open();
  Call("echo", "x");
  ASSERT_TRUE(cluster_.RunUntil([&] { return b_->Describe(1).calls_received == 1; }));
  EXPECT_EQ(b_->Describe(1).ledger.in_flight.messages, 1u);
  cluster_.RunFor(3);
  EXPECT_EQ(b_->Describe().peers.at(0).append_waiting_ms, 3);
}

TEST_F(CallCarryTest, HoldOfAResponseIsReleasedOnceWhenItWasSent) {
  Open();
  const Outcome* const call = Call("later", "");
  cluster_.RunFor(1);
  HoldCounter holds;
  const LogSink unexpected = [](const LogLine& line) { ADD_FAILURE() << line.text; };
  const LogScope scope(2, &unexpected);
  std::move(*kept_.at(0)).Reply("kept", holds.Next());
  EXPECT_EQ(holds.released(), 0);
  cluster_.RunFor(10);
  EXPECT_EQ(call->response, "kept");
  EXPECT_EQ(holds.released(), 1);
}

TEST_F(CallCarryTest, LeaseOfAResultKeepsTheResponse) {
  Open();
  std::vector<Lease> leases;
  std::vector<absl::string_view> responses;
  const auto keep = [&](CallResult result) {
    responses.push_back(result.message != nullptr ? result.message->context : result.response);
    leases.push_back(std::move(result.lease));
  };
  a_->Call(2, "echo", "bytes", 0, keep);
  a_->CallAppend(2, 0, TestAppend(1).view(), {}, 0, keep);
  cluster_.RunFor(10);
  MessageView response = TestMessage(MessageType::kAppResp);
  response.context = "context";
  std::move(*kept_.at(0)).Reply(response);
  cluster_.RunFor(10);
  EXPECT_EQ(cluster_.network.buffers_held(), 2u);
  EXPECT_EQ(responses, (std::vector<absl::string_view>{"bytes", "context"}));
}

TEST_F(CallCarryTest, ResponseOverTheOwnLimitBecomesAServerError) {
  Options second = FakeOptions(2);
  second.message_bytes_max = 64 * 1024;
  Open(FakeOptions(1), second);
  const Outcome* const call = Call("later", "");
  cluster_.RunFor(1);
  std::move(*kept_.at(0)).Reply(std::string(100000, 'x'));
  cluster_.RunFor(10);
  EXPECT_EQ(call->status, CallStatus::kServerError);
  EXPECT_EQ(call->text, "the response is larger than message_bytes_max");
}

TEST_F(CallCarryTest, ResponsesThatWereSentOrLostDoNotCountTowardsTheLimit) {
  Options second = FakeOptions(2);
  second.calls_max = 1;
  Open(FakeOptions(1), second);
  for (int i = 0; i < 6; ++i) {
    const Outcome* const call = Call("echo", "sent");
    cluster_.RunFor(10);
    EXPECT_EQ(call->response, "sent") << i;
    cluster_.network.Stall(b_->address(), a_->address(), true);
    Call("echo", "lost");
    cluster_.RunFor(1);
    cluster_.network.Cut(a_->address(), b_->address());
    cluster_.network.Stall(b_->address(), a_->address(), false);
    cluster_.RunFor(3000);
  }
}

TEST_F(CallCarryTest, SnapshotArrivesInItsGroupAndItsContentIsReleased) {
  Open();
  GroupId received = 0;
  b_->raft.on_snapshot = [&](NodeId, GroupId group, const MessageView&) {
    received = group;
    return std::make_unique<Discarder>();
  };
  HoldCounter holds;
  Outcome outcome;
  a_->node()->SendSnapshot(2, 9, TestSnapshot("").view(),
                           std::make_unique<OneSegment>(holds.Next()), kNever, Record(&outcome));
  ASSERT_TRUE(cluster_.RunUntil([&] { return outcome.times > 0; }));
  EXPECT_EQ(outcome.status, CallStatus::kOk);
  EXPECT_EQ(received, 9u);
  EXPECT_EQ(holds.released(), 1);
}

TEST_F(CallCarryTest, SnapshotIsNotSentIfItIsInvalidOrTheNodeHasStopped) {
  Open();
  Outcome invalid;
  Outcome stopped;
  a_->node()->SendSnapshot(2, 0, TestAppend(1).view(), nullptr, kNever, Record(&invalid));
  a_->Stop();
  a_->node()->SendSnapshot(2, 0, TestSnapshot("").view(), nullptr, kNever, Record(&stopped));
  EXPECT_EQ(invalid.status, CallStatus::kNotSent);
  EXPECT_EQ(stopped.status, CallStatus::kNotSent);
}

}  // namespace
}  // namespace hawser
