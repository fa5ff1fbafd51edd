#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_GENERATED_STATE_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_GENERATED_STATE_H_

// A log and a state machine for data whose bytes follow from its size. Both check all data that
// they get, and keep only the sizes. All classes are thread-safe.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <cstring>
#include <deque>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

namespace hawser {

using nuraft::ptr;
using nuraft::ulong;

inline ptr<nuraft::buffer> Generate(size_t bytes) {
  ptr<nuraft::buffer> data = nuraft::buffer::alloc(bytes);
  constexpr size_t kRunBytes = 4093;
  for (size_t at = 0; at < bytes; at += kRunBytes) {
    std::memset(data->data_begin() + at, static_cast<int>((bytes + at) % 251),
                std::min(kRunBytes, bytes - at));
  }
  return data;
}

inline bool IsGenerated(const nuraft::buffer& data) {
  return std::memcmp(data.data_begin(), Generate(data.size())->data_begin(), data.size()) == 0;
}

// Blocks threads while it is closed.
class Gate {
 public:
  void Pass() {
    std::unique_lock<std::mutex> lock(mu_);
    ++waiting_;
    opened_.wait(lock, [this] { return !closed_; });
    --waiting_;
  }
  void SetClosed(bool closed) {
    const std::lock_guard<std::mutex> lock(mu_);
    closed_ = closed;
    opened_.notify_all();
  }
  int waiting() {
    const std::lock_guard<std::mutex> lock(mu_);
    return waiting_;
  }

 private:
  std::mutex mu_;
  std::condition_variable opened_;
  bool closed_ = false;
  int waiting_ = 0;
};

class GeneratedLog final : public nuraft::log_store {
 public:
  ulong next_slot() const override {
    const Lock lock(mu_);
    return start_ + entries_.size();
  }
  ulong start_index() const override {
    const Lock lock(mu_);
    return start_;
  }
  ptr<nuraft::log_entry> last_entry() const override { return EntryAt(next_slot() - 1); }
  ptr<nuraft::log_entry> entry_at(ulong index) override { return EntryAt(index); }
  ulong term_at(ulong index) override { return Find(index).term; }
  ptr<std::vector<ptr<nuraft::log_entry>>> log_entries(ulong start, ulong end) override {
    if (start < start_index()) return nullptr;
    auto entries = std::make_shared<std::vector<ptr<nuraft::log_entry>>>();
    for (ulong index = start; index < end; ++index) entries->push_back(EntryAt(index));
    return entries;
  }

  ulong append(ptr<nuraft::log_entry>& entry) override {
    const ulong index = next_slot();
    write_at(index, entry);
    return index;
  }
  void write_at(ulong index, ptr<nuraft::log_entry>& entry) override {
    writes.Pass();
    const bool is_command = entry->get_val_type() == nuraft::log_val_type::app_log;
    EXPECT_TRUE(!is_command || IsGenerated(entry->get_buf()));
    const Lock lock(mu_);
    entries_.resize(index - start_);
    entries_.push_back({entry->get_term(), entry->get_buf().size(),
                        is_command ? nullptr : nuraft::buffer::clone(entry->get_buf())});
  }
  bool compact(ulong last_index) override {
    const Lock lock(mu_);
    for (; start_ <= last_index; ++start_) {
      if (!entries_.empty()) entries_.pop_front();
    }
    return true;
  }
  bool flush() override { return true; }
  ptr<nuraft::buffer> pack(ulong, nuraft::int32) override { return nullptr; }
  void apply_pack(ulong, nuraft::buffer&) override {}

  Gate writes;

 private:
  using Lock = std::lock_guard<std::mutex>;
  struct Entry {
    ulong term = 0;
    size_t bytes = 8;
    ptr<nuraft::buffer> config;  // Null for a command.
  };

  Entry Find(ulong index) const {
    const Lock lock(mu_);
    return index >= start_ && index - start_ < entries_.size() ? entries_[index - start_] : Entry();
  }
  ptr<nuraft::log_entry> EntryAt(ulong index) const {
    const Entry entry = Find(index);
    const bool is_command = entry.config == nullptr;
    return std::make_shared<nuraft::log_entry>(
        entry.term, is_command ? Generate(entry.bytes) : nuraft::buffer::clone(*entry.config),
        is_command ? nuraft::log_val_type::app_log : nuraft::log_val_type::conf, 0,
        /*has_crc32=*/false, 0, /*compute_crc=*/false);
  }

  mutable std::mutex mu_;
  ulong start_ = 1;
  std::deque<Entry> entries_;
};

class GeneratedMachine : public nuraft::state_machine {
 public:
  ptr<nuraft::buffer> commit(ulong index, nuraft::buffer&) override {
    committed_ = index;
    return Generate(result_bytes);
  }
  void commit_config(ulong index, ptr<nuraft::cluster_config>&) override { committed_ = index; }
  ulong last_commit_index() override { return committed_; }

  ptr<nuraft::snapshot> last_snapshot() override { return std::atomic_load(&snapshot_); }
  void create_snapshot(nuraft::snapshot& snapshot,
                       nuraft::async_result<bool>::handler_type& done) override {
    Keep(snapshot);
    bool success = true;
    ptr<std::exception> error;
    done(success, error);
  }
  int read_logical_snp_obj(nuraft::snapshot&, void*& cursor, ulong object,
                           ptr<nuraft::buffer>& data, bool& is_last) override {
    if (std::exchange(cursor, this) == nullptr) ++open_cursors;
    if (object > 0) later_reads.Pass();
    std::this_thread::sleep_for(std::chrono::milliseconds(read_ms));
    data = Generate(object_bytes);
    is_last = object + 1 == objects;
    return 0;
  }
  void free_user_snp_ctx(void*& cursor) override {
    if (std::exchange(cursor, nullptr) != nullptr) --open_cursors;
  }
  void save_logical_snp_obj(nuraft::snapshot&, ulong& object, nuraft::buffer& data, bool,
                            bool) override {
    EXPECT_TRUE(data.size() == object_bytes && IsGenerated(data));
    ++object;
  }
  bool apply_snapshot(nuraft::snapshot& snapshot) override {
    Keep(snapshot);
    committed_ = snapshot.get_last_log_idx();
    ++snapshots_applied;
    return true;
  }

  std::atomic<size_t> result_bytes{1};
  std::atomic<size_t> object_bytes{1024};
  std::atomic<ulong> objects{3};
  std::atomic<int> read_ms{0};  // How long it takes to read an object.
  std::atomic<int> snapshots_applied{0};
  std::atomic<int> open_cursors{0};
  Gate later_reads;  // For the objects that NuRaft reads while it handles a response.

 private:
  void Keep(nuraft::snapshot& snapshot) {
    std::atomic_store(&snapshot_, nuraft::snapshot::deserialize(*snapshot.serialize()));
  }

  std::atomic<ulong> committed_{0};
  ptr<nuraft::snapshot> snapshot_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_GENERATED_STATE_H_
