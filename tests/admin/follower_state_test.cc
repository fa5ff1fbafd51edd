// Tests how far followers are behind.

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "admin/diagnosis/replication_lag.h"

namespace hawser::admin {
namespace {

constexpr GroupId kGroup = 5;

// A node that leads a group with the followers 2 and 3.
class Leader {
 public:
  Leader() {
    status.busiest_groups.push_back({kGroup, 64, 6400});
    for (const NodeId node : {2, 3}) {
      PeerStatus peer;
      peer.node = node;
      peer.state = PeerState::kUp;
      peer.logs.push_back({kGroup, /*sent_term=*/7, 1000, /*received_term=*/7, 0, 1000});
      peer.logs[0].confirmed_term = 7;
      status.peers.push_back(peer);
    }
  }
  LogStatus& log(int peer) { return status.peers[peer].logs[0]; }

  TransportStatus status;
};

Behind BehindOf(const ReplicationLag& lag, const PeerStatus& peer) {
  Behind behind;
  lag.Fill(peer, &behind);
  return behind;
}

TEST(ReplicationLagTest, EntriesThatWereNeverSentToTheFollowerCount) {
  Leader leader;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 0u);
  // Raft stops sending to the slow follower 2, and goes on with follower 3.
  for (int second = 1; second <= 70; ++second) {
    leader.log(0).sent_index = 1041;
    leader.log(0).confirmed_index = 1000 + second / 10;
    leader.log(1).sent_index = leader.log(1).confirmed_index = 1000 + 20 * second;
    lag.Update(leader.status, 1000 * second);
  }
  const Behind behind = BehindOf(lag, leader.status.peers[0]);
  EXPECT_EQ(behind.entries(), 2400u - 1007u);
  EXPECT_EQ(behind.age_ms(), 69000);
  EXPECT_EQ(behind.group(), kGroup);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[1]).entries(), 0u);
}

TEST(ReplicationLagTest, PeerThatIsNoMemberOfAGroupIsNotBehindInIt) {
  Leader leader;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.log(0).not_member = true;
  leader.log(1).sent_index = leader.log(1).confirmed_index = 2000;
  // The snapshot belongs to another group.
  leader.status.transfers.push_back({2, /*call=*/1, "snapshot"});
  for (const PeerState state : {PeerState::kUp, PeerState::kIdle}) {
    leader.status.peers[0].state = state;
    lag.Update(leader.status, 1000);
    EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 0u);
  }
}

TEST(ReplicationLagTest, LeaderIsTheSenderOfTheAppendWithTheHighestTerm) {
  Leader leader;
  ReplicationLag lag;
  using NodeAndTerm = std::pair<uint64_t, uint64_t>;
  const auto known = [&] {
    lag.Update(leader.status, 0);
    Node node;
    node.set_node(1);
    node.add_groups()->set_group(kGroup);
    lag.FillLeaders(&node);
    return node.leaders().empty() ? NodeAndTerm()
                                  : NodeAndTerm(node.leaders(0).node(), node.leaders(0).term());
  };
  leader.status.node = 1;
  leader.log(0).received_term = 8;  // A candidate.
  EXPECT_EQ(known(), NodeAndTerm(1, 7));
  leader.log(1).led_term = 8;
  EXPECT_EQ(known(), NodeAndTerm(3, 8));
  leader.log(1) = {kGroup};  // The peer has a new process.
  EXPECT_EQ(known(), NodeAndTerm(3, 8));
  leader.log(0).received_term = 9;
  EXPECT_EQ(known(), NodeAndTerm());
  leader.status.busiest_groups[0].restarts = 1;  // The group has a new replica.
  leader.log(0) = {kGroup, /*sent_term=*/2};
  EXPECT_EQ(known(), NodeAndTerm(1, 2));
}

TEST(ReplicationLagTest, BytesFollowTheSizesOfTheEntries) {
  Leader leader;
  ReplicationLag lag;
  CodecTally& sent = leader.status.peers[1].codec_sent[static_cast<int>(MessageType::kApp)];
  // Follower 2 has stopped. Follower 3 gets 1000 entries of 100 bytes, then 100 of 100,000 bytes.
  const auto send = [&](uint64_t entries, uint64_t bytes) {
    leader.log(1).sent_index = leader.log(1).confirmed_index += entries;
    leader.status.peers[1].entries_acknowledged += entries;
    sent.bytes += entries * bytes;
  };
  for (int second = 0; second <= 20; ++second) {
    lag.Update(leader.status, 1000 * second);
    if (second < 10) {
      send(100, 100);
    } else {
      send(10, 100000);
    }
  }
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 1100u);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).bytes(), 1000u * 100 + 100u * 100000);
  // The follower catches up with the small ones.
  leader.log(0).confirmed_index = 2000;
  lag.Update(leader.status, 21000);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).bytes(), 110u * 100000);
}

TEST(ReplicationLagTest, FollowerThatGetsASnapshotLacksAtLeastWhatItHasLacked) {
  Leader leader;
  const PeerStatus& peer = leader.status.peers[0];
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  // The process starts again, with or without its data.
  leader.log(0).confirmed_index = leader.log(0).confirmed_term = 0;
  leader.log(1).sent_index = leader.log(1).confirmed_index = 1355;
  leader.status.transfers.push_back({2, /*call=*/9, "snapshot", 0, 0, 0, 0});
  lag.Update(leader.status, 12000);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 355u);
  EXPECT_EQ(BehindOf(lag, peer).age_ms(), 0);
  EXPECT_TRUE(BehindOf(lag, peer).is_lower_limit());
  EXPECT_TRUE(BehindOf(lag, peer).gets_snapshot());
  leader.status.transfers.clear();
  leader.log(0).confirmed_index = 1355;
  leader.log(0).confirmed_term = 7;
  lag.Update(leader.status, 13000);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 0u);
  EXPECT_FALSE(BehindOf(lag, peer).is_lower_limit());
}

TEST(ReplicationLagTest, CallsWithContentAreSnapshotsOnlyAtTheEndpointsOfTheAdapters) {
  const auto is_snapshot = [](const char* name) {
    TransportStatus status;
    status.transfers.push_back({2, /*call=*/9, name, 0, 0, 0, 0});
    return GetsSnapshot(status, 2);
  };
  EXPECT_TRUE(is_snapshot("install"));
  EXPECT_TRUE(is_snapshot("group.install"));
  EXPECT_FALSE(is_snapshot("uninstall"));
}

TEST(ReplicationLagTest, LargeCallsInTheBulkLaneAreASnapshot) {
  Leader leader;
  leader.status.peers[0].in_flight[static_cast<int>(hawser::Lane::kBulk)].bytes = 1 << 20;
  EXPECT_TRUE(GetsSnapshot(leader.status, 2));
  EXPECT_FALSE(GetsSnapshot(leader.status, 3));
  leader.status.transfers.push_back({2, /*call=*/9, "backup", 0, 0, 0, 0});
  EXPECT_FALSE(GetsSnapshot(leader.status, 2));
}

TEST(ReplicationLagTest, PeerWithoutMessagesOfRaftDoesNotFallBehindForEver) {
  Leader leader;
  leader.log(0) = leader.log(1) = {kGroup, /*sent_term=*/7, 1000, /*received_term=*/0, 0, 0};
  leader.status.peers[0].state = PeerState::kIdle;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.status.peers[0].state = PeerState::kUp;
  leader.log(0).sent_index = leader.log(1).sent_index = 5000;
  lag.Update(leader.status, 1000);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 0u);
  EXPECT_TRUE(BehindOf(lag, leader.status.peers[0]).unknown());
}

TEST(ReplicationLagTest, FollowerThatConfirmsNothingWhileOthersDoIsBehind) {
  Leader leader;
  leader.log(0).confirmed_index = leader.log(0).received_term = 0;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.log(1).sent_index = leader.log(1).confirmed_index = 1300;
  lag.Update(leader.status, 11000);
  const Behind behind = BehindOf(lag, leader.status.peers[0]);
  EXPECT_FALSE(behind.unknown());
  EXPECT_EQ(behind.entries(), 301u);
  EXPECT_EQ(behind.age_ms(), 11000);
}

TEST(ReplicationLagTest, DistanceOfFollowerThatGetsNoAppendsIsUnknown) {
  Leader leader;
  leader.status.peers[0].logs.clear();
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  EXPECT_TRUE(BehindOf(lag, leader.status.peers[0]).unknown());
  EXPECT_FALSE(BehindOf(lag, leader.status.peers[1]).unknown());
}

TEST(ReplicationLagTest, FollowerThatGetsNoAppendsIsBehindOnlyWhileItIsDisconnected) {
  Leader leader;
  PeerStatus& peer = leader.status.peers[0];
  peer.logs.clear();
  peer.state = PeerState::kIdle;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.log(1).sent_index = leader.log(1).confirmed_index = 1300;
  lag.Update(leader.status, 1000);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 300u);
  peer.state = PeerState::kUp;
  peer.since_ms = 5000;
  lag.Update(leader.status, 7000);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 0u);
  EXPECT_TRUE(BehindOf(lag, peer).unknown());
}

TEST(ReplicationLagTest, IdleLeaderLeadsOnNewConnectionsUntilItSeesALaterTerm) {
  Leader leader;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.log(0) = leader.log(1) = {kGroup, /*sent_term=*/0, 0, /*received_term=*/7, 0, 0};
  lag.Update(leader.status, 1000);
  EXPECT_TRUE(lag.leads());
  EXPECT_FALSE(BehindOf(lag, leader.status.peers[0]).unknown());
  leader.log(1).received_term = 8;
  lag.Update(leader.status, 2000);
  EXPECT_FALSE(lag.leads());
  EXPECT_TRUE(BehindOf(lag, leader.status.peers[0]).unknown());
}

TEST(ReplicationLagTest, NoteSaysWhatIsNotCovered) {
  Leader leader;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  EXPECT_EQ(lag.Note(), "");
  leader.status.peers[1].other_logs.incomplete = true;
  lag.Update(leader.status, 1000);
  EXPECT_NE(lag.Note().find("raise codec_groups_max"), std::string::npos);
  lag.Update(TransportStatus(), 2000);
  EXPECT_EQ(lag.Note().find("It is not known how far followers are behind"), 0u);
}

TEST(ReplicationLagTest, DisconnectedFollowerKeepsItsPlaceWhenTheNewConnectionKnowsNothing) {
  Leader leader;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.status.peers[0].state = PeerState::kIdle;
  leader.log(1).sent_index = leader.log(1).confirmed_index = 2742;
  lag.Update(leader.status, 30000);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 1742u);
  leader.status.peers[0].state = PeerState::kUp;
  leader.status.peers[0].logs.clear();
  lag.Update(leader.status, 31000);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 1742u);
}

TEST(ReplicationLagTest, NewLeaderKnowsWhatTheLostOneLacks) {
  Leader leader;
  ReplicationLag lag;
  // Node 2 leads, and is lost.
  leader.log(0) = {kGroup, /*sent_term=*/0, 0, /*received_term=*/7, 1000, 0};
  leader.log(1) = {kGroup, 0, 0, 0, 0, 0};
  lag.Update(leader.status, 0);
  EXPECT_FALSE(lag.leads());
  leader.status.peers[0].state = PeerState::kIdle;
  lag.Update(leader.status, 1000);
  leader.log(1) = {kGroup, /*sent_term=*/8, 1300, /*received_term=*/8, 0, 1300};
  leader.log(1).confirmed_term = 8;
  lag.Update(leader.status, 5000);
  EXPECT_TRUE(lag.leads());
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 300u);
}

TEST(ReplicationLagTest, FormerLeaderReportsNothing) {
  Leader leader;
  ReplicationLag lag;
  leader.log(0).confirmed_index = 10;
  lag.Update(leader.status, 0);
  EXPECT_TRUE(lag.leads());
  leader.log(1).received_term = 8;
  lag.Update(leader.status, 1000);
  EXPECT_FALSE(lag.leads());
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 0u);
}

TEST(ReplicationLagTest, PositionsAndTheEndOfTheLogCountOnlyInTheirTerm) {
  Leader leader;
  ReplicationLag lag;
  leader.log(0).sent_index = 1500;
  lag.Update(leader.status, 0);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[1]).entries(), 500u);
  // The node leads again, after another leader has replaced the end of its log.
  leader.log(1) = {kGroup, /*sent_term=*/9, 1200, /*received_term=*/9, 0, 1200};
  leader.log(1).confirmed_term = 9;
  lag.Update(leader.status, 1000);
  // The other leader can have sent it all entries.
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 0u);
  EXPECT_TRUE(BehindOf(lag, leader.status.peers[0]).unknown());
  EXPECT_EQ(BehindOf(lag, leader.status.peers[1]).entries(), 0u);
}

TEST(ReplicationLagTest, FollowerThatHasNeverRespondedLacksTheEntriesSinceItWasLost) {
  Leader leader;
  ReplicationLag lag;
  PeerStatus& lost = leader.status.peers[0];
  lost.logs.clear();
  lost.state = PeerState::kIdle;
  lag.Update(leader.status, 0);
  leader.log(1).sent_index = leader.log(1).confirmed_index = 1300;
  lag.Update(leader.status, 1000);
  EXPECT_EQ(BehindOf(lag, lost).entries(), 300u);
  // A connection alone brings it no entries.
  lost.state = PeerState::kUp;
  lag.Update(leader.status, 2000);
  EXPECT_EQ(BehindOf(lag, lost).entries(), 300u);
}

TEST(ReplicationLagTest, GuessAboutANewVoterEndsWhenItConnects) {
  Leader leader;
  PeerStatus& added = leader.status.peers[0];
  added.logs.clear();
  added.state = PeerState::kIdle;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  added.state = PeerState::kUp;
  added.logs.push_back({kGroup, 0, 0, /*received_term=*/7, 0, 0});
  lag.Update(leader.status, 1000);
  EXPECT_TRUE(BehindOf(lag, added).unknown());
  // It rejects the leader's probe, because its log is empty.
  leader.log(0) = {kGroup, /*sent_term=*/7, 1000, /*received_term=*/7, 0, 0};
  added.rejects_appends = true;
  lag.Update(leader.status, 2000);
  EXPECT_TRUE(BehindOf(lag, added).unknown());
  lag.Update(leader.status, 10000);
  EXPECT_FALSE(BehindOf(lag, added).unknown());
  EXPECT_EQ(BehindOf(lag, added).entries(), 1u);
  EXPECT_TRUE(BehindOf(lag, added).is_lower_limit());
  leader.log(0).confirmed_index = 1000;
  leader.log(0).confirmed_term = 7;
  lag.Update(leader.status, 11000);
  EXPECT_FALSE(BehindOf(lag, added).unknown());
  EXPECT_EQ(BehindOf(lag, added).entries(), 0u);
}

TEST(ReplicationLagTest, EntriesStayExactDuringALongOutage) {
  Leader leader;
  ReplicationLag lag;
  for (int second = 0; second < 400; ++second) {
    leader.log(1).sent_index = leader.log(1).confirmed_index = 1000 + 10 * second;
    lag.Update(leader.status, 1000 * second);
    ASSERT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 10u * second);
  }
  EXPECT_NEAR(BehindOf(lag, leader.status.peers[0]).age_ms(), 398000, 40000);
}

TEST(ReplicationLagTest, GroupsAreAddedUpAndTheWorstOneIsNamed) {
  for (GroupId worst = 1; worst <= 8; ++worst) {
    TransportStatus status;
    PeerStatus& peer = status.peers.emplace_back();
    peer.node = 2;
    peer.state = PeerState::kUp;
    for (GroupId group = 1; group <= 8; ++group) {
      status.busiest_groups.push_back({group, 64, 6400});
      peer.logs.push_back({group, 7, 1000, 7, 0, group == worst ? 900u : 990u});
      peer.logs.back().confirmed_term = 7;
    }
    ReplicationLag lag;
    lag.Update(status, 0);
    EXPECT_EQ(BehindOf(lag, peer).entries(), 100u + 7 * 10);
    EXPECT_EQ(BehindOf(lag, peer).group(), worst);
  }
}

TEST(ReplicationLagTest, WaitingAppendsCountOnlyIfRaftDoesNotRespond) {
  Leader leader;
  PeerStatus& peer = leader.status.peers[0];
  peer.entries_waiting = 12;
  peer.append_waiting_ms = 700;
  peer.queued[static_cast<int>(hawser::Lane::kAppend)].bytes = 1000;
  peer.in_flight[static_cast<int>(hawser::Lane::kAppend)].bytes = 200;
  leader.log(0).confirmed_index = 950;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 50u);
  leader.log(0).confirmed_index = leader.log(0).received_term = 0;
  leader.log(1).confirmed_index = leader.log(1).received_term = 0;
  lag.Update(leader.status, 1000);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 12u);
  EXPECT_EQ(BehindOf(lag, peer).age_ms(), 700);
  EXPECT_EQ(BehindOf(lag, peer).bytes(), 1200u);
}

TEST(ReplicationLagTest, GroupsThatAreNotBusyAreAdded) {
  Leader leader;
  leader.log(0).confirmed_index = 900;
  PeerStatus& peer = leader.status.peers[0];
  peer.other_logs = {/*groups=*/5000, /*entries=*/30, /*age_ms=*/12000, {4711, 20, 12000}};
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  EXPECT_EQ(BehindOf(lag, peer).entries(), 130u);
  EXPECT_EQ(BehindOf(lag, peer).age_ms(), 12000);
  // The entries of the busy group are on their way, until they are late.
  EXPECT_EQ(BehindOf(lag, peer).group(), 4711u);
  lag.Update(leader.status, 3000);
  EXPECT_EQ(BehindOf(lag, peer).group(), kGroup);
}

TEST(ReplicationLagTest, NodeWithoutBusyGroupsLeadsAndKnowsDistances) {
  TransportStatus status;
  status.other_groups_led = 5000;
  PeerStatus& peer = status.peers.emplace_back();
  peer.other_logs.groups = 5000;
  peer.codec_sent[static_cast<int>(MessageType::kApp)].bytes = 100000;
  ReplicationLag lag;
  lag.Update(status, 0);
  EXPECT_TRUE(lag.leads());
  EXPECT_FALSE(BehindOf(lag, peer).unknown());
  EXPECT_EQ(lag.Note(), "");
}

TEST(ReplicationLagTest, ReplicaThatHasLeftIsNotBehind) {
  Leader leader;
  leader.log(0).confirmed_index = 900;
  ReplicationLag lag;
  lag.Update(leader.status, 0);
  leader.log(0).left = true;
  lag.Update(leader.status, 20000);
  EXPECT_EQ(BehindOf(lag, leader.status.peers[0]).entries(), 0u);
}

}  // namespace
}  // namespace hawser::admin
