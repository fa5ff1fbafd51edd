#include "bench/replication/replicate_options.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/replication/contestants.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace hawser::bench {
namespace {

using ::testing::HasSubstr;

const Machine kMachine = {{0, 1}, /*has_rdma_port=*/false};

// Returns the error for flags that `change` has modified, or an empty string if they are valid.
std::string ErrorFor(const std::function<void(ReplicateFlags*)>& change) {
  ReplicateFlags flags;
  change(&flags);
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  return absl::StrCat(options.status().message());
}

// Returns the number of contestants that run without --records.
size_t ContestantsWithoutRecords() {
  const std::vector<Contestant>& all = AllContestants();
  return std::count_if(all.begin(), all.end(),
                       [](const Contestant& each) { return !each.needs_records; });
}

TEST(ReplicateOptionsTest, DefaultFlagsRunAllContestantsAtThreeDepths) {
  const absl::StatusOr<ReplicateOptions> options =
      ParseReplicateOptions(ReplicateFlags(), kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->workloads.size(), 3 * (ContestantsWithoutRecords() - 4));
  EXPECT_THAT(options->not_run,
              testing::Contains(HasSubstr("hawser_rdma: 127.0.0.1 is not the address of an RDMA")));
  EXPECT_EQ(options->workloads[0].depth(), 1);
  EXPECT_EQ(options->workloads.back().depth(), 256);
  EXPECT_EQ(options->placement, Placement::kOne);
  EXPECT_EQ(options->goal.entries(), 0u);
  EXPECT_DOUBLE_EQ(options->goal.seconds(), 0.5);
  EXPECT_DOUBLE_EQ(options->warm_up.seconds(), 0.1);
}

// The contestant changes fastest, so that the contestants of one table run shortly after each
// other.
TEST(ReplicateOptionsTest, CasesAreSortedByEntrySizeDepthAndContestant) {
  ReplicateFlags flags;
  flags.entry_bytes = {"64", "4096"};
  flags.depth = {"1", "16"};
  flags.contestants = {"grpc_batch", "etcd"};
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  ASSERT_EQ(options->workloads.size(), 8u);
  EXPECT_EQ(options->workloads[1].contestant(), "etcd");
  EXPECT_EQ(options->workloads[1].depth(), 1);
  EXPECT_EQ(options->workloads[2].depth(), 16);
  EXPECT_EQ(options->workloads[4].entry_bytes(), 4096u);
}

TEST(ReplicateOptionsTest, EntryGoalAlsoSetsTheWarmUpGoal) {
  ReplicateFlags flags;
  flags.entries = 1000;
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->goal.entries(), 1000u);
  EXPECT_EQ(options->goal.seconds(), 0);
  EXPECT_EQ(options->warm_up.entries(), 200u);
}

TEST(ReplicateOptionsTest, NumberOutOfRangeIsNamedInTheError) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->followers = -1; }), HasSubstr("--followers=-1"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->followers = 9; }), HasSubstr("use a value from 1 to 8"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->rounds = 0; }), HasSubstr("--rounds=0"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->entries = -1; }), HasSubstr("--entries=-1"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->seconds = 0; }), HasSubstr("--seconds=0"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->ack_every = 0; }), HasSubstr("--ack_every=0"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->timeout_seconds = -3; }), HasSubstr("--timeout_seconds"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->depth = {"1", "4096"}; }), HasSubstr("--depth=4096"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->entry_bytes = {"0"}; }), HasSubstr("--entry_bytes=0"));
}

TEST(ReplicateOptionsTest, ThreadsNeedGroupsAndAReadyLoop) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->threads = 0; }), HasSubstr("use a value from 1 to 64"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->threads = 2; }), HasSubstr("more than --groups=1"));
  ReplicateFlags flags;
  flags.groups = 10000;
  flags.threads = 4;
  flags.depth = {"10000"};
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->workloads.size(), 4u);
  EXPECT_THAT(options->not_run, testing::Contains("--threads: contestant tcp has no Ready loop"));
  flags.threads = 1;
  EXPECT_THAT(std::string(ParseReplicateOptions(flags, kMachine).status().message()),
              HasSubstr("--depth=10000 is more than the 2048 of contestant hawser"));
}

TEST(ReplicateOptionsTest, InvalidListIsNamedInTheError) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->depth = {"1", "many"}; }), HasSubstr("'many'"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->depth = {}; }), HasSubstr("--depth is empty"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->entry_bytes = {"64K"}; }), HasSubstr("'64K'"));
}

TEST(ReplicateOptionsTest, UnknownNameErrorListsTheKnownNames) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->contestants = {"carrier_pigeon"}; }),
              HasSubstr("hawser, hawser_poll, hawser_rdma, "));
  EXPECT_THAT(ErrorFor([](auto* f) {
                f->contestants = {"grpc_batch", "grpc_batch"};
              }),
              HasSubstr("twice"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->placement = "moon"; }), HasSubstr("one, split, spin"));
  EXPECT_THAT(ErrorFor([](auto* f) { f->storage = "tape"; }), HasSubstr("none, copy, write or"));
}

TEST(ReplicateOptionsTest, RdmaContestantNeedsAnRdmaPort) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->contestants = {"hawser_rdma"}; }),
              HasSubstr("127.0.0.1 is not the address of an RDMA port"));
  const absl::StatusOr<ReplicateOptions> options =
      ParseReplicateOptions(ReplicateFlags(), {{0, 1}, /*has_rdma_port=*/true});
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->workloads.size(), 3 * ContestantsWithoutRecords());
}

TEST(ReplicateOptionsTest, RdmaContestantIsRefusedWithTheReasonOfTheTransport) {
  ReplicateFlags flags;
  flags.contestants = {"hawser_rdma"};
  Machine machine = kMachine;
  machine.rdma_obstacle = "cause; remedy";
  EXPECT_THAT(std::string(ParseReplicateOptions(flags, machine).status().message()),
              HasSubstr("127.0.0.1 has no working RDMA: cause; remedy"));
}

TEST(ReplicateOptionsTest, EntrySizesCanBeRandom) {
  ReplicateFlags flags;
  flags.entry_bytes = {"64-4096"};
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->workloads[0].entry_bytes(), 64u);
  EXPECT_EQ(options->workloads[0].max_entry_bytes(), 4096u);
  EXPECT_THAT(ErrorFor([](auto* f) { f->entry_bytes = {"9-8"}; }), HasSubstr("first limit"));
}

TEST(ReplicateOptionsTest, SeveralHostsHaveOneFollowerEachAndShareNoCores) {
  ReplicateFlags flags;
  flags.hosts = {"10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4"};
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->workloads[0].followers(), 3);
  EXPECT_EQ(options->placement, Placement::kFree);
  EXPECT_THAT(ErrorFor([](auto* f) {
                f->hosts = {"10.0.0.1", "10.0.0.2"};
                f->placement = "one";
              }),
              HasSubstr("use free or spin with several"));
}

TEST(ReplicateOptionsTest, SweepHasRisingRates) {
  ReplicateFlags flags;
  flags.rate = {"sweep"};
  flags.contestants = {"tcp"};
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_TRUE(options->is_sweep);
  EXPECT_EQ(options->workloads[0].rate(), 1000);
  EXPECT_EQ(options->workloads[1].rate(), 2000);
}

TEST(ReplicateOptionsTest, ImpossibleMessageSizesAreRefused) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->entries_per_message = 2; }),
              HasSubstr("no message would ever be full"));
  EXPECT_THAT(ErrorFor([](auto* f) {
                f->entry_bytes = {"65536"};
                f->depth = {"64"};
                f->entries_per_message = 64;
              }),
              HasSubstr("bytes per message, but the limit is 2097152"));
}

// Contestants that cannot poll also run, and block.
TEST(ReplicateOptionsTest, PlacementSpinAppliesOnlyToContestantsThatCanPoll) {
  ReplicateFlags flags;
  flags.placement = "spin";
  flags.followers = 1;
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  for (const Workload& workload : options->workloads) {
    EXPECT_EQ(workload.spin(), FindContestant(workload.contestant())->can_spin);
  }
}

TEST(ReplicateOptionsTest, TlsRunsAllContestantsThatSupportItByDefault) {
  ReplicateFlags flags;
  flags.tls = true;
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_TRUE(options->tls);
  EXPECT_EQ(options->workloads.size(), 3u * 12);
  for (const Workload& workload : options->workloads) {
    EXPECT_TRUE(FindContestant(workload.contestant())->can_tls) << workload.contestant();
  }
}

TEST(ReplicateOptionsTest, TlsIsRefusedForContestantsWithoutTls) {
  EXPECT_EQ(ErrorFor([](auto* f) {
              f->tls = true;
              f->contestants = {"tcp", "etcd"};
            }),
            "--tls: contestant etcd cannot use TLS");
}

TEST(ReplicateOptionsTest, CompressionIsMeasuredOnlyWithRecords) {
  EXPECT_THAT(ErrorFor([](auto* f) { f->contestants = {"hawser_zstd"}; }), HasSubstr("--records"));
  EXPECT_EQ(ErrorFor([](auto* f) {
              f->contestants = {"tcp", "grpc_batch"};
              f->records = "/etc/services";
            }),
            "--records: contestant grpc_batch always sends the same bytes");
  ReplicateFlags flags;
  flags.contestants = {"hawser", "hawser_zstd"};
  flags.records = "/etc/services";
  const absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, kMachine);
  ASSERT_TRUE(options.ok()) << options.status();
  for (const Workload& workload : options->workloads) {
    EXPECT_EQ(workload.records(), "/etc/services");
  }
}

TEST(ReplicateOptionsTest, OptionsOfNodesAreCheckedAndPassedOn) {
  ReplicateFlags flags;
  flags.options = "rdma_slot_bytes=16384  rdma_spin_us_max=0";
  flags.registered_memory = true;
  const absl::StatusOr<ReplicateOptions> options =
      ParseReplicateOptions(flags, {{0, 1}, /*has_rdma_port=*/true});
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_THAT(options->workloads[0].options(),
              testing::ElementsAre("rdma_slot_bytes=16384", "rdma_spin_us_max=0"));
  EXPECT_TRUE(options->workloads[0].registered_memory());
  EXPECT_THAT(ErrorFor([](ReplicateFlags* f) { f->options = "slots=1"; }), HasSubstr("slots"));
  EXPECT_THAT(ErrorFor([](ReplicateFlags* f) { f->options = "spin_us"; }), HasSubstr("spin_us"));
}

}  // namespace
}  // namespace hawser::bench
