#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CONF_CHANGES_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CONF_CHANGES_H_

// Short ways to write a ConfState and its changes.

#include <cstdint>
#include <initializer_list>
#include <vector>

#include "absl/algorithm/container.h"
#include "raftpb/hawser_raftpb.pb.h"

namespace hawser::etcd_raft {

using Ids = std::vector<uint64_t>;

inline raftpb::ConfState StateOf(const Ids& voters) {
  raftpb::ConfState state;
  state.mutable_voters()->Add(voters.begin(), voters.end());
  return state;
}

// Returns the ids in all lists. A voter of a joint configuration can occur twice.
inline Ids IdsIn(const raftpb::ConfState& state) {
  Ids ids(state.voters().begin(), state.voters().end());
  ids.insert(ids.end(), state.learners().begin(), state.learners().end());
  ids.insert(ids.end(), state.voters_outgoing().begin(), state.voters_outgoing().end());
  return ids;
}

inline bool Lists(const raftpb::ConfState& state, uint64_t id) {
  return absl::c_linear_search(IdsIn(state), id);
}

inline raftpb::ConfChangeV2 SingleChange(raftpb::ConfChangeType type, uint64_t id) {
  raftpb::ConfChangeV2 change;
  raftpb::ConfChangeSingle* const single = change.add_changes();
  single->set_type(type);
  single->set_node_id(id);
  return change;
}

inline raftpb::ConfChangeV2 AddVoter(uint64_t id) {
  return SingleChange(raftpb::ConfChangeAddNode, id);
}

// Returns a change that also demotes a voter.
inline raftpb::ConfChangeV2 AddLearner(uint64_t id) {
  return SingleChange(raftpb::ConfChangeAddLearnerNode, id);
}

inline raftpb::ConfChangeV2 Remove(uint64_t id) {
  return SingleChange(raftpb::ConfChangeRemoveNode, id);
}

// Returns a change to a joint configuration, which lasts until LeaveJoint.
inline raftpb::ConfChangeV2 EnterJoint(std::initializer_list<raftpb::ConfChangeV2> changes) {
  raftpb::ConfChangeV2 joint;
  for (const raftpb::ConfChangeV2& change : changes) joint.MergeFrom(change);
  joint.set_transition(raftpb::ConfChangeTransitionJointExplicit);
  return joint;
}

inline raftpb::ConfChangeV2 LeaveJoint() { return {}; }

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_CONF_CHANGES_H_
