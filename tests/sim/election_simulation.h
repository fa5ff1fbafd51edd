#ifndef HAWSER_TESTS_SIM_ELECTION_SIMULATION_H_
#define HAWSER_TESTS_SIM_ELECTION_SIMULATION_H_

// Simulates the elections of a cluster with Options::fast_election (docs/internals/simulation.md).

#include <cstdint>

#include "tests/sim/simulation.h"
#include "transport/stream/turn.h"

namespace hawser {

// Runs the cluster and the faults that `seed` stands for.
SimResult SimulateElections(uint64_t seed, PlantedBug planted_bug, bool trace);

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_ELECTION_SIMULATION_H_
