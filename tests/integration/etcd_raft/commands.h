#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_COMMANDS_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_COMMANDS_H_

// The commands of the replicated store. One that is lost, repeated or reordered changes the state.

#include <optional>
#include <string>

#include "examples/shard_state.h"

namespace hawser::etcd_raft {

// Each character is a key.
inline constexpr char kKeys[] = "abcd";

// Returns a command that appends `text` to the value of `key`.
inline std::string Append(char key, const std::string& text) { return key + text; }

inline std::string Erase(char key) { return {key}; }

// Returns what the data of an entry changes in `state`.
inline example::Changes ChangesOf(const std::string& command, const example::ShardState& state) {
  if (command.empty()) return {};
  const std::string key = command.substr(0, 1);
  if (command == key) return {{key, std::nullopt}};
  return {{key, state.Get(key).value_or("") + command.substr(1)}};
}

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_COMMANDS_H_
