#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_OCCURRENCES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_OCCURRENCES_H_

// Limits how often a repeated failure is logged.

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "base/log.h"

namespace hawser {

// Counts each reason for a log line separately, so that a frequent one hides no other. Each class
// that logs repeated failures owns one instance.
//
// Threads: every method can be called on any thread.
class NuRaftOccurrences {
 public:
  // Returns true for the first occurrence of `reason`, and for every hundredth.
  bool Count(const std::string& reason) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (counts_.size() > kReasonsMax) counts_.clear();
    return LogThis(++counts_[reason]);
  }

 private:
  static constexpr size_t kReasonsMax = 1024;

  std::mutex mu_;
  std::map<std::string, uint64_t> counts_;  // Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_OCCURRENCES_H_
