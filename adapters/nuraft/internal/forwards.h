#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_FORWARDS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_FORWARDS_H_

// Ends forwarded requests (auto_forwarding_) when their leader has been replaced.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <libnuraft/nuraft.hxx>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "adapters/nuraft/internal/peers.h"
#include "adapters/nuraft/internal/sender.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/call.h"
#include "transport/options.h"
#include "transport/transport.h"

namespace hawser {

// Ends a forwarded request with NOT_LEADER if it will never be applied, so that the application can
// repeat it, and otherwise with an error. Each raft_server has one instance.
//
// The leader executes a write only in the term that the follower names. Its entry then has that
// term, and follows the entries that the follower had at that time. If an entry of a later term is
// committed in that place, the write is lost for good.
//
// Threads: every method can be called on any thread. None waits for NuRaft's lock or its log store.
class NuRaftForwards : public std::enable_shared_from_this<NuRaftForwards> {
 public:
  // All pointers are used until Close. The tasks of `timers` must not wait for a raft_server.
  NuRaftForwards(const Options* options, Transport* transport,
                 ::nuraft::ptr<::nuraft::raft_server> server, NuRaftTimers* timers)
      : options_(*options), transport_(*transport), server_(std::move(server)), timers_(*timers) {}

  // Watches `out`, which has not been sent. `refuse` ends it with NOT_LEADER in place of its
  // `finish`. Returns false if `out` must not be sent, because its leader is already replaced.
  bool Add(const std::shared_ptr<NuRaftOutgoing>& out, std::function<void()> refuse) {
    const NodeId node = out->call.node;
    const std::lock_guard<std::mutex> lock(mu_);
    // NuRaft sends the requests of its queue with the client of an earlier leader.
    const bool is_late = node != leader_;
    // The term of a server that has joined another cluster can be lower than term_.
    const bool may_be_next =
        node == NuRaftNode(server_->get_leader()) && server_->get_term() != term_;
    if (closed_ || (is_late && (leader_ == 0 || may_be_next))) return true;
    const auto forward = std::make_shared<Forward>();
    forward->node = node;
    forward->term = term_;
    forward->after_index = matched_index_;
    forward->deadline = out->call.deadline;
    forward->out = out;
    forward->finish = std::move(out->finish);
    forward->refuse = std::move(refuse);
    forward->place = forwards_.insert(forwards_.end(), forward);
    if (is_late) {
      forward->ended = Ended{CallStatus::kNotSent, "", absl::Now(), appends_, false};
      ScheduleCheck(0);
      return false;
    }
    const bool is_write = out->request->get_type() == ::nuraft::client_request;
    if (is_write && matched_index_ > 0) out->call.term = term_;
    out->finish = [self = shared_from_this(), forward,
                   call = &out->call](const CallResult& result) {
      if (!self->Keep(forward.get(), result, call->term != 0)) forward->finish(result);
    };
    return true;
  }

  // Must be called when NuRaft has handled `append` of the leader of its present term.
  void OnAppend(::nuraft::req_msg& append, bool accepted) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!Follow(NuRaftNode(append.get_src()), append.get_term())) return;
    ++appends_;
    if (!accepted) return;
    uint64_t index = append.get_last_log_idx();
    matched_index_ = std::max<uint64_t>(matched_index_, index + append.log_entries().size());
    for (const auto& entry : append.log_entries()) {
      if (first_index_ != 0) break;
      ++index;
      if (entry->get_term() == term_) first_index_ = index;
    }
  }

  // Must be called when the server sends an append as the leader of `term`.
  void OnLeads(uint64_t term) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (!Follow(options_.node_id, term) || first_index_ != 0) return;
    const uint64_t index = server_->get_log_idx_at_becoming_leader();
    if (server_->get_term() == term) first_index_ = index;
  }

  // Ends the requests whose calls have ended. The others end with their calls.
  void Close() {
    {
      const std::lock_guard<std::mutex> lock(mu_);
      closed_ = true;
    }
    Check();
  }

 private:
  // How long a replaced leader has to respond. After a transfer, its response can be on its way.
  static constexpr absl::Duration kGrace = absl::Milliseconds(50);
  // How long a new leader has to commit its first entry.
  static constexpr absl::Duration kProofPatience = absl::Milliseconds(250);
  static constexpr int32_t kCheckMs = 2;

  // A call that has ended without a response.
  struct Ended {
    CallStatus status;
    std::string text;
    absl::Time time;
    uint64_t appends;  // The value of appends_ at that time.
    bool in_term;      // True if the leader executes the request only in Forward::term.
  };

  struct Forward {
    NodeId node = 0;
    uint64_t term = 0;
    uint64_t after_index = 0;  // The leader had this entry before it got the request.
    absl::Time deadline;
    std::weak_ptr<NuRaftOutgoing> out;
    std::function<void(const CallResult&)> finish;
    std::function<void()> refuse;
    std::list<std::shared_ptr<Forward>>::iterator place;
    std::optional<absl::Time> replaced;  // When another server became the leader.
    std::optional<Ended> ended;
  };

  enum class Verdict : uint8_t { kOpen, kLost, kUnknown };

  // Returns false if `term` is not the latest one. Requires mu_.
  bool Follow(NodeId leader, uint64_t term) {
    if (term <= term_) return term == term_;
    leader_ = leader;
    term_ = term;
    matched_index_ = first_index_ = 0;
    for (const auto& forward : forwards_) {
      if (forward->node != leader && !forward->replaced) forward->replaced = absl::Now();
    }
    if (!forwards_.empty()) ScheduleCheck(0);
    return true;
  }

  // Returns true if Check will end `forward`, whose call has ended with `result`.
  bool Keep(Forward* forward, const CallResult& result, bool in_term) {
    const bool has_no_response =
        result.status == CallStatus::kUnavailable || result.status == CallStatus::kCancelled;
    // A fast election follows soon if the connection has ended because the leader has.
    const bool may_be_replaced = in_term && options_.fast_election != FastElection::kOff;
    const std::lock_guard<std::mutex> lock(mu_);
    if (closed_ || !has_no_response || !(forward->replaced || may_be_replaced)) {
      forwards_.erase(forward->place);
      return false;
    }
    forward->ended = Ended{result.status, std::string(result.text), absl::Now(), appends_, in_term};
    ScheduleCheck(0);
    return true;
  }

  // Returns what is known about a write that can only be executed in its term. Requires mu_.
  Verdict Judge(const Forward& forward, absl::Time now) const {
    if (!forward.replaced.has_value()) {
      const absl::Duration patience = absl::Milliseconds(options_.peer_suspect_ms) + kProofPatience;
      const bool waits = forward.ended->appends == appends_ &&
                         now < std::min(forward.deadline, forward.ended->time + patience);
      return waits ? Verdict::kOpen : Verdict::kUnknown;
    }
    if (first_index_ > forward.after_index + 1) return Verdict::kUnknown;
    // The leader of a later term could have committed another entry at first_index_.
    if (first_index_ != 0 && server_->get_target_committed_log_idx() >= first_index_ &&
        server_->get_term() == term_) {
      return Verdict::kLost;
    }
    return now < *forward.replaced + kProofPatience ? Verdict::kOpen : Verdict::kUnknown;
  }

  // Returns how a request ends whose call has ended. Requires mu_.
  Verdict VerdictOfEnded(const Forward& forward, absl::Time now) const {
    if (forward.ended->status == CallStatus::kNotSent) return Verdict::kLost;
    return closed_ || !forward.ended->in_term ? Verdict::kUnknown : Judge(forward, now);
  }

  // Requires mu_.
  void ScheduleCheck(int32_t delay_ms) {
    if (closed_ || std::exchange(is_scheduled_, true)) return;
    ::nuraft::ptr<::nuraft::delayed_task> task =
        std::make_shared<NuRaftTask>([self = shared_from_this()] { self->Check(); });
    timers_.schedule(task, delay_ms);
  }

  // Cancels the calls to replaced leaders, and ends the requests that have a verdict.
  void Check() {
    std::vector<std::pair<std::shared_ptr<Forward>, Verdict>> judged;
    std::vector<std::weak_ptr<NuRaftOutgoing>> cancelled;
    std::unique_lock<std::mutex> lock(mu_);
    is_scheduled_ = false;
    const absl::Time now = absl::Now();
    for (const auto& forward : forwards_) {
      Verdict verdict = Verdict::kOpen;
      if (forward->ended.has_value()) {
        verdict = VerdictOfEnded(*forward, now);
      } else if (!forward->replaced.has_value() || closed_) {
        continue;
      } else if (now >= *forward->replaced + kGrace || Judge(*forward, now) == Verdict::kLost) {
        cancelled.push_back(forward->out);
      }
      verdict == Verdict::kOpen ? ScheduleCheck(kCheckMs) : judged.push_back({forward, verdict});
    }
    for (const auto& [forward, verdict] : judged) forwards_.erase(forward->place);
    lock.unlock();
    for (const auto& weak : cancelled) {
      if (const auto out = weak.lock()) transport_.Cancel(out->call_id);
    }
    for (const auto& [forward, verdict] : judged) {
      verdict == Verdict::kLost ? forward->refuse() : Fail(*forward);
    }
  }

  static void Fail(const Forward& forward) {
    CallResult result;
    result.status = forward.replaced ? CallStatus::kUnavailable : forward.ended->status;
    result.text = forward.ended->text;
    if (forward.replaced) {
      result.text = "the leader was replaced; the request may have been executed";
    }
    forward.finish(result);
  }

  const Options& options_;
  Transport& transport_;
  const ::nuraft::ptr<::nuraft::raft_server> server_;
  NuRaftTimers& timers_;

  std::mutex mu_;  // Guards the members below, and the Forwards in the list.
  std::list<std::shared_ptr<Forward>> forwards_;
  NodeId leader_ = 0;
  uint64_t term_ = 0;           // The term of leader_.
  uint64_t matched_index_ = 0;  // The leader's log has at least this many entries.
  uint64_t first_index_ = 0;    // An entry of term_, usually its first one; 0 if none is known.
  uint64_t appends_ = 0;        // Counts the appends of leaders.
  bool is_scheduled_ = false;
  bool closed_ = false;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_FORWARDS_H_
