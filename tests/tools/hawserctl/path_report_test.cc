#include "tools/hawserctl/path_report.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "transport/link_reason.h"

namespace hawser::ctl {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// A healthy stream from `from` to `to` on RDMA, with both links measured.
admin::Diagnosis Healthy(uint64_t from, uint64_t to) {
  admin::Diagnosis node;
  node.mutable_node()->set_node(from);
  admin::Stream* const stream = node.mutable_stream();
  stream->set_node(to);
  stream->add_addresses("10.0.0.2:7001");
  stream->set_state("up");
  stream->set_link(admin::LINK_RDMA);
  stream->set_link_reason(LinkReasonText(LinkReason::kRdmaBest));
  stream->mutable_sent()->set_frames(1000);
  for (const admin::LinkKind kind : {admin::LINK_GRPC, admin::LINK_RDMA}) {
    admin::Link* const link = stream->add_links();
    link->set_kind(kind);
    link->set_up(true);
    link->set_remote_address("10.0.0.2:7001");
    admin::LinkMeasurement* const measured = link->mutable_measured();
    measured->set_state("done");
    measured->set_rtt_ns(kind == admin::LINK_GRPC ? 52500 : 4100);
    measured->set_bytes_per_s(1250000000);
    measured->set_mtu(kind == admin::LINK_GRPC ? 9000 : 4096);
  }
  return node;
}

// Returns the report about node 1 and a healthy node 2.
std::string Explain(const admin::Diagnosis& node) {
  admin::PathReport report;
  *report.add_nodes() = node;
  *report.add_nodes() = Healthy(2, 1);
  AddFindings(&report);
  return PathText(report);
}

// Expects that the stream of `node` has one finding of this kind and text, followed by `advice`.
void ExpectFinding(const admin::Diagnosis& node, const std::string& line,
                   const std::string& advice) {
  EXPECT_THAT(Explain(node), HasSubstr(line));
  EXPECT_THAT(Explain(node), HasSubstr(advice));
}

admin::Diagnosis OnGrpc(LinkReason reason, const std::string& rdma_text) {
  admin::Diagnosis node = Healthy(1, 2);
  node.mutable_stream()->set_link(admin::LINK_GRPC);
  node.mutable_stream()->set_link_reason(LinkReasonText(reason));
  node.mutable_stream()->set_rdma_text(rdma_text);
  node.mutable_stream()->mutable_links(1)->set_up(false);
  return node;
}

void AddCounter(const char* name, uint64_t value, admin::Diagnosis* node) {
  admin::DeviceCounter* const counter = node->add_counters();
  counter->set_device("mlx5_0");
  counter->set_name(name);
  counter->set_value(value);
}

TEST(PathReportTest, HealthyPathHasTableAndNothingToDo) {
  const std::string text = Explain(Healthy(1, 2));
  EXPECT_THAT(text, HasSubstr("node 1 to node 2  "));
  EXPECT_THAT(text, HasSubstr("node 2 to node 1\n"));
  EXPECT_THAT(text, HasSubstr("4.1 us"));
  EXPECT_THAT(text, HasSubstr("10 Gbit/s"));
  EXPECT_THAT(text, HasSubstr("9000 bytes"));
  EXPECT_THAT(text, HasSubstr("  ok    node 1 to node 2: RDMA is used\n"));
  EXPECT_THAT(text, Not(HasSubstr("note")));
  EXPECT_THAT(text, Not(HasSubstr("bad")));
}

TEST(PathReportTest, ReasonsForGrpcHaveAdvice) {
  ExpectFinding(OnGrpc(LinkReason::kNoRdmaThere, ""),
                "  note  node 1 to node 2: gRPC is used: the peer offers no rdma\n",
                "hawserctl doctor    # on the machine of node 2\n");
  ExpectFinding(OnGrpc(LinkReason::kNoRdmaThere, "node 2 reports: link_policy is grpc"),
                "the peer offers no rdma (node 2 reports: link_policy is grpc)\n",
                "hawserctl doctor    # on the machine of node 2\n");
  ExpectFinding(OnGrpc(LinkReason::kPinned, ""), "  note  node 1 to node 2: gRPC is used: pinned\n",
                "hawserctl release 2    # with the admin server of node 1\n");
  ExpectFinding(OnGrpc(LinkReason::kRdmaFailed, "link_error: no response to a frame"),
                "it is tried again later (link_error: no response to a frame)\n",
                "hawserctl doctor    # on both machines\n");
}

TEST(PathReportTest, MissingRdmaIsNotedOnlyIfTheOtherNodeHasIt) {
  const admin::Diagnosis node = OnGrpc(LinkReason::kNoRdmaHere, "");
  ExpectFinding(node, "  note  node 1 to node 2: gRPC is used: this node has no rdma\n",
                "hawserctl doctor    # on the machine of node 1\n");
  admin::PathReport report;
  *report.add_nodes() = node;
  *report.add_nodes() = node;
  AddFindings(&report);
  EXPECT_THAT(PathText(report), HasSubstr("  ok    node 1 to node 2: gRPC is used\n"));
  EXPECT_THAT(PathText(report), Not(HasSubstr("note")));
  EXPECT_THAT(PathText(report), Not(HasSubstr("RDMA")));
}

TEST(PathReportTest, MissingConnectionIsExplained) {
  admin::Diagnosis node = Healthy(1, 2);
  node.mutable_stream()->set_state("idle");
  node.mutable_stream()->set_state_reason("link_error");
  node.mutable_stream()->set_state_text("connection refused");
  for (admin::Link& link : *node.mutable_stream()->mutable_links()) link.set_up(false);
  ExpectFinding(node, "  bad   node 1 to node 2: there is no connection: link_error: connection re",
                "nc -vz 10.0.0.2 7001    # on the machine of node 1\n");
  EXPECT_THAT(Explain(node), HasSubstr("not connected"));
}

TEST(PathReportTest, CommandsHaveNoAddressOrNameThatAShellWouldInterpret) {
  admin::Diagnosis node = Healthy(1, 2);
  node.mutable_node()->set_name("$(id)");
  node.mutable_stream()->set_lacks_grpc(true);
  ExpectFinding(node, "gRPC does not\n", "nc -vz 10.0.0.2 7001    # on the machine of node 1\n");
  node.mutable_stream()->set_addresses(0, "app://$(id):7001");
  ExpectFinding(node, "gRPC does not\n", "check the address of the peer\n");
  node.mutable_stream()->mutable_links(0)->mutable_measured()->set_state("running");
  ExpectFinding(node, "on grpc was not completed\n", "hawserctl events");
}

TEST(PathReportTest, DeadGrpcLinkIsBadAlthoughRdmaWorks) {
  admin::Diagnosis node = Healthy(1, 2);
  node.mutable_stream()->set_lacks_grpc(true);
  ExpectFinding(node, "  bad   node 1 to node 2: RDMA works, but gRPC does not\n",
                "nc -vz 10.0.0.2 7001    # on the machine of node 1\n");
}

TEST(PathReportTest, FailedRdmaPathIsNotedIfThereAreOthers) {
  admin::Diagnosis node = Healthy(1, 2);
  admin::RdmaPath* const path = node.mutable_stream()->add_rdma_paths();
  path->set_local_address("10.1.0.1");
  path->set_remote_address("10.1.0.2:7002");
  path->set_failure("link_error: no response");
  path->set_failed_age_ms(5000);
  EXPECT_THAT(Explain(node), Not(HasSubstr("has failed")));
  node.mutable_stream()->add_rdma_paths();
  ExpectFinding(node, "RDMA from 10.1.0.1 to 10.1.0.2:7002 has failed 5s ago: link_error: no resp",
                "rdma link show");
}

TEST(PathReportTest, SlowPathsAreExplained) {
  admin::Diagnosis node = Healthy(1, 2);
  node.mutable_stream()->mutable_links(1)->mutable_measured()->set_mtu(1024);
  ExpectFinding(node, "  note  node 1 to node 2: RDMA packets have only 1024 bytes", "mtu 4200");
  admin::LinkMeasurement* const grpc = node.mutable_stream()->mutable_links(0)->mutable_measured();
  grpc->set_rtt_ns(30000000);
  ExpectFinding(node, "the round trip takes 30.0 ms\n", "top -H");
  grpc->set_retransmissions(2);
  ExpectFinding(node, "TCP has sent 2 segments again after losses\n", "ip -s link");
  grpc->set_state("running");
  ExpectFinding(node,
                "  bad   node 1 to node 2: the measurement on grpc was not completed; the network "
                "may drop large packets\n",
                "ping -M do -s 1472 10.0.0.2    # on the machine of node 1;");
  node.mutable_stream()->mutable_links(1)->mutable_measured()->set_state("running");
  ExpectFinding(node, "the measurement on rdma was not completed\n", "events");
}

TEST(PathReportTest, CauseOfSlowFollowerIsNotGuessed) {
  admin::Diagnosis node = Healthy(1, 2);
  admin::Stream* const stream = node.mutable_stream();
  stream->mutable_behind()->set_age_ms(4000);
  ExpectFinding(node, "  bad   node 1 to node 2: the peer has lacked entries for 4s\n", "health");
  stream->mutable_behind()->set_age_ms(40000);
  stream->mutable_delay()->set_response_us(3000000);
  stream->mutable_delay()->set_cause("network");
  ExpectFinding(node, "behind for 40s: the network to it is slow\n", "compare the bandwidth");
  EXPECT_THAT(Explain(node), Not(HasSubstr("disk")));
  stream->mutable_delay()->set_cause("disk");
  ExpectFinding(node, "its disk or its Raft is slow\n",
                "iostat -x 1    # on the machine of node 2");
  stream->mutable_delay()->set_cause("handler");
  ExpectFinding(node, "its handler of messages is slow\n", "top -H");
}

TEST(PathReportTest, CountersThatIncreaseDuringTestAreBad) {
  admin::Diagnosis before;
  AddCounter("packet_seq_err", 5, &before);
  admin::Diagnosis node = Healthy(1, 2);
  AddCounter("packet_seq_err", 5, &node);
  AddCounter("port_rcv_data", 5, &node);
  SetIncreases(before, &node);
  ExpectFinding(node,
                "  note  node 1 to node 2: RDMA packets were lost in the past: mlx5_0 packet_",
                "flow control");
  AddCounter("rx_prio3_pause", 9, &node);
  node.mutable_counters(0)->set_value(8);
  SetIncreases(before, &node);
  ExpectFinding(node, "were lost during this test: mlx5_0 packet_seq_err 8 (+3)\n", "flow control");
  ExpectFinding(node, "the network is congested, so the ports have to wait during this test",
                "(+9)");
}

TEST(PathReportTest, MissingPeerIsNoted) {
  admin::PathReport report;
  *report.add_nodes() = Healthy(1, 2);
  AddFindings(&report);
  EXPECT_THAT(PathText(report), HasSubstr("the admin server of the peer was not found"));
}

}  // namespace
}  // namespace hawser::ctl
