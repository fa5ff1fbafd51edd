#include "admin/diagnosis/append_delay.h"

#include <algorithm>
#include <utility>

#include "admin/diagnosis/replication_lag.h"

namespace hawser::admin {
namespace {

constexpr int64_t kHalfWindowMs = 5000;
// Even a busy peer with little credit sends a frame every 2 s.
constexpr int64_t kAbsentMs = 2500;
// The appends that have waited for a paused process end within this time after the pause.
constexpr int64_t kAfterPauseMs = 500;
// Pauses that are more frequent must not hide all other causes.
constexpr int64_t kBetweenPausesMs = 30000;
constexpr int64_t kSlowUs = 50000;
// The network is the cause if it was busy for at least this share of the time.
constexpr double kBusyShare = 0.5;
// Frames of a peer that works arrive every 100 ms. Nobody knows yet why there are none.
constexpr int64_t kNoFramesMs = 500;
constexpr uint64_t kBacklogBytes = 1 << 20;
// A path loses packets if it needs this share of retransmissions. TCP causes some losses itself
// while it finds out how fast it may send.
constexpr double kLossShare = 0.02;
constexpr uint64_t kLossSegmentsMin = 8;

// Returns the median of what was added since `before`, or `waiting_ms` if that is longer.
int64_t MedianUs(const TimeHistogram& now, const TimeHistogram& before, int64_t waiting_ms) {
  return std::max(now.Since(before).QuantileUs(0.5), 1000 * waiting_ms);
}

// Returns true if the peer's process responds much later than its machine. That machine then delays
// its acknowledgements, which makes the network seem busy.
bool IsPaused(const PeerStatus& peer, const TimeHistogram& pings) {
  int64_t tcp_rtt_us = 0;
  for (const LinkStatus& link : peer.links) tcp_rtt_us = std::max(tcp_rtt_us, link.tcp_rtt_us);
  return tcp_rtt_us > 0 && pings.QuantileUs(0.75) >= std::max(kSlowUs, 2 * tcp_rtt_us);
}

}  // namespace

AppendDelay::Totals AppendDelay::TotalsOf(const PeerStatus& peer, int64_t now_ms) {
  Totals totals;
  totals.time_ms = now_ms;
  for (const LinkStatus& link : peer.links) {
    totals.handled.Merge(link.append_times);
    totals.round_trips.Merge(link.rtt);
    totals.busy_us += link.busy_us;
    totals.segments += link.segments_sent;
    totals.retransmitted += link.segments_retransmitted;
  }
  totals.responses = peer.response_times;
  totals.waited_us = peer.waited_us;
  return totals;
}

void AppendDelay::OnPause(int64_t now_ms, bool continues) {
  if (!continues) is_single_pause_ = !paused_ms_ || now_ms - *paused_ms_ >= kBetweenPausesMs;
  paused_ms_ = now_ms;
}

void AppendDelay::Update(const TransportStatus& status, int64_t now_ms) {
  if (paused_ms_ && is_single_pause_ && now_ms_ < *paused_ms_ + kAfterPauseMs) windows_.clear();
  now_ms_ = now_ms;
  has_many_groups_ = status.replicas > 1;
  absl::flat_hash_map<NodeId, Window> windows;
  for (const PeerStatus& peer : status.peers) {
    const Totals now = TotalsOf(peer, now_ms);
    Window window = {now, now};
    const auto before = windows_.find(peer.node);
    // The counters of a peer that was removed and added again have started again.
    if (before != windows_.end() && before->second.middle.handled.count() <= now.handled.count() &&
        before->second.middle.responses.count() <= now.responses.count()) {
      window = before->second;
      if (now_ms - window.middle.time_ms >= kHalfWindowMs) {
        window.begin = std::exchange(window.middle, now);
      }
    }
    const uint64_t queued = peer.queued[static_cast<int>(hawser::Lane::kAppend)].bytes;
    const bool gets_snapshot = GetsSnapshot(status, peer.node);
    if (gets_snapshot) window.snapshot_ms = now_ms;
    if (queued >= kBacklogBytes || gets_snapshot) window.backlog_ms = now_ms;
    if (peer.state != PeerState::kUp || peer.silent_ms >= kAbsentMs) window.absent_ms = now_ms;
    if (peer.rejects_appends) window.rejected_ms = now_ms;
    windows.emplace(peer.node, window);
  }
  windows_ = std::move(windows);
}

bool AppendDelay::FillPacketLoss(const Totals& begin, const Totals& now, Delay* delay) {
  // The link may have been opened since the window began.
  const bool reopened = now.segments < begin.segments;
  const uint64_t segments = now.segments - (reopened ? 0 : begin.segments);
  const uint64_t retransmitted =
      now.retransmitted - (reopened ? 0 : std::min(begin.retransmitted, now.retransmitted));
  if (segments == 0) return false;
  const double share = static_cast<double>(retransmitted) / static_cast<double>(segments);
  delay->set_retransmitted_share(std::min(share, 1.0));
  if (share < kLossShare || retransmitted < kLossSegmentsMin) return false;
  // Most segments arrive at once, so the medians do not show what a loss costs.
  const int64_t delayed_us =
      std::max({now.handled.Since(begin.handled).QuantileUs(0.99), delay->handled_us(),
                now.round_trips.Since(begin.round_trips).QuantileUs(0.99)});
  // A disk can be even slower.
  return delayed_us >= kSlowUs &&
         now.responses.Since(begin.responses).QuantileUs(0.5) <= 2 * delayed_us;
}

void AppendDelay::FillWaits(Stream* stream) const {
  const auto found = windows_.find(stream->node());
  if (found == windows_.end() || found->second.begin.time_ms == now_ms_) return;
  const Totals& begin = found->second.begin;
  for (int i = 0; i < stream->waits_size(); ++i) {
    const double share = static_cast<double>(stream->waits(i).total_us() - begin.waited_us[i]) /
                         static_cast<double>(1000 * (now_ms_ - begin.time_ms));
    stream->mutable_waits(i)->set_recent_share(std::clamp(share, 0.0, 1.0));
  }
}

void AppendDelay::Fill(const PeerStatus& peer, Delay* delay) const {
  const auto found = windows_.find(peer.node);
  if (found == windows_.end()) return;
  const Totals& begin = found->second.begin;
  const Totals now = TotalsOf(peer, now_ms_);
  const int64_t handled_us = MedianUs(now.handled, begin.handled, peer.append_waiting_ms);
  // A single append can wait for a snapshot, or for one stuck replica among many.
  const bool had_snapshot = found->second.snapshot_ms >= begin.time_ms;
  const int64_t waiting_ms = has_many_groups_ || had_snapshot ? 0 : peer.response_waiting_ms;
  const int64_t response_us = MedianUs(now.responses, begin.responses, waiting_ms);
  delay->set_handled_us(handled_us);
  delay->set_response_us(response_us);
  const bool loses = peer.link != hawser::LinkKind::kRdma && FillPacketLoss(begin, now, delay);
  // A few slow appends after the start say nothing.
  delay->set_preliminary(now_ms_ - std::max(begin.time_ms, found->second.absent_ms) <
                         kHalfWindowMs);
  if (now_ms_ - begin.time_ms < kHalfWindowMs) return;
  if (loses) return delay->set_cause("packet_loss");
  if (peer.silent_ms >= kNoFramesMs) return;
  // The links may have been opened since the window began.
  const int64_t busy_us = now.busy_us < begin.busy_us ? now.busy_us : now.busy_us - begin.busy_us;
  const double busy_us_min = kBusyShare * 1000 * static_cast<double>(now_ms_ - begin.time_ms);
  const bool busy = static_cast<double>(busy_us) >= busy_us_min &&
                    !IsPaused(peer, now.round_trips.Since(begin.round_trips));
  // A follower that is far behind gets snapshots and repeated appends, which are not measured.
  if (busy && found->second.backlog_ms >= begin.time_ms) return delay->set_cause("network");
  if (std::max(handled_us, response_us) < kSlowUs) return;
  if (response_us <= 2 * handled_us) return delay->set_cause(busy ? "network" : "handler");
  // A series of rejections ends with one slow response. Several of them show a slow disk, for which
  // C-Raft also rejects appends.
  const TimeHistogram responses = now.responses.Since(begin.responses);
  const bool stores_slowly = responses.count() > 2 && responses.QuantileUs(0.5) >= kSlowUs;
  const bool rejects = found->second.rejected_ms >= begin.time_ms && !stores_slowly;
  if ((had_snapshot && !stores_slowly) || (rejects && has_many_groups_)) return;
  delay->set_cause(rejects ? "rejects_appends" : "disk");
}

}  // namespace hawser::admin
