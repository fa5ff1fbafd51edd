// Tests the pages of the HTTP server without a server.

#include "admin/pages/status_page.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "admin/diagnosis/cluster.h"
#include "transport/link_reason.h"

namespace hawser::admin {
namespace {

constexpr int64_t kNowMs = 1700000000000;

class StatusPageTest : public ::testing::Test {
 protected:
  StatusPageTest() {
    list_.mutable_node()->set_node(1);
    list_.mutable_node()->set_cluster_id("orders");
    Stream* const stream = list_.add_streams();
    stream->set_node(2);
    stream->set_state("up");
  }
  // Judges the cluster first, unless the test has filled it in.
  HttpResponse Get(const std::string& path) {
    StreamList list = list_;
    const absl::Time now = absl::FromUnixMillis(kNowMs);
    if (!list.has_cluster()) *list.mutable_cluster() = ClusterOf(list, {{1, ReportOf(list)}}, now);
    return PageAt(path, list, recorder_, now);
  }
  // Records a sample every 10 s, from `from_s` until `to_s` seconds ago. `down` says whether the
  // peer was disconnected a number of seconds ago.
  void Record(int from_s, int to_s, const std::function<bool(int)>& down) {
    TransportStatus status;
    status.node = 1;
    PeerStatus& peer = status.peers.emplace_back();
    peer.node = 2;
    peer.link = hawser::LinkKind::kGrpc;
    for (int ago_s = from_s; ago_s >= to_s; ago_s -= 10) {
      peer.state = down(ago_s) ? PeerState::kIdle : PeerState::kUp;
      recorder_.Add(status, list_, kNowMs - 1000 * ago_s);
    }
  }

  StreamList list_;
  HistoryRecorder recorder_;
};

TEST_F(StatusPageTest, TextsOfPeersAreEscaped) {
  list_.mutable_streams(0)->set_state("idle");
  list_.mutable_streams(0)->set_state_reason("link_error");
  list_.mutable_streams(0)->set_state_text("<script>alert('x')</script>");
  list_.mutable_streams(0)->mutable_last_fallback()->set_cause("<script>alert(1)</script>");
  list_.mutable_streams(0)->set_link_reason(LinkReasonText(LinkReason::kRdmaFailed));
  for (const char* path : {"/", "/peer/2"}) {
    const HttpResponse page = Get(path);
    EXPECT_EQ(page.status, 200);
    EXPECT_FALSE(absl::StrContains(page.body, "<script>alert")) << path;
    EXPECT_TRUE(absl::StrContains(page.body, "&lt;script&gt;alert")) << path;
  }
}

TEST_F(StatusPageTest, PagesShowSinceWhenAPeerIsSilentOrDown) {
  const auto expect = [this](const std::string& state, const std::string& age) {
    const std::string small = absl::StrCat("<small>for ", age, "</small>");
    EXPECT_TRUE(absl::StrContains(Get("/").body, absl::StrCat(">", state, "</span>", small)));
    EXPECT_TRUE(absl::StrContains(Get("/peer/2").body, absl::StrCat(">", state, "</span>", small)));
  };
  Stream* const stream = list_.mutable_streams(0);
  stream->set_state_age_ms(90000);
  expect("up", "90s");
  stream->set_silent_ms(3000);
  expect("silent", "3s");
  // Each attempt to connect restarts the age of the state.
  stream->set_state("idle");
  stream->set_state_age_ms(100);
  stream->set_down_ms(65000);
  expect("down", "65s");
}

TEST_F(StatusPageTest, FallbackIsAWarningUnlessSomethingElseFails) {
  list_.mutable_streams(0)->set_fallen_back(true);
  EXPECT_TRUE(absl::StrContains(Get("/").body, "banner warn\" id=health"));
  EXPECT_EQ(Get("/health").status, 503);
  list_.mutable_streams(0)->set_stalled(true);
  EXPECT_TRUE(absl::StrContains(Get("/").body, "banner bad\" id=health"));
}

TEST_F(StatusPageTest, FallbackBetweenTwoSamplesIsInTheChartOfTheLink) {
  TransportStatus status;
  PeerStatus& peer = status.peers.emplace_back();
  peer.node = 2;
  peer.state = PeerState::kUp;
  peer.link = hawser::LinkKind::kRdma;
  recorder_.Add(status, list_, kNowMs - 10000);
  peer.last_fallback = {1, hawser::LinkKind::kGrpc, 3000, 1, 0, "cut"};
  peer.link_since_ms = 2000;
  recorder_.Add(status, list_, kNowMs);
  for (const char* period :
       {"rdma x=0.0 y=0 width=70.0", "grpc x=70.0 y=1 width=10.0", "rdma x=80.0 y=0 width=20.0"}) {
    EXPECT_TRUE(absl::StrContains(Get("/peer/2").body, period)) << period;
  }
}

TEST_F(StatusPageTest, JsonKeepsTextsOfPeersInStrings) {
  list_.mutable_streams(0)->set_state_text("\"}<b>");
  const std::string json = Get("/streams.json").body;
  EXPECT_TRUE(absl::StrContains(json, R"("state_text": "\"}\u003cb\u003e")")) << json;
  EXPECT_TRUE(absl::StrContains(json, R"("fallen_back": false)")) << json;
}

TEST_F(StatusPageTest, AlarmIsAMetric) {
  list_.mutable_node()->set_alarm("NOSPACE");
  EXPECT_TRUE(absl::StrContains(Get("/metrics").body, "\nhawser_alarm 1"));
}

TEST_F(StatusPageTest, FollowerThatRejectsAppendsIsAProblem) {
  list_.mutable_streams(0)->mutable_delay()->set_cause("rejects_appends");
  EXPECT_TRUE(absl::StrContains(Get("/health").body, "it rejects appends"));
}

TEST_F(StatusPageTest, HealthIsForProbes) {
  EXPECT_EQ(Get("/health").status, 200);
  list_.mutable_streams(0)->set_state("connecting");
  list_.mutable_streams(0)->set_down_ms(65000);
  EXPECT_EQ(Get("/health").status, 503);
  EXPECT_EQ(Get("/health").body, "peer 2 has not been connected for 65s\n");
  list_.mutable_streams(0)->set_drain("drained");
  EXPECT_EQ(Get("/health").status, 200);
}

TEST_F(StatusPageTest, UnknownDistanceHasNoMetricsAndIsNotShownAsHealthy) {
  const auto judge = [this] {
    *list_.mutable_cluster() = ClusterOf(list_, {{list_.node().node(), ReportOf(list_)}}, {});
    return Get("/").body;
  };
  list_.mutable_node()->set_leads(true);
  VoterSet* const set = list_.mutable_node()->add_voter_sets();
  for (const uint64_t node : {1, 2}) {
    set->add_voters(node);
    ListedMember* const member = list_.mutable_node()->add_members();
    member->set_node(node);
    member->set_votes(true);
  }
  EXPECT_TRUE(absl::StrContains(judge(), "This node is healthy."));
  EXPECT_TRUE(absl::StrContains(Get("/metrics").body, "\nhawser_behind_entries{peer=\"2\"} 0"));
  list_.mutable_streams(0)->mutable_behind()->set_unknown(true);
  const std::string page = judge();
  EXPECT_TRUE(absl::StrContains(page, "it is not known how far node 2 is behind"));
  EXPECT_FALSE(absl::StrContains(page, "healthy"));
  EXPECT_FALSE(absl::StrContains(page, "banner good"));
  EXPECT_FALSE(absl::StrContains(Get("/metrics").body, "\nhawser_behind_"));
  // Appends that have not arrived are evidence.
  list_.mutable_streams(0)->mutable_behind()->set_entries(12);
  EXPECT_TRUE(absl::StrContains(Get("/metrics").body, "\nhawser_behind_entries{peer=\"2\"} 12"));
}

TEST_F(StatusPageTest, ForgottenDrainIsAProblem) {
  Stream* const stream = list_.mutable_streams(0);
  stream->set_state("idle");
  stream->set_drain("drained");
  stream->set_down_ms(599000);
  EXPECT_EQ(Get("/health").status, 200);
  stream->set_down_ms(601000);
  EXPECT_EQ(Get("/health").body, "peer 2 is drained here; \"hawserctl resume 2\" ends this\n");
}

TEST_F(StatusPageTest, CertificateThatExpiresSoonIsAProblem) {
  list_.mutable_node()->set_certificate_expires_s(1700000000 + 8 * 86400);
  EXPECT_EQ(Get("/health").status, 200);
  list_.mutable_node()->set_certificate_expires_s(1700000000 + 6 * 86400);
  EXPECT_EQ(Get("/health").status, 503);
}

TEST_F(StatusPageTest, UnknownPagesAndPeersAreNotFound) {
  for (const char* path : {"/x", "/peer/9", "/peer/", "/peer/2/x", "/../etc/passwd"}) {
    EXPECT_EQ(Get(path).status, 404) << path;
  }
}

int Count(const std::string& text, const std::string& part) {
  int count = 0;
  for (size_t at = text.find(part); at != std::string::npos; at = text.find(part, at + 1)) ++count;
  return count;
}

TEST_F(StatusPageTest, SmallPlotsShowEachOutageOfTheLastTenMinutes) {
  Record(700, 0, [](int ago_s) { return ago_s == 630 || ago_s == 590 || ago_s == 570; });
  const std::string page = Get("/").body;
  EXPECT_EQ(Count(page, "plots show the last 10m"), 1);
  EXPECT_EQ(Count(page, "class=\"gap\""), 2);
  EXPECT_EQ(Count(page, "class=\"line\""), 3);
}

TEST_F(StatusPageTest, PlotsOfAShortHistoryNameItsSpan) {
  Record(40, 0, [](int) { return false; });
  EXPECT_EQ(Count(Get("/").body, "plots show the last 40s"), 1);
  EXPECT_EQ(Count(Get("/peer/2").body, "<h2>The last 40s</h2>"), 1);
}

TEST_F(StatusPageTest, ScaleOfSmallValuesHasWholeTicks) {
  list_.mutable_streams(0)->mutable_behind()->set_entries(1);
  Record(30, 0, [](int) { return false; });
  EXPECT_EQ(Count(Get("/peer/2").body, "<span>2</span><span>1</span><span>0</span>"), 1);
}

TEST_F(StatusPageTest, FiguresOfOtherNodesHaveTheirAge) {
  for (const uint64_t node : {1, 2}) {
    Member* const member = list_.mutable_cluster()->add_members();
    member->set_node(node);
    member->mutable_report()->set_age_ms(node == 1 ? 0 : 1500);
    Figure* const figure = member->mutable_report()->mutable_application()->add_figures();
    figure->set_name("applied");
    figure->set_value(node == 1 ? 571 : 458);
  }
  EXPECT_EQ(Count(Get("/").body, ">applied 571<"), 1);
  EXPECT_EQ(Count(Get("/").body, ">applied 458; up to 2s old<"), 1);
}

TEST_F(StatusPageTest, LinksHaveOneSpellingExceptInCommandsAndJson) {
  Stream* const stream = list_.mutable_streams(0);
  stream->set_link_reason(LinkReasonText(LinkReason::kRdmaSlower));
  EXPECT_EQ(Count(Get("/").body, "RDMA is slower than gRPC"), 1);
  EXPECT_EQ(Count(Get("/streams.json").body, "rdma is slower than grpc"), 1);
  stream->set_fallen_back(true);
  stream->set_rdma_text("set rdma_listen_address, or: rdma link add rxe0");
  EXPECT_EQ(Count(Get("/").body, ">RDMA failed<"), 1);
  EXPECT_EQ(Count(Get("/").body, stream->rdma_text()), 1);
  EXPECT_EQ(Get("/health").body, "peer 2 uses gRPC instead of RDMA: " + stream->rdma_text() + "\n");
}

TEST_F(StatusPageTest, EachEventKeepsItsCause) {
  TransportStatus status;
  status.node = 1;
  PeerStatus& peer = status.peers.emplace_back();
  peer.node = 2;
  for (uint64_t number = 0; number <= 30; ++number) {
    peer.last_fallback = {number, hawser::LinkKind::kGrpc, 0, static_cast<int64_t>(number),
                          0,      "a bent cable"};
    recorder_.Add(status, list_, kNowMs - 1000);
  }
  list_.mutable_streams(0)->mutable_last_fallback()->set_cause("a bent cable");
  for (const char* path : {"/", "/peer/2"}) {
    EXPECT_EQ(Count(Get(path).body, "to gRPC: a bent cable; paused"), 25) << path;
    EXPECT_EQ(Count(Get(path).body, "lists 5 older events"), 1) << path;
  }
}

TEST_F(StatusPageTest, FrontPageHasTheCauseOfAFallbackOnceDuringAndAfterIt) {
  Stream* const stream = list_.mutable_streams(0);
  stream->set_link(LINK_GRPC);
  stream->mutable_last_fallback()->set_cause("a bent cable");
  stream->set_rdma_text("a bent cable");
  stream->set_link_reason(LinkReasonText(LinkReason::kRdmaFailed));
  // The banner says nothing about a node that is not a member.
  for (const bool not_member : {true, false}) {
    stream->set_not_member(not_member);
    for (const bool fallen_back : {true, false}) {
      stream->set_fallen_back(fallen_back);
      EXPECT_EQ(Count(Get("/").body, "a bent cable"), 1) << stream->ShortDebugString();
    }
  }
  stream->set_link_reason("pinned");
  EXPECT_EQ(Count(Get("/").body, "Last fallback: a bent cable"), 1);
  stream->set_link(LINK_RDMA);
  EXPECT_EQ(Count(Get("/").body, "Last fallback: a bent cable"), 1);
}

TEST_F(StatusPageTest, ProblemHasAdviceAndMarksTheTitleOfEachPage) {
  for (const char* path : {"/", "/peer/2", "/peer/9"}) {
    list_.mutable_streams(0)->set_state("up");
    EXPECT_EQ(Count(Get(path).body, "<title>! "), 0) << path;
    list_.mutable_streams(0)->set_state("idle");
    EXPECT_EQ(Count(Get(path).body, "<title>! "), 1) << path;
    EXPECT_EQ(Count(Get(path).body, "<span class=advice>Restart its process"), 1) << path;
    EXPECT_EQ(Count(Get(path).body, "Runbook: HawserPeerDown"), 1) << path;
  }
}

TEST_F(StatusPageTest, BlockedEventLoopIsAProblem) {
  list_.mutable_node()->set_blocked_ms(6000);
  EXPECT_EQ(Get("/health").status, 503);
  EXPECT_EQ(Count(Get("/").body, "Node 1: the event loop has been blocked for 6s"), 1);
  EXPECT_EQ(Count(Get("/").body, "There is no verdict: this node is blocked"), 1);
}

TEST_F(StatusPageTest, LeaderWithoutQuorumIsNoLeaderInTheMetrics) {
  list_.mutable_node()->set_leads(true);
  VoterSet* const set = list_.mutable_node()->add_voter_sets();
  for (const uint64_t node : {1, 2}) {
    set->add_voters(node);
    ListedMember* const member = list_.mutable_node()->add_members();
    member->set_node(node);
    member->set_votes(true);
  }
  EXPECT_EQ(Count(Get("/metrics").body, "\nhawser_leads 1"), 1);
  list_.mutable_streams(0)->set_state("idle");
  EXPECT_EQ(Count(Get("/metrics").body, "\nhawser_leads 0"), 1);
}

TEST_F(StatusPageTest, PeerThatIsDownHasNoRateOfMessages) {
  TransportStatus status;
  status.peers.emplace_back().node = 2;
  recorder_.Add(status, list_, kNowMs - 10000);
  status.peers[0].ledger.acknowledged.messages = 610;
  recorder_.Add(status, list_, kNowMs);
  EXPECT_EQ(Count(Get("/").body, ">61/s<"), 1);
  list_.mutable_streams(0)->set_state("idle");
  EXPECT_EQ(Count(Get("/").body, ">61/s<"), 0);
}

TEST_F(StatusPageTest, LostGrpcLinkIsAProblemAndAMetric) {
  list_.mutable_streams(0)->set_lacks_grpc(true);
  EXPECT_EQ(Get("/health").status, 503);
  for (const char* path : {"/", "/health"}) {
    EXPECT_EQ(Count(Get(path).body, "peer 2 has no working gRPC link"), 1) << path;
  }
  EXPECT_EQ(Count(Get("/metrics").body, "hawser_stream_lacks_grpc{peer=\"2\"} 1"), 1);
}

TEST_F(StatusPageTest, MessageAboveALimitIsAProblemAndAMetric) {
  Stream* const stream = list_.mutable_streams(0);
  stream->set_too_large_bytes(300);
  stream->set_too_large_bytes_max(200);
  stream->set_too_large_text("raise the limit");
  for (const char* path : {"/", "/health"}) {
    EXPECT_EQ(Count(Get(path).body, "peer 2 misses a message: raise the limit"), 1) << path;
  }
  EXPECT_EQ(Count(Get("/metrics").body, "hawser_too_large_message_bytes{peer=\"2\"} 300"), 1);
  EXPECT_EQ(Count(Get("/metrics").body, "hawser_too_large_limit_bytes{peer=\"2\"} 200"), 1);
}

TEST_F(StatusPageTest, BusiestGroupsAreShownOnlyIfThereAreSeveral) {
  TransportStatus status;
  status.node = 1;
  for (const GroupId group : {0, 1}) {
    status.busiest_groups.push_back({group, 0, 0});
    for (int64_t i = 0; i < 2; ++i) {
      for (GroupStatus& each : status.busiest_groups) each.messages += 100;
      recorder_.Add(status, list_, kNowMs - 60000 + 10000 * (2 * static_cast<int64_t>(group) + i));
    }
    EXPECT_EQ(Count(Get("/").body, "Busiest groups"), static_cast<int>(group));
  }
}

TEST_F(StatusPageTest, ChartsOfAPeerBeginAnHourAgo) {
  Record(3800, 3500, [](int) { return false; });
  EXPECT_TRUE(absl::StrContains(
      Get("/peer/2").body, absl::StrCat("data-from=", kNowMs - 3600000, " data-to=", kNowMs, " ")));
}

TEST_F(StatusPageTest, ScaleOfAChartIncludesTheHighestValue) {
  list_.mutable_streams(0)->mutable_behind()->set_entries(501);
  Record(30, 0, [](int) { return false; });
  // The scale ends at 1000, and has its middle at 500.
  EXPECT_TRUE(absl::StrContains(Get("/peer/2").body, "</span><span>500</span><span>0</span>"));
}

TEST_F(StatusPageTest, PageOfAnotherNodeIsLinkedIfTheBrowserCanReachIt) {
  Member* const own = list_.mutable_cluster()->add_members();
  own->set_node(1);
  Member* const other = list_.mutable_cluster()->add_members();
  other->set_node(2);
  const auto is_linked = [&](const std::string& here, const std::string& there) {
    own->mutable_report()->set_http_address(here);
    other->mutable_report()->set_http_address(there);
    return absl::StrContains(Get("/").body, absl::StrCat("href=\"http://", there, "/\""));
  };
  EXPECT_TRUE(is_linked("10.0.0.1:8001", "10.0.0.2:8001"));
  EXPECT_TRUE(is_linked("127.0.0.1:8001", "127.0.0.1:8002"));
  EXPECT_FALSE(is_linked("127.0.0.1:8001", "127.0.0.1:8001"));
  for (const char* local : {"127.0.0.1:8002", "[::1]:8002", "localhost:8002"}) {
    EXPECT_FALSE(is_linked("10.0.0.1:8001", local)) << local;
  }
}

}  // namespace
}  // namespace hawser::admin
