// Tests what an event loop can expect of RdmaProvider: events, failures, spinning, and the use of
// send slots.

#include <gtest/gtest.h>

#include <cerrno>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "tests/support/test_messages.h"
#include "tests/transport/link/rdma/rdma_pair.h"
#include "transport/link/rdma/failure_text.h"

namespace hawser {
namespace {

constexpr int64_t kUs = 1000;

std::string Data(absl::string_view body = "x") { return TestFrame(FrameType::kData, body); }

// Lets `host` handle its events. Returns true if the provider has announced events.
bool PollAnnounces(RdmaHost* host) {
  if (host->poller->Wait(0) > 0) host->poller->Dispatch();
  host->turns = 0;
  host->provider->PollOnce(host->nic->NowNs());
  return host->turns > 0;
}

// Polls both hosts until `happened`. Returns true if `host` has announced events in the last poll.
bool IsAnnounced(RdmaPair* pair, RdmaHost* host, const std::function<bool()>& happened) {
  for (int i = 0; i < 100; ++i) {
    pair->fabric.RunFor(kUs);
    PollAnnounces(host == &pair->a ? &pair->b : &pair->a);
    const bool announced = PollAnnounces(host);
    if (happened()) return announced;
  }
  return false;
}

TEST(RdmaEventsTest, AcceptorIsToldBeforeEachKindOfEvent) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Dial());
  EXPECT_TRUE(IsAnnounced(&pair, &pair.a, [&] { return pair.a.user.up; }));
  EXPECT_TRUE(IsAnnounced(&pair, &pair.b, [&] { return pair.b.user.up; }));
  EXPECT_FALSE(PollAnnounces(&pair.b));
  pair.a.Send(Data());
  EXPECT_TRUE(IsAnnounced(&pair, &pair.b, [&] { return pair.b.user.frames_seen == 1; }));
  pair.a.nic->Kill();
  EXPECT_TRUE(IsAnnounced(&pair, &pair.b, [&] { return pair.b.user.down; }));
}

TEST(RdmaEventsTest, CardWithoutSolicitedNotificationsWakesItsHost) {
  FakeFabricOptions fabric;
  fabric.refuses_solicited = true;
  RdmaPair pair(fabric);
  pair.Open();
  ASSERT_TRUE(pair.Connect());
  for (uint64_t frames = 1; frames <= 3; ++frames) {
    pair.b.provider->PrepareSleep();
    pair.a.Send(Data());
    pair.fabric.RunFor(100 * kUs);
    ASSERT_GT(pair.b.poller->Wait(0), 0);
    pair.b.poller->Dispatch();
    ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.frames_seen == frames; }));
  }
  EXPECT_FALSE(pair.a.user.down || pair.b.user.down);
}

TEST(RdmaEventsTest, UnreachableAddressIsReportedWithStatus) {
  RdmaPair pair;
  pair.Open();
  ASSERT_TRUE(pair.Dial());
  pair.b.nic->Kill();
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.down; }));
  EXPECT_EQ(pair.a.user.down_text,
            "cannot connect: the peer's address is not found; its port may be down, or in another "
            "subnet (RDMA_CM_EVENT_ADDR_ERROR: Connection timed out)");
}

TEST(RdmaEventsTest, EachFailureHasItsOwnNameBehindACause) {
  std::set<std::string> names;
  const auto expect = [&names](const std::string& text, const char* prefix) {
    const size_t at = text.find(prefix);
    ASSERT_NE(at, std::string::npos) << text;
    EXPECT_GT(at, 20u) << text;
    EXPECT_TRUE(names.insert(text.substr(at)).second) << text;
  };
  for (const rdma_cm_event_type type :
       {RDMA_CM_EVENT_ADDR_ERROR, RDMA_CM_EVENT_ROUTE_ERROR, RDMA_CM_EVENT_CONNECT_ERROR,
        RDMA_CM_EVENT_UNREACHABLE, RDMA_CM_EVENT_REJECTED, RDMA_CM_EVENT_DISCONNECTED,
        RDMA_CM_EVENT_DEVICE_REMOVAL, RDMA_CM_EVENT_ADDR_CHANGE}) {
    expect(CmFailureText(type, 0, /*up=*/false), "(RDMA_CM_EVENT_");
  }
  EXPECT_EQ(CmFailureText(RDMA_CM_EVENT_TIMEWAIT_EXIT, 0, /*up=*/true), "");
  for (int status = IBV_WC_LOC_LEN_ERR; status <= IBV_WC_TM_RNDV_INCOMPLETE; ++status) {
    ibv_wc completion = {};
    completion.status = static_cast<ibv_wc_status>(status);
    expect(CompletionFailureText(completion), "(IBV_WC_");
  }
}

TEST(RdmaEventsTest, BothEndsKnowMtuWithoutLastMessageOfSetup) {
  FakeFabricOptions fabric;
  fabric.lose_last_message = true;
  RdmaPair pair(fabric);
  pair.Open();
  ASSERT_TRUE(pair.Dial());
  ASSERT_TRUE(pair.RunUntil([&] { return pair.a.user.up; }));
  pair.a.Send(Data());
  ASSERT_TRUE(pair.RunUntil([&] { return pair.b.user.up; }));
  EXPECT_EQ(pair.a.user.link->path().mtu, 4096u);
  EXPECT_EQ(pair.b.user.link->path().mtu, 4096u);
}

TEST(RdmaEventsTest, EitherEndGivesUpAfterConfiguredRetries) {
  for (const bool dialer : {true, false}) {
    RdmaPair pair;
    for (RdmaHost* host : {&pair.a, &pair.b}) {
      host->options.tuning.rdma_ack_timeout_exponent = 12;
      host->options.tuning.rdma_retries = 3;
    }
    pair.Open();
    ASSERT_TRUE(pair.Connect());
    pair.fabric.Cut("10.0.0.1", "10.0.0.2", true);
    RdmaHost& sender = dialer ? pair.a : pair.b;
    sender.Send(Data());
    // Four attempts take 4.096 us * 2^12 each, which is 67 ms.
    EXPECT_FALSE(pair.RunUntil([&] { return sender.user.down; }, 60));
    EXPECT_TRUE(pair.RunUntil([&] { return sender.user.down; }, 10));
  }
}

TEST(RdmaTicketsTest, RequestsHaveOwnIdsAndGivenEpoch) {
  RdmaPair pair;
  pair.Open();
  const auto first = pair.a.provider->Ask(pair.path(), 7);
  const auto second = pair.a.provider->Ask(pair.path(), 7);
  ASSERT_TRUE(first.ok() && second.ok());
  EXPECT_NE(first->request_id, second->request_id);
  EXPECT_EQ(first->epoch, 7u);
}

TEST(RdmaTicketsTest, RefusalOfInvalidSourceAddressHasText) {
  RdmaPair pair;
  pair.Open();
  pair.request.source_address = "somewhere";
  std::string text;
  EXPECT_EQ(pair.b.provider->Issue(pair.parties, pair.request, &pair.ticket, &text),
            CloseReason::kBadFrame);
  EXPECT_EQ(text, "cannot issue a ticket for this request");
}

// Host a sends to host b.
class RdmaPollingTest : public ::testing::Test {
 protected:
  void SetUp() override {
    pair_.Open();
    ASSERT_TRUE(pair_.Connect());
    link_ = pair_.a.user.link;
    ASSERT_TRUE(pair_.a.provider->host_memory()->Add(absl::MakeSpan(payload_)).ok());
  }

  // Returns a frame that is being built and contains `bytes`.
  FrameBuffer Build(const std::string& bytes) {
    const FrameBuffer frame = link_->Allocate(bytes.size());
    bytes.copy(frame.data, bytes.size());
    return frame;
  }
  // Sends a frame whose body is payload_, without a copy.
  void SendGathered() {
    GatherSegment segment = {payload_};
    ASSERT_TRUE(link_->MayGather(&segment));
    link_->SendGathered(Build(Data("")), kFrameHeaderBytes, {segment}, holds_.Next());
    link_->Flush();
  }
  // Sends `count` frames, each after the previous one has arrived.
  void SendSingly(int count) {
    for (int i = 0; i < count; ++i) {
      pair_.a.Send(Data());
      pair_.RunFor(5);
    }
  }
  // Sends more frames at once than there are send slots. Returns them.
  std::vector<std::string> Overfill() {
    std::vector<std::string> frames;
    for (int i = 0; i < 80; ++i) {
      frames.push_back(Data(absl::StrCat(i)));
      pair_.a.Send(frames.back());
    }
    return frames;
  }
  const FakeNicCounters& sender() const { return pair_.a.nic->counters(); }

  std::string payload_ = std::string(5000, 'p');
  HoldCounter holds_;
  RdmaPair pair_;
  Link* link_ = nullptr;
};

TEST_F(RdmaPollingTest, CountersOfProviderAgreeWithNic) {
  pair_.a.SendUnflushed(Data(payload_));
  SendSingly(95);
  const RdmaCounters& counters = pair_.a.provider->counters();
  EXPECT_EQ(counters.frames_sent, 96u);
  EXPECT_EQ(counters.send_doorbells, 95u);
  EXPECT_EQ(counters.inlined, 95u);
  EXPECT_EQ(counters.send_completions, 96u / 32);
  EXPECT_EQ(sender().send_completions, 96u / 32);
  EXPECT_EQ(pair_.b.provider->counters().frames_received, 96u);
}

TEST_F(RdmaPollingTest, WritableIsReportedOnceAfterRingWasFull) {
  SendSingly(3);
  EXPECT_EQ(pair_.a.user.writables, 0);
  while (link_->writable()) pair_.a.Send(Data());
  pair_.RunFor(5000);
  EXPECT_EQ(pair_.a.user.writables, 1);
  while (link_->writable()) SendGathered();
  pair_.RunFor(5000);
  EXPECT_EQ(pair_.a.user.writables, 2);
}

TEST_F(RdmaPollingTest, FrameThatWasBegunEarlierDoesNotOvertakeBacklog) {
  const std::string late = Data("late");
  const FrameBuffer frame = Build(late);
  std::vector<std::string> sent = Overfill();
  link_->Send(frame, late.size());
  link_->Flush();
  sent.push_back(late);
  pair_.RunFor(1000);
  EXPECT_EQ(pair_.b.user.frames, sent);
}

TEST_F(RdmaPollingTest, FrameThatIsBeingBuiltIsNotOverwrittenByBacklog) {
  const std::string late = Data("late");
  const FrameBuffer frame = Build(late);
  std::vector<std::string> sent = Overfill();
  pair_.RunFor(1000);
  link_->Send(frame, late.size());
  link_->Flush();
  sent.push_back(late);
  pair_.RunFor(1000);
  EXPECT_EQ(pair_.b.user.frames, sent);
}

TEST_F(RdmaPollingTest, GatheredFrameDoesNotAffectLaterFrames) {
  SendGathered();
  pair_.RunFor(10);
  EXPECT_EQ(holds_.released(), 1);
  EXPECT_FALSE(static_cast<RdmaLink*>(link_)->has_payloads());
  SendSingly(128);
  std::vector<std::string> sent(129, Data());
  sent[0] = Data(payload_);
  EXPECT_TRUE(pair_.b.user.frames == sent);
  EXPECT_EQ(holds_.released(), 1);
  EXPECT_EQ(sender().send_completions, 1 + 128u / 32);
}

TEST_F(RdmaPollingTest, ClosedLinkLingersUntilGatheredFrameIsSent) {
  SendGathered();
  link_->Close();
  EXPECT_TRUE(pair_.a.provider->Lingers());
  pair_.RunFor(1000);
  EXPECT_EQ(pair_.b.user.frames_seen, 1u);
  EXPECT_EQ(holds_.released(), 1);
}

TEST_F(RdmaPollingTest, ClosedLinkLingersUntilGoawayIsSent) {
  pair_.a.Send(TestFrame(FrameType::kGoaway, ""));
  link_->Close();
  EXPECT_TRUE(pair_.a.provider->Lingers());
  pair_.RunFor(1000);
  EXPECT_EQ(pair_.b.user.frames_seen, 1u);
  EXPECT_FALSE(pair_.a.provider->Lingers());
}

TEST_F(RdmaPollingTest, NotificationIsRequestedOnlyIfMoreEventsMatter) {
  for (int i = 0; i < 3; ++i) pair_.a.provider->PrepareSleep();
  EXPECT_EQ(sender().notify_requests, 1u);
  while (link_->writable()) pair_.a.Send(Data());
  for (int i = 0; i < 3; ++i) pair_.a.provider->PrepareSleep();
  EXPECT_EQ(sender().notify_requests, 2u);
  pair_.fabric.RunFor(kMs);
  EXPECT_EQ(sender().notifications, 1u) << "completed sends wake a blocked sender";
}

TEST_F(RdmaPollingTest, ChannelIsEmptyAfterOneEventAlthoughItHadTwoNotifications) {
  pair_.a.provider->PrepareSleep();
  pair_.b.Send(Data());
  pair_.fabric.RunFor(kMs);
  while (link_->writable()) pair_.a.Send(Data());
  pair_.a.provider->PrepareSleep();
  pair_.fabric.RunFor(kMs);
  ASSERT_EQ(sender().notifications, 2u);
  ASSERT_EQ(pair_.a.poller->Wait(0), 1);
  pair_.a.poller->Dispatch();
  EXPECT_EQ(pair_.a.poller->Wait(0), 0);
}

TEST_F(RdmaPollingTest, SlowHandlerEndsThePollAndLaterPollsContinueInOrder) {
  const std::vector<std::string> sent = Overfill();
  pair_.fabric.RunFor(kMs);
  pair_.b.user.on_frame = [this](absl::string_view) { pair_.fabric.RunFor(3 * kMs); };
  EXPECT_EQ(pair_.b.provider->PollOnce(pair_.fabric.now_ns()), 2);
  EXPECT_EQ(pair_.b.provider->PrepareSleep(), 2) << "the loop must not sleep";
  pair_.b.user.on_frame = [this](absl::string_view) { pair_.fabric.RunFor(5 * kMs); };
  for (int i = 0; i < 40; ++i) ASSERT_EQ(pair_.b.provider->PollOnce(pair_.fabric.now_ns()), 1) << i;
  pair_.b.user.on_frame = nullptr;
  EXPECT_TRUE(pair_.RunUntil([&] { return pair_.b.user.frames_seen == sent.size(); }));
  EXPECT_EQ(pair_.b.user.frames, sent);
}

TEST_F(RdmaPollingTest, LinkWithFetchedCompletionsLeavesNothingBehind) {
  SendSingly(1);
  Overfill();
  pair_.fabric.RunFor(kMs);
  pair_.b.user.on_frame = [this](absl::string_view) { pair_.fabric.RunFor(10 * kMs); };
  EXPECT_EQ(pair_.b.provider->PollOnce(pair_.fabric.now_ns()), 1);
  EXPECT_TRUE(pair_.NothingLeft());
}

TEST_F(RdmaPollingTest, LinkFailsIfNotificationCannotBeRequested) {
  pair_.a.nic->FailCall(1);
  EXPECT_EQ(pair_.a.provider->PrepareSleep(), 1);
  EXPECT_EQ(pair_.a.user.down_text, "cannot request notifications of completions");
  EXPECT_FALSE(link_->writable());
}

TEST_F(RdmaPollingTest, LinkFailsIfSlotsCannotBeReposted) {
  for (uint32_t i = 0; i < RdmaLink::kRepostChain; ++i) pair_.a.Send(Data());
  pair_.fabric.RunFor(kMs);
  // The first call polls the completion queue.
  pair_.b.nic->FailCall(2);
  pair_.Poll();
  EXPECT_TRUE(absl::StartsWith(pair_.b.user.down_text, "cannot post a receive"));
}

TEST_F(RdmaPollingTest, EstablishedLinkFailsWhenPeerBecomesUnreachable) {
  pair_.a.nic->RaiseCm(RDMA_CM_EVENT_UNREACHABLE);
  pair_.RunFor(1000);
  EXPECT_EQ(pair_.a.user.down_text.find("the peer's address moved to another device (RDMA_CM_"),
            0u);
}

// Host b spins for at most 50 us. The parameter is true if it finds frames just before it sleeps.
class RdmaSpinTest : public ::testing::TestWithParam<bool> {
 protected:
  void SetUp() override {
    pair_.b.options.tuning.rdma_spin_us_max = 50;
    pair_.Open();
    ASSERT_TRUE(pair_.Connect());
  }
  // Lets `count` frames arrive at intervals of `gap_us`, with a vain poll before each.
  void Receive(int count, int64_t gap_us) {
    const auto poll = [this] {
      RdmaProvider& provider = *pair_.b.provider;
      return GetParam() ? provider.PrepareSleep() : provider.PollOnce(pair_.fabric.now_ns());
    };
    for (int i = 0; i < count; ++i) {
      pair_.fabric.RunFor((gap_us - 2) * kUs);
      poll();
      pair_.a.Poll(0);
      pair_.a.Send(Data());
      pair_.fabric.RunFor(2 * kUs);
      ASSERT_GT(poll(), 0);
    }
  }
  bool SpinsAfter(int64_t us) const {
    return pair_.b.provider->SpinUntilNs(/*has_spare_core=*/true) >
           pair_.fabric.now_ns() + us * kUs;
  }

  RdmaPair pair_;
};
INSTANTIATE_TEST_SUITE_P(BeforeSleep, RdmaSpinTest, ::testing::Bool());

TEST_P(RdmaSpinTest, LoopSpinsForTwiceTheAverageGapWithinLimit) {
  for (const int64_t gap_us : {10, 24}) {
    Receive(80, gap_us);
    EXPECT_TRUE(SpinsAfter(2 * gap_us - 1)) << gap_us;
    EXPECT_FALSE(SpinsAfter(2 * gap_us + 1)) << gap_us;
  }
  Receive(80, 26);
  EXPECT_FALSE(SpinsAfter(0));
}

TEST_P(RdmaSpinTest, LoopSpinsAfterSendingMessagesUntilTheNextFrame) {
  Receive(20, 1000);
  pair_.b.Send(TestFrame(FrameType::kPing, ""));
  EXPECT_FALSE(SpinsAfter(0)) << "an idle node stays idle";
  pair_.b.Send(Data());
  EXPECT_TRUE(SpinsAfter(49));
  EXPECT_FALSE(SpinsAfter(51));
  Receive(1, 10);
  EXPECT_FALSE(SpinsAfter(0));
}

TEST_P(RdmaSpinTest, SpinningResumesSoonAfterLongPause) {
  Receive(80, 10);
  Receive(1, 500000);
  EXPECT_FALSE(SpinsAfter(0));
  Receive(5, 10);
  EXPECT_TRUE(SpinsAfter(10));
}

TEST(RdmaLoadSpinTest, NodePollsUnderLoadOnlyWithTheOptionAndASpareCore) {
  for (const bool has_option : {false, true}) {
    RdmaPair pair;
    pair.b.options.tuning.rdma_spin_us_max = has_option ? 500 : Tuning().rdma_spin_us_max;
    pair.Open();
    ASSERT_TRUE(pair.Connect());
    for (int i = 0; i < 20; ++i) {
      pair.a.Send(Data());
      pair.fabric.RunFor(200 * kUs);
      pair.b.provider->PollOnce(pair.fabric.now_ns());
    }
    EXPECT_EQ(pair.b.provider->SpinUntilNs(/*has_spare_core=*/true) > pair.fabric.now_ns(),
              has_option);
    EXPECT_EQ(pair.b.provider->SpinUntilNs(/*has_spare_core=*/false), 0);
  }
}

TEST_F(RdmaPollingTest, SentPayloadWakesTheSenderForItsHold) {
  pair_.a.provider->PrepareSleep();
  SendGathered();
  EXPECT_TRUE(pair_.a.provider->NeedsPoll());
  pair_.a.provider->PrepareSleep();
  pair_.fabric.RunFor(100 * kUs);
  ASSERT_EQ(pair_.a.poller->Wait(0), 1);
  pair_.a.poller->Dispatch();
  EXPECT_EQ(holds_.released(), 1);
}

TEST_F(RdmaPollingTest, FrameThatArrivesWithAWakeUpWaitsForTheNextPoll) {
  pair_.b.provider->PrepareSleep();
  pair_.a.Send(Data());
  pair_.fabric.RunFor(100 * kUs);
  pair_.b.poller->Wake();
  pair_.b.poller->Wait(0);  // Unlike epoll, this poller then reports no descriptor.
  EXPECT_EQ(static_cast<RdmaLink*>(pair_.b.user.link)->OnReady(EPOLLIN), 0);
  EXPECT_EQ(pair_.b.provider->PrepareSleep(), 1);
}

}  // namespace
}  // namespace hawser
