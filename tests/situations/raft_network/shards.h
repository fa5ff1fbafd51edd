#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_SHARDS_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_SHARDS_H_

// Runs the groups of a member on its threads. Group 0 has the driver's commands. The other groups
// write commands of their own, and follow the members of group 0.

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/situations/member.h"
#include "tests/situations/raft_network/network.h"
#include "tests/situations/raft_network/replica.h"

namespace hawser::situations {

// The public methods belong to the main thread.
class Shards {
 public:
  Shards(const CommandLine& command_line, Network* network, int groups, int threads)
      : network_(network), thread_count_(threads) {
    for (int group = 0; group < groups; ++group) {
      shards_.emplace_back(group, command_line, network, group % threads);
    }
  }

  Replica& replica(GroupId group) { return shards_.at(group).replica; }

  void Start() {
    for (int thread = 0; thread < thread_count_; ++thread) {
      threads_.emplace_back([this, thread] { Run(thread); });
    }
  }

  // Passes `request` to the thread of group 0.
  void Enqueue(const Request& request) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      requests_.push_back(request);
    }
    network_->Wake(replica(0).thread);
  }

  // Transfers the leadership of each group, or gives up after an election timeout.
  void HandOver() {
    hands_over_ = true;
    const auto leads = [](const Shard& each) { return each.replica.view().leads; };
    const Clock::time_point end = Clock::now() + Raft::kElectionTicks * tick_;
    while (std::any_of(shards_.begin(), shards_.end(), leads) && Clock::now() < end) {
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  }

  void Stop() {
    stops_ = true;
    for (int thread = 0; thread < thread_count_; ++thread) network_->Wake(thread);
    for (std::thread& thread : threads_) thread.join();
  }

 private:
  using Clock = std::chrono::steady_clock;

  static constexpr int kElectionMs = 1000;
  // On average, each of these happens once in so many ticks of a group.
  static constexpr int kTicksPerCommand = 3;
  static constexpr int kTicksPerMove = 10;
  static constexpr int kTicksPerTransfer = 200;
  // The commands must leave a lossy path to group 0.
  static constexpr int kCommandBitsMax = 10;
  static constexpr uint64_t kEntriesPerSnapshot = 20;

  struct Shard {
    template <typename... Arguments>
    explicit Shard(Arguments&&... arguments) : replica(std::forward<Arguments>(arguments)...) {}

    bool OnceIn(int times) { return random() % times == 0; }

    Replica replica;
    std::minstd_rand random{std::random_device()()};
    Clock::time_point next_tick;
    bool must_move = false;
    // While this is true, the new thread can run callbacks, but must not move the group again.
    std::atomic<bool> is_moving{false};
  };

  void Run(int thread) {
    this_thread = thread;
    for (Clock::time_point wake_at = Clock::now(); !stops_;) {
      network_->Deliver(thread, wake_at - Clock::now());
      wake_at = Clock::now() + tick_;
      std::vector<Shard*> own;
      Network::Readies readies;
      for (Shard& shard : shards_) {
        if (shard.replica.thread != thread || shard.is_moving) continue;
        if (shard.replica.is_removed()) continue;
        own.push_back(&shard);
        readies.emplace_back(shard.replica.group(), Turn(&shard));
        wake_at = std::min(wake_at, shard.next_tick);
      }
      network_->Send(std::move(readies));
      for (Shard* const shard : own) {
        if (std::exchange(shard->must_move, false)) Move(shard);
      }
    }
  }

  std::vector<Message> Turn(Shard* shard) {
    Replica& replica = shard->replica;
    if (Clock::now() >= shard->next_tick) {
      shard->next_tick = Clock::now() + tick_;
      shard->must_move = thread_count_ > 1 && shard->OnceIn(kTicksPerMove);
      replica.raft().Tick();
      replica.clients().Expire();
      if (replica.group() != 0) MakeTraffic(shard);
    }
    if (hands_over_) replica.raft().TransferLeadership();
    if (replica.group() == 0) ServeRequests(&replica);
    return replica.HandleReady();
  }

  void Move(Shard* shard) {
    const int step = 1 + static_cast<int>(shard->random() % (thread_count_ - 1));
    const int thread = (this_thread + step) % thread_count_;
    shard->is_moving = true;
    shard->replica.thread = thread;
    network_->MoveGroup(shard->replica.group(), thread);
    shard->is_moving = false;
    network_->Wake(thread);
  }

  void MakeTraffic(Shard* shard) {
    Replica& own = shard->replica;
    if (shard->OnceIn(kTicksPerCommand)) {
      const uint64_t bytes = 8 + shard->random() % (2 << shard->random() % kCommandBitsMax);
      own.raft().Propose(CommandOf(Machine::NumberFor(own.group(), bytes, shard->random()), bytes));
    }
    if (shard->OnceIn(kTicksPerTransfer)) own.raft().TransferLeadership();
    if (own.entries_behind_snapshot() >= kEntriesPerSnapshot) own.TakeSnapshot(0);
    const std::optional<std::string> change = own.roster().ChangeToward(replica(0).view().roster);
    if (change) own.Change(*change);
  }

  void ServeRequests(Replica* replica) {
    std::vector<Request> requests = std::exchange(changes_, {});
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      requests.insert(requests.end(), requests_.begin(), requests_.end());
      requests_.clear();
    }
    for (const Request& request : requests) {
      if (request.command() == "write") {
        replica->clients().Write(request);
      } else if (request.command() == "length") {
        replica->clients().Read(request);
      } else if (request.command() != "snapshot") {
        ServeChange(replica, request);
      } else if (replica->raft().applied == 0) {
        request.Fail("the member has no state yet");
      } else {
        replica->TakeSnapshot(request.number(0));
        request.Succeed();
      }
    }
  }

  // Keeps a request `add` or `remove` until the group has left the joint configuration.
  void ServeChange(Replica* replica, const Request& request) {
    Roster goal;
    if (request.command() == "add") {
      goal.addresses[request.number(0)] = request.text(1);
    } else {
      goal.departed.insert(request.number(0));
    }
    const std::optional<std::string> change = replica->roster().ChangeToward(goal);
    const bool is_known = replica->roster().addresses.count(request.number(0)) != 0;
    if (is_known && !change && !replica->view().is_joint) return request.Succeed();
    if (!replica->raft().leads()) return request.Fail("the member does not lead");
    if (change) replica->Change(*change);
    changes_.push_back(request);
  }

  Network* const network_;
  const int thread_count_;
  const std::chrono::milliseconds tick_{CommandLine::election_ms().value_or(kElectionMs) /
                                        Raft::kElectionTicks};
  std::deque<Shard> shards_;
  std::vector<std::thread> threads_;
  std::atomic<bool> hands_over_{false};
  std::atomic<bool> stops_{false};
  std::vector<Request> changes_;  // Belongs to the thread of group 0.
  std::mutex mutex_;              // Protects `requests_`.
  std::vector<Request> requests_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_SHARDS_H_
