#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_CONTEXT_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_CONTEXT_H_

// What all parts of one network share.

#include <utility>

#include "adapters/raft_network/core/warnings.h"
#include "adapters/raft_network/internal/group_node.h"
#include "base/clock.h"
#include "transport/node/node.h"
#include "transport/options.h"

namespace hawser::raft_network_internal {

// Each Groups owns one. No member changes after Groups::Attach.
struct Context {
  explicit Context(GroupSettings given) : settings(std::move(given)) {}

  bool HasBug(PlantedBug bug) const { return kHasPlantedBugs && node->core().turn()->HasBug(bug); }

  const GroupSettings settings;
  Options options;
  Node* node = nullptr;
  const Clock* clock = SystemClock();
  Warnings warnings{&options};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_CONTEXT_H_
