#ifndef HAWSER_BASE_LOG_LIMITER_H_
#define HAWSER_BASE_LOG_LIMITER_H_

// LogLimiter keeps a frequent failure from flooding the log, and from hiding another one.

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/string_view.h"
#include "base/log.h"
#include "base/mutex.h"

namespace hawser {

// Selects the first and every hundredth occurrence of each reason.
//
// Reasons that differ only in numbers, such as ports and sizes, count as one. Clients can choose
// parts of a text, so all reasons after the first kReasonsMax share one counter.
// Each log line that has a reason has one instance. Thread-safe.
class LogLimiter {
 public:
  static constexpr size_t kReasonsMax = 32;

  // Counts an occurrence of `reason`, and returns true if it should be logged.
  bool ShouldLog(absl::string_view reason) {
    std::string words;
    for (const char c : reason) {
      if (absl::ascii_isalpha(c) && words.size() < kComparedLettersMax) words.push_back(c);
    }
    MutexLock lock(&mu_);
    if (counts_.size() >= kReasonsMax && counts_.count(words) == 0) words.clear();
    return LogThis(++counts_[words]);
  }
  // Makes all reasons new again.
  void Reset() {
    MutexLock lock(&mu_);
    counts_.clear();
  }

 private:
  static constexpr size_t kComparedLettersMax = 256;

  Mutex mu_;
  std::map<std::string, uint64_t> counts_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_BASE_LOG_LIMITER_H_
