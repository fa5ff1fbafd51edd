#include "bench/report/table.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace hawser::bench {

std::string Table::Format() const {
  const size_t columns = rows_[0].size();
  std::vector<int> widths(columns, 3);
  std::vector<bool> right(columns, false);
  for (const std::vector<std::string>& row : rows_) {
    for (size_t i = 0; i < columns; ++i) {
      widths[i] = std::max(widths[i], static_cast<int>(row[i].size()));
    }
  }
  for (size_t i = 0; i < columns && !empty(); ++i) {
    right[i] = !rows_[1][i].empty() && !absl::ascii_isalpha(rows_[1][i][0]);
  }
  std::string text;
  for (size_t number = 0; number < rows_.size(); ++number) {
    for (size_t i = 0; i < columns; ++i) {
      absl::StrAppendFormat(&text, "| %*s ", right[i] ? widths[i] : -widths[i], rows_[number][i]);
    }
    text += "|\n";
    if (number > 0) continue;
    for (size_t i = 0; i < columns; ++i) {
      absl::StrAppend(&text, "|-", std::string(static_cast<size_t>(widths[i]), '-'),
                      right[i] ? ":" : "-");
    }
    text += "|\n";
  }
  return text;
}

std::string Short(double value) {
  if (value >= 100) return absl::StrFormat("%.0f", value);
  if (value >= 10) return absl::StrFormat("%.1f", value);
  return absl::StrFormat("%.2f", value);
}

std::string ByteSize(size_t bytes) {
  if (bytes >= 1024 && bytes % 1024 == 0) return absl::StrCat(bytes / 1024, " KiB");
  return absl::StrCat(bytes, " B");
}

double Median(std::vector<double> values) {
  std::sort(values.begin(), values.end());
  const size_t middle = values.size() / 2;
  if (values.size() % 2 == 1) return values[middle];
  return (values[middle - 1] + values[middle]) / 2;
}

std::string Ratio::Format() const {
  if (rounds < kRatioRoundsMin) return "not resolved";
  return absl::StrCat(IsResolved() ? Short(median) : "not resolved", " (", Short(low), " to ",
                      Short(high), ")");
}

Ratio RatioOf(std::vector<double> ratios) {
  constexpr double kErrorAtEachEnd = 0.025;
  std::sort(ratios.begin(), ratios.end());
  const int count = static_cast<int>(ratios.size());
  // The number of values below the true median has a binomial distribution.
  double log_exactly = count * std::log(0.5);
  double at_most = std::exp(log_exactly);
  size_t outliers = 0;
  for (int below = 1; below < count; ++below) {
    log_exactly += std::log((count - below + 1.0) / below);
    at_most += std::exp(log_exactly);
    if (at_most > kErrorAtEachEnd) break;
    ++outliers;
  }
  return {Median(ratios), ratios[outliers], ratios[ratios.size() - 1 - outliers], count};
}

}  // namespace hawser::bench
