// Three members of a Raft over hawser::RaftNetwork, each with a Ready loop on its own thread. The
// main thread is a client: it writes 1000 entries one after another, and then removes a member.
//
//   g++ -std=c++17 ready_loop.cc $(pkg-config --cflags --libs hawser-raft-network) -pthread
//   ./a.out
//
// toy_raft.h stands in for your port of etcd-raft. raft_member.cc adds TLS and the admin server.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <future>
#include <iostream>
#include <map>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "hawser/adapters/raft_network/raft_network.h"
#include "toy_raft.h"

using Clock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kTick(100);

class Member {
 public:
  // Listens on a free port, and waits for Run.
  explicit Member(uint64_t id) : id_(id), node_(id, {{1, 2, 3}}) {
    hawser::Options options;
    options.node_id = id;
    options.cluster_id = "log";
    options.listen_address = "127.0.0.1:0";
    // After a restart, also pass the stored addresses and the stored result of network_.removed().
    if (const absl::Status status = network_.Start(options, {}); !status.ok()) {
      std::cerr << status.message() << "\n";
      std::_Exit(1);
    }
    address_ = network_.transport()->listen_address();
  }

  const std::string& address() const { return address_; }

  // The Ready loop. Returns after Stop, or when this member has been removed.
  void Run(const std::map<uint64_t, std::string>& addresses) {
    for (const auto& [id, address] : addresses) network_.SetAddress(id, address);
    network_.SetMembers(node_.conf_state(), /*index=*/0);
    Clock::time_point next_tick = Clock::now();
    while (running_) {
      network_.Deliver(next_tick - Clock::now());
      if (Clock::now() >= next_tick) {
        next_tick = Clock::now() + kTick;
        node_.Tick();
      }
      TakeProposals();
      toy::Ready ready = node_.TakeReady();
      // A real Raft stores the Ready's entries, state and snapshot here.
      network_.Send(std::move(ready.messages));
      for (const toy::Entry& entry : ready.committed_entries) Apply(entry);
    }
  }

  // Blocks until the leader has applied the entry. Any thread can call it.
  void Write(toy::EntryType type, std::string data) {
    std::unique_lock<std::mutex> lock(mutex_);
    proposals_.push_back({type, std::move(data), {}});
    const std::future<void> applied = proposals_.back().applied.get_future();
    lock.unlock();
    network_.Wake();  // Otherwise, the proposal would wait for the next tick.
    applied.wait();
  }

  // Any thread can call it.
  void Stop() {
    running_ = false;
    network_.Wake();
  }

 private:
  struct Proposal {
    toy::EntryType type;
    std::string data;
    std::promise<void> applied;
  };

  void TakeProposals() {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (Proposal& each : std::exchange(proposals_, {})) {
      clients_[node_.Propose(each.type, std::move(each.data))] = std::move(each.applied);
    }
  }

  void Apply(const toy::Entry& entry) {
    if (entry.type == toy::EntryConfChange) {
      network_.SetMembers(node_.ApplyConfChange(entry), entry.index);
    }
    if (auto client = clients_.extract(entry.index)) client.mapped().set_value();
  }

  void OnRemoved() {
    std::cout << "member " + std::to_string(id_) + " was removed\n";
    running_ = false;
  }

  const uint64_t id_;
  std::string address_;
  toy::RawNode node_;
  std::map<uint64_t, std::promise<void>> clients_;  // By the index of their entries.
  std::atomic<bool> running_{true};

  std::mutex mutex_;  // Protects only the proposals.
  std::vector<Proposal> proposals_;

  hawser::RaftNetwork<toy::Message> network_{{
      [this](toy::Message message) { node_.Step(std::move(message)); },
      [this](uint64_t peer) { node_.ReportUnreachable(peer); },
      [this](uint64_t peer, bool succeeded) { node_.ReportSnapshot(peer, succeeded); },
      [this] { OnRemoved(); },
  }};
};

int main() {
  std::map<uint64_t, Member> members;
  std::map<uint64_t, std::string> addresses;
  for (const uint64_t id : {1, 2, 3}) {
    addresses[id] = members.try_emplace(id, id).first->second.address();
  }
  std::map<uint64_t, std::thread> threads;
  for (auto& [id, member] : members) threads[id] = std::thread(&Member::Run, &member, addresses);

  Member& leader = members.at(toy::RawNode::kLeader);
  leader.Write(toy::EntryNormal, "waits for a connection");
  const Clock::time_point start = Clock::now();
  for (int i = 0; i < 1000; ++i) leader.Write(toy::EntryNormal, "command " + std::to_string(i));
  const auto each =
      std::chrono::duration_cast<std::chrono::microseconds>(Clock::now() - start) / 1000;
  std::cout << "1000 writes took " << each.count() << " us each\n";

  leader.Write(toy::EntryConfChange, "3");
  threads.at(3).join();
  for (const uint64_t id : {1, 2}) {
    members.at(id).Stop();
    threads.at(id).join();
  }
}
