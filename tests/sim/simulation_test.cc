// Tests the guarantees of transport.h on simulated clusters with many faults.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdio>
#include <iterator>
#include <string>

#include "absl/algorithm/container.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "base/log.h"
#include "tests/sim/seed_runner.h"
#include "tests/support/program_seed.h"

namespace hawser {
namespace {

SeedRunResult ExpectSeedsPass(uint64_t first_seed, uint64_t seeds,
                              SeedKind kind = SeedKind::kStreams) {
  SetLogSink([](const LogLine&) {});
  SeedRun run;
  run.kind = kind;
  run.first_seed = first_seed;
  run.last_seed = first_seed + seeds - 1;
  run.jobs = 2;
  SeedRunResult result = RunSeeds(run);
  std::printf("%s", DescribeRun(kind, result).c_str());
  EXPECT_EQ(result.failures, 0u) << "seed " << result.failed_seed << ": " << result.failure
                                 << "\n  "
                                 << ReplayCommand(kind, result.failed_seed, run.planted_bug);
  EXPECT_EQ(result.seeds, seeds);
  return result;
}

// Transitions of the link selection that need two events at almost the same time. The seeds may not
// contain them, but link_selector_test does.
constexpr const char* kRareTransitions[] = {
    "selector: draining -> connecting",  "selector: draining -> probing_rdma",
    "selector: draining -> backing_off", "selector: draining -> quarantined",
    "selector: on_grpc -> quarantined",
};

// The seeds must cause all transitions of the state machines except kRareTransitions.
TEST(SimulationTest, FixedSeedsPassAndCauseAllTransitions) {
  const SeedRunResult result = ExpectSeedsPass(1, kLastFixedSeed + 100);
  EXPECT_GT(result.counts.merged_appends, 1000u);
  EXPECT_GT(result.counts.merged_responses, 1000u);
  const std::string never_taken = result.transitions.NeverTaken();
  for (const absl::string_view line : absl::StrSplit(never_taken, '\n', absl::SkipEmpty())) {
    EXPECT_NE(absl::c_find(kRareTransitions, line), std::end(kRareTransitions)) << line;
  }
}

// Urgent messages use up the credit of the smallest window for 40 s, so the appends fill their
// queues. A network of 10 Mbit/s needs 20 s for them.
TEST(SimulationTest, SeedWithFullQueuesAfterOutagesPasses) { ExpectSeedsPass(1798260327004, 1); }

// Queued frames arrive for a quarter of a second after a long outage has begun.
TEST(SimulationTest, SeedWithLongQueueBeforeOutagePasses) { ExpectSeedsPass(910882, 1); }

// A node handles the messages of other peers for 5 s while a SWITCH waits to be read.
TEST(SimulationTest, SeedWithBusyNodeDuringSwitchPasses) { ExpectSeedsPass(3005542, 1); }

// The first frame on the link of the lower id is overdue, so the other node replaces that link.
TEST(SimulationTest, SeedWithOverdueFirstFramePasses) { ExpectSeedsPass(5044182119056, 1); }

// The response to the lower id's HELLO is held up, so the other node replaces that link.
TEST(SimulationTest, SeedWithOverdueHelloPasses) { ExpectSeedsPass(8000000000061, 1); }

// A paused node reads from a link that was cut twice: as a whole, and before one of its frames.
TEST(SimulationTest, SeedWithTwoCutsOfOneLinkPasses) { ExpectSeedsPass(6248846619008, 1); }

// A node removes its peer and adds it again, and its START on the old link arrives last.
TEST(SimulationTest, SeedWithOvertakenStartPasses) { ExpectSeedsPass(7000000001426, 1); }

// The last frames are a dozen ACKs, whose credit returns only with the late PING of a quiet link.
TEST(SimulationTest, SeedWithQuietLinkAtTheEndPasses) { ExpectSeedsPass(7000000000733, 1); }

// A busy node leaves a link with new certificates unread until its peer asks to resume it.
TEST(SimulationTest, SeedWithUnreadRenewalPasses) { ExpectSeedsPass(7000000002133, 1); }

// The certificates change during the first handshake, and the peer pauses.
TEST(SimulationTest, SeedWithRenewalOfUnusedLinkPasses) { ExpectSeedsPass(9000000007550, 1); }

// The smallest window cannot empty the full queues in time unless the jitter ends too.
TEST(SimulationTest, SeedWithFullQueuesAndJitterPasses) { ExpectSeedsPass(9000000004522, 1); }

TEST(SimulationTest, SeedsOfProgramPass) {
  const uint64_t first_seed = ProgramSeed();
  constexpr uint64_t kSeeds = 60;
  RecordProperty("first_seed", std::to_string(first_seed));
  std::printf("To run these seeds again: bazel run //tests/sim:simulate -- --seeds=%ju..%ju\n",
              static_cast<uintmax_t>(first_seed), static_cast<uintmax_t>(first_seed + kSeeds - 1));
  ExpectSeedsPass(first_seed, kSeeds);
}

TEST(SimulationTest, FixedSeedsOfElectionsPassAndUseAllEvidence) {
  const SeedRunResult result = ExpectSeedsPass(1, kLastFixedSeed, SeedKind::kElections);
  for (int i = static_cast<int>(Evidence::kSilent); i < kEvidenceCount; ++i) {
    EXPECT_GT(result.counts.elections[i], 20u) << EvidenceName(static_cast<Evidence>(i));
  }
}

TEST(SimulationTest, SeedsOfProgramPassElections) {
  ExpectSeedsPass(ProgramSeed(), 60, SeedKind::kElections);
}

}  // namespace
}  // namespace hawser
