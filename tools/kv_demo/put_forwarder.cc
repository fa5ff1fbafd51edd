#include "tools/kv_demo/put_forwarder.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tools/kv_demo/put_id.h"
#include "transport/typed_call.h"

namespace hawser::kv {
namespace {

constexpr absl::Duration kForwardPatience = absl::Seconds(5);
// How soon a put is repeated at the same leader.
constexpr uint64_t kRepeatMs = 20;

std::string FailureOf(CallStatus status, absl::string_view text) {
  if (status == CallStatus::kCancelled) return "failed the server has lost its leader";
  return absl::StrCat("failed ", CallStatusName(status), ": ", text);
}

}  // namespace

PutForwarder::PutForwarder(uv_loop_t* loop, raft* server, Execute execute)
    : server_(server), execute_(std::move(execute)) {
  uv_timer_init(loop, &timer_);
  uv_check_init(loop, &check_);
  timer_.data = this;
  check_.data = this;
  uv_check_start(&check_, [](uv_check_t* check) {
    auto* const self = static_cast<PutForwarder*>(check->data);
    if (self->FollowLeader()) self->Continue();
  });
}

void PutForwarder::Forward(Put put, Respond respond) {
  PutOnce request;
  *request.mutable_put() = std::move(put);
  request.mutable_put()->set_id(NewPutId());
  Add(std::move(request), std::move(respond), /*repeats=*/true);
}

void PutForwarder::ForwardOnce(PutOnce request, Respond respond) {
  Add(std::move(request), std::move(respond), /*repeats=*/false);
}

void PutForwarder::Add(PutOnce request, Respond respond, bool repeats) {
  if (closed_) return respond("unavailable");
  FollowLeader();
  if (leader_ == 0 && !repeats) return respond("unavailable");
  if (puts_.empty()) {
    const auto on_time = [](uv_timer_t* timer) {
      static_cast<PutForwarder*>(timer->data)->Continue();
    };
    uv_timer_start(&timer_, on_time, kRepeatMs, kRepeatMs);
  }
  Pending& pending = puts_[++last_number_];
  pending.request = std::move(request);
  pending.respond = std::move(respond);
  pending.repeats = repeats;
  pending.deadline = absl::Now() + kForwardPatience;
  if (leader_ != 0) Attempt(last_number_);
}

void PutForwarder::Close() {
  closed_ = true;
  Continue();
  uv_close(reinterpret_cast<uv_handle_t*>(&check_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr);
}

bool PutForwarder::FollowLeader() {
  raft_id leader = 0;
  const char* address = nullptr;
  raft_leader(server_, &leader, &address);
  if (std::exchange(leader_, leader) == leader) return false;
  std::vector<CallId> calls;
  for (const auto& [number, pending] : puts_) calls.push_back(pending.call);
  for (const CallId call : calls) libraft::TransportOf(server_->io)->Cancel(call);
  return true;
}

void PutForwarder::Continue() {
  for (auto next = puts_.begin(); next != puts_.end();) {
    const uint64_t number = next->first;
    if (!next->second.is_open) {
      if (closed_ || absl::Now() >= next->second.deadline) {
        GiveUp(number);
      } else if (leader_ != 0) {
        Attempt(number);
      }
    }
    next = puts_.upper_bound(number);
  }
}

void PutForwarder::Attempt(uint64_t number) {
  Pending& pending = puts_.at(number);
  PutOnce& request = pending.request;
  if (pending.repeats && pending.failure.empty()) {
    request.set_first_term(server_->current_term);
    request.set_after_index(raft_last_applied(server_));
  }
  pending.is_open = true;
  const auto end = [this, number](CallStatus status, absl::string_view text, uint64_t index) {
    OnEnd(number, status, text, index);
  };
  if (leader_ == server_->id) return execute_(request, end);
  const auto done = [end](CallStatus status, absl::string_view text, const PutDone& response) {
    end(status, text, response.index());
  };
  Transport* const transport = libraft::TransportOf(server_->io);
  pending.call = request.put().id().empty()
                     ? CallTyped<PutDone>(transport, leader_, kPutEndpoint, request.put(),
                                          pending.deadline, done)
                     : CallTyped<PutDone>(transport, leader_, kPutOnceEndpoint, request,
                                          pending.deadline, done);
}

void PutForwarder::OnEnd(uint64_t number, CallStatus status, absl::string_view text,
                         uint64_t index) {
  if (status == CallStatus::kOk) return Finish(number, absl::StrCat("ok ", index));
  Pending& pending = puts_.at(number);
  pending.is_open = false;
  pending.call = 0;
  const bool has_id = !pending.request.put().id().empty();
  if (has_id && status == CallStatus::kRequestError) {
    if (!pending.failure.empty()) return GiveUp(number);
    if (!pending.repeats) return Finish(number, "unchecked");
    pending.request.mutable_put()->clear_id();
    return closed_ || leader_ == 0 ? GiveUp(number) : Attempt(number);
  }
  if (status != CallStatus::kNotSent) pending.failure = FailureOf(status, text);
  if (closed_ || !pending.repeats || (!has_id && !pending.failure.empty())) GiveUp(number);
}

void PutForwarder::GiveUp(uint64_t number) {
  const std::string failure = puts_.at(number).failure;
  Finish(number, failure.empty() ? "unavailable" : failure);
}

void PutForwarder::Finish(uint64_t number, const std::string& line) {
  const Respond respond = std::move(puts_.extract(number).mapped().respond);
  if (puts_.empty()) uv_timer_stop(&timer_);
  respond(line);
}

}  // namespace hawser::kv
