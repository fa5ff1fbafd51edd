// bench/link_pingpong: measures latency and throughput of a single link, over RDMA and over gRPC,
// between two processes. See docs/internals/benchmarks.md for what is measured and how to read the
// results.
//
//     bazel run --config=opt //bench:link_pingpong -- --link=rdma,grpc
//         --addresses=10.77.0.1,10.77.0.2

#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "bench/links/link_report.h"
#include "bench/links/measure.h"
#include "bench/replication/control_channel.h"
#include "bench/replication/host.h"
#include "bench/report/json_file.h"
#include "bench/support/command_line.h"
#include "bench/support/placement.h"
#include "bench/support/process.h"

ABSL_FLAG(std::vector<std::string>, link, std::vector<std::string>({"grpc"}),
          "links to measure: rdma, grpc; a list");
ABSL_FLAG(
    std::vector<std::string>, addresses, std::vector<std::string>({"127.0.0.1", "127.0.0.1"}),
    "IP addresses of the measuring and the responding process; for rdma, those of RDMA devices");
ABSL_FLAG(std::vector<std::string>, test, std::vector<std::string>({"pingpong", "stream"}),
          "pingpong (latency), stream (throughput); a list");
ABSL_FLAG(std::vector<std::string>, wait, std::vector<std::string>({"spin", "sleep"}),
          "how both processes wait: spin, sleep, adapt (the default of the transport); a list");
ABSL_FLAG(std::vector<std::string>, bytes, std::vector<std::string>({"64", "8192", "65536"}),
          "bytes per message including frame headers, 32 to 1 MiB; a list");
ABSL_FLAG(std::vector<std::string>, slot_bytes, std::vector<std::string>({"8192"}),
          "bytes per RDMA slot: 8192, 16384, 65536; a list");
ABSL_FLAG(std::vector<std::string>, cores, {},
          "cores of the measuring and the responding process; default: any");
ABSL_FLAG(double, seconds, 0.5, "duration of each measurement");
ABSL_FLAG(int, rounds, 3, "number of rounds; each round runs all measurements once");
ABSL_FLAG(std::string, json, "", "file to which all results are written");
ABSL_FLAG(bool, progress, true, "print each measurement to stderr");
ABSL_FLAG(bool, allow_debug_build, false,
          "run although the build is not optimized, and mark the results");

namespace hawser::bench {
namespace {

// Increase this number when a field of the JSON output is removed or changes its meaning.
constexpr int kSchemaVersion = 2;
constexpr int kMinBytes = 32;
constexpr int kMaxBytes = 1 << 20;

template <typename T>
struct Choice {
  const char* name;
  T value;
};
constexpr Choice<LinkKind> kLinks[] = {{"rdma", LinkKind::kRdma}, {"grpc", LinkKind::kGrpc}};
constexpr Choice<LinkTest> kTests[] = {{"pingpong", LinkTest::kPingPong},
                                       {"stream", LinkTest::kStream}};
constexpr Choice<Waiting> kWaits[] = {
    {"spin", Waiting::kSpin}, {"sleep", Waiting::kSleep}, {"adapt", Waiting::kAdapt}};

// Prints an error and exits with status 1.
[[noreturn]] void ExitWithError(absl::string_view what) {
  std::fprintf(stderr, "link_pingpong: %s\n", absl::StrCat(what).c_str());
  std::exit(1);
}

template <typename T, size_t kCount>
std::vector<T> Choose(absl::string_view flag, const std::vector<std::string>& words,
                      const Choice<T> (&choices)[kCount]) {
  std::vector<T> values;
  for (const std::string& word : words) {
    const size_t before = values.size();
    for (const Choice<T>& choice : choices) {
      if (word == choice.name) values.push_back(choice.value);
    }
    if (values.size() == before) {
      ExitWithError(absl::StrCat("--", flag, ": unknown value '", word, "'"));
    }
  }
  if (values.empty()) ExitWithError(absl::StrCat("--", flag, " is empty"));
  return values;
}

std::vector<int> Numbers(absl::string_view flag, const std::vector<std::string>& words, int least,
                         int most) {
  std::vector<int> numbers;
  for (const std::string& word : words) {
    int number;
    if (!absl::SimpleAtoi(word, &number) || number < least || number > most) {
      ExitWithError(
          absl::StrCat("--", flag, ": '", word, "' is not a number from ", least, " to ", most));
    }
    numbers.push_back(number);
  }
  return numbers;
}

std::vector<LinkCase> CasesOf() {
  const std::vector<std::string> addresses = absl::GetFlag(FLAGS_addresses);
  if (addresses.size() != 2) {
    ExitWithError("--addresses needs two addresses, for example 10.77.0.1,10.77.0.2");
  }
  const std::vector<int> slots =
      Numbers("slot_bytes", absl::GetFlag(FLAGS_slot_bytes), 8192, 65536);
  if (slots.empty()) ExitWithError("--slot_bytes is empty");
  LinkCase c;
  c.here = addresses[0];
  c.there = addresses[1];
  c.duration_ns = static_cast<int64_t>(absl::GetFlag(FLAGS_seconds) * 1e9);
  std::vector<LinkCase> cases;
  for (const LinkTest test : Choose("test", absl::GetFlag(FLAGS_test), kTests)) {
    for (const int bytes : Numbers("bytes", absl::GetFlag(FLAGS_bytes), kMinBytes, kMaxBytes)) {
      for (const Waiting waiting : Choose("wait", absl::GetFlag(FLAGS_wait), kWaits)) {
        for (const LinkKind kind : Choose("link", absl::GetFlag(FLAGS_link), kLinks)) {
          for (const int slot : slots) {
            c.test = test;
            c.message_bytes = static_cast<size_t>(bytes);
            c.waiting = waiting;
            c.kind = kind;
            c.slot_bytes = static_cast<uint32_t>(slot);
            // gRPC has no slots, so it is measured only once.
            if (kind == LinkKind::kRdma || slot == slots[0]) cases.push_back(c);
          }
        }
      }
    }
  }
  return cases;
}

// Runs one end of the link in a child process.
template <typename Body>
pid_t RunEnd(const std::vector<int>& cores, size_t end, Body body) {
  return Fork([&] {
    if (end < cores.size() && !BindToCores({cores[end]})) {
      ExitWithError("--cores: cannot use this core");
    }
    const absl::Status status = body();
    if (!status.ok()) std::fprintf(stderr, "link_pingpong: %s\n", status.ToString().c_str());
    return status.ok();
  });
}

// Runs one measurement in two new processes, so that it does not affect the next one. Returns false
// if a process failed; the process has then printed an error.
bool Measure(const LinkCase& c, const std::vector<int>& cores, LinkResult* result) {
  absl::StatusOr<std::pair<int, int>> fds = ControlChannel::MakePair();
  int results[2];
  if (!fds.ok() || pipe(results) != 0) {
    ExitWithError("cannot create the channels to the child processes");
  }
  const pid_t responding = RunEnd(cores, 1, [&] {
    close(fds->first);
    ControlChannel other(fds->second);
    return RunResponding(c, &other);
  });
  const pid_t measuring = RunEnd(cores, 0, [&]() -> absl::Status {
    close(fds->second);
    ControlChannel other(fds->first);
    absl::StatusOr<LinkResult> measured = RunMeasuring(c, &other, responding);
    if (!measured.ok()) return measured.status();
    if (write(results[1], &*measured, sizeof(*measured)) == sizeof(*measured)) {
      return absl::OkStatus();
    }
    return absl::InternalError("cannot send the result to the parent process");
  });
  close(fds->first);
  close(fds->second);
  close(results[1]);
  const bool received = read(results[0], result, sizeof(*result)) == sizeof(*result);
  close(results[0]);
  const bool measured = ExitedWell(measuring);
  if (!measured) kill(responding, SIGKILL);
  return ExitedWell(responding) && measured && received;
}

int Main(const std::vector<std::string>& command) {
  if (!IsOptimizedBuild() && !absl::GetFlag(FLAGS_allow_debug_build)) {
    ExitWithError(
        "this is not an optimized build, so its times would not be valid results: build with "
        "'bazel run --config=opt //bench:link_pingpong' or use --allow_debug_build");
  }
  JsonFile json;
  if (absl::Status s = json.Open(absl::GetFlag(FLAGS_json)); !s.ok()) ExitWithError(s.message());
  const std::vector<LinkCase> cases = CasesOf();
  const std::vector<int> cores = Numbers("cores", absl::GetFlag(FLAGS_cores), 0, 4095);
  LinkResults run;
  run.set_schema_version(kSchemaVersion);
  run.set_benchmark("link_pingpong");
  run.set_command(absl::StrJoin(command, " "));
  run.set_date(DateNow());
  run.set_commit(WorkTreeCommit());
  *run.mutable_host() = DescribeHost();
  run.set_seconds(absl::GetFlag(FLAGS_seconds));
  run.set_rounds(absl::GetFlag(FLAGS_rounds));
  run.set_here(cases[0].here);
  run.set_there(cases[0].there);
  std::fputs(FormatLinkHeader(run).c_str(), stdout);
  std::fflush(stdout);
  for (int round = 1; round <= run.rounds(); ++round) {
    for (const LinkCase& c : cases) {
      LinkResult result;
      if (!Measure(c, cores, &result)) return 1;
      *run.add_measurements() = ToMeasurement(c, result, round);
      if (!absl::GetFlag(FLAGS_progress)) continue;
      const size_t total = cases.size() * static_cast<size_t>(run.rounds());
      std::fputs(FormatLinkProgress(run, *run.measurements().rbegin(), total).c_str(), stderr);
    }
  }
  AddSummaries(&run);
  std::fputs(FormatLinkTables(run).c_str(), stdout);
  if (absl::Status s = json.Write(run); !s.ok()) ExitWithError(s.message());
  return 0;
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) {
  return hawser::bench::Main(
      hawser::bench::ParseFlagsOrExit(argc, argv,
                                      "Measures single links over RDMA and gRPC between two "
                                      "processes. See docs/internals/benchmarks.md."));
}
