// Tests what is named as the cause of a slow follower.

#include "admin/diagnosis/append_delay.h"

#include <gtest/gtest.h>

#include <string>

#include "base/clock.h"

namespace hawser::admin {
namespace {

// A node with the connected follower 2.
struct Leader {
  Leader() {
    PeerStatus& peer = status.peers.emplace_back();
    peer.node = 2;
    peer.state = PeerState::kUp;
  }

  TransportStatus status;
};

// Returns the cause after `seconds` if each append is handled after `handled_ms` and has its
// response after `response_ms`, while bytes are on their way for `busy_ms` of each second.
std::string CauseOf(int64_t handled_ms, int64_t response_ms, int64_t busy_ms, int seconds = 12) {
  Leader leader;
  PeerStatus& peer = leader.status.peers[0];
  AppendDelay delays;
  for (int second = 0; second < seconds; ++second) {
    delays.Update(leader.status, 1000 * second);
    peer.links[0].append_times.Add(handled_ms * kMs);
    peer.links[0].busy_us += 1000 * busy_ms;
    peer.response_times.Add(response_ms * kMs);
  }
  Delay delay;
  delays.Fill(peer, &delay);
  EXPECT_GE(delay.response_us(), 1000 * response_ms);
  return delay.cause();
}

TEST(AppendDelayTest, CauseIsWhereTheTimeIsSpent) {
  EXPECT_EQ(CauseOf(1, 4, 20), "");
  EXPECT_EQ(CauseOf(1, 62, 20), "disk");
  EXPECT_EQ(CauseOf(3000, 3100, 990), "network");
  EXPECT_EQ(CauseOf(200, 210, 50), "handler");
}

TEST(AppendDelayTest, PauseOfThisProcessIsNotBlamedOnThePeer) {
  Leader leader;
  AppendDelay delays;
  for (const int second : {0, 1, 2, 3, 4, 5, 6, 20, 21, 22, 23, 24, 25, 26, 27}) {
    if (second == 20) delays.OnPause(1000 * second, /*continues=*/false);
    delays.Update(leader.status, 1000 * second);
    Delay delay;
    delays.Fill(leader.status.peers[0], &delay);
    EXPECT_EQ(delay.cause(), "") << second;
    // The acknowledgement can be read after the first status.
    if (second == 20) leader.status.peers[0].links[0].append_times.Add(14000 * kMs);
  }
}

TEST(AppendDelayTest, FrequentPausesHideNoCause) {
  Leader leader;
  AppendDelay delays;
  for (int second = 0; second < 60; ++second) {
    if (second % 4 == 1) delays.OnPause(1000 * second, /*continues=*/false);
    leader.status.peers[0].response_times.Add(300 * kMs);
    delays.Update(leader.status, 1000 * second);
    Delay delay;
    delays.Fill(leader.status.peers[0], &delay);
    EXPECT_EQ(delay.cause(), second < 7 ? "" : "disk") << second;
  }
}

TEST(AppendDelayTest, TimesOfAPeerThatWasAbsentArePreliminary) {
  Leader leader;
  AppendDelay delays;
  for (int second = 0; second < 20; ++second) {
    leader.status.peers[0].state = second == 10 ? PeerState::kIdle : PeerState::kUp;
    delays.Update(leader.status, 1000 * second);
    Delay delay;
    delays.Fill(leader.status.peers[0], &delay);
    EXPECT_EQ(delay.preliminary(), second % 10 < 5) << second;
  }
}

TEST(AppendDelayTest, PausedProcessIsNotTakenForASlowNetwork) {
  for (const int64_t tcp_rtt_ms : {30, 190}) {
    Leader leader;
    LinkStatus& link = leader.status.peers[0].links[0];
    link.tcp_rtt_us = 1000 * tcp_rtt_ms;
    AppendDelay delays;
    for (int second = 0; second < 12; ++second) {
      delays.Update(leader.status, 1000 * second);
      link.append_times.Add(200 * kMs);
      link.rtt.Add(190 * kMs);
      link.busy_us += 900'000;
    }
    Delay delay;
    delays.Fill(leader.status.peers[0], &delay);
    EXPECT_EQ(delay.cause(), tcp_rtt_ms == 30 ? "handler" : "network");
  }
}

TEST(AppendDelayTest, SlowAppendsOfTheFirstSecondsHaveNoCause) {
  EXPECT_EQ(CauseOf(1, 62, 20, /*seconds=*/5), "");
  EXPECT_EQ(CauseOf(1, 62, 20, /*seconds=*/6), "disk");
}

TEST(AppendDelayTest, SnapshotOnBusyNetworkIsNotBlamedOnTheDisk) {
  for (const int64_t waiting_ms : {0, 9000}) {
    Leader leader;
    PeerStatus& peer = leader.status.peers[0];
    auto& snapshot = leader.status.transfers.emplace_back();
    snapshot.node = peer.node;
    snapshot.call = 1;
    snapshot.name = "snapshot";
    AppendDelay delays;
    delays.Update(leader.status, 0);
    peer.response_waiting_ms = waiting_ms;
    peer.links[0].busy_us = 8000000;
    delays.Update(leader.status, 9000);
    Delay delay;
    delays.Fill(peer, &delay);
    EXPECT_EQ(delay.cause(), "network") << waiting_ms;
  }
}

TEST(AppendDelayTest, BacklogOfAppendsIsBlamedOnlyOnBusyNetwork) {
  for (const int64_t busy_us : {100000, 8000000}) {
    Leader leader;
    PeerStatus& peer = leader.status.peers[0];
    AppendDelay delays;
    delays.Update(leader.status, 0);
    peer.queued[static_cast<int>(hawser::Lane::kAppend)].bytes = 8 << 20;
    peer.response_waiting_ms = 9000;
    peer.links[0].busy_us = busy_us;
    delays.Update(leader.status, 9000);
    Delay delay;
    delays.Fill(peer, &delay);
    EXPECT_EQ(delay.cause(), busy_us == 100000 ? "disk" : "network");
  }
}

TEST(AppendDelayTest, AppendWithoutResponseCountsWhileItWaits) {
  Leader leader;
  AppendDelay delays;
  delays.Update(leader.status, 0);
  leader.status.peers[0].response_waiting_ms = 9000;
  delays.Update(leader.status, 9000);
  Delay delay;
  delays.Fill(leader.status.peers[0], &delay);
  EXPECT_EQ(delay.response_us(), 9000000);
  EXPECT_EQ(delay.cause(), "disk");
  // A peer that sends nothing at all has another problem.
  leader.status.peers[0].silent_ms = 700;
  delay.clear_cause();
  delays.Fill(leader.status.peers[0], &delay);
  EXPECT_EQ(delay.cause(), "");
}

TEST(AppendDelayTest, FollowerThatRejectsAppendsIsNotBlamedOnItsDisk) {
  Leader leader;
  PeerStatus& peer = leader.status.peers[0];
  AppendDelay delays;
  const auto cause_at = [&](int64_t now_ms) {
    delays.Update(leader.status, now_ms);
    Delay delay;
    delays.Fill(peer, &delay);
    return delay.cause();
  };
  EXPECT_EQ(cause_at(0), "");
  peer.rejects_appends = true;
  peer.response_waiting_ms = 6000;
  EXPECT_EQ(cause_at(6000), "rejects_appends");
  peer.rejects_appends = false;
  peer.response_waiting_ms = 0;
  peer.response_times.Add(6500 * kMs);
  EXPECT_EQ(cause_at(7000), "rejects_appends");
  for (int i = 0; i < 3; ++i) peer.response_times.Add(200 * kMs);
  EXPECT_EQ(cause_at(8000), "disk");
}

TEST(AppendDelayTest, DelayCoversTheLastFiveToTenSeconds) {
  Leader leader;
  PeerStatus& peer = leader.status.peers[0];
  AppendDelay delays;
  // The handler is slow for a minute, and then fast.
  for (int second = 0; second < 80; ++second) {
    const int64_t time_ms = second < 60 ? 200 : 2;
    peer.links[0].append_times.Add(time_ms * kMs);
    peer.response_times.Add(time_ms * kMs);
    delays.Update(leader.status, 1000 * second);
    if (second < 5 || (second >= 60 && second < 70)) continue;
    Delay delay;
    delays.Fill(peer, &delay);
    EXPECT_EQ(delay.cause(), second < 60 ? "handler" : "") << second;
    EXPECT_NEAR(delay.handled_us(), 1000 * time_ms, 250 * time_ms) << second;
  }
}

// Lets one second pass, in which `lost` of 100 appends wait 220 ms for a retransmission.
void SendWithLoss(int lost, int64_t disk_ms, PeerStatus* peer) {
  peer->links[0].segments_sent += 100;
  peer->links[0].segments_retransmitted += lost;
  for (int i = 0; i < 100; ++i) {
    const int64_t network_ms = i < lost ? 220 : 1;
    peer->links[0].append_times.Add(network_ms * kMs);
    peer->response_times.Add((network_ms + disk_ms) * kMs);
  }
}

TEST(AppendDelayTest, PacketLossIsTheCauseWhileItLasts) {
  Leader leader;
  PeerStatus& peer = leader.status.peers[0];
  // A response is being retransmitted, which looks like a slow disk.
  peer.response_waiting_ms = 200;
  AppendDelay delays;
  for (int second = 0; second < 40; ++second) {
    SendWithLoss(second < 20 ? 10 : 0, /*disk_ms=*/1, &peer);
    if (second == 20) peer.response_waiting_ms = 0;
    delays.Update(leader.status, 1000 * second);
    if (second < 5 || (second >= 20 && second < 30)) continue;
    Delay delay;
    delays.Fill(peer, &delay);
    EXPECT_EQ(delay.cause(), second < 20 ? "packet_loss" : "") << second;
    EXPECT_DOUBLE_EQ(delay.retransmitted_share(), second < 20 ? 0.1 : 0) << second;
  }
}

TEST(AppendDelayTest, PacketLossIsNotTheCauseIfItIsRareOrElsewhereOrTheDiskIsWorse) {
  const auto cause_of = [](int lost, int64_t disk_ms, hawser::LinkKind link) {
    Leader leader;
    PeerStatus& peer = leader.status.peers[0];
    peer.link = link;
    AppendDelay delays;
    for (int second = 0; second < 10; ++second) {
      SendWithLoss(lost, disk_ms, &peer);
      delays.Update(leader.status, 1000 * second);
    }
    Delay delay;
    delays.Fill(peer, &delay);
    return delay.cause();
  };
  EXPECT_EQ(cause_of(10, 1, hawser::LinkKind::kGrpc), "packet_loss");
  EXPECT_EQ(cause_of(1, 1, hawser::LinkKind::kGrpc), "");
  EXPECT_EQ(cause_of(10, 1, hawser::LinkKind::kRdma), "");
  EXPECT_EQ(cause_of(10, 2000, hawser::LinkKind::kGrpc), "disk");
}

}  // namespace
}  // namespace hawser::admin
