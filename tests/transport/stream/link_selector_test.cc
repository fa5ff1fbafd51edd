// Tests the transitions of the link selection, one by one and in random order.

#include "transport/stream/link_selector.h"

#include <gtest/gtest.h>

#include <array>
#include <cstdio>
#include <random>

#include "base/clock.h"
#include "transport/stream/transitions.h"

namespace hawser {
namespace {

Tuning TestTuning() {
  Tuning tuning;
  tuning.rdma_retry_ms_min = 100;
  tuning.rdma_retry_ms_max = 1000;
  tuning.rdma_stable_ms = 10000;
  tuning.rdma_flaps_max = 3;
  tuning.rdma_flap_window_ms = 60000;
  tuning.rdma_quarantine_ms = 300000;
  return tuning;
}

class LinkSelectorTest : public ::testing::Test {
 protected:
  // Advances the time and selects a link. Resets facts that describe single events.
  void Step(int64_t ms = 1) {
    facts_.now_ns += ms * kMs;
    choice_ = Select(tuning_, choice_, facts_);
    facts_.rdma_not_made = false;
  }
  void Expect(SelectorState state, LinkReason reason, LinkKind link) const {
    EXPECT_STREQ(SelectorStateName(choice_.state), SelectorStateName(state));
    EXPECT_STREQ(LinkReasonText(choice_.reason), LinkReasonText(reason));
    EXPECT_EQ(choice_.link, link);
  }
  void Measure(int64_t grpc_us, int64_t rdma_us) {
    facts_.grpc = {8, grpc_us * 1000};
    facts_.rdma = {8, rdma_us * 1000};
  }
  // Connects gRPC, then RDMA with a shorter round trip.
  void GoOnRdma() {
    facts_.grpc_up = true;
    Step();
    facts_.rdma_up = true;
    Measure(100, 20);
    Step();
    facts_.rdma_in_use = true;
    Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
  }
  void LoseRdma() {
    facts_.rdma_up = facts_.rdma_in_use = false;
    Step();
  }

  Tuning tuning_ = TestTuning();
  LinkSelection choice_;
  LinkFacts facts_;
};

TEST_F(LinkSelectorTest, NoLinkIsSelectedWhileNoneIsUp) {
  Step();
  Expect(SelectorState::kConnecting, LinkReason::kNoLink, LinkKind::kNone);
}

TEST_F(LinkSelectorTest, GrpcIsUsedWithReasonIfRdmaIsImpossible) {
  facts_.grpc_up = true;
  for (const LinkReason obstacle :
       {LinkReason::kGrpcOnly, LinkReason::kNoRdmaHere, LinkReason::kNoRdmaThere}) {
    facts_.obstacle = obstacle;
    Step();
    Expect(SelectorState::kOnGrpc, obstacle, LinkKind::kGrpc);
    EXPECT_FALSE(choice_.make_rdma);
  }
}

TEST_F(LinkSelectorTest, RdmaIsDialedThenMeasuredThenSelected) {
  facts_.grpc_up = true;
  Step();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaDialing, LinkKind::kGrpc);
  EXPECT_TRUE(choice_.make_rdma);
  facts_.rdma_up = true;
  Step();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaMeasuring, LinkKind::kGrpc);
  EXPECT_TRUE(choice_.measure);
  EXPECT_FALSE(choice_.make_rdma);
  Measure(100, 20);
  facts_.rdma.samples = 7;
  Step();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaMeasuring, LinkKind::kGrpc);
  facts_.rdma.samples = 8;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, SlowerRdmaIsNotSelectedAndMeasuredAgainLater) {
  facts_.grpc_up = facts_.rdma_up = true;
  Measure(20, 100);
  Step();
  Expect(SelectorState::kBackingOff, LinkReason::kRdmaSlower, LinkKind::kGrpc);
  facts_.grpc = facts_.rdma = {};
  Step(tuning_.rdma_retry_ms_min);
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaMeasuring, LinkKind::kGrpc);
}

TEST_F(LinkSelectorTest, RoundTripsAreIgnoredWhileRdmaIsSelected) {
  GoOnRdma();
  Measure(20, 100);
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, SlowRdmaIsLeftForLongerEachTimeUnlessItHasWorkedForLong) {
  GoOnRdma();
  const auto leave_for = [this](int64_t ms) {
    facts_.rdma_slow = true;
    Step();
    facts_.rdma_slow = false;
    Step(ms - 1);
    Expect(SelectorState::kBackingOff, LinkReason::kRdmaSlower, LinkKind::kGrpc);
    EXPECT_EQ(choice_.again_ns, facts_.now_ns + kMs);
    Step();
    Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
  };
  for (const int64_t seconds : {10, 20, 40, 80, 160, 300, 300}) leave_for(1000 * seconds);
  Step(tuning_.rdma_flap_window_ms);
  leave_for(10000);
}

TEST_F(LinkSelectorTest, SlowRdmaStaysIfItIsPinnedOrTheOnlyLink) {
  GoOnRdma();
  facts_.rdma_slow = true;
  facts_.pinned = LinkKind::kRdma;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kPinned, LinkKind::kRdma);
  facts_.pinned = LinkKind::kNone;
  facts_.grpc_up = false;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kOnlyLink, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, FailedRdmaIsReplacedByGrpcAndRetriedLater) {
  GoOnRdma();
  LoseRdma();
  Expect(SelectorState::kBackingOff, LinkReason::kRdmaFailed, LinkKind::kGrpc);
  EXPECT_GE(choice_.again_ns, facts_.now_ns + tuning_.rdma_retry_ms_min * kMs / 2);
  EXPECT_LE(choice_.again_ns, facts_.now_ns + tuning_.rdma_retry_ms_min * kMs);
  facts_.now_ns = choice_.again_ns - kMs;
  Step();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaDialing, LinkKind::kGrpc);
}

TEST_F(LinkSelectorTest, RetryDelayDoublesUntilRdmaIsStable) {
  facts_.grpc_up = true;
  facts_.random = ~0u;
  int64_t delay_ns = tuning_.rdma_retry_ms_min * kMs;
  for (int i = 0; i < 6; ++i) {
    facts_.rdma_not_made = true;
    Step();
    EXPECT_EQ(choice_.delay_ns, delay_ns);
    delay_ns = std::min(tuning_.rdma_retry_ms_max * kMs, 2 * delay_ns);
    Step(tuning_.rdma_retry_ms_max);
    EXPECT_TRUE(choice_.make_rdma);
  }
  facts_.rdma_up = true;
  Measure(100, 20);
  Step();
  Step(tuning_.rdma_stable_ms);
  LoseRdma();
  EXPECT_EQ(choice_.delay_ns, tuning_.rdma_retry_ms_min * kMs);
}

TEST_F(LinkSelectorTest, RepeatedFailuresOfRdmaCauseQuarantine) {
  GoOnRdma();
  for (uint32_t i = 0; i < tuning_.rdma_flaps_max; ++i) {
    LoseRdma();
    if (i + 1 == tuning_.rdma_flaps_max) break;
    Step(tuning_.rdma_retry_ms_max);
    facts_.rdma_up = true;
    Step();
    Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
  }
  Expect(SelectorState::kQuarantined, LinkReason::kRdmaFlapping, LinkKind::kGrpc);
  // A link that the other node has made is not selected either.
  facts_.rdma_up = true;
  Step(tuning_.rdma_quarantine_ms - 2);
  Expect(SelectorState::kQuarantined, LinkReason::kRdmaFlapping, LinkKind::kGrpc);
  Step(3);
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, StreamsThatEndOnRdmaFirstCauseNoQuarantine) {
  for (int i = 0; i < 10; ++i) {
    GoOnRdma();
    LoseRdma();
    facts_.grpc_up = false;
    Step(tuning_.rdma_retry_ms_min);
  }
}

TEST_F(LinkSelectorTest, SuspectedFailureCountsOnlyIfNextAttemptFails) {
  for (const int attempts : {1, 2}) {
    for (uint32_t i = 0; i < tuning_.rdma_flaps_max; ++i) {
      GoOnRdma();
      facts_.rdma_suspected = true;
      LoseRdma();
      facts_.rdma_suspected = false;
      facts_.rdma_requested = true;
      for (int attempt = 0; attempt < attempts; ++attempt) Step(tuning_.rdma_retry_ms_max);
      facts_.rdma_requested = false;
    }
    EXPECT_EQ(choice_.state == SelectorState::kQuarantined, attempts == 2);
  }
}

TEST_F(LinkSelectorTest, RareFailuresOfRdmaCauseNoQuarantine) {
  GoOnRdma();
  for (int i = 0; i < 10; ++i) {
    LoseRdma();
    Expect(SelectorState::kBackingOff, LinkReason::kRdmaFailed, LinkKind::kGrpc);
    Step(tuning_.rdma_flap_window_ms);
    facts_.rdma_up = true;
    Step();
  }
}

TEST_F(LinkSelectorTest, PinningToGrpcDrainsRdmaFirst) {
  GoOnRdma();
  facts_.pinned = LinkKind::kGrpc;
  Step();
  Expect(SelectorState::kDraining, LinkReason::kPinned, LinkKind::kGrpc);
  facts_.rdma_in_use = false;
  Step();
  Expect(SelectorState::kOnGrpc, LinkReason::kPinned, LinkKind::kGrpc);
}

TEST_F(LinkSelectorTest, UnpinningWhileDrainingReturnsToRdma) {
  GoOnRdma();
  facts_.pinned = LinkKind::kGrpc;
  Step();
  facts_.pinned = LinkKind::kNone;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, PinningToRdmaIgnoresQuarantineAndRoundTrips) {
  GoOnRdma();
  choice_.quarantined_until_ns = facts_.now_ns + tuning_.rdma_quarantine_ms * kMs;
  facts_.pinned = LinkKind::kRdma;
  LoseRdma();
  Expect(SelectorState::kBackingOff, LinkReason::kPinUnmet, LinkKind::kGrpc);
  EXPECT_GT(choice_.again_ns, facts_.now_ns);
  EXPECT_EQ(choice_.since_ns, facts_.now_ns);
  Step(tuning_.rdma_retry_ms_max);
  Expect(SelectorState::kProbingRdma, LinkReason::kPinUnmet, LinkKind::kGrpc);
  EXPECT_TRUE(choice_.make_rdma);
  facts_.rdma_up = true;
  Measure(20, 100);
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kPinned, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, RdmaStaysSelectedWhileGrpcIsDown) {
  GoOnRdma();
  facts_.grpc_up = false;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kOnlyLink, LinkKind::kRdma);
  facts_.pinned = LinkKind::kGrpc;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kPinUnmet, LinkKind::kRdma);
  facts_.grpc_up = true;
  Step();
  Expect(SelectorState::kDraining, LinkReason::kPinned, LinkKind::kGrpc);
}

TEST_F(LinkSelectorTest, LossOfBothLinksIsNotAnRdmaFailure) {
  GoOnRdma();
  facts_.grpc_up = facts_.rdma_up = facts_.rdma_in_use = false;
  Step();
  Expect(SelectorState::kConnecting, LinkReason::kNoLink, LinkKind::kNone);
  facts_.grpc_up = true;
  Step();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaDialing, LinkKind::kGrpc);
}

TEST_F(LinkSelectorTest, RdmaOnlyPeerHasNoLinkUntilRdmaIsUp) {
  facts_.rdma_only = facts_.grpc_up = true;
  Step();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaDialing, LinkKind::kNone);
  EXPECT_TRUE(choice_.make_rdma);
  facts_.rdma_not_made = true;
  Step();
  Expect(SelectorState::kBackingOff, LinkReason::kRdmaFailed, LinkKind::kNone);
  EXPECT_GT(choice_.again_ns, facts_.now_ns);
  Step(tuning_.rdma_retry_ms_max);
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaDialing, LinkKind::kNone);
  // An RDMA-only peer uses the RDMA link even if it is slower.
  facts_.rdma_up = true;
  Measure(20, 100);
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaOnly, LinkKind::kRdma);
  facts_.grpc_up = false;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaOnly, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, RdmaOnlyPeerIsNeverQuarantined) {
  facts_.rdma_only = facts_.grpc_up = true;
  for (uint32_t i = 0; i < 3 * tuning_.rdma_flaps_max; ++i) {
    Step(tuning_.rdma_retry_ms_max);
    facts_.rdma_up = true;
    Step();
    Expect(SelectorState::kOnRdma, LinkReason::kRdmaOnly, LinkKind::kRdma);
    LoseRdma();
    Expect(SelectorState::kBackingOff, LinkReason::kRdmaFailed, LinkKind::kNone);
  }
}

TEST_F(LinkSelectorTest, RdmaOnlyPeerReportsWhyRdmaIsImpossible) {
  facts_.rdma_only = facts_.grpc_up = true;
  facts_.obstacle = LinkReason::kNoRdmaThere;
  Step();
  Expect(SelectorState::kConnecting, LinkReason::kNoRdmaThere, LinkKind::kNone);
  EXPECT_FALSE(choice_.make_rdma);
}

TEST_F(LinkSelectorTest, RdmaOnlyPeerIgnoresPinToGrpc) {
  facts_.rdma_only = facts_.grpc_up = facts_.rdma_up = true;
  facts_.pinned = LinkKind::kGrpc;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kPinUnmet, LinkKind::kRdma);
}

TEST_F(LinkSelectorTest, OtherPathIsTriedAtOnceAfterFailure) {
  GoOnRdma();
  facts_.other_path = true;
  LoseRdma();
  Expect(SelectorState::kProbingRdma, LinkReason::kRdmaDialing, LinkKind::kGrpc);
  EXPECT_TRUE(choice_.make_rdma);
  facts_.other_path = false;
  facts_.rdma_not_made = true;
  Step();
  Expect(SelectorState::kBackingOff, LinkReason::kRdmaFailed, LinkKind::kGrpc);
  facts_.other_path = facts_.rdma_not_made = true;
  Step();
  EXPECT_TRUE(choice_.make_rdma);
}

TEST_F(LinkSelectorTest, JitterShortensTheDelayByAtMostHalf) {
  facts_.grpc_up = facts_.rdma_not_made = true;
  const int64_t half_ns = tuning_.rdma_retry_ms_min * kMs / 2;
  for (const int64_t random : {int64_t{0}, half_ns, half_ns + 1, 2 * half_ns + 1}) {
    facts_.random = static_cast<uint32_t>(random);
    const int64_t again_ns = Select(tuning_, LinkSelection(), facts_).again_ns;
    EXPECT_GE(again_ns, half_ns);
    EXPECT_LE(again_ns, 2 * half_ns);
  }
}

TEST_F(LinkSelectorTest, FailuresBeforeAQuarantineDoNotCountAfterIt) {
  tuning_.rdma_quarantine_ms = 2000;
  for (uint32_t i = 1; i <= 2 * tuning_.rdma_flaps_max; ++i) {
    Step(tuning_.rdma_quarantine_ms);
    GoOnRdma();
    LoseRdma();
    EXPECT_EQ(choice_.state == SelectorState::kQuarantined, i % tuning_.rdma_flaps_max == 0) << i;
  }
}

TEST_F(LinkSelectorTest, LinkThatPeerHasMadeIsUsedWithoutDelay) {
  GoOnRdma();
  LoseRdma();
  Expect(SelectorState::kBackingOff, LinkReason::kRdmaFailed, LinkKind::kGrpc);
  facts_.rdma_up = true;
  Step();
  Expect(SelectorState::kOnRdma, LinkReason::kRdmaBest, LinkKind::kRdma);
}

// Random events must cause only allowed transitions, and each of them at least once. The selected
// link must always be up and allowed.
TEST_F(LinkSelectorTest, RandomEventsCauseOnlyAllowedTransitions) {
  std::mt19937 random(1);
  const auto one_in = [&random](int n) { return random() % n == 0; };
  std::array<std::array<int, kSelectorStateCount>, kSelectorStateCount> taken{};
  for (int i = 0; i < 200000; ++i) {
    if (one_in(8)) facts_.grpc_up = !facts_.grpc_up;
    if (one_in(4)) facts_.rdma_up = !facts_.rdma_up;
    facts_.rdma_not_made = !facts_.rdma_up && one_in(8);
    facts_.other_path = one_in(4);
    facts_.rdma_in_use = facts_.rdma_up && !one_in(3);
    if (one_in(8)) facts_.pinned = static_cast<LinkKind>(random() % 3);
    if (one_in(16)) facts_.rdma_only = !facts_.rdma_only;
    if (one_in(8)) facts_.obstacle = static_cast<LinkReason>(one_in(3) ? random() % 5 : 0);
    facts_.random = random();
    Measure(random() % 100, random() % 80);
    if (one_in(2)) facts_.rdma.samples = 0;
    const SelectorState from = choice_.state;
    Step(one_in(50) ? 400000 : random() % 300);
    const SelectorState to = choice_.state;
    if (from != to) {
      ++taken[static_cast<int>(from)][static_cast<int>(to)];
    }
    const bool on_rdma = choice_.link == LinkKind::kRdma;
    ASSERT_EQ(choice_.link == LinkKind::kNone,
              !facts_.rdma_up && (!facts_.grpc_up || facts_.rdma_only));
    ASSERT_TRUE(choice_.link != LinkKind::kGrpc || !facts_.rdma_only);
    ASSERT_TRUE(!on_rdma || facts_.rdma_up);
    ASSERT_TRUE(choice_.link != LinkKind::kGrpc || facts_.grpc_up);
    const bool may_rdma =
        facts_.obstacle == LinkReason::kNoLink && facts_.pinned != LinkKind::kGrpc;
    ASSERT_TRUE(!(on_rdma || choice_.make_rdma) || may_rdma || !facts_.grpc_up || facts_.rdma_only);
    ASSERT_TRUE(!choice_.make_rdma || facts_.obstacle == LinkReason::kNoLink);
    ASSERT_TRUE(!choice_.make_rdma || (facts_.grpc_up && !facts_.rdma_up));
    ASSERT_TRUE(choice_.again_ns == 0 || choice_.again_ns > facts_.now_ns);
  }
  std::printf("%-14s", "from \\ to");
  for (int to = 0; to < kSelectorStateCount; ++to) {
    std::printf("%13s", SelectorStateName(static_cast<SelectorState>(to)));
  }
  std::printf("\n");
  for (int from = 0; from < kSelectorStateCount; ++from) {
    std::printf("%-14s", SelectorStateName(static_cast<SelectorState>(from)));
    for (int to = 0; to < kSelectorStateCount; ++to) {
      const bool may = from != to && MayTransit(Machine::kSelector, from, to);
      std::printf("%13d", taken[from][to]);
      EXPECT_EQ(taken[from][to] > 0, may) << from << " to " << to;
    }
    std::printf("\n");
  }
}

}  // namespace
}  // namespace hawser
