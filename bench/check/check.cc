#include "bench/check/check.h"

#include <unistd.h>

#include <cstdio>
#include <fstream>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "bench/check/check_plan.h"
#include "bench/check/check_report.h"
#include "bench/check/checked_data.h"
#include "bench/check/commit_times.h"
#include "bench/check/fabric_probe.h"
#include "bench/check/machine_check.h"
#include "bench/check/partner.h"
#include "bench/check/stream_checks.h"
#include "bench/replication/host.h"
#include "bench/replication/member.h"
#include "bench/replication/member_process.h"
#include "bench/replication/replicate_options.h"
#include "bench/report/json_file.h"
#include "bench/support/network.h"
#include "transport/link/address.h"

namespace hawser::bench::check {
namespace {

constexpr double kWatchSecondsMax = 120;

void PrintNow(const std::string& text) {
  std::fputs(text.c_str(), stdout);
  std::fflush(stdout);
}

absl::StatusOr<std::vector<std::string>> ParseCheckHosts(const std::vector<std::string>& words) {
  if (words == std::vector<std::string>{"rehearsal"}) {
    if (HasEmulatedCard()) return std::vector<std::string>{"127.0.0.1"};
    return absl::InvalidArgumentError(
        "a rehearsal needs the emulated card: hawser-card run DIRECTORY hawser-bench "
        "--check=rehearsal");
  }
  // The two commands and the probe must spell an address alike.
  std::vector<std::string> hosts;
  for (const std::string& word : words) {
    SocketAddress address;
    if (!ToSocketAddress(word, 0, &address) || IsWildcard(HostOf(address.get()))) continue;
    hosts.push_back(HostOf(address.get()));
  }
  if (words.size() != 2 || hosts.size() != 2 || hosts[0] == hosts[1]) {
    return absl::InvalidArgumentError(
        "--check needs the IP address of this machine and that of the other one, for example "
        "--check=10.0.0.1,10.0.0.2, or else --check=rehearsal");
  }
  const absl::StatusOr<int> listener = ListenTcp(HostPort(hosts[0], 0));
  if (!listener.ok()) {
    return absl::InvalidArgumentError(absl::StrCat("--check: ", listener.status().message(),
                                                   "; name the address of this machine first"));
  }
  close(*listener);
  return hosts;
}

// Refuses the options that the check sets itself, and those whose values must stay out of its
// report.
absl::Status CheckOptionNames(const Workload& workload) {
  for (const std::string& option : workload.options()) {
    const std::string name = option.substr(0, option.find('='));
    for (const char* part : {"address", "_file", "_directory", "node_id", "cluster_id",
                             "tls_identities", "rdma_retry_ms", "rdma_quarantine_ms"}) {
      if (!absl::StrContains(name, part)) continue;
      return absl::InvalidArgumentError(absl::StrCat(
          "--options: leave out ", name,
          "; --check chooses its own ids, addresses, files and delays of the return to RDMA"));
    }
  }
  return absl::OkStatus();
}

absl::StatusOr<CheckPlan> PlanCheck(const CheckFlags& flags) {
  CheckPlan plan;
  const absl::StatusOr<std::vector<std::string>> hosts = ParseCheckHosts(flags.check);
  if (!hosts.ok()) return hosts.status();
  plan.hosts = *hosts;
  if (!(flags.seconds > 0 && flags.seconds <= kWatchSecondsMax)) {
    return absl::InvalidArgumentError(
        absl::StrCat("with --check, --seconds must be above 0 and at most ", kWatchSecondsMax));
  }
  plan.seconds = flags.seconds;
  if (absl::Status s = ParseNodeOptions(flags.options, &plan.workload); !s.ok()) return s;
  if (absl::Status s = CheckOptionNames(plan.workload); !s.ok()) return s;
  plan.workload.set_emulated(HasEmulatedCard());
  return plan;
}

// Runs the steps that follow the check of this machine.
absl::Status Lead(CheckPlan plan, const MachineFacts& own, Partner* partner, CheckReport* report) {
  absl::StatusOr<MachineFacts> other = own;
  if (plan.hosts.size() > 1) {
    other = partner->Connect(plan, own, report);
    if (!other.ok()) return other.status();
    report->AddMachine(2, *other);
    if (other->settings() != own.settings()) {
      return NotReady(absl::StrCat("both commands need the same version and flags\nMachine 1: ",
                                   own.settings(), "\nMachine 2: ", other->settings()));
    }
  }
  plan.has_iwarp = own.iwarp() || other->iwarp();
  absl::Status status = CheckStream(plan, report);
  if (status.ok()) status = partner->SwitchToFollowers();
  bool has_left_rdma = false;
  if (status.ok()) status = MeasureCommits(plan, report, &has_left_rdma);
  if (status.ok() && !has_left_rdma) return status;
  // The partner's processes end with it, which looks like a crash.
  if (absl::Status there = partner->SwitchToNodes(); !there.ok()) return there;
  if (status.ok()) status = ProbeFabric(plan, "a measurement has left RDMA", report);
  return IsSymptom(status) ? FindCause(plan, status.message(), report) : status;
}

// Returns the facts that do not depend on the machine.
MachineFacts FactsOfCommand(const CheckFlags& flags, const std::string& version) {
  const std::string commit = WorkTreeCommit();
  MachineFacts facts;
  facts.set_description(
      absl::StrCat("Hawser ", version, commit == "unknown" ? "" : ", commit " + commit, "\n"));
  facts.set_settings(absl::StrCat(
      version, " (protocol ", kProtocolVersion, ", data ", CheckedData(/*node=*/1).Hash(), ")",
      HasEmulatedCard() ? " on the emulated card" : "", " --seconds=", flags.seconds,
      " --options='", flags.options, "'"));
  return facts;
}

Outcome Conduct(const CheckPlan& plan, MachineFacts own, const std::string& title) {
  Partner partner;
  CheckReport report(title, [&partner](const std::string& text) {
    PrintNow(text);
    partner.Show(text);
  });
  // Both commands have the same two addresses, so they agree on who leads.
  const bool leads = plan.hosts.front() <= plan.hosts.back();
  report.BeginStep("The machines");
  const absl::Status ready = CheckMachine(HasEmulatedCard() ? kEmulatedCardHost : plan.hosts[0],
                                          ProbeRdma("0.0.0.0"), /*root=*/"", &own, &report);
  report.AddMachine(leads ? 1 : 2, own);
  if (!ready.ok()) return report.Finish(ready);
  if (plan.hosts.size() > 1) {
    report.Show(absl::StrCat("Waiting for --check=", plan.hosts[1], ",", plan.hosts[0],
                             " on the other machine. The check needs TCP port ", kServePort, "."));
  }
  if (!leads) {
    const absl::StatusOr<Outcome> outcome = ServeCheck(plan, own, PrintNow);
    return outcome.ok() ? *outcome : report.Finish(outcome.status());
  }
  Outcome outcome = report.Finish(Lead(plan, own, &partner, &report));
  partner.Finish(outcome);
  return outcome;
}

}  // namespace

absl::StatusOr<int> RunCheck(const CheckFlags& flags, const std::string& version) {
  const absl::StatusOr<CheckPlan> plan = PlanCheck(flags);
  if (!plan.ok()) return plan.status();
  const std::string date = DateNow();
  const std::string title =
      absl::StrCat("Check of a fabric, ", date,
                   flags.options.empty() ? "" : "\nOptions: ", WithoutAddresses(flags.options));
  PrintNow(title + "\n");
  const Outcome outcome = Conduct(*plan, FactsOfCommand(flags, version), title);
  const std::string& report = outcome.report();
  PrintNow(absl::StrCat("\n", report.substr(0, report.find("\n\n")), "\n"));
  // With the time in its name, the file replaces no earlier report.
  const std::string path = ResolveUserPath(
      absl::StrCat("hawser-check-", absl::StrReplaceAll(date, {{"-", ""}, {":", ""}}), ".txt"));
  if (!(std::ofstream(path) << report << std::flush)) {
    return absl::UnavailableError(absl::StrCat("cannot write ", path));
  }
  PrintNow(absl::StrCat("The report, without keys, host names and addresses: ", path, "\n"));
  return outcome.exit_code();
}

}  // namespace hawser::bench::check
