#include "transport/link/grpc/app_dialer.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace hawser {
namespace {

// A dial of the application can include a handshake, so it is repeated less often than a SYN.
constexpr int64_t kAppRepeatNs = 50 * kMs;
// How long a repeated dial may take, in addition to its round trips.
constexpr int64_t kAppHandshakeNs = 250 * kMs;

}  // namespace

uint64_t AppDials::Add(AppDialer* dialer, const std::string& address, int64_t timeout_ns) {
  open_[++last_id_] = dialer;
  unasked_.push_back({last_id_, address, absl::Nanoseconds(timeout_ns)});
  return last_id_;
}

void AppDials::Forget(const AppDialer* dialer) {
  for (auto entry = open_.begin(); entry != open_.end();) {
    entry = entry->second == dialer ? open_.erase(entry) : std::next(entry);
  }
}

int AppDials::Ask(const std::function<bool(const DialRequest&)>& dial) {
  const std::vector<DialRequest> requests = std::exchange(unasked_, {});
  for (const DialRequest& request : requests) {
    if (open_.count(request.id) == 0 || (dial && dial(request))) continue;
    Handed failure;
    failure.dial = request.id;
    failure.error = "the application does not dial; implement RaftHandler::OnDial";
    OnResult(std::move(failure));
  }
  return static_cast<int>(requests.size());
}

void AppDials::OnResult(Handed result) {
  const auto entry = open_.extract(result.dial);
  if (!entry.empty()) entry.mapped()->OnResult(std::move(result));
}

AppDialer::AppDialer(AppDials* dials, const std::string& address, std::string last_ip,
                     int64_t timeout_ns, std::function<void()> changed)
    : dials_(dials),
      address_(absl::StripPrefix(address, kAppAddressPrefix)),
      last_ip_(std::move(last_ip)),
      timeout_ns_(timeout_ns),
      changed_(std::move(changed)) {}

SocketDialer::State AppDialer::Advance(int64_t now_ns) {
  if (first_ == 0) {
    first_ = dials_->Add(this, address_, timeout_ns_);
    asked_ns_ = now_ns;
  }
  return state_;
}

bool AppDialer::Repeat(int64_t now_ns, int64_t patience_ns) {
  if (state_ != State::kConnecting) return false;
  if (first_ == 0 || now_ns < asked_ns_ + std::max(kAppRepeatNs, patience_ns)) return true;
  // `patience_ns` has two round trips, and the handshakes of the application can take four more.
  dials_->Add(this, address_, kAppHandshakeNs + 3 * patience_ns);
  asked_ns_ = now_ns;
  changed_();
  return true;
}

void AppDialer::OnResult(Handed result) {
  if (state_ != State::kConnecting) return;
  if (result.connection.socket.valid()) {
    state_ = State::kConnected;
    connection_ = std::move(result.connection);
  } else if (result.dial == first_ || !result.refusing_ip.empty()) {
    state_ = State::kFailed;
    error_ = absl::StrCat("cannot connect to ", address_, ": ", result.error);
    // A name can have moved, or have further addresses that the application has not reported.
    refused_ = !last_ip_.empty() && result.refusing_ip == last_ip_;
  }
  // A repetition has less time, so its failure says nothing about the first dial.
  if (state_ != State::kConnecting) changed_();
}

std::string AppDialer::Obstacle() const {
  return absl::StrCat("cannot connect to ", address_, ": the application's dial has no result");
}

}  // namespace hawser
