// Tests the status of the application, and when nodes read the reports of each other.

#include "admin/server/report_exchange.h"

#include <gtest/gtest.h>

#include <future>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "tests/integration/admin_pair.h"
#include "tests/support/wait_until.h"
#include "transport/internal/adapter_api.h"

namespace hawser::admin {
namespace {

TEST(ParseStatusTest, LinesAreFiguresOrText) {
  const Application status = ParseStatus(" leader \n\ncommit_ms=1.5\r\nTerm=4\nlag=nan\n");
  EXPECT_EQ(status.text(), "leader, Term=4, lag=nan");
  ASSERT_EQ(status.figures_size(), 1);
  EXPECT_EQ(status.figures(0).name(), "commit_ms");
  EXPECT_EQ(status.figures(0).value(), 1.5);
}

TEST(ParseStatusTest, AtMost32FiguresAnd4KibAreUsed) {
  std::string text;
  for (int i = 0; i < 40; ++i) absl::StrAppend(&text, "figure", i, "=", i, "\n");
  const Application status = ParseStatus(text + std::string(5000, 'x'));
  EXPECT_EQ(status.figures_size(), 32);
  EXPECT_EQ(status.text(), std::string(4096 - text.size(), 'x'));
}

// Node 1 has the exchange under test, for which the test sets the time.
class ReportExchangeTest : public ::testing::Test {
 protected:
  ReportExchangeTest() {
    pair_.admin.reset();
    list_.mutable_node()->set_node(1);
    list_.add_streams()->set_node(2);
    list_.mutable_streams(0)->set_state("up");
  }

  // Returns the report that `reader` gets from `node`, after the responses to earlier requests.
  static NodeReport Read(Transport* reader, NodeId node) {
    std::promise<std::string> response;
    std::future<std::string> bytes = response.get_future();
    reader->Call(
        node, kStatusEndpoint, "", absl::Now() + absl::Seconds(60),
        [response = std::move(response)](const CallResult& result) mutable {
          response.set_value(std::string(result.response));
        },
        hawser::Lane::kUrgent);
    NodeReport report;
    EXPECT_TRUE(report.ParseFromString(bytes.get()));
    return report;
  }
  // Makes `address` part of the report of node 2.
  void Share(const std::string& address) {
    NodeReport report;
    report.set_node(2);
    report.set_admin_address(address);
    report.set_replicas(1);
    AdapterApi(pair_.b.get()).ShareStatus(report.SerializeAsString());
    ASSERT_TRUE(WaitUntil([&] { return Read(pair_.a.get(), 2).admin_address() == address; }));
  }
  // Returns what node 1 knows about node 2 at `now_ms`, after its requests have ended.
  Member PeerAt(int64_t now_ms) {
    // The deadlines of the requests follow this time, and must not pass on a loaded machine.
    const absl::Time now = absl::Now() + absl::Minutes(1);
    exchange_.Update(now_ms * kMs, now, &list_);
    Read(pair_.a.get(), 2);
    exchange_.Update(now_ms * kMs, now, &list_);
    return list_.cluster().members(1);
  }

  AdminPair pair_{AdminOptions()};
  ReportExchange exchange_{pair_.a.get(), [](GroupId) { return std::nullopt; }};
  StreamList list_;
};

TEST_F(ReportExchangeTest, ReportOfAPeerIsReadEveryTwoSeconds) {
  Share("first:1");
  EXPECT_EQ(PeerAt(10000).report().admin_address(), "first:1");
  Share("second:1");
  const NodeReport old = PeerAt(11999).report();
  EXPECT_EQ(old.admin_address(), "first:1");
  EXPECT_EQ(old.age_ms(), 1999);
  EXPECT_EQ(PeerAt(12000).report().admin_address(), "second:1");
}

TEST_F(ReportExchangeTest, ControlCharactersInTheReportOfAPeerAreReplaced) {
  NodeReport report;
  report.set_node(2);
  report.set_alarm("a\x1b[31m");
  report.set_version("1\n");
  report.mutable_application()->set_text("\rleader");
  AdapterApi(pair_.b.get()).ShareStatus(report.SerializeAsString());
  ASSERT_TRUE(WaitUntil([&] { return Read(pair_.a.get(), 2).alarm() == report.alarm(); }));
  report = PeerAt(10000).report();
  EXPECT_EQ(report.alarm(), "a?[31m");
  EXPECT_EQ(report.version(), "1?");
  EXPECT_EQ(report.application().text(), "?leader");
}

TEST_F(ReportExchangeTest, AddressOfAPeerThatIsNoHostAndPortIsIgnored) {
  Share("dns:///127.0.0.1:1?$(id)");
  const Member peer = PeerAt(10000);
  EXPECT_TRUE(peer.has_report());
  EXPECT_EQ(peer.report().admin_address(), "");
}

TEST_F(ReportExchangeTest, ReportThatIsNotRenewedKeepsOnlyItsAddresses) {
  Share("first:1");
  ASSERT_TRUE(PeerAt(10000).has_report());
  list_.mutable_streams(0)->set_state("idle");
  EXPECT_EQ(PeerAt(15000).report().replicas(), 1u);
  EXPECT_EQ(PeerAt(20000).report().replicas(), 0u);
  EXPECT_EQ(PeerAt(90000).report().admin_address(), "first:1");
}

TEST_F(ReportExchangeTest, PeerReadsAddressesApplicationAndConnections) {
  NodeReport addresses;
  addresses.set_admin_address("here:1");
  exchange_.set_addresses(addresses);
  exchange_.SetStatus("leader");
  PeerAt(10000);
  exchange_.SetStatus("follower");
  exchange_.Update(12000 * kMs, absl::Now(), &list_);
  NodeReport report;
  ASSERT_TRUE(WaitUntil([&] {
    report = Read(pair_.b.get(), 1);
    return report.application().text() == "follower";
  }));
  EXPECT_EQ(report.node(), 1u);
  EXPECT_EQ(report.admin_address(), "here:1");
  ASSERT_EQ(report.connected_size(), 1);
  EXPECT_EQ(report.connected(0), 2u);
}

}  // namespace
}  // namespace hawser::admin
