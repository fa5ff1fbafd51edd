// Tests changes of the link while a stream is loaded.

#include <gtest/gtest.h>

#include "tests/transport/peer/loaded_pair.h"

namespace hawser {
namespace {

TEST(LoadedSwitchTest, QueueOfLargeAppendsDelaysSwitchByOneMessage) {
  LoadedPair pair;
  pair.window = 8;
  pair.entry_bytes = 300000;
  for (const char* const suffix : {"", "/rdma"}) {
    const std::string from = FakeAddress(1) + suffix;
    pair.cluster.network.SetBandwidth(from, FakeAddress(2) + suffix, 12500000);
    pair.cluster.network.SetBuffered(from, FakeAddress(2) + suffix, true);
  }
  ASSERT_NO_FATAL_FAILURE(pair.Open());
  for (int i = 0; i < 10; ++i) {
    const LinkKind link = i % 2 == 0 ? LinkKind::kGrpc : LinkKind::kRdma;
    const uint64_t before = pair.received;
    ASSERT_TRUE(pair.leader->PinLink(2, link).ok());
    ASSERT_TRUE(pair.RunUntil([&] { return pair.leader->Describe(2).link == link; }));
    EXPECT_LE(pair.received - before, 2u);
    pair.RunFor(400 + 7 * i);
  }
  pair.ExpectNoLoss();
}

TEST(LoadedSwitchTest, AppendsThatWaitAtFollowerDoNotDelayFallback) {
  for (int phase_ms = 0; phase_ms < 100; phase_ms += 10) {
    LoadedPair pair;
    pair.window = 16;
    pair.entry_bytes = 20000;
    pair.handler_ns = 5 * kMs;
    ASSERT_NO_FATAL_FAILURE(pair.Open());
    pair.RunFor(phase_ms);
    pair.Silence(1);
    EXPECT_TRUE(pair.RunUntil([&] { return pair.BothUse(LinkKind::kGrpc); }, 450)) << phase_ms;
  }
}

TEST(LoadedSwitchTest, BusyFollowerUsesTheLinkThatItsLeaderHasChosen) {
  LoadedPair pair;
  ASSERT_NO_FATAL_FAILURE(pair.Open());
  pair.window = 64;
  pair.handler_ns = kMs;
  ASSERT_TRUE(pair.leader->PinLink(2, LinkKind::kRdma).ok());
  ASSERT_TRUE(pair.follower->PinLink(1, LinkKind::kGrpc).ok());
  pair.cluster.network.SetDelay(LoadedPair::Rdma(1), LoadedPair::Rdma(2), 200000);
  pair.RunFor(500);
  ASSERT_TRUE(pair.follower->PinLink(1, LinkKind::kNone).ok());
  EXPECT_TRUE(pair.RunUntil([&] { return pair.BothUse(LinkKind::kRdma); }, 2000));
  pair.ExpectNoLoss();
}

}  // namespace
}  // namespace hawser
