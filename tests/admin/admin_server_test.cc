// Tests what the admin server reports and logs, and its limits for callers.

#include <grpcpp/grpcpp.h>
#include <grpcpp/health_check_service_interface.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/mutex.h"
#include "tests/integration/admin_pair.h"
#include "tests/support/raw_http2.h"
#include "tests/support/wait_until.h"

namespace hawser::admin {
namespace {

using grpc::StatusCode;
using Lines = std::vector<std::string>;

// Collects the log lines of the admin server of node 1, with CALLER for the address of a caller.
class AdminLog {
 public:
  AdminLog() {
    SetLogSink([shared = shared_](const LogLine& line) {
      if (line.node != 1 || !absl::StartsWith(line.text, "admin: ")) return;
      std::string text(line.text);
      const size_t caller = text.find("ipv4:127.0.0.1:");
      if (caller != std::string::npos) {
        text.replace(caller, text.find(' ', caller) - caller, "CALLER");
      }
      MutexLock lock(&shared->mu);
      shared->lines.push_back(absl::StrCat(LogLevelName(line.level), " ", text));
    });
  }
  ~AdminLog() { SetLogSink(nullptr); }
  AdminLog(const AdminLog&) = delete;
  AdminLog& operator=(const AdminLog&) = delete;

  Lines lines() const {
    MutexLock lock(&shared_->mu);
    return shared_->lines;
  }

 private:
  struct Shared {
    Mutex mu;
    Lines lines ABSL_GUARDED_BY(mu);
  };
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
};

class AdminServerTest : public ::testing::Test {
 protected:
  static AdminOptions ServerOptions() {
    AdminOptions options;
    options.http_address = "127.0.0.1:0";
    options.read_token_file = options.change_token_file = WriteAdminToken();
    options.interval_ms = 10;
    options.watchers_max = 1;
    return options;
  }
  static std::unique_ptr<grpc::ClientContext> Permitted() {
    return AdminPair::Context(kAdminToken);
  }
  // Calls a method that changes the stream to `node`.
  template <typename Request, typename Response>
  StatusCode Change(grpc::Status (Admin::Stub::*method)(grpc::ClientContext*, const Request&,
                                                        Response*),
                    uint64_t node, Request request = {}) {
    request.set_node(node);
    Response response;
    const auto context = Permitted();
    return (*stub_.*method)(&*context, request, &response).error_code();
  }
  // Calls ListStreams with a request that has an unknown field of 128 to 16383 `bytes`.
  StatusCode ListWithPadding(grpc::ClientContext* context, size_t bytes) {
    const std::string head = {'\x7a', static_cast<char>(bytes % 128 + 128),
                              static_cast<char>(bytes / 128)};
    ListStreamsRequest request;
    EXPECT_TRUE(request.ParseFromString(head + std::string(bytes, 'x')));
    StreamList list;
    return stub_->ListStreams(context, request, &list).error_code();
  }

  AdminLog log_;
  AdminPair pair_{ServerOptions()};
  std::unique_ptr<Admin::Stub> stub_ = pair_.Stub();
};

TEST_F(AdminServerTest, OnlyChangesThatSucceedAreLogged) {
  PinStreamRequest pin;
  pin.set_link(LINK_GRPC);
  for (const uint64_t node : {99, 2}) {
    const StatusCode expected = node == 2 ? StatusCode::OK : StatusCode::NOT_FOUND;
    EXPECT_EQ(Change(&Admin::Stub::PinStream, node, pin), expected);
    EXPECT_EQ(Change(&Admin::Stub::ReleaseStream, node), expected);
    EXPECT_EQ(Change(&Admin::Stub::DrainStream, node), expected);
    EXPECT_EQ(Change(&Admin::Stub::ResumeStream, node), expected);
  }
  EXPECT_EQ(
      log_.lines(),
      (Lines{"info admin: CALLER pinned node 2 to grpc", "info admin: CALLER released node 2",
             "info admin: CALLER started to drain node 2", "info admin: CALLER resumed node 2"}));
}

TEST_F(AdminServerTest, LinesAndEventsHaveTheNameOfAPeerAlsoAfterItsRemoval) {
  const auto peer_is = [this](bool not_member) {
    StreamList list;
    return stub_->ListStreams(Permitted().get(), {}, &list).ok() &&
           list.streams(0).name() == "two" && list.streams(0).not_member() == not_member;
  };
  ASSERT_TRUE(pair_.a->SetMembers(0, {{1, true, "one"}, {2, true, "two"}}).ok());
  ASSERT_TRUE(WaitUntil([&] { return peer_is(false); }));
  ASSERT_TRUE(pair_.a->SetMembers(0, {{1, true, "one"}}).ok());
  ASSERT_TRUE(WaitUntil([&] { return peer_is(true); }));
  EXPECT_EQ(Change(&Admin::Stub::ReleaseStream, 2), StatusCode::OK);
  EXPECT_EQ(log_.lines(), Lines{"info admin: CALLER released node two"});
  ASSERT_TRUE(pair_.a->RemovePeer(2).ok());
  History history;
  ASSERT_TRUE(WaitUntil([&] {
    return stub_->GetHistory(Permitted().get(), {}, &history).ok() &&
           history.events().rbegin()->what() == "removed";
  }));
  for (const Event& event : history.events()) {
    EXPECT_EQ(event.name(), event.node() == 2 ? "two" : "") << event.what();
  }
}

TEST_F(AdminServerTest, LinesOnStderrBeginWithTheNameOfTheNode) {
  ASSERT_TRUE(pair_.a->SetMembers(0, {{1, true, "one"}, {2, true, "two"}}).ok());
  SetLogSink(nullptr);
  EXPECT_TRUE(WaitUntil([this] {
    testing::internal::CaptureStderr();
    Change(&Admin::Stub::ReleaseStream, 2);
    return absl::StrContains(testing::internal::GetCapturedStderr(), " node one info: admin: ");
  }));
}

TEST_F(AdminServerTest, LinesNameTheClusterIfAnotherOneHasTheSameNode) {
  RecordingRaft raft;
  Options options;
  options.node_id = 1;
  options.cluster_id = "other";
  const auto other = Transport::Create(options, &raft);
  ASSERT_TRUE(other.ok()) << other.status();
  EXPECT_EQ(Change(&Admin::Stub::ReleaseStream, 2), StatusCode::OK);
  RawTcp connection(pair_.admin->http_address());
  ASSERT_TRUE(connection.Send("GET / HTTP/1.0\r\n\r\n"));
  ASSERT_TRUE(connection.WaitClosed());
  ASSERT_EQ(log_.lines().size(), 2u);
  EXPECT_EQ(log_.lines()[0], "info admin: CALLER released node 2 (cluster test)");
  EXPECT_TRUE(absl::EndsWith(log_.lines()[1], "permits it (cluster test)")) << log_.lines()[1];
}

TEST_F(AdminServerTest, FirstRefusedCallAndEveryHundredthAfterItAreLogged) {
  for (size_t calls = 1; calls <= 101; ++calls) {
    History history;
    ASSERT_EQ(stub_->GetHistory(AdminPair::Context().get(), {}, &history).error_code(),
              StatusCode::UNAUTHENTICATED);
    ASSERT_EQ(log_.lines().size(), calls <= 100 ? 1u : 2u);
  }
  EXPECT_EQ(log_.lines()[1],
            "warning admin: refused GetHistory from CALLER (101 so far): reading needs a token or "
            "a certificate that permits it");
}

TEST_F(AdminServerTest, FirstRefusedHttpRequestAndEveryHundredthAfterItAreLogged) {
  for (size_t requests = 1; requests <= 101; ++requests) {
    RawTcp connection(pair_.admin->http_address());
    ASSERT_TRUE(connection.Send("GET / HTTP/1.0\r\n\r\n"));
    ASSERT_TRUE(connection.WaitClosed());
    ASSERT_EQ(log_.lines().size(), requests <= 100 ? 1u : 2u);
  }
  EXPECT_EQ(log_.lines()[1],
            "warning admin: refused an HTTP request from CALLER (101 so far): reading needs a "
            "token or a certificate that permits it");
}

TEST_F(AdminServerTest, HistoryAndMetricsAreReadWithToken) {
  Metrics metrics;
  EXPECT_EQ(stub_->GetMetrics(AdminPair::Context().get(), {}, &metrics).error_code(),
            StatusCode::UNAUTHENTICATED);
  ASSERT_TRUE(stub_->GetMetrics(Permitted().get(), {}, &metrics).ok());
  EXPECT_TRUE(absl::StrContains(metrics.text(), "peer=\"2\"")) << metrics.text();
  History history;
  ASSERT_TRUE(WaitUntil([&] {
    return stub_->GetHistory(Permitted().get(), {}, &history).ok() && history.events_size() > 0;
  }));
  EXPECT_EQ(history.events(0).node(), 2u);
  EXPECT_EQ(history.events(0).what(), "connected");
}

TEST_F(AdminServerTest, DiagnosisMeasuresOnlyOnRequest) {
  DiagnoseStreamRequest request;
  request.set_node(99);
  Diagnosis diagnosis;
  const auto diagnose = [&](const std::string& token) {
    return stub_->DiagnoseStream(AdminPair::Context(token).get(), request, &diagnosis).error_code();
  };
  EXPECT_EQ(diagnose(kAdminToken), StatusCode::NOT_FOUND);
  request.set_node(2);
  EXPECT_EQ(diagnose(""), StatusCode::UNAUTHENTICATED);
  ASSERT_EQ(diagnose(kAdminToken), StatusCode::OK);
  EXPECT_EQ(diagnosis.node().node(), 1u);
  ASSERT_EQ(diagnosis.stream().node(), 2u);
  EXPECT_EQ(pair_.a->Describe().peers[0].links[0].measured.state,
            hawser::LinkMeasurement::State::kNone);
  request.set_measure(true);
  ASSERT_EQ(diagnose(kAdminToken), StatusCode::OK);
  EXPECT_EQ(diagnosis.stream().node(), 2u);
  request.set_measure(false);
  EXPECT_TRUE(WaitUntil([&] {
    return diagnose(kAdminToken) == StatusCode::OK && diagnosis.stream().links(0).has_measured();
  }));
}

TEST_F(AdminServerTest, ReportOfTheNodeHasItsAddresses) {
  StreamList list;
  // The first status can be older than the addresses.
  ASSERT_TRUE(WaitUntil([&] {
    return stub_->ListStreams(Permitted().get(), {}, &list).ok() &&
           !list.cluster().members(0).report().admin_address().empty();
  }));
  const NodeReport& report = list.cluster().members(0).report();
  EXPECT_EQ(report.admin_address(), pair_.admin->listen_address());
  EXPECT_EQ(report.http_address(), pair_.admin->http_address());
  EXPECT_FALSE(report.uses_tls());
}

TEST_F(AdminServerTest, UpdatesHaveAscendingNumbersAndTimes) {
  WatchStreamsRequest request;
  request.set_counters(true);
  const auto context = Permitted();
  const auto reader = stub_->WatchStreams(context.get(), request);
  StreamsUpdate last;
  for (int i = 0; i < 3; ++i) {
    StreamsUpdate update;
    ASSERT_TRUE(reader->Read(&update));
    EXPECT_GT(update.number(), last.number());
    EXPECT_GT(update.taken_ns(), last.taken_ns());
    last = update;
  }
}

TEST_F(AdminServerTest, WatcherAboveTheLimitIsRefusedUntilAnotherOneLeaves) {
  StreamsUpdate update;
  const auto first = Permitted();
  const auto reader = stub_->WatchStreams(first.get(), {});
  ASSERT_TRUE(reader->Read(&update));
  const auto second = Permitted();
  const auto refused = stub_->WatchStreams(second.get(), {});
  ASSERT_FALSE(refused->Read(&update));
  EXPECT_EQ(refused->Finish().error_code(), StatusCode::RESOURCE_EXHAUSTED);
  first->TryCancel();
  EXPECT_TRUE(WaitUntil([&] {
    const auto context = Permitted();
    return stub_->WatchStreams(context.get(), {})->Read(&update);
  }));
}

TEST_F(AdminServerTest, LargeAndCompressedRequestsAreRefused) {
  EXPECT_EQ(ListWithPadding(Permitted().get(), 4000), StatusCode::OK);
  EXPECT_EQ(ListWithPadding(Permitted().get(), 4200), StatusCode::RESOURCE_EXHAUSTED);
  const auto compressed = Permitted();
  compressed->set_compression_algorithm(GRPC_COMPRESS_GZIP);
  EXPECT_NE(ListWithPadding(compressed.get(), 4000), StatusCode::OK);
}

TEST_F(AdminServerTest, ConnectionAllows32CallsAnd16KibOfMetadata) {
  RawTcp connection(pair_.admin->listen_address());
  ASSERT_TRUE(connection.Send(kHttp2Preface));
  Http2Frame frame;
  ASSERT_TRUE(connection.Read(&frame));
  ASSERT_EQ(frame.type, kHttp2Settings);
  // A setting has an id of two bytes and a value of four.
  std::map<std::string, std::string> settings;
  for (size_t at = 0; at + 6 <= frame.body.size(); at += 6) {
    settings[frame.body.substr(at, 2)] = frame.body.substr(at + 2, 4);
  }
  const std::string max_concurrent_streams("\0\3", 2);
  const std::string max_header_list_size("\0\6", 2);
  EXPECT_EQ(settings[max_concurrent_streams], BigEndian32(32));
  EXPECT_EQ(settings[max_header_list_size], BigEndian32(16 * 1024));
}

TEST_F(AdminServerTest, OtherServersOfTheProcessGetNoHealthService) {
  EXPECT_FALSE(grpc::DefaultHealthCheckServiceEnabled());
}

}  // namespace
}  // namespace hawser::admin
