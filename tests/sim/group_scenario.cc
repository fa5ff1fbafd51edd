#include "tests/sim/group_scenario.h"

#include <initializer_list>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/sim/scenario.h"
#include "tests/sim/sim_random.h"

namespace hawser {
namespace {

template <typename T>
T AnyOf(SimRandom* random, std::initializer_list<T> values) {
  return *(values.begin() + random->Below(values.size()));
}

uint32_t& WeightOf(GroupScenario* scenario, GroupAction action) {
  return scenario->actions[static_cast<int>(action)];
}

void DrawGroupCluster(SimRandom* random, GroupScenario* scenario) {
  scenario->nodes = AnyOf<NodeId>(random, {2, 2, 3, 3, 4});
  scenario->groups = AnyOf(random, {2, 5, 12, 30, 80, 300});
  scenario->leading_nodes = random->Percent(50) ? 1 : scenario->nodes;
  scenario->first_group = AnyOf<GroupId>(random, {0, 1, 100, uint64_t{1} << 62});
  scenario->group_stride = AnyOf<GroupId>(random, {1, 1, 1000003});
  scenario->has_replica_ids = random->Percent(50);
  for (int& threads : scenario->threads) threads = AnyOf(random, {1, 1, 2, 3, 4});
  if (random->Percent(15)) scenario->node_without_bundles = 1 + random->Below(scenario->nodes);
  scenario->rdma_ports = random->Percent(50) ? 1 : 0;
  scenario->delay_us = AnyOf<int64_t>(random, {10, 50, 500, 5000});
  scenario->bytes_per_second = AnyOf<int64_t>(random, {0, 0, 2000000, 12500000, 125000000});
}

void DrawGroupLoad(SimRandom* random, GroupScenario* scenario) {
  scenario->trouble_ms = AnyOf<int64_t>(random, {100, 400, 1500});
  scenario->action_gap_us = scenario->trouble_ms * 1000 / AnyOf(random, {60, 200});
  scenario->first_index = uint64_t{1} << AnyOf(random, {20, 27, 40});
  scenario->large_percent = AnyOf<uint32_t>(random, {0, 2, 10, 50});
  scenario->irregular_percent = AnyOf<uint32_t>(random, {0, 2, 20});
  scenario->append_bytes_max = AnyOf<size_t>(random, {1, 8 << 10, 64 << 10, 1 << 20});
  scenario->inflight_max = AnyOf<size_t>(random, {4, 256, 256});
  scenario->batch_percent = AnyOf<uint32_t>(random, {50, 90, 100});
  scenario->beside_loop_percent = AnyOf<uint32_t>(random, {0, 0, 20, 70});
  scenario->send_in_step_percent = AnyOf<uint32_t>(random, {0, 0, 5});
  scenario->wake_us_max = AnyOf<int64_t>(random, {50, 1000, 5000});
}

// Leaves out most faults in each seed, because a report of one would excuse the losses of others.
void DrawGroupActions(SimRandom* random, GroupScenario* scenario) {
  scenario->is_lossless = random->Percent(40);
  const int count = scenario->is_lossless ? static_cast<int>(GroupAction::kCut) : kGroupActionCount;
  for (int i = 0; i < count; ++i) scenario->actions[i] = AnyOf<uint32_t>(random, {0, 0, 0, 1, 3});
  WeightOf(scenario, GroupAction::kPropose) = 50;
  WeightOf(scenario, GroupAction::kHeartbeats) = 15;
  WeightOf(scenario, GroupAction::kChatter) = AnyOf<uint32_t>(random, {0, 10, 30});
  WeightOf(scenario, GroupAction::kMove) *= 5;
  uint32_t& rdma_cuts = WeightOf(scenario, GroupAction::kCutRdma);
  rdma_cuts = scenario->rdma_ports == 0 ? 0 : rdma_cuts + 2;
}

// Takes the windows and times from the simulation of streams.
void DrawGroupOptions(SimRandom* random, GroupScenario* scenario) {
  const Options defaults;
  Options& options = scenario->options;
  options = DrawScenario(scenario->seed).options;
  options.link_policy = LinkPolicy::kAuto;
  options.fast_election = FastElection::kOff;
  options.merge_runs = false;
  options.compression =
      AnyOf(random, {Compression::kOff, Compression::kOff, Compression::kOff, Compression::kAuto,
                     Compression::kOff, Compression::kOn, Compression::kOff, Compression::kStream});
  options.message_bytes_max = AnyOf<uint32_t>(random, {128 << 10, 2 << 20});
  options.message_entries_max = AnyOf<uint32_t>(random, {16, 64, 64, 4096, 4096, 4096, 4096, 4096});
  options.memory_bytes_max = scenario->has_backlog || random->Percent(50) ? 16 << 20 : 1 << 30;
  const bool is_roomy = scenario->has_roomy_queues;
  options.tuning.urgent_queue_messages_max = is_roomy ? 1 << 16 : AnyOf(random, {16, 256, 4096});
  options.tuning.append_queue_messages_max = is_roomy ? 1 << 16 : AnyOf(random, {8, 64, 1024});
  options.append_queue_bytes_max = is_roomy ? 64 << 20 : AnyOf(random, {64 << 10, 2 << 20});
  if (is_roomy) options.tuning.urgent_queue_bytes_max = 4 << 20;
  if (!scenario->is_lossless) return;
  options.peer_silent_ms = defaults.peer_silent_ms;
  options.tuning.switch_timeout_ms = defaults.tuning.switch_timeout_ms;
  options.tuning.hello_timeout_ms = defaults.tuning.hello_timeout_ms;
  options.tuning.no_link_append_ms = defaults.tuning.no_link_append_ms;
}

void DrawGroupBacklog(SimRandom* random, GroupScenario* scenario) {
  scenario->has_backlog = true;
  scenario->nodes = 2;
  scenario->leading_nodes = 1;
  scenario->groups = AnyOf(random, {2, 3, 6});
  scenario->trouble_ms = 400;
  scenario->action_gap_us = 2000;
  scenario->bytes_per_second = 0;
  scenario->has_roomy_queues = true;
  scenario->large_percent = 80;
  scenario->inflight_max = 256;
  scenario->append_bytes_max = 1 << 20;
  for (int& threads : scenario->threads) threads = AnyOf(random, {2, 3});
  WeightOf(scenario, GroupAction::kStallWorker) = 4;
}

}  // namespace

const char* GroupActionName(GroupAction action) {
  static const char* const kNames[kGroupActionCount] = {
      "propose",  "heartbeats", "chatter", "elect",  "move",    "remove", "stall-worker",
      "cut-rdma", "stall-link", "cut",     "outage", "restart", "drain"};
  return kNames[static_cast<int>(action)];
}

GroupScenario DrawGroupScenario(uint64_t seed) {
  SimRandom random(seed ^ 0x6209);
  GroupScenario scenario;
  scenario.seed = seed;
  DrawGroupCluster(&random, &scenario);
  DrawGroupLoad(&random, &scenario);
  DrawGroupActions(&random, &scenario);
  scenario.has_roomy_queues = random.Percent(50);
  if (random.Percent(12)) DrawGroupBacklog(&random, &scenario);
  DrawGroupOptions(&random, &scenario);
  return scenario;
}

std::string DescribeGroupScenario(const GroupScenario& scenario) {
  const Options& options = scenario.options;
  const auto threads = scenario.threads.begin() + 1;
  std::string text = absl::StrCat(
      "seed ", scenario.seed, ": ", scenario.nodes, " nodes with ",
      absl::StrJoin(threads, threads + scenario.nodes, ", "), " threads, ", scenario.groups,
      " groups, ", scenario.rdma_ports == 0 ? "gRPC" : "gRPC and RDMA", ", ", scenario.trouble_ms,
      " ms of faults", scenario.is_lossless ? " that lose nothing" : "", ", delay ",
      scenario.delay_us, " us, ", scenario.bytes_per_second, " bytes/s\n  queue of ",
      options.tuning.append_queue_messages_max, " appends and ", options.append_queue_bytes_max,
      " bytes, leases ", options.leased_bytes_max, ", memory ", options.memory_bytes_max,
      ", compression ", static_cast<int>(options.compression), ", node without bundles ",
      scenario.node_without_bundles, "\n  actions:");
  for (int i = 0; i < kGroupActionCount; ++i) {
    if (scenario.actions[i] == 0) continue;
    absl::StrAppend(&text, " ", GroupActionName(static_cast<GroupAction>(i)), "=",
                    scenario.actions[i]);
  }
  return text;
}

}  // namespace hawser
