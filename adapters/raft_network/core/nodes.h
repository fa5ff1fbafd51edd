#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_NODES_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_NODES_H_

// The ids of nodes, as a set that several threads use.

#include <mutex>
#include <set>

#include "transport/types.h"

namespace hawser::raft_network_internal {

class NodeSet {
 public:
  // Returns false if the set has `node` already.
  bool Add(NodeId node) {
    const std::lock_guard<std::mutex> lock(mutex_);
    return nodes_.insert(node).second;
  }

  bool Contains(NodeId node) const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return nodes_.count(node) != 0;
  }

  std::set<NodeId> All() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return nodes_;
  }

 private:
  mutable std::mutex mutex_;
  std::set<NodeId> nodes_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_NODES_H_
