#include "tools/hawserctl/stream_text.h"

#include <gtest/gtest.h>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "transport/link_reason.h"

namespace hawser::ctl {
namespace {

admin::Stream AStream() {
  admin::Stream stream;
  stream.set_node(2);
  stream.add_addresses("10.0.0.2:7001");
  stream.set_state("up");
  stream.set_state_age_ms(90000);
  stream.set_link(admin::LINK_RDMA);
  stream.set_link_state("on_rdma");
  stream.set_link_reason("rdma is the better link");
  stream.set_link_age_ms(7200000);
  admin::Link* const link = stream.add_links();
  link->set_kind(admin::LINK_RDMA);
  link->set_up(true);
  link->mutable_rtt()->set_count(9);
  link->mutable_rtt()->set_p50_us(12);
  link->mutable_rtt()->set_p99_us(1500);
  stream.mutable_sent()->set_messages(1000);
  stream.mutable_sent()->set_raftpb_bytes(1000);
  stream.mutable_sent()->set_bytes_saved(400);
  return stream;
}

TEST(StreamTextTest, FallbackKeepsItsCauseAndCostDuringARetry) {
  admin::StreamList list;
  list.mutable_node()->mutable_polling()->set_rdma_spin_us_max(50);
  admin::Stream& stream = *list.add_streams() = AStream();
  stream.set_rdma_emulated(true);
  EXPECT_TRUE(absl::StrContains(StreamText(stream), "link: rdma (emulated) for 2h, on_rdma"));
  stream.set_link(admin::LINK_GRPC);
  stream.set_link_reason("an rdma link is being made");
  stream.mutable_last_fallback()->set_age_ms(stream.link_age_ms());
  stream.mutable_last_fallback()->set_pause_us(210000);
  stream.mutable_last_fallback()->set_cause("cut");
  for (const std::string& text : {StreamsText(list, 0), WideStreamsText(list, 0)}) {
    for (const char* part :
         {"with emulated RDMA\nthis node polls for up to 50 us", "rdma failed: cut\n",
          "node 2: 2h ago, paused 210.0 ms, lost 0 messages\n"}) {
      EXPECT_TRUE(absl::StrContains(text, part)) << text;
    }
  }
}

TEST(StreamTextTest, TableColumnsAreAligned) {
  EXPECT_EQ(Table({{"A", "B"}, {"long", "x"}}), "A     B\nlong  x\n");
  EXPECT_EQ(Table({}), "");
}

TEST(StreamTextTest, FittingTableLeavesOutSpareColumnsAndBreaksLastOne) {
  const Rows rows = {{"A", "SPARE", "B"},
                     {"a1", std::string(60, 's'), "the last words are broken"}};
  EXPECT_EQ(FittingTable(rows, 0, {"SPARE"}), Table(rows));
  EXPECT_EQ(FittingTable(rows, 100, {"SPARE"}), Table(rows));
  EXPECT_EQ(FittingTable(rows, 28, {"SPARE"}), "A   B\na1  the last words are\n    broken\n");
}

TEST(StreamTextTest, LongNameIsShortenedOnlyInATerminal) {
  admin::StreamList list;
  *list.add_streams() = AStream();
  const std::string name = "\xc3\xa4-0.etcd.production.svc.cluster.local:2380";
  list.mutable_streams(0)->set_name(name);
  EXPECT_TRUE(absl::StrContains(StreamsText(list), "\n" + name + "  up"));
  const std::string text = StreamsText(list, 80);
  EXPECT_TRUE(absl::StrContains(text, "\nNODE                      STATE")) << text;
  EXPECT_TRUE(absl::StrContains(text, "\n\xc3\xa4-0.etcd.produ...al:2380  up")) << text;
}

TEST(StreamTextTest, TablesFitIntoEightyColumns) {
  admin::StreamList list;
  *list.add_streams() = AStream();
  list.mutable_streams(0)->set_state("connecting");
  admin::History history;
  admin::Event* const event = history.add_events();
  event->set_what("disconnected");
  event->set_why("link_error: cannot connect to 10.0.0.2:7001: Connection refused, again");
  for (const std::string& text :
       {StreamsText(list, 80), EventsText(history, 80), TopText(list, list, 2, 8, 80)}) {
    for (const absl::string_view line : absl::StrSplit(text, '\n')) {
      EXPECT_LE(line.size(), 80u) << text;
    }
  }
}

TEST(StreamTextTest, NodeWithoutRdmaSaysSoOnce) {
  admin::StreamList list;
  list.mutable_node()->set_node(1);
  list.mutable_node()->set_cluster_id("orders");
  list.mutable_node()->set_listen_address("10.0.0.1:7001");
  list.mutable_node()->set_certificate_expires_s(253402300799);  // The end of the year 9999.
  admin::Stream* const up = list.add_streams();
  *up = AStream();
  up->set_link(admin::LINK_GRPC);
  up->mutable_links(0)->set_kind(admin::LINK_GRPC);
  up->set_link_reason(LinkReasonText(LinkReason::kNoRdmaHere));
  EXPECT_EQ(StreamsText(list),
            "node 1 of orders, listening on 10.0.0.1:7001, without RDMA\n"
            "NODE  STATE  LINK  SINCE  RTT    QUEUED  LOST\n"
            "2     up     grpc  2h     12 us  0       0\n");
  EXPECT_EQ(ChangeText(*up), "node 2  grpc  up  epochs 0/0  lost 0");
  up->set_link_reason(LinkReasonText(LinkReason::kNoRdmaThere));
  EXPECT_TRUE(absl::EndsWith(StreamsText(list), "  0     the peer offers no rdma\n"));
}

TEST(StreamTextTest, TableSaysWhyAStreamIsDown) {
  admin::StreamList list;
  admin::Stream* const stream = list.add_streams();
  stream->set_state("idle");
  stream->set_state_reason("link_error");
  stream->set_state_text("Connection refused");
  const std::string text = StreamsText(list);
  EXPECT_TRUE(absl::StrContains(text, "LOST  WHY\n")) << text;
  EXPECT_TRUE(absl::EndsWith(text, "  link_error: Connection refused\n")) << text;
}

TEST(StreamTextTest, OneMessageIsSingular) {
  admin::Stream stream = AStream();
  stream.mutable_sent()->set_messages(1);
  stream.mutable_sent()->set_frames(1);
  EXPECT_TRUE(absl::StrContains(StreamText(stream), "sent: 1 message in 1 frame, "));
  EXPECT_TRUE(absl::StrContains(StreamText(stream), "received: 0 messages in 0 frames, "));
}

TEST(StreamTextTest, WideTableHasAllColumns) {
  admin::StreamList list;
  list.mutable_node()->set_node(1);
  list.mutable_node()->set_cluster_id("orders");
  *list.add_streams() = AStream();
  const std::string text = WideStreamsText(list);
  EXPECT_TRUE(absl::StrContains(text, "node 1 of orders")) << text;
  EXPECT_TRUE(absl::StrContains(text, "\n2     up     rdma  2h")) << text;
  EXPECT_TRUE(absl::StrContains(text, "12 us    1.5 ms  1000  40%")) << text;
  EXPECT_TRUE(absl::StrContains(text, "rdma is the better link\n")) << text;
}

TEST(StreamTextTest, DisconnectedStreamHasReason) {
  admin::Stream stream = AStream();
  stream.set_link(admin::LINK_NONE);
  stream.set_state("idle");
  stream.set_state_reason("link_error");
  stream.set_state_text("connection refused");
  stream.set_pinned(admin::LINK_RDMA);
  stream.set_drain("drained");
  admin::ReasonTally* const lost = stream.mutable_ledger()->add_lost();
  lost->set_reason("link_lost");
  lost->mutable_tally()->set_messages(3);
  const std::string text = StreamText(stream);
  EXPECT_TRUE(absl::StrContains(text, "drained (link_error: connection refused), for 90s")) << text;
  EXPECT_TRUE(absl::StrContains(text, "[pinned to rdma] [drained]")) << text;
  EXPECT_TRUE(absl::StrContains(text, "lost link_lost: 3 (0 B)")) << text;
}

TEST(StreamTextTest, DeadPeerIsDownAndNotIdle) {
  admin::StreamList list;
  admin::Stream* const stream = list.add_streams();
  stream->set_node(2);
  stream->set_state("idle");
  stream->set_state_age_ms(100);
  stream->set_down_ms(65000);
  for (const std::string& text : {StreamsText(list), TopText(list, list, 2, 8, 0)}) {
    EXPECT_TRUE(absl::StrContains(text, "\n2     down ")) << text;
  }
  EXPECT_TRUE(absl::StrContains(StreamText(*stream), "state: down, for 65s\n"));
  EXPECT_TRUE(absl::StrContains(ChangeText(*stream), "  down  "));
}

TEST(StreamTextTest, TopShowsThatAPeerIsSilent) {
  admin::StreamList list;
  *list.add_streams() = AStream();
  list.mutable_streams(0)->set_silent_ms(3000);
  EXPECT_TRUE(absl::StrContains(TopText(list, list, 2, 8, 0), "\n2     up, silent "));
}

TEST(StreamTextTest, FollowerShowsWhichOtherFollowerIsSlow) {
  admin::StreamList list;
  list.mutable_node()->set_node(1);
  for (const uint64_t node : {1, 2, 3}) {
    admin::Member* const member = list.mutable_cluster()->add_members();
    member->set_node(node);
    member->set_state("up");
    if (node != 2) member->mutable_behind();
    if (node != 2) member->mutable_delay()->set_response_us(node == 3 ? 80000 : 900);
    if (node == 1) continue;
    *list.add_streams() = AStream();
    list.mutable_streams()->rbegin()->set_node(node);
  }
  admin::NodeReport* const leader = list.mutable_cluster()->mutable_members(1)->mutable_report();
  leader->set_leads(true);
  leader->set_admin_address("10.0.0.2:7101");
  list.mutable_cluster()->mutable_members(2)->mutable_delay()->set_cause("disk");
  list.mutable_cluster()->mutable_members(2)->set_problem("is slow");
  const std::string top = TopText(list, list, 2, 8, 0);
  EXPECT_TRUE(absl::EndsWith(top,
                             "\nas seen by the leader, node 2 at 10.0.0.2:7101\n"
                             "FOLLOWER  STATE  BEHIND  RESPONSE  SLOW\n"
                             "1         up     0       900 us    no\n"
                             "3         up     0       80.0 ms   disk\n"
                             "node 3 is slow\n"))
      << top;
  EXPECT_TRUE(absl::EndsWith(StreamsText(list), "\nnode 3 is slow\n"));
  list.mutable_node()->set_leads(true);
  EXPECT_FALSE(absl::StrContains(TopText(list, list, 2, 8, 0), "FOLLOWER"));
}

TEST(StreamTextTest, ConnectionsThatLostATieAreNotListedAsRefused) {
  admin::StreamList list;
  for (const char* reason : {"tie_lost", "wrong_cluster"}) {
    admin::ReasonCount* const refused = list.mutable_node()->add_refused();
    refused->set_reason(reason);
    refused->set_count(2);
  }
  const std::string text = StreamsText(list);
  EXPECT_TRUE(absl::StrContains(text, "connections refused, wrong_cluster: 2\n")) << text;
  EXPECT_FALSE(absl::StrContains(text, "tie_lost")) << text;
  admin::Stream stream = AStream();
  stream.set_state_reason("tie_lost");
  EXPECT_FALSE(absl::StrContains(StreamText(stream), "tie_lost"));
}

TEST(StreamTextTest, CallsArePrintedIfThereAreAny) {
  EXPECT_FALSE(absl::StrContains(StreamText(AStream()), "calls"));
  admin::Stream stream = AStream();
  stream.mutable_calls()->set_waiting(2);
  stream.mutable_calls()->set_received(7);
  stream.mutable_calls()->set_served(1);
  for (const char* status : {"ok", "not_sent"}) {
    admin::ReasonCount* const done = stream.mutable_calls()->add_done();
    done->set_reason(status);
    done->set_count(5);
  }
  const std::string text = StreamText(stream);
  EXPECT_TRUE(absl::StrContains(text, "2 waiting; completed: ok 5, not_sent 5;")) << text;
  EXPECT_TRUE(absl::StrContains(text, "from the peer: 7 received, 1 waiting\n")) << text;
}

TEST(StreamTextTest, EndpointsArePrintedIfSomethingIsWrong) {
  admin::StreamList list;
  EXPECT_FALSE(absl::StrContains(StreamsText(list), "ENDPOINT"));
  admin::Endpoint* const endpoint = list.mutable_node()->add_endpoints();
  endpoint->set_name("kv.put");
  endpoint->set_calls(12);
  EXPECT_FALSE(absl::StrContains(StreamsText(list), "ENDPOINT"));
  EXPECT_TRUE(absl::StrContains(WideStreamsText(list), "\nkv.put    12 "));
  endpoint->set_slow(3);
  endpoint->set_slowest_us(2500);
  EXPECT_FALSE(absl::StrContains(StreamsText(list), "ENDPOINT"));
  endpoint->set_expired(1);
  const std::string text = StreamsText(list);
  EXPECT_TRUE(
      absl::StrContains(text, "\nkv.put    12     0              1        3          2.5 ms"))
      << text;
}

TEST(StreamTextTest, TransfersArePrintedIfThereAreAny) {
  admin::StreamList list;
  EXPECT_FALSE(absl::StrContains(StreamsText(list), "TRANSFER"));
  admin::Transfer* const transfer = list.mutable_node()->add_transfers();
  transfer->set_name("snapshot");
  transfer->set_node(2);
  transfer->set_call(7);
  transfer->set_bytes_sent(5000000);
  const std::string text = StreamsText(list);
  EXPECT_TRUE(absl::StrContains(text, "\nsnapshot  2     this node")) << text;
  EXPECT_TRUE(absl::StrContains(text, "4.8 MiB  ")) << text;
  transfer->set_bytes_total(20000000);
  EXPECT_TRUE(absl::StrContains(StreamsText(list), "4.8 MiB of 19.1 MiB (25%)"));
}

TEST(StreamTextTest, EmptyMessagesAreFormatted) {
  EXPECT_FALSE(StreamText(admin::Stream()).empty());
  EXPECT_FALSE(ChangeText(admin::Stream()).empty());
  EXPECT_FALSE(StreamsText(admin::StreamList()).empty());
}

TEST(StreamTextTest, ChangeTextIsOneLine) {
  EXPECT_EQ(ChangeText(AStream()),
            "node 2  rdma  on_rdma: rdma is the better link  up  epochs 0/0  lost 0");
}

}  // namespace
}  // namespace hawser::ctl
