#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_MEMORY_STATE_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_MEMORY_STATE_H_

// What a NuRaft server stores, in memory.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace hawser {

// The numbers that were committed. Survives its server.
class MemoryMachine final : public nuraft::state_machine {
 public:
  nuraft::ptr<nuraft::buffer> commit(nuraft::ulong index, nuraft::buffer& data) override {
    if (before_commit) before_commit();
    const std::lock_guard<std::mutex> lock(mu_);
    if (index <= committed_) return nuraft::buffer::alloc(1);
    data.pos(0);
    numbers_.push_back(data.get_int());
    committed_ = index;
    return nuraft::buffer::alloc(1);
  }
  void commit_config(nuraft::ulong index, nuraft::ptr<nuraft::cluster_config>&) override {
    const std::lock_guard<std::mutex> lock(mu_);
    committed_ = std::max(committed_, index);
  }
  nuraft::ulong last_commit_index() override {
    const std::lock_guard<std::mutex> lock(mu_);
    return committed_;
  }
  std::vector<int> numbers() {
    const std::lock_guard<std::mutex> lock(mu_);
    return numbers_;
  }

  bool apply_snapshot(nuraft::snapshot&) override { return false; }
  nuraft::ptr<nuraft::snapshot> last_snapshot() override { return nullptr; }
  void create_snapshot(nuraft::snapshot&, nuraft::async_result<bool>::handler_type&) override {}

  nuraft::int64 get_next_batch_size_hint_in_bytes() override {
    return batch_hint ? batch_hint() : 0;
  }

  std::function<int()> batch_hint;      // Must be set before the server starts.
  std::function<void()> before_commit;  // Must be set before the first write.

 private:
  std::mutex mu_;
  nuraft::ulong committed_ = 0;
  std::vector<int> numbers_;
};

class MemoryLog final : public nuraft::log_store {
 public:
  nuraft::ulong next_slot() const override { return Size() + 1; }
  nuraft::ulong start_index() const override { return 1; }
  nuraft::ptr<nuraft::log_entry> last_entry() const override {
    return const_cast<MemoryLog*>(this)->entry_at(Size());
  }
  nuraft::ulong append(nuraft::ptr<nuraft::log_entry>& entry) override {
    write_at(Size() + 1, entry);
    return Size();
  }
  void write_at(nuraft::ulong index, nuraft::ptr<nuraft::log_entry>& entry) override {
    for (; disk_hangs; ++hung_ms) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    const std::lock_guard<std::mutex> lock(mu_);
    entries_.resize(index - 1);
    entries_.push_back(entry);
  }
  nuraft::ptr<std::vector<nuraft::ptr<nuraft::log_entry>>> log_entries(nuraft::ulong start,
                                                                       nuraft::ulong end) override {
    const std::lock_guard<std::mutex> lock(mu_);
    if (end - 1 > entries_.size()) return nullptr;
    return std::make_shared<std::vector<nuraft::ptr<nuraft::log_entry>>>(
        entries_.begin() + (start - 1), entries_.begin() + (end - 1));
  }
  nuraft::ptr<nuraft::log_entry> entry_at(nuraft::ulong index) override {
    const std::lock_guard<std::mutex> lock(mu_);
    if (index == 0 || index > entries_.size()) {
      return std::make_shared<nuraft::log_entry>(0, nullptr);
    }
    return entries_[index - 1];
  }
  nuraft::ulong term_at(nuraft::ulong index) override { return entry_at(index)->get_term(); }
  bool flush() override { return true; }
  nuraft::ptr<nuraft::buffer> pack(nuraft::ulong, nuraft::int32) override { return nullptr; }
  void apply_pack(nuraft::ulong, nuraft::buffer&) override {}
  bool compact(nuraft::ulong) override { return false; }

  std::atomic<bool> disk_hangs{false};  // While it is true, writes do not end.
  std::atomic<int> hung_ms{0};          // At least so long have writes waited for that.

 private:
  nuraft::ulong Size() const {
    const std::lock_guard<std::mutex> lock(mu_);
    return entries_.size();
  }

  mutable std::mutex mu_;
  std::vector<nuraft::ptr<nuraft::log_entry>> entries_;
};

// What a server stores. Survives the server. Server `id` has the port `port` + `id`.
class MemoryState final : public nuraft::state_mgr {
 public:
  // `other_log` replaces log().
  MemoryState(int id, int servers, int port, nuraft::ptr<nuraft::log_store> other_log = nullptr)
      : id_(id), other_log_(std::move(other_log)) {
    for (int server = 1; server <= servers; ++server) {
      config_->get_servers().push_back(std::make_shared<nuraft::srv_config>(
          server, "127.0.0.1:" + std::to_string(port + server)));
    }
  }
  nuraft::ptr<nuraft::cluster_config> load_config() override { return config_; }
  void save_config(const nuraft::cluster_config&) override {}
  void save_state(const nuraft::srv_state& state) override {
    std::this_thread::sleep_for(std::chrono::milliseconds(save_ms));
    const std::lock_guard<std::mutex> lock(mu_);
    state_ = state.serialize();
  }
  nuraft::ptr<nuraft::srv_state> read_state() override {
    const std::lock_guard<std::mutex> lock(mu_);
    if (state_ == nullptr) return nullptr;
    state_->pos(0);
    return nuraft::srv_state::deserialize(*state_);
  }
  nuraft::ptr<nuraft::log_store> load_log_store() override {
    return other_log_ != nullptr ? other_log_ : log_;
  }
  int server_id() override { return id_; }
  MemoryLog* log() { return log_.get(); }
  void system_exit(int code) override { ADD_FAILURE() << "NuRaft gives up with code " << code; }

  std::atomic<int> save_ms{0};  // How long save_state takes.

 private:
  const int id_;
  const nuraft::ptr<nuraft::log_store> other_log_;
  const nuraft::ptr<nuraft::cluster_config> config_ = std::make_shared<nuraft::cluster_config>();
  const nuraft::ptr<MemoryLog> log_ = std::make_shared<MemoryLog>();
  std::mutex mu_;
  nuraft::ptr<nuraft::buffer> state_;  // Guarded by mu_.
};

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_MEMORY_STATE_H_
