#include "bench/libraft/commit_table.h"

#include <algorithm>
#include <cstdio>

#include "bench/report/table.h"

namespace hawser::bench {
namespace {

constexpr char kReference[] = "tcp";

}  // namespace

void CommitTable::Add(const CommitCase& what, const CommitResult& result) {
  std::vector<CommitResult>& results = results_[what];
  if (results.empty()) order_.push_back(what);
  results.push_back(result);
}

CommitTable::Row CommitTable::RowOf(const CommitCase& what) const {
  const std::vector<CommitResult>& results = results_.at(what);
  int elections = 0;
  for (const CommitResult& result : results) elections += result.elections;
  const auto [least, most] = std::minmax_element(
      results.begin(), results.end(), [](const CommitResult& a, const CommitResult& b) {
        return a.commits_per_second < b.commits_per_second;
      });
  return {MedianOf(results, &CommitResult::p50_us),
          MedianOf(results, &CommitResult::p99_us),
          MedianOf(results, &CommitResult::commits_per_second),
          least->commits_per_second,
          most->commits_per_second,
          elections};
}

void CommitTable::Print() const {
  Table table({"log", "entry", "transport", "p50 us, depth 1", "ratio to tcp", "p99 us",
               "commits/s, depth 64", "min-max", "ratio to tcp", "elections"});
  for (const CommitCase& what : order_) {
    const Row row = RowOf(what);
    std::string p50_ratio = "-";
    std::string rate_ratio = "-";
    const CommitCase reference = {what.log, what.entry_bytes, kReference};
    if (results_.count(reference) != 0) {
      const Row base = RowOf(reference);
      p50_ratio = Short(row.p50_us / base.p50_us);
      rate_ratio = Short(row.commits_per_second / base.commits_per_second);
    }
    table.Add({what.log, what.entry_bytes + " B", what.transport, Short(row.p50_us), p50_ratio,
               Short(row.p99_us), Short(row.commits_per_second),
               Short(row.rate_min) + "-" + Short(row.rate_max), rate_ratio,
               std::to_string(row.elections)});
  }
  std::printf("\n%s", table.Format().c_str());
}

}  // namespace hawser::bench
