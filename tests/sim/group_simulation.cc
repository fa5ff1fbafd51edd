#include "tests/sim/group_simulation.h"

#include <algorithm>
#include <cstdio>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/str_cat.h"
#include "tests/sim/group_checks.h"
#include "tests/sim/group_process.h"
#include "tests/sim/group_raft.h"
#include "tests/sim/group_scenario.h"
#include "tests/sim/group_world.h"

namespace hawser {
namespace {

// After the faults have ended, the logs must be equal within this time.
constexpr int64_t kEqualLogsMs = 30000;
constexpr int64_t kHeartbeatsMs = 20;
// Beyond these totals, entries are small and actions concern few groups, so that a seed is quick.
constexpr size_t kProposedBytesMax = 12 << 20;
constexpr uint64_t kGroupMessagesMax = 12000;
// More turns than this at the same virtual time are an endless loop.
constexpr uint64_t kGroupTurnsAtOnceMax = 20000;

class GroupSimulation {
 public:
  GroupSimulation(GroupScenario scenario, bool trace);

  SimResult Run();

 private:
  struct Member {
    std::vector<GroupRaft> rafts;
    std::unique_ptr<GroupProcess> process;  // Null while the node is down.
    int starts = 0;
  };

  // --- Driving ---
  void Start(NodeId id);
  void End(NodeId id, bool kills);
  void RunFor(int64_t ns);
  void ShapePaths();
  // Returns null if the replica is away.
  GroupRaft* Use(int group, NodeId node);
  GroupRaft* UseLeader(int group) { return Use(group, scenario_.LeaderOf(group)); }
  bool IsAtRest() const;

  // --- Load and faults ---
  GroupAction DrawAction();
  void Do(GroupAction action);
  void DisturbLinks(GroupAction action, NodeId a, NodeId b);
  // Calls `use` for some groups with neighboring numbers.
  void ForSomeGroups(absl::FunctionRef<void(int)> use);
  void Propose(int group);
  // Runs `undo` after up to `ms_max`, or when the faults end.
  void Later(int64_t ms_max, SimTimers::Action undo);

  // --- The end ---
  // Runs until nothing is on its way, and with `awaits_followers` until each has confirmed its log.
  void Rest(bool awaits_followers);
  void CheckLogs();
  void CheckPositions();
  // Lets each leader send entries, of which some followers do not confirm the last ones. Returns
  // false if a message was refused.
  bool MakeDistances();
  uint64_t SumOfPeers(absl::FunctionRef<uint64_t(const PeerStatus&)> number) const;
  void CheckLedgers();
  void Expect(const std::string& failure) {
    if (!failure.empty()) oracle_.Fail(failure);
  }

  GroupWorld world_;
  const GroupScenario& scenario_ = world_.scenario;
  GroupOracle& oracle_ = world_.oracle;
  SimRandom& random_ = world_.random;
  std::vector<Member> members_;  // By node, from 1.
  size_t proposed_bytes_ = 0;
  uint64_t turns_ = 0;
};

GroupSimulation::GroupSimulation(GroupScenario scenario, bool trace)
    : world_(std::move(scenario), trace), members_(scenario_.nodes + 1) {
  for (NodeId id = 1; id <= scenario_.nodes; ++id) {
    for (int group = 0; group < scenario_.groups; ++group) {
      members_[id].rafts.emplace_back(&world_, group, id);
    }
  }
}

SimResult GroupSimulation::Run() {
  ShapePaths();
  for (NodeId id = 1; id <= scenario_.nodes; ++id) Start(id);
  // The workers begin when the streams are up, because messages can expire without a link.
  for (NodeId id = 1; id <= scenario_.nodes; ++id) members_[id].process->StallWorkers(kNever);
  RunFor(300 * kMs);
  for (NodeId id = 1; id <= scenario_.nodes; ++id) members_[id].process->Calm();
  const int64_t end_ns = world_.network.now_ns() + scenario_.trouble_ms * kMs;
  while (world_.network.now_ns() < end_ns && !oracle_.failed()) {
    Do(DrawAction());
    RunFor(random_.Between(0, 2 * scenario_.action_gap_us) * 1000);
  }
  world_.trace.Line("heal");
  while (!world_.timers.empty()) world_.timers.RunNext();
  for (NodeId id = 1; id <= scenario_.nodes; ++id) members_[id].process->Calm();
  Rest(/*awaits_followers=*/true);
  if (!oracle_.failed()) CheckLogs();
  if (!oracle_.failed()) CheckPositions();
  if (!oracle_.failed()) CheckLedgers();
  oracle_.CheckEnd();
  for (NodeId id = 1; id <= scenario_.nodes; ++id) End(id, /*kills=*/false);
  if (world_.network.buffers_held() != 0) oracle_.Fail("buffers are still referenced");

  SimResult result;
  result.ok = !oracle_.failed();
  result.failure = oracle_.failure();
  result.counts.group_events = oracle_.events();
  result.turns = turns_;
  result.virtual_ms = static_cast<int64_t>(world_.trace.now_ms());
  return result;
}

// --- Driving ---

void GroupSimulation::Start(NodeId id) {
  world_.trace.Line("start node ", id);
  Member& member = members_[id];
  const uint64_t incarnation = MixBits(scenario_.seed + id * 1000 + ++member.starts) | 1;
  member.process = std::make_unique<GroupProcess>(&world_, id, incarnation, &member.rafts);
}

void GroupSimulation::End(NodeId id, bool kills) {
  world_.trace.Line(kills ? "kill node " : "stop node ", id);
  FakeNode& node = members_[id].process->node();
  for (const PeerStatus& peer : node.Describe().peers) {
    const CodecTally& bundles = peer.codec_sent[static_cast<int>(kBundleType)];
    oracle_.Count(GroupEvent::kBundle, bundles.predicted + bundles.missed);
    oracle_.Count(GroupEvent::kFallback, peer.fallbacks);
    oracle_.Count(GroupEvent::kLost, peer.ledger.lost_total().messages);
  }
  kills ? node.Kill() : node.Stop();
  members_[id].process.reset();
  for (int group = 0; group < scenario_.groups; ++group) oracle_.OnAbsence(group, id);
}

void GroupSimulation::RunFor(int64_t ns) {
  FakeNetwork& network = world_.network;
  const int64_t until_ns = network.now_ns() + ns;
  uint64_t turns_at_once = 0;
  while (!oracle_.failed()) {
    GroupProcess* first = nullptr;
    int64_t at_ns = world_.timers.NextNs();
    for (const Member& member : members_) {
      const int64_t turn_ns = member.process == nullptr ? kNever : member.process->NextTurnNs();
      if (turn_ns >= at_ns) continue;
      first = member.process.get();
      at_ns = turn_ns;
    }
    if (at_ns > until_ns) break;
    if (at_ns > network.now_ns()) turns_at_once = 0;
    network.AdvanceTo(std::max(at_ns, network.now_ns()));
    first == nullptr ? world_.timers.RunNext() : first->Turn();
    ++turns_;
    if (++turns_at_once > kGroupTurnsAtOnceMax) oracle_.Fail("a node runs in an endless loop");
  }
  network.AdvanceTo(until_ns);
}

void GroupSimulation::ShapePaths() {
  for (NodeId a = 1; a <= scenario_.nodes; ++a) {
    for (NodeId b = 1; b <= scenario_.nodes; ++b) {
      world_.network.SetBandwidth(FakeAddress(a), FakeAddress(b), scenario_.bytes_per_second);
      for (const char* kind : {"", "/rdma"}) {
        world_.network.SetDelay(FakeAddress(a) + kind, FakeAddress(b) + kind,
                                scenario_.delay_us * 1000);
      }
    }
  }
}

GroupRaft* GroupSimulation::Use(int group, NodeId node) {
  GroupProcess* const process = members_[node].process.get();
  return process == nullptr ? nullptr : process->Use(group);
}

bool GroupSimulation::IsAtRest() const {
  return std::all_of(members_.begin() + 1, members_.end(),
                     [](const Member& each) { return each.process->IsAtRest(); });
}

// --- Load and faults ---

GroupAction GroupSimulation::DrawAction() {
  const auto& weights = scenario_.actions;
  uint64_t drawn = random_.Below(std::accumulate(weights.begin(), weights.end(), uint64_t{0}));
  int action = 0;
  while (drawn >= weights[action]) drawn -= weights[action++];
  return static_cast<GroupAction>(action);
}

void GroupSimulation::Later(int64_t ms_max, SimTimers::Action undo) {
  world_.timers.At(world_.network.now_ns() + random_.Skewed(1, ms_max) * kMs, std::move(undo));
}

void GroupSimulation::ForSomeGroups(absl::FunctionRef<void(int)> use) {
  const int64_t first = random_.Between(0, scenario_.groups - 1);
  const bool is_tired = oracle_.messages() > kGroupMessagesMax;
  const int64_t count = is_tired ? 2 : random_.Skewed(2, scenario_.groups);
  for (int64_t i = 0; i < count; ++i) use(static_cast<int>((first + i) % scenario_.groups));
}

void GroupSimulation::Propose(int group) {
  GroupRaft* const leader = UseLeader(group);
  if (leader == nullptr) return;
  // A record has up to 64 entries.
  const int64_t count = random_.Percent(2) ? random_.Between(62, 67) : random_.Skewed(1, 6);
  const bool are_plain = proposed_bytes_ > kProposedBytesMax * (scenario_.has_backlog ? 3 : 1);
  proposed_bytes_ += (scenario_.nodes - 1) * leader->Propose(static_cast<int>(count), are_plain);
}

void GroupSimulation::Do(GroupAction action) {
  const NodeId a = 1 + random_.Below(scenario_.nodes);
  const NodeId b = 1 + (a + random_.Below(scenario_.nodes - 1)) % scenario_.nodes;
  world_.trace.Line("action ", GroupActionName(action), " with nodes ", a, " and ", b);
  GroupProcess* const process = members_[a].process.get();
  if (process == nullptr) return;
  switch (action) {
    case GroupAction::kPropose:
      return ForSomeGroups([&](int group) { Propose(group); });
    case GroupAction::kHeartbeats:
      return ForSomeGroups([&](int group) {
        if (GroupRaft* const leader = UseLeader(group)) leader->SendHeartbeats();
      });
    case GroupAction::kChatter:
      return ForSomeGroups([&](int group) {
        GroupRaft* const raft = Use(group, a);
        for (int64_t left = random_.Between(1, 3); raft != nullptr && left > 0; --left) {
          raft->Chatter();
        }
      });
    case GroupAction::kElect:
      return ForSomeGroups([&](int group) {
        if (GroupRaft* const leader = UseLeader(group)) leader->BeginTerm();
      });
    case GroupAction::kMove:
      return ForSomeGroups([&](int group) { process->MoveSoon(group); });
    case GroupAction::kRemove:
      return process->RemoveSoon(static_cast<int>(random_.Below(scenario_.groups)));
    case GroupAction::kStallWorker:
      if (scenario_.has_backlog && a == scenario_.LeaderOf(0)) return;
      return process->StallWorker(world_.network.now_ns() + random_.Between(1, 300) * kMs);
    case GroupAction::kRestart:
      End(a, /*kills=*/random_.Percent(50));
      return Later(300, [this, a] { Start(a); });
    default:
      return DisturbLinks(action, a, b);
  }
}

void GroupSimulation::DisturbLinks(GroupAction action, NodeId a, NodeId b) {
  FakeNetwork& network = world_.network;
  const auto notice_ns = [&] { return random_.Percent(50) ? 0 : random_.Skewed(0, 100) * kMs; };
  const auto cut = [&](const char* kind, bool is_late) {
    const int64_t a_notices_ns = notice_ns();
    network.Cut(FakeAddress(a) + kind, FakeAddress(b) + kind, a_notices_ns, notice_ns(), is_late);
  };
  if (action == GroupAction::kCutRdma) return cut("/rdma", /*is_late=*/true);
  if (action == GroupAction::kStallLink) {
    const char* const kind = scenario_.rdma_ports > 0 && random_.Percent(50) ? "/rdma" : "";
    const std::string from = FakeAddress(a) + kind;
    const std::string to = FakeAddress(b) + kind;
    network.Stall(from, to, true);
    return Later(300, [this, from, to] { world_.network.Stall(from, to, false); });
  }
  if (action == GroupAction::kDrain) {
    members_[a].process->node().DrainPeer(b);
    return Later(300, [this, a, b] {
      if (members_[a].process != nullptr) {
        members_[a].process->node().UpdatePeer(b, {FakeAddress(b)});
      }
    });
  }
  for (const char* kind : {"", "/rdma"}) cut(kind, /*is_late=*/random_.Percent(50));
  if (action != GroupAction::kOutage) return;
  for (const NodeId id : {a, b}) network.RefuseDials(FakeAddress(id), true);
  Later(500, [this, a, b] {
    for (const NodeId id : {a, b}) world_.network.RefuseDials(FakeAddress(id), false);
  });
}

// --- The end ---

void GroupSimulation::Rest(bool awaits_followers) {
  int laggard = -1;
  // A node can need 100 ms to notice the failure of a link.
  for (int64_t ms = 0, calm_ms = 0; calm_ms < 120; ms += kHeartbeatsMs) {
    if (ms > kEqualLogsMs) {
      return oracle_.Fail(laggard < 0 ? "the nodes do not come to rest"
                                      : absl::StrCat("group ", laggard, " does not catch up"));
    }
    laggard = -1;
    const bool sends_heartbeats = IsAtRest() || ms % 200 == 0;
    const int first = static_cast<int>(random_.Below(scenario_.groups));
    for (int i = 0; awaits_followers && i < scenario_.groups; ++i) {
      const int group = (first + i) % scenario_.groups;
      if (!members_[scenario_.LeaderOf(group)].rafts[group].HasLaggard()) continue;
      laggard = group;
      GroupRaft* const leader = sends_heartbeats ? UseLeader(group) : nullptr;
      if (leader != nullptr) leader->SendHeartbeats();
    }
    calm_ms = laggard < 0 && IsAtRest() ? calm_ms + kHeartbeatsMs : 0;
    RunFor(kHeartbeatsMs * kMs);
    if (oracle_.failed()) return;
  }
}

// The oracle has compared the bytes of each entry that has arrived.
void GroupSimulation::CheckLogs() {
  const auto is_same = [](const EntryView& a, const EntryView& b) {
    return a.index == b.index && a.term == b.term && a.type == b.type;
  };
  for (int group = 0; group < scenario_.groups; ++group) {
    const std::vector<EntryView>& led = members_[scenario_.LeaderOf(group)].rafts[group].log();
    for (NodeId id = 1; id <= scenario_.nodes; ++id) {
      const std::vector<EntryView>& log = members_[id].rafts[group].log();
      if (std::equal(log.begin(), log.end(), led.begin(), led.end(), is_same)) continue;
      oracle_.Fail(absl::StrCat("node ", id, " has another log of group ", group));
    }
  }
}

uint64_t GroupSimulation::SumOfPeers(absl::FunctionRef<uint64_t(const PeerStatus&)> number) const {
  uint64_t sum = 0;
  for (NodeId id = 1; id <= scenario_.nodes; ++id) {
    for (const PeerStatus& peer : members_[id].process->node().Describe().peers) {
      sum += number(peer);
    }
  }
  return sum;
}

bool GroupSimulation::MakeDistances() {
  for (int group = 0; group < scenario_.groups; ++group) {
    for (NodeId id = 1; id <= scenario_.nodes; ++id) members_[id].rafts[group].set_mute(false);
    UseLeader(group)->Propose(1, /*are_plain=*/true);
  }
  Rest(/*awaits_followers=*/true);
  const auto refusals = [](const PeerStatus& peer) {
    return std::accumulate(peer.refused.begin(), peer.refused.end(), uint64_t{0});
  };
  const uint64_t refused = SumOfPeers(refusals);
  // The status follows the last response, which a repeated probe can have set back.
  for (int group = 0; group < scenario_.groups; ++group) {
    if (!members_[scenario_.LeaderOf(group)].rafts[group].HasStaleResponse()) continue;
    UseLeader(group)->Propose(1, /*are_plain=*/true);
    RunFor(2 * kHeartbeatsMs * kMs);
  }
  // Small queues take the messages of only a few groups at once.
  const int stride = 1 + scenario_.groups / 12;
  for (int group = 0; group < scenario_.groups; group += stride) {
    members_[1 + random_.Below(scenario_.nodes)].rafts[group].set_mute(true);
    UseLeader(group)->Propose(1, /*are_plain=*/true);
    if (random_.Percent(40) || !scenario_.has_roomy_queues) RunFor(kHeartbeatsMs * kMs);
  }
  Rest(/*awaits_followers=*/false);
  return SumOfPeers(refusals) == refused;
}

// A new epoch empties the tables of the status, and RDMA can return long after the last fault.
void GroupSimulation::CheckPositions() {
  const auto epochs = [](const PeerStatus& peer) { return peer.send_epoch; };
  for (int attempt = 0; attempt < 10; ++attempt) {
    const uint64_t before = SumOfPeers(epochs);
    const bool is_complete = MakeDistances();
    // Describe begins a comparison of the logs, and returns the result of the previous one.
    for (int i = 0; i < 2; ++i) {
      SumOfPeers(epochs);
      RunFor(100 * kMs);
    }
    if (oracle_.failed()) return;
    if (!is_complete || SumOfPeers(epochs) != before) continue;
    for (NodeId id = 1; id <= scenario_.nodes; ++id) {
      const Member& member = members_[id];
      Expect(CheckGroupPositions(scenario_, member.process->node().Describe(), member.rafts));
    }
    return;
  }
  oracle_.Fail("the streams keep changing their epochs, or refusing messages");
}

void GroupSimulation::CheckLedgers() {
  for (NodeId from = 1; from <= scenario_.nodes; ++from) {
    for (NodeId to = 1; to <= scenario_.nodes; ++to) {
      if (from == to || members_[from].starts > 1 || members_[to].starts > 1) continue;
      Expect(CheckGroupLedger(scenario_, *members_[from].process, *members_[to].process));
    }
  }
}

}  // namespace

SimResult SimulateGroups(uint64_t seed, PlantedBug planted_bug, bool trace) {
  GroupScenario scenario = DrawGroupScenario(seed);
  scenario.planted_bug = planted_bug;
  if (trace) std::printf("%s\n", DescribeGroupScenario(scenario).c_str());
  return GroupSimulation(std::move(scenario), trace).Run();
}

}  // namespace hawser
