// Runs several groups of the real etcd-raft over RaftGroups, through random restarts, pauses,
// snapshots, moves of replicas and changes of leader. The history compares each state.
//
// A seed chooses the steps, but not the timing of the network. Odd seeds run etcd-raft 3.5, and
// even ones 3.6. Bazel's option --test_env=HAWSER_SEED=7 replaces the first seed.

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <map>
#include <random>
#include <set>
#include <string>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "tests/integration/etcd_raft/cluster_fixture.h"
#include "tests/integration/etcd_raft/commands.h"

namespace hawser::etcd_raft {
namespace {

uint64_t FirstSeed() {
  const char* const text = std::getenv("HAWSER_SEED");
  return text == nullptr ? 1 : std::stoull(text);
}

class RandomFaultsTest : public ClusterFixture, public ::testing::WithParamInterface<uint64_t> {
 protected:
  static constexpr NodeId kNodes = 5;
  static constexpr GroupId kGroups = 3;  // They are numbered from 0.

  RandomFaultsTest() {
    settings_.raft.version = GetParam() % 2 == 1 ? "3_5" : "3_6";
    settings_.raft.election_ticks = 10;
    // Appends are cut, and queues overflow.
    options_.message_entries_max = 3;
    options_.tuning.append_queue_messages_max = 16;
  }

  uint64_t Below(uint64_t limit) { return random_() % limit; }
  NodeId AnyNode() { return 1 + Below(kNodes); }

  // Proposes on any replica, which forwards the commands unless it leads.
  void Propose(GroupId group) {
    Replica* const replica = Find(AnyNode(), group);
    for (uint64_t left = Below(8); replica != nullptr && left > 0; --left) {
      const char key = kKeys[Below(sizeof(kKeys) - 1)];
      const std::string text = absl::StrCat(++commands_, std::string(Below(2000), '.'));
      replica->raft().Propose(Below(10) == 0 ? Erase(key) : Append(key, text));
    }
  }

  void Disturb(GroupId group) {
    const NodeId node = AnyNode();
    Replica* const replica = Find(node, group);
    Replica* const leader = Leader(group);
    switch (Below(20)) {
      case 0:
        return Stop(node);
      case 1:
        if (leader != nullptr) Stop(NodeOf(leader->name().id));
        return;
      case 2:
        paused_.insert(node);
        return;
      case 3:
      case 4:
        if (leader != nullptr && replica != nullptr) {
          leader->raft().TransferLeader(replica->name().id);
        }
        return;
      case 5:
      case 6:
      case 7:
        if (replica != nullptr) replica->TakeSnapshot();
        return;
      default:
        if (leader != nullptr && Below(2) == 0) ContinueMove(leader);
    }
  }

  void Recover(NodeId node) {
    paused_.erase(node);
    if (nodes_.count(node) != 0) return;
    Start({node});
    ++restarts_;
  }

  // Proposes the next change of a move: a new learner, its exchange for a voter, or the end of
  // that.
  void ContinueMove(Replica* leader) {
    const raftpb::ConfState& members = leader->members();
    if (!members.voters_outgoing().empty()) return leader->raft().ProposeConfChange(LeaveJoint());
    if (members.learners().empty()) {
      const NodeId node = AnyNode();
      if (absl::c_any_of(members.voters(), [&](uint64_t id) { return NodeOf(id) == node; })) return;
      return leader->raft().ProposeConfChange(AddLearner(ReplicaId(node, ++generation_)));
    }
    const uint64_t learner = members.learners(0);
    const Replica* const joined = Find(NodeOf(learner), leader->name().group);
    if (joined == nullptr || !Lists(joined->members(), learner)) return;
    const uint64_t voter = members.voters(Below(members.voters_size()));
    leader->raft().ProposeConfChange(EnterJoint({AddVoter(learner), Remove(voter)}));
  }

  // Returns true if each group has been through each kind of event several times.
  bool HasSeenEnough() {
    bool is_enough = restarts_ >= 10;
    for (GroupId group = 0; group < kGroups; ++group) {
      if (const Replica* const leader = Leader(group)) leaders_[group].insert(leader->name().id);
      const History::Group& seen = history_.Of(group);
      is_enough &= seen.entries.size() >= 100 && seen.installations >= 4 &&
                   seen.removed.size() >= 3 && leaders_[group].size() >= 3;
    }
    return is_enough;
  }

 private:
  std::mt19937_64 random_{GetParam()};
  uint64_t commands_ = 0;
  uint64_t generation_ = 0;
  int restarts_ = 0;
  std::map<GroupId, std::set<uint64_t>> leaders_;
};

TEST_P(RandomFaultsTest, AllReplicasHaveTheStateOfTheirIndex) {
  for (NodeId node = 1; node <= kNodes; ++node) Start({node});
  for (GroupId group = 0; group < kGroups; ++group) {
    CreateGroup(group, {group + 1, group + 2, group + 3});
  }
  for (int step = 0; !HasFailure() && !HasSeenEnough(); ++step) {
    ASSERT_LT(step, 5000) << "the groups make no progress";
    for (GroupId group = 0; group < kGroups; ++group) Propose(group);
    Disturb(Below(kGroups));
    if (Below(2) == 0) Recover(AnyNode());
    RunTicks(1);
  }
  for (NodeId node = 1; node <= kNodes; ++node) Recover(node);
  for (GroupId group = 0; group < kGroups; ++group) {
    Write(group, Append('a', "last"));
    ExpectEqualStates(group);
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, RandomFaultsTest, ::testing::Range(FirstSeed(), FirstSeed() + 2),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace hawser::etcd_raft
