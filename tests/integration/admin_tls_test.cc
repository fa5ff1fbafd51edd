// Tests that certificates decide who can use an admin server with TLS.

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "admin/server/admin_port.h"
#include "base/log.h"
#include "tests/integration/admin_pair.h"
#include "tests/support/test_certificates.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

using grpc::StatusCode;

class AdminTlsTest : public ::testing::Test {
 protected:
  AdminTlsTest() {
    WriteCertificates(ca_.IssueNode(1), "admin", &options_);
    options_.changers = {"ops.example.org"};
    options_.interval_ms = 10;
    options_.tls_reload_ms = 10;
    pair_ = std::make_unique<AdminPair>(options_);
  }
  std::unique_ptr<admin::Admin::Stub> StubOf(const CertificateSet& set) {
    return admin::Admin::NewStub(
        grpc::CreateChannel(pair_->admin->listen_address(), MakeChannelCredentials(set)));
  }
  CertificateSet Named(const TestCa& ca, const std::string& dns) {
    CertificateRequest request;
    request.dns = {dns};
    return ca.Issue(request);
  }
  static StatusCode List(admin::Admin::Stub* stub) {
    admin::StreamList list;
    return stub->ListStreams(AdminPair::Context().get(), {}, &list).error_code();
  }
  static StatusCode Pin(admin::Admin::Stub* stub, const std::string& token = "") {
    admin::PinStreamRequest request;
    request.set_node(2);
    request.set_link(admin::LINK_GRPC);
    admin::PinStreamResponse response;
    return stub->PinStream(AdminPair::Context(token).get(), request, &response).error_code();
  }

  TestCa ca_;
  admin::AdminOptions options_;
  std::unique_ptr<AdminPair> pair_;
};

TEST_F(AdminTlsTest, OnlyNamedCertificateMayChangeStreams) {
  const auto ops = StubOf(Named(ca_, "ops.example.org"));
  EXPECT_EQ(List(ops.get()), StatusCode::OK);
  EXPECT_EQ(Pin(ops.get()), StatusCode::OK);
  const auto node = StubOf(ca_.IssueNode(2));
  EXPECT_EQ(List(node.get()), StatusCode::OK);
  EXPECT_EQ(Pin(node.get()), StatusCode::PERMISSION_DENIED);
  EXPECT_EQ(Pin(node.get(), "0123456789abcdef-guess"), StatusCode::PERMISSION_DENIED);
}

TEST_F(AdminTlsTest, UnknownAndExpiredCertificatesAreRefused) {
  const TestCa other("other ca");
  CertificateSet stranger = Named(other, "ops.example.org");
  stranger.ca = ca_.pem();
  EXPECT_EQ(List(StubOf(stranger).get()), StatusCode::UNAVAILABLE);
  CertificateRequest expired;
  expired.dns = {"ops.example.org"};
  expired.valid_to_s = -60;
  EXPECT_EQ(List(StubOf(ca_.Issue(expired)).get()), StatusCode::UNAVAILABLE);
  const auto plain = pair_->Stub();
  EXPECT_EQ(List(plain.get()), StatusCode::UNAVAILABLE);
  EXPECT_EQ(Pin(plain.get()), StatusCode::UNAVAILABLE);
}

TEST_F(AdminTlsTest, OpenConnectionWorksUntilItsCaIsRemoved) {
  const TestCa next("next ca");
  const auto trusting_both = [&](CertificateSet set) {
    set.ca = ca_.pem() + next.pem();
    return set;
  };
  const CertificateSet new_ops = Named(next, "ops.example.org");
  const auto new_ops_may_pin = [&] { return Pin(StubOf(new_ops).get()) == StatusCode::OK; };
  const auto old_ops = StubOf(trusting_both(Named(ca_, "ops.example.org")));
  const auto context = AdminPair::Context();
  admin::WatchStreamsRequest request;
  request.set_counters(true);
  const auto watch = old_ops->WatchStreams(context.get(), request);
  admin::StreamsUpdate update;
  ASSERT_TRUE(watch->Read(&update));

  WriteCertificates(trusting_both(next.IssueNode(1)), "admin", &options_);
  ASSERT_TRUE(WaitUntil(new_ops_may_pin));
  EXPECT_EQ(Pin(old_ops.get()), StatusCode::OK);
  const uint64_t later = pair_->admin->looks() + 10;
  while (update.number() < later) ASSERT_TRUE(watch->Read(&update));

  WriteCertificates(next.IssueNode(1), "admin", &options_);
  ASSERT_TRUE(WaitUntil([&] { return !watch->Read(&update); }));
  EXPECT_NE(watch->Finish().error_code(), StatusCode::DEADLINE_EXCEEDED);
  EXPECT_TRUE(WaitUntil(new_ops_may_pin));
  EXPECT_EQ(Pin(old_ops.get()), StatusCode::UNAVAILABLE);
}

TEST_F(AdminTlsTest, CaThatIsCommentedOutCountsAsRemoved) {
  const TestCa other("other ca");
  CertificateSet node = ca_.IssueNode(1);
  CertificateSet caller = Named(other, "ops.example.org");
  node.ca = caller.ca = other.pem() + ca_.pem();
  WriteCertificates(node, "admin", &options_);
  const auto stub = StubOf(caller);
  ASSERT_TRUE(WaitUntil([&] { return List(stub.get()) == StatusCode::OK; }));
  node.ca.insert(0, "#");
  WriteCertificates(node, "admin", &options_);
  EXPECT_TRUE(WaitUntil([&] { return List(stub.get()) == StatusCode::UNAVAILABLE; }));
}

TEST_F(AdminTlsTest, PortServesAfterCaIsReplacedDespiteRival) {
  // This socket shares the port with the first server, but would not with a second listener.
  const int rival = socket(AF_INET, SOCK_STREAM, 0);
  const auto share = [rival](int on) {
    EXPECT_EQ(setsockopt(rival, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)), 0);
  };
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t bytes = sizeof(address);
  ASSERT_EQ(bind(rival, reinterpret_cast<sockaddr*>(&address), bytes), 0);
  ASSERT_EQ(getsockname(rival, reinterpret_cast<sockaddr*>(&address), &bytes), 0);
  options_.listen_address = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  share(1);
  pair_ = std::make_unique<AdminPair>(options_);
  share(0);

  const auto failed = std::make_shared<std::atomic<bool>>(false);
  SetLogSink([failed](const LogLine& line) {
    if (absl::StrContains(line.text, "the gRPC server does not start")) *failed = true;
  });
  const TestCa next("next ca");
  WriteCertificates(next.IssueNode(1), "admin", &options_);
  if (admin::kGrpcListens) {
    // gRPC gives up its port, and gets it back when the rival allows that.
    EXPECT_TRUE(WaitUntil([&] { return failed->load(); }));
    share(1);
  }
  SetLogSink(nullptr);
  const CertificateSet caller = next.IssueNode(2);
  EXPECT_TRUE(WaitUntil([&] { return List(StubOf(caller).get()) == StatusCode::OK; }));
  close(rival);
}

TEST_F(AdminTlsTest, CertificatesOfAnotherNodeAreRefusedAtStart) {
  WriteCertificates(ca_.IssueNode(2), "other", &options_);
  EXPECT_EQ(admin::AdminServer::Start(pair_->a.get(), options_).status().code(),
            absl::StatusCode::kInvalidArgument);
}

TEST_F(AdminTlsTest, CertificateWithoutUriIsAcceptedWithTlsIdentities) {
  WriteCertificates(Named(ca_, "db-1.example.org"), "named", &options_);
  EXPECT_FALSE(admin::AdminServer::Start(pair_->a.get(), options_).ok());
  options_.tls_identities = {{"db-1.example.org", 1}};
  EXPECT_TRUE(admin::AdminServer::Start(pair_->a.get(), options_).ok());
}

TEST_F(AdminTlsTest, ReportOfTheNodeSaysThatItUsesTls) {
  const auto stub = StubOf(ca_.IssueNode(2));
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  admin::StreamList list;
  // The first status can be older than the addresses.
  while (list.cluster().members().empty() ||
         list.cluster().members(0).report().admin_address().empty()) {
    ASSERT_TRUE(std::chrono::steady_clock::now() < deadline);
    ASSERT_TRUE(stub->ListStreams(AdminPair::Context().get(), {}, &list).ok());
  }
  EXPECT_TRUE(list.cluster().members(0).report().uses_tls());
}

}  // namespace
}  // namespace hawser
