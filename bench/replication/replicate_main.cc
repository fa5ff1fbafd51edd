// bench/replicate: measures how fast a leader replicates entries to a majority over Hawser, TCP and
// gRPC.
//
//     bazel run --config=opt //bench:replicate
//
// docs/benchmarking.md describes its use, and docs/internals/benchmarks.md the method.

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/flags/flag.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "bench/baselines/library_contestants.h"
#include "bench/check/check.h"
#include "bench/check/check_node.h"
#include "bench/replication/cluster.h"
#include "bench/replication/contestants.h"
#include "bench/replication/host.h"
#include "bench/replication/member.h"
#include "bench/replication/member_process.h"
#include "bench/replication/overview.h"
#include "bench/replication/replicate_options.h"
#include "bench/report/json_file.h"
#include "bench/report/overview_report.h"
#include "bench/report/report.h"
#include "bench/report/summary.h"
#include "bench/support/command_line.h"
#include "bench/support/interruption.h"
#include "bench/support/net_pair.h"
#include "bench/support/network.h"
#include "bench/support/tls_files.h"
#include "tools/flags/help.h"
#include "transport/link/address.h"
#include "transport/link/rdma/rdma_probe.h"

ABSL_FLAG(std::vector<std::string>, check, {},
          "IP addresses of this machine and of another one, which runs the same command with the "
          "two swapped: checks the RDMA fabric between them, and writes a report. 'rehearsal' "
          "checks the emulated card. Takes only --options and --seconds, for which false alarms "
          "are counted (default 20). Exits with 2 if a machine is not ready, and 3 after a fault");
ABSL_FLAG(bool, overview, false,
          "compare Hawser, plain TCP and etcd's formats in five fixed workloads, and say which is "
          "faster; changes the defaults of --rounds and --seconds");
ABSL_FLAG(
    std::vector<std::string>, hosts, std::vector<std::string>({"127.0.0.1"}),
    "IP addresses of the members' machines; the first one must belong to this machine, and the "
    "others must run this program with --serve=OWN,LEADER");
ABSL_FLAG(std::vector<std::string>, serve, {},
          "IP addresses of this machine and of the leader's, which is the only one that may start "
          "followers here. During a run, the measured ports accept anyone, and the keys of --tls "
          "travel in plain text");
ABSL_FLAG(std::string, line, "",
          "rate of a network line between the leader and the followers, which all run on this "
          "machine, for example 1gbit; needs root privileges");
ABSL_FLAG(
    int, followers, 0,
    "number of followers, each in its own process; 0: one for each of the other hosts, or two");
ABSL_FLAG(std::vector<std::string>, entry_bytes, std::vector<std::string>({"64"}),
          "bytes of data per entry; a list. 64-4096 means random sizes within these limits");
ABSL_FLAG(std::vector<std::string>, depth, std::vector<std::string>({"1", "16", "256"}),
          "number of appended entries that are not yet committed; a list");
ABSL_FLAG(std::vector<std::string>, rate, {},
          "entries per second that the leader appends, instead of --depth; a list, or 'sweep' for "
          "rising rates until a contestant cannot follow. Latencies then begin when an entry was "
          "due, even if it was appended later");
ABSL_FLAG(int64_t, entries, 0,
          "number of entries to commit in each measurement; 0: measure for --seconds instead");
ABSL_FLAG(double, seconds, 0.5, "duration of each measurement; a warm-up takes a fifth more");
ABSL_FLAG(int, rounds, 5, "number of rounds; each round runs all measurements once");
ABSL_FLAG(int, turns, 1,
          "number of measurements of each case in a round. With more than one, all clusters of a "
          "round run at once and take turns, so that short measurements meet the same noise");
ABSL_FLAG(std::vector<std::string>, contestants, {}, hawser::bench::ContestantsHelp());
ABSL_FLAG(std::string, placement, "",
          "how processes are placed on cores: one (all on one core), split (one for the leader and "
          "one for the followers), spin (each polls on its own) or free; default: one, or free "
          "with several hosts");
ABSL_FLAG(
    std::string, storage, "none",
    "what followers do with entries before they respond: none, copy, write (to a file), or sync "
    "(also call fdatasync)");
ABSL_FLAG(std::string, records, "",
          "file whose parts are the data of the entries, for example /var/lib/dpkg/status; "
          "default: the letter x");
ABSL_FLAG(std::string, options, "",
          "further options of Hawser's nodes, separated by spaces, for example "
          "'rdma_slot_bytes=16384 rdma_receive_slots=1024'");
ABSL_FLAG(bool, registered_memory, false,
          "hawser_rdma sends the entries from registered memory, without a copy");
ABSL_FLAG(int, entries_per_message, 1, "entries per append message");
ABSL_FLAG(int, ack_every, 1, "a follower responds to every k-th message");
ABSL_FLAG(int, groups, 1,
          "number of Raft groups over which the log is distributed, by Hawser's contestants and by "
          "those whose names end with _network. With several, hawser_network uses RaftGroups");
ABSL_FLAG(int, threads, 1,
          "number of threads of each member, which share the groups and the depth or rate; only "
          "for contestants whose names end with _network");
ABSL_FLAG(
    std::string, record, "",
    "directory for recordings of the links of Hawser's leaders (docs/troubleshooting.md); times "
    "measured while recording are not valid results");
ABSL_FLAG(std::string, admin_address, "",
          "listen address of the admin server of Hawser's leader, for example 127.0.0.1:7101; the "
          "followers on this machine use the ports after it. hawserctl can then inspect the run "
          "(docs/operating.md)");
ABSL_FLAG(bool, tls, false,
          "use TLS 1.3 with certificates that are created for the run and checked by both sides; "
          "only for contestants that can use TLS");
ABSL_FLAG(bool, count_system_calls, false,
          "count system calls, which makes each of them slower; needs root privileges");
ABSL_FLAG(std::string, json, "",
          "file to which all results are written; after a failure or Ctrl-C, those of the complete "
          "rounds");
ABSL_FLAG(bool, progress, true, "print each measurement to stderr");
ABSL_FLAG(bool, allow_debug_build, false,
          "run although the build is not optimized, and mark the results");
ABSL_FLAG(double, timeout_seconds, 60,
          "how many seconds longer than planned a measurement may take");

namespace hawser::bench {
namespace {

// Increase this number when a field of the JSON output is removed or changes its meaning.
constexpr int kSchemaVersion = 2;
// A contestant that commits a smaller part of the entries that are due in a second cannot follow.
constexpr double kSaturatedPart = 0.95;

ReplicateFlags ReadFlags() {
  ReplicateFlags flags;
  flags.hosts = absl::GetFlag(FLAGS_hosts);
  flags.followers = absl::GetFlag(FLAGS_followers);
  flags.entry_bytes = absl::GetFlag(FLAGS_entry_bytes);
  flags.depth = absl::GetFlag(FLAGS_depth);
  flags.rate = absl::GetFlag(FLAGS_rate);
  flags.entries = absl::GetFlag(FLAGS_entries);
  flags.seconds = absl::GetFlag(FLAGS_seconds);
  flags.rounds = absl::GetFlag(FLAGS_rounds);
  flags.turns = absl::GetFlag(FLAGS_turns);
  flags.contestants = absl::GetFlag(FLAGS_contestants);
  flags.placement = absl::GetFlag(FLAGS_placement);
  flags.storage = absl::GetFlag(FLAGS_storage);
  flags.records = ResolveUserPath(absl::GetFlag(FLAGS_records));
  flags.options = absl::GetFlag(FLAGS_options);
  flags.registered_memory = absl::GetFlag(FLAGS_registered_memory);
  flags.entries_per_message = absl::GetFlag(FLAGS_entries_per_message);
  flags.ack_every = absl::GetFlag(FLAGS_ack_every);
  flags.groups = absl::GetFlag(FLAGS_groups);
  flags.threads = absl::GetFlag(FLAGS_threads);
  flags.admin_address = absl::GetFlag(FLAGS_admin_address);
  flags.tls = absl::GetFlag(FLAGS_tls);
  flags.count_system_calls = absl::GetFlag(FLAGS_count_system_calls);
  flags.timeout_seconds = absl::GetFlag(FLAGS_timeout_seconds);
  return flags;
}

// Prints an error and returns the exit status of the program.
int PrintError(absl::string_view what) {
  std::fprintf(stderr, "hawser-bench: %s\n", absl::StrCat(what).c_str());
  return 1;
}

// Returns the size of the entries, such as "64", or its limits, such as "64-4096".
std::string EntryBytes(const Workload& workload) {
  if (workload.max_entry_bytes() == workload.entry_bytes()) {
    return absl::StrCat(workload.entry_bytes());
  }
  return absl::StrCat(workload.entry_bytes(), "-", workload.max_entry_bytes());
}

// Creates a directory for the recordings of one measurement and returns its path, or an empty
// string without --record.
absl::StatusOr<std::string> MakeRecordDirectory(const Workload& workload, int round) {
  std::string path = ResolveUserPath(absl::GetFlag(FLAGS_record));
  if (path.empty()) return path;
  absl::StrAppend(&path, "/", workload.contestant(), "-", EntryBytes(workload),
                  workload.rate() > 0 ? absl::StrCat("B-rate", workload.rate())
                                      : absl::StrCat("B-depth", workload.depth()),
                  "-round", round);
  if (mkdir(path.c_str(), 0700) == 0 || errno == EEXIST) return path;
  return absl::UnavailableError(
      absl::StrCat("--record: cannot create ", path, ": ", std::strerror(errno)));
}

// Returns a cluster that has finished its warm-up.
absl::StatusOr<std::unique_ptr<Cluster>> StartCluster(const ReplicateOptions& options,
                                                      const Workload& workload, int round) {
  const absl::StatusOr<std::string> record = MakeRecordDirectory(workload, round);
  if (!record.ok()) return record.status();
  absl::StatusOr<std::unique_ptr<Cluster>> cluster =
      Cluster::Start(options.cluster, workload, *record);
  if (!cluster.ok()) return cluster;
  const absl::StatusOr<Measurement> warm =
      (*cluster)->RunPhase(options.warm_up, options.timeout_ms);
  if (!warm.ok()) return warm.status();
  return cluster;
}

absl::Status WithCase(const absl::Status& status, const Workload& workload, int round) {
  return absl::Status(status.code(), absl::StrCat(workload.contestant(), ", ", EntryBytes(workload),
                                                  " B, round ", round, ": ", status.message()));
}

// Adds a measurement to `run`. Prints the header with the first one, because the machines of other
// hosts are known then.
void Record(const ReplicateOptions& options, const Cluster& cluster, Measurement measurement,
            Results* run) {
  if (run->hosts().empty()) {
    const std::vector<Host> hosts = cluster.Hosts();
    *run->mutable_hosts() = {hosts.begin(), hosts.end()};
    run->set_optimized(std::all_of(hosts.begin(), hosts.end(),
                                   [](const Host& host) { return host.build() == "opt"; }));
    std::fputs(FormatHeader(*run, measurement.workload()).c_str(), stdout);
    std::fflush(stdout);
  }
  AddRates(&measurement);
  const bool counts = measurement.left_out_because().empty();
  *(counts ? run->add_measurements() : run->add_left_out()) = measurement;
  if (!absl::GetFlag(FLAGS_progress) || measurement.workload().has_overview()) return;
  const size_t total = options.workloads.size() * static_cast<size_t>(options.rounds) *
                       static_cast<size_t>(options.turns);
  std::fputs(FormatProgress(measurement, *run, total).c_str(), stderr);
}

// Starts a cluster for each of the workloads, lets them take turns, and adds the results to `run`.
absl::Status MeasureTogether(const ReplicateOptions& options,
                             const std::vector<Workload>& workloads, int round, Results* run) {
  std::vector<std::unique_ptr<Cluster>> clusters;
  for (const Workload& workload : workloads) {
    absl::StatusOr<std::unique_ptr<Cluster>> cluster = StartCluster(options, workload, round);
    if (!cluster.ok()) return WithCase(cluster.status(), workload, round);
    clusters.push_back(*std::move(cluster));
  }
  for (int turn = 0; turn < options.turns; ++turn) {
    for (size_t i = 0; i < clusters.size(); ++i) {
      absl::StatusOr<Measurement> result = clusters[i]->RunPhase(options.goal, options.timeout_ms);
      if (!result.ok()) return WithCase(result.status(), workloads[i], round);
      result->set_round(round);
      result->set_turn(turn + 1);
      Record(options, *clusters[i], *std::move(result), run);
    }
  }
  for (size_t i = 0; i < clusters.size(); ++i) {
    if (absl::Status s = clusters[i]->Stop(); !s.ok()) return WithCase(s, workloads[i], round);
  }
  return absl::OkStatus();
}

// The first rate of a sweep that could not be followed, for each contestant and entry size. Later
// rounds end with the same rate.
using SaturatedRates = std::map<std::pair<std::string, std::string>, int>;

// Measures each workload, and adds the results to `run`.
absl::Status MeasureRound(const ReplicateOptions& options, int round, SaturatedRates* saturated,
                          Results* run) {
  if (options.turns > 1) return MeasureTogether(options, options.workloads, round, run);
  for (const Workload& workload : options.workloads) {
    const std::pair<std::string, std::string> swept = {workload.contestant(), EntryBytes(workload)};
    const auto found = saturated->find(swept);
    if (found != saturated->end() && workload.rate() > found->second) continue;
    const int counted = run->measurements_size();
    if (absl::Status s = MeasureTogether(options, {workload}, round, run); !s.ok()) return s;
    if (run->measurements_size() == counted) continue;
    const double reached = run->measurements().rbegin()->metrics().entries_per_second();
    if (options.is_sweep && reached < kSaturatedPart * workload.rate()) {
      saturated->emplace(swept, workload.rate());
    }
  }
  return absl::OkStatus();
}

// Removes the measurements of `round`, which is the last one.
void DropRound(int round, Results* run) {
  for (auto* const list : {run->mutable_measurements(), run->mutable_left_out()}) {
    while (!list->empty() && list->rbegin()->round() == round) list->RemoveLast();
  }
  run->set_rounds(round - 1);
}

// Runs all rounds, each with the workloads of all parts, and adds the complete ones to `run`.
absl::Status MeasureAll(const std::vector<ReplicateOptions>& parts, Results* run) {
  SaturatedRates saturated;
  for (int round = 1; round <= run->rounds(); ++round) {
    for (const ReplicateOptions& part : parts) {
      if (absl::Status s = MeasureRound(part, round, &saturated, run); !s.ok()) {
        // Ctrl-C also ends the members, whose errors would hide the cause.
        if (IsInterrupted()) {
          s = absl::CancelledError(
              absl::StrCat("interrupted in round ", round, " of ", run->rounds()));
        }
        DropRound(round, run);
        return s;
      }
    }
    if (absl::GetFlag(FLAGS_progress) && absl::GetFlag(FLAGS_overview)) {
      std::fprintf(stderr, "round %d of %d is done\n", round, run->rounds());
    }
  }
  return absl::OkStatus();
}

// Returns the options of each row of --overview, or else those of the flags as the only element.
absl::StatusOr<std::vector<ReplicateOptions>> PlanRun(const std::vector<std::string>& command,
                                                      const ReplicateFlags& flags,
                                                      const Machine& machine) {
  if (absl::GetFlag(FLAGS_overview)) return PlanOverview(command, flags, machine);
  absl::StatusOr<ReplicateOptions> options = ParseReplicateOptions(flags, machine);
  if (!options.ok()) return options.status();
  if (options->tls) {
    options->cluster.credentials = IssueCredentials(options->workloads[0].followers());
  }
  return std::vector<ReplicateOptions>{*std::move(options)};
}

// Moves a run on 127.0.0.1 to its own network namespace, so that the loopback device counts only
// its bytes. Returns a description of what is counted.
std::string Isolate(const std::vector<std::string>& hosts) {
  if (hosts != std::vector<std::string>{"127.0.0.1"}) {
    return absl::StrCat("the network device of ", hosts[0]);
  }
  if (!absl::GetFlag(FLAGS_admin_address).empty()) {
    return "the loopback device, including other programs";
  }
  const absl::Status isolated = UsePrivateLoopback();
  if (isolated.ok()) return "a loopback device of its own";
  return absl::StrCat("the loopback device, including other programs (", isolated.message(), ")");
}

// True if `text` is a positive number, with a unit of tc or without one.
bool IsRate(const std::string& text) {
  char* end = nullptr;
  if (!(std::strtod(text.c_str(), &end) > 0)) return false;
  for (const char* const prefix : {"", "k", "m", "g", "t", "ki", "mi", "gi", "ti"}) {
    for (const char* const unit : {"bit", "bps"}) {
      if (absl::EqualsIgnoreCase(end, absl::StrCat(prefix, unit))) return true;
    }
  }
  return *end == '\0';
}

// Moves the followers behind a line with the rate `rate`, and sets the hosts in `flags`.
absl::StatusOr<std::unique_ptr<NetPair>> MakeLine(const std::string& rate, ReplicateFlags* flags) {
  constexpr int kAttempts = 100;
  if (!IsRate(rate)) {
    return absl::InvalidArgumentError(
        absl::StrCat("'", rate, "' is not a rate such as 100mbit or 1gbit"));
  }
  absl::StatusOr<std::unique_ptr<NetPair>> line = NetPair::Enter([] {
    PrintError(absl::StrCat("--line: ", ServeMembers(NetPair::kThere, NetPair::kHere).message()));
  });
  if (!line.ok()) return line;
  if (absl::Status shaped = (*line)->Shape(rate); !shaped.ok()) return shaped;
  (*line)->StartOther();
  flags->hosts = {NetPair::kHere, NetPair::kThere};
  if (flags->followers == 0) flags->followers = 2;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    if (MemberProcess::StartOn(NetPair::kThere, NetPair::kHere, "follower").ok()) return line;
    absl::SleepFor(absl::Milliseconds(50));
  }
  return absl::UnavailableError("the followers do not start");
}

// Describes this machine, on which the leader has the IP address `host`.
Machine MachineWith(const std::string& host) {
  Machine machine;
  machine.cores = AllowedCores();
  machine.has_emulated_card = HasEmulatedCard();
  const RdmaProbe probe = ProbeRdma(host);
  if (probe.ok() && probe->empty()) return machine;
  const absl::Status& status = probe.ok() ? probe->front().status : probe.status();
  machine.has_rdma_port = status.ok();
  if (!absl::IsNotFound(status)) machine.rdma_obstacle = std::string(status.message());
  return machine;
}

int CheckFabric(const std::vector<std::string>& command) {
  check::CheckFlags flags;
  flags.check = absl::GetFlag(FLAGS_check);
  flags.options = absl::GetFlag(FLAGS_options);
  std::set<std::string> given = FlagNames(command);
  if (given.erase("seconds") > 0) flags.seconds = absl::GetFlag(FLAGS_seconds);
  for (const char* known : {"check", "options", "allow_debug_build"}) given.erase(known);
  if (!given.empty()) {
    return PrintError(absl::StrCat("--check cannot be combined with --", *given.begin()));
  }
  const absl::StatusOr<int> code = check::RunCheck(flags, HAWSER_VERSION);
  return code.ok() ? *code : PrintError(code.status().message());
}

int ServeLeader(const std::vector<std::string>& hosts) {
  SocketAddress leader;
  if (hosts.size() != 2 || !ToSocketAddress(hosts[1], 0, &leader) ||
      IsWildcard(hawser::HostOf(leader.get()))) {
    return PrintError(
        "--serve needs the IP address of this machine and that of the leader, for example "
        "--serve=10.0.0.2,10.0.0.1");
  }
  std::printf("Followers can run at %s for the leader at %s. Stop with Ctrl-C.\n", hosts[0].c_str(),
              hosts[1].c_str());
  std::fflush(stdout);
  return PrintError(ServeMembers(hosts[0], hosts[1]).message());
}

int Replicate(const std::vector<std::string>& command) {
  if (!IsOptimizedBuild() && !absl::GetFlag(FLAGS_allow_debug_build)) {
    return PrintError(
        "this is not an optimized build, so its times would not be valid results: build with "
        "'bazel run --config=opt //bench:replicate' or use --allow_debug_build");
  }
  // The strict mode of the emulated card would delay the members' frames on purpose.
  unsetenv("HAWSER_CARD_STRICT");
  if (FlagNames(command).count("check") > 0 || !absl::GetFlag(FLAGS_check).empty()) {
    return CheckFabric(command);
  }
  ReplicateFlags flags = ReadFlags();
  std::unique_ptr<NetPair> line;
  if (const std::string rate = absl::GetFlag(FLAGS_line); !rate.empty()) {
    absl::StatusOr<std::unique_ptr<NetPair>> made = MakeLine(rate, &flags);
    if (!made.ok()) return PrintError(absl::StrCat("--line: ", made.status().message()));
    line = *std::move(made);
  }
  if (flags.hosts.empty()) return PrintError("--hosts is empty");
  const absl::StatusOr<std::string> device = DeviceOf(flags.hosts[0]);
  if (!device.ok()) return PrintError(absl::StrCat("--hosts: ", device.status().message()));
  const absl::StatusOr<std::vector<ReplicateOptions>> parts =
      PlanRun(command, flags, MachineWith(flags.hosts[0]));
  if (!parts.ok()) return PrintError(parts.status().message());
  JsonFile json;
  if (absl::Status s = json.Open(absl::GetFlag(FLAGS_json)); !s.ok()) {
    return PrintError(s.message());
  }

  const bool overview = absl::GetFlag(FLAGS_overview);
  const ReplicateOptions& options = parts->front();
  Results run;
  run.set_schema_version(kSchemaVersion);
  run.set_benchmark("replicate");
  run.set_command(absl::StrJoin(command, " "));
  run.set_date(DateNow());
  run.set_version(HAWSER_VERSION);
  run.set_commit(WorkTreeCommit());
  run.set_libraries(BaselineLibraryVersions());
  if (!overview) run.set_placement(PlacementName(options.placement));
  run.set_tls(options.tls);
  *run.mutable_goal() = options.goal;
  run.set_rounds(options.rounds);
  run.set_counted_traffic(Isolate(flags.hosts));
  *run.mutable_not_run() = {options.not_run.begin(), options.not_run.end()};
  PostponeInterruption();
  absl::Status status = MeasureAll(*parts, &run);
  run.set_reference(ReferenceOf({run.measurements().begin(), run.measurements().end()}));
  status.Update(AddSummaries(&run));
  run.set_error(std::string(status.message()));
  if (overview) {
    for (const std::string& sentence : OverviewVerdict(run)) run.add_overview_verdict(sentence);
  }
  if (!run.summary().empty() || !run.left_out().empty()) {
    std::fputs((overview ? FormatOverview(run) : FormatTables(run)).c_str(), stdout);
    if (run.summary().empty() && json.HasEarlierResult()) return PrintError(status.message());
    if (absl::Status s = json.Write(run); !s.ok()) return PrintError(s.message());
  }
  return status.ok() ? 0 : PrintError(status.message());
}

}  // namespace
}  // namespace hawser::bench

int main(int argc, char** argv) {
  if (argc == 2 && absl::StartsWith(argv[1], hawser::bench::kMemberArgument)) {
    // The name of the member is not a flag.
    hawser::bench::ParseFlagsOrExit(1, argv, "");
    const bool checks =
        argv[1] == absl::StrCat(hawser::bench::kMemberArgument, hawser::bench::check::kNodeName);
    return checks ? hawser::bench::check::RunNode() : hawser::bench::RunMember();
  }
  hawser::SetHelpAndVersion("hawser-bench", __FILE__);
  const std::vector<std::string> command = hawser::bench::ParseFlagsOrExit(
      argc, argv,
      "Measures how fast a leader replicates entries to a majority over Hawser, plain TCP and "
      "plain gRPC streams. Each member is a separate process. See docs/benchmarking.md.");
  const std::vector<std::string> serve = absl::GetFlag(FLAGS_serve);
  if (!serve.empty()) return hawser::bench::ServeLeader(serve);
  const int code = hawser::bench::Replicate(command);
  hawser::bench::EndIfInterrupted();
  return code;
}
