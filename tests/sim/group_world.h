#ifndef HAWSER_TESTS_SIM_GROUP_WORLD_H_
#define HAWSER_TESTS_SIM_GROUP_WORLD_H_

// What all parts of a simulation of RaftGroups share.

#include <utility>

#include "tests/sim/group_oracle.h"
#include "tests/sim/group_scenario.h"
#include "tests/sim/sim_random.h"
#include "tests/sim/sim_timers.h"
#include "tests/sim/sim_trace.h"
#include "tests/support/fake_link.h"

namespace hawser {

struct GroupWorld {
  GroupWorld(GroupScenario drawn, bool traces)
      : scenario(std::move(drawn)), random(scenario.seed), trace(&network, traces) {}

  const GroupScenario scenario;
  SimRandom random;
  FakeNetwork network;
  SimTimers timers;
  SimTrace trace;
  GroupOracle oracle{&scenario, &trace};
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_WORLD_H_
