#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_SLOW_APPENDS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_SLOW_APPENDS_H_

// Keeps a follower from starting an election while an append is on its way to it.

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "adapters/nuraft/internal/memory.h"
#include "adapters/nuraft/internal/messages.h"
#include "adapters/nuraft/internal/sender.h"
#include "adapters/nuraft/internal/servers.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/call.h"
#include "transport/transport.h"

namespace hawser {

// Receives a NuRaftNotice.
inline constexpr char kNuRaftSlowAppendEndpoint[] = "nuraft/slow";

// Describes an append that has no response yet.
struct NuRaftNotice {
  // Returns nothing if `encoded` is malformed.
  static std::optional<NuRaftNotice> Decode(absl::string_view encoded) {
    NuRaftReader in(encoded);
    const NuRaftNotice notice = {in.Number(), in.Type(), in.Number(), in.Number()};
    if (!in.ok()) return std::nullopt;
    return notice;
  }
  std::string Encode() const {
    NuRaftWriter out(0);
    for (const uint64_t number : {group, uint64_t{type}, term, bytes}) out.Number(number);
    return out.Finish("");
  }

  uint64_t group;
  ::nuraft::msg_type type;
  uint64_t term;
  uint64_t bytes;
};

// NuRaft sends no heartbeats while an append is open, or in its stream mode only behind it. A
// batch can take longer than the election timeout, for example on a new connection. This class
// sends notices in their place, which restart the follower's election timer and renew no lease.
// A notice waits for the response to the previous one. Each NuRaftTransport owns one instance.
//
// Threads: Watch can be called on any thread.
class NuRaftSlowAppends {
 public:
  // All arguments must outlive this object, and `timers` must stop before it is destroyed.
  NuRaftSlowAppends(NuRaftServers* servers, NuRaftTimers* timers)
      : servers_(*servers), timers_(*timers) {}

  // Must precede Watch. `transport` must stop before this object is destroyed.
  absl::Status Init(Transport* transport) {
    transport_ = transport;
    EndpointOptions options;
    options.provisional = true;
    options.log_slow_calls = false;
    return transport->RegisterEndpoint(
        kNuRaftSlowAppendEndpoint,
        [this](const Caller&, absl::string_view request, Lease, CallResponder responder) {
          const std::optional<NuRaftNotice> notice = NuRaftNotice::Decode(request);
          if (!notice.has_value()) {
            return std::move(responder).Fail(CallStatus::kServerError, "the request is malformed");
          }
          servers_.OnProgress(notice->group, notice->term);
          std::move(responder).Reply(absl::string_view());
        },
        options);
  }

  // Must be called before `out` is sent.
  void Watch(NuRaftOutgoing* out) {
    ::nuraft::req_msg& request = *out->request;
    if (request.get_type() != ::nuraft::append_entries_request) return;
    const uint64_t bytes = NuRaftEntryBytes(request);
    const std::lock_guard<std::mutex> lock(mu_);
    if (!appends_.empty()) last_sent_[out->call.group] = Clock::now();
    if (bytes <= kQuickBytesMax) return;
    const Follower follower = {out->call.node, out->call.group};
    out->finish = [this, follower, finish = std::move(out->finish)](const CallResult& result) {
      OnEnd(follower, result);
      finish(result);
    };
    const auto [found, is_new] = appends_.try_emplace(follower);
    Appends& appends = found->second;
    appends.last = {out->call.group, request.get_type(), request.get_term(), bytes};
    if (appends.open++ == 0) appends.since = Clock::now();
    if (is_new) Schedule(follower, kLookMs);
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Follower = std::pair<NodeId, GroupId>;

  // TCP sends this much without waiting for an acknowledgement, so no notice could overtake it.
  static constexpr uint64_t kQuickBytesMax = 14 * 1024;
  // When to look at appends without knowing the heartbeat interval of their group.
  static constexpr int32_t kLookMs = 50;

  struct Appends {
    int open = 0;
    Clock::time_point since;  // Since when they wait without a response to any of them.
    NuRaftNotice last{};
  };

  static int32_t MsSince(Clock::time_point time) {
    return static_cast<int32_t>((Clock::now() - time) / std::chrono::milliseconds(1));
  }

  // Applies NuRaft's rule to a leader that has sent no append either, because a leader whose disk
  // stalls cannot step down by itself. Any other leader can wait longer for one slow follower.
  bool HasExpired(const ::nuraft::raft_params& params, GroupId group, Clock::time_point since) {
    if (params.leadership_expiry_ < 0) return false;
    const std::lock_guard<std::mutex> lock(mu_);
    const int64_t waited_ms = MsSince(std::max(since, last_sent_[group]));
    if (params.leadership_expiry_ > 0) return waited_ms > params.leadership_expiry_;
    return waited_ms > int64_t{params.heart_beat_interval_} *
                           ::nuraft::raft_server::get_raft_limits().leadership_limit_;
  }

  void OnEnd(const Follower& follower, const CallResult& result) {
    const std::lock_guard<std::mutex> lock(mu_);
    Appends& appends = appends_.at(follower);
    --appends.open;
    if (result.status == CallStatus::kOk) appends.since = Clock::now();
  }

  void Schedule(const Follower& follower, int32_t delay_ms) {
    ::nuraft::ptr<::nuraft::delayed_task> task =
        std::make_shared<NuRaftTask>([this, follower] { Look(follower); });
    timers_.schedule(task, delay_ms);
  }

  // Returns the appends to `follower`. Forgets it, and returns nothing, if none is open.
  std::optional<Appends> FindOpen(const Follower& follower) {
    const std::lock_guard<std::mutex> lock(mu_);
    if (const Appends& appends = appends_.at(follower); appends.open > 0) return appends;
    appends_.erase(follower);
    return std::nullopt;
  }

  void Look(const Follower& follower) {
    const std::optional<Appends> appends = FindOpen(follower);
    if (!appends.has_value()) return;
    const std::optional<::nuraft::raft_params> params = servers_.Parameters(follower.second);
    if (!params.has_value()) return Schedule(follower, kLookMs);
    const int32_t interval_ms = params->heart_beat_interval_;
    const int32_t waited_ms = MsSince(appends->since);
    if (waited_ms < interval_ms) return Schedule(follower, interval_ms - waited_ms);
    if (HasExpired(*params, follower.second, appends->since) ||
        !servers_.Leads(follower.second, appends->last.term)) {
      return Schedule(follower, interval_ms);
    }
    const auto done = [this, follower, interval_ms](const CallResult&) {
      Schedule(follower, interval_ms);
    };
    transport_->Call(follower.first, kNuRaftSlowAppendEndpoint, appends->last.Encode(),
                     absl::InfiniteFuture(), done, Lane::kUrgent);
  }

  NuRaftServers& servers_;
  NuRaftTimers& timers_;
  Transport* transport_ = nullptr;
  std::mutex mu_;
  // Each entry has one scheduled Look, or one open notice. Guarded by mu_.
  std::map<Follower, Appends> appends_;
  // When each group has last sent an append while `appends_` was not empty. Guarded by mu_.
  std::map<GroupId, Clock::time_point> last_sent_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_SLOW_APPENDS_H_
