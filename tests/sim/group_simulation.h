#ifndef HAWSER_TESTS_SIM_GROUP_SIMULATION_H_
#define HAWSER_TESTS_SIM_GROUP_SIMULATION_H_

// Simulates nodes of RaftGroups with their workers and replicas (docs/internals/simulation.md).

#include <cstdint>

#include "tests/sim/simulation.h"
#include "transport/stream/turn.h"

namespace hawser {

// Runs the cluster, the load and the faults that `seed` stands for.
SimResult SimulateGroups(uint64_t seed, PlantedBug planted_bug, bool trace);

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_SIMULATION_H_
