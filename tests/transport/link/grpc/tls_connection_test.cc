// Tests the order, the timeouts and the results of the TLS handshakes of a GrpcProvider, with a
// stopped clock.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "absl/time/clock.h"
#include "tests/support/raw_http2.h"
#include "tests/support/test_certificates.h"
#include "tests/transport/link/grpc/provider_fixture.h"
#include "tests/transport/link/grpc/raw_server.h"
#include "transport/link/security/certificates.h"

namespace hawser {
namespace {

using Tls = std::unique_ptr<SSL, void (*)(SSL*)>;

Tls MakeTls(SSL_CTX* context, int socket) {
  fcntl(socket, F_SETFL, O_NONBLOCK);
  Tls tls(SSL_new(context), &SSL_free);
  SSL_set_fd(tls.get(), socket);
  return tls;
}

bool Write(const Tls& tls, const std::string& bytes) {
  return SSL_write(tls.get(), bytes.data(), static_cast<int>(bytes.size())) > 0;
}

// A client that has sent the first message of its handshake.
struct Client {
  Client(const std::string& address, SSL_CTX* context)
      : tcp(address), tls(MakeTls(context, tcp.descriptor())) {
    SSL_connect(tls.get());
  }

  RawTcp tcp;
  const Tls tls;
};

class TlsConnectionTest : public StoppedClockFixture {
 protected:
  void SetUp() override {
    options_.node_id = 1;
    options_.cluster_id = "test";
    WriteCertificates(ca_.IssueNode(1), "stopped_clock", &options_);
    Start();
  }

  // Returns a client that has just sent the last message of its handshake.
  std::unique_ptr<Client> ShakeHands() {
    auto client = std::make_unique<Client>(address(), context_.get());
    EXPECT_TRUE(PollUntil([&] { return SSL_connect(client->tls.get()) == 1; }));
    return client;
  }
  // Makes a call that arrives together with the end of the handshake.
  std::unique_ptr<Client> Call() {
    auto client = ShakeHands();
    CallOn(*client);
    return client;
  }
  // Returns the user of the new link.
  const LinkUser& CallOn(const Client& client) {
    const size_t before = users_.size();
    EXPECT_TRUE(Write(client.tls, Http2CallOpening(kGrpcMethod)));
    EXPECT_TRUE(PollUntil([&] { return users_.size() == before + 1; }));
    return *users_.at(before);
  }

  // Dials server_, and returns the connection when the first message of the handshake has arrived.
  std::unique_ptr<RawConnection> Dial(LinkUser* user) {
    user->link = provider_->Dial(server_.address(), user);
    std::unique_ptr<RawConnection> connection;
    PollUntil([&] {
      if (connection == nullptr) connection = server_.Accept();
      return connection != nullptr && Has(connection->descriptor(), POLLIN);
    });
    Settle();
    return connection;
  }

  const TestCa ca_;
  std::shared_ptr<SSL_CTX> context_ = CheckCertificates(ca_.IssueNode(2))->tls;
  const RawServer server_{"127.0.0.1", 0};
};

TEST_F(TlsConnectionTest, FrameThatHasArrivedIsDeliveredAfterWriteHasFailed) {
  auto client = Call();
  Settle();
  ASSERT_TRUE(Write(client->tls, Http2Data(GrpcMessageHead(7) + "\x0a\x05hello")));
  ASSERT_TRUE(AwaitDelivery(client->tcp.descriptor()));
  client.reset();
  ASSERT_TRUE(SendUntilUnwritable(*users_.at(0)));
  ASSERT_TRUE(PollUntil([&] { return !users_[0]->down.empty(); }));
  EXPECT_EQ(users_[0]->frames, std::vector<std::string>{"hello"});
}

TEST_F(TlsConnectionTest, ReloadExpiresLinksOfConnectionsThatAreStillOpening) {
  const auto open = Call();
  const auto before_call = ShakeHands();
  const Client in_handshake(address(), context_.get());
  ASSERT_TRUE(PollUntil([&] { return Has(in_handshake.tcp.descriptor(), POLLIN); }));
  LinkUser dialer;
  const auto dialed = Dial(&dialer);

  Options same_paths;
  WriteCertificates(ca_.IssueNode(1), "stopped_clock", &same_paths);
  ASSERT_TRUE(PollUntil([&] { return users_.at(0)->expiring == 1; }));

  EXPECT_EQ(dialer.expiring, 1);
  EXPECT_EQ(CallOn(*before_call).expiring, 1);
  ASSERT_TRUE(PollUntil([&] { return SSL_connect(in_handshake.tls.get()) == 1; }));
  EXPECT_EQ(CallOn(in_handshake).expiring, 1);
  const auto after_reload = ShakeHands();
  EXPECT_EQ(CallOn(*after_reload).expiring, 0);
}

TEST_F(TlsConnectionTest, IdentityHasNodeAndValidityOfCertificate) {
  const absl::Time before = absl::Now() - absl::Seconds(2);
  context_ = CheckCertificates(ca_.IssueNode(3))->tls;
  const auto client = Call();
  const LinkIdentity& identity = users_.at(0)->link->identity();
  EXPECT_EQ(identity.node, 3u);
  // Certificates of tests are valid for an hour.
  EXPECT_GE(identity.certificate_expires, before + absl::Hours(1));
  EXPECT_LE(identity.certificate_expires, absl::Now() + absl::Hours(1));
  EXPECT_GE(identity.certificate_valid, identity.certificate_expires - absl::Now());
  EXPECT_LE(identity.certificate_valid, absl::Hours(1));
}

TEST_F(TlsConnectionTest, IdentitySaysWhyCertificateProvesNoNode) {
  CertificateRequest request;
  request.uris = {"hawser://test/nobody"};
  context_ = CheckCertificates(ca_.Issue(request))->tls;
  const auto client = Call();
  const LinkIdentity& identity = users_.at(0)->link->identity();
  EXPECT_EQ(identity.node, 0u);
  EXPECT_NE(identity.text.find("has no valid node id"), std::string::npos) << identity.text;
}

TEST_F(TlsConnectionTest, ClientWhoseLastStepWaitsForThisNodeGetsFullTimeForItsCall) {
  const auto client = ShakeHands();
  ASSERT_TRUE(AwaitEvent());
  poller_->Dispatch();
  stopped_ns_ += 6000 * kMs;
  Advance(999);
  EXPECT_TRUE(refused_.empty());
  Advance(1);
  EXPECT_EQ(refused_, std::vector<CloseReason>{CloseReason::kHelloTimeout});
}

TEST_F(TlsConnectionTest, NinthHandshakeWaitsUntilOthersAreIdleOrHaveTimedOut) {
  std::vector<std::unique_ptr<Client>> clients;
  const auto answered = [&clients] {
    return std::count_if(clients.begin(), clients.end(),
                         [](const auto& client) { return Has(client->tcp.descriptor(), POLLIN); });
  };
  for (int round = 0; round < 2; ++round) {
    clients.clear();
    refused_.clear();
    for (int i = 0; i < 9; ++i) clients.push_back(std::make_unique<Client>(address(), &*context_));
    ASSERT_TRUE(PollUntil([&] { return answered() >= 8; }));
    Advance(4);
    ASSERT_EQ(answered(), 8);
    Advance(1);
    ASSERT_TRUE(PollUntil([&] { return answered() == 9; }));
    // A handshake may take five times hello_timeout_ms.
    Advance(4994);
    EXPECT_TRUE(refused_.empty());
    Advance(6);
    ASSERT_EQ(refused_, std::vector<CloseReason>(9, CloseReason::kHelloTimeout));
  }
}

TEST_F(TlsConnectionTest, HandshakeIsKeptForTwoTimeoutsAfterItsAttempt) {
  LinkUser user;
  const auto connection = Dial(&user);
  ASSERT_NE(connection, nullptr);
  Advance(900);
  EXPECT_NE(user.down, "");
  Advance(1999);
  EXPECT_FALSE(IsClosed(connection->descriptor()));
  Advance(1);
  EXPECT_TRUE(PollUntil([&] { return IsClosed(connection->descriptor()); }));
}

TEST_F(TlsConnectionTest, HandshakeThatUserAbandonsIsKeptOnlyIfItsAttemptHasEnded) {
  LinkUser user;
  const auto abandoned = Dial(&user);
  ASSERT_NE(abandoned, nullptr);
  user.Close();
  ASSERT_TRUE(PollUntil([&] { return IsClosed(abandoned->descriptor()); }));
  const auto kept = Dial(&user);
  stopped_ns_ += 900 * kMs;
  user.Close();
  Settle();
  EXPECT_EQ(provider_->Dial(server_.address(), &user)->earlier_attempts_ns(), 900 * kMs);
}

TEST_F(TlsConnectionTest, ResponseThatArrivesBetweenAttemptsIsUsed) {
  LinkUser user;
  const auto connection = Dial(&user);
  ASSERT_NE(connection, nullptr);
  Advance(900);
  const Tls tls = MakeTls(context_.get(), connection->descriptor());
  SSL_accept(tls.get());
  Settle();
  user.link = provider_->Dial(server_.address(), &user);
  EXPECT_TRUE(PollUntil([&] { return user.up; }));
}

TEST_F(TlsConnectionTest, ContinuedHandshakeBelongsToOneAttemptOfFullLength) {
  LinkUser first;
  const auto connection = Dial(&first);
  Advance(900);
  LinkUser second;
  second.link = provider_->Dial(server_.address(), &second);
  LinkUser third;
  EXPECT_EQ(provider_->Dial(server_.address(), &third)->earlier_attempts_ns(), 0);
  Advance(899);
  EXPECT_EQ(second.down, "");
  Advance(1);
  EXPECT_NE(second.down, "");
}

TEST_F(TlsConnectionTest, CertificateIsSuspectedOnlyIfServerClosesBeforeFirstFrame) {
  const std::string fields =
      Http2Field(":status", "200") + Http2Field("content-type", "application/grpc");
  const std::string response = Http2Frame{kHttp2Settings, 0, 0, ""}.ToBytes() +
                               Http2Frame{kHttp2Headers, kHttp2EndHeaders, 1, fields}.ToBytes() +
                               Http2Data(GrpcMessageHead(7) + "\x0a\x05hello");
  for (const bool responds : {false, true}) {
    LinkUser user;
    const auto connection = Dial(&user);
    ASSERT_NE(connection, nullptr);
    const Tls tls = MakeTls(context_.get(), connection->descriptor());
    ASSERT_TRUE(PollUntil([&] { return SSL_accept(tls.get()) == 1; }));
    ASSERT_TRUE(!responds || Write(tls, response));
    shutdown(connection->descriptor(), SHUT_WR);
    ASSERT_TRUE(PollUntil([&] { return !user.down.empty(); }));
    EXPECT_EQ(user.down, std::string("the peer closed the connection") +
                             (responds ? "" : " (or it refused our certificate)"));
  }
}

TEST_F(TlsConnectionTest, ShutdownSendsCloseNotify) {
  const auto client = Call();
  provider_->Shutdown();
  fcntl(client->tcp.descriptor(), F_SETFL, 0);
  char bytes[4096];
  int result = 1;
  while (result > 0) result = SSL_read(client->tls.get(), bytes, sizeof(bytes));
  EXPECT_EQ(SSL_get_error(client->tls.get(), result), SSL_ERROR_ZERO_RETURN);
}

TEST_F(TlsConnectionTest, OutdatedConnectionEndsOnlyWhenNewFilesRefuseItsPeer) {
  const auto client = Call();
  const LinkUser& user = *users_.at(0);
  Options same_paths;
  WriteCertificates(ca_.IssueNode(1), "stopped_clock", &same_paths);
  ASSERT_TRUE(PollUntil([&] { return user.expiring == 1; }));
  Advance(2 * int64_t{options_.tuning.tls_renew_ms});
  EXPECT_EQ(user.down, "");

  WriteCertificates(TestCa("next").IssueNode(1), "stopped_clock", &same_paths);
  ASSERT_TRUE(PollUntil([&] { return user.expiring == 2; }));
  Advance(options_.tuning.tls_renew_ms - 1);
  EXPECT_EQ(user.down, "");
  Advance(1);
  EXPECT_NE(user.down.find("cannot be verified with tls_ca_file"), std::string::npos) << user.down;
}

TEST_F(TlsConnectionTest, IdentityExpiresWithTheCaOfThePeer) {
  CertificateRequest request;
  request.uris = {"hawser://test/2"};
  request.valid_to_s = 1000000;
  context_ = CheckCertificates(ca_.Issue(request))->tls;
  const auto client = Call();
  // The CAs of tests are valid for two hours.
  EXPECT_GT(users_.at(0)->link->identity().certificate_valid, absl::Hours(1));
  EXPECT_LE(users_.at(0)->link->identity().certificate_valid, absl::Hours(2));
}

}  // namespace
}  // namespace hawser
