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
// The pause before a repetition is at least this share of the time without a result.
constexpr int64_t kAppWaitShare = 4;
// How many ended attempts make an address mute.
constexpr int64_t kMuteAttempts = 2;
constexpr int64_t kMuteRepeatNs = 1000 * kMs;
// The first dial to a mute address gets this share of the time, which is about that of an attempt.
constexpr int64_t kMuteTimeoutShare = 5;

}  // namespace

uint64_t AppDials::Add(AppDialer* dialer, const std::string& address, int64_t now_ns,
                       int64_t timeout_ns, bool is_first) {
  for (auto entry = open_.begin(); entry != open_.end();) {
    const bool over = entry->second.dialer == nullptr && now_ns >= entry->second.end_ns;
    entry = over ? open_.erase(entry) : std::next(entry);
  }
  open_[++last_id_] = {dialer, address, now_ns + timeout_ns, is_first};
  unasked_.push_back({last_id_, address, absl::Nanoseconds(timeout_ns)});
  return last_id_;
}

bool AppDials::IsMute(const std::string& address, int64_t now_ns) const {
  return std::count_if(open_.begin(), open_.end(), [&](const auto& entry) {
           const Dial& dial = entry.second;
           return dial.counts_as_mute && dial.dialer == nullptr && now_ns < dial.end_ns &&
                  dial.address == address;
         }) >= kMuteAttempts;
}

void AppDials::Forget(const AppDialer* dialer) {
  for (auto& [id, dial] : open_) {
    if (dial.dialer == dialer) dial.dialer = nullptr;
  }
}

int AppDials::Ask(const std::function<bool(const DialRequest&)>& dial) {
  const std::vector<DialRequest> requests = std::exchange(unasked_, {});
  for (const DialRequest& request : requests) {
    const auto found = open_.find(request.id);
    if (found == open_.end() || found->second.dialer == nullptr) continue;
    if (dial && dial(request)) continue;
    Handed failure;
    failure.dial = request.id;
    failure.error = "the application does not dial; implement RaftHandler::OnDial";
    OnResult(std::move(failure));
  }
  return static_cast<int>(requests.size());
}

void AppDials::OnResult(Handed result) {
  const auto entry = open_.extract(result.dial);
  if (entry.empty()) return;
  const Dial& ended = entry.mapped();
  if (result.connection.socket.valid()) {
    for (auto& [id, dial] : open_) {
      if (dial.address == ended.address) dial.counts_as_mute = false;
    }
  }
  if (ended.dialer != nullptr) return ended.dialer->OnResult(std::move(result));
  if (!result.connection.socket.valid()) return;
  const auto next = std::find_if(open_.rbegin(), open_.rend(), [&ended](const auto& other) {
    return other.second.dialer != nullptr && other.second.address == ended.address;
  });
  if (next != open_.rend()) next->second.dialer->OnResult(std::move(result));
}

AppDialer::AppDialer(AppDials* dials, const std::string& address, std::string reached_at,
                     int64_t timeout_ns, std::function<void()> changed)
    : dials_(dials),
      address_(absl::StripPrefix(address, kAppAddressPrefix)),
      reached_at_(std::move(reached_at)),
      timeout_ns_(timeout_ns),
      changed_(std::move(changed)) {}

SocketDialer::State AppDialer::Advance(int64_t now_ns) {
  if (first_ == 0) {
    is_mute_ = dials_->IsMute(address_, now_ns);
    const int64_t timeout_ns = is_mute_ ? timeout_ns_ / kMuteTimeoutShare : timeout_ns_;
    first_ = dials_->Add(this, address_, now_ns, timeout_ns, /*is_first=*/true);
    begun_ns_ = asked_ns_ = now_ns;
  }
  return state_;
}

bool AppDialer::Repeat(int64_t now_ns, int64_t patience_ns) {
  if (state_ != State::kConnecting) return false;
  const int64_t pause_ns = std::max({is_mute_ ? kMuteRepeatNs : kAppRepeatNs, patience_ns,
                                     (asked_ns_ - begun_ns_) / kAppWaitShare});
  if (first_ == 0 || now_ns < asked_ns_ + pause_ns) return true;
  // `patience_ns` has two round trips, and the handshakes of the application can take four more.
  dials_->Add(this, address_, now_ns, kAppHandshakeNs + 3 * patience_ns, /*is_first=*/false);
  asked_ns_ = now_ns;
  changed_();
  return true;
}

void AppDialer::OnResult(Handed result) {
  if (state_ != State::kConnecting) return;
  if (result.connection.socket.valid()) {
    state_ = State::kConnected;
    connection_ = std::move(result.connection);
  } else if (result.dial == first_ || !result.refused_by.empty()) {
    state_ = State::kFailed;
    error_ = absl::StrCat("cannot connect to ", address_, ": ", result.error);
    // A name can have moved to another machine or port, or have further addresses that the
    // application has not reported.
    refused_ = !reached_at_.empty() && result.refused_by == reached_at_;
  }
  // A repetition has less time, so its failure says nothing about the first dial.
  if (state_ != State::kConnecting) changed_();
}

std::string AppDialer::Obstacle() const {
  return absl::StrCat("cannot connect to ", address_, ": the application's dial has no result");
}

}  // namespace hawser
