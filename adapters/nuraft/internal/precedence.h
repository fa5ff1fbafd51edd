#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_PRECEDENCE_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_PRECEDENCE_H_

// Gives the appends to a node precedence over the snapshots of other groups.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "adapters/nuraft/internal/pace.h"
#include "adapters/nuraft/internal/responses.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/types.h"

namespace hawser {

// Delays the responses to objects of snapshots, as NuRaftPace decides.
//
// On the link, appends overtake snapshots. But each group reads and stores its objects on threads
// of its own, and hundreds of them leave an append no processor or disk. A leader reads its next
// object when it gets the response, so a response that waits keeps no object in memory. Each
// NuRaftTransport has one instance, which the work on executors keeps alive.
//
// Threads: every method can be called on any thread.
class NuRaftPrecedence : public std::enable_shared_from_this<NuRaftPrecedence> {
 public:
  // `timers` must exist until Stop is called, and must stop before.
  explicit NuRaftPrecedence(NuRaftTimers* timers) : timers_(*timers) {}

  // Records that an append with entries is sent to `node`.
  void OnAppend(NodeId node) {
    const std::lock_guard<std::mutex> lock(mu_);
    const auto found = nodes_.find(node);
    if (found != nodes_.end()) found->second.pace.OnAppend();
  }

  // Records that a leader with `params` sends an object to `node`. Returns the executor for the
  // result, which passes it to `executor` when it is the turn of the next object.
  NuRaftExecutor OnObject(NodeId node, const ::nuraft::raft_params& params,
                          NuRaftExecutor executor) {
    const Clock::time_point now = Clock::now();
    const std::lock_guard<std::mutex> lock(mu_);
    const uint64_t turn = BeginTurn(&Find(node, now), now);
    return [this, node, turn, latest = now + Patience(params),
            executor = std::move(executor)](NuRaftWork work) {
      std::unique_lock<std::mutex> guard(mu_);
      Find(node, Clock::now()).waiting.emplace(latest, Response{executor, std::move(work)});
      guard.unlock();
      Continue(node, turn);
    };
  }

  // Passes all responses on, now and in the future.
  void Stop() {
    std::unique_lock<std::mutex> lock(mu_);
    stopped_ = true;
    std::vector<NodeId> nodes;
    nodes.reserve(nodes_.size());
    for (const auto& [node, receiver] : nodes_) nodes.push_back(node);
    lock.unlock();
    for (const NodeId node : nodes) Continue(node, kNoTurn);
  }

 private:
  using Clock = NuRaftPace::Clock;

  // An object that takes longer waits for a disk or for the network, and lets another one move.
  static constexpr std::chrono::milliseconds kTurnMax{50};
  // How often responses that wait are looked at.
  static constexpr int32_t kLookMs = 5;
  // The rates of a node are measured anew after this time without an object.
  static constexpr std::chrono::seconds kForget{10};
  static constexpr uint64_t kNoTurn = 0;

  struct Response {
    NuRaftExecutor executor;
    NuRaftWork work;
  };
  // A node that receives snapshots.
  struct Receiver {
    explicit Receiver(Clock::time_point now) : pace(now), used(now) {}

    NuRaftPace pace;
    Clock::time_point used;
    std::map<uint64_t, Clock::time_point> turns;         // When each object that moves has begun.
    std::multimap<Clock::time_point, Response> waiting;  // By the end of their Patience.
    bool look_is_scheduled = false;
    bool is_passing = false;  // True while a thread passes responses on.
  };

  // Returns for how long after its request a response may be delayed. That is a quarter of the time
  // after which NuRaft starts the snapshot again, or counts the follower as lost.
  static std::chrono::milliseconds Patience(const ::nuraft::raft_params& params) {
    const ::nuraft::raft_server::limits limits = ::nuraft::raft_server::get_raft_limits();
    const int64_t heartbeats = std::min<int64_t>(limits.response_limit_, limits.leadership_limit_);
    int64_t limit_ms = heartbeats * params.heart_beat_interval_;
    for (const int64_t ms : {params.snapshot_sync_ctx_timeout_, params.leadership_expiry_}) {
      if (ms > 0) limit_ms = std::min(limit_ms, ms);
    }
    return std::chrono::milliseconds(limit_ms / 4);
  }

  // Requires mu_.
  Receiver& Find(NodeId node, Clock::time_point now) {
    Receiver& receiver = nodes_.try_emplace(node, now).first->second;
    if (now - std::exchange(receiver.used, now) > kForget) receiver.pace = NuRaftPace(now);
    return receiver;
  }
  // Requires mu_.
  uint64_t BeginTurn(Receiver* receiver, Clock::time_point now) {
    receiver->turns[++last_turn_] = now;
    return last_turn_;
  }

  // Returns true if the first response that waits may be passed on. Requires mu_.
  bool IsDue(Receiver* receiver, Clock::time_point now) const {
    auto& turns = receiver->turns;
    while (!turns.empty() && now - turns.begin()->second > kTurnMax) turns.erase(turns.begin());
    if (receiver->waiting.empty()) return false;
    return turns.size() < receiver->pace.ObjectsMax(now) || stopped_ ||
           receiver->waiting.begin()->first <= now;
  }

  // Ends a turn, and passes on the responses of `node` that need not wait any more.
  void Continue(NodeId node, uint64_t ended_turn) {
    std::unique_lock<std::mutex> lock(mu_);
    Receiver& receiver = Find(node, Clock::now());
    receiver.turns.erase(ended_turn);
    // The executor of a group that has ended runs its work at once, which calls this method.
    if (std::exchange(receiver.is_passing, true)) return;
    auto& waiting = receiver.waiting;
    while (IsDue(&receiver, Clock::now())) {
      const uint64_t turn = BeginTurn(&receiver, Clock::now());
      Response response = std::move(waiting.extract(waiting.begin()).mapped());
      lock.unlock();
      Pass(node, turn, std::move(response));
      lock.lock();
    }
    receiver.is_passing = false;
    if (!waiting.empty() && !std::exchange(receiver.look_is_scheduled, true)) ScheduleLook(node);
  }

  // The turn lasts while NuRaft reads the next object, whose request then has a turn of its own.
  void Pass(NodeId node, uint64_t turn, Response response) {
    response.executor(
        [self = shared_from_this(), node, turn, work = std::move(response.work)]() mutable {
          std::exchange(work, nullptr)();
          self->Continue(node, turn);
        });
  }

  void ScheduleLook(NodeId node) {
    ::nuraft::ptr<::nuraft::delayed_task> look = std::make_shared<NuRaftTask>([this, node] {
      std::unique_lock<std::mutex> lock(mu_);
      nodes_.at(node).look_is_scheduled = false;
      lock.unlock();
      Continue(node, kNoTurn);
    });
    timers_.schedule(look, kLookMs);
  }

  NuRaftTimers& timers_;
  std::mutex mu_;  // Guards the members below.
  std::map<NodeId, Receiver> nodes_;
  uint64_t last_turn_ = kNoTurn;
  bool stopped_ = false;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_PRECEDENCE_H_
