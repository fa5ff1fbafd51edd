#include "tests/support/fake_tcp.h"

#include <algorithm>

namespace hawser {

FakeTcp::FakeTcp(const TcpShape& shape, int64_t now_ns)
    : shape_(shape),
      random_(shape.seed),
      own_{FakeCongestion(shape.congestion), {}, now_ns},
      others_(shape.other_flows, own_),
      reports_{{now_ns, own_.congestion.report()}} {}

void FakeTcp::Advance(Flow* flow, int64_t until_ns) {
  for (auto& packets = flow->in_flight; !packets.empty() && packets.front().acked_ns <= until_ns;
       packets.pop_front()) {
    flow->congestion.OnAck(packets.front());
    if (flow != &own_) continue;
    if (packets.front().is_lost) lost_.push_back(packets.front().bytes);
    reports_.emplace_back(packets.front().acked_ns, flow->congestion.report());
  }
  flow->now_ns = std::max(flow->now_ns, until_ns);
}

int64_t FakeTcp::AwaitTurn(Flow* flow) {
  Advance(flow, flow->congestion.paced_ns());
  while (flow->congestion.is_full()) Advance(flow, flow->in_flight.front().acked_ns);
  return flow->now_ns;
}

int64_t FakeTcp::Send(Flow* flow, int64_t bytes, const Line& line) {
  FakeCongestion::Packet packet = flow->congestion.OnSent(bytes, flow->now_ns);
  const int64_t packet_ns = bytes * 1000 * kMs / line.bytes_per_second;
  const auto draw = [this] { return static_cast<double>(random_()) / std::minstd_rand::max(); };
  // With an exact limit, the same flow would lose each time.
  const double limit_ns = static_cast<double>(shape_.queue_ns) * (0.95 + draw() / 10);
  packet.is_lost = static_cast<double>(free_ns_ - flow->now_ns) > limit_ns || draw() < shape_.loss;
  free_ns_ = std::max(free_ns_, flow->now_ns) + (packet.is_lost ? 0 : packet_ns);
  packet.acked_ns = std::max(free_ns_ + line.round_trip_ns,
                             flow->in_flight.empty() ? 0 : flow->in_flight.back().acked_ns);
  flow->in_flight.push_back(packet);
  return free_ns_ + (packet.is_lost ? packet.acked_ns - packet.sent_ns : 0);
}

void FakeTcp::RunOtherFlows(int64_t until_ns, const Line& line) {
  while (true) {
    Flow* first = nullptr;
    for (Flow& flow : others_) {
      if (AwaitTurn(&flow) < (first == nullptr ? until_ns : first->now_ns)) first = &flow;
    }
    if (first == nullptr) return;
    Send(first, FakeCongestion::kPacketBytes, line);
  }
}

int64_t FakeTcp::Write(size_t bytes, const Line& line, int64_t now_ns) {
  Forget(now_ns);
  if (own_.now_ns < now_ns) {
    Advance(&own_, now_ns);
    own_.congestion.OnOutOfData(now_ns);
  }
  while (bytes > 0) {
    const size_t size = std::min<size_t>(bytes, FakeCongestion::kPacketBytes);
    RunOtherFlows(AwaitTurn(&own_), line);
    if (!lost_.empty()) {
      Send(&own_, lost_.back(), line);
      lost_.pop_back();
      continue;
    }
    unsent_.emplace_back(own_.now_ns, size);
    unsent_bytes_ += size;
    passed_ns_ = std::max(passed_ns_, Send(&own_, static_cast<int64_t>(size), line));
    bytes -= size;
  }
  return passed_ns_;
}

void FakeTcp::Forget(int64_t now_ns) {
  for (; !unsent_.empty() && unsent_.front().first <= now_ns; unsent_.pop_front()) {
    unsent_bytes_ -= unsent_.front().second;
  }
  while (reports_.size() > 1 && reports_[1].first <= now_ns) reports_.pop_front();
}

int64_t FakeTcp::DrainedNs(size_t bytes, int64_t now_ns) {
  Forget(now_ns);
  size_t left = unsent_bytes_;
  for (auto packet = unsent_.begin(); left > bytes; ++packet) {
    now_ns = packet->first;
    left -= packet->second;
  }
  return now_ns;
}

void FakeTcp::Describe(int64_t now_ns, PathProperties* path) {
  Advance(&own_, now_ns - 1);  // A write at the same time must still notice a pause.
  Forget(now_ns);
  const FakeCongestion::Report& report = reports_.front().second;
  path->shortest_round_trip_us = report.shortest_ns / 1000;
  path->round_trip_us = report.round_trip_ns / 1000;
  path->congestion_window_bytes = static_cast<uint64_t>(report.window_bytes);
  path->retransmissions = path->segments_retransmitted = report.losses;
  const double unsent_ns = report.rate == 0 ? 0 : static_cast<double>(unsent_bytes_) / report.rate;
  path->queued_us =
      path->round_trip_us - path->shortest_round_trip_us + static_cast<int64_t>(unsent_ns / 1000);
}

}  // namespace hawser
