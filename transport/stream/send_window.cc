#include "transport/stream/send_window.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace hawser {
namespace {

// The rate varies too much in a shorter time, or in fewer batches of acknowledgements.
constexpr int64_t kMeasurementNs = 25 * kMs;
constexpr int64_t kMeasuredPauses = 6;
constexpr int kBackoffMax = 64;
// Awaited data follows TCP from this round trip on, and up to this queue in the network.
constexpr int64_t kNetworkNsMin = 10 * kMs;
constexpr int64_t kNetworkQueueNsMax = 200 * kMs;

// Returns the change from `before` to `after`, relative to the smaller one.
double Change(double before, double after) { return (after - before) / std::min(before, after); }

}  // namespace

void SendWindow::OnBacklog(uint32_t sequence, uint64_t acked_bytes, int64_t awaited_ns,
                           int64_t now_ns) {
  // Only the last one of the frames that leave together shows the effect of a larger window.
  if (measures() && now_ns != sent_ns_) return;
  sequence_ = sequence;
  awaited_ns_ = awaited_ns;
  acked_bytes_ = acked_bytes;
  sent_ns_ = acked_ns_ = now_ns;
  pause_ns_ = shortest_pause_ns_ = 0;
}

void SendWindow::OnAck(uint32_t sequence, uint64_t acked_bytes, int64_t now_ns) {
  if (const int64_t pause_ns = now_ns - std::exchange(acked_ns_, now_ns); pause_ns > 0) {
    shortest_pause_ns_ = pause_ns_ == 0 ? pause_ns : std::min(shortest_pause_ns_, pause_ns);
    pause_ns_ = std::max(pause_ns_, pause_ns);
  }
  const uint64_t bytes = acked_bytes - acked_bytes_;
  const int64_t elapsed_ns = now_ns - sent_ns_;
  // The path must stay busy while no acknowledgement arrives, and after the window has shrunk.
  // The frame also waits for its own acknowledgement, which takes at least the shortest pause.
  const int64_t path_ns = std::max(shortest_ns(), FollowsTcp() ? network_ns_ : 0);
  const int64_t busy_ns = path_ns * 4 / 3 + pause_ns_ + shortest_pause_ns_;
  const int64_t queued_ns = elapsed_ns - busy_ns - accepted_ns_;
  // The window stays ahead of TCP's slow start, which doubles what it sends in each round trip.
  const bool stays_ahead = !has_seen_queue_ || FollowsTcp();
  if (stays_ahead && queued_ns <= 0) bytes_ = std::max<size_t>(bytes_, 3 * bytes);
  if (static_cast<int32_t>(sequence - sequence_) < 0) return;
  UpdatePatience();
  sent_ns_ = 0;
  shortest_ns_ = std::min(shortest_ns_, elapsed_ns);
  ++current_.round_trips;
  current_.bytes += static_cast<double>(bytes);
  current_.ns += elapsed_ns;
  current_.queued_ns += queued_ns;
  if (current_.ns < std::max(kMeasurementNs, kMeasuredPauses * pause_ns_)) return;
  Adjust();
  previous_ = std::exchange(current_, {});
}

bool SendWindow::FollowsTcp() const {
  return is_awaited() && patience_ > 0 && network_ns_ >= kNetworkNsMin &&
         network_ns_ <= shortest_ns() + kNetworkQueueNsMax;
}

void SendWindow::UpdatePatience() {
  if (!is_awaited()) return;
  // A short queue is worth no trial, but is also the result of one.
  const bool is_worthwhile = patience_ <= 0 || network_ns_ > 2 * shortest_ns();
  const bool persists = is_worthwhile && sent_ns_ - awaited_ns_ > network_ns_;
  // The negative values keep a single new message from ending a trial.
  if (persists && patience_ > -kPatience) --patience_;
  if (!persists && patience_ < kPatience) ++patience_;
}

bool SendWindow::RateFollows() const {
  if (previous_.ns == 0) return false;
  const double cause = Change(previous_.in_flight(), current_.in_flight());
  if (std::abs(cause) < 0.2) return false;
  const double effect = Change(previous_.rate(), current_.rate()) / cause;
  // A much larger change of the rate has another cause.
  return effect > 0.4 && effect < 2;
}

void SendWindow::Adjust() {
  const auto in_flight = static_cast<size_t>(current_.in_flight());
  const bool was_limit = in_flight > bytes_ - bytes_ / 4;
  // TCP can send more at any time, and must not catch up with the window.
  const bool may_grow = in_flight > bytes_ / 3;
  const bool fell = previous_.ns != 0 && current_.rate() < previous_.rate();
  const bool queued = current_.queued_ns > 0;
  const bool starts = !std::exchange(has_seen_queue_, has_seen_queue_ || queued);
  if (waits_ > 0) --waits_;
  if (!starts && RateFollows()) {
    if (fell && was_limit) {
      // The queues of other flows come and go, so a size that was needed is forgotten slowly.
      if (backoff_ == kBackoffMax) bytes_ = std::max(bytes_, safe_bytes_ * 3 / 8);
      safe_bytes_ = 2 * bytes_;
      waits_ = backoff_ = std::min(2 * backoff_ + 2, kBackoffMax);
      if (network_ns_ >= kNetworkNsMin) patience_ = kBackoffMax;
    }
    if (may_grow) bytes_ *= 2;
  } else if (!queued || bytes_ == kFloorBytes) {
    if (was_limit) backoff_ /= 2;
    if (may_grow) bytes_ += bytes_ / 4;
  } else if (starts) {
    bytes_ = std::max(kFloorBytes, std::min(in_flight * 3 / 2, bytes_ - bytes_ / 4));
    // The bursts of the start have left the path idle, so the next rate is higher in any case.
    current_ = {};
  } else {
    // Steps of a quarter would need many long round trips to drain a long queue.
    const bool is_long = backoff_ == 0 && current_.queued_ns > current_.ns * 3 / 4;
    const size_t smaller = is_long ? std::min(bytes_, in_flight) / 2 : bytes_ - bytes_ / 4;
    bytes_ = std::max({smaller, kFloorBytes, waits_ > 0 ? std::min(bytes_, safe_bytes_) : 0});
  }
}

}  // namespace hawser
