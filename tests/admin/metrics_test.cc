// Tests the names and values of the figures for Prometheus.

#include "admin/pages/metrics.h"

#include <gtest/gtest.h>

#include <set>

#include "absl/strings/match.h"
#include "admin/server/stream_proto.h"

namespace hawser::admin {
namespace {

StreamList AList() {
  PeerStatus peer;
  peer.node = 2;
  peer.state = PeerState::kUp;
  peer.ledger.lost[0] = {3, 30};
  for (const int64_t us : {10, 20, 20, 5000}) peer.links[0].append_times.Add(us * 1000);
  StreamList list;
  list.mutable_node()->set_node(1);
  FillStream(peer, list.add_streams());
  return list;
}

TEST(MetricsTest, NamesFollowTheConventions) {
  std::set<std::string> names;
  for (const prometheus::MetricFamily& family : MetricsOf(AList())) {
    EXPECT_TRUE(names.insert(family.name).second) << family.name;
    EXPECT_TRUE(absl::StartsWith(family.name, "hawser_")) << family.name;
    EXPECT_EQ(family.type == prometheus::MetricType::Counter, absl::EndsWith(family.name, "_total"))
        << family.name;
    EXPECT_TRUE(absl::EndsWith(family.help, ".")) << family.name;
  }
}

TEST(MetricsTest, TextHasLabelsAndCumulativeBuckets) {
  const std::string text = MetricsText(AList());
  for (const char* line :
       {"hawser_messages_lost_total{peer=\"2\",reason=\"link_lost\"} 3\n",
        "hawser_append_duration_seconds_bucket{peer=\"2\",link=\"grpc\",le=\"1.6e-05\"} 1\n",
        "hawser_append_duration_seconds_bucket{peer=\"2\",link=\"grpc\",le=\"3.2e-05\"} 3\n",
        "hawser_append_duration_seconds_bucket{peer=\"2\",link=\"grpc\",le=\"+Inf\"} 4\n",
        "hawser_append_duration_seconds_count{peer=\"2\",link=\"grpc\"} 4\n"}) {
    EXPECT_TRUE(absl::StrContains(text, line)) << line << text;
  }
}

}  // namespace
}  // namespace hawser::admin
