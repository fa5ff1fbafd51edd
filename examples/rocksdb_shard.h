#ifndef HAWSER_EXAMPLES_ROCKSDB_SHARD_H_
#define HAWSER_EXAMPLES_ROCKSDB_SHARD_H_

// Stores the keys of a shard and its applied index in RocksDB. Link with -lrocksdb.
// docs/rocksdb.md is the guide.

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "shard_state.h"

namespace example {

inline void Check(const rocksdb::Status& status) {
  if (status.ok()) return;
  std::cerr << status.ToString() << "\n";
  std::abort();
}

// Opens a database, or creates an empty one.
inline std::unique_ptr<rocksdb::DB> OpenDatabase(const std::filesystem::path& directory) {
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* database = nullptr;
  Check(rocksdb::DB::Open(options, directory, &database));
  return std::unique_ptr<rocksdb::DB>(database);
}

// The reads and writes that rocksdb_own_database.h and rocksdb_shared_database.h have in common.
// All that belongs to the shard, including its applied index, has keys that begin with `prefix`.
class RocksDbShard : public ShardState {
 public:
  virtual rocksdb::DB* database() const = 0;

  uint64_t applied_index() const override { return std::stoull(Read(IndexKey()).value_or("0")); }

  std::optional<std::string> Get(const std::string& key) const override {
    return Read(DataKey(key));
  }

  // The Raft's log has the entry, so the write needs no log of RocksDB. Without syncs, that log can
  // lose a write at a power loss and keep a later one.
  void Apply(uint64_t index, const Changes& changes) override {
    if (index <= applied_index()) return;
    rocksdb::WriteBatch batch;
    for (const auto& [key, value] : changes) {
      Check(value.has_value() ? batch.Put(DataKey(key), *value) : batch.Delete(DataKey(key)));
    }
    Check(batch.Put(IndexKey(), std::to_string(index)));
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    Check(database()->Write(options, &batch));
  }

 protected:
  explicit RocksDbShard(std::string prefix) : prefix_(std::move(prefix)) {}

 private:
  std::string IndexKey() const { return prefix_ + "applied"; }
  std::string DataKey(const std::string& key) const { return prefix_ + "data/" + key; }

  std::optional<std::string> Read(const std::string& key) const {
    std::string value;
    const rocksdb::Status status = database()->Get(rocksdb::ReadOptions(), key, &value);
    if (status.IsNotFound()) return std::nullopt;
    Check(status);
    return value;
  }

  const std::string prefix_;
};

}  // namespace example

#endif  // HAWSER_EXAMPLES_ROCKSDB_SHARD_H_
