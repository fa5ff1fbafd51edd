#ifndef HAWSER_BASE_SHARES_TEXT_H_
#define HAWSER_BASE_SHARES_TEXT_H_

// Formats named shares of a whole, for the status page, hawserctl and the benchmark.

#include <algorithm>
#include <cmath>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace hawser {

struct NamedShare {
  std::string name;
  double share = 0;  // From 0 to 1.
};

// Returns the shares of at least 1 %, the largest first: "network 92 %, window 3 %".
inline std::string SharesText(std::vector<NamedShare> shares) {
  std::stable_sort(shares.begin(), shares.end(),
                   [](const NamedShare& a, const NamedShare& b) { return a.share > b.share; });
  std::string text;
  for (const NamedShare& each : shares) {
    if (each.share < 0.01) break;
    absl::StrAppend(&text, text.empty() ? "" : ", ", each.name, " ", std::lround(100 * each.share),
                    " %");
  }
  return text;
}

}  // namespace hawser

#endif  // HAWSER_BASE_SHARES_TEXT_H_
