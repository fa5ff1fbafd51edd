#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_SLOW_APPENDS_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_SLOW_APPENDS_H_

// Keeps a follower from starting an election while an append is on its way to it.

#include <atomic>
#include <cstdint>
#include <libnuraft/nuraft.hxx>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "adapters/nuraft/internal/content.h"
#include "adapters/nuraft/internal/sender.h"
#include "adapters/nuraft/internal/servers.h"
#include "adapters/nuraft/internal/timers.h"
#include "transport/call.h"
#include "transport/transport.h"

namespace hawser {

// A request is the NuRaftContentHeader of an append that has no response yet.
inline constexpr char kNuRaftSlowAppendEndpoint[] = "nuraft/slow";

// Outside of its stream mode, NuRaft sends no heartbeats to a follower while an append is open. A
// batch can take longer than the election timeout, for example on a new connection. This class
// sends notices in their place, which restart the follower's election timer and renew no lease.
// They end if one gets no response. Each NuRaftTransport owns one instance.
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
        [this](const Caller& caller, absl::string_view request, Lease, CallResponder responder) {
          const std::optional<NuRaftContentHeader> header = NuRaftContentHeader::Decode(request);
          if (!header.has_value()) {
            return std::move(responder).Fail(CallStatus::kServerError, "the request is malformed");
          }
          servers_.OnProgress(header->group, caller.node, header->term);
          std::move(responder).Reply(absl::string_view());
        },
        options);
  }

  // Must be called before `out` is sent.
  void Watch(NuRaftOutgoing* out) {
    ::nuraft::req_msg& request = *out->request;
    if (request.get_type() != ::nuraft::append_entries_request) return;
    const uint64_t bytes = NuRaftEntryBytes(request);
    if (bytes <= kQuickBytesMax) return;
    const std::optional<::nuraft::raft_params> params = servers_.Parameters(out->call.group);
    if (!params.has_value() || params->max_log_gap_in_stream_ > 0) return;
    const auto append = std::make_shared<Append>();
    append->follower = out->call.node;
    append->header = {out->call.group, request.get_type(), request.get_term(), bytes};
    append->interval_ms = params->heart_beat_interval_;
    out->finish = [this, append, first = Schedule(append),
                   finish = std::move(out->finish)](const CallResult& result) mutable {
      append->is_open = false;
      timers_.cancel(first);
      finish(result);
    };
  }

 private:
  // TCP sends this much without waiting for an acknowledgement, so no notice could overtake it.
  static constexpr uint64_t kQuickBytesMax = 14 * 1024;

  struct Append {
    NodeId follower = 0;
    NuRaftContentHeader header;
    int32_t interval_ms = 0;
    std::atomic<bool> is_open{true};
  };

  ::nuraft::ptr<::nuraft::delayed_task> Schedule(const std::shared_ptr<Append>& append) {
    ::nuraft::ptr<::nuraft::delayed_task> task =
        std::make_shared<NuRaftTask>([this, append] { Notify(append); });
    timers_.schedule(task, append->interval_ms);
    return task;
  }

  void Notify(const std::shared_ptr<Append>& append) {
    if (!append->is_open || !servers_.Leads(append->header.group, append->header.term)) return;
    const auto done = [this, append](const CallResult& result) {
      if (result.status == CallStatus::kOk) Schedule(append);
    };
    transport_->Call(append->follower, kNuRaftSlowAppendEndpoint, append->header.Encode(),
                     absl::InfiniteFuture(), done, Lane::kUrgent);
  }

  NuRaftServers& servers_;
  NuRaftTimers& timers_;
  Transport* transport_ = nullptr;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_SLOW_APPENDS_H_
