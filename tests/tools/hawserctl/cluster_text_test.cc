#include "tools/hawserctl/cluster_text.h"

#include <gtest/gtest.h>

#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/cluster.h"
#include "admin/server/stream_proto.h"

namespace hawser::ctl {
namespace {

const absl::Time kNow = absl::UnixEpoch() + absl::Hours(24 * 20000);

// Returns the responses of three nodes that have no members, and no reports of each other.
// If `down` is not 0, this node does not respond.
Responses ThreeNodes(uint64_t down) {
  Responses responses;
  for (const uint64_t node : {1, 2, 3}) {
    NodeResponse& response = responses[node];
    response.address = absl::StrCat("10.0.0.", node, ":7101");
    if (node == down) {
      response.error = "Connection refused";
      continue;
    }
    response.list.mutable_node()->set_node(node);
    for (const uint64_t peer : {1, 2, 3}) {
      if (peer == node) continue;
      admin::Stream* const stream = response.list.add_streams();
      stream->set_node(peer);
      stream->set_state(peer == down ? "idle" : "up");
    }
  }
  return responses;
}

// Gives `node` the list of `voters`, which are called n1, n2 and so on.
void SetVoters(uint64_t node, const std::vector<uint64_t>& voters, Responses* responses) {
  admin::StreamList* const list = &(*responses)[node].list;
  admin::VoterSet* const set = list->mutable_node()->add_voter_sets();
  for (const uint64_t voter : voters) {
    set->add_voters(voter);
    admin::ListedMember* const member = list->mutable_node()->add_members();
    member->set_node(voter);
    member->set_name(absl::StrCat("n", voter));
    member->set_votes(true);
  }
  admin::ApplyMembers(list);
}

TEST(ClusterTextTest, NodesWithoutMembersHaveAVerdictOnlyInJson) {
  Responses all = ThreeNodes(0);
  all[1].list.mutable_node()->set_leads(true);
  const admin::Cluster healthy = JudgeCluster(1, all, kNow);
  EXPECT_TRUE(healthy.healthy());
  EXPECT_EQ(healthy.working(), 3u);
  EXPECT_EQ(healthy.findings(0), "3 of 3 voters are healthy; the quorum tolerates 1 failure.");
  EXPECT_EQ(ClusterText(healthy, all),
            "There is no verdict: the program has not told Hawser its members.\n"
            "node 1 (10.0.0.1:7101): up, leader\n"
            "node 2 (10.0.0.2:7101): up\n"
            "node 3 (10.0.0.3:7101): up\n");
}

TEST(ClusterTextTest, NodesWithoutMembersGetThoseOfAnotherNode) {
  Responses all = ThreeNodes(0);
  all[2].list.mutable_node()->set_leads(true);
  SetVoters(3, {1, 2, 3}, &all);
  // Node 1 knows only its leader, and the leader still dials a node that was removed.
  all[1].list.mutable_streams()->RemoveLast();
  all[1].list.mutable_streams(0)->set_provisional(true);
  all[2].list.add_streams()->set_node(4);
  for (const uint64_t first : {1, 2, 3}) {
    const admin::Cluster cluster = JudgeCluster(first, all, kNow);
    EXPECT_TRUE(cluster.healthy());
    EXPECT_EQ(ClusterText(cluster, all),
              "3 of 3 voters are healthy; the quorum tolerates 1 failure.\n"
              "node n1 (10.0.0.1:7101): up\n"
              "node n2 (10.0.0.2:7101): up, leader\n"
              "node n3 (10.0.0.3:7101): up\n");
  }
}

TEST(ClusterTextTest, CertificateOfAMemberThatIsNoPeerIsChecked) {
  Responses all = ThreeNodes(0);
  SetVoters(1, {1, 2, 3}, &all);
  all[1].list.mutable_streams()->RemoveLast();
  all[3].list.mutable_node()->set_certificate_expires_s(absl::ToUnixSeconds(kNow) + 3600);
  const admin::Cluster cluster = JudgeCluster(1, all, kNow);
  EXPECT_FALSE(cluster.healthy());
  ASSERT_EQ(cluster.findings_size(), 2);
  EXPECT_TRUE(absl::StartsWith(cluster.findings(1), "The certificate of node n3 expires"));
}

TEST(ClusterTextTest, AcceptedPlainTextIsShownAndDoesNotStopARollingRestart) {
  Responses all = ThreeNodes(0);
  SetVoters(1, {1, 2, 3}, &all);
  all[2].list.mutable_node()->set_leads(true);
  all[3].list.mutable_node()->set_accepts_plain_text(true);
  const admin::Cluster cluster = JudgeCluster(1, all, kNow);
  EXPECT_TRUE(cluster.healthy());
  EXPECT_TRUE(absl::StrContains(ClusterText(cluster, all), "n3: this node accepts plain text"));
}

// Lets `node` judge the cluster with `report`, as its admin server does.
void Receive(uint64_t node, const admin::NodeReport& report, Responses* responses) {
  admin::StreamList& list = (*responses)[node].list;
  *list.mutable_cluster() = admin::ClusterOf(list, {{report.node(), report}}, kNow);
}

TEST(ClusterTextTest, OldReportAtAFollowerDoesNotContradictItsLeader) {
  Responses all = ThreeNodes(0);
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  admin::NodeReport old = admin::ReportOf(all[1].list);
  old.mutable_followers(0)->mutable_behind()->set_entries(89);
  old.mutable_followers(0)->mutable_behind()->set_age_ms(20000);
  Receive(2, old, &all);
  for (const uint64_t first : {1, 2, 3}) EXPECT_TRUE(JudgeCluster(first, all, kNow).healthy());
  all[1] = {"10.0.0.1:7101", "Connection refused", {}};
  EXPECT_TRUE(absl::StrContains(ClusterText(JudgeCluster(3, all, kNow), all), "2 is 89 entries"));
}

TEST(ClusterTextTest, ReportFromBeforeAMemberHasJoinedIsNoProblem) {
  Responses all = ThreeNodes(0);
  // Only the leader has a stream to each follower.
  for (const uint64_t node : {2, 3}) all[node].list.mutable_streams()->RemoveLast();
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  admin::StreamList before = all[1].list;
  before.mutable_streams(1)->set_state("connecting");
  admin::NodeReport old = admin::ReportOf(before);
  old.set_admin_address("10.0.0.1:7101");
  Receive(2, old, &all);
  ASSERT_EQ(all[2].list.cluster().members(2).problem(), "is not connected to node n1");
  for (const uint64_t first : {1, 2, 3}) {
    const admin::Cluster cluster = JudgeCluster(first, all, kNow);
    EXPECT_TRUE(cluster.healthy() && IsComplete(cluster, all)) << ClusterText(cluster, all);
  }
  EXPECT_EQ(JudgeCluster(2, all, kNow).members(0).report().admin_address(), "10.0.0.1:7101");
}

TEST(ClusterTextTest, StatusFromBeforeARestartFailsOnlyTheStrictCheck) {
  Responses all = ThreeNodes(0);
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  const auto is_complete = [&] {
    const admin::Cluster cluster = JudgeCluster(1, all, kNow);
    EXPECT_TRUE(cluster.healthy());
    return IsComplete(cluster, all);
  };
  admin::Stream* const drained = all[2].list.mutable_streams(1);
  drained->set_state("idle");
  drained->set_draining_there(true);
  EXPECT_FALSE(is_complete());
  drained->set_state("up");
  drained->set_draining_there(false);
  EXPECT_TRUE(is_complete());
  all[3].list.mutable_node()->set_incarnation(77);
  EXPECT_FALSE(is_complete());
  all[3] = {"10.0.0.3:7101", "Connection refused", {}};
  all[1].list.mutable_streams(1)->set_incarnation(77);
  EXPECT_FALSE(is_complete());
  all[2].list.mutable_streams(1)->set_incarnation(77);
  EXPECT_TRUE(is_complete());
}

TEST(ClusterTextTest, RemovedNodeDoesNotJudgeTheCluster) {
  Responses all = ThreeNodes(0);
  all[2].list.mutable_node()->set_leads(true);
  for (const uint64_t node : {2, 3}) SetVoters(node, {2, 3}, &all);
  for (admin::Stream& stream : *all[1].list.mutable_streams()) stream.set_state("idle");
  const admin::Cluster cluster = JudgeCluster(1, all, kNow);
  EXPECT_TRUE(cluster.healthy());
  const std::string text = ClusterText(cluster, all);
  EXPECT_TRUE(absl::StartsWith(text, "2 of 2 voters are healthy;")) << text;
  EXPECT_TRUE(absl::EndsWith(text, "\nnode 1 (10.0.0.1:7101): not a member\n")) << text;
}

TEST(ClusterTextTest, NodeWithoutPeersIsNotTakenForTheWholeCluster) {
  Responses alone = {{1, ThreeNodes(0)[1]}};
  alone[1].list.clear_streams();
  EXPECT_FALSE(absl::StrContains(ClusterText(JudgeCluster(1, alone, kNow), alone), "1 of 1"));
}

TEST(ClusterTextTest, NodesAreNotSaidToWorkWithoutLeader) {
  Responses all = ThreeNodes(0);
  SetVoters(1, {1, 2, 3}, &all);
  const std::string text = ClusterText(JudgeCluster(1, all, kNow), all);
  EXPECT_TRUE(absl::StartsWith(text, "3 of 3 voters respond, but it is not known")) << text;
  EXPECT_TRUE(absl::StrContains(text, "\nnode n2 (10.0.0.2:7101): up, lag unknown\n")) << text;
}

TEST(ClusterTextTest, NewLeaderIsNotCalledAFollower) {
  Responses all = ThreeNodes(0);
  all[2].list.mutable_node()->set_leads(true);
  all[2].list.mutable_node()->mutable_application()->set_text("follower, term 5");
  const std::string text = ClusterText(JudgeCluster(1, all, kNow), all);
  EXPECT_TRUE(absl::StrContains(text, "\nnode 2 (10.0.0.2:7101): up, leader\n")) << text;
}

TEST(ClusterTextTest, LeaderThatHasLostItsMajorityIsMarked) {
  Responses all = ThreeNodes(3);
  SetVoters(1, {1, 2, 3}, &all);
  admin::Node* const leader = all[1].list.mutable_node();
  leader->set_leads(true);
  const auto role = [&](const char* status) {
    leader->mutable_application()->set_text(status);
    const admin::Cluster cluster = JudgeCluster(1, all, kNow);
    return admin::RoleText(cluster.members(0));
  };
  EXPECT_EQ(role("leader, term 4"), "leader, term 4");
  all[2] = {"", "it was not found", {}};
  all[1].list.mutable_streams(0)->set_state("idle");
  EXPECT_EQ(role("leader, term 4"), "led until it lost its quorum, term 4");
  EXPECT_EQ(role("candidate, term 4"), "candidate, term 4");
  EXPECT_EQ(role("log in memory"), "log in memory, led until it lost its quorum");
  EXPECT_EQ(role(""), "led until it lost its quorum");
  const std::string text = ClusterText(JudgeCluster(1, all, kNow), all);
  EXPECT_TRUE(absl::StrContains(text, "up, led until it lost its quorum\nnode n2: down\n")) << text;
}

TEST(ClusterTextTest, MissingLinkBetweenTwoOtherVotersFailsOnlyTheStrictCheck) {
  Responses all = ThreeNodes(0);
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  EXPECT_TRUE(IsComplete(JudgeCluster(1, all, kNow), all));
  for (const uint64_t node : {2, 3}) all[node].list.mutable_streams(1)->set_state("idle");
  for (const auto stock :
       {admin::ListedMember::STOCK_REACHED, admin::ListedMember::STOCK_UNKNOWN}) {
    all[2].list.mutable_node()->mutable_members(2)->set_stock(stock);
    all[3].list.mutable_node()->mutable_members(1)->set_stock(stock);
    const admin::Cluster cluster = JudgeCluster(1, all, kNow);
    EXPECT_TRUE(cluster.healthy());
    EXPECT_FALSE(IsComplete(cluster, all));
  }
}

TEST(ClusterTextTest, StreamThatAwaitsRdmaFailsOnlyTheStrictCheck) {
  Responses all = ThreeNodes(0);
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  all[3].list.mutable_streams(1)->set_awaits_rdma(true);
  all[3].list.mutable_node()->set_version("1.2.3");
  const admin::Cluster cluster = JudgeCluster(1, all, kNow);
  EXPECT_TRUE(cluster.healthy());
  EXPECT_FALSE(IsComplete(cluster, all));
  EXPECT_TRUE(absl::EndsWith(ClusterText(cluster, all), ", waiting for RDMA, version 1.2.3\n"));
}

TEST(ClusterTextTest, StrictCheckGivesALeaderWithoutListsTimeToReportANewFollower) {
  Responses all = ThreeNodes(0);
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  all[3].list.mutable_node()->set_replicas(8);
  all[3].list.mutable_node()->mutable_group_summary()->set_age_ms(100);
  const auto waits_after = [&](int64_t age_ms) {
    for (admin::Stream& stream : *all[3].list.mutable_streams()) stream.set_state_age_ms(age_ms);
    const admin::Cluster cluster = JudgeCluster(1, all, kNow);
    return !IsComplete(cluster, all) &&
           absl::StrContains(ClusterText(cluster, all), "still checking its groups");
  };
  EXPECT_TRUE(waits_after(12000));
  EXPECT_FALSE(waits_after(21000));
  all[1].list.mutable_node()->set_replicas(8);
  all[1].list.mutable_node()->mutable_group_summary()->set_age_ms(100);
  for (admin::Stream& stream : *all[1].list.mutable_streams()) stream.set_state_age_ms(12000);
  EXPECT_FALSE(waits_after(12000));
}

TEST(ClusterTextTest, StrictCheckWaitsForThatLeaderAlsoIfNoNodeReportsItsReplicas) {
  Responses all = ThreeNodes(0);
  for (const uint64_t node : {1, 2, 3}) SetVoters(node, {1, 2, 3}, &all);
  all[1].list.mutable_node()->set_leads(true);
  const auto text = [&] { return ClusterText(JudgeCluster(1, all, kNow), all); };
  EXPECT_FALSE(absl::StrContains(text(), "still checking its groups"));
  all[1].list.mutable_node()->set_leads_other_groups(true);
  EXPECT_TRUE(absl::StrContains(text(), "still checking its groups"));
}

TEST(ClusterTextTest, LeaderIsKnownBeforeItsReportHasArrived) {
  Responses responses = ThreeNodes(0);
  responses[2].list.mutable_node()->set_leads(true);
  admin::Member* const before = responses[1].list.mutable_cluster()->add_members();
  before->set_node(2);
  before->mutable_report()->set_node(2);
  EXPECT_TRUE(
      absl::StartsWith(JudgeCluster(1, responses, kNow).findings(0), "3 of 3 voters are healthy;"));
}

// Node 2 leads, node 3 is down, and node 1 has no peers.
Responses FollowerWithoutPeers() {
  Responses responses = ThreeNodes(3);
  responses[2].list.mutable_node()->set_leads(true);
  responses[1].list.mutable_streams()->RemoveLast();
  responses[1].list.mutable_streams(0)->set_provisional(true);
  return responses;
}

TEST(ClusterTextTest, MembersAreThoseOfTheLeaderIfTheFirstNodeHasOthers) {
  const admin::Cluster cluster = JudgeCluster(1, FollowerWithoutPeers(), kNow);
  EXPECT_FALSE(cluster.healthy());
  EXPECT_EQ(cluster.findings(0), "2 of 3 voters are healthy; the quorum tolerates no failure.");
}

TEST(ClusterTextTest, FollowerWithoutPeersIsNotHealthyIfItsLeaderCannotBeAsked) {
  Responses responses = FollowerWithoutPeers();
  responses.erase(3);
  responses[2] = {"10.0.0.2:7101", "Connection refused", {}};
  const admin::Cluster cluster = JudgeCluster(1, responses, kNow);
  EXPECT_FALSE(cluster.healthy());
  EXPECT_TRUE(absl::StrContains(ClusterText(cluster, responses), "admin server of node 2"));
  EXPECT_FALSE(absl::StrContains(ClusterText(cluster, responses), "1 of 1"));
}

TEST(ClusterTextTest, DeadNodeHasReasonAndIsMentionedOnce) {
  Responses responses = ThreeNodes(3);
  SetVoters(1, {1, 2, 3}, &responses);
  const admin::Cluster cluster = JudgeCluster(1, responses, kNow);
  EXPECT_FALSE(cluster.healthy());
  EXPECT_EQ(cluster.findings_size(), 2);
  const std::string text = ClusterText(cluster, responses);
  EXPECT_TRUE(absl::StartsWith(text, "2 of 3 voters are healthy; the quorum tolerates no failure."))
      << text;
  EXPECT_TRUE(absl::StrContains(
      text, "node n3 (10.0.0.3:7101): down; no response from its admin server: Connection refused"))
      << text;
}

TEST(ClusterTextTest, NodeThatLostItsNetworkDoesNotBlameOthers) {
  Responses responses = ThreeNodes(0);
  for (const uint64_t node : {1, 2}) {
    admin::Stream* const stream = responses[node].list.mutable_streams(1);
    stream->set_state("idle");
    stream->set_down_ms(9000);
  }
  for (admin::Stream& stream : *responses[3].list.mutable_streams()) stream.set_state("idle");
  const admin::Cluster cluster = JudgeCluster(1, responses, kNow);
  ASSERT_EQ(cluster.findings_size(), 2);
  EXPECT_EQ(cluster.findings(1), "Node 3 has not been connected for 9s.");
}

TEST(ClusterTextTest, SlowLeaderIsNamedOnce) {
  Responses responses = ThreeNodes(0);
  admin::Node* const leader = responses[2].list.mutable_node();
  leader->set_leads(true);
  admin::Figure* const figure = leader->mutable_application()->add_figures();
  figure->set_name("commit_ms");
  figure->set_value(104);
  for (admin::Stream& stream : *responses[2].list.mutable_streams()) {
    stream.mutable_delay()->set_response_us(4000);
  }
  const admin::Cluster cluster = JudgeCluster(1, responses, kNow);
  ASSERT_EQ(cluster.findings_size(), 2);
  EXPECT_TRUE(absl::StartsWith(cluster.findings(1), "Node 2 takes 104.0 ms to commit"))
      << cluster.findings(1);
}

TEST(ClusterTextTest, DrainOfOtherNodeHasCommandThatEndsIt) {
  Responses responses = ThreeNodes(0);
  responses[2].list.mutable_streams(1)->set_state("idle");
  responses[2].list.mutable_streams(1)->set_drain("drained");
  const admin::Cluster cluster = JudgeCluster(1, responses, kNow);
  ASSERT_EQ(cluster.findings_size(), 2);
  EXPECT_EQ(
      cluster.findings(1),
      "Node 2 has drained its stream to node 3; \"hawserctl --address=10.0.0.2:7101 resume 3\" "
      "ends this.");
}

TEST(ClusterTextTest, ListsFromBeforeTheReturnOfANodeAreNotComplete) {
  Responses responses = ThreeNodes(0);
  for (auto& [node, response] : responses) {
    SetVoters(node, {1, 2, 3}, &responses);
    admin::Node* const own = response.list.mutable_node();
    own->clear_voter_sets();
    own->set_replicas(9);
    own->set_leads(true);
    own->mutable_group_summary()->set_groups(3);
    own->mutable_group_summary()->set_age_ms(4000);
    own->mutable_group_summary()->mutable_weakest()->set_voters(3);
    own->mutable_group_summary()->mutable_weakest()->set_working(3);
    for (admin::Stream& stream : *response.list.mutable_streams()) stream.set_state_age_ms(5000);
  }
  EXPECT_TRUE(IsComplete(JudgeCluster(1, responses, kNow), responses));
  responses[2].list.mutable_streams(1)->set_state_age_ms(3000);
  EXPECT_FALSE(IsComplete(JudgeCluster(1, responses, kNow), responses));
}

TEST(ClusterTextTest, PairsThatHaveFallenBackForOneCauseHaveOneFinding) {
  Responses responses = ThreeNodes(0);
  const auto fall_back = [&](uint64_t node, int index, const char* text) {
    responses[node].list.mutable_streams(index)->set_fallen_back(true);
    responses[node].list.mutable_streams(index)->set_rdma_text(text);
  };
  fall_back(2, 1, "node 3 reports: no device");
  responses[2].list.mutable_streams(1)->set_rdma_text_is_reported(true);
  fall_back(3, 1, "no device");
  fall_back(3, 0, "no device");
  const admin::Cluster cluster = JudgeCluster(1, responses, kNow);
  EXPECT_FALSE(cluster.healthy());
  ASSERT_EQ(cluster.findings_size(), 2);
  EXPECT_EQ(cluster.findings(1),
            "Nodes 1 and 3, 2 and 3 use gRPC instead of RDMA; node 3 reports: no device.");
}

}  // namespace
}  // namespace hawser::ctl
