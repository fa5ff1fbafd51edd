#include "tools/kv_demo/handover.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/log.h"

namespace hawser::kv {
namespace {

// How often a handover checks its deadline and the connections.
constexpr uint64_t kCheckMs = 10;

// Returns the last entry that the server at `position` of the configuration has confirmed.
raft_index MatchIndexOf(const raft& leader, unsigned position) {
#ifdef HAWSER_LIBRAFT_0_22
  raft_index index = 0;
  raft_match_index(&leader, leader.configuration.servers[position].id, &index);
  return index;
#else
  return leader.leader_state.progress[position].match_index;
#endif
}

}  // namespace

Handover::Handover(uv_loop_t* loop, raft* server, std::function<void()> done)
    : server_(server),
      done_(std::move(done)),
      begin_ms_(uv_now(loop)),
      has_led_(raft_state(server) == RAFT_LEADER) {
  uv_timer_init(loop, &timer_);
  timer_.data = this;
  Schedule();
}

void Handover::Schedule() {
  if (uv_is_closing(reinterpret_cast<uv_handle_t*>(&timer_)) != 0) return;
  const auto on_time = [](uv_timer_t* timer) { static_cast<Handover*>(timer->data)->Continue(); };
  uv_timer_start(&timer_, on_time, 0, kCheckMs);
}

void Handover::Continue() {
  if (Advance()) return;
  uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr);
  if (has_led_) LogResult();
  done_();
}

void Handover::LogResult() const {
  raft_id leader = 0;
  const char* address = nullptr;
  raft_leader(server_, &leader, &address);
  const LogSink usual_sink;
  const LogScope scope(server_->id, &usual_sink);
  if (leader != 0 && leader != server_->id) {
    Log(LogLevel::kInfo,
        absl::StrCat("the leadership was handed over to server ", leader, " in term ",
                     server_->current_term, ", which took ", ElapsedMs(), " ms"));
    return;
  }
  Log(LogLevel::kWarning,
      absl::StrCat("the leader stops without a successor after ", ElapsedMs(), " ms: ",
                   ReachesMajority() ? "no voter has taken over" : "no majority is connected"));
}

bool Handover::Advance() {
  if (ElapsedMs() >= server_->election_timeout || !ReachesMajority()) return false;
  if (server_->transfer != nullptr) return true;  // The successor may need this server's vote.
  if (raft_state(server_) != RAFT_LEADER || transfer_.data != nullptr) return false;
  if (barrier_.data == nullptr) {
    barrier_.data = this;
    const auto on_barrier = [](struct raft_barrier* request, int) {
      auto* const self = static_cast<Handover*>(request->data);
      self->barrier_ended_ = true;
      self->Schedule();
    };
    return raft_barrier(server_, &barrier_, on_barrier) == 0;
  }
  if (!barrier_ended_) return true;
  transfer_.data = this;
  const auto on_transfer = [](struct raft_transfer* request) {
    static_cast<Handover*>(request->data)->Schedule();
  };
  return raft_transfer(server_, &transfer_, Successor(), on_transfer) == 0;
}

// All servers of the demo are voters.
bool Handover::ReachesMajority() const {
  unsigned servers = 1;
  for (const PeerStatus& peer : libraft::TransportOf(server_->io)->Describe().peers) {
    if (!peer.provisional && peer.link != LinkKind::kNone) ++servers;
  }
  return 2 * servers > server_->configuration.n;
}

raft_id Handover::Successor() const {
  for (unsigned i = 0; i < server_->configuration.n; ++i) {
    const raft_id id = server_->configuration.servers[i].id;
    if (id != server_->id && MatchIndexOf(*server_, i) == raft_last_index(server_)) return id;
  }
  return 0;
}

}  // namespace hawser::kv
