// The methods of Core that describe the node.

#include <algorithm>
#include <vector>

#include "absl/algorithm/container.h"
#include "base/erase_if.h"
#include "transport/node/core.h"

namespace hawser {
namespace {

// Adds the groups in `empty` that `groups` lacks, and keeps the first `count` of all.
void AddEmptyGroups(const std::vector<GroupId>& empty, size_t count,
                    std::vector<GroupState>* groups) {
  if (empty.empty()) return;
  for (const GroupId group : empty) groups->emplace_back().group = group;
  absl::c_stable_sort(*groups, [](const auto& a, const auto& b) { return a.group < b.group; });
  const auto is_same = [](const auto& a, const auto& b) { return a.group == b.group; };
  groups->erase(std::unique(groups->begin(), groups->end(), is_same), groups->end());
  if (groups->size() > count) groups->resize(count);
}

}  // namespace

void Core::Describe(TransportStatus* status) {
  status->node = turn_.options().node_id;
  status->cluster_id = turn_.options().cluster_id;
  status->incarnation = shared_.incarnation;
  status->listen_address = shared_.grpc->listen_address();
  status->refused = sessions_.refused();
  status->endpoints = shared_.endpoints->Describe();
  status->busiest_groups = shared_.groups.Busiest();
  EraseIf(&status->busiest_groups,
          [this](const GroupStatus& each) { return turn_.members().HasLeft(each.group); });
  if (started_ && !stopped_) log_sweep_.OnDescribe(status->busiest_groups);
  status->other_groups_led = log_sweep_.groups_led();
  for (const auto& [node, peer] : shared_.peers) {
    status->peers.push_back(peer->Describe(status->busiest_groups));
  }
  transfers_->Describe(status);
  turn_.members().Describe(status);
  status->elections = elections_.status();
  status->spin_us = turn_.options().spin_us;
  if (shared_.rdma != nullptr && !shared_.rdma->addresses().empty()) {
    status->rdma_spin_us_max = turn_.options().tuning.rdma_spin_us_max;
  }
  if (shared_.compressor != nullptr) {
    status->compression_cpu_us = shared_.compressor->counts().cpu_ns / 1000;
  }
}

GroupStates Core::DescribeGroups(GroupId first, size_t count, ReplicaSource* replicas) const {
  GroupStates states;
  states.groups = turn_.members().DescribeGroups(first, count, turn_.now_ns());
  for (GroupState& group : states.groups) {
    for (MemberFacts& member : group.members) {
      const Peer* const peer = FindPeer(member.node);
      if (peer != nullptr) peer->logs().DescribeGroup(&group, &member);
      member.awaits_snapshot = transfers_->HasWaitingSnapshot(member.node, group.group);
    }
  }
  if (replicas == nullptr) return states;
  AddEmptyGroups(replicas->EmptyGroups(first, count), count, &states.groups);
  replicas->Complete(&states);
  return states;
}

}  // namespace hawser
