#include "tools/kv_demo/put_forwarder.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tools/kv_demo/kv.pb.h"
#include "transport/typed_call.h"

namespace hawser::kv {
namespace {

constexpr absl::Duration kForwardPatience = absl::Seconds(5);

std::string ResponseOf(CallStatus status, absl::string_view text, const PutDone& done) {
  if (status == CallStatus::kOk) return absl::StrCat("ok ", done.index());
  if (status == CallStatus::kNotSent) return "unavailable";
  if (status == CallStatus::kCancelled) return "failed the server has lost its leader";
  return absl::StrCat("failed ", CallStatusName(status), ": ", text);
}

}  // namespace

void PutForwarder::Forward(Transport* transport, NodeId leader, const std::string& command,
                           std::function<void(const std::string&)> respond) {
  SetLeader(transport, leader);
  Put put;
  put.ParseFromString(command);
  const uint64_t number = ++puts_;
  auto on_end = [this, number, respond = std::move(respond)](
                    CallStatus status, absl::string_view text, const PutDone& done) {
    calls_.erase(number);
    respond(ResponseOf(status, text, done));
  };
  const absl::Time deadline = absl::Now() + kForwardPatience;
  calls_[number] =
      CallTyped<PutDone>(transport, leader, kPutEndpoint, put, deadline, std::move(on_end));
}

void PutForwarder::SetLeader(Transport* transport, NodeId leader) {
  if (std::exchange(leader_, leader) == leader) return;
  for (const auto& [number, call] : std::exchange(calls_, {})) transport->Cancel(call);
}

}  // namespace hawser::kv
