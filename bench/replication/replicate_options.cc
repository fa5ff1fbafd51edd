#include "bench/replication/replicate_options.h"

#include <algorithm>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "bench/replication/contestants.h"
#include "bench/replication/remote_setup.h"
#include "bench/support/workload.h"
#include "transport/options.h"

namespace hawser::bench {
namespace {

constexpr int kMaxRounds = 1000;
constexpr double kMaxSeconds = 3600;
constexpr int64_t kMaxEntries = int64_t{1'000'000'000};
// The number of groups for which a stream keeps codec state.
constexpr int kMaxGroups = 16384;
constexpr int kMaxThreads = 64;
constexpr int64_t kMaxRate = 100'000'000;
// The warm-up phase takes 1 / kWarmUpPart of the measured time, but at least kMinWarmUpSeconds.
constexpr int kWarmUpPart = 5;
constexpr double kMinWarmUpSeconds = 0.1;
// The rates of --rate=sweep.
constexpr int kSweepRates[] = {1'000,   2'000,   5'000,   10'000,    20'000,    50'000,
                               100'000, 200'000, 500'000, 1'000'000, 2'000'000, 5'000'000};

template <typename T>
absl::Status CheckRange(absl::string_view flag, T value, T least, T most) {
  if (value >= least && value <= most) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "--", flag, "=", value, " is out of range: use a value from ", least, " to ", most));
}

absl::StatusOr<std::vector<int64_t>> ParseList(absl::string_view flag,
                                               const std::vector<std::string>& words, int64_t least,
                                               int64_t most) {
  if (words.empty()) return absl::InvalidArgumentError(absl::StrCat("--", flag, " is empty"));
  std::vector<int64_t> numbers;
  for (const std::string& word : words) {
    int64_t number;
    if (!absl::SimpleAtoi(word, &number)) {
      return absl::InvalidArgumentError(
          absl::StrCat("--", flag, ": '", word, "' is not a number; use a list such as 1,16,256"));
    }
    if (absl::Status status = CheckRange(flag, number, least, most); !status.ok()) return status;
    numbers.push_back(number);
  }
  return numbers;
}

absl::Status CheckAdminAddress(absl::string_view address) {
  int port;
  if (address.empty() || (absl::ConsumePrefix(&address, "127.0.0.1:") &&
                          absl::SimpleAtoi(address, &port) && port > 0 && port < 65000)) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "--admin_address must be 127.0.0.1 with a port below 65000, for example 127.0.0.1:7101"));
}

absl::Status CheckThreads(const ReplicateFlags& flags) {
  if (absl::Status s = CheckRange("threads", flags.threads, 1, kMaxThreads); !s.ok()) return s;
  if (flags.threads > flags.groups) {
    return absl::InvalidArgumentError(absl::StrCat("--threads=", flags.threads,
                                                   " is more than --groups=", flags.groups,
                                                   ": each thread needs a group"));
  }
  if (flags.threads == 1 || flags.ack_every == 1) return absl::OkStatus();
  return absl::InvalidArgumentError("--threads cannot be combined with --ack_every");
}

// Returns an error if a contestant cannot run with the threads or groups of these flags.
absl::Status CheckLoop(absl::string_view name, const ReplicateFlags& flags) {
  if (flags.threads > 1 && !HasReadyLoop(name)) {
    return absl::InvalidArgumentError(
        absl::StrCat("--threads: contestant ", name, " has no Ready loop"));
  }
  if (flags.groups > 1 && flags.ack_every > 1 && HasReadyLoop(name)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--ack_every: contestant ", name, " must respond to each message of several groups"));
  }
  return absl::OkStatus();
}

// Returns an error if a contestant cannot run with these flags.
absl::Status CheckAbilities(const Contestant& contestant, const ReplicateFlags& flags,
                            const Machine& machine) {
  if (flags.tls && !contestant.can_tls) {
    return absl::InvalidArgumentError(
        absl::StrCat("--tls: contestant ", contestant.name, " cannot use TLS"));
  }
  if (!flags.records.empty() && !contestant.can_vary) {
    return absl::InvalidArgumentError(
        absl::StrCat("--records: contestant ", contestant.name, " always sends the same bytes"));
  }
  if (flags.records.empty() && contestant.needs_records) {
    return absl::InvalidArgumentError(
        absl::StrCat("contestant ", contestant.name,
                     " compresses data; name a file with typical data in --records"));
  }
  if (contestant.needs_rdma && machine.has_emulated_card && flags.hosts.size() > 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        "contestant ", contestant.name, ": the emulated card cannot use --line or other hosts"));
  }
  if (contestant.needs_rdma && !machine.has_emulated_card && !machine.has_rdma_port) {
    const std::string why = machine.rdma_obstacle.empty()
                                ? " is not the address of an RDMA port; hawserctl doctor lists the "
                                  "addresses for --hosts"
                                : absl::StrCat(" has no working RDMA: ", machine.rdma_obstacle);
    return absl::InvalidArgumentError(
        absl::StrCat("contestant ", contestant.name, ": ", flags.hosts[0], why,
                     "\nTo emulate a card: hawser-card run DIRECTORY hawser-bench ..."));
  }
  return CheckLoop(contestant.name, flags);
}

// Returns the contestants with the given names, or all that can run if there are no names.
// In that case, adds the reasons for the others to `not_run`.
absl::StatusOr<std::vector<const Contestant*>> ParseContestants(const ReplicateFlags& flags,
                                                                const Machine& machine,
                                                                std::vector<std::string>* not_run) {
  std::vector<const Contestant*> contestants;
  for (const Contestant& contestant : AllContestants()) {
    if (!flags.contestants.empty()) break;
    if (const absl::Status able = CheckAbilities(contestant, flags, machine); able.ok()) {
      contestants.push_back(&contestant);
    } else {
      not_run->emplace_back(able.message().substr(0, able.message().find('\n')));
    }
  }
  for (const std::string& name : flags.contestants) {
    const Contestant* contestant = FindContestant(name);
    if (contestant == nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(
          "--contestants: unknown contestant '", name, "'; known contestants: ",
          absl::StrJoin(AllContestants(), ", ",
                        [](std::string* out, const Contestant& c) { out->append(c.name); })));
    }
    if (std::find(contestants.begin(), contestants.end(), contestant) != contestants.end()) {
      return absl::InvalidArgumentError(absl::StrCat("--contestants names '", name, "' twice"));
    }
    if (absl::Status s = CheckAbilities(*contestant, flags, machine); !s.ok()) return s;
    contestants.push_back(contestant);
  }
  return contestants;
}

absl::StatusOr<Storage> ParseStorage(absl::string_view name) {
  if (name == "none") return NOT_STORED;
  if (name == "copy") return COPIED;
  if (name == "write") return WRITTEN;
  if (name == "sync") return SYNCED;
  return absl::InvalidArgumentError(
      absl::StrCat("--storage=", name, " is invalid: use none, copy, write or sync"));
}

absl::Status ParsePhases(const ReplicateFlags& flags, ReplicateOptions* options) {
  if (flags.entries != 0) {
    if (absl::Status s = CheckRange<int64_t>("entries", flags.entries, 1, kMaxEntries); !s.ok()) {
      return s;
    }
    const auto entries = static_cast<uint32_t>(flags.entries);
    options->goal.set_entries(entries);
    options->warm_up.set_entries(std::max<uint32_t>(1, entries / kWarmUpPart));
    return absl::OkStatus();
  }
  if (absl::Status s = CheckRange("seconds", flags.seconds, 0.01, kMaxSeconds); !s.ok()) return s;
  options->goal.set_seconds(flags.seconds);
  options->warm_up.set_seconds(std::max(kMinWarmUpSeconds, flags.seconds / kWarmUpPart));
  return absl::OkStatus();
}

// Parses --entry_bytes. Each item is a size, such as 64, or two limits, such as 64-4096.
absl::StatusOr<std::vector<std::pair<int64_t, int64_t>>> ParseSizes(
    const std::vector<std::string>& items) {
  std::vector<std::pair<int64_t, int64_t>> sizes;
  for (const std::string& item : items) {
    absl::StatusOr<std::vector<int64_t>> limits =
        ParseList("entry_bytes", absl::StrSplit(item, absl::MaxSplits('-', 1)), 1,
                  static_cast<int64_t>(kMaxMessageBytes));
    if (!limits.ok()) return limits.status();
    if (limits->front() > limits->back()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--entry_bytes=", item, ": the first limit must not be larger"));
    }
    sizes.emplace_back(limits->front(), limits->back());
  }
  if (sizes.empty()) return absl::InvalidArgumentError("--entry_bytes is empty");
  return sizes;
}

// How many entries are uncommitted, or how many are appended in a second.
struct Load {
  int depth;
  int rate;  // 0 in a closed loop.
};

absl::StatusOr<std::vector<Load>> ParseLoads(const ReplicateFlags& flags, bool* is_sweep) {
  std::vector<Load> loads;
  *is_sweep = flags.rate == std::vector<std::string>{"sweep"};
  if (*is_sweep) {
    for (const int rate : kSweepRates) loads.push_back({kMaxDepth, rate});
    return loads;
  }
  const bool closed = flags.rate.empty();
  const int depth_max = flags.groups > 1 ? kMaxDepthOfGroups : kMaxDepth;
  absl::StatusOr<std::vector<int64_t>> numbers = closed
                                                     ? ParseList("depth", flags.depth, 1, depth_max)
                                                     : ParseList("rate", flags.rate, 1, kMaxRate);
  if (!numbers.ok()) return numbers.status();
  for (const int64_t number : *numbers) {
    const auto value = static_cast<int>(number);
    loads.push_back(closed ? Load{value, 0} : Load{kMaxDepth, value});
  }
  return loads;
}

absl::Status CheckWorkload(const Workload& workload) {
  if (workload.depth() > kMaxDepth && !HasReadyLoop(workload.contestant())) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--depth=", workload.depth(), " is more than the ", kMaxDepth, " of contestant ",
        workload.contestant(), ": choose contestants whose names end with _network"));
  }
  if (workload.entries_per_message() > workload.depth()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--entries_per_message=", workload.entries_per_message(), " is more than --depth=",
        workload.depth(), ": no message would ever be full; lower it or remove this depth"));
  }
  const size_t message_bytes =
      size_t{workload.max_entry_bytes()} * static_cast<size_t>(workload.entries_per_message());
  if (message_bytes > kMaxMessageBytes) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--entry_bytes=", workload.max_entry_bytes(),
        " times --entries_per_message=", workload.entries_per_message(), " is ", message_bytes,
        " bytes per message, but the limit is ", kMaxMessageBytes, ": lower one of them"));
  }
  return absl::OkStatus();
}

absl::Status ParseWorkloads(const ReplicateFlags& flags, const Machine& machine, int followers,
                            ReplicateOptions* options) {
  const auto sizes = ParseSizes(flags.entry_bytes);
  if (!sizes.ok()) return sizes.status();
  const absl::StatusOr<std::vector<Load>> loads = ParseLoads(flags, &options->is_sweep);
  if (!loads.ok()) return loads.status();
  const absl::StatusOr<std::vector<const Contestant*>> contestants =
      ParseContestants(flags, machine, &options->not_run);
  if (!contestants.ok()) return contestants.status();
  const auto uses_rdma = [](const Contestant* each) { return each->needs_rdma; };
  if (flags.registered_memory &&
      std::none_of(contestants->begin(), contestants->end(), uses_rdma)) {
    return absl::InvalidArgumentError(
        "--registered_memory needs the contestant hawser_rdma, and --hosts with RDMA ports");
  }
  const absl::StatusOr<Storage> storage = ParseStorage(flags.storage);
  if (!storage.ok()) return storage.status();
  Workload workload;
  workload.set_followers(followers);
  workload.set_entries_per_message(flags.entries_per_message);
  workload.set_ack_every(flags.ack_every);
  workload.set_groups(flags.groups);
  workload.set_threads(flags.threads);
  workload.set_storage(*storage);
  workload.set_records(flags.records);
  workload.set_registered_memory(flags.registered_memory);
  if (absl::Status status = ParseNodeOptions(flags.options, &workload); !status.ok()) return status;
  if (absl::Status status = CheckRemoteOptions(workload); !status.ok() && flags.hosts.size() > 1) {
    return absl::InvalidArgumentError(absl::StrCat("--options: ", status.message()));
  }
  for (const auto& [least, most] : *sizes) {
    for (const Load& load : *loads) {
      workload.set_entry_bytes(static_cast<uint32_t>(least));
      workload.set_max_entry_bytes(static_cast<uint32_t>(most));
      workload.set_depth(load.depth);
      workload.set_rate(load.rate);
      for (const Contestant* contestant : *contestants) {
        workload.set_contestant(contestant->name);
        if (absl::Status status = CheckWorkload(workload); !status.ok()) return status;
        workload.set_spin(options->placement == Placement::kSpin && contestant->can_spin);
        workload.set_emulated(contestant->needs_rdma && machine.has_emulated_card);
        options->workloads.push_back(workload);
      }
    }
  }
  return absl::OkStatus();
}

absl::Status ParsePlaces(const ReplicateFlags& flags, const Machine& machine, int followers,
                         ReplicateOptions* options) {
  const bool one_host = flags.hosts.size() == 1;
  const std::string name =
      !flags.placement.empty() ? flags.placement : std::string(one_host ? "one" : "free");
  const absl::StatusOr<Placement> placement = ParsePlacement(name);
  if (!placement.ok()) return placement.status();
  options->placement = *placement;
  options->cluster.hosts = flags.hosts;
  if (!one_host) {
    // The members do not share cores, so none is bound to a core.
    options->cluster.cores.resize(1);
    if (*placement == Placement::kFree || *placement == Placement::kSpin) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        "--placement=", name, " is for members on one host: use free or spin with several"));
  }
  absl::StatusOr<CorePlan> cores = PlanCores(*placement, followers, machine.cores);
  if (!cores.ok()) return cores.status();
  options->cluster.cores = *std::move(cores);
  return absl::OkStatus();
}

// Returns an error if the clusters of a round cannot wait for their turns side by side.
absl::Status CheckTurns(const ReplicateFlags& flags, const ReplicateOptions& options) {
  const bool conflicts =
      options.is_sweep || options.placement == Placement::kSpin || !flags.admin_address.empty();
  if (options.turns == 1 || !conflicts) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "--turns cannot be combined with --rate=sweep, --placement=spin or --admin_address");
}

}  // namespace

absl::Status ParseNodeOptions(absl::string_view text, Workload* workload) {
  for (const absl::string_view option : absl::StrSplit(text, ' ', absl::SkipEmpty())) {
    const auto [name, value] = SplitOption(option);
    if (const absl::Status status = Options().Set(name, value); !status.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("--options: ", status.message(), "; spaces separate the options"));
    }
    workload->add_options(std::string(option));
  }
  return absl::OkStatus();
}

absl::StatusOr<ReplicateOptions> ParseReplicateOptions(const ReplicateFlags& flags,
                                                       const Machine& machine) {
  if (flags.hosts.empty()) return absl::InvalidArgumentError("--hosts is empty");
  const int hosts = static_cast<int>(flags.hosts.size());
  const int followers = flags.followers != 0 ? flags.followers : hosts == 1 ? 2 : hosts - 1;
  ReplicateOptions options;
  absl::Status status;
  status.Update(CheckRange("followers", followers, 1, kMaxFollowers));
  status.Update(CheckRange("rounds", flags.rounds, 1, kMaxRounds));
  status.Update(CheckRange("turns", flags.turns, 1, kMaxRounds));
  status.Update(CheckRange("entries_per_message", flags.entries_per_message, 1, kMaxDepth));
  status.Update(CheckRange("ack_every", flags.ack_every, 1, kMaxDepth));
  status.Update(CheckRange("groups", flags.groups, 1, kMaxGroups));
  status.Update(CheckThreads(flags));
  status.Update(CheckAdminAddress(flags.admin_address));
  status.Update(CheckRange("timeout_seconds", flags.timeout_seconds, 1.0, 2 * kMaxSeconds));
  if (!status.ok()) return status;
  options.rounds = flags.rounds;
  options.turns = flags.turns;
  options.tls = flags.tls;
  options.cluster.admin_address = flags.admin_address;
  options.cluster.count_system_calls = flags.count_system_calls;
  if (status = ParsePhases(flags, &options); !status.ok()) return status;
  options.timeout_ms = static_cast<int>((flags.timeout_seconds + options.goal.seconds()) * 1000);
  if (status = ParsePlaces(flags, machine, followers, &options); !status.ok()) return status;
  if (status = ParseWorkloads(flags, machine, followers, &options); !status.ok()) return status;
  if (status = CheckTurns(flags, options); !status.ok()) return status;
  return options;
}

}  // namespace hawser::bench
