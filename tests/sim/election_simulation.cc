#include "tests/sim/election_simulation.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <numeric>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/sim/election_oracle.h"
#include "tests/sim/sim_random.h"
#include "tests/sim/sim_timers.h"
#include "tests/sim/sim_voter.h"

namespace hawser {
namespace {

constexpr int kElectionFaults = 8;
constexpr int64_t kRecoveryNsMax = 30000 * kMs;
// A seed with more turns is in an endless loop.
constexpr uint64_t kElectionTurnsMax = 2000000;

class ElectionSimulation final : private FakeFaults {
 public:
  ElectionSimulation(uint64_t seed, PlantedBug planted_bug, bool trace);

  SimResult Run();

 private:
  using Way = std::pair<std::string, std::string>;

  bool RefuseDial(const std::string& from, const std::string& to) override {
    return refusing_.count({from, to}) != 0;
  }
  bool LoseDial(const std::string& from, const std::string& to) override {
    return cut_.count({from, to}) != 0 || cut_.count({to, from}) != 0;
  }

  void RunFor(int64_t ns);
  // Returns false if `done` is not true within `ns`.
  bool RunUntil(const std::function<bool()>& done, int64_t ns);
  void After(int64_t ns, SimTimers::Action action) {
    timers_.At(network_.now_ns() + ns, std::move(action));
  }
  // Returns the leader of the highest term, or 0.
  NodeId Leader() const;
  bool IsHealthy() const;

  void Start(NodeId id);
  void End(NodeId id, bool planned);
  void MakeFault();
  void Disturb(NodeId victim, int64_t ns);
  void Reset(const Way& way);
  void Cut(const Way& way, int64_t ns);
  void DropPackets(const Way& way, int64_t ns);
  void Refuse(const Way& way, int64_t ns);
  // Kills the leader of a healthy cluster, which must be replaced in one term and in time.
  void CheckLastFailover();

  SimRandom random_;
  FakeNetwork network_;
  std::vector<NodeId> ids_;
  ElectionOracle oracle_;
  const bool direct_;
  const int64_t delay_ns_max_;
  bool uniform_ = true;  // False if a node lacks the option, or has a wrong address of a peer.
  SimTimers timers_;
  std::multiset<Way> refusing_;
  std::multiset<Way> cut_;
  uint64_t incarnations_ = 0;
  SimResult result_;
  std::map<NodeId, VoterMachine> machines_;
  std::map<NodeId, std::unique_ptr<SimVoter>> running_;
};

ElectionSimulation::ElectionSimulation(uint64_t seed, PlantedBug planted_bug, bool trace)
    : random_(seed),
      ids_(random_.Percent(60) ? 3 : 4 + random_.Below(2)),
      oracle_(&network_, ids_.size(), trace),
      direct_(random_.Percent(50)),
      delay_ns_max_(random_.Skewed(50000, 10 * kMs)) {
  network_.set_faults(this);
  std::iota(ids_.begin(), ids_.end(), 1);
  const uint32_t suspect_ms = random_.Percent(50) ? 300 : 600;
  const bool skips_pre_vote = random_.Percent(50);
  const bool has_rdma = random_.Percent(15);
  for (const NodeId id : ids_) {
    VoterMachine& machine = machines_[id];
    machine.options = FakeOptions(id);
    machine.options.fast_election = direct_ ? FastElection::kDirect : FastElection::kOn;
    machine.options.peer_suspect_ms = suspect_ms;
    machine.parts.planted_bug = planted_bug;
    machine.parts.rdma_ports = has_rdma ? 1 : 0;
    machine.parts.clock_percent = random_.Percent(50) ? 100 : 105;
    machine.voters = ids_;
    machine.skips_pre_vote = skips_pre_vote;
    for (const NodeId to : ids_) {
      network_.SetDelay(FakeAddress(id), FakeAddress(to), random_.Between(50000, delay_ns_max_));
    }
  }
  if (random_.Percent(15)) {
    machines_[1].options.fast_election = FastElection::kOff;
    uniform_ = false;
  }
  if (random_.Percent(15)) {
    refusing_.insert({FakeAddress(2), FakeAddress(3)});
    uniform_ = false;
  }
  oracle_.trace().Line(ids_.size(), " voters, ", direct_ ? "direct" : "proxies", ", silence of ",
                       suspect_ms, " ms, delays up to ", delay_ns_max_ / 1000, " us",
                       has_rdma ? ", RDMA" : "");
}

SimResult ElectionSimulation::Run() {
  for (const NodeId id : ids_) Start(id);
  RunUntil([this] { return Leader() != 0; }, kRecoveryNsMax);
  for (int i = 0; i < kElectionFaults; ++i) {
    RunFor(random_.Percent(30) ? random_.Skewed(0, 50 * kMs) : random_.Between(0, 1200 * kMs));
    MakeFault();
  }
  if (!RunUntil([this] { return IsHealthy(); }, kRecoveryNsMax)) {
    oracle_.Fail("the cluster does not recover after the faults have ended");
  }
  if (uniform_) CheckLastFailover();
  while (!running_.empty()) End(running_.begin()->first, /*planned=*/false);
  result_.failure = oracle_.failure();
  result_.ok = result_.failure.empty();
  result_.virtual_ms = static_cast<int64_t>(oracle_.trace().now_ms());
  return result_;
}

// --- Driving ---

void ElectionSimulation::RunFor(int64_t ns) {
  const int64_t until_ns = network_.now_ns() + ns;
  while (oracle_.failure().empty()) {
    SimVoter* first = nullptr;
    int64_t at_ns = timers_.NextNs();
    for (const auto& [id, voter] : running_) {
      const int64_t turn_ns = voter->NextTurnNs();
      if (turn_ns >= at_ns) continue;
      first = voter.get();
      at_ns = turn_ns;
    }
    if (at_ns > until_ns) break;
    network_.AdvanceTo(std::max(at_ns, network_.now_ns()));
    if (first == nullptr) {
      timers_.RunNext();
    } else {
      first->Turn();
    }
    if (++result_.turns > kElectionTurnsMax) oracle_.Fail("a process runs in an endless loop");
  }
  network_.AdvanceTo(until_ns);
}

bool ElectionSimulation::RunUntil(const std::function<bool()>& done, int64_t ns) {
  constexpr int64_t kStepNs = 20 * kMs;
  for (; ns > 0 && !done(); ns -= kStepNs) RunFor(std::min(ns, kStepNs));
  return done();
}

NodeId ElectionSimulation::Leader() const {
  NodeId leader = 0;
  for (const auto& [id, voter] : running_) {
    if (!voter->leads()) continue;
    if (leader == 0 || machines_.at(id).term > machines_.at(leader).term) leader = id;
  }
  return leader;
}

bool ElectionSimulation::IsHealthy() const {
  if (!timers_.empty() || Leader() == 0) return false;
  for (const auto& [id, voter] : running_) {
    if (voter->leader() != Leader() || voter->node().busy()) return false;
    for (const NodeId other : ids_) {
      if (other == id) continue;
      const Peer* const peer = voter->node().core().FindPeer(other);
      if (peer == nullptr || peer->Accounts().state != PeerState::kUp) return false;
    }
  }
  return true;
}

void ElectionSimulation::CheckLastFailover() {
  // Attempts to connect that were lost in a cut must have timed out. The end of a link is no
  // evidence for peer_silent_ms after a move.
  RunFor((direct_ ? 6200 : 2200) * kMs);
  if (!RunUntil([this] { return IsHealthy(); }, kRecoveryNsMax)) {
    return oracle_.Fail("the cluster does not stay healthy");
  }
  const VoterMachine& old = machines_[Leader()];
  End(old.options.node_id, /*planned=*/false);
  const int64_t silence_ns = direct_ ? 0 : (old.options.peer_suspect_ms + 20) * kMs;
  const int64_t limit_ns = silence_ns + 12 * delay_ns_max_;
  if (!RunUntil([this] { return Leader() != 0; }, limit_ns)) {
    return oracle_.Fail(absl::StrCat("there is no leader ", limit_ns / 1000, " us after a kill"));
  }
  if (machines_[Leader()].term != old.term + 1) oracle_.Fail("an election needs several terms");
}

// --- Faults ---

void ElectionSimulation::Start(NodeId id) {
  running_[id] = std::make_unique<SimVoter>(&network_, &oracle_, &machines_[id], ++incarnations_,
                                            random_.Next());
}

void ElectionSimulation::End(NodeId id, bool planned) {
  oracle_.trace().Line("node ", id, planned ? " stops" : " is killed");
  const ElectionStatus& elections = running_[id]->node().core().elections()->status();
  for (int i = 0; i < kEvidenceCount; ++i) result_.counts.elections[i] += elections.count[i];
  if (planned) running_[id]->Stop();
  running_.erase(id);
}

void ElectionSimulation::MakeFault() {
  const NodeId victim =
      random_.Percent(70) && Leader() != 0 ? Leader() : ids_[random_.Below(ids_.size())];
  if (running_.count(victim) == 0) return;
  const int64_t ns =
      random_.Percent(30) ? random_.Skewed(kMs, 300 * kMs) : random_.Between(200 * kMs, 1200 * kMs);
  const uint64_t kind = random_.Below(100);
  if (kind < 25) {
    End(victim, /*planned=*/kind < 8);
    After(ns, [this, victim] { Start(victim); });
  } else if (kind < 40) {
    oracle_.trace().Line("node ", victim, " pauses for ", ns / kMs, " ms");
    running_[victim]->node().Spend(ns);
  } else {
    Disturb(victim, ns);
  }
}

void ElectionSimulation::Disturb(NodeId victim, int64_t ns) {
  const bool all_peers = random_.Percent(50);
  const bool resets = random_.Percent(50);
  // On a direct network, only the machine of a process that has ended refuses.
  const bool refuses = resets && !direct_ && random_.Percent(50);
  const bool cuts_in = !refuses && random_.Percent(40);
  const bool cuts_out = !refuses && (random_.Percent(40) || (!resets && !cuts_in));
  for (const NodeId other : ids_) {
    if (other == victim || (!all_peers && random_.Percent(50))) continue;
    for (const char* const suffix : {"", "/rdma"}) {
      const Way out = {FakeAddress(victim) + suffix, FakeAddress(other) + suffix};
      const Way in = {out.second, out.first};
      if (resets) Reset(out);
      if (cuts_in && cuts_out && *suffix == 0) {
        DropPackets(out, ns);
        continue;
      }
      if (cuts_out) Cut(out, ns);
      if (cuts_in) Cut(in, ns);
      if (!refuses) continue;
      Refuse(out, ns);
      Refuse(in, ns);
    }
  }
}

void ElectionSimulation::Reset(const Way& way) {
  oracle_.trace().Line("reset between ", way.first, " and ", way.second);
  const int64_t first_notices_ns = random_.Skewed(0, 100 * kMs);
  const int64_t second_notices_ns = random_.Skewed(0, 100 * kMs);
  network_.Cut(way.first, way.second, first_notices_ns, second_notices_ns,
               /*late=*/random_.Percent(50));
}

void ElectionSimulation::Cut(const Way& way, int64_t ns) {
  oracle_.trace().Line("cut from ", way.first, " to ", way.second, " for ", ns / kMs, " ms");
  network_.Stall(way.first, way.second, true);
  After(ns, [this, way, entry = cut_.insert(way)] {
    cut_.erase(entry);
    network_.Stall(way.first, way.second, cut_.count(way) != 0);
  });
}

void ElectionSimulation::DropPackets(const Way& way, int64_t ns) {
  oracle_.trace().Line("gap between ", way.first, " and ", way.second, " for ", ns / kMs, " ms");
  network_.DropPackets(way.first, way.second, network_.now_ns() + ns);
  // The cluster does not count as healthy while a timer is set.
  After(ns, [] {});
}

void ElectionSimulation::Refuse(const Way& way, int64_t ns) {
  oracle_.trace().Line("refusals from ", way.first, " to ", way.second, " for ", ns / kMs, " ms");
  After(ns, [this, entry = refusing_.insert(way)] { refusing_.erase(entry); });
}

}  // namespace

SimResult SimulateElections(uint64_t seed, PlantedBug planted_bug, bool trace) {
  return ElectionSimulation(seed, planted_bug, trace).Run();
}

}  // namespace hawser
