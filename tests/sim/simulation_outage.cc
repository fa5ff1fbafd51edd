// Simulates outages of the network, and checks when a peer is reported as down and when messages
// arrive again.

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "tests/sim/simulation.h"

namespace hawser {
namespace {

// The default of Options::peer_silent_ms, plus the time until it is checked.
constexpr int64_t kDownNs = 5300 * kMs;
constexpr int64_t kResumeNs = 3000 * kMs;
constexpr int64_t kLongestMs = 12000;

}  // namespace

const SimAccount* Simulation::AccountOf(NodeId from, NodeId to) const {
  const SimProcess* process = Find(from);
  if (process == nullptr || !process->HasPeer(to)) return nullptr;
  return &world_.oracle.account(process->AccountOf(to));
}

void Simulation::SetRdmaOutage(NodeId a, NodeId b, bool on) {
  const Address one = absl::StrCat(FakeAddress(a), "/rdma");
  const Address two = absl::StrCat(FakeAddress(b), "/rdma");
  for (const auto& way : {std::make_pair(one, two), std::make_pair(two, one)}) {
    if (on) {
      partitions_.insert(way);
    } else {
      partitions_.erase(way);
    }
    world_.network.Stall(way.first, way.second, on);
  }
}

void Simulation::Outage() {
  const auto [a, b] = AnyPair();
  const int64_t length_ns = world_.random.Skewed(50, kLongestMs) * kMs;
  // The checks after the outage must be complete before the simulation ends all faults.
  constexpr int64_t kResumeMs = kResumeNs / kMs;
  const double last_ms =
      static_cast<double>(world_.scenario.trouble_ms - kLongestMs - kResumeMs - 500);
  if (outage_ || world_.trace.now_ms() > last_ms || world_.trace.now_ms() < 3000) return;
  outage_ = true;
  world_.trace.Line("outage between ", a, " and ", b);
  const int64_t now_ns = world_.network.now_ns();
  SetRdmaOutage(a, b, true);
  world_.network.DropPackets(FakeAddress(a), FakeAddress(b), now_ns + length_ns);
  if (length_ns > kDownNs) {
    world_.timers.At(now_ns + kDownNs, [this, a = a, b = b, end_ns = now_ns + length_ns] {
      CheckReportedDown(a, b, end_ns);
      CheckReportedDown(b, a, end_ns);
    });
  }
  world_.timers.At(now_ns + length_ns, [this, a = a, b = b] { EndOutage(a, b); });
}

void Simulation::EndOutage(NodeId a, NodeId b) {
  world_.trace.Line("outage ends between ", a, " and ", b);
  const int64_t now_ns = world_.network.now_ns();
  SetRdmaOutage(a, b, false);
  for (const auto& [from, to] : {std::make_pair(a, b), std::make_pair(b, a)}) {
    const SimAccount* account = AccountOf(from, to);
    if (account == nullptr) continue;
    CheckResumes(from, to, account->delivered.messages, now_ns + kResumeNs);
  }
  world_.timers.At(now_ns + kResumeNs + 200 * kMs, [this] { outage_ = false; });
}

void Simulation::CheckReportedDown(NodeId from, NodeId to, int64_t end_ns) {
  const SimAccount* account = AccountOf(from, to);
  if (account == nullptr || account->state != PeerState::kUp) return;
  // Frames in the network's queue still arrive after the outage has begun.
  const int64_t due_ns = arrived_ns_[{FakeAddress(to), FakeAddress(from)}] + kDownNs;
  if (due_ns >= end_ns) return;
  if (due_ns > world_.network.now_ns()) {
    world_.timers.At(due_ns, [this, from, to, end_ns] { CheckReportedDown(from, to, end_ns); });
    return;
  }
  world_.oracle.Fail(absl::StrCat("node ", from, " reports node ", to,
                                  " as up although nothing has arrived for ", kDownNs / kMs,
                                  " ms"));
}

void Simulation::CheckResumes(NodeId from, NodeId to, uint64_t delivered, int64_t until_ns) {
  const SimAccount* account = AccountOf(from, to);
  if (account == nullptr || account->delivered.messages > delivered) return;
  const int64_t now_ns = world_.network.now_ns();
  if (now_ns >= until_ns) {
    return world_.oracle.Fail(absl::StrCat("no message of node ", from, " has arrived at node ", to,
                                           " ", kResumeNs / kMs, " ms after the end of an outage"));
  }
  Find(from)->SendKind(to, SimKind::kVote, /*from_outside=*/true);
  world_.timers.At(now_ns + 100 * kMs, [=] { CheckResumes(from, to, delivered, until_ns); });
}

}  // namespace hawser
