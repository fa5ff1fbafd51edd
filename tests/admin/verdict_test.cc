// Tests the state of a cluster whose application has set the members.

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/members.h"
#include "admin/pages/status_page.h"
#include "admin/server/raft_view.h"
#include "admin/server/stream_proto.h"

namespace hawser::admin {
namespace {

using Ids = std::vector<uint64_t>;

// The view of node 1. The nodes are called n1, n2 and so on. Node 2 leads, and is a peer.
class VerdictTest : public ::testing::Test {
 protected:
  VerdictTest() {
    list_.mutable_node()->set_node(1);
    Connect(2);
    reports_[2].set_leads(true);
  }

  // Sets the members, of which the leader knows the distances.
  void SetMembers(const Ids& voters, const Ids& others = {}) {
    list_.mutable_node()->clear_members();
    list_.mutable_node()->clear_voter_sets();
    reports_[2].clear_followers();
    for (const Ids* nodes : {&voters, &others}) {
      for (const uint64_t node : *nodes) {
        ListedMember* const member = list_.mutable_node()->add_members();
        member->set_node(node);
        member->set_name(absl::StrCat("n", node));
        member->set_votes(nodes == &voters);
        if (node != 2) reports_[2].add_followers()->set_node(node);
      }
    }
    AddSet(voters);
  }
  void AddSet(const Ids& voters) {
    VoterSet* const set = list_.mutable_node()->add_voter_sets();
    set->mutable_voters()->Add(voters.begin(), voters.end());
  }
  Stream* Connect(uint64_t node) {
    Stream* const stream = list_.add_streams();
    stream->set_node(node);
    stream->set_state("up");
    return stream;
  }
  static Stream* Lose(Stream* stream, int64_t down_ms = 3000) {
    stream->set_state("idle");
    stream->set_down_ms(down_ms);
    return stream;
  }
  // Lets the Raft report three voters.
  void SetContacts(StockContact second, StockContact third) {
    view_.members = {{{3, true, "n3"}, third}, {{1, true, "n1"}}, {{2, true, "n2"}, second}};
  }
  const Cluster& Judge() {
    ApplyRaftView(view_, &list_);
    ApplyMembers(&list_);
    reports_[1] = ReportOf(list_);
    return *list_.mutable_cluster() = ClusterOf(list_, reports_, {});
  }
  testing::AssertionResult Shows(const std::string& path, const std::string& text) {
    Judge();
    const std::string page = PageAt(path, list_, recorder_, {}).body;
    if (absl::StrContains(page, text)) return testing::AssertionSuccess();
    return testing::AssertionFailure() << text << " is not in " << page;
  }

  RaftView view_;
  StreamList list_;
  NodeReports reports_;
  HistoryRecorder recorder_;
};

TEST_F(VerdictTest, FollowerWithoutPeersUsesTheReportOfItsLeader) {
  SetMembers({1, 2, 3});
  list_.mutable_streams(0)->set_provisional(true);
  reports_[2].add_connected(3);
  EXPECT_EQ(Judge().summary(), "3 of 3 voters are healthy; the quorum tolerates 1 failure.");
  EXPECT_TRUE(Judge().healthy());
  EXPECT_TRUE(Shows("/", "banner good"));
  EXPECT_TRUE(Shows("/metrics", "\nhawser_members 3"));
  reports_[2].clear_connected();
  reports_[2].add_disconnected(3);
  EXPECT_EQ(Judge().summary(), "2 of 3 voters are healthy; the quorum tolerates no failure.");
  EXPECT_EQ(Judge().findings(1), "Node n3 is not connected to node n2.");
  EXPECT_TRUE(Shows("/health", "node n3 is not connected to node n2\n"));
}

TEST_F(VerdictTest, MemberAboutWhichNobodyReportsIsUnknown) {
  SetMembers({1, 2, 3});
  EXPECT_EQ(Judge().members(2).state(), "unknown");
  EXPECT_EQ(
      Judge().summary(),
      "The state of node n3 is not known. At least 2 of 3 voters are healthy; a quorum needs 2.");
  EXPECT_FALSE(Judge().healthy());
  EXPECT_TRUE(Shows("/", "banner warn\" id=health"));
}

TEST_F(VerdictTest, LastReportOfALostNodeSaysNothingAboutOthers) {
  SetMembers({1, 2, 3});
  reports_[2].add_connected(3);
  Lose(list_.mutable_streams(0));
  EXPECT_EQ(
      Judge().summary(),
      "The state of node n3 is not known. At least 1 of 3 voters is healthy; a quorum needs 2.");
  SetMembers({1, 2, 3, 4, 5});
  for (const uint64_t node : {4, 5}) Lose(Connect(node));
  EXPECT_EQ(Judge().summary(), "At most 2 of 5 voters are healthy, but a quorum needs 3.");
}

TEST_F(VerdictTest, LostProvisionalPeerNeedsAReportFromAfterTheLoss) {
  SetMembers({1, 2, 3});
  reports_[2].add_connected(3);
  Stream* const stream = Lose(Connect(3));
  stream->set_provisional(true);
  EXPECT_EQ(Judge().members(2).state(), "unknown");
  Lose(stream, 10000);
  EXPECT_EQ(Judge().members(2).state(), "up");
  EXPECT_TRUE(Judge().healthy());
}

TEST_F(VerdictTest, OnlyVotersCountForTheMajority) {
  SetMembers({1, 2, 3}, {4, 5});
  Lose(Connect(3));
  Connect(4);
  Connect(5);
  EXPECT_EQ(Judge().summary(), "2 of 3 voters are healthy; the quorum tolerates no failure.");
  EXPECT_TRUE(Shows("/", "Node n4</b><small>no vote</small>"));
  for (const char* line : {"\nhawser_members 3", "\nhawser_members_working 2",
                           "\nhawser_member_info{node=\"3\",name=\"n3\",votes=\"true\"} 1",
                           "\nhawser_member_info{node=\"4\",name=\"n4\",votes=\"false\"} 1",
                           "\nhawser_stream_up{peer=\"4\"} 1"}) {
    EXPECT_TRUE(Shows("/metrics", line));
  }
}

TEST_F(VerdictTest, LostMemberWithoutVoteIsAProblemButLeavesTheVerdict) {
  SetMembers({1, 2, 3}, {4});
  Connect(3);
  Lose(Connect(4));
  EXPECT_EQ(Judge().summary(), "3 of 3 voters are healthy; the quorum tolerates 1 failure.");
  EXPECT_EQ(Judge().findings(1), "Node n4 has not been connected for 3s.");
}

TEST_F(VerdictTest, MemberWithoutVoteSeesThatTheVotersHaveLostEachOther) {
  SetMembers({2, 3, 4}, {1});
  // The members are ordered by id.
  auto* const members = list_.mutable_node()->mutable_members();
  std::rotate(members->begin(), members->end() - 1, members->end());
  Connect(3);
  Connect(4);
  reports_[2].add_disconnected(3);
  reports_[2].add_disconnected(4);
  EXPECT_EQ(
      Judge().summary(),
      "3 of 3 voters are healthy, but not all are connected; one failure can break the quorum.");
  reports_[3].add_disconnected(4);
  EXPECT_EQ(Judge().summary(), "3 of 3 voters respond, but a quorum needs 2 that are connected.");
  EXPECT_FALSE(Judge().healthy());
  EXPECT_TRUE(Shows("/", "banner bad\" id=health"));
}

TEST_F(VerdictTest, RemovedNodeStopsCountingAtOnce) {
  SetMembers({1, 2, 3, 4});
  Connect(3);
  Lose(Connect(4));
  EXPECT_EQ(Judge().summary(), "3 of 4 voters are healthy; the quorum tolerates no failure.");
  SetMembers({1, 2, 3});
  // The node has led, and has not noticed its removal.
  reports_[4].set_leads(true);
  reports_[4].add_followers()->set_node(3);
  reports_[4].mutable_followers(0)->mutable_behind()->set_age_ms(60000);
  EXPECT_EQ(Judge().summary(), "3 of 3 voters are healthy; the quorum tolerates 1 failure.");
  EXPECT_TRUE(Judge().healthy());
  EXPECT_TRUE(Shows("/health", "healthy\n"));
  EXPECT_TRUE(Shows("/", "<small>not a member</small>"));
}

TEST_F(VerdictTest, WorseSetOfAJointConfigurationDecides) {
  SetMembers({1, 2, 3, 4, 5});
  AddSet({1, 3, 4});
  for (const uint64_t node : {3, 4, 5}) Connect(node);
  EXPECT_EQ(Judge().summary(), "3 of 3 voters are healthy; the quorum tolerates 1 failure.");
  Lose(list_.mutable_streams(2));
  EXPECT_EQ(Judge().summary(), "2 of 3 voters are healthy; the quorum tolerates no failure.");
  Lose(list_.mutable_streams(1));
  EXPECT_EQ(Judge().summary(), "1 of 3 voters is healthy, but a quorum needs 2.");
  EXPECT_EQ(Judge().voters(), 3u);
  EXPECT_EQ(Judge().working(), 1u);
}

TEST_F(VerdictTest, NodeThatHasJustStartedBlamesNobody) {
  list_.mutable_node()->set_is_starting(true);
  EXPECT_EQ(Judge().summary(), "There is no verdict yet: this node has just started.");
  EXPECT_EQ(PageAt("/peer/3", list_, recorder_, {}).status, 200);
  list_.mutable_node()->set_is_starting(false);
  EXPECT_EQ(PageAt("/peer/3", list_, recorder_, {}).status, 404);
}

TEST_F(VerdictTest, UncertainVerdictHasNoReassurance) {
  SetMembers({1, 2, 3});
  Connect(3);
  reports_.clear();
  EXPECT_TRUE(Shows("/", "are behind.</b> </div>"));
}

TEST_F(VerdictTest, FollowerThatCatchesUpNeedsOnlyTime) {
  SetMembers({1, 2, 3});
  Connect(3);
  Behind* const behind = reports_[2].mutable_followers(1)->mutable_behind();
  behind->set_age_ms(20000);
  EXPECT_EQ(Judge().problems(0).kind(), PROBLEM_BEHIND);
  behind->set_advances(true);
  EXPECT_TRUE(absl::StartsWith(Judge().problems(0).advice(), "Wait "));
  reports_[2].mutable_followers(1)->mutable_delay()->set_cause("network");
  EXPECT_EQ(Judge().problems(0).kind(), PROBLEM_SLOW_NETWORK);
  behind->set_gets_snapshot(true);
  EXPECT_TRUE(absl::StartsWith(Judge().problems(0).advice(), "Wait "));
  EXPECT_FALSE(Judge().healthy());
}

TEST_F(VerdictTest, FastMemberWithoutVoteDoesNotMakeTheLeaderSlow) {
  SetMembers({1, 2, 3}, {4});
  for (Follower& follower : *reports_[2].mutable_followers()) {
    reports_[2].add_connected(follower.node());
    follower.mutable_delay()->set_response_us(follower.node() == 4 ? 1000 : 100000);
  }
  Figure* const figure = reports_[2].mutable_application()->add_figures();
  figure->set_name("commit_ms");
  figure->set_value(104);
  EXPECT_TRUE(Judge().healthy());
}

TEST_F(VerdictTest, WithoutMembersOnlyJsonAndMetricsCountThePeers) {
  reports_[2].add_followers()->set_node(1);
  EXPECT_EQ(Judge().findings(0), "2 of 2 voters are healthy; the quorum tolerates no failure.");
  EXPECT_EQ(Judge().voters(), 0u);
  EXPECT_TRUE(Shows("/metrics", "\nhawser_members 2"));
  EXPECT_TRUE(Shows("/", "\"banner\" id=health><b>There is no verdict"));
  EXPECT_FALSE(Shows("/", "voters are"));
  Lose(list_.mutable_streams(0));
  EXPECT_TRUE(Shows("/", ">Node 2 has not been connected for 3s.<"));
}

TEST_F(VerdictTest, MembersWithoutVotersAreNotCalledMissing) {
  EXPECT_TRUE(absl::StrContains(Judge().summary(), "has not told Hawser its members"));
  SetMembers({}, {1, 2});
  list_.mutable_node()->clear_voter_sets();
  EXPECT_TRUE(absl::StrContains(Judge().summary(), "the program has named no voters"));
}

TEST_F(VerdictTest, PageOfAFollowerHasRolesAndLags) {
  SetMembers({1, 2, 3});
  list_.mutable_streams(0)->mutable_behind()->set_unknown(true);
  reports_[2].add_connected(3);
  EXPECT_TRUE(Shows("/", "<div>follower</div></td><td data-label=\"Behind\"><div>up to date<"));
  EXPECT_TRUE(Shows("/", "<div>leader</div></td><td data-label=\"Behind\"><div>-<"));
  EXPECT_FALSE(Shows("/", "unknown"));
}

TEST_F(VerdictTest, LeaderThatReachesOnlyThisNodeHasNoMajority) {
  SetMembers({1, 2, 3, 4, 5});
  for (const uint64_t node : {3, 4, 5}) Connect(node);
  for (const uint64_t node : {3, 4}) reports_[2].add_disconnected(node);
  EXPECT_TRUE(Shows("/", "<div>leader</div>"));
  reports_[2].add_disconnected(5);
  EXPECT_TRUE(Shows("/", "<div>led until it lost its quorum</div>"));
}

TEST_F(VerdictTest, PeersWithoutLinksAreUpOverTheStockTransport) {
  reports_.clear();
  view_.role = RaftRole::kLeader;
  Lose(list_.mutable_streams(0))->mutable_behind()->set_age_ms(60000);
  Lose(Connect(3));
  SetContacts(StockContact::kReached, StockContact::kReached);
  EXPECT_EQ(Judge().summary(),
            "3 of 3 voters respond, but it is not known how far nodes n2, n3 are behind.");
  EXPECT_EQ(Judge().findings(1),
            "Node n2 uses the stock transport: its stream has not been connected for 3s.");
  EXPECT_TRUE(Judge().healthy());
  EXPECT_FALSE(AreVotersLinked(Judge()));
  EXPECT_TRUE(Shows("/health", "healthy\n"));
  EXPECT_TRUE(Shows("/", "Node n3</b><small>stock transport</small>"));
  EXPECT_TRUE(Shows("/metrics", "\nhawser_stream_up{peer=\"3\"} 0"));
}

TEST_F(VerdictTest, LostMembersWithoutHawserCostTheQuorum) {
  reports_.clear();
  list_.clear_streams();
  SetContacts(StockContact::kLost, StockContact::kLost);
  EXPECT_EQ(Judge().summary(), "1 of 3 voters is healthy, but a quorum needs 2.");
  EXPECT_FALSE(Judge().healthy());
  EXPECT_TRUE(Shows("/health", "node n3 is not connected to node n1\n"));
}

TEST_F(VerdictTest, FollowerLearnsFromItsLeaderAboutAFollowerWithoutHawser) {
  Lose(Connect(3), 60000);
  SetContacts(StockContact::kUnused, StockContact::kUnknown);
  EXPECT_EQ(Judge().members(2).state(), "unknown");
  reports_[2].add_disconnected(3);
  EXPECT_TRUE(Shows("/health", "node n3 is not connected to node n2\n"));
  reports_[2].clear_disconnected();
  reports_[2].add_connected(3);
  EXPECT_TRUE(Judge().healthy());
  list_.mutable_streams()->RemoveLast();
  SetContacts(StockContact::kUnused, StockContact::kLost);
  EXPECT_EQ(Judge().findings(1),
            "Node n3 does not respond here, but another node has recently reached it.");
}

TEST_F(VerdictTest, StockTransportDoesNotExcuseASilentLink) {
  Connect(3)->set_silent_ms(4000);
  SetContacts(StockContact::kLost, StockContact::kReached);
  EXPECT_EQ(Judge().members(1).state(), "up");
  EXPECT_EQ(Judge().members(2).state(), "down");
}

TEST_F(VerdictTest, ViewOfOneRaftDoesNotReplaceSeveralGroups) {
  SetMembers({1, 2});
  list_.mutable_node()->set_replicas(6);
  SetContacts(StockContact::kLost, StockContact::kLost);
  EXPECT_EQ(Judge().members_size(), 2);
}

TEST_F(VerdictTest, AlarmPrecedesTheVerdictAndIsListedOnce) {
  SetMembers({1, 2, 3});
  Connect(3);
  reports_[2].set_alarm("no <space>");
  EXPECT_TRUE(absl::StartsWith(Judge().summary(), "An alarm is active. 3 of 3 voters"));
  EXPECT_FALSE(Judge().healthy());
  view_.alarm = "no <space>";
  EXPECT_EQ(Judge().findings_size(), 2);
  EXPECT_TRUE(Shows("/", ">Alarm: no &lt;space&gt;.<"));
  EXPECT_EQ(Judge().problems_size(), 1);
  EXPECT_TRUE(Shows("/health", "alarm: no <space>\n"));
}

TEST_F(VerdictTest, DeadMemberIsNeverUpToDate) {
  SetMembers({1, 2});
  reports_.clear();
  list_.mutable_node()->set_leads(true);
  EXPECT_TRUE(Shows("/", "up to date"));
  Lose(list_.mutable_streams(0));
  EXPECT_FALSE(Shows("/", "up to date"));
}

TEST_F(VerdictTest, LeaderThatHasSteppedDownInItsTermDoesNotLead) {
  SetMembers({1, 2});
  reports_.clear();
  list_.mutable_node()->set_leads(true);
  view_.role = RaftRole::kFollower;
  EXPECT_FALSE(Shows("/", "<div>leader"));
  EXPECT_FALSE(Shows("/", "up to date"));
}

TEST_F(VerdictTest, CutThatOnlyOneVoterReportsFailsTheStrictCheck) {
  SetMembers({1, 2, 3});
  Connect(3);
  EXPECT_TRUE(AreVotersLinked(Judge()));
  reports_[2].add_disconnected(3);
  EXPECT_TRUE(absl::EndsWith(Judge().summary(), "one failure can break the quorum."));
  EXPECT_FALSE(AreVotersLinked(Judge()));
  EXPECT_FALSE(Shows("/", "banner good"));
}

TEST_F(VerdictTest, NamesAreEscaped) {
  SetMembers({1, 2, 3});
  for (ListedMember& member : *list_.mutable_node()->mutable_members()) member.set_name("<i>\"");
  list_.mutable_node()->add_transfers()->set_node(2);
  Lose(list_.mutable_streams(0));
  TransportStatus status;
  status.peers.emplace_back().node = 2;
  status.peers[0].state = PeerState::kUp;
  Judge();
  recorder_.Add(status, list_, 1000);
  EXPECT_TRUE(Shows("/", "<div class=name>peer &lt;i&gt;&quot;</div>"));
  EXPECT_TRUE(Shows("/peer/2", "Stream to node &lt;i&gt;&quot;"));
  for (const char* path : {"/", "/peer/2"}) EXPECT_FALSE(Shows(path, "<i>"));
  EXPECT_TRUE(Shows("/metrics", "name=\"<i>\\\"\""));
}

TEST(MembersTest, CommandsToCopyContainOnlyPlainNames) {
  Stream stream;
  stream.set_node(7);
  for (const char* name : {"", "two words", "a;b", "$x", "-x", "12", "id:3"}) {
    stream.set_name(name);
    EXPECT_EQ(ArgumentFor(stream), "7") << name;
  }
  stream.set_name("db-1.example:7001");
  EXPECT_EQ(ArgumentFor(stream), "db-1.example:7001");
  stream.set_not_member(true);
  EXPECT_EQ(ArgumentFor(stream), "7");
}

}  // namespace
}  // namespace hawser::admin
