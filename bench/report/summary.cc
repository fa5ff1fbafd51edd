#include "bench/report/summary.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/shares_text.h"
#include "bench/report/json_file.h"
#include "bench/report/table.h"

namespace hawser::bench {
namespace {

// Returns text that is equal for equal workloads.
std::string KeyOf(const Workload& workload) { return workload.SerializeAsString(); }

// Returns text that is equal for workloads that differ only in the contestant.
std::string KeyWithoutContestant(Workload workload) {
  workload.clear_contestant();
  workload.clear_spin();
  workload.clear_emulated();
  return KeyOf(workload);
}

// Returns the p50 of each round. The turns of a round share their processes, so they count once.
std::map<int, double> LatencyByRound(const std::vector<Measurement>& measurements,
                                     const Workload& workload) {
  const std::string key = KeyOf(workload);
  std::map<int, std::vector<double>> turns;
  for (const Measurement& each : measurements) {
    if (KeyOf(each.workload()) == key) turns[each.round()].push_back(each.metrics().p50_us());
  }
  std::map<int, double> medians;
  for (const auto& [round, values] : turns) medians[round] = Median(values);
  return medians;
}

std::vector<double> RatiosByRound(const std::vector<Measurement>& measurements,
                                  const Workload& workload, const Workload& reference) {
  std::map<int, double> theirs = LatencyByRound(measurements, reference);
  std::vector<double> ratios;
  for (const auto& [round, ours] : LatencyByRound(measurements, workload)) {
    if (theirs[round] > 0) ratios.push_back(ours / theirs[round]);
  }
  return ratios;
}

// Returns Summary::limited_by.
std::string LimitsOf(const std::vector<Measurement>& measurements, const std::string& key) {
  double seconds = 0;
  std::map<std::string, double> waits;
  for (const Measurement& each : measurements) {
    if (KeyOf(each.workload()) != key) continue;
    seconds += each.seconds();
    for (const auto& wait : each.waited_seconds()) waits[wait.first] += wait.second;
  }
  std::vector<NamedShare> shares;
  for (const auto& [reason, waited] : waits) {
    // The waits include the end of a phase, in which the last entries drain.
    if (waited > 0) shares.push_back({reason, std::min(waited / seconds, 1.0)});
  }
  const std::string text = SharesText(std::move(shares));
  return text.empty() && !waits.empty() ? kLimitedByNothing : text;
}

void AddRatios(const std::vector<Measurement>& measurements, std::vector<Summary>* summaries) {
  const std::string name = ReferenceOf(measurements);
  for (const Summary& reference : *summaries) {
    if (reference.workload().contestant() != name) continue;
    const std::string key = KeyWithoutContestant(reference.workload());
    for (Summary& summary : *summaries) {
      if (KeyWithoutContestant(summary.workload()) != key) continue;
      const auto ratios = RatiosByRound(measurements, summary.workload(), reference.workload());
      if (ratios.empty()) continue;
      const Ratio ratio = RatioOf(ratios);
      summary.set_p50_ratio(ratio.median);
      if (&summary != &reference) summary.set_p50_verdict(ratio.Format());
    }
  }
}

}  // namespace

std::string ReferenceOf(const std::vector<Measurement>& measurements) {
  const auto has_run = [&](const char* name) {
    return std::any_of(measurements.begin(), measurements.end(), [name](const Measurement& each) {
      return each.workload().contestant() == name;
    });
  };
  return !has_run("tcp") && has_run("tcp_network") ? "tcp_network" : "tcp";
}

void AddRates(Measurement* measurement) {
  const double appended = std::max(1.0, measurement->appended());
  double cpu_seconds = 0;
  double context_switches = 0;
  double system_calls = 0;
  for (const Usage& usage : measurement->usage()) {
    cpu_seconds += usage.cpu_seconds();
    context_switches += usage.context_switches();
    system_calls += usage.system_calls();
  }
  Metrics* const metrics = measurement->mutable_metrics();
  metrics->set_entries_per_second(measurement->committed() /
                                  std::max(1e-9, measurement->seconds()));
  metrics->set_cpu_seconds_per_million_entries(cpu_seconds / appended * 1e6);
  metrics->set_bytes_per_entry(measurement->traffic_bytes() / appended);
  metrics->set_context_switches_per_entry(context_switches / appended);
  if (system_calls > 0) metrics->set_system_calls_per_entry(system_calls / appended);
}

std::vector<Summary> Summarize(const std::vector<Measurement>& measurements) {
  std::vector<Summary> summaries;
  for (const Measurement& first : measurements) {
    const std::string key = KeyOf(first.workload());
    const bool known = std::any_of(summaries.begin(), summaries.end(),
                                   [&key](const Summary& s) { return KeyOf(s.workload()) == key; });
    if (known) continue;
    std::vector<const google::protobuf::Message*> all;
    for (const Measurement& measurement : measurements) {
      if (KeyOf(measurement.workload()) == key) all.push_back(&measurement.metrics());
    }
    Summary& summary = summaries.emplace_back();
    *summary.mutable_workload() = first.workload();
    summary.set_rounds(static_cast<int>(all.size()));
    summary.set_limited_by(LimitsOf(measurements, key));
    SummarizeFields(all, summary.mutable_median(), summary.mutable_min(), summary.mutable_max());
  }
  AddRatios(measurements, &summaries);
  return summaries;
}

absl::Status AddSummaries(Results* run) {
  for (Summary& summary : Summarize({run->measurements().begin(), run->measurements().end()})) {
    *run->add_summary() = std::move(summary);
  }
  absl::Status status;
  for (const Measurement& each : run->left_out()) {
    const std::string key = KeyOf(each.workload());
    const auto found =
        std::find_if(run->mutable_summary()->begin(), run->mutable_summary()->end(),
                     [&key](const Summary& summary) { return KeyOf(summary.workload()) == key; });
    if (found != run->mutable_summary()->end()) {
      found->set_left_out(found->left_out() + 1);
    } else {
      status.Update(absl::UnavailableError(absl::StrCat(
          each.workload().contestant(),
          ": all measurements of a workload were left out: ", each.left_out_because())));
    }
  }
  return status;
}

}  // namespace hawser::bench
