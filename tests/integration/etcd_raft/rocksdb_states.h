#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_ROCKSDB_STATES_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_ROCKSDB_STATES_H_

// Gives the nodes of a test the states of the two recipes for RocksDB.

#include <filesystem>
#include <map>
#include <memory>
#include <string>

#include "examples/rocksdb_own_database.h"
#include "examples/rocksdb_shared_database.h"
#include "tests/integration/etcd_raft/node.h"

namespace hawser::etcd_raft {

inline constexpr char kOwnDatabase[] = "OwnDatabase";
inline constexpr char kSharedDatabase[] = "SharedDatabase";

inline OpenState OwnDatabases() {
  return [](const std::filesystem::path& node, GroupId group) {
    return std::make_unique<example::OwnDatabaseShard>(node / ("shard" + std::to_string(group)));
  };
}

// The database of a node is closed with its last shard.
inline OpenState SharedDatabases() {
  const auto opened = std::make_shared<std::map<std::string, std::weak_ptr<rocksdb::DB>>>();
  return [opened](const std::filesystem::path& node, GroupId group) {
    std::shared_ptr<rocksdb::DB> database = (*opened)[node].lock();
    if (database == nullptr) {
      database = example::OpenDatabase(node / "database");
      (*opened)[node] = database;
    }
    return std::make_unique<example::SharedDatabaseShard>(database, group);
  };
}

inline OpenState StatesOf(const std::string& recipe) {
  return recipe == kOwnDatabase ? OwnDatabases() : SharedDatabases();
}

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_ROCKSDB_STATES_H_
