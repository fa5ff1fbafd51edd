// Tests that the objects of a snapshot travel through NuRaftTransport, also after an error.

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"

namespace hawser {
namespace {

using nuraft::buffer;
using nuraft::log_entry;
using nuraft::ptr;
using nuraft::ulong;

// A log in memory.
class MemoryLog final : public nuraft::log_store {
 private:
  template <typename Function>
  auto Locked(Function function) const {
    const std::lock_guard<std::mutex> lock(mu_);
    return function();
  }
  ulong Next() const { return entries_.empty() ? start_ : entries_.rbegin()->first + 1; }
  // Returns a copy, because readers change the position of the buffer.
  ptr<log_entry> Entry(ulong index) const {
    const auto found = entries_.find(index);
    if (found == entries_.end()) return std::make_shared<log_entry>(0, buffer::alloc(8));
    const log_entry& entry = *found->second;
    return std::make_shared<log_entry>(entry.get_term(), buffer::clone(entry.get_buf()),
                                       entry.get_val_type());
  }

 public:
  ulong next_slot() const override {
    return Locked([this] { return Next(); });
  }
  ulong start_index() const override {
    return Locked([this] { return start_; });
  }
  ptr<log_entry> last_entry() const override {
    return Locked([this] { return Entry(Next() - 1); });
  }
  ulong append(ptr<log_entry>& entry) override {
    return Locked([&] {
      const ulong index = Next();
      entries_[index] = entry;
      return index;
    });
  }
  void write_at(ulong index, ptr<log_entry>& entry) override {
    Locked([&] {
      entries_.erase(entries_.lower_bound(index), entries_.end());
      entries_[index] = entry;
      return 0;
    });
  }
  ptr<std::vector<ptr<log_entry>>> log_entries(ulong start, ulong end) override {
    return Locked([&] {
      auto entries = std::make_shared<std::vector<ptr<log_entry>>>();
      for (ulong index = start; index < end; ++index) entries->push_back(Entry(index));
      return entries;
    });
  }
  ptr<log_entry> entry_at(ulong index) override {
    return Locked([&] { return Entry(index); });
  }
  ulong term_at(ulong index) override { return entry_at(index)->get_term(); }
  ptr<buffer> pack(ulong, nuraft::int32) override { return nullptr; }
  void apply_pack(ulong, buffer&) override {}
  bool compact(ulong last_index) override {
    return Locked([&] {
      entries_.erase(entries_.begin(), entries_.upper_bound(last_index));
      start_ = std::max(start_, last_index + 1);
      return true;
    });
  }
  bool flush() override { return true; }

 private:
  mutable std::mutex mu_;
  std::map<ulong, ptr<log_entry>> entries_;
  ulong start_ = 1;
};

// Stores all commands. Each command is one object of a snapshot.
class Machine final : public nuraft::state_machine {
 public:
  std::vector<std::string> commands() const {
    const std::lock_guard<std::mutex> lock(mu_);
    return commands_;
  }
  // Makes the next attempt to read `object` of a snapshot fail.
  void FailToRead(ulong object) { unreadable_ = object; }

  ptr<buffer> commit(ulong index, buffer& data) override {
    const std::lock_guard<std::mutex> lock(mu_);
    commands_.emplace_back(data.get_str());
    index_ = index;
    return nullptr;
  }
  void commit_config(ulong index, ptr<nuraft::cluster_config>&) override {
    const std::lock_guard<std::mutex> lock(mu_);
    index_ = index;
  }
  ulong last_commit_index() override {
    const std::lock_guard<std::mutex> lock(mu_);
    return index_;
  }

  void create_snapshot(nuraft::snapshot& snapshot,
                       nuraft::async_result<bool>::handler_type& when_done) override {
    {
      const std::lock_guard<std::mutex> lock(mu_);
      snapshot_ = nuraft::snapshot::deserialize(*snapshot.serialize());
      objects_ = commands_;
    }
    bool done = true;
    ptr<std::exception> error;
    when_done(done, error);
  }
  ptr<nuraft::snapshot> last_snapshot() override {
    const std::lock_guard<std::mutex> lock(mu_);
    return snapshot_;
  }
  int read_logical_snp_obj(nuraft::snapshot&, void*&, ulong object, ptr<buffer>& data,
                           bool& is_last) override {
    const std::lock_guard<std::mutex> lock(mu_);
    if (object == unreadable_) {
      unreadable_ = kNone;
      return -1;
    }
    data = buffer::alloc(objects_[object].size() + 1);
    data->put(objects_[object]);
    is_last = object + 1 == objects_.size();
    return 0;
  }
  void save_logical_snp_obj(nuraft::snapshot&, ulong& object, buffer& data, bool is_first,
                            bool) override {
    const std::lock_guard<std::mutex> lock(mu_);
    if (is_first) objects_.clear();
    EXPECT_EQ(object, objects_.size());
    objects_.emplace_back(data.get_str());
    ++object;
  }
  bool apply_snapshot(nuraft::snapshot& snapshot) override {
    const std::lock_guard<std::mutex> lock(mu_);
    commands_ = objects_;
    index_ = snapshot.get_last_log_idx();
    ++snapshots_applied_;
    return true;
  }
  int snapshots_applied() const {
    const std::lock_guard<std::mutex> lock(mu_);
    return snapshots_applied_;
  }

 private:
  static constexpr ulong kNone = ~ulong{0};

  mutable std::mutex mu_;  // Guards the members below.
  std::vector<std::string> commands_;
  ulong index_ = 0;
  ptr<nuraft::snapshot> snapshot_;
  std::vector<std::string> objects_;  // Of the snapshot that was taken, or that arrives.
  std::atomic<ulong> unreadable_{kNone};
  int snapshots_applied_ = 0;
};

// The only server of a new cluster.
class State final : public nuraft::state_mgr {
 public:
  explicit State(int id) : id_(id) {
    config_->get_servers().push_back(std::make_shared<nuraft::srv_config>(id, Address(id)));
  }
  static std::string Address(int id) { return "127.0.0.1:" + std::to_string(7170 + id); }

  ptr<nuraft::cluster_config> load_config() override { return config_; }
  void save_config(const nuraft::cluster_config& config) override {
    config_ = nuraft::cluster_config::deserialize(*config.serialize());
  }
  void save_state(const nuraft::srv_state&) override {}
  ptr<nuraft::srv_state> read_state() override { return nullptr; }
  ptr<nuraft::log_store> load_log_store() override { return std::make_shared<MemoryLog>(); }
  int server_id() override { return id_; }
  void system_exit(int code) override { ADD_FAILURE() << "NuRaft gives up with code " << code; }

 private:
  const int id_;
  ptr<nuraft::cluster_config> config_ = std::make_shared<nuraft::cluster_config>();
};

class Logger final : public nuraft::logger {
 public:
  void put_details(int, const char*, const char*, size_t, const std::string& line) override {
    const std::lock_guard<std::mutex> lock(mu_);
    log_ += line + "\n";
  }
  bool Contains(const std::string& text) const {
    const std::lock_guard<std::mutex> lock(mu_);
    return log_.find(text) != std::string::npos;
  }

 private:
  mutable std::mutex mu_;
  std::string log_;
};

struct Server {
  explicit Server(int id) {
    Options options;
    options.cluster_id = "test";
    const ptr<nuraft::state_mgr> state = std::make_shared<State>(id);
    auto made = NuRaftTransport::Create(options, state);
    EXPECT_TRUE(made.ok()) << made.status();
    transport = *made;
    nuraft::raft_params params;
    params.snapshot_distance_ = 5;
    params.reserved_log_items_ = 1;
    params.return_method_ = nuraft::raft_params::blocking;
    auto* context = NewNuRaftContext(state, machine, transport, logger, params);
    raft = std::make_shared<nuraft::raft_server>(context);
    transport->listen(raft);
  }
  ~Server() {
    raft->shutdown();
    transport->shutdown();
  }

  const ptr<Machine> machine = std::make_shared<Machine>();
  const ptr<Logger> logger = std::make_shared<Logger>();
  ptr<NuRaftTransport> transport;
  ptr<nuraft::raft_server> raft;
};

bool Await(const std::function<bool()>& done) {
  std::mutex mu;
  std::condition_variable never;
  std::unique_lock<std::mutex> lock(mu);
  for (int i = 0; i < 2000 && !done(); ++i) never.wait_for(lock, std::chrono::milliseconds(10));
  return done();
}

// NuRaft reports the error in the log of the leader, and reads the snapshot again. The follower
// must not apply the objects that have arrived before the error.
TEST(NuRaftSnapshotTest, SnapshotIsCompleteAfterItsReaderHasFailed) {
  Server leader(1);
  ASSERT_TRUE(Await([&] { return leader.raft->is_leader(); }));
  for (int i = 0; i < 20; ++i) {
    const std::string command = "command " + std::to_string(i);
    const ptr<buffer> data = buffer::alloc(command.size() + 1);
    data->put(command);
    ASSERT_TRUE(leader.raft->append_entries({data})->get_accepted());
  }
  ASSERT_TRUE(Await([&] { return leader.raft->get_last_snapshot_idx() > 10; }));
  leader.machine->FailToRead(3);
  Server follower(2);
  const nuraft::srv_config added(2, State::Address(2));
  EXPECT_TRUE(leader.raft->add_srv(added)->get_accepted());
  EXPECT_TRUE(Await([&] { return follower.machine->commands() == leader.machine->commands(); }));
  EXPECT_EQ(1, follower.machine->snapshots_applied());
  EXPECT_TRUE(leader.logger->Contains("reading snapshot"));
}

}  // namespace
}  // namespace hawser
