// bench/urgent_bound: measures how long a heartbeat takes over a link of a given rate, without and
// with other traffic. Compares Hawser with a second TCP connection for heartbeats.
//
// A heartbeat leaves every 2 ms, while snapshots or appends (--loads) fill a link between two
// network namespaces. The baseline two_tcp sends heartbeats on a connection of their own, with the
// system's congestion control and no tuning. With fifo, they wait behind 16 MiB in one gRPC stream.
//
// Hawser's heartbeat waits for unacknowledged data (transport/stream/send_policy.h), for one frame,
// and for the data in its own write. The column "target p99" allows 192 KiB for these with
// snapshots, 704 KiB with appends, and 896 KiB with both. On a fast link, compression (hawser_zstd)
// can delay heartbeats, because it keeps the cores busy.

#include <unistd.h>

#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <iterator>
#include <string>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/strings/str_format.h"
#include "bench/report/json_file.h"
#include "bench/report/table.h"
#include "bench/support/command_line.h"
#include "bench/support/net_pair.h"
#include "bench/support/process.h"
#include "bench/urgent_bound/contestants.h"

ABSL_FLAG(double, seconds, 3, "duration of a measurement; the first fifth is a warm-up");
ABSL_FLAG(int, rounds, 3, "number of measurements of each case; the table shows their median");
ABSL_FLAG(int, mbit, 1000, "rate of the link in Mbit/s");
ABSL_FLAG(std::vector<std::string>, loads,
          std::vector<std::string>({"idle", "bulk", "appends", "content", "appends+content"}),
          "other traffic: idle; bulk: snapshots; appends; content: a snapshot without an end; "
          "appends+content");
ABSL_FLAG(std::vector<std::string>, contestants, std::vector<std::string>({"hawser", "two_tcp"}),
          "contestants to run: hawser, hawser_zstd (with the option compression), two_tcp, fifo");
ABSL_FLAG(int, append_kib, 64, "size of the appends of the load, up to 1024");
ABSL_FLAG(std::string, records, "",
          "file whose parts are the data of all messages of Hawser; default: the letter x");

namespace hawser::bench {
namespace {

struct Contestant {
  const char* name;
  void (*respond)(const UrgentBoundCase&);
  UrgentBoundResult (*measure)(const UrgentBoundCase&);
  Compression compression;
};
constexpr Contestant kContestants[] = {
    {"hawser", &RespondWithHawser, &MeasureHawser, Compression::kOff},
    {"hawser_zstd", &RespondWithHawser, &MeasureHawser, Compression::kOn},
#ifndef HAWSER_BENCH_WITHOUT_GRPC
    {"fifo", &RespondWithFifo, &MeasureFifo, Compression::kOff},
#endif
    {"two_tcp", &RespondWithTwoTcp, &MeasureTwoTcp, Compression::kOff}};

struct LoadRow {
  const char* name;
  Load load;
  int bound_kib;  // Maximum data that Hawser sends ahead of a heartbeat.
};
constexpr LoadRow kLoads[] = {{"idle", Load::kNone, 0},
                              {"bulk", Load::kBulk, 192},
                              {"appends", Load::kAppends, 704},
                              {"content", Load::kContent, 192},
                              {"appends+content", Load::kAppendsAndContent, 896}};

bool Contains(const std::vector<std::string>& names, const char* name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

// Runs one case in two new processes, each in its own network namespace. Prints an error and
// returns false on failure.
bool RunCase(const Contestant& contestant, Load load, UrgentBoundResult* result) {
  UrgentBoundCase c;
  c.load = load;
  c.message_bytes = load == Load::kBulk
                        ? kBulkMessageBytes
                        : static_cast<size_t>(absl::GetFlag(FLAGS_append_kib)) * 1024;
  c.compression = contestant.compression;
  c.records = ResolveUserPath(absl::GetFlag(FLAGS_records));
  c.duration_ns = static_cast<int64_t>(absl::GetFlag(FLAGS_seconds) * 1e9);
  c.here = NetPair::kHere;
  c.there = NetPair::kThere;
  int fds[2];
  if (pipe(fds) != 0) return false;
  const pid_t pid = Fork([&] {
    auto pair = NetPair::Enter([&] { contestant.respond(c); });
    absl::Status status = pair.status();
    if (status.ok()) status = (*pair)->Shape(absl::StrFormat("%dmbit", absl::GetFlag(FLAGS_mbit)));
    if (!status.ok()) {
      absl::FPrintF(stderr, "urgent_bound: %s\n", status.ToString());
      return false;
    }
    (*pair)->StartOther();
    const UrgentBoundResult measured = contestant.measure(c);
    return write(fds[1], &measured, sizeof(measured)) == sizeof(measured);
  });
  close(fds[1]);
  const bool received = read(fds[0], result, sizeof(*result)) == sizeof(*result);
  close(fds[0]);
  return ExitedWell(pid) && received;
}

int Main() {
  constexpr size_t kCases = std::size(kContestants) * std::size(kLoads);
  std::vector<std::vector<UrgentBoundResult>> results(kCases);
  for (int round = 0; round < absl::GetFlag(FLAGS_rounds); ++round) {
    for (size_t i = 0; i < kCases; ++i) {
      UrgentBoundResult result;
      const Contestant& contestant = kContestants[i % std::size(kContestants)];
      const LoadRow& row = kLoads[i / std::size(kContestants)];
      if (!Contains(absl::GetFlag(FLAGS_contestants), contestant.name) ||
          !Contains(absl::GetFlag(FLAGS_loads), row.name)) {
        continue;
      }
      if (!RunCase(contestant, row.load, &result)) return 1;
      results[i].push_back(result);
    }
  }
  Table table({"load", "contestant", "heartbeats", "p50 ms", "p99 ms", "max ms", "append p50",
               "append p99", "load MB/s", "target p99 ms"});
  const double seconds = absl::GetFlag(FLAGS_seconds) * 4 / 5;
  const double idle_p99_ms =
      results[0].empty() ? 0 : MedianOf(results[0], &UrgentBoundResult::p99_ns) / 1e6;
  for (size_t i = 0; i < kCases; ++i) {
    if (results[i].empty()) continue;
    const LoadRow& load = kLoads[i / std::size(kContestants)];
    const bool hawser = i % std::size(kContestants) == 0;
    const auto append_ms = [&](int64_t UrgentBoundResult::*member) {
      const double ms = MedianOf(results[i], member) / 1e6;
      return ms == 0 ? "-" : Short(ms);
    };
    const double target_ms = idle_p99_ms + load.bound_kib * 1024 * 8e-3 / absl::GetFlag(FLAGS_mbit);
    table.Add({load.name, kContestants[i % std::size(kContestants)].name,
               absl::StrFormat("%.0f", MedianOf(results[i], &UrgentBoundResult::heartbeats)),
               Short(MedianOf(results[i], &UrgentBoundResult::p50_ns) / 1e6),
               Short(MedianOf(results[i], &UrgentBoundResult::p99_ns) / 1e6),
               Short(MedianOf(results[i], &UrgentBoundResult::max_ns) / 1e6),
               append_ms(&UrgentBoundResult::append_p50_ns),
               append_ms(&UrgentBoundResult::append_p99_ns),
               Short(MedianOf(results[i], &UrgentBoundResult::load_bytes) / seconds / 1e6),
               hawser && load.bound_kib != 0 ? Short(target_ms) : "-"});
  }
  std::fputs(table.Format().c_str(), stdout);
  return 0;
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) {
  hawser::bench::ParseFlagsOrExit(
      argc, argv, "Measures how long heartbeats take over a link that carries other traffic.");
  return hawser::bench::Main();
}
