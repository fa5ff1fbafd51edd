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
    AddSet(voters, 1);
  }
  void AddSet(const Ids& voters, uint64_t groups) {
    VoterSet* const set = list_.mutable_node()->add_voter_sets();
    set->mutable_voters()->Add(voters.begin(), voters.end());
    set->set_groups(groups);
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
  const Cluster& Judge() {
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

  StreamList list_;
  NodeReports reports_;
  HistoryRecorder recorder_;
};

TEST_F(VerdictTest, FollowerWithoutPeersUsesTheReportOfItsLeader) {
  SetMembers({1, 2, 3});
  list_.mutable_streams(0)->set_provisional(true);
  reports_[2].add_connected(3);
  EXPECT_EQ(Judge().summary(), "3 of 3 nodes work. Writes continue after 1 more failure.");
  EXPECT_TRUE(Judge().healthy());
  EXPECT_TRUE(Shows("/", "banner good"));
  EXPECT_TRUE(Shows("/metrics", "\nhawser_members 3"));
  reports_[2].clear_connected();
  reports_[2].add_disconnected(3);
  EXPECT_EQ(Judge().summary(), "2 of 3 nodes work. One more failure stops writes.");
  EXPECT_EQ(Judge().findings(1), "Node n3 is not connected to node n2.");
  EXPECT_TRUE(Shows("/health", "node n3 is not connected to node n2\n"));
}

TEST_F(VerdictTest, MemberAboutWhichNobodyReportsIsUnknown) {
  SetMembers({1, 2, 3});
  EXPECT_EQ(Judge().members(2).state(), "unknown");
  EXPECT_EQ(Judge().summary(),
            "The state of node n3 is not known. At least 2 of 3 nodes work, and writes need 2.");
  EXPECT_FALSE(Judge().healthy());
  EXPECT_TRUE(Shows("/", "<div class=banner id=health>"));
}

TEST_F(VerdictTest, LastReportOfALostNodeSaysNothingAboutOthers) {
  SetMembers({1, 2, 3});
  reports_[2].add_connected(3);
  Lose(list_.mutable_streams(0));
  EXPECT_EQ(Judge().summary(),
            "The state of node n3 is not known. At least 1 of 3 nodes work, and writes need 2.");
  SetMembers({1, 2, 3, 4, 5});
  for (const uint64_t node : {4, 5}) Lose(Connect(node));
  EXPECT_EQ(Judge().summary(), "At most 2 of 5 nodes work, and writes need 3.");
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
  EXPECT_EQ(Judge().summary(), "2 of 3 voting nodes work. One more failure stops writes.");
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
  EXPECT_EQ(Judge().summary(), "3 of 3 voting nodes work. Writes continue after 1 more failure.");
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
  EXPECT_EQ(Judge().summary(), "3 of 3 voting nodes work. One more failure can stop writes.");
  reports_[3].add_disconnected(4);
  EXPECT_EQ(Judge().summary(),
            "3 of 3 voting nodes respond, but writes need 2 that are connected.");
  EXPECT_FALSE(Judge().healthy());
  EXPECT_TRUE(Shows("/", "banner bad\" id=health"));
}

TEST_F(VerdictTest, RemovedNodeStopsCountingAtOnce) {
  SetMembers({1, 2, 3, 4});
  Connect(3);
  Lose(Connect(4));
  EXPECT_EQ(Judge().summary(), "3 of 4 nodes work. One more failure stops writes.");
  SetMembers({1, 2, 3});
  // The node has led, and has not noticed its removal.
  reports_[4].set_leads(true);
  reports_[4].add_followers()->set_node(3);
  reports_[4].mutable_followers(0)->mutable_behind()->set_age_ms(60000);
  EXPECT_EQ(Judge().summary(), "3 of 3 nodes work. Writes continue after 1 more failure.");
  EXPECT_TRUE(Judge().healthy());
  EXPECT_TRUE(Shows("/health", "healthy\n"));
  EXPECT_TRUE(Shows("/", "<small>not a member</small>"));
}

TEST_F(VerdictTest, WorstSetOfVotersDecides) {
  SetMembers({1, 2, 3, 4, 5});
  AddSet({1, 2, 3}, 100);
  AddSet({1, 2, 4}, 20);
  AddSet({1, 3, 4}, 7);
  Connect(3);
  Connect(4);
  Connect(5);
  EXPECT_EQ(Judge().summary(),
            "3 of 3 nodes work. Writes continue after 1 more failure. This applies to 127 of 128 "
            "groups.");
  Lose(list_.mutable_streams(2));
  EXPECT_EQ(Judge().summary(),
            "2 of 3 nodes work. One more failure stops writes. This applies to 27 of 128 groups.");
  Lose(list_.mutable_streams(1));
  EXPECT_EQ(Judge().summary(),
            "1 of 3 nodes work, and writes need 2. This applies to 7 of 128 groups.");
  EXPECT_EQ(Judge().voters(), 3u);
  EXPECT_EQ(Judge().working(), 1u);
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
  EXPECT_EQ(Judge().findings(0), "2 of 2 nodes work. One more failure stops writes.");
  EXPECT_EQ(Judge().voters(), 0u);
  EXPECT_TRUE(Shows("/metrics", "\nhawser_members 2"));
  EXPECT_TRUE(Shows("/", "<div class=banner id=health><b>There is no verdict"));
  EXPECT_FALSE(Shows("/", "nodes work"));
  Lose(list_.mutable_streams(0));
  EXPECT_TRUE(Shows("/", "<li>peer 2 has not been connected for 3s</li>"));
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
  EXPECT_TRUE(Shows("/", "<div>leader without a majority</div>"));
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
