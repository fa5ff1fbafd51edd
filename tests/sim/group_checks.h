#ifndef HAWSER_TESTS_SIM_GROUP_CHECKS_H_
#define HAWSER_TESTS_SIM_GROUP_CHECKS_H_

// Compares the status of a node with what the simulated replicas know. Each function returns what
// is wrong, or an empty string, and requires that all processes are at rest.

#include <string>
#include <vector>

#include "tests/sim/group_process.h"
#include "tests/sim/group_raft.h"
#include "tests/sim/group_scenario.h"
#include "transport/status.h"

namespace hawser {

// Checks that the ledger of `from` counts the messages that the replicas of `to` have got.
// REQUIRES: neither process has replaced another one.
std::string CheckGroupLedger(const GroupScenario& scenario, const GroupProcess& from,
                             const GroupProcess& to);

// Checks the positions of the followers in `status`, whose node has the replicas `rafts`.
// REQUIRES: each follower has the whole log, and both directions have had messages of each group in
// their present epochs.
std::string CheckGroupPositions(const GroupScenario& scenario, const TransportStatus& status,
                                const std::vector<GroupRaft>& rafts);

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_CHECKS_H_
