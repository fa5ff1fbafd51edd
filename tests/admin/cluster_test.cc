// Tests the verdict for the whole cluster.

#include "admin/diagnosis/cluster.h"

#include <gtest/gtest.h>

#include <string>

#include "admin/diagnosis/members.h"

namespace hawser::admin {
namespace {

constexpr int64_t kNowS = 1700000000;

// Node 1 with the peers 2 and 3, which are up. Node 2 leads.
class ClusterTest : public ::testing::Test {
 protected:
  ClusterTest() {
    list_.mutable_node()->set_node(1);
    for (const uint64_t node : {2, 3}) {
      Stream* const stream = list_.add_streams();
      stream->set_node(node);
      stream->set_state("up");
    }
    NodeReport* const leader = &reports_[2];
    leader->set_node(2);
    leader->set_leads(true);
    for (const uint64_t node : {1, 3}) leader->add_followers()->set_node(node);
  }

  void Lose(int stream, const std::string& text) {
    list_.mutable_streams(stream)->set_state("idle");
    list_.mutable_streams(stream)->set_state_reason("link_error");
    list_.mutable_streams(stream)->set_state_text(text);
    list_.mutable_streams(stream)->set_down_ms(12000);
  }
  Cluster Judge() {
    reports_[1] = ReportOf(list_);
    return ClusterOf(list_, reports_, absl::FromUnixSeconds(kNowS));
  }

  StreamList list_;
  NodeReports reports_;
};

TEST_F(ClusterTest, HealthyClusterSurvivesOneFailure) {
  const Cluster cluster = Judge();
  EXPECT_TRUE(cluster.healthy());
  ASSERT_EQ(cluster.findings_size(), 1);
  EXPECT_EQ(cluster.findings(0), "3 of 3 voters are healthy; the quorum tolerates 1 failure.");
}

TEST_F(ClusterTest, MemberThatIsDownHasNoResponseTime) {
  reports_[2].mutable_followers(1)->mutable_delay()->set_response_us(4000);
  EXPECT_EQ(Judge().members(2).delay().response_us(), 4000);
  Lose(1, "Connection refused");
  EXPECT_EQ(Judge().members(2).delay().response_us(), 0);
}

TEST_F(ClusterTest, UnknownDistanceIsNamedInsteadOfTheFailuresThatTheClusterSurvives) {
  reports_[2].mutable_followers(1)->mutable_behind()->set_unknown(true);
  const Cluster cluster = Judge();
  EXPECT_EQ(cluster.findings(0),
            "3 of 3 voters respond, but it is not known how far node 3 is behind.");
  EXPECT_FALSE(HasUnknownDistance(cluster.members(0)));
  EXPECT_FALSE(HasUnknownDistance(cluster.members(1)));
  EXPECT_TRUE(HasUnknownDistance(cluster.members(2)));
}

TEST_F(ClusterTest, NoDistanceIsKnownWithoutLeader) {
  reports_.erase(2);
  EXPECT_EQ(Judge().findings(0),
            "3 of 3 voters respond, but it is not known how far nodes 1, 2, 3 are behind.");
}

TEST_F(ClusterTest, DistanceIsKnownIfOneOfSeveralLeadersKnowsIt) {
  list_.mutable_node()->set_leads(true);
  for (const bool first_knows : {false, true}) {
    list_.mutable_streams(1)->mutable_behind()->set_unknown(!first_knows);
    reports_[2].mutable_followers(1)->mutable_behind()->set_unknown(first_knows);
    EXPECT_FALSE(HasUnknownDistance(Judge().members(2))) << first_knows;
  }
}

TEST_F(ClusterTest, LostNodeHasItsReason) {
  Lose(1, "Connection refused");
  const Cluster cluster = Judge();
  EXPECT_FALSE(cluster.healthy());
  EXPECT_EQ(cluster.findings(0), "2 of 3 voters are healthy; the quorum tolerates no failure.");
  EXPECT_EQ(cluster.findings(1),
            "Node 3 has not been connected for 12s (link_error: Connection refused).");
  Lose(0, "Connection refused");
  reports_.erase(2);
  EXPECT_EQ(Judge().findings(0), "1 of 3 voters is healthy, but a quorum needs 2.");
}

TEST_F(ClusterTest, LostNodeThatIsNoMemberIsNoProblem) {
  Lose(1, "Connection refused");
  EXPECT_EQ(ProblemsOf(list_, absl::FromUnixSeconds(kNowS)).size(), 1u);
  list_.mutable_streams(1)->set_provisional(true);
  EXPECT_TRUE(ProblemsOf(list_, absl::FromUnixSeconds(kNowS)).empty());
  EXPECT_TRUE(Judge().healthy());
}

TEST_F(ClusterTest, LostNodeIsNotCalledTheLeader) {
  EXPECT_TRUE(Judge().members(1).report().leads());
  Lose(0, "Connection refused");
  EXPECT_FALSE(Judge().members(1).report().leads());
}

TEST_F(ClusterTest, FollowerThatIsFarBehindDoesNotCount) {
  Follower* const follower = reports_[2].mutable_followers(1);
  follower->mutable_behind()->set_entries(1526);
  follower->mutable_behind()->set_age_ms(70000);
  follower->mutable_delay()->set_cause("network");
  const Cluster cluster = Judge();
  EXPECT_EQ(cluster.working(), 2u);
  EXPECT_EQ(cluster.findings(1),
            "Node 3 is 1526 entries (0 B) behind for 70s: the network to it is slow.");
}

TEST_F(ClusterTest, NodeThatOnlyThisOneCannotReachWorks) {
  Lose(1, "timed out");
  reports_[2].add_connected(3);
  const Cluster cluster = Judge();
  EXPECT_EQ(cluster.working(), 3u);
  EXPECT_FALSE(cluster.healthy());
}

TEST_F(ClusterTest, ReportFromBeforeTheFailureSaysNothing) {
  Lose(1, "timed out");
  reports_[2].add_connected(3);
  reports_[2].set_age_ms(13000);
  EXPECT_EQ(Judge().working(), 2u);
}

TEST_F(ClusterTest, NodeDoesNotWorkAsSoonAsItsConnectionIsLost) {
  Lose(1, "Connection refused");
  list_.mutable_streams(1)->set_down_ms(100);
  // The other node has sent its report before the failure, and it has just arrived.
  reports_[2].add_connected(3);
  EXPECT_EQ(Judge().working(), 2u);
}

TEST_F(ClusterTest, SilentNodeDoesNotWorkBeforeItsConnectionIsClosed) {
  list_.mutable_streams(1)->set_silent_ms(2400);
  EXPECT_EQ(Judge().working(), 3u);
  list_.mutable_streams(1)->set_silent_ms(3100);
  const Cluster cluster = Judge();
  EXPECT_EQ(cluster.working(), 2u);
  EXPECT_EQ(cluster.findings(1), "Node 3 has not responded for 3s.");
  EXPECT_EQ(reports_[1].connected_size(), 1);
}

TEST_F(ClusterTest, DrainedStreamIsNamed) {
  Lose(1, "");
  list_.mutable_streams(1)->set_drain("drained");
  reports_[2].add_connected(3);
  EXPECT_EQ(Judge().findings(1), "Node 3 is drained here; \"hawserctl resume 3\" ends this.");
  EXPECT_EQ(Judge().working(), 3u);
  reports_[2].clear_connected();
  EXPECT_EQ(Judge().findings(1), "Node 3 is drained here; \"hawserctl resume 3\" ends this.");
  EXPECT_EQ(Judge().members(2).state(), "drained");
}

TEST_F(ClusterTest, NodeThatHasDrainedItsStreamsIsAProblemUntilItReturns) {
  Lose(1, "");
  list_.mutable_streams(1)->set_draining_there(true);
  const Cluster cluster = Judge();
  ASSERT_FALSE(cluster.healthy());
  EXPECT_EQ(cluster.findings(1),
            "Node 3 has drained its stream, and has not been connected for 12s.");
}

TEST_F(ClusterTest, CutBetweenTwoOtherNodesLeavesNoSpareNode) {
  reports_[2].add_disconnected(3);
  reports_[3].add_disconnected(2);
  const Cluster cluster = Judge();
  ASSERT_FALSE(cluster.healthy());
  EXPECT_EQ(
      cluster.findings(0),
      "3 of 3 voters are healthy, but not all are connected; one failure can break the quorum.");
  EXPECT_EQ(cluster.findings(1), "Node 2 is not connected to node 3.");
  for (const uint64_t node : {4, 5}) {
    Stream* const stream = list_.add_streams();
    stream->set_node(node);
    stream->set_state("up");
    reports_[2].add_followers()->set_node(node);
  }
  EXPECT_EQ(Judge().findings(0), "5 of 5 voters are healthy; the quorum tolerates 2 failures.");
}

TEST_F(ClusterTest, FollowerThatIsBehindIsNotHealthyItself) {
  reports_[2].mutable_followers(0)->mutable_behind()->set_entries(289);
  reports_[2].mutable_followers(0)->mutable_behind()->set_age_ms(20000);
  *list_.mutable_cluster() = Judge();
  const auto problems = ProblemsOf(list_, absl::FromUnixSeconds(kNowS));
  ASSERT_EQ(problems.size(), 1u);
  EXPECT_EQ(problems[0], "this node is 289 entries (0 B) behind for 20s");
}

TEST_F(ClusterTest, SlowDiskOfTheLeaderIsFound) {
  for (Follower& follower : *reports_[2].mutable_followers()) {
    follower.mutable_delay()->set_response_us(4000);
  }
  Figure* const figure = reports_[2].mutable_application()->add_figures();
  figure->set_name("commit_ms");
  figure->set_value(8);
  EXPECT_TRUE(Judge().healthy());
  figure->set_value(104);
  EXPECT_EQ(
      Judge().findings(1),
      "Node 2 takes 104.0 ms to commit an entry, and its followers 4.0 ms to store it: its own "
      "disk or Raft is slow.");
}

TEST_F(ClusterTest, PathThatLosesPacketsIsNamedIfOneOfSeveralLeadersSeesIt) {
  list_.mutable_node()->set_leads(true);
  Delay* const delay = list_.mutable_streams(1)->mutable_delay();
  delay->set_cause("packet_loss");
  delay->set_retransmitted_share(0.104);
  reports_[2].mutable_followers(1)->mutable_behind()->set_age_ms(100);
  const Cluster cluster = Judge();
  EXPECT_FALSE(cluster.healthy());
  EXPECT_EQ(cluster.members(2).problem(),
            "gets messages late: the path to it loses packets, and TCP retransmits 10 % of them");
}

TEST_F(ClusterTest, CertificateThatExpiresFirstIsNamed) {
  constexpr int64_t kDayS = 86400;
  list_.mutable_node()->set_certificate_expires_s(kNowS + 40 * kDayS);
  Link* const link = list_.mutable_streams(1)->add_links();
  link->set_certificate_expires_s(kNowS + 30 * kDayS);
  Cluster cluster = Judge();
  EXPECT_TRUE(cluster.healthy());
  EXPECT_EQ(cluster.findings(1),
            "The certificate of node 3 expires 2023-12-14 22:13 UTC, before all others.");
  link->set_certificate_expires_s(kNowS + 3 * kDayS);
  cluster = Judge();
  EXPECT_FALSE(cluster.healthy());
  EXPECT_EQ(cluster.findings(1),
            "The certificate of node 3 expires 2023-11-17 22:13 UTC, before all others, and less "
            "than a week is left.");
}

TEST_F(ClusterTest, CertificateThatLastsForCenturiesIsNotNamed) {
  list_.mutable_node()->set_certificate_expires_s(7258118400);  // The year 2200.
  EXPECT_EQ(Judge().findings_size(), 1);
}

TEST_F(ClusterTest, FollowerKnowsThatAnotherOneIsSlowAndStaysHealthy) {
  const absl::Time now = absl::FromUnixSeconds(kNowS);
  Delay* const delay = reports_[2].mutable_followers(1)->mutable_delay();
  delay->set_cause("disk");
  delay->set_response_us(80000);
  *list_.mutable_cluster() = Judge();
  EXPECT_TRUE(ProblemsOf(list_, now).empty());
  ASSERT_EQ(ProblemsElsewhere(list_, now).size(), 1u);
  EXPECT_EQ(ProblemsElsewhere(list_, now)[0],
            "node 3 takes 80.0 ms to store an entry: its disk or its Raft is slow");
  Lose(1, "Connection refused");
  *list_.mutable_cluster() = Judge();
  EXPECT_TRUE(ProblemsElsewhere(list_, now).empty());
}

TEST_F(ClusterTest, NodeThatAcceptsPlainTextHasAProblem) {
  list_.mutable_node()->set_accepts_plain_text(true);
  const auto problems = ProblemsOf(list_, absl::FromUnixSeconds(kNowS));
  ASSERT_EQ(problems.size(), 1u);
  EXPECT_EQ(problems[0], "this node accepts plain text; remove tls_optional when all have TLS");
}

TEST_F(ClusterTest, LostNodeHasNoStatusOfItsApplication) {
  reports_[2].mutable_application()->set_text("leader, term 4");
  EXPECT_EQ(Judge().members(1).report().application().text(), "leader, term 4");
  Lose(0, "Connection refused");
  EXPECT_EQ(Judge().members(1).report().application().text(), "");
}

// The faster follower makes the majority, so the slower one does not explain slow commits.
TEST_F(ClusterTest, SlowLeaderComparesItselfWithItsFasterFollower) {
  list_.mutable_node()->set_leads(true);
  list_.mutable_streams(0)->mutable_delay()->set_response_us(90000);
  list_.mutable_streams(1)->mutable_delay()->set_response_us(4000);
  Figure* const figure = list_.mutable_node()->mutable_application()->add_figures();
  figure->set_name("commit_ms");
  figure->set_value(104);
  const auto problems = ProblemsOf(list_, absl::FromUnixSeconds(kNowS));
  ASSERT_EQ(problems.size(), 1u);
  EXPECT_EQ(problems[0],
            "this node takes 104.0 ms to commit an entry, and its followers 4.0 ms to store it: "
            "its own disk or Raft is slow");
}

}  // namespace
}  // namespace hawser::admin
