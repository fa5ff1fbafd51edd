#ifndef HAWSER_TESTS_SITUATIONS_NURAFT_STORAGE_H_
#define HAWSER_TESTS_SITUATIONS_NURAFT_STORAGE_H_

// The log and the state of a NuRaft server, in files that survive the process. No situation ends
// the kernel, so only what costs time in a measurement is synced: a measured log on disk, and the
// log, the term and the vote of a durable member. All classes except Journal are thread-safe.

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <filesystem>
#include <fstream>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "tests/situations/entries.h"
#include "tests/situations/member.h"
#include "tests/situations/nuraft/background_sync.h"

namespace hawser::situations {

using nuraft::buffer;
using nuraft::cs_new;
using nuraft::log_entry;
using nuraft::ptr;
using nuraft::ulong;
using Path = std::filesystem::path;

inline void SaveFile(const Path& path, const void* bytes, size_t count) {
  const Path unfinished = path.string() + ".new";
  std::ofstream(unfinished).write(static_cast<const char*>(bytes), count);
  std::filesystem::rename(unfinished, path);
}

inline void SaveFile(const Path& path, const buffer& content) {
  SaveFile(path, content.data_begin(), content.size());
}

inline void SyncFile(FILE* file) {
  if (std::fflush(file) != 0 || fdatasync(fileno(file)) != 0) Die("cannot sync a file");
}

// Returns nullptr if the file does not exist.
inline ptr<buffer> LoadFile(const Path& path) {
  if (!std::filesystem::exists(path)) return nullptr;
  ptr<buffer> content = buffer::alloc(std::filesystem::file_size(path));
  std::ifstream(path).read(reinterpret_cast<char*>(content->data_begin()), content->size());
  return content;
}

// A file to which numbered records are appended. Never shrinks.
class Journal {
 public:
  // Calls `replay` for each record in the file, and removes an incomplete record at its end.
  Journal(const Path& path, const std::function<void(ulong number, buffer& record)>& replay)
      : file_(std::fopen(path.c_str(), "a"), &std::fclose) {
    if (file_ == nullptr) Die("cannot open " + path.string());
    std::ifstream in(path);
    size_t complete_bytes = 0;
    for (Header header; in.read(reinterpret_cast<char*>(&header), sizeof header);) {
      const ptr<buffer> record = buffer::alloc(header.bytes);
      if (!in.read(reinterpret_cast<char*>(record->data_begin()), header.bytes)) break;
      replay(header.number, *record);
      complete_bytes += sizeof header + header.bytes;
    }
    std::filesystem::resize_file(path, complete_bytes);
  }

  void Append(ulong number, const buffer& record) {
    const Header header = {number, record.size()};
    std::fwrite(&header, sizeof header, 1, file_.get());
    std::fwrite(record.data_begin(), 1, record.size(), file_.get());
    has_unsynced_ = true;
  }

  // Returns false if there was nothing to sync.
  bool Sync() {
    if (!std::exchange(has_unsynced_, false)) return false;
    SyncFile(file_.get());
    return true;
  }

 private:
  struct Header {
    ulong number = 0;
    size_t bytes = 0;
  };

  const std::unique_ptr<FILE, int (*)(FILE*)> file_;
  bool has_unsynced_ = false;
};

inline bool SyncsInParallel() { return !FromEnvironment("MEMBER_PARALLEL").empty(); }

// Has the entries in memory, and a file for each. A measured log is never read again, and has at
// most one file. A durable log is a Journal.
class FileLog final : public nuraft::log_store {
 public:
  explicit FileLog(const CommandLine& command_line)
      : directory_(command_line.directory), is_measured_(command_line.is_measured()) {
    if (command_line.log == "disk") synced_.reset(std::fopen((directory_ / "log").c_str(), "w"));
    if (synced_ != nullptr && SyncsInParallel()) background_.emplace([this] { SyncMeasured(); });
    if (const ptr<buffer> start = LoadFile(directory_ / "start")) start_ = start->get_ulong();
    while (const ptr<buffer> entry = LoadFile(PathOf(next_slot()))) {
      entries_.push_back(Decode(*entry));
    }
    if (!command_line.is_durable()) return;
    journal_.emplace(directory_ / "entries", [this](ulong index, buffer& entry) {
      entries_.resize(index < start_ ? 0 : index - start_);
      if (index >= start_) entries_.push_back(Decode(entry));
    });
  }

  ulong next_slot() const override {
    const Lock lock(mu_);
    return start_ + entries_.size();
  }
  ulong start_index() const override {
    const Lock lock(mu_);
    return start_;
  }
  ptr<log_entry> last_entry() const override { return CopyOf(next_slot() - 1); }
  ptr<log_entry> entry_at(ulong index) override { return CopyOf(index); }
  ulong term_at(ulong index) override {
    const Lock lock(mu_);
    return Has(index) ? entries_[index - start_]->get_term() : 0;
  }

  ptr<std::vector<ptr<log_entry>>> log_entries(ulong start, ulong end) override {
    const Lock lock(mu_);
    auto entries = cs_new<std::vector<ptr<log_entry>>>();
    for (ulong index = start; index < end; ++index) {
      if (!Has(index)) return nullptr;
      entries->push_back(CopyOf(index));
    }
    return entries;
  }

  ulong append(ptr<log_entry>& entry) override {
    const ulong index = next_slot();
    write_at(index, entry);
    return index;
  }

  void write_at(ulong index, ptr<log_entry>& entry) override {
    for (uint64_t waited_ms = 0; waited_ms < ms_per_entry; ++waited_ms) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    const Lock lock(mu_);
    for (; next_slot() > index; entries_.pop_back()) {
      std::filesystem::remove(PathOf(next_slot() - 1));
    }
    if (journal_.has_value()) {
      journal_->Append(index, *Encode(*entry));
    } else if (!is_measured_) {
      SaveFile(PathOf(index), *Encode(*entry));
    }
    entry->get_buf().pos(0);
    entries_.push_back(CopyOf(*entry));
  }

  void end_of_append_batch(ulong start, ulong count) override {
    if (synced_ == nullptr) {
      flush();
      return;
    }
    for (ulong index = start; index < start + count; ++index) {
      const ptr<log_entry> entry = CopyOf(index);
      std::fwrite(entry->get_buf().data_begin(), 1, entry->get_buf().size(), synced_.get());
    }
    background_.has_value() ? background_->Request(next_slot() - 1) : SyncMeasured();
  }

  ulong last_durable_index() override {
    return background_.has_value() ? background_->synced_index() : next_slot() - 1;
  }
  std::optional<BackgroundSync>& background() { return background_; }

  bool compact(ulong last_index) override {
    const Lock lock(mu_);
    if (last_index < start_) return true;
    const ulong new_start = last_index + 1;
    SaveFile(directory_ / "start", &new_start, sizeof new_start);
    for (; !entries_.empty() && start_ < new_start; entries_.pop_front()) {
      std::filesystem::remove(PathOf(start_++));
    }
    start_ = new_start;
    return true;
  }

  bool flush() override {
    if (background_.has_value()) background_->Request(next_slot() - 1);  // For a configuration.
    if (!journal_.has_value()) return true;
    const Lock lock(mu_);
    if (journal_->Sync()) ++syncs;
    return true;
  }

  // NuRaft packs entries only if log_sync_stop_gap_ is not 0.
  ptr<buffer> pack(ulong, nuraft::int32) override { Die("NuRaft has called pack"); }
  void apply_pack(ulong, buffer&) override { Die("NuRaft has called apply_pack"); }

  // Reports the fields that a state machine can look up, unless a snapshot has replaced the entry.
  void ReportFieldsAt(ulong index) const {
    const Lock lock(mu_);
    if (!Has(index)) return;
    const log_entry& entry = *entries_[index - start_];
    ReportFields(index, {{"term", entry.get_term()},
                         {"type", entry.get_val_type()},
                         {"timestamp", entry.get_timestamp()},
                         {"crc", entry.get_crc32()}});
  }

  std::atomic<uint64_t> ms_per_entry{0};
  std::atomic<uint64_t> syncs{0};

 private:
  using Lock = std::lock_guard<std::recursive_mutex>;

  Path PathOf(ulong index) const { return directory_ / std::to_string(index); }
  bool Has(ulong index) const { return index >= start_ && index < next_slot(); }

  void SyncMeasured() {
    SyncFile(synced_.get());
    std::this_thread::sleep_for(SyncDelay());
    ++syncs;
  }

  // log_entry::serialize omits the timestamp.
  static ptr<buffer> Encode(log_entry& entry) {
    const ptr<buffer> rest = entry.serialize();
    ptr<buffer> record = buffer::alloc(sizeof(ulong) + rest->size());
    record->put(ulong{entry.get_timestamp()});
    record->put(*rest);
    return record;
  }
  static ptr<log_entry> Decode(buffer& record) {
    const ulong timestamp = record.get_ulong();
    ptr<log_entry> entry = log_entry::deserialize(record);
    entry->set_timestamp(timestamp);
    return entry;
  }

  // NuRaft changes the position in the buffer of an entry.
  static ptr<log_entry> CopyOf(const log_entry& entry) {
    return cs_new<log_entry>(entry.get_term(), buffer::clone(entry.get_buf()), entry.get_val_type(),
                             entry.get_timestamp(), entry.has_crc32(), entry.get_crc32(),
                             /*compute_crc=*/!entry.has_crc32());
  }
  ptr<log_entry> CopyOf(ulong index) const {
    const Lock lock(mu_);
    if (!Has(index)) return cs_new<log_entry>(0, buffer::alloc(sizeof(ulong)));
    return CopyOf(*entries_[index - start_]);
  }

  const Path directory_;
  const bool is_measured_;
  std::unique_ptr<FILE, int (*)(FILE*)> synced_{nullptr, &std::fclose};
  mutable std::recursive_mutex mu_;
  std::optional<Journal> journal_;
  ulong start_ = 1;
  std::deque<ptr<log_entry>> entries_;
  std::optional<BackgroundSync> background_;  // Its threads use the members above.
};

template <typename State>
auto IsReceivingSnapshot(const State& state, int) -> decltype(state.is_receiving_snapshot()) {
  return state.is_receiving_snapshot();
}
// NuRaft 3.0.0 does not store this, and refuses no appends after an interrupted snapshot.
inline bool IsReceivingSnapshot(const nuraft::srv_state&, ...) { return false; }

class FileState final : public nuraft::state_mgr {
 public:
  explicit FileState(const CommandLine& command_line)
      : id_(command_line.id),
        directory_(command_line.directory),
        log_(cs_new<FileLog>(command_line)) {
    if (command_line.is_durable()) {
      states_.emplace(directory_ / "states",
                      [this](ulong, buffer& state) { last_state_ = buffer::clone(state); });
    }
    if (std::filesystem::exists(directory_ / "config")) return;
    nuraft::cluster_config config;
    for (const auto& [id, address] : command_line.members) {
      if (!command_line.founds && id != id_) continue;
      config.get_servers().push_back(cs_new<nuraft::srv_config>(id, address));
    }
    save_config(config);
  }

  ptr<nuraft::cluster_config> load_config() override {
    const std::lock_guard<std::mutex> lock(mu_);
    return nuraft::cluster_config::deserialize(*LoadFile(directory_ / "config"));
  }
  void save_config(const nuraft::cluster_config& config) override {
    const std::lock_guard<std::mutex> lock(mu_);
    SaveFile(directory_ / "config", *config.serialize());
  }
  ptr<nuraft::srv_state> read_state() override {
    const std::lock_guard<std::mutex> lock(mu_);
    const ptr<buffer> state =
        last_state_ ? buffer::clone(*last_state_) : LoadFile(directory_ / "state");
    if (state == nullptr) return nullptr;
    ptr<nuraft::srv_state> result = nuraft::srv_state::deserialize(*state);
    is_receiving_snapshot_ = IsReceivingSnapshot(*result, 0);
    return result;
  }
  void save_state(const nuraft::srv_state& state) override {
    const std::lock_guard<std::mutex> lock(mu_);
    is_receiving_snapshot_ = IsReceivingSnapshot(state, 0);
    if (!states_.has_value()) return SaveFile(directory_ / "state", *state.serialize());
    last_state_ = state.serialize();
    states_->Append(state.get_term(), *last_state_);
    states_->Sync();
  }
  ptr<nuraft::log_store> load_log_store() override { return log_; }
  int server_id() override { return id_; }
  // NuRaft passes 0 when the server was removed.
  void system_exit(int code) override {
    if (code != 0) Die("NuRaft gives up with code " + std::to_string(code));
  }

  // NuRaft saves the configuration of a snapshot after it has applied it, which a kill can prevent.
  void AdoptConfigOf(const nuraft::snapshot& snapshot) {
    const nuraft::cluster_config& config = *snapshot.get_last_config();
    if (config.get_log_idx() > load_config()->get_log_idx()) save_config(config);
  }

  FileLog& log() { return *log_; }
  // True from the first block of a snapshot to the last block of that or a later one.
  bool is_receiving_snapshot() const { return is_receiving_snapshot_; }

 private:
  const int id_;
  const Path directory_;
  const ptr<FileLog> log_;
  std::atomic<bool> is_receiving_snapshot_{false};
  std::mutex mu_;
  std::optional<Journal> states_;  // Only a durable member has it.
  ptr<buffer> last_state_;         // The last record of states_.
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_NURAFT_STORAGE_H_
