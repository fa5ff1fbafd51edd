#ifndef HAWSER_EXAMPLES_ROCKSDB_SHARED_DATABASE_H_
#define HAWSER_EXAMPLES_ROCKSDB_SHARED_DATABASE_H_

// The recipe for one RocksDB database for all shards. docs/rocksdb.md is the guide.

#include <rocksdb/db.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/write_batch.h>

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "durable_files.h"
#include "rocksdb_shard.h"

namespace example {

// A shard that has a range of keys in the node's database. Its snapshots have one table file with
// that range. The applied index is in the range too, so an empty shard also has a table.
class SharedDatabaseShard : public RocksDbShard {
 public:
  // A smaller table is copied key by key, because many ingestions make RocksDB stall all writes.
  static constexpr uint64_t kIngestedBytesMin = 1 << 20;

  SharedDatabaseShard(std::shared_ptr<rocksdb::DB> database, uint64_t shard)
      : RocksDbShard(/*prefix=*/std::to_string(shard) + "/"),
        database_(std::move(database)),
        begin_(std::to_string(shard) + "/"),
        end_(std::to_string(shard) + "0") {}  // "0" follows "/" in ASCII.

  rocksdb::DB* database() const override { return database_.get(); }

  void Export(const fs::path& snapshot) const override {
    fs::create_directory(snapshot);
    rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), database_->GetOptions());
    Check(writer.Open(snapshot / kTable));
    const rocksdb::Slice end = end_;
    rocksdb::ReadOptions options;
    options.iterate_upper_bound = &end;
    const std::unique_ptr<rocksdb::Iterator> each(database_->NewIterator(options));
    for (each->Seek(begin_); each->Valid(); each->Next()) {
      Check(writer.Put(each->key(), each->value()));
    }
    Check(each->status());
    Check(writer.Finish());
  }

  // Each of the two steps is atomic, and changes the applied index together with the keys.
  void Import(const fs::path& snapshot) override {
    Delete();
    if (fs::file_size(snapshot / kTable) >= kIngestedBytesMin) {
      Ingest(snapshot / kTable);
    } else {
      CopyKeys(snapshot / kTable);
    }
  }

  void Delete() override {
    rocksdb::WriteOptions options;
    options.sync = true;
    Check(database_->DeleteRange(options, database_->DefaultColumnFamily(), begin_, end_));
  }

 private:
  static constexpr char kTable[] = "shard.sst";

  void Ingest(const fs::path& table) {
    rocksdb::IngestExternalFileOptions options;
    options.move_files = false;  // The snapshot keeps its file, so that this replica can send it.
    Check(database_->IngestExternalFile({table.string()}, options));
  }

  void CopyKeys(const fs::path& table) {
    rocksdb::SstFileReader reader(database_->GetOptions());
    Check(reader.Open(table));
    rocksdb::WriteBatch batch;
    const std::unique_ptr<rocksdb::Iterator> each(reader.NewIterator(rocksdb::ReadOptions()));
    for (each->SeekToFirst(); each->Valid(); each->Next()) {
      Check(batch.Put(each->key(), each->value()));
    }
    Check(each->status());
    Check(database_->Write(rocksdb::WriteOptions(), &batch));
  }

  const std::shared_ptr<rocksdb::DB> database_;
  const std::string begin_;
  const std::string end_;
};

}  // namespace example

#endif  // HAWSER_EXAMPLES_ROCKSDB_SHARED_DATABASE_H_
