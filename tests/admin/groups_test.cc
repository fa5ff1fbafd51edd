// Tests how the nodes judge their groups, and what their reports add up to.

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/group_lists.h"
#include "admin/diagnosis/group_view.h"
#include "admin/diagnosis/group_watch.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/report_store.h"
#include "admin/pages/metrics.h"
#include "admin/pages/status_page.h"
#include "admin/server/group_poller.h"

namespace hawser::admin {
namespace {

using Texts = std::vector<std::string>;

// Nodes in a ring, in which three neighbours are the voters of a group, and the first of them
// leads. Only nodes that share a group have a stream.
class GroupsTest : public ::testing::Test {
 protected:
  struct Machine {
    GroupWatch watch;
    ReportStore store;
    StreamList list;
    NodeReport shared;
    std::vector<ThreadState> threads;
  };

  void Start(NodeId nodes, GroupId groups) {
    groups_ = groups;
    for (NodeId node = 1; node <= nodes; ++node) machines_[node];
    Run(8);
  }
  NodeId NodeAt(GroupId group, uint64_t place) const {
    return (group + place) % machines_.size() + 1;
  }

  // Returns what `node` sees of `group`. It has no members if the node has no replica.
  GroupState StateAt(NodeId node, GroupId group) const {
    GroupState state;
    state.group = group;
    state.term = 1;
    state.SeeLeader(NodeAt(group, 0), /*its_term=*/1, /*index=*/100);
    const std::set<NodeId> voters = {NodeAt(group, 0), NodeAt(group, 1), NodeAt(group, 2)};
    for (const NodeId voter : voters) {
      if (voters.count(node) != 0) {
        state.members.push_back({voter, true, false, false, false, 1, 100, {}});
      }
    }
    if (fault_) fault_(node, &state);
    return state;
  }
  GroupStates StatesAt(NodeId node, GroupId first, GroupId last) {
    GroupStates states = {{}, machines_[node].threads};
    for (GroupId group = first; group <= last; ++group) {
      GroupState state = StateAt(node, group);
      if (!state.members.empty() || state.empty_ms > 0) states.groups.push_back(std::move(state));
    }
    return states;
  }
  bool Reaches(NodeId from, NodeId to) const {
    return down_.count(to) == 0 && cut_off_.count(from) == cut_off_.count(to);
  }

  StreamList ListAt(NodeId node, const GroupStates& states) {
    StreamList list;
    list.mutable_node()->set_node(node);
    list.mutable_node()->set_replicas(states.groups.size());
    std::set<NodeId> members;
    for (const GroupState& state : states.groups) {
      for (const MemberFacts& member : state.members) members.insert(member.node);
    }
    for (const NodeId id : members) {
      ListedMember* const member = list.mutable_node()->add_members();
      member->set_node(id);
      member->set_votes(true);
      if (id == node) continue;
      Stream* const stream = list.add_streams();
      stream->set_node(id);
      stream->set_state(Reaches(node, id) ? "up" : "idle");
      if (Reaches(node, id)) reached_ms_[{node, id}] = now_ms_;
      stream->set_down_ms(now_ms_ - reached_ms_[{node, id}]);
      stream->set_state_age_ms(now_ms_);
      stream->set_send_epoch(epoch_);
      stream->set_incarnation(incarnation_);
      if (id != mute_) stream->mutable_received()->add_kinds()->set_type("MsgAppResp");
    }
    *list.mutable_node()->add_transfers() = snapshot_;
    return list;
  }
  // Does what the admin server of `node` does once a second.
  void Look(NodeId node, Machine* machine) {
    const GroupStates states = StatesAt(node, 1, groups_);
    StreamList list = ListAt(node, states);
    machine->watch.set_surroundings(Surroundings(list, machine->list.cluster()));
    machine->watch.Add(states, /*is_last=*/true, now_ms_);
    *list.mutable_node()->mutable_group_summary() = *machine->watch.Summary(now_ms_);
    for (const Stream& stream : list.streams()) {
      const NodeReport& report = machines_[stream.node()].shared;
      if (Responds(stream) && report.node() != 0) machine->store.Add(report, now_ms_);
    }
    NodeReports reports = machine->store.Current(machine->list.cluster(), now_ms_);
    reports[node] = ReportOf(list);
    for (const GroupId group : wanted_) {
      *reports[node].add_views() =
          machine->watch.ViewOf(group, StatesAt(node, group, group), now_ms_);
    }
    reports[node].set_version("0.4.0");
    reports[node].set_http_address(absl::StrCat("127.0.0.1:720", node));
    *list.mutable_cluster() = ClusterOf(list, reports, absl::UnixEpoch());
    machine->shared = SharedReport(node, reports);
    machine->list = std::move(list);
  }
  void Run(int seconds, int64_t step_ms = 1000) {
    for (const int64_t end_ms = now_ms_ + 1000 * int64_t{seconds}; now_ms_ < end_ms;) {
      now_ms_ += step_ms;
      for (auto& [node, machine] : machines_) {
        if (down_.count(node) == 0) Look(node, &machine);
      }
    }
  }

  // Returns the verdict and the findings about groups, which must be equal at all running nodes.
  Texts Findings() {
    std::set<Texts> all;
    for (const auto& [node, machine] : machines_) {
      if (down_.count(node) + cut_off_.count(node) != 0) continue;
      Texts texts;
      for (const std::string& text : machine.list.cluster().findings()) {
        if (absl::StrContains(text, " group")) texts.push_back(text);
      }
      all.insert(texts);
    }
    EXPECT_EQ(all.size(), 1u) << testing::PrintToString(all);
    return *all.begin();
  }
  GroupView ViewOf(GroupId group) {
    std::vector<GroupView> views;
    for (const auto& [node, machine] : machines_) {
      views.push_back(machine.watch.ViewOf(group, StatesAt(node, group, group), now_ms_));
    }
    return JoinViews(group, views, cluster());
  }
  const Cluster& cluster() { return machines_[2].list.cluster(); }

  // Lets `nodes` ask for votes in group 7 every `period_ms`.
  void AskForVotes(const std::set<NodeId>& nodes, int64_t period_ms, int64_t until_ms = INT64_MAX) {
    fault_ = [this, nodes, period_ms, until_ms, since_ms = now_ms_](NodeId, GroupState* state) {
      const int64_t rounds = (std::min(now_ms_, until_ms) - since_ms) / period_ms;
      for (MemberFacts& member : state->members) {
        if (state->group != 7 || nodes.count(member.node) == 0) continue;
        member.asked_ms = now_ms_ - since_ms - rounds * period_ms;
      }
    };
  }
  // Lets the logs of `groups` grow, and `change` the facts about their replicas on `nodes`.
  void Write(const std::set<GroupId>& groups, const std::set<NodeId>& nodes,
             const std::function<void(MemberFacts*)>& change) {
    fault_ = [this, groups, nodes, change](NodeId, GroupState* state) {
      if (groups.count(state->group) == 0) return;
      state->last_index = 1000 + now_ms_;
      for (MemberFacts& member : state->members) {
        if (nodes.count(member.node) == 0) {
          member.confirmed_index = state->last_index;
        } else {
          change(&member);
        }
      }
    };
  }

  const Texts healthy_ = {"60 of 60 groups have a quorum; each tolerates 1 failure."};
  std::map<NodeId, Machine> machines_;
  GroupId groups_ = 0;
  std::set<NodeId> down_;
  std::set<NodeId> cut_off_;
  std::set<GroupId> wanted_;
  std::map<std::pair<NodeId, NodeId>, int64_t> reached_ms_;
  std::function<void(NodeId, GroupState*)> fault_;
  NodeId mute_ = 0;           // This node has sent no MsgAppResp.
  Transfer snapshot_;         // Each node sends it.
  uint64_t incarnation_ = 1;  // That of all peers.
  uint32_t epoch_ = 0;
  int64_t now_ms_ = 0;
};

TEST_F(GroupsTest, EveryNodeCountsTheGroupsOfNodesToWhichItHasNoStream) {
  Start(10, 60);
  EXPECT_EQ(Findings(), healthy_);
  EXPECT_EQ(cluster().members_size(), 10);
  EXPECT_EQ(RoleText(cluster().members(6)), "leads 6 of 18 groups");
  down_ = {7};
  Run(20);
  EXPECT_EQ(Findings()[0], "6 of 60 groups have no leader, such as group 6.");
  down_ = {7, 8};
  Run(20);
  EXPECT_EQ(Findings()[0],
            "12 of 60 groups have no quorum. In group 5, 1 of 3 voters is healthy, but a quorum "
            "needs 2. 6 of 60 groups have no leader, such as group 7.");
  down_.clear();
  Run(20);
  EXPECT_EQ(Findings(), healthy_);
}

TEST_F(GroupsTest, NodesThatReachEachOtherPassNothingOn) {
  Start(4, 60);
  EXPECT_EQ(Findings(), healthy_);
  for (const auto& [node, machine] : machines_) EXPECT_TRUE(machine.shared.passed_on().empty());
}

TEST_F(GroupsTest, NodeThatIsCutOffTakesNoQuorumFromTheOthers) {
  Start(4, 60);
  cut_off_ = {1};
  Run(9);
  NodeReports all;  // As hawserctl has them.
  for (const auto& [node, machine] : machines_) all[node] = ReportOf(machine.list);
  for (const auto& [node, machine] : machines_) {
    EXPECT_EQ(ClusterOf(machine.list, all, absl::UnixEpoch()).summary(),
              "60 of 60 groups have a quorum, but 45 tolerate no failure, such as group 2.");
  }
}

TEST_F(GroupsTest, GroupWhoseVotersKeepAskingForVotesHasNoLeader) {
  Start(4, 60);
  AskForVotes({1, 2, 4}, /*period_ms=*/500, /*until_ms=*/now_ms_ + 20000);
  Run(9);
  EXPECT_EQ(Findings(), healthy_);
  Run(5);
  EXPECT_EQ(Findings(),
            (Texts{"1 of 60 groups has no leader: group 7.", "1 group has no leader: 7."}));
  EXPECT_TRUE(absl::StrContains(MetricsText(machines_[3].list),
                                R"(hawser_listed_group_info{condition="no_leader",group="7")"));
  EXPECT_EQ(ViewOf(7).leader(), 0u);
  Run(14);
  EXPECT_EQ(Findings(), healthy_);
}

TEST_F(GroupsTest, LongElectionTimeoutsHideNoMissingLeader) {
  Start(4, 60);
  AskForVotes({1, 2}, /*period_ms=*/19000);
  Run(22);
  for (int i = 0; i < 60; ++i) {
    Run(1);
    ASSERT_EQ(Findings()[0], "1 of 60 groups has no leader: group 7.") << i;
  }
}

TEST_F(GroupsTest, SingleRoundOfRequestsIsNoProblem) {
  Start(4, 60);
  AskForVotes({1, 2, 4}, /*period_ms=*/1000, /*until_ms=*/now_ms_);
  for (int i = 0; i < 60; ++i) {
    Run(1);
    ASSERT_EQ(Findings(), healthy_) << i;
  }
}

TEST_F(GroupsTest, RequestsOfAFollowerThatHasRespondedSinceDoNotCount) {
  Start(4, 60);
  down_ = {2};
  AskForVotes({1}, /*period_ms=*/12000);
  fault_ = [asks = fault_](NodeId node, GroupState* state) {
    asks(node, state);
    for (MemberFacts& member : state->members) {
      member.has_responded = node == state->leader;
      member.was_answered = member.node == state->leader;
    }
    if (state->leader == 2) state->members.clear();
  };
  for (int i = 0; i < 60; ++i) {
    Run(1);
    ASSERT_EQ(CountOf(machines_[1].list.cluster().groups(), GROUP_NO_LEADER), 0u) << i;
  }
}

TEST_F(GroupsTest, FastElectionDoesNotHideLaterSlowRequests) {
  Start(4, 60);
  AskForVotes({2}, /*period_ms=*/1000);
  Run(5);
  AskForVotes({2}, /*period_ms=*/12000);
  Run(60);
  EXPECT_EQ(CountOf(cluster().groups(), GROUP_ORPHAN), 1u);
}

TEST_F(GroupsTest, NodesBehindAnAbsentOneAreNamedAndHawserctlCountsTheirGroups) {
  fault_ = [](NodeId node, GroupState* state) {
    const NodeId first = state->group <= 5 ? 1 : 3;
    *state = {state->group, 0, 0, 0, 0, 0, {}, {}, 0};
    for (NodeId voter = first; node - first < 3 && voter < first + 3; ++voter) {
      state->members.push_back({voter, true, false, false, false, 0, 0, {}});
    }
  };
  Start(5, 10);
  down_ = {3, 4};
  Run(30);
  EXPECT_TRUE(absl::EndsWith(cluster().summary(), "This omits what only nodes 4, 5 can see."));
  NodeReports all;
  for (const Member& member : cluster().members()) all[member.node()] = member.report();
  for (const NodeId node : {1, 2, 5}) all[node] = ReportOf(machines_[node].list);
  EXPECT_TRUE(absl::StartsWith(ClusterOf(machines_[1].list, all, absl::UnixEpoch()).summary(),
                               "5 of 10 groups have no quorum."));
}

TEST_F(GroupsTest, FollowerWhoseSnapshotsKeepFailingIsStuck) {
  Start(4, 60);
  Write({7}, {2}, [](MemberFacts*) {});
  snapshot_.set_name("snapshot");
  snapshot_.set_node(2);
  snapshot_.set_group(7);
  snapshot_.set_bytes_sent(1000);
  for (uint64_t call = 1; call <= 5; ++call) {
    snapshot_.set_call(call);
    Run(15);
    EXPECT_EQ(ViewOf(7).replicas(1).state(), call <= 3 ? "catching up" : "stuck");
  }
  ++incarnation_;
  Run(15);
  EXPECT_EQ(ViewOf(7).replicas(1).state(), "catching up");
}

TEST_F(GroupsTest, NodeThatHasNeverConfirmedAnAppendIsStuck) {
  mute_ = 2;
  Write({7}, {2}, [](MemberFacts* member) { member->confirmed_term = 0; });
  Start(4, 60);
  Run(9);
  EXPECT_EQ(Findings().at(1), "Node 2 has a stuck replica in 1 group: 7.");
}

TEST_F(GroupsTest, GroupWhoseLastLeaderAloneAsksForVotesHasNoLeader) {
  Start(4, 60);
  AskForVotes({4}, /*period_ms=*/1000);
  Run(60);
  EXPECT_EQ(Findings()[0], "1 of 60 groups has no leader: group 7.");

  // The group has gone on without it.
  wanted_ = {7};
  fault_ = [asks = fault_](NodeId node, GroupState* state) {
    asks(node, state);
    if (state->group != 7 || node == 4 || state->members.empty()) return;
    state->members.pop_back();
    state->SeeLeader(1, state->term = 2, 100);
  };
  Run(3);
  wanted_.clear();
  Run(40);
  EXPECT_EQ(CountOf(cluster().groups(), GROUP_NO_LEADER), 0u);
  EXPECT_EQ(CountOf(cluster().groups(), GROUP_ORPHAN), 1u);
}

TEST(GroupListsTest, OrphansDoNotKeepAGroupWithoutLeaderFromBeingAskedFor) {
  GroupSummary summary;
  GroupList& orphans = *summary.add_lists();
  orphans.set_condition(GROUP_ORPHAN);
  for (uint64_t group = 1; group <= 9; ++group) orphans.add_groups()->set_group(group);
  GroupList& leaderless = *summary.add_lists();
  leaderless.set_condition(GROUP_NO_LEADER);
  leaderless.add_groups()->set_group(20);
  EXPECT_EQ(GroupsInDoubt(summary), (std::set<uint64_t>{1, 2, 3, 4, 5, 6, 7, 20}));
}

TEST(GroupListsTest, GroupThatIsReportedTwiceCountsOnceWhateverThePeerHasCounted) {
  for (const uint64_t count : {0, 1}) {
    GroupList reported;
    reported.set_condition(GROUP_NO_LEADER);
    reported.set_count(count);
    reported.add_groups()->set_group(7);
    GroupLists lists;
    lists.Add(reported);
    lists.Add(reported);
    const auto all = lists.Take();
    ASSERT_EQ(all.size(), 1);
    EXPECT_EQ(all[0].count(), 1u);
    EXPECT_EQ(all[0].groups_size(), 1);
  }
}

TEST_F(GroupsTest, RequestsOfOthersDoNotMakeAFollowerStuck) {
  Start(4, 60);
  AskForVotes({1}, /*period_ms=*/1000);
  Run(40);
  AskForVotes({2}, /*period_ms=*/1000);
  Run(5);
  EXPECT_EQ(CountOf(cluster().groups(), GROUP_STUCK_REPLICA), 0u);
}

TEST_F(GroupsTest, OnlyReplicaThatIsLeftOfAGroupIsNoOrphan) {
  Start(4, 60);
  AskForVotes({2}, /*period_ms=*/1000);
  Run(35);
  wanted_ = GroupsInDoubt(machines_[2].list.node().group_summary());
  Run(5);
  EXPECT_EQ(CountOf(cluster().groups(), GROUP_ORPHAN), 1u);
  fault_ = [asks = fault_](NodeId node, GroupState* state) {
    asks(node, state);
    if (state->group == 7 && node != 2) state->members.clear();
  };
  Run(5);
  EXPECT_EQ(Findings(),
            (Texts{"1 of 59 groups has no leader: group 7.", "1 group has no leader: 7."}));
}

TEST_F(GroupsTest, FollowerThatDeposesEachLeaderIsStuck) {
  Start(4, 60);
  AskForVotes({2}, /*period_ms=*/3000);
  fault_ = [this, asks = fault_](NodeId node, GroupState* state) {
    asks(node, state);
    if (state->group == 7) state->SeeLeader(state->leader, state->term = now_ms_ / 3000, 100);
  };
  Run(40);
  EXPECT_EQ(Findings().at(1), "Node 2 has a stuck replica in 1 group: 7.");
}

TEST_F(GroupsTest, ChangeOfTheLinkLeavesAReplicaStuck) {
  Start(4, 60);
  Write({7}, {2}, [](MemberFacts*) {});
  Run(13);
  ++epoch_;
  fault_ = [](NodeId, GroupState* state) {
    for (MemberFacts& member : state->members) member.confirmed_term = 0;
  };
  Run(30);
  EXPECT_EQ(Findings().at(1), "Node 2 has a stuck replica in 1 group: 7.");
}

TEST_F(GroupsTest, VoterIsUnconfirmedFromAQuickRestartUntilItResponds) {
  Start(4, 60);
  ++incarnation_;
  Write({7}, {2}, [](MemberFacts* member) { member->confirmed_term = 0; });
  for (int i = 0; i < 15; ++i) {
    Run(1);
    ASSERT_EQ(machines_[4].list.node().group_summary().unconfirmed(), 1u) << i;
  }
  Write({7}, {}, nullptr);
  Run(1);
  EXPECT_EQ(machines_[4].list.node().group_summary().unconfirmed(), 0u);
}

TEST_F(GroupsTest, ReplicaThatAloneAsksForVotesIsAnOrphan) {
  Start(4, 60);
  AskForVotes({2}, /*period_ms=*/1000);
  Run(35);
  EXPECT_EQ(Findings(), (Texts{"60 of 60 groups have a quorum, but 1 tolerates no failure: group "
                               "7. This omits 1 replica without a leader.",
                               "Node 2 has a stuck replica in 1 group: 7.",
                               "Node 2 has a replica that hears no leader in 1 group: 7."}));
}

TEST_F(GroupsTest, EmptyReplicaThatHearsNobodyIsAnOrphan) {
  Start(4, 60);
  fault_ = [](NodeId node, GroupState* state) {
    if (node == 3 && state->group == 7) *state = {7, 0, 0, 0, 0, 0, {}, {}, /*empty_ms=*/30000};
  };
  Run(3);
  EXPECT_EQ(Findings().at(1), "Node 3 has a replica that hears no leader in 1 group: 7.");
  EXPECT_EQ(ViewOf(7).replicas(2).role(), "not a member");
  EXPECT_EQ(ViewOf(7).leader(), 4u);
}

TEST_F(GroupsTest, GroupsThatSleepThroughANewEpochKeepTheirLeadersAndHaveNoProblem) {
  Start(4, 60);
  // The confirmation of the last entry is lost with the epoch.
  Write({7}, {1}, [](MemberFacts*) {});
  Run(1);
  ++epoch_;
  fault_ = [](NodeId, GroupState* state) {
    state->term = state->leader = state->leader_term = state->last_index = 0;
    for (MemberFacts& member : state->members) member.confirmed_term = member.confirmed_index = 0;
  };
  for (int i = 0; i < 60; ++i) {
    Run(1);
    ASSERT_EQ(Findings(), healthy_) << i;
  }
  EXPECT_EQ(cluster().groups().leads(), 60u);
}

TEST_F(GroupsTest, StuckFollowersCostOnlyTheirOwnGroups) {
  Start(4, 60);
  Write({7, 8}, {2}, [](MemberFacts*) {});
  Run(13);
  EXPECT_EQ(Findings(),
            (Texts{"60 of 60 groups have a quorum, but 2 tolerate no failure, such as group 7.",
                   "Node 2 has a stuck replica in 2 groups: 7, 8."}));
  EXPECT_EQ(ViewOf(7).replicas(1).state(), "stuck");
  EXPECT_EQ(ViewOf(7).replicas(1).position(), 100u);
  Write({7, 8}, {1, 2}, [](MemberFacts*) {});
  Run(13);
  EXPECT_TRUE(absl::StartsWith(Findings()[0], "1 of 60 groups has no quorum. In group 7, 1 of 3"));
}

TEST_F(GroupsTest, PositionOfAnEarlierTermIsUnknown) {
  Start(4, 60);
  fault_ = [](NodeId, GroupState* state) { state->SeeLeader(state->leader, state->term = 3, 600); };
  Run(30);
  EXPECT_EQ(Findings(), healthy_);
  EXPECT_FALSE(ViewOf(7).replicas(1).has_position());
}

TEST_F(GroupsTest, VoterThatAdvancesOrWaitsForASnapshotIsCatchingUp) {
  Start(4, 60);
  const auto advance = [this](MemberFacts* member) { member->confirmed_index = now_ms_ / 10; };
  const auto wait = [](MemberFacts* member) { member->awaits_snapshot = true; };
  for (const auto& change : std::vector<std::function<void(MemberFacts*)>>{advance, wait}) {
    Write({7}, {2}, change);
    Run(15);
    EXPECT_EQ(Findings().at(1), "Node 2 is catching up in 1 group: 7.");
    EXPECT_TRUE(absl::StartsWith(cluster().problems(0).advice(), "Wait "));
  }
}

TEST_F(GroupsTest, LearnerThatGetsASnapshotIsListedAndIsNoProblem) {
  Start(4, 60);
  fault_ = [](NodeId, GroupState* state) {
    if (state->group != 4 || state->members.empty()) return;
    state->members.push_back({4, false, false, true, /*awaits_snapshot=*/true, 0, 0, {}});
  };
  Run(30);
  EXPECT_EQ(Findings(), (Texts{healthy_[0], "Node 4 is catching up as a learner in 1 group: 4."}));
  EXPECT_TRUE(cluster().healthy());
  EXPECT_EQ(ViewOf(4).replicas(3).snapshot(), "waiting");
}

TEST_F(GroupsTest, ThreadIsLateOnlyWhileWorkWaitsForIt) {
  Start(4, 60);
  fault_ = [](NodeId, GroupState* state) { state->thread = state->group % 2; };
  machines_[3].threads = {{23, 1, /*has_work=*/false}, {22, 1, /*has_work=*/true}};
  Run(9);
  EXPECT_EQ(cluster().findings(1),
            "Thread 1 of node 3 has not called Deliver for 7s, and has 15 groups: 1, 5, 9, 13, 17 "
            "and 10 more.");
  for (int i = 0; i < 9; ++i) {
    ++machines_[3].threads[1].deliveries;
    Run(1);
  }
  EXPECT_EQ(Findings(), healthy_);
}

TEST_F(GroupsTest, ListsOfManyGroupsAreCutWithATrueCount) {
  const auto series = [this](GroupId groups) {
    groups_ = groups;
    Run(3);
    EXPECT_EQ(CountOf(cluster().groups(), GROUP_NO_QUORUM), groups / 2);
    return std::vector<std::string>(absl::StrSplit(MetricsText(machines_[2].list), '\n')).size();
  };
  Start(4, 60);
  down_ = {3, 4};
  const size_t few = series(60);
  EXPECT_EQ(series(100000), few);
  EXPECT_EQ(cluster().groups().groups(), 100000u);
  EXPECT_EQ(cluster().groups().lists(0).groups_size(), kListedGroupsMax);
  EXPECT_LT(machines_[2].shared.ByteSizeLong(), 4096u);
  const HistoryRecorder history;
  EXPECT_TRUE(absl::StrContains(PageAt("/groups", machines_[2].list, history, {}).body,
                                "and 49900 more, 50000 in all"));
}

TEST_F(GroupsTest, MemberThatIsDownKeepsItsVersionAndItsAddresses) {
  Start(4, 60);
  down_ = {3};
  Run(60);
  EXPECT_EQ(cluster().members(2).report().version(), "0.4.0");
  EXPECT_EQ(cluster().members(2).report().http_address(), "127.0.0.1:7203");
  EXPECT_TRUE(cluster().members(2).report().connected().empty());
}

TEST(GroupPollerTest, EventLoopDescribesAFewGroupsAtATime) {
  constexpr GroupId kGroups = 100000;
  size_t calls = 0;
  GroupPoller poller([&](GroupId first, size_t count, GroupStates* states) {
    ++calls;
    EXPECT_LE(count, GroupPoller::kPartGroups);
    for (GroupId group = first; group < std::min(first + count, kGroups); ++group) {
      states->groups.push_back(
          {group, 0, 0, 0, 0, 0, {{1, true, false, false, false, 0, 0, {}}}, {}, 0});
    }
    return true;
  });
  StreamList list;
  list.mutable_node()->set_node(1);
  for (int second = 1; second <= 5; ++second) poller.Update({}, 1000 * int64_t{second}, &list);
  EXPECT_EQ(calls, kGroups / GroupPoller::kPartGroups);
  EXPECT_FALSE(list.node().has_group_summary());
  poller.Update({}, 6000, &list);
  EXPECT_EQ(list.node().group_summary().groups(), kGroups);
}

}  // namespace
}  // namespace hawser::admin
