// Tests what a node concludes from the reports of the other members.

#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/advice.h"
#include "admin/diagnosis/cluster.h"

namespace hawser::admin {
namespace {

using Nodes = std::vector<uint64_t>;
using Kinds = std::vector<ProblemKind>;

// Three voters that have long been connected. Node 1 leads group 0 in term 19.
class FindingsTest : public ::testing::Test {
 protected:
  FindingsTest() {
    for (const uint64_t node : {1, 2, 3}) {
      Node* const own = lists_[node].mutable_node();
      own->set_node(node);
      VoterSet* const set = own->add_voter_sets();
      for (const uint64_t voter : {1, 2, 3}) {
        set->add_voters(voter);
        ListedMember* const member = own->add_members();
        member->set_node(voter);
        member->set_votes(true);
        if (voter == node) continue;
        Stream* const stream = lists_[node].add_streams();
        stream->set_node(voter);
        stream->set_state("up");
        stream->set_state_age_ms(60000);
      }
      Learn(node, /*leader=*/1, /*term=*/19);
    }
  }

  // Lets `node` learn the leader of its only group.
  void Learn(uint64_t node, uint64_t leader, uint64_t term) {
    Node* const own = lists_[node].mutable_node();
    own->clear_leaders();
    GroupLeader* const known = own->add_leaders();
    known->set_node(leader);
    known->set_term(term);
    own->set_leads(leader == node);
    own->mutable_application()->set_text(
        absl::StrCat(own->leads() ? "leader" : "follower", ", term ", term));
  }
  Stream* StreamOf(uint64_t node, uint64_t peer) {
    return lists_[node].mutable_streams(static_cast<int>(peer - (peer > node ? 2 : 1)));
  }
  // Returns the cluster as `node` sees it. The reports of the others are `age_ms` old: hawserctl
  // has new ones, and the status page does not.
  Cluster Judge(uint64_t node, int64_t age_ms) {
    NodeReports reports;
    for (const auto& [id, list] : lists_) {
      reports[id] = ReportOf(list);
      if (id != node) reports[id].set_age_ms(age_ms);
    }
    return ClusterOf(lists_[node], reports, absl::UnixEpoch());
  }
  Nodes LeadersSeenBy(uint64_t node) {
    const Cluster cluster = Judge(node, 2000);
    Nodes leaders;
    for (const Member& member : cluster.members()) {
      EXPECT_EQ(member.report().leads(), absl::StartsWith(RoleText(member), "leader"));
      if (member.report().leads()) leaders.push_back(member.node());
    }
    return leaders;
  }
  Kinds KindsSeenBy(uint64_t node, int64_t age_ms) {
    const Cluster cluster = Judge(node, age_ms);
    Kinds kinds;
    for (const Problem& problem : cluster.problems()) {
      EXPECT_EQ(problem.text(), cluster.findings(static_cast<int>(kinds.size()) + 1));
      kinds.push_back(problem.kind());
    }
    return kinds;
  }
  void ExpectEverywhere(const Kinds& kinds) {
    for (const auto& [node, list] : lists_) {
      for (const int64_t age_ms : {0, 2000}) {
        EXPECT_EQ(KindsSeenBy(node, age_ms), kinds) << "node " << node << ", " << age_ms << " ms";
      }
    }
  }

  std::map<uint64_t, StreamList> lists_;
};

TEST_F(FindingsTest, OnlyTheHighestTermHasALeader) {
  StreamOf(1, 3)->mutable_delay()->set_cause("disk");
  Learn(3, /*leader=*/2, /*term=*/20);
  for (const uint64_t node : {1, 2, 3}) EXPECT_EQ(LeadersSeenBy(node), Nodes{});
  Learn(2, /*leader=*/2, /*term=*/20);
  for (const uint64_t node : {1, 2, 3}) EXPECT_EQ(LeadersSeenBy(node), Nodes{2});
  // What the old leader has said about its followers is void.
  ExpectEverywhere({});
}

TEST_F(FindingsTest, NodeThatHasLostOneOfItsGroupsStillLeads) {
  Learn(2, /*leader=*/2, /*term=*/20);
  lists_[1].mutable_node()->set_leads_other_groups(true);
  EXPECT_EQ(LeadersSeenBy(3), (Nodes{1, 2}));
  lists_[1].mutable_node()->set_leads_other_groups(false);
  GroupLeader* const other = lists_[1].mutable_node()->add_leaders();
  other->set_group(5);
  other->set_node(1);
  other->set_term(3);
  EXPECT_EQ(LeadersSeenBy(3), (Nodes{1, 2}));
}

TEST_F(FindingsTest, LeaderThatHasLeftDeposesNobody) {
  Learn(2, /*leader=*/9, /*term=*/20);
  lists_[2].mutable_node()->mutable_application()->set_text("leader, term 21");
  const Cluster cluster = Judge(2, 2000);
  EXPECT_EQ(RoleText(cluster.members(1)), "leader, term 21");
}

TEST_F(FindingsTest, EveryMemberSeesTheProblemsOfEveryStream) {
  ExpectEverywhere({});
  for (Stream* stream : {StreamOf(1, 3), StreamOf(3, 1)}) stream->set_fallen_back(true);
  ExpectEverywhere({PROBLEM_RDMA_LOST});
  EXPECT_FALSE(Judge(2, 2000).healthy());
  StreamOf(2, 3)->set_lacks_grpc(true);
  StreamOf(3, 2)->set_stalled(true);
  StreamOf(3, 2)->set_too_large_bytes(1);
  ExpectEverywhere({PROBLEM_GRPC_LOST, PROBLEM_STALLED, PROBLEM_TOO_LARGE, PROBLEM_RDMA_LOST});
}

TEST_F(FindingsTest, PairsWithOneCauseShareAProblem) {
  for (const auto& [node, peer] : {std::pair(1, 2), std::pair(1, 3), std::pair(2, 3)}) {
    StreamOf(node, peer)->set_fallen_back(true);
    StreamOf(node, peer)->set_rdma_text("the card has confirmed nothing");
  }
  ExpectEverywhere({PROBLEM_RDMA_LOST});
  EXPECT_TRUE(
      absl::StartsWith(Judge(1, 0).findings(1), "Nodes 1 and 2, 1 and 3, 2 and 3 use gRPC"));
  StreamOf(2, 3)->set_rdma_text("this host has no RDMA device");
  ExpectEverywhere({PROBLEM_RDMA_LOST, PROBLEM_RDMA_LOST});
}

TEST_F(FindingsTest, LagsAtLeadersWithManyGroupsAreAdded) {
  for (const uint64_t leader : {1, 2}) {
    lists_[leader].mutable_node()->set_leads(true);
    lists_[leader].mutable_node()->set_replicas(9);
    StreamOf(leader, 3)->mutable_behind()->set_entries(10 * leader);
  }
  EXPECT_EQ(Judge(1, 0).members(2).behind().entries(), 30u);
}

TEST_F(FindingsTest, EveryMemberSeesADrain) {
  StreamOf(2, 3)->set_drain("draining");
  ExpectEverywhere({PROBLEM_DRAINED});
  for (Stream* stream : {StreamOf(2, 3), StreamOf(3, 2)}) stream->set_state("idle");
  StreamOf(3, 2)->set_draining_there(true);
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{PROBLEM_DRAINED});
}

TEST_F(FindingsTest, NodeThatIsNoMemberShowsItsOwnAlarmAndCertificate) {
  Node* const node = lists_[3].mutable_node();
  node->mutable_members()->RemoveLast();
  node->mutable_voter_sets(0)->mutable_voters()->RemoveLast();
  node->set_alarm("NOSPACE");
  node->set_certificate_expires_s(60);
  EXPECT_EQ(KindsSeenBy(3, 2000), (Kinds{PROBLEM_ALARM, PROBLEM_CERTIFICATE}));
}

TEST_F(FindingsTest, LeaderLacksItsQuorumOnlyIfItDoesInBothSetsOfVoters) {
  VoterSet* const other = lists_[1].mutable_node()->add_voter_sets();
  for (const uint64_t voter : {1, 2}) other->add_voters(voter);
  StreamOf(1, 2)->set_state("idle");
  EXPECT_FALSE(Judge(1, 2000).members(0).lacks_quorum());
  StreamOf(1, 3)->set_state("idle");
  EXPECT_TRUE(Judge(1, 2000).members(0).lacks_quorum());
}

TEST_F(FindingsTest, OldReportOfAProblemThatHasEndedIsIgnored) {
  StreamOf(2, 3)->set_state("idle");
  EXPECT_EQ(KindsSeenBy(1, 0), Kinds{PROBLEM_DOWN});
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{});
  StreamOf(2, 3)->set_state("up");
  StreamOf(2, 1)->set_fallen_back(true);
  StreamOf(1, 2)->set_link(LINK_RDMA);
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{});
}

TEST_F(FindingsTest, StoppedAndKilledFollowersGetDifferentAdvice) {
  Stream* const stream = StreamOf(1, 3);
  stream->set_silent_ms(3000);
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{PROBLEM_SILENT});
  stream->set_state("idle");
  stream->set_down_reason("peer_silent");
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{PROBLEM_SILENT});
  stream->set_state_text("cannot connect to 127.0.0.1:7003: Connection refused");
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{PROBLEM_DOWN});
  stream->clear_state_text();
  stream->set_down_reason("link_error");
  EXPECT_EQ(KindsSeenBy(1, 2000), Kinds{PROBLEM_DOWN});
}

TEST_F(FindingsTest, LeaderIsNotSlowByTheTimesOfAbsentFollowers) {
  Figure* const figure = lists_[1].mutable_node()->mutable_application()->add_figures();
  figure->set_name("commit_ms");
  figure->set_value(900);
  for (const uint64_t peer : {2, 3}) StreamOf(1, peer)->mutable_delay()->set_response_us(1000);
  ExpectEverywhere({PROBLEM_SLOW_LEADER});
  for (const uint64_t peer : {2, 3}) StreamOf(1, peer)->mutable_delay()->set_preliminary(true);
  ExpectEverywhere({});
}

TEST(AdviceTest, EachKindHasOneSentenceAndASectionOfTheRunbook) {
  std::ostringstream runbook;
  runbook << std::ifstream("docs/operating/runbook.md").rdbuf();
  for (int kind = PROBLEM_NONE + 1; kind <= ProblemKind_MAX; ++kind) {
    const Advice advice = AdviceFor(static_cast<ProblemKind>(kind));
    EXPECT_TRUE(absl::StrContains(runbook.str(), absl::StrCat("\n## ", advice.runbook, "\n")))
        << kind;
    EXPECT_TRUE(absl::EndsWith(advice.text, ".") && !absl::StrContains(advice.text, ". ")) << kind;
  }
}

}  // namespace
}  // namespace hawser::admin
