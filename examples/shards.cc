// A store with 64 shards over hawser::RaftGroups. Each shard is a Raft group, and each of four
// nodes has two threads for its shards. The main thread is a client: it writes, and moves every
// shard from node 3 to node 4, which gets the shard's snapshot as a directory.
//
//   g++ -std=c++17 shards.cc $(pkg-config --cflags --libs hawser-raft-network) -pthread
//   ./a.out NEW_DIRECTORY
//
// toy_raft.h stands in for your port of etcd-raft, and a map for your database. The class Node has
// all code for the network. docs/many_groups.md is the guide.

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <future>
#include <iostream>
#include <iterator>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "hawser/adapters/raft_network/raft_groups.h"
#include "toy_raft.h"

namespace fs = std::filesystem;
using Clock = std::chrono::steady_clock;
using hawser::GroupId;
using Done = hawser::ContentWriter::Done;
using State = std::map<std::string, std::string>;

constexpr GroupId kShards = 64;
constexpr int kThreads = 2;
constexpr std::chrono::milliseconds kTick(100);

void Check(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status.message() << "\n";
  std::_Exit(1);
}

// One replica: a Raft and its state. A snapshot is a directory with one file for each key.
class Shard {
 public:
  Shard(uint64_t id, toy::ConfState members, fs::path directory)
      : raft_(id, std::move(members)), directory_(std::move(directory)) {
    fs::create_directories(directory_);
  }

  toy::RawNode& raft() { return raft_; }
  const State& state() const { return state_; }

  // The name has the index, so a transfer never reads a later state than its message describes.
  fs::path SnapshotPath(uint64_t index) const { return directory_ / std::to_string(index); }

  // The next Ready shows whether the Raft needs the files.
  void StepSnapshot(toy::Message snap, std::string path, Done done) {
    arrived_ = {std::move(path), std::move(done)};
    raft_.Step(std::move(snap));
  }

  // A real store also writes the Ready's entries and state to its log here.
  void Store(const toy::Ready& ready) {
    std::optional<Arrived> arrived = std::exchange(arrived_, std::nullopt);
    if (!arrived.has_value()) return;
    if (!ready.snapshot.has_value()) {
      return std::move(arrived->done)(absl::AbortedError("the snapshot is outdated"));
    }
    const fs::path path = SnapshotPath(ready.snapshot->metadata.index);
    fs::rename(arrived->path, path);  // A real store then synchronizes `directory_`.
    state_.clear();
    for (const fs::path& file : fs::directory_iterator(path)) {
      std::ifstream value(file);
      state_[file.filename()].assign(std::istreambuf_iterator<char>(value), {});
    }
    std::move(arrived->done)(absl::OkStatus());
  }

  // Takes a change of the members, or "KEY=VALUE" with a key of letters and digits.
  void Apply(const toy::Entry& entry) {
    if (entry.type == toy::EntryConfChange) {
      raft_.ApplyConfChange(entry);
      return;
    }
    const size_t equals = entry.data.find('=');
    state_[entry.data.substr(0, equals)] = entry.data.substr(equals + 1);
  }

  // With RocksDB, this is a checkpoint. A real store also deletes those that no transfer reads.
  void TakeSnapshot(uint64_t index) {
    fs::create_directory(SnapshotPath(index));
    for (const auto& [key, value] : state_) std::ofstream(SnapshotPath(index) / key) << value;
    raft_.Compact(index);
  }

 private:
  struct Arrived {
    std::string path;
    Done done;
  };

  toy::RawNode raft_;
  const fs::path directory_;
  State state_;
  std::optional<Arrived> arrived_;
};

// The shards of one thread, and the work that clients have for them.
class Worker {
 public:
  using Task = std::packaged_task<void()>;

  std::future<void> Push(Task task) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return tasks_.emplace_back(std::move(task)).get_future();
  }

  // Runs the tasks, and ticks if that is due.
  void Work() {
    std::unique_lock<std::mutex> lock(mutex_);
    std::vector<Task> tasks = std::exchange(tasks_, {});
    lock.unlock();
    for (Task& task : tasks) task();
    if (Clock::now() < next_tick) return;
    next_tick = Clock::now() + kTick;
    for (auto& [group, shard] : shards) shard.raft().Tick();
  }

  // Only the worker's thread uses these fields.
  std::map<GroupId, Shard> shards;
  Clock::time_point next_tick = Clock::now();

 private:
  std::mutex mutex_;
  std::vector<Task> tasks_;
};

class Node {
 public:
  // Listens on a free port, and waits for Run.
  Node(uint64_t id, fs::path directory) : id_(id), directory_(std::move(directory)) {
    fs::create_directories(directory_ / "incoming");
    hawser::Options options;
    options.node_id = id;
    options.cluster_id = "shards";
    options.listen_address = "127.0.0.1:0";
    Check(network_.Start(options, {}));
  }

  ~Node() {
    running_ = false;
    for (std::thread& thread : threads_) thread.join();
  }

  std::string address() { return network_.transport()->listen_address(); }

  void Run(const std::map<uint64_t, std::string>& addresses) {
    for (const auto& [id, address] : addresses) network_.SetAddress(id, address);
    for (int thread = 0; thread < kThreads; ++thread) {
      threads_.emplace_back(&Node::Loop, this, thread);
    }
  }

  // Call it before Run, or on the shard's thread.
  void AddShard(GroupId group, const toy::ConfState& members) {
    const fs::path directory = directory_ / std::to_string(group);
    Shard& shard = WorkerOf(group).shards.try_emplace(group, id_, members, directory).first->second;
    Network::Raft raft = {
        [&shard](toy::Message message) { shard.raft().Step(std::move(message)); },
        [&shard](uint64_t peer) { shard.raft().ReportUnreachable(peer); },
        [&shard](uint64_t peer, bool succeeded) { shard.raft().ReportSnapshot(peer, succeeded); },
        [this, group] { DeleteShard(group); },
    };
    raft.find_snapshot = [&shard](const toy::Message& snap) {
      return hawser::SnapshotFiles{shard.SnapshotPath(snap.snapshot.metadata.index)};
    };
    raft.snapshot_directory = directory_ / "incoming";
    raft.step_snapshot = [&shard](toy::Message snap, std::string path, Done done) {
      shard.StepSnapshot(std::move(snap), std::move(path), std::move(done));
    };
    Check(network_.AddGroup(group, ThreadOf(group), std::move(raft)));
    network_.SetMembers(group, members, /*index=*/0);
  }

  // Runs `use` on the shard's thread, and waits for that. It gets null if the node lacks the shard.
  void WithShard(GroupId group, const std::function<void(Shard*)>& use) {
    Worker& worker = WorkerOf(group);
    const std::future<void> done = worker.Push(Worker::Task([&] {
      const auto found = worker.shards.find(group);
      use(found == worker.shards.end() ? nullptr : &found->second);
    }));
    network_.Wake(ThreadOf(group));
    done.wait();
  }

 private:
  using Network = hawser::RaftGroups<toy::Message>;

  // The network calls on_unknown_replica on this thread too.
  static int ThreadOf(GroupId group) { return static_cast<int>(group % kThreads); }
  Worker& WorkerOf(GroupId group) { return workers_.at(ThreadOf(group)); }

  Network::Settings Settings() {
    Network::Settings settings;
    settings.threads = kThreads;
    // A leader's first heartbeat creates a new member.
    settings.on_unknown_replica = [this](GroupId group, hawser::NodeId, const toy::Message&) {
      if (group < kShards) AddShard(group, {});
    };
    return settings;
  }

  // A real store notes the deletion on its disk, and does not add the replica after a restart.
  void DeleteShard(GroupId group) {
    network_.RemoveGroup(group);
    WorkerOf(group).shards.erase(group);
    fs::remove_all(directory_ / std::to_string(group));
  }

  void Loop(int thread) {
    Worker& worker = workers_.at(thread);
    while (running_) {
      network_.Deliver(thread, worker.next_tick - Clock::now());
      worker.Work();
      std::map<GroupId, std::vector<toy::Message>> messages;
      std::map<GroupId, std::vector<toy::Entry>> committed;
      for (auto& [group, shard] : worker.shards) {
        toy::Ready ready = shard.raft().TakeReady();
        shard.Store(ready);
        if (ready.snapshot.has_value()) {
          network_.SetMembers(group, shard.raft().conf_state(), ready.snapshot->metadata.index);
        }
        if (!ready.messages.empty()) messages[group] = std::move(ready.messages);
        if (!ready.committed_entries.empty()) committed[group] = std::move(ready.committed_entries);
      }
      network_.SendBatch(std::move(messages));
      for (const auto& [group, entries] : committed) Apply(group, entries);
    }
  }

  void Apply(GroupId group, const std::vector<toy::Entry>& entries) {
    Shard& shard = WorkerOf(group).shards.at(group);
    for (const toy::Entry& entry : entries) {
      shard.Apply(entry);
      if (entry.type != toy::EntryConfChange) continue;
      network_.SetMembers(group, shard.raft().conf_state(), entry.index);
      // A new member ignores snapshots that do not list it.
      shard.TakeSnapshot(entry.index);
    }
  }

  const uint64_t id_;
  const fs::path directory_;
  std::array<Worker, kThreads> workers_;
  std::atomic<bool> running_{true};
  std::vector<std::thread> threads_;
  Network network_{Settings()};
};

// Writes to the shards, and knows which states they must reach.
class Client {
 public:
  explicit Client(Node* leader) : leader_(leader) {}

  // Writes `value` to four keys of each shard.
  void Write(const std::string& value) {
    for (GroupId number = 0; number < 4 * kShards; ++number) {
      const std::string key = "key" + std::to_string(number);
      expected_[number % kShards][key] = value;
      Propose(number % kShards, toy::EntryNormal, (key + "=").append(value));
    }
  }

  // Adds `node` to each shard, or removes it if it is a member.
  void ChangeMembers(uint64_t node) {
    for (GroupId group = 0; group < kShards; ++group) {
      Propose(group, toy::EntryConfChange, std::to_string(node));
    }
  }

  void AwaitEqualStates(Node* node) {
    Await(node, [this](GroupId group, const Shard* shard) {
      return shard != nullptr && shard->state() == expected_[group];
    });
  }

  static void AwaitNoShards(Node* node) {
    Await(node, [](GroupId, const Shard* shard) { return shard == nullptr; });
  }

 private:
  void Propose(GroupId group, toy::EntryType type, const std::string& data) {
    leader_->WithShard(group, [&](Shard* shard) { shard->raft().Propose(type, data); });
  }

  static void Await(Node* node, const std::function<bool(GroupId, const Shard*)>& condition) {
    const Clock::time_point deadline = Clock::now() + std::chrono::seconds(50);
    for (GroupId group = 0; group < kShards;) {
      if (Clock::now() > deadline) Check(absl::DeadlineExceededError("a shard has a wrong state"));
      bool holds = false;
      node->WithShard(group, [&](const Shard* shard) { holds = condition(group, shard); });
      if (holds) {
        ++group;
      } else {
        std::this_thread::sleep_for(kTick / 10);
      }
    }
  }

  Node* const leader_;
  std::map<GroupId, State> expected_;
};

int main(int argc, char** argv) {
  std::error_code error;
  if (argc != 2 || !fs::create_directory(argv[1], error)) {
    Check(absl::InvalidArgumentError("pass the path of a directory that does not exist yet"));
  }
  std::map<uint64_t, Node> nodes;
  std::map<uint64_t, std::string> addresses;
  for (const uint64_t id : {1, 2, 3, 4}) {
    const fs::path directory = fs::path(argv[1]) / ("node" + std::to_string(id));
    addresses[id] = nodes.try_emplace(id, id, directory).first->second.address();
  }
  for (GroupId group = 0; group < kShards; ++group) {
    for (const uint64_t id : {1, 2, 3}) nodes.at(id).AddShard(group, {{1, 2, 3}});
  }
  for (auto& [id, node] : nodes) node.Run(addresses);

  Client client(&nodes.at(toy::RawNode::kLeader));
  client.Write("first");
  client.ChangeMembers(4);  // Also compacts the logs, so only a snapshot has the first writes.
  client.AwaitEqualStates(&nodes.at(4));
  std::cout << "node 4 has installed the snapshots of " << kShards << " shards\n";

  client.ChangeMembers(3);
  Client::AwaitNoShards(&nodes.at(3));
  std::cout << "node 3 has deleted its shards\n";

  client.Write("second");
  for (const uint64_t id : {1, 2, 4}) client.AwaitEqualStates(&nodes.at(id));
  std::cout << "nodes 1, 2 and 4 have equal states\n";
}
