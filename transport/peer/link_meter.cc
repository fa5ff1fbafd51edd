#include "transport/peer/link_meter.h"

#include <algorithm>
#include <string>

#include "transport/wire/frame_bodies.h"

namespace hawser {
namespace {

constexpr int64_t kIntervalNs = 1000 * kMs;
// The number of PINGs without probes, which come first, and of all PINGs.
constexpr int kPlainRounds = 8;
constexpr int kRounds = 16;
constexpr size_t kFirstBurstFrames = 2;
constexpr size_t kBurstFramesMax = 32;
constexpr int64_t kBurstNsMax = 2 * kMs;

}  // namespace

void LinkMeter::Start() {
  if (started_ns_ != 0 && turn_->now_ns() < started_ns_ + kIntervalNs) return;
  started_ns_ = turn_->now_ns();
  for (int i = 0; i < LinkSet::kKinds; ++i) {
    meters_[i] = Meter();
    Session* const link = links_->links()[i];
    if (link == nullptr) continue;
    meters_[i].link = link;
    meters_[i].result.state = LinkMeasurement::State::kRunning;
    Send(link, &meters_[i]);
  }
}

void LinkMeter::Send(Session* link, Meter* meter) {
  FrameChannel& frames = link->frames();
  const std::string probe = meter->burst_frames == 0 ? "" : EncodeProbe(frames.trailer_bytes());
  meter->sent_ns = turn_->now_ns();
  size_t sent = 0;
  while (sent < meter->burst_frames && frames.SendControl(FrameType::kControl, probe)) ++sent;
  meter->burst_frames = sent;
  meter->ping = link->keepalive().RequestPing();
}

void LinkMeter::OnPong(Session* link) {
  Meter& meter = meters_[LinkSet::IndexOf(link->kind())];
  if (meter.link != link || !link->keepalive().HasPong(meter.ping)) return;
  LinkMeasurement& result = meter.result;
  const int64_t took_ns = turn_->now_ns() - meter.sent_ns;
  if (meter.burst_frames == 0) {
    const int64_t rtt_ns = link->keepalive().rtt_ns();
    result.rtt_ns = result.rtt_ns == 0 ? rtt_ns : std::min(result.rtt_ns, rtt_ns);
  } else if (took_ns > result.rtt_ns) {
    const auto bytes = static_cast<int64_t>(meter.burst_frames * kProbeFrameBytes);
    result.bytes_per_s =
        std::max(result.bytes_per_s, bytes * 1000 * kMs / (took_ns - result.rtt_ns));
  }
  if (++meter.round == kRounds) {
    const PathProperties path = link->frames().link()->path();
    result.mtu = path.mtu;
    result.retransmissions = path.retransmissions;
    result.state = LinkMeasurement::State::kDone;
    meter.link = nullptr;
    return;
  }
  if (meter.round >= kPlainRounds) {
    const bool grows = took_ns - result.rtt_ns < kBurstNsMax;
    const size_t wanted = grows ? 2 * meter.burst_frames : meter.burst_frames / 2;
    meter.burst_frames = std::min(std::max(wanted, kFirstBurstFrames), kBurstFramesMax);
  }
  Send(link, &meter);
}

void LinkMeter::OnLinkGone(const Session* link) {
  for (Meter& meter : meters_) {
    if (meter.link != link) continue;
    meter.link = nullptr;
    meter.result.state = LinkMeasurement::State::kFailed;
  }
}

}  // namespace hawser
