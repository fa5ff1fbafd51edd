// Compares all that operators can read of one node with the files in expected/. The figures of the
// node differ from each other, so that one that is missing or in the wrong place is noticed.
//
// A test that fails leaves its output in bazel-testlogs/tests/admin/whole_output_test/test.outputs.
// If the change was intended, read the difference, and copy that file to expected/.

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "admin/diagnosis/cluster.h"
#include "admin/diagnosis/history_recorder.h"
#include "admin/pages/metrics.h"
#include "admin/pages/status_page.h"
#include "admin/server/stream_proto.h"

namespace hawser::admin {
namespace {

constexpr int64_t kNowMs = 1700000000000;

// In these functions, `n` is the number of samples that the node has taken. Counters grow with it.

LinkStatus ALink(hawser::LinkKind kind, const std::string& address, int n) {
  const int base = kind == hawser::LinkKind::kGrpc ? 200 : 20;
  LinkStatus link;
  link.kind = kind;
  link.up = true;
  link.remote_address = address;
  link.rtt_us = base + 1;
  link.frames_unacknowledged = base + 2;
  link.credit_units_left = base + 3;
  link.certificate_expires_s = 1800000000;
  link.measured = {hawser::LinkMeasurement::State::kDone, base + 4, base + 5, 1500, 6};
  link.segments_sent = base + 700;
  link.segments_retransmitted = base + 8;
  for (int i = 0; i < n; ++i) {
    link.rtt.Add(int64_t{1000} * base);
    for (const int64_t factor : {2000, 2000, 9000}) link.append_times.Add(factor * base);
  }
  return link;
}

void AddQueues(uint64_t n, PeerStatus* peer) {
  peer->ledger.accepted = {9000 * n, 900000 * n};
  peer->ledger.acknowledged = {8000 * n, 800000 * n};
  peer->ledger.queued = {31, 310};
  peer->ledger.in_flight = {32, 320};
  peer->ledger.superseded = {33, 330};
  peer->ledger.lost[1] = {34 * n, 340 * n};
  peer->handed_over = {35, 350};
  peer->queued[0] = {36, 360};
  peer->in_flight[1] = {37, 370};
  peer->unacknowledged_frame_bytes[1] = 38;
  peer->frames_unacknowledged = 39;
  peer->credit_units_left = 40;
  peer->leased_bytes = 41;
  peer->frames_held = 42;
  peer->refused[1] = 43 * n;
  peer->waited_us = {44000, 45000, 46000, 47000, 48000};
  peer->window_bytes = 49000;
  peer->window_mode = "follows_tcp";
}

void AddCounters(uint64_t n, PeerStatus* peer) {
  peer->entries_acknowledged = 5000 * n;
  peer->codec_sent[static_cast<int>(MessageType::kApp)] = {51, 52, 530, 5400};
  peer->codec_received[static_cast<int>(MessageType::kAppResp)] = {55, 56, 570, 5800};
  peer->frames_sent = 59;
  peer->frames_received = 60;
  peer->frame_bytes_sent = 610000 * n;
  peer->frame_bytes_received = 62000 * n;
  peer->ack_frames_sent = 63;
  peer->connects = 64;
  peer->disconnects = 65;
  peer->switches = 66;
  peer->upgrades = 67;
  peer->fallbacks = 68;
  peer->messages_copied_out = 69;
  peer->calls_waiting = 70;
  peer->calls_served = 71;
  peer->calls_done[static_cast<int>(CallStatus::kNotSent)] = 72;
  peer->calls_received = 73;
  peer->answers_late = 74;
  peer->snapshots = {75, 76};
  peer->compression = {7800, 790, 180, 81, 8200};
}

PeerStatus APeerThatIsUp(int n) {
  PeerStatus peer;
  peer.node = 2;
  peer.addresses = {"10.0.0.2:7001"};
  peer.state = PeerState::kUp;
  peer.since_ms = 91000;
  peer.down_reason = CloseReason::kPeerSilent;
  peer.down_text = "nothing has arrived";
  peer.link = peer.pinned = hawser::LinkKind::kRdma;
  peer.links = {ALink(hawser::LinkKind::kGrpc, "10.0.0.2:7001", n),
                ALink(hawser::LinkKind::kRdma, "10.1.0.2:18515", n)};
  peer.selector_state = SelectorState::kOnRdma;
  peer.link_reason = LinkReason::kPinned;
  peer.rdma_paths = {{"10.1.0.1", "10.1.0.2:18515", true, "the cable was cut", 92000}};
  peer.link_since_ms = 93000;
  peer.last_fallback = {1, hawser::LinkKind::kGrpc, 99000, 210000, 3, "the cable was cut"};
  peer.rdma_emulated = true;
  peer.checksums = peer.lacks_fast_election = true;
  peer.incarnation = 94;
  peer.send_epoch = 95;
  peer.receive_epoch = 96;
  peer.silent_ms = 97;
  for (int i = 0; i < n; ++i) {
    for (const int64_t us : {3000, 3000, 8000}) peer.response_times.Add(us * 1000);
  }
  AddQueues(n, &peer);
  AddCounters(n, &peer);
  return peer;
}

PeerStatus APeerThatIsDown() {
  PeerStatus peer;
  peer.node = 3;
  peer.provisional = true;
  peer.state = PeerState::kConnecting;
  peer.reason = peer.down_reason = CloseReason::kLinkError;
  peer.reason_text = "connection refused";
  peer.down_text = "connection reset";
  peer.rdma_text = "no device";
  peer.down_ms = 98000;
  return peer;
}

TransportStatus ANode(int samples) {
  const uint64_t n = samples;
  TransportStatus status;
  status.node = 1;
  status.cluster_id = "orders";
  status.incarnation = 101;
  status.listen_address = "10.0.0.1:7001";
  status.certificate_expires_s = 1900000000;
  status.refused[static_cast<int>(CloseReason::kWrongCluster)] = 102 * n;
  status.peers = {APeerThatIsUp(samples), APeerThatIsDown()};
  status.endpoints = {{"kv.put", 103, 104, 105, 106, 107}};
  status.transfers = {{2, 108, "snapshot", 109000, 110000, 111000, 440000}};
  status.busiest_groups = {{7, 640 * n, 64000 * n}, {8, 1280 * n, 12800 * n}};
  status.compression_cpu_us = 112000;
  status.spin_us = 20;
  status.rdma_spin_us_max = 500;
  status.elections.count[static_cast<int>(Evidence::kRefused)] = 113;
  status.elections.pause_us[static_cast<int>(Evidence::kRefused)] = 114000;
  status.elections.last = {7, 2, 3, 115, Evidence::kRefused, 9000, "", ""};
  return status;
}

// Adds what StatusPoller finds out.
void AddFindings(StreamList* list) {
  ASSERT_TRUE(google::protobuf::TextFormat::MergeFromString(
      R"pb(application {
             text: "leader of term 5"
             figures { name: "commit" value: 121 }
           }
           leads: true
           behind_note: "a note"
           replicas: 1
           group_summary {
             groups: 130
             leads: 131
             weakest { group: 7 voters: 3 working: 2 }
             lists {
               condition: GROUP_STUCK_REPLICA
               node: 2
               count: 132
               groups { group: 7 age_ms: 13300 detail: "134 entries behind" }
             }
             threads { thread: 1 groups: 135 late_ms: 13600 }
           })pb",
      list->mutable_node()));
  ASSERT_TRUE(google::protobuf::TextFormat::MergeFromString(
      R"pb(behind { entries: 122 bytes: 123000 age_ms: 1240 group: 129 }
           delay { handled_us: 125 response_us: 126000 cause: "disk" }
           failures: 127
           outages: 128)pb",
      list->mutable_streams(0)));
  NodeReports reports = {{1, ReportOf(*list)}};
  ASSERT_TRUE(google::protobuf::TextFormat::MergeFromString(
      R"pb(node: 2
           http_address: "0.0.0.0:9002"
           application { text: "follower" }
           connected: 1)pb",
      &reports[2]));
  *list->mutable_cluster() = ClusterOf(*list, reports, absl::FromUnixMillis(kNowMs));
}

std::string ProtoText(const google::protobuf::Message& message) {
  std::string text;
  google::protobuf::TextFormat::PrintToString(message, &text);
  return text;
}

// Returns one line for each value. The text for Prometheus depends on the version of its library.
std::string MetricLines(const prometheus::MetricFamily& family) {
  std::string text;
  for (const prometheus::ClientMetric& metric : family.metric) {
    text += family.name;
    for (const auto& label : metric.label) {
      absl::StrAppend(&text, " ", label.name, "=", label.value);
    }
    if (family.type == prometheus::MetricType::Histogram) {
      const prometheus::ClientMetric::Histogram& times = metric.histogram;
      absl::StrAppendFormat(&text, " count %d sum %g:", times.sample_count, times.sample_sum);
      for (const auto& bucket : times.bucket) absl::StrAppend(&text, " ", bucket.cumulative_count);
    } else if (family.type == prometheus::MetricType::Counter) {
      absl::StrAppendFormat(&text, " counter %.10g", metric.counter.value);
    } else {
      absl::StrAppendFormat(&text, " gauge %.10g", metric.gauge.value);
    }
    text += "\n";
  }
  return text;
}

void ExpectFile(const std::string& name, const std::string& actual) {
  std::ostringstream expected;
  expected << std::ifstream("tests/admin/expected/" + name).rdbuf();
  EXPECT_EQ(actual, expected.str()) << name;
  const char* const outputs = std::getenv("TEST_UNDECLARED_OUTPUTS_DIR");
  if (actual != expected.str() && outputs != nullptr) {
    std::ofstream(absl::StrCat(outputs, "/", name)) << actual;
  }
}

class WholeOutputTest : public testing::Test {
 protected:
  WholeOutputTest() {
    for (int n = 1; n <= 3; ++n) {
      const TransportStatus status = ANode(n);
      list_.Clear();
      FillNode(status, list_.mutable_node());
      list_.mutable_node()->set_version("1.2.3");
      for (const PeerStatus& peer : status.peers) FillStream(peer, list_.add_streams());
      AddFindings(&list_);
      recorder_.Add(status, list_, kNowMs - (3 - n) * HistoryRecorder::kSampleMs);
    }
  }

  std::string Page(const std::string& path) const {
    return PageAt(path, list_, recorder_, absl::FromUnixMillis(kNowMs)).body;
  }

  StreamList list_;
  HistoryRecorder recorder_;
};

TEST_F(WholeOutputTest, StreamsMatchTheFile) { ExpectFile("streams.txt", ProtoText(list_)); }

TEST_F(WholeOutputTest, HistoryMatchesTheFile) {
  ExpectFile("history.txt", ProtoText(recorder_.Get()));
}

// Dashboards depend on these names and labels, so a line of this file must never disappear.
TEST_F(WholeOutputTest, MetricsMatchTheFile) {
  list_.mutable_streams()->RemoveLast();
  std::string text;
  for (const prometheus::MetricFamily& family : MetricsOf(list_)) text += MetricLines(family);
  // This metric has values only if the program has set members.
  ListedMember* const member = list_.mutable_node()->add_members();
  member->set_node(2);
  member->set_name("two");
  for (const prometheus::MetricFamily& family : MetricsOf(list_)) {
    if (family.name == "hawser_member_info") text += MetricLines(family);
  }
  ExpectFile("metrics.txt", text);
}

TEST_F(WholeOutputTest, PagesMatchTheFiles) {
  ExpectFile("front_page.html", Page("/"));
  ExpectFile("peer_that_is_up.html", Page("/peer/2"));
  ExpectFile("peer_that_is_down.html", Page("/peer/3"));
}

}  // namespace
}  // namespace hawser::admin
