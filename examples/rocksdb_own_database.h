#ifndef HAWSER_EXAMPLES_ROCKSDB_OWN_DATABASE_H_
#define HAWSER_EXAMPLES_ROCKSDB_OWN_DATABASE_H_

// The recipe for one RocksDB database for each shard. docs/rocksdb.md is the guide.

#include <rocksdb/db.h>
#include <rocksdb/utilities/checkpoint.h>

#include <filesystem>
#include <memory>
#include <utility>

#include "durable_files.h"
#include "rocksdb_shard.h"

namespace example {

// A shard whose snapshots are checkpoints of its database. `directory` belongs to this shard, and
// must be on the file system of its snapshots.
class OwnDatabaseShard : public RocksDbShard {
 public:
  explicit OwnDatabaseShard(fs::path directory)
      : RocksDbShard(/*prefix=*/""), directory_(std::move(directory)) {
    CreateAndSync(directory_);
    Sync(directory_);  // A killed process can have left a rename that is not on the disk.
    database_ = OpenDatabase(directory_ / "live");
  }

  rocksdb::DB* database() const override { return database_.get(); }

  void Export(const fs::path& snapshot) const override {
    rocksdb::Checkpoint* checkpoint = nullptr;
    Check(rocksdb::Checkpoint::Create(database(), &checkpoint));
    Check(std::unique_ptr<rocksdb::Checkpoint>(checkpoint)->CreateCheckpoint(snapshot));
  }

  // Opens a copy, because RocksDB changes the directory that it opens.
  void Import(const fs::path& snapshot) override {
    CopyCheckpoint(snapshot, directory_ / "next");
    Delete();
    RenameAndSync(directory_ / "next", directory_ / "live");
    database_ = OpenDatabase(directory_ / "live");
  }

  // Renames the database first, so that a crash cannot leave a part of it under its name.
  void Delete() override {
    database_.reset();
    fs::remove_all(directory_ / "deleted");
    RenameAndSync(directory_ / "live", directory_ / "deleted");
    fs::remove_all(directory_ / "deleted");
  }

 private:
  // RocksDB never changes a table or a blob file, so a hard link serves as its copy.
  static void CopyCheckpoint(const fs::path& from, const fs::path& to) {
    fs::remove_all(to);
    fs::create_directory(to);
    for (const fs::path& file : fs::directory_iterator(from)) {
      if (file.extension() == ".sst" || file.extension() == ".blob") {
        fs::create_hard_link(file, to / file.filename());
      } else {
        fs::copy(file, to / file.filename());
      }
    }
    SyncWithFiles(to);
  }

  const fs::path directory_;
  std::unique_ptr<rocksdb::DB> database_;
};

}  // namespace example

#endif  // HAWSER_EXAMPLES_ROCKSDB_OWN_DATABASE_H_
