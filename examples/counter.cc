// A replicated counter: three NuRaft servers in one process, connected by Hawser. Every server adds
// a number, and all servers must have the same sum. Data is kept in memory only.
//
// docs/nuraft.md has the command that builds it with an installed NuRaft. For a built source tree
// of NuRaft, add -I$NURAFT/include -L$NURAFT/build -Wl,-rpath,$NURAFT/build. For an installation in
// another prefix, write lib in place of build.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"

namespace {

using nuraft::buffer;
using nuraft::log_entry;
using nuraft::ptr;
using nuraft::ulong;

constexpr int kServers = 3;

// --- What every application of NuRaft has: a state machine, a log and a state manager ---

class Counter final : public nuraft::state_machine {
 public:
  ptr<buffer> commit(ulong index, buffer& data) override {
    data.pos(0);
    sum_ += data.get_int();
    committed_ = index;
    return buffer::alloc(1);
  }
  void commit_config(ulong index, ptr<nuraft::cluster_config>&) override { committed_ = index; }
  ulong last_commit_index() override { return committed_; }
  int sum() const { return sum_; }

  // The example has no snapshots.
  bool apply_snapshot(nuraft::snapshot&) override { return false; }
  ptr<nuraft::snapshot> last_snapshot() override { return nullptr; }
  void create_snapshot(nuraft::snapshot&, nuraft::async_result<bool>::handler_type&) override {}

 private:
  std::atomic<int> sum_{0};
  std::atomic<ulong> committed_{0};
};

class Log final : public nuraft::log_store {
 public:
  ulong next_slot() const override { return Size() + 1; }
  ulong start_index() const override { return 1; }
  ptr<log_entry> last_entry() const override { return const_cast<Log*>(this)->entry_at(Size()); }
  ulong append(ptr<log_entry>& entry) override {
    write_at(Size() + 1, entry);
    return Size();
  }
  void write_at(ulong index, ptr<log_entry>& entry) override {
    const std::lock_guard<std::mutex> lock(mu_);
    entries_.resize(index - 1);
    entries_.push_back(entry);
  }
  ptr<std::vector<ptr<log_entry>>> log_entries(ulong start, ulong end) override {
    const std::lock_guard<std::mutex> lock(mu_);
    return std::make_shared<std::vector<ptr<log_entry>>>(entries_.begin() + (start - 1),
                                                         entries_.begin() + (end - 1));
  }
  ptr<log_entry> entry_at(ulong index) override {
    const std::lock_guard<std::mutex> lock(mu_);
    if (index == 0 || index > entries_.size()) return std::make_shared<log_entry>(0, nullptr);
    return entries_[index - 1];
  }
  ulong term_at(ulong index) override { return entry_at(index)->get_term(); }
  bool flush() override { return true; }

  // The example never shortens the log.
  ptr<buffer> pack(ulong, nuraft::int32) override { return nullptr; }
  void apply_pack(ulong, buffer&) override {}
  bool compact(ulong) override { return false; }

 private:
  ulong Size() const {
    const std::lock_guard<std::mutex> lock(mu_);
    return entries_.size();
  }

  mutable std::mutex mu_;
  std::vector<ptr<log_entry>> entries_;
};

class State final : public nuraft::state_mgr {
 public:
  explicit State(int id) : id_(id), config_(std::make_shared<nuraft::cluster_config>()) {
    for (int server = 1; server <= kServers; ++server) {
      config_->get_servers().push_back(std::make_shared<nuraft::srv_config>(
          server, "127.0.0.1:" + std::to_string(7100 + server)));
    }
  }
  ptr<nuraft::cluster_config> load_config() override { return config_; }
  void save_config(const nuraft::cluster_config&) override {}
  void save_state(const nuraft::srv_state&) override {}
  ptr<nuraft::srv_state> read_state() override { return nullptr; }
  ptr<nuraft::log_store> load_log_store() override { return log_; }
  int server_id() override { return id_; }
  void system_exit(int) override {}

 private:
  const int id_;
  const ptr<nuraft::cluster_config> config_;
  const ptr<Log> log_ = std::make_shared<Log>();
};

// --- NuRaft over Hawser ---

struct Server {
  ptr<Counter> counter;
  ptr<hawser::NuRaftTransport> transport;
  ptr<nuraft::raft_server> raft;
};

bool StartServer(int id, Server* server) {
  const ptr<nuraft::state_mgr> state = std::make_shared<State>(id);
  server->counter = std::make_shared<Counter>();
  hawser::Options options;
  options.cluster_id = "counter";
  options.listen_address = "127.0.0.1:" + std::to_string(7100 + id);
  auto transport = hawser::NuRaftTransport::Create(options, state);
  if (!transport.ok()) {
    std::fprintf(stderr, "%s\n", transport.status().ToString().c_str());
    return false;
  }
  server->transport = *transport;
  nuraft::raft_params params;
  params.auto_forwarding_ = true;  // Servers that do not lead send their requests to the leader.
  auto* context =
      hawser::NewNuRaftContext(state, server->counter, *transport, /*logger=*/nullptr, params);
  server->raft = std::make_shared<nuraft::raft_server>(context);
  server->transport->listen(server->raft);
  return true;
}

void StopServer(Server* server) {
  server->raft->shutdown();
  server->transport->shutdown();
}

// Adds `number` at `server`. Tries again while the servers elect a leader.
bool Add(Server* server, int number) {
  const ptr<buffer> data = buffer::alloc(sizeof(int));
  data->put(number);
  for (int attempt = 0; attempt < 100; ++attempt) {
    if (server->raft->append_entries({data})->get_accepted()) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
  return false;
}

}  // namespace

int main() {  // NOLINT(bugprone-exception-escape)
  std::vector<Server> servers(kServers);
  for (int id = 1; id <= kServers; ++id) {
    if (!StartServer(id, &servers[id - 1])) return 1;
  }
  bool added = true;
  for (int id = 1; id <= kServers; ++id) added = Add(&servers[id - 1], id) && added;
  const auto complete = [](const Server& server) { return server.counter->sum() == 6; };
  for (int i = 0; i < 100 && !std::all_of(servers.begin(), servers.end(), complete); ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
  for (Server& server : servers) std::printf("sum: %d\n", server.counter->sum());
  for (Server& server : servers) StopServer(&server);
  return added && std::all_of(servers.begin(), servers.end(), complete) ? 0 : 1;
}
