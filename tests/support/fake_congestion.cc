#include "tests/support/fake_congestion.h"

#include <algorithm>
#include <cmath>

#include "base/clock.h"

namespace hawser {
namespace {

constexpr double kWindowBytesMin = 4 * FakeCongestion::kPacketBytes;
// The constants of RFC 9438.
constexpr double kCubicScale = 0.4 * FakeCongestion::kPacketBytes;
constexpr double kCubicReduction = 0.7;
constexpr double kRenoGrowth = 0.53 * FakeCongestion::kPacketBytes;

constexpr double kStartGain = 2.89;
constexpr std::array<double, 8> kGains = {1.25, 0.75, 1, 1, 1, 1, 1, 1};

}  // namespace

double FakeCongestion::BestRate() const { return *std::max_element(rates_.begin(), rates_.end()); }

void FakeCongestion::OnOutOfData(int64_t now_ns) {
  if (!is_full()) lacks_data_until_ = delivered_bytes_ + in_flight_ + 1;
  if (in_flight_ == 0) delivered_ns_ = now_ns;
  if (kind_ != Kind::kCubic) return;
  const int64_t timeout_ns = 200 * kMs + report_.round_trip_ns;
  for (; full_ns_ + timeout_ns < now_ns; full_ns_ += timeout_ns) {
    const double used = std::max(Report().window_bytes, static_cast<double>(in_flight_));
    report_.window_bytes = std::min(report_.window_bytes, (report_.window_bytes + used) / 2);
  }
}

FakeCongestion::Packet FakeCongestion::OnSent(int64_t bytes, int64_t now_ns) {
  in_flight_ += bytes;
  if (is_full() || full_ns_ == 0) full_ns_ = now_ns;
  if (kind_ == Kind::kBbr && report_.shortest_ns != 0) {
    const double first_rate = Report().window_bytes / static_cast<double>(report_.shortest_ns);
    const double rate = report_.is_starting ? kStartGain * std::max(first_rate, BestRate())
                                            : kGains[rounds_ % kGains.size()] * BestRate();
    paced_ns_ = now_ns + static_cast<int64_t>(static_cast<double>(bytes) / rate);
  }
  Packet packet;
  packet.bytes = bytes;
  packet.sent_ns = now_ns;
  packet.delivered_bytes = delivered_bytes_;
  packet.delivered_ns = delivered_ns_ == 0 ? now_ns : delivered_ns_;
  packet.lacked_data = delivered_bytes_ < lacks_data_until_;
  return packet;
}

void FakeCongestion::OnAck(const Packet& packet) {
  in_flight_ -= packet.bytes;
  delivered_bytes_ += packet.is_lost ? 0 : packet.bytes;
  delivered_ns_ = packet.acked_ns;
  const int64_t round_trip_ns = packet.acked_ns - packet.sent_ns;
  if (report_.shortest_ns == 0) report_.shortest_ns = report_.round_trip_ns = round_trip_ns;
  report_.shortest_ns = std::min(report_.shortest_ns, round_trip_ns);
  report_.round_trip_ns += (round_trip_ns - report_.round_trip_ns) / 8;
  report_.losses += packet.is_lost ? 1 : 0;
  const double rate = static_cast<double>(delivered_bytes_ - packet.delivered_bytes) /
                      static_cast<double>(packet.acked_ns - packet.delivered_ns);
  if (!packet.is_lost && (!packet.lacked_data || rate > report_.rate)) report_.rate = rate;
  kind_ == Kind::kCubic ? AdjustCubic(packet) : AdjustBbr(packet);
}

void FakeCongestion::AdjustCubic(const Packet& packet) {
  double& window = report_.window_bytes;
  if (packet.sent_ns < reduced_ns_) return;
  if (packet.is_lost) {
    peak_bytes_ = window;
    threshold_bytes_ = window = std::max(kWindowBytesMin, window * kCubicReduction);
    reduced_ns_ = packet.acked_ns;
    report_.is_starting = false;
    return;
  }
  if (full_ns_ < packet.sent_ns) return;
  const double seconds = static_cast<double>(packet.acked_ns - reduced_ns_) / 1e9;
  const double peak_s = std::cbrt(peak_bytes_ * (1 - kCubicReduction) / kCubicScale);
  const double target = peak_bytes_ + kCubicScale * std::pow(seconds - peak_s, 3);
  const double growth =
      window < threshold_bytes_ ? window : std::clamp(target - window, kRenoGrowth, window / 2);
  window += growth * static_cast<double>(packet.bytes) / window;
}

void FakeCongestion::AdjustBbr(const Packet& packet) {
  if (packet.delivered_bytes >= round_ends_ && !packet.lacked_data) {
    round_ends_ = delivered_bytes_;
    if (BestRate() >= 1.25 * plateau_rate_) {
      plateau_rate_ = BestRate();
      plateau_rounds_ = 0;
    } else if (++plateau_rounds_ == 3) {
      report_.is_starting = false;
    }
    rates_[++rounds_ % rates_.size()] = 0;
  }
  double& best = rates_[rounds_ % rates_.size()];
  best = std::max(best, report_.rate);
  const double target = kWindowBytesMin + (report_.is_starting ? kStartGain : 2) * BestRate() *
                                              static_cast<double>(report_.shortest_ns);
  double& window = report_.window_bytes;
  if (window < target || !report_.is_starting) {
    window = std::min(target, window + static_cast<double>(packet.bytes));
  }
}

}  // namespace hawser
