// Tests TLS over real gRPC: which nodes may connect, and the reasons for which others are refused.

#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "tests/integration/tested_link.h"
#include "tests/support/raw_grpc.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

// Returns credentials of a client that presents the certificate of `set` and accepts any server.
std::shared_ptr<grpc::ChannelCredentials> ClientWith(const CertificateSet& set) {
  namespace tls = grpc::experimental;
  tls::TlsChannelCredentialsOptions options;
  std::vector<tls::IdentityKeyCertPair> pairs;
  if (!set.certificate.empty()) pairs.push_back({set.key, set.certificate});
  options.set_certificate_provider(
      std::make_shared<tls::StaticDataCertificateProvider>(set.ca, pairs));
  options.watch_root_certs();
  if (!pairs.empty()) options.watch_identity_key_cert_pairs();
  options.set_verify_server_certs(false);
  options.set_certificate_verifier(std::make_shared<tls::NoOpCertificateVerifier>());
  options.set_check_call_host(false);
  return tls::TlsCredentials(options);
}

// Returns credentials of a server that presents the certificate of `set` and does not request one.
std::shared_ptr<grpc::ServerCredentials> ServerWith(const CertificateSet& set) {
  grpc::SslServerCredentialsOptions options;
  options.pem_key_cert_pairs = {{set.key, set.certificate}};
  return grpc::SslServerCredentials(options);
}

// Runs node 1 and node 2, a correct peer, with certificates of one CA.
class TlsTest : public ::testing::Test {
 protected:
  Options OptionsOf(NodeId node, const CertificateSet& set) {
    Options options;
    options.node_id = node;
    options.cluster_id = "test";
    options.listen_address = "0.0.0.0:0";
    options.tuning.redial_delay_ms_max = 100;
    options.peer_silent_ms = 10000;
    options.tuning.tls_reload_ms = 20;
    WriteCertificates(set, "node" + std::to_string(node), &options);
    return OnlyTestedLink(options);
  }

  static std::string Dialed(const Transport& node) {
    const std::string& address = node.listen_address();
    return "127.0.0.1" + address.substr(address.rfind(':'));
  }

  void SetUp() override {
    a_ = *Transport::Create(OptionsOf(1, ca_.IssueNode(1)), &raft_a_);
    b_ = *Transport::Create(OptionsOf(2, ca_.IssueNode(2)), &raft_b_);
    ASSERT_TRUE(a_->AddPeer(2, {Dialed(*b_)}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {Dialed(*a_)}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(b_->Start().ok());
    ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
    ASSERT_TRUE(raft_b_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  }

  // Expects that the test did not affect the stream to the correct peer.
  void TearDown() override {
    const size_t before = raft_b_.MessageCount();
    ASSERT_EQ(a_->Send(2, 0, TestAppend(77).view()), SendResult::kAccepted);
    EXPECT_TRUE(
        raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == before + 1; }));
    EXPECT_EQ(PeerOf(2).connects, LinksOfStream()) << "the correct peer was disconnected";
  }

  PeerStatus PeerOf(NodeId node) {
    for (const PeerStatus& peer : a_->Describe().peers) {
      if (peer.node == node) return peer;
    }
    return {};
  }

  uint64_t Refused(CloseReason reason) { return a_->Describe().refused[static_cast<int>(reason)]; }

  // Connects to node 1 with the certificate of `set` and claims to be `node`. Returns the reason
  // for the refusal.
  CloseReason SayHello(const CertificateSet& set, NodeId node) {
    RawGrpcClient client(Dialed(*a_), kStreamMethod, ClientWith(set));
    if (!client.Start()) return CloseReason::kLinkError;
    Hello hello = RawHello(node, 1, 4711);
    hello.features |= kFeatureRdmaOnly;
    client.Write(FramesMessage({RawControlFrame(FrameType::kHello, EncodeHello(hello))}));
    return client.ReadGoaway();
  }

  // Makes node 1 connect to a server with `credentials` as if it were node 3. Returns the status of
  // that peer.
  PeerStatus DialNode3(const std::shared_ptr<grpc::ServerCredentials>& credentials) {
    RawGrpcServer server(
        FramesMessage({RawControlFrame(FrameType::kHello, EncodeHello(RawHello(3, 1, 4711)), 512)}),
        credentials);
    EXPECT_TRUE(a_->AddPeer(3, {server.address()}).ok());
    EXPECT_TRUE(WaitUntil([&] {
      const PeerStatus peer = PeerOf(3);
      return peer.reason != CloseReason::kNone || peer.connects > 0;
    }));
    PeerStatus peer = PeerOf(3);
    EXPECT_TRUE(a_->RemovePeer(3).ok());
    return peer;
  }

  const TestCa ca_;
  TestedLinkRaft raft_a_;
  TestedLinkRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

CertificateRequest Named(const std::string& uri) {
  CertificateRequest request;
  request.uris = {uri};
  return request;
}

TEST_F(TlsTest, MessagesArriveInBothDirections) {
  ASSERT_EQ(b_->Send(1, 0, TestAppend(1).view()), SendResult::kAccepted);
  EXPECT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == 1; }));
}

TEST_F(TlsTest, CertificateOfAnotherNodeIsRefused) {
  EXPECT_STREQ(CloseReasonName(SayHello(ca_.IssueNode(3), 2)), "unauthenticated");
  EXPECT_EQ(Refused(CloseReason::kUnauthenticated), 1u);
}

TEST_F(TlsTest, CertificateOfAnotherClusterIsRefused) {
  EXPECT_STREQ(CloseReasonName(SayHello(ca_.Issue(Named("hawser://other/2")), 2)),
               "unauthenticated");
}

TEST_F(TlsTest, CertificateWithoutIdentityIsRefused) {
  CertificateRequest request;
  request.dns = {"localhost"};
  EXPECT_STREQ(CloseReasonName(SayHello(ca_.Issue(request), 2)), "unauthenticated");
}

// The certificate is valid, but the hello names another cluster.
TEST_F(TlsTest, HelloOfAnotherClusterIsRefused) {
  RawGrpcClient client(Dialed(*a_), kStreamMethod, ClientWith(ca_.IssueNode(3)));
  ASSERT_TRUE(client.Start());
  Hello hello = RawHello(3, 1, 4711);
  hello.cluster_id = "other";
  client.Write(FramesMessage({RawControlFrame(FrameType::kHello, EncodeHello(hello))}));
  EXPECT_STREQ(CloseReasonName(client.ReadGoaway()), "wrong_cluster");
}

// The certificate is valid, but node 3 is not a peer of node 1.
TEST_F(TlsTest, ValidCertificateOfUnknownPeerIsRefused) {
  EXPECT_STREQ(CloseReasonName(SayHello(ca_.IssueNode(3), 3)), "unknown_peer");
}

TEST_F(TlsTest, ClientsWithoutValidCertificateAreRefused) {
  CertificateRequest expired = Named("hawser://test/2");
  expired.valid_to_s = -10;
  CertificateRequest future = Named("hawser://test/2");
  future.valid_from_s = 1000;
  CertificateSet none;
  none.ca = ca_.pem();
  const struct {
    const char* what;
    CertificateSet set;
  } cases[] = {{"expired", ca_.Issue(expired)},
               {"not yet valid", ca_.Issue(future)},
               {"self-signed", SelfSigned(Named("hawser://test/2"))},
               {"of another CA", TestCa().IssueNode(2)},
               {"no certificate", none}};
  for (const auto& c : cases) {
    SCOPED_TRACE(c.what);
    RawGrpcClient client(Dialed(*a_), kStreamMethod, ClientWith(c.set));
    client.Start();
    client.Write("hello");
    EXPECT_EQ(client.ReadGoaway(), CloseReason::kNone);
    const grpc::Status status = client.Finish();
    EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
  }
}

TEST_F(TlsTest, PlainTextClientIsRefused) {
  RawGrpcClient client(Dialed(*a_));
  client.Start();
  client.Write("hello");
  EXPECT_EQ(client.ReadGoaway(), CloseReason::kNone);
  const grpc::Status status = client.Finish();
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNAVAILABLE);
}

TEST_F(TlsTest, ServersWithoutValidCertificateAreRejected) {
  CertificateRequest expired = Named("hawser://test/3");
  expired.valid_to_s = -10;
  const struct {
    const char* what;
    std::shared_ptr<grpc::ServerCredentials> credentials;
    const char* expected_text;
  } cases[] = {
      {"expired", ServerWith(ca_.Issue(expired)), "ertificate"},
      {"self-signed", ServerWith(SelfSigned(Named("hawser://test/3"))), "ertificate"},
      {"of another CA", ServerWith(TestCa("other").IssueNode(3)), "ertificate"},
      {"of another node", ServerWith(ca_.IssueNode(2)),
       "the certificate is of node 2, not of node 3"},
      {"of another cluster", ServerWith(ca_.Issue(Named("hawser://other/3"))),
       "names no node of cluster \"test\""},
      {"plain text", grpc::InsecureServerCredentials(), "wrong version number"},
  };
  for (const auto& c : cases) {
    SCOPED_TRACE(c.what);
    const PeerStatus peer = DialNode3(c.credentials);
    EXPECT_STREQ(CloseReasonName(peer.reason), "unauthenticated");
    EXPECT_EQ(peer.connects, 0u);
    EXPECT_NE(peer.reason_text.find(c.expected_text), std::string::npos) << peer.reason_text;
  }
}

// A server that refuses the node's certificate only closes the connection. The error must mention
// this possible cause.
TEST_F(TlsTest, RefusalByServerIsReportedWithHint) {
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  const CertificateSet set = ca_.IssueNode(3);
  options.pem_key_cert_pairs = {{set.key, set.certificate}};
  options.pem_root_certs = TestCa("other").pem();
  const PeerStatus peer = DialNode3(grpc::SslServerCredentials(options));
  EXPECT_STREQ(CloseReasonName(peer.reason), "link_error");
  EXPECT_NE(peer.reason_text.find("or it refused our certificate"), std::string::npos)
      << peer.reason_text;
}

}  // namespace
}  // namespace hawser
