#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_MEMORY_STATE_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_MEMORY_STATE_H_

// A state machine for the tests that need no database.

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <optional>
#include <string>

#include "examples/shard_state.h"

namespace hawser::etcd_raft {

// Starts empty, so a restart loads the snapshot. That has a file for each key, and one for the
// index.
class MemoryState : public example::ShardState {
 public:
  uint64_t applied_index() const override { return std::stoull(Get(kIndexKey).value_or("0")); }

  std::optional<std::string> Get(const std::string& key) const override {
    const auto found = values_.find(key);
    if (found == values_.end()) return std::nullopt;
    return found->second;
  }

  void Apply(uint64_t index, const example::Changes& changes) override {
    if (index <= applied_index()) return;
    for (const auto& [key, value] : changes) {
      if (value.has_value()) {
        values_[key] = *value;
      } else {
        values_.erase(key);
      }
    }
    values_[kIndexKey] = std::to_string(index);
  }

  void Export(const std::filesystem::path& snapshot) const override {
    std::filesystem::create_directory(snapshot);
    for (const auto& [key, value] : values_) std::ofstream(snapshot / key) << value;
  }

  void Import(const std::filesystem::path& snapshot) override {
    values_.clear();
    for (const std::filesystem::path& path : std::filesystem::directory_iterator(snapshot)) {
      std::ifstream file(path);
      values_[path.filename()].assign(std::istreambuf_iterator<char>(file), {});
    }
  }

  void Delete() override { values_.clear(); }

 private:
  static constexpr char kIndexKey[] = "index";

  std::map<std::string, std::string> values_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_MEMORY_STATE_H_
