// Tests what a node remembers of its last hour: events and samples.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "admin/diagnosis/events.h"
#include "admin/diagnosis/history_recorder.h"
#include "admin/server/stream_proto.h"

namespace hawser::admin {
namespace {

constexpr int64_t kNowMs = 1700000000000;

// A node with two peers that are up.
TransportStatus HealthyNode() {
  TransportStatus status;
  status.node = 1;
  for (const NodeId node : {2, 3}) {
    PeerStatus peer;
    peer.node = node;
    peer.state = PeerState::kUp;
    peer.link = hawser::LinkKind::kRdma;
    peer.connects = 1;
    status.peers.push_back(peer);
  }
  return status;
}

void Acknowledge(uint64_t entries, PeerStatus* peer) {
  peer->entries_acknowledged += entries;
  peer->ledger.acknowledged.messages += entries;
  peer->ledger.acknowledged.bytes += 100 * entries;
}

std::vector<std::string> Texts(const std::vector<Event>& events) {
  std::vector<std::string> texts;
  for (const Event& event : events) {
    texts.push_back(std::to_string(event.node()) + (event.problem() ? "! " : " ") + event.what());
  }
  return texts;
}

using Expected = std::vector<std::string>;

TEST(EventsTest, ReturnOfTheGrpcLinkIsAnEventUnlessRdmaHasFailedToo) {
  TransportStatus before = HealthyNode();
  before.peers[0].lacks_grpc = before.peers[1].lacks_grpc = true;
  TransportStatus after = HealthyNode();
  after.peers[0].links[0].up = after.peers[1].links[0].up = true;
  after.peers[1].silent_ms = 3000;
  EXPECT_EQ(Texts(FindEvents(before, after, kNowMs)), Expected{"2 fallback ready"});
}

TEST(EventsTest, LeaderOfALaterTermIsAnEvent) {
  HistoryRecorder recorder;
  StreamList list;
  list.mutable_node()->add_groups()->set_group(7);
  for (const uint64_t term : {4, 4, 0, 5, 5}) {
    list.mutable_node()->clear_leaders();
    if (term != 0) {
      GroupLeader* const leader = list.mutable_node()->add_leaders();
      leader->set_group(7);
      leader->set_term(term);
      leader->set_node(term - 2);
    }
    recorder.Add({}, list, kNowMs);
  }
  const History history = recorder.Get();
  ASSERT_EQ(history.events_size(), 1);
  EXPECT_EQ(history.events(0).what(), "new leader");
  EXPECT_EQ(history.events(0).why(), "node 3 leads group 7 in term 5");
}

TEST(EventsTest, LostConnectionIsAProblemButAStoppedPeerIsNot) {
  const TransportStatus before = HealthyNode();
  TransportStatus after = before;
  after.peers[0].state = PeerState::kIdle;
  after.peers[0].reason = CloseReason::kLinkError;
  after.peers[0].down_ms = 400;
  after.peers[0].ledger.lost[static_cast<int>(LossReason::kLinkLost)] = {7, 70};
  after.peers[1].state = PeerState::kIdle;
  after.peers[1].reason = CloseReason::kPeerStop;
  const std::vector<Event> events = FindEvents(before, after, kNowMs);
  EXPECT_EQ(Texts(events), (Expected{"2! disconnected", "2! messages lost", "3 disconnected"}));
  EXPECT_EQ(events[0].time_ms(), kNowMs - 400);
  EXPECT_EQ(events[1].count(), 7u);
}

TEST(EventsTest, DisconnectionHasItsOwnReasonAndNotThatOfTheNextAttempt) {
  const TransportStatus before = HealthyNode();
  TransportStatus after = before;
  after.peers[0].state = PeerState::kIdle;
  after.peers[0].reason = CloseReason::kHelloTimeout;
  after.peers[0].down_reason = CloseReason::kPeerSilent;
  after.peers[0].down_text = "nothing has arrived for 5000 ms";
  const std::vector<Event> events = FindEvents(before, after, kNowMs);
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0].why(), "peer_silent: nothing has arrived for 5000 ms");
}

TEST(EventsTest, ShortOutageBetweenTwoStatesIsFound) {
  const TransportStatus before = HealthyNode();
  TransportStatus after = before;
  after.peers[0].outages = 1;
  after.peers[0].down_reason = CloseReason::kLinkError;
  EXPECT_EQ(Texts(FindEvents(before, after, kNowMs)), (Expected{"2! disconnected", "2 connected"}));
}

TEST(EventsTest, ElectionsAreOneEventWithEvidenceAndPause) {
  const TransportStatus before = HealthyNode();
  TransportStatus after = before;
  after.elections.count[static_cast<int>(Evidence::kSilent)] = 3;
  after.elections.last = {0, 2, 3, 8, Evidence::kSilent, 612000, "", ""};
  const std::vector<Event> events = FindEvents(before, after, kNowMs);
  ASSERT_EQ(Texts(events), (Expected{"0! election"}));
  EXPECT_EQ(events[0].count(), 3u);
  EXPECT_EQ(events[0].why(),
            "node 3 is the new leader of group 0 in term 8; evidence about node 2: silent; writes "
            "have paused for 612 ms");
  EXPECT_TRUE(FindEvents(after, after, kNowMs).empty());
}

TEST(EventsTest, FallbackToGrpcAndReturnAreFound) {
  const TransportStatus before = HealthyNode();
  TransportStatus after = before;
  after.peers[0].link = hawser::LinkKind::kGrpc;
  after.peers[0].last_fallback = {1, hawser::LinkKind::kGrpc, 700, 210000, 3, "cut"};
  EXPECT_EQ(Texts(FindEvents(before, after, kNowMs)), (Expected{"2! fallback"}));
  TransportStatus returned = after;
  returned.peers[0].link = hawser::LinkKind::kRdma;
  EXPECT_EQ(Texts(FindEvents(after, returned, kNowMs)), (Expected{"2 moved"}));
  const std::vector<Event> both = FindEvents(before, returned, kNowMs);
  ASSERT_EQ(Texts(both), (Expected{"2! fallback", "2 moved"}));
  EXPECT_EQ(both[0].why(), "to grpc: cut; paused 210.0 ms, lost 3 messages");
  EXPECT_EQ(both[0].time_ms(), kNowMs - 700);
}

TEST(EventsTest, OrdinaryStartHasNoProblems) {
  TransportStatus connecting = HealthyNode();
  for (PeerStatus& peer : connecting.peers) {
    peer.state = PeerState::kConnecting;
    peer.connects = 0;
    peer.ledger.lost[static_cast<int>(LossReason::kExpired)] = {3, 0};
  }
  for (const Event& event : FindEvents({}, connecting, kNowMs)) EXPECT_FALSE(event.problem());
  TransportStatus up = HealthyNode();
  for (PeerStatus& peer : up.peers) peer.ledger.lost = connecting.peers[0].ledger.lost;
  EXPECT_EQ(Texts(FindEvents(connecting, up, kNowMs)), (Expected{"2 connected", "3 connected"}));
}

TEST(EventsTest, CountersOfPeerThatWasAddedAgainStartAtZero) {
  TransportStatus before = HealthyNode();
  before.peers[0].ledger.lost[0] = {100, 0};
  before.peers[0].refused[0] = 100;
  TransportStatus after = HealthyNode();
  after.peers[0].refused[0] = 2;
  for (const Event& event : FindEvents(before, after, kNowMs)) EXPECT_LE(event.count(), 2u);
}

TEST(EventsTest, StallIsAProblemOnce) {
  TransportStatus stalled = HealthyNode();
  stalled.peers[1].stalled = true;
  EXPECT_EQ(Texts(FindEvents(HealthyNode(), stalled, kNowMs)), (Expected{"3! stalled"}));
  EXPECT_EQ(Texts(FindEvents(stalled, stalled, kNowMs)), Expected{});
}

TEST(EventsTest, DrainAndRemovalAreNoProblems) {
  TransportStatus after = HealthyNode();
  after.peers[0].drain = DrainState::kDraining;
  after.peers.pop_back();
  EXPECT_EQ(Texts(FindEvents(HealthyNode(), after, kNowMs)), (Expected{"2 draining", "3 removed"}));
}

StreamList ListOf(const TransportStatus& status) {
  StreamList list;
  FillNode(status, list.mutable_node());
  for (const PeerStatus& peer : status.peers) FillStream(peer, list.add_streams());
  return list;
}

TEST(HistoryRecorderTest, SamplesHaveRatesAndLatenciesOfTheirInterval) {
  HistoryRecorder recorder;
  TransportStatus status = HealthyNode();
  for (int i = 0; i < 100; ++i) status.peers[0].links[1].append_times.Add(50000000);
  recorder.Add(status, ListOf(status), kNowMs);
  Acknowledge(5000, &status.peers[0]);
  for (int i = 0; i < 10; ++i) status.peers[0].links[1].append_times.Add(100000);
  status.busiest_groups.push_back({8, 640, 6400});
  recorder.Add(status, ListOf(status), kNowMs + HistoryRecorder::kSampleMs);
  const History history = recorder.Get();
  ASSERT_EQ(history.samples_size(), 1);
  const StreamSample& sample = history.samples(0).streams(0);
  EXPECT_EQ(sample.node(), 2u);
  EXPECT_EQ(sample.link(), LINK_RDMA);
  EXPECT_DOUBLE_EQ(sample.messages_per_s(), 500);
  EXPECT_LE(sample.append_p99_us(), 125);
  EXPECT_DOUBLE_EQ(history.samples(0).groups(0).messages_per_s(), 64);
}

TEST(HistoryRecorderTest, MemoryIsBounded) {
  HistoryRecorder recorder;
  TransportStatus status = HealthyNode();
  for (int i = 0; i < 5000; ++i) {
    const int64_t now_ms = kNowMs + i * HistoryRecorder::kSampleMs;
    // The reason changes each time, so the events cannot be joined.
    status.refused[static_cast<int>(CloseReason::kBadHello) + i % 5] += 1;
    recorder.Add(status, ListOf(status), now_ms);
  }
  const History history = recorder.Get();
  EXPECT_EQ(history.samples_size(), static_cast<int>(HistoryRecorder::kSamplesMax));
  EXPECT_EQ(history.events_size(), static_cast<int>(HistoryRecorder::kEventsMax));
}

TEST(HistoryRecorderTest, EqualEventsWithinAMinuteAreOne) {
  HistoryRecorder recorder;
  TransportStatus status = HealthyNode();
  recorder.Add(status, ListOf(status), kNowMs);
  for (int i = 1; i <= 30; ++i) {
    status.peers[0].refused[0] += 2;
    recorder.Add(status, ListOf(status), kNowMs + i * 1000);
  }
  const History history = recorder.Get();
  const Event& last = *history.events().rbegin();
  EXPECT_EQ(last.what(), "sends refused");
  EXPECT_EQ(last.count(), 60u);
}

TEST(HistoryRecorderTest, SecondOutageFollowsTheReconnection) {
  HistoryRecorder recorder;
  TransportStatus status = HealthyNode();
  recorder.Add(status, ListOf(status), kNowMs);
  for (int i = 1; i <= 4; ++i) {
    status.peers[0].state = i % 2 == 1 ? PeerState::kIdle : PeerState::kUp;
    status.peers[0].down_reason = CloseReason::kPeerSilent;
    status.peers[0].refused[0] += i % 2;
    recorder.Add(status, ListOf(status), kNowMs + i * 5000);
  }
  const History history = recorder.Get();
  const std::vector<Event> events(history.events().begin() + 2, history.events().end());
  EXPECT_EQ(Texts(events), (Expected{"2! disconnected", "2! sends refused", "2 connected",
                                     "2! disconnected", "2! sends refused", "2 connected"}));
}

}  // namespace
}  // namespace hawser::admin
