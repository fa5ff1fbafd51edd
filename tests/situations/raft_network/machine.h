#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_MACHINE_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_MACHINE_H_

// The state machine of a group.

#include <cstdint>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "hawser/transport/types.h"
#include "tests/situations/entries.h"
#include "tests/situations/member.h"
#include "tests/situations/raft_network/messages.h"

namespace hawser::situations {

// Has the numbers of all commands. One thread at a time changes it, and any thread can read it.
class Machine {
 public:
  explicit Machine(GroupId group) : group_(group) {}

  std::vector<uint64_t> history() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return history_;
  }

  uint64_t length() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return history_.size();
  }

  // Reports each entry with a digest of the history, so that the driver compares whole states.
  void Apply(const Entry& entry) {
    if (entry.type == Entry::kNormal && !entry.data.empty()) {
      const uint64_t number = NumberOf(entry.data.data(), entry.data.size());
      if (group_ != 0 && GroupOf(number) != group_) {
        Die("group " + std::to_string(group_) + " has a command with wrong bytes");
      }
      AddToDigest(number);
      const std::lock_guard<std::mutex> lock(mutex_);
      history_.push_back(number);
    }
    ReportFields(group_ * kIndexesOfGroup + entry.index,
                 {{"term", entry.term},
                  {"type", entry.type},
                  {"context", std::hash<std::string>()(entry.context)},
                  {"history", digest_}});
  }

  void Restore(const std::string& snapshot) {
    std::vector<uint64_t> history = DecodeSnapshot(snapshot.data(), snapshot.size());
    digest_ = 0;
    for (const uint64_t number : history) AddToDigest(number);
    const std::lock_guard<std::mutex> lock(mutex_);
    history_ = std::move(history);
  }

  // Returns the number for a command of at least 8 bytes in a group other than 0.
  static uint64_t NumberFor(GroupId group, uint64_t bytes, uint64_t random) {
    return bytes << 32 | group << 24 | (random & 0xffffff);
  }

 private:
  static constexpr uint64_t kIndexesOfGroup = 1000000000;

  static GroupId GroupOf(uint64_t number) { return number >> 24 & 0xff; }
  void AddToDigest(uint64_t number) { digest_ = (digest_ ^ number) * 1099511628211 + 1; }

  const GroupId group_;
  uint64_t digest_ = 0;
  mutable std::mutex mutex_;  // Protects `history_`.
  std::vector<uint64_t> history_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_MACHINE_H_
