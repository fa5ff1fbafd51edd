#include "tests/sim/simulation.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

// After the faults have ended, all streams must be up and idle within this time. It is several
// times as long as the longest timeout.
constexpr int64_t kRestMs = 15000;
constexpr int64_t kRestStepMs = 20;
// After the faults have ended, failures that no node has noticed yet can still cause losses.
constexpr int64_t kAftermathMs = 900;
// Slow networks have no RDMA. If a scenario has both, RDMA uses another network.
constexpr int64_t kRdmaBytesPerSecondMin = 125 * 1000 * 1000;
// Long enough for a PING in both directions, so that all credit was granted. A quiet link may be
// silent for 250 ms, and its timer waits up to 200 ms more.
constexpr int64_t kIdleMs = 600;
// More turns than this at the same virtual time are an endless loop.
constexpr uint64_t kTurnsAtOnceMax = 20000;

}  // namespace

Simulation::Simulation(const Scenario& scenario, bool trace)
    : world_(scenario, trace),
      wire_(scenario.options, CountersStartOf(scenario.seed), &world_.trace, &world_.oracle) {
  world_.network.set_faults(this);
  // Some seeds take the ways that are left for peers without the feature RESUME.
  world_.network.set_resumable(scenario.seed % 7 != 3);
  world_.network.set_has_cards(scenario.seed % 5 != 1);
  for (int id = 1; id <= scenario.nodes; ++id) members_.push_back(static_cast<NodeId>(id));
  for (const NodeId a : members_) {
    for (const NodeId b : members_) {
      if (a == b) continue;
      for (const char* kind : {"", "/rdma"}) {
        const Address from = absl::StrCat(FakeAddress(a), kind);
        const Address to = absl::StrCat(FakeAddress(b), kind);
        world_.network.SetDelay(from, to, scenario.delay_us * 1000);
        const bool too_slow = (scenario.path_delivers || scenario.outages) && *kind != 0 &&
                              scenario.bytes_per_second < kRdmaBytesPerSecondMin;
        world_.network.SetBandwidth(from, to, too_slow ? 0 : scenario.bytes_per_second);
        world_.network.SetBuffered(from, to, scenario.path_delivers || scenario.outages);
      }
      world_.network.SetForeignDelay(
          FakeAddress(a), FakeAddress(b),
          {scenario.other_flows_queue_ms * kMs, scenario.jitter_ms * kMs});
    }
  }
}

Simulation::~Simulation() = default;

SimResult Simulation::Run() {
  for (const NodeId id : members_) Start(id, FakeAddress(id));
  Trouble();
  Heal();
  RunFor(kAftermathMs * kMs);
  if (!world_.oracle.failed() && Rest()) SendFinalMessages();
  if (!world_.oracle.failed()) CheckEnd();
  result_.ok = !world_.oracle.failed();
  result_.failure = world_.oracle.failure();
  result_.counts = world_.oracle.counts();
  result_.transitions = world_.transitions;
  result_.connections = world_.network.connections();
  result_.virtual_ms = static_cast<int64_t>(world_.trace.now_ms());
  return result_;
}

SimProcess* Simulation::Start(NodeId id, const std::string& address) {
  std::vector<NodeId> peers;
  for (const NodeId member : members_) {
    if (member != id) peers.push_back(member);
  }
  const auto number = static_cast<uint32_t>(processes_.size());
  processes_.push_back(std::make_unique<SimProcess>(&world_, number, id, address, peers));
  living_.push_back(processes_.back().get());
  return living_.back();
}

SimProcess* Simulation::Find(NodeId id) const {
  for (SimProcess* process : living_) {
    if (process->id() == id) return process;
  }
  return nullptr;
}

void Simulation::RunUntil(int64_t until_ns) {
  FakeNetwork* network = &world_.network;
  while (!world_.oracle.failed()) {
    SimProcess* first = nullptr;
    int64_t at_ns = kNever;
    uint64_t order = 0;
    for (SimProcess* process : living_) {
      const int64_t turn_ns = std::max(process->NextTurnNs(), network->now_ns());
      if (turn_ns > at_ns) continue;
      const uint64_t turn_order = process->NextTurnOrder();
      if (turn_ns == at_ns && turn_order >= order) continue;
      first = process;
      at_ns = turn_ns;
      order = turn_order;
    }
    const bool timer = world_.timers.NextNs() <= at_ns;
    if (timer) at_ns = std::max(world_.timers.NextNs(), network->now_ns());
    if (at_ns > until_ns) break;
    if (at_ns > network->now_ns()) turns_at_once_ = 0;
    network->AdvanceTo(at_ns);
    if (timer) {
      world_.timers.RunNext();
      continue;
    }
    first->Turn();
    ++result_.turns;
    result_.buffer_bytes_max =
        std::max<uint64_t>(result_.buffer_bytes_max, world_.network.buffer_bytes_held());
    if (++turns_at_once_ > kTurnsAtOnceMax) {
      world_.oracle.Fail(
          absl::StrCat("node ", first->id(), " runs in an endless loop: ", first->DescribePeers()));
    }
  }
  if (!world_.oracle.failed()) network->AdvanceTo(until_ns);
}

void Simulation::Trouble() {
  world_.troubled = true;
  ScheduleAction();
  RunFor(world_.scenario.trouble_ms * kMs);
  world_.troubled = false;
}

void Simulation::Heal() {
  world_.trace.Line("heal");
  // Faults that would end later end now.
  while (!world_.timers.empty() && !world_.oracle.failed()) world_.timers.RunNext();
  for (const auto& process : processes_) process->Calm();
  // Only a fast network delivers in kRestMs all that the queues can hold.
  if (!world_.scenario.path_delivers && !world_.scenario.outages) return;
  // New connections are faster than what is still on its way on the old ones, and may replace them.
  world_.oracle.AllowLinkLosses();
  for (const NodeId a : members_) {
    for (const NodeId b : members_) {
      for (const char* kind : {"", "/rdma"}) {
        const Address from = absl::StrCat(FakeAddress(a), kind);
        const Address to = absl::StrCat(FakeAddress(b), kind);
        world_.network.SetDelay(from, to, 50000);
        world_.network.SetBandwidth(from, to, 0);
        world_.network.SetForeignDelay(from, to, {});
      }
    }
  }
}

bool Simulation::Rest() {
  const auto at_rest = [](const SimProcess* process) { return process->AtRest(); };
  for (int64_t ms = 0; ms < kRestMs; ms += kRestStepMs) {
    RunFor(kRestStepMs * kMs);
    if (world_.oracle.failed()) return false;
    if (std::all_of(living_.begin(), living_.end(), at_rest)) return true;
  }
  for (SimProcess* process : living_) {
    if (process->AtRest()) continue;
    world_.oracle.Fail(absl::StrCat("node ", process->id(), " is not idle ", kRestMs,
                                    " ms after the end of all faults: ", process->DescribePeers()));
  }
  return false;
}

void Simulation::SendFinalMessages() {
  const SimCounts before = world_.oracle.counts();
  for (SimProcess* from : living_) {
    for (const NodeId to : members_) {
      if (to == from->id()) continue;
      for (const SimKind kind : {SimKind::kVote, SimKind::kAppendSmall, SimKind::kSnapshot}) {
        from->SendKind(to, kind, /*from_outside=*/false);
      }
    }
  }
  const uint64_t messages = 3 * living_.size() * (members_.size() - 1);
  if (world_.oracle.counts().accepted != before.accepted + messages) {
    world_.oracle.Fail("Send did not accept a message although all streams are up and idle");
  }
  if (!Rest()) return;
  RunFor(kIdleMs * kMs);
  if (world_.oracle.counts().delivered != before.delivered + messages) {
    world_.oracle.Fail("a message was lost after the end of all faults");
  }
}

void Simulation::CheckEnd() {
  for (SimProcess* process : living_) process->CheckSettled();
  for (const auto& process : processes_) process->ReleaseLeases();
  while (!world_.timers.empty()) world_.timers.RunNext();
  for (SimProcess* process : living_) process->End(/*kill=*/false);
  living_.clear();
  world_.oracle.CheckEnd();
  if (world_.network.buffers_held() != 0) {
    world_.oracle.Fail(
        absl::StrCat(world_.network.buffers_held(), " buffers are still referenced"));
  }
}

}  // namespace hawser
