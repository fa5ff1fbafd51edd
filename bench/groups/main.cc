// bench/groups: measures what many Raft groups cost the node that leads them, also with a dead
// peer, in an election of all groups, under overload, and after groups have come and gone.
//
//     bazel run --config=opt //bench/groups
//
// Each round of each row has new processes, and the tables have the medians of the rounds.
//
//   dead_peer   Each group sends heartbeats once in a second. The event loop's CPU time is measured
//               before and after one peer is killed.
//   election    The event loop pauses while each group sends a vote and an append to two followers.
//   overload    The rate of heartbeats grows until less than half get a response. The highest rate
//               of responses is the capacity, and four times as much is then offered.
//   churn       Each group sends heartbeats ten times in a second, and all groups are replaced 20
//               times. Until the codec reuses idle slots, which takes some seconds, the heartbeats
//               of new groups are longer.

#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <new>
#include <string>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/flags/flag.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "bench/groups/cluster.h"
#include "bench/report/table.h"
#include "bench/support/command_line.h"
#include "bench/support/process.h"

using Words = std::vector<std::string>;

ABSL_FLAG(Words, cases, (Words{"dead_peer", "election", "overload", "churn"}), "what to measure");
ABSL_FLAG(Words, groups, (Words{"1000", "10000", "100000"}), "numbers of groups");
ABSL_FLAG(Words, peers, (Words{"2", "12", "120"}), "numbers of peers, at least 2");
ABSL_FLAG(int, rounds, 5, "number of rounds");
ABSL_FLAG(double, seconds, 2, "duration of a measurement; waits are multiples of it");

namespace hawser::bench {
namespace {

using Row = std::array<double, 8>;

struct Case {
  std::string name;
  Words columns;
  // Returns a value for each column. The last one is a ratio.
  std::function<Row(GroupCluster* cluster, double groups)> measure;
};

double Seconds() { return absl::GetFlag(FLAGS_seconds); }

// Lets the cluster settle for half of the duration of a measurement, and then measures.
GroupCounts Watch(GroupCluster* cluster) {
  SleepSeconds(Seconds() / 2);
  const GroupCounts before = cluster->Counts();
  SleepSeconds(Seconds());
  return cluster->Counts() - before;
}

double LoopPercent(const GroupCounts& counts) { return 100 * counts.loop_seconds / counts.seconds; }
double RssMib() { return StatusMib("VmRSS:"); }

// Returns the rate at which each group sends a heartbeat to both followers once in a second.
double HeartbeatRate(double groups) { return 2 * groups; }

Row MeasureDeadPeer(GroupCluster* cluster, double groups) {
  cluster->StartHeartbeats(HeartbeatRate(groups));
  const GroupCounts healthy = Watch(cluster);
  cluster->KillFirstPeer();
  SleepSeconds(Seconds() / 2);
  const double with_dead_peer = LoopPercent(Watch(cluster));
  return {healthy.bytes / healthy.responses, LoopPercent(healthy), with_dead_peer,
          with_dead_peer / LoopPercent(healthy)};
}

// The event loop takes no message until all groups have sent theirs, which is the worst case.
Row MeasureElection(GroupCluster* cluster, double groups) {
  cluster->WarmUp();
  cluster->StartHeartbeats(HeartbeatRate(groups));
  Watch(cluster);
  cluster->StopHeartbeats();
  const double before_mib = RssMib();
  cluster->Pause();
  const uint64_t responses = cluster->election_responses();
  const auto refused = static_cast<double>(cluster->SendToAll(MessageType::kVote) +
                                           cluster->SendToAll(MessageType::kApp));
  const double peak_mib = RssMib();
  cluster->Resume();
  const double start = cluster->Counts().seconds;
  const auto expected = responses + static_cast<uint64_t>(4 * groups - refused);
  for (int attempts = 60'000; cluster->election_responses() < expected; --attempts) {
    HAWSER_CHECK(attempts > 0);
    SleepSeconds(0.001);
  }
  const double ms = 1000 * (cluster->Counts().seconds - start);
  cluster->StartHeartbeats(HeartbeatRate(groups));
  SleepSeconds(5 * Seconds());
  const double after_mib = RssMib();
  return {refused, ms, before_mib, peak_mib, after_mib, after_mib / before_mib};
}

// The capacity is the highest rate that is delivered when the offered one grows by half each time.
// The search ends only at a clear overload, because a small shortfall occurs at lower rates too.
Row MeasureOverload(GroupCluster* cluster, double groups) {
  // With fewer groups, heartbeats replace each other before the event loop is at its limit.
  if (groups < 10'000) cluster->AddContext();
  const auto offer = [cluster](double rate) {
    cluster->StartHeartbeats(rate);
    const GroupCounts counts = Watch(cluster);
    cluster->StopHeartbeats();
    SleepSeconds(Seconds() / 4);
    return counts;
  };
  double capacity = 0;
  for (double rate = 200'000; true; rate *= 1.5) {
    const GroupCounts counts = offer(rate);
    const double delivered = counts.responses / counts.seconds;
    capacity = std::max(capacity, delivered);
    if (delivered < rate / 2) break;
  }
  const GroupCounts counts = offer(4 * capacity);
  const double delivered = counts.responses / counts.seconds;
  return {capacity / 1e6, counts.offered / counts.seconds / 1e6, delivered / 1e6,
          100 * counts.refused / counts.offered, delivered / capacity};
}

Row MeasureChurn(GroupCluster* cluster, double groups) {
  constexpr int kGenerations = 20;
  constexpr double kRoundSeconds = 0.1;
  cluster->StartHeartbeats(HeartbeatRate(groups) / kRoundSeconds);
  const GroupCounts before = Watch(cluster);
  for (int i = 0; i < kGenerations; ++i) {
    cluster->ReplaceGroups();
    SleepSeconds(kRoundSeconds * Seconds());
  }
  SleepSeconds(5 * Seconds());
  const GroupCounts after = Watch(cluster);
  const double bytes_before = before.bytes / before.responses;
  const double bytes_after = after.bytes / after.responses;
  return {bytes_before, bytes_after, bytes_after / bytes_before};
}

std::vector<Case> AllCases() {
  return {
      {"dead_peer",
       {"bytes of a heartbeat", "event loop, % of a core", "with a dead peer", "ratio"},
       &MeasureDeadPeer},
      {"election",
       {"refused", "ms until all responses", "MiB before", "at the peak", "afterwards", "ratio"},
       &MeasureElection},
      {"overload",
       {"capacity, million/s", "offered", "delivered", "% refused", "delivered / capacity"},
       &MeasureOverload},
      {"churn", {"bytes of a heartbeat", "after 20 generations", "ratio"}, &MeasureChurn},
  };
}

[[noreturn]] void Fail(const std::string& text) {
  std::cerr << "groups: " << text << std::endl;
  std::_Exit(1);
}

std::vector<int> NumbersOf(const Words& words, const char* flag, int min) {
  std::vector<int> numbers;
  for (const std::string& word : words) {
    if (!absl::SimpleAtoi(word, &numbers.emplace_back()) || numbers.back() < min) {
      Fail(absl::StrCat("--", flag, " needs numbers of at least ", min, ", not \"", word, "\""));
    }
  }
  return numbers;
}

// Measures in a new process, whose memory has no history.
Row MeasureInChild(const Case& which, int groups, int peers) {
  void* const shared =
      mmap(nullptr, sizeof(Row), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  HAWSER_CHECK(shared != MAP_FAILED);
  Row* const result = new (shared) Row;
  const pid_t child = Fork([&] {
    GroupCluster cluster(groups, peers);
    *result = which.measure(&cluster, groups);
    return true;
  });
  if (!ExitedWell(child)) Fail(absl::StrCat("the case ", which.name, " has failed"));
  const Row row = *result;
  munmap(shared, sizeof(Row));
  return row;
}

Words MeasureRow(const Case& which, int groups, int peers) {
  std::vector<Row> rounds(absl::GetFlag(FLAGS_rounds));
  for (Row& round : rounds) round = MeasureInChild(which, groups, peers);
  Words cells = {absl::StrCat(groups), absl::StrCat(peers)};
  for (size_t column = 0; column < which.columns.size(); ++column) {
    std::vector<double> values;
    values.reserve(rounds.size());
    for (const Row& round : rounds) values.push_back(round[column]);
    const bool is_ratio = column + 1 == which.columns.size();
    cells.push_back(is_ratio ? RatioOf(values).Format() : Short(Median(values)));
  }
  return cells;
}

void Run() {
  if (absl::GetFlag(FLAGS_rounds) < 1 || Seconds() <= 0) Fail("--rounds and --seconds must be > 0");
  const std::vector<int> all_groups = NumbersOf(absl::GetFlag(FLAGS_groups), "groups", 1);
  const std::vector<int> all_peers = NumbersOf(absl::GetFlag(FLAGS_peers), "peers", 2);
  const std::vector<Case> cases = AllCases();
  for (const std::string& name : absl::GetFlag(FLAGS_cases)) {
    const auto which = absl::c_find_if(cases, [&](const Case& each) { return each.name == name; });
    if (which == cases.end()) Fail(absl::StrCat("there is no case \"", name, "\"; see --help"));
    Words columns = {"groups", "peers"};
    columns.insert(columns.end(), which->columns.begin(), which->columns.end());
    Table table(columns);
    for (const int groups : all_groups) {
      for (const int peers : all_peers) table.Add(MeasureRow(*which, groups, peers));
    }
    std::cout << name << "\n\n" << table.Format() << std::endl;
  }
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) {
  hawser::bench::ParseFlagsOrExit(argc, argv, "Measures what many Raft groups cost.");
  hawser::bench::Run();
}
