#ifndef HAWSER_BENCH_REPORT_TABLE_H_
#define HAWSER_BENCH_REPORT_TABLE_H_

// Formats the tables and numbers of all benchmarks.

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace hawser::bench {

// A Table is printed in Markdown, with aligned columns. Columns that begin with a number are
// right-aligned.
class Table {
 public:
  explicit Table(std::vector<std::string> columns) : rows_{std::move(columns)} {}

  // Adds a row with one cell for each column.
  void Add(std::vector<std::string> cells) { rows_.push_back(std::move(cells)); }

  bool empty() const { return rows_.size() == 1; }
  std::string Format() const;

 private:
  // The names of the columns, then the rows.
  std::vector<std::vector<std::string>> rows_;
};

// Formats `value` with two decimals below 10, with one below 100, and otherwise with none.
std::string Short(double value);

// Returns a size such as "64 B" or "4 KiB".
std::string ByteSize(size_t bytes);

// Returns the median. `values` must not be empty.
double Median(std::vector<double> values);

// One of two equal contestants wins all of five rounds in 6 % of the runs.
inline constexpr int kRatioRoundsMin = 5;

// The median of the ratios within each round, and its range (docs/internals/benchmarks.md).
struct Ratio {
  // True if the rounds tell the two contestants apart.
  bool IsResolved() const { return rounds >= kRatioRoundsMin && (low > 1 || high < 1); }
  // Returns a text such as "1.20 (1.15 to 1.31)", which has a factor only if that is resolved.
  std::string Format() const;

  double median;
  double low;
  double high;
  int rounds;
};

// Returns the median with its confidence interval of 95 %. `ratios` must not be empty.
Ratio RatioOf(std::vector<double> ratios);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPORT_TABLE_H_
