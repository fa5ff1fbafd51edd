#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_PRE_VOTE_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_PRE_VOTE_H_

// Limits how long NuRaft waits for a pre-vote.

#include <atomic>
#include <cstdint>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <utility>

#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/call.h"

namespace hawser {

// Returns the callback for the call that carries a pre-vote to `peer`. `report` runs once, with the
// result of the call or with kDeadlineExceeded. `peers` and `timers` must outlive the call.
//
// An isolated server begins a pre-vote after each election timeout. NuRaft counts how often earlier
// requests are still open then, never resets the count, and calls state_mgr::system_exit above 20.
// A pre-vote is therefore reported as failed before the next election. Its call continues: a late
// response shows that the peer is slow and not gone, and the next pre-votes wait for that peer.
inline std::function<void(const CallResult&)> NuRaftLimitPreVote(
    const ::nuraft::raft_params& params, NuRaftPeers* peers, NuRaftPeers::Peer* peer,
    NuRaftTimers* timers, std::function<void(const CallResult&)> report) {
  struct State {
    void ReportOnce(const CallResult& result) {
      if (!reported.exchange(true)) report(result);
    }
    std::function<void(const CallResult&)> report;
    std::atomic<bool> late{false};
    std::atomic<bool> reported{false};
  };
  const auto state = std::make_shared<State>();
  state->report = std::move(report);

  ::nuraft::ptr<::nuraft::delayed_task> limit = std::make_shared<NuRaftTask>([=] {
    state->late = true;
    if (peers->IsSlow(peer)) return;
    CallResult result;
    result.status = CallStatus::kDeadlineExceeded;
    result.text = "no response before the next election";
    state->ReportOnce(result);
  });
  timers->schedule(limit, params.election_timeout_lower_bound_ / 4 * 3);

  // The next pre-vote begins and reaches its limit within two election timeouts.
  const int64_t slow_ms = int64_t{params.election_timeout_upper_bound_} * 2;
  return [=](const CallResult& result) mutable {
    timers->cancel(limit);
    if (state->late && result.status == CallStatus::kOk) peers->SetSlow(peer, slow_ms);
    state->ReportOnce(result);
  };
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_PRE_VOTE_H_
