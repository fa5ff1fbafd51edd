// Tests two nodes that communicate through other implementations of HTTP/2 and gRPC: a relay that
// uses gRPC's C++ library as server and client, and the proxy nghttpx.

#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/security/tls_credentials_options.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/grpc_relay.h"
#include "tests/support/loopback_address.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr char kNghttpx[] = "/usr/sbin/nghttpx";
constexpr size_t kLargeBytes = 3 * 1024 * 1024;

Options OptionsOf(NodeId node) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.tuning.redial_delay_ms_max = 100;
  options.peer_silent_ms = 10000;
  return options;
}

// Runs node 1 and node 2. Node 1 connects to node 2 through a relay or proxy; node 2 has no address
// of node 1.
class InteropTest : public ::testing::Test {
 protected:
  void Start(const Options& first, const Options& second) {
    a_ = *Transport::Create(first, &raft_a_);
    b_ = *Transport::Create(second, &raft_b_);
    ASSERT_TRUE(b_->AddPeer(1, {}).ok());
    ASSERT_TRUE(b_->Start().ok());
  }

  void Dial(const std::string& address) {
    ASSERT_TRUE(a_->AddPeer(2, {address}).ok());
    ASSERT_TRUE(a_->Start().ok());
  }

  // Expects that messages of all sizes arrive unchanged in both directions, on one stream.
  void ExpectTraffic() {
    for (RecordingRaft* raft : {&raft_a_, &raft_b_}) {
      ASSERT_TRUE(raft->WaitFor([&](const Recorded& seen) { return !seen.up.empty(); }));
    }
    const std::vector<size_t> sizes = {0, 1, 64, 1000, 16384, 65536, 200000, kLargeBytes, 10};
    std::vector<std::unique_ptr<TestAppend>> appends;
    for (size_t i = 0; i < sizes.size(); ++i) {
      appends.push_back(
          std::make_unique<TestAppend>(i, std::string(sizes[i], static_cast<char>('a' + i))));
    }
    for (const auto& append : appends) {
      EXPECT_EQ(a_->Send(2, 0, append->view()), SendResult::kAccepted);
      EXPECT_EQ(b_->Send(1, 0, append->view()), SendResult::kAccepted);
    }
    for (RecordingRaft* raft : {&raft_a_, &raft_b_}) {
      ASSERT_TRUE(raft->WaitFor(
          [&](const Recorded& seen) { return seen.messages.size() == sizes.size(); }));
      const std::vector<ReceivedMessage> messages = raft->Seen().messages;
      for (size_t i = 0; i < sizes.size(); ++i) {
        EXPECT_EQ(messages[i].index, i);
        ASSERT_EQ(messages[i].data.size(), 1u);
        EXPECT_TRUE(messages[i].data[0] == std::string(sizes[i], static_cast<char>('a' + i))) << i;
      }
    }
    EXPECT_EQ(a_->Describe().peers[0].connects, 1u);
  }

  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

TEST_F(InteropTest, MessagesPassThroughGrpcLibrary) {
  Start(OptionsOf(1), OptionsOf(2));
  const GrpcRelay relay(b_->listen_address(), {});
  Dial(relay.address());
  ExpectTraffic();
  EXPECT_GT(relay.messages(), 20u);
  a_->Stop(absl::ZeroDuration());
}

// Returns credentials of a server that requires client certificates of the CA of `set`.
std::shared_ptr<grpc::ServerCredentials> ServerWith(const CertificateSet& set) {
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_key_cert_pairs = {{set.key, set.certificate}};
  options.pem_root_certs = set.ca;
  return grpc::SslServerCredentials(options);
}

// Returns credentials of a client that does not check host names.
std::shared_ptr<grpc::ChannelCredentials> ClientWith(const CertificateSet& set) {
  namespace tls = grpc::experimental;
  tls::TlsChannelCredentialsOptions options;
  options.set_certificate_provider(std::make_shared<tls::StaticDataCertificateProvider>(
      set.ca, std::vector<tls::IdentityKeyCertPair>{{set.key, set.certificate}}));
  options.watch_root_certs();
  options.watch_identity_key_cert_pairs();
  options.set_certificate_verifier(std::make_shared<tls::NoOpCertificateVerifier>());
  options.set_check_call_host(false);
  return tls::TlsCredentials(options);
}

TEST_F(InteropTest, MessagesPassThroughGrpcLibraryWithTls) {
  const TestCa ca;
  const CertificateSet first = ca.IssueNode(1);
  const CertificateSet second = ca.IssueNode(2);
  Options options[] = {OptionsOf(1), OptionsOf(2)};
  WriteCertificates(first, "first", &options[0]);
  WriteCertificates(second, "second", &options[1]);
  Start(options[0], options[1]);
  // The relay has the keys of both nodes.
  const GrpcRelay relay(b_->listen_address(), {ServerWith(second), ClientWith(first)});
  Dial(relay.address());
  ExpectTraffic();
  a_->Stop(absl::ZeroDuration());
}

// Runs the proxy nghttpx in a separate process.
class Nghttpx {
 public:
  // Appends `frontend_options` to the address of the frontend and `more` to the command line.
  Nghttpx(const std::string& backend, const std::string& frontend_options,
          const std::vector<std::string>& more = {})
      : address_(NewLoopbackAddress()) {
    const auto with_comma = [](std::string address) {
      address[address.rfind(':')] = ',';
      return address;
    };
    std::vector<std::string> arguments = {
        kNghttpx,
        "--conf=/dev/null",
        "--single-process",
        "--no-ocsp",
        "--log-level=ERROR",
        "--accesslog-file=/dev/null",
        absl::StrCat("--frontend=", with_comma(address_), frontend_options),
        absl::StrCat("--backend=", with_comma(backend), ";;proto=h2")};
    arguments.insert(arguments.end(), more.begin(), more.end());
    std::vector<char*> argv;
    for (std::string& argument : arguments) argv.push_back(&argument[0]);
    argv.push_back(nullptr);
    process_ = fork();
    if (process_ == 0) {
      execv(kNghttpx, argv.data());
      _exit(127);
    }
  }
  ~Nghttpx() {
    kill(process_, SIGKILL);
    waitpid(process_, nullptr, 0);
  }

  const std::string& address() const { return address_; }

 private:
  const std::string address_;
  pid_t process_;
};

TEST_F(InteropTest, MessagesPassThroughProxy) {
  if (access(kNghttpx, X_OK) != 0) GTEST_SKIP() << "nghttp2-proxy is not installed";
  Start(OptionsOf(1), OptionsOf(2));
  const Nghttpx proxy(b_->listen_address(), ";no-tls");
  Dial(proxy.address());
  ExpectTraffic();
}

// The proxy has a certificate of the same CA, but the certificate does not name the peer.
TEST_F(InteropTest, ProxyWithTlsIsRefused) {
  if (access(kNghttpx, X_OK) != 0) GTEST_SKIP() << "nghttp2-proxy is not installed";
  const TestCa ca;
  Options options[] = {OptionsOf(1), OptionsOf(2)};
  WriteCertificates(ca.IssueNode(1), "first", &options[0]);
  WriteCertificates(ca.IssueNode(2), "second", &options[1]);
  Start(options[0], options[1]);
  CertificateRequest request;
  request.dns = {"proxy"};
  Options proxy_files;
  WriteCertificates(ca.Issue(request), "proxy", &proxy_files);
  const Nghttpx proxy(b_->listen_address(), "",
                      {proxy_files.tls_key_file, proxy_files.tls_certificate_file});
  Dial(proxy.address());
  const auto reason = [this] { return a_->Describe().peers[0].reason; };
  EXPECT_TRUE(WaitUntil([&] { return reason() == CloseReason::kUnauthenticated; }))
      << CloseReasonName(reason()) << ": " << a_->Describe().peers[0].reason_text;
  EXPECT_EQ(a_->Describe().peers[0].connects, 0u);
}

}  // namespace
}  // namespace hawser
