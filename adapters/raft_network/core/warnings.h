#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_WARNINGS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_WARNINGS_H_

// Writes the log lines of a RaftNetwork.

#include <cstdint>
#include <map>
#include <mutex>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/log.h"
#include "transport/options.h"

namespace hawser::raft_network_internal {

inline std::string MemberName(GroupId group, uint64_t replica) {
  return absl::StrCat("member ", replica, group == 0 ? "" : absl::StrCat(" of group ", group));
}

// Each Context has one. Thread-safe.
class Warnings {
 public:
  // `options` must outlive this object.
  explicit Warnings(const Options* options) : options_(options) {}

  void Write(absl::string_view text) const {
    const LogScope scope(options_->node_id, &options_->log_sink);
    Log(LogLevel::kWarning, text);
  }

  void WriteError(const absl::Status& status) const {
    if (!status.ok()) Write(status.message());
  }

  // Writes the first and each hundredth line of a kind. There must be few kinds.
  void Repeat(const std::string& kind, absl::string_view text) {
    std::unique_lock<std::mutex> lock(mutex_);
    const uint64_t count = ++counts_[kind];
    lock.unlock();
    if (LogThis(count)) Write(absl::StrCat(text, " (", count, " so far)"));
  }

  void OfMemory(GroupId group, uint64_t sender) {
    Repeat("memory", absl::StrCat("a message of ", MemberName(group, sender),
                                  " is dropped, because there is no memory"));
  }

 private:
  const Options* const options_;
  std::mutex mutex_;
  std::map<std::string, uint64_t> counts_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_WARNINGS_H_
