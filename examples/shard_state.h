#ifndef HAWSER_EXAMPLES_SHARD_STATE_H_
#define HAWSER_EXAMPLES_SHARD_STATE_H_

// The state machine of one replica, for shard_snapshots.h. docs/rocksdb.md is the guide.

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>

namespace example {

// The new value of each key. A key without a value is deleted.
using Changes = std::map<std::string, std::optional<std::string>>;

// The keys of one shard, and the index of the last entry that they reflect. A crash can take the
// state back to an earlier index, but the keys always match the index. Only the thread of the
// shard's Raft uses it. An error of the disk ends the process.
class ShardState {
 public:
  virtual ~ShardState() = default;

  virtual uint64_t applied_index() const = 0;
  virtual std::optional<std::string> Get(const std::string& key) const = 0;

  // Takes the changes of a committed entry. Call it for each entry, also for one without changes.
  // Ignores an entry that the state reflects already, so the Raft can replay its log.
  virtual void Apply(uint64_t index, const Changes& changes) = 0;

  // Creates the directory `snapshot`, with files that have the state.
  virtual void Export(const std::filesystem::path& snapshot) const = 0;

  // Replaces the state by that in `snapshot`, whose files stay unchanged. A crash leaves the former
  // state, the new one, or an empty one with the index 0.
  virtual void Import(const std::filesystem::path& snapshot) = 0;

  // Deletes the state of a removed replica. Destroy the object afterwards.
  virtual void Delete() = 0;
};

}  // namespace example

#endif  // HAWSER_EXAMPLES_SHARD_STATE_H_
