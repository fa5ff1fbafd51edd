// Tests the HTTP server of a running node: permissions, TLS, and clients that misbehave.

#include <gtest/gtest.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/log.h"
#include "tests/integration/admin_pair.h"
#include "tests/integration/descriptor_shortage.h"
#include "tests/support/test_certificates.h"
#include "tests/support/wait_until.h"
#include "transport/link/address.h"

namespace hawser {
namespace {

// A connection to a port of this machine. A read fails after 20 s.
class Connection {
 public:
  // Uses `fd` as its socket, if there is one.
  explicit Connection(const std::string& address, int fd = -1) : fd_(fd) {
    const Address parsed = *ParseAddress(address);
    SocketAddress to;
    EXPECT_TRUE(ToSocketAddress(parsed.host, parsed.port, &to));
    if (fd_ < 0) fd_ = socket(to.storage.ss_family, SOCK_STREAM, 0);
    const timeval patience{20, 0};
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    EXPECT_EQ(connect(fd_, to.get(), sizeof(to.storage)), 0);
  }
  ~Connection() { close(fd_); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void Write(const std::string& bytes) { send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL); }
  // Returns everything until the server closes the connection.
  std::string ReadAll() {
    std::string text;
    char bytes[4096];
    ssize_t count;
    while ((count = recv(fd_, bytes, sizeof(bytes), 0)) > 0) {
      text.append(bytes, static_cast<size_t>(count));
    }
    return text;
  }
  int fd() const { return fd_; }

 private:
  int fd_;
};

std::string Request(const std::string& headers = "", const std::string& path = "/health") {
  return absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n",
                      headers, "\r\n");
}

std::string Ask(const std::string& address, const std::string& request) {
  Connection connection(address);
  connection.Write(request);
  return connection.ReadAll();
}

void ExpectStatus(int status, const std::string& response) {
  EXPECT_TRUE(absl::StartsWith(response, absl::StrCat("HTTP/1.1 ", status, " "))) << response;
}

admin::AdminOptions WithPage() {
  admin::AdminOptions options;
  options.http_address = "127.0.0.1:0";
  return options;
}

TEST(AdminHttpTest, TokenIsNeededIfOneIsConfigured) {
  admin::AdminOptions options = WithPage();
  options.read_token_file = WriteAdminToken();
  const AdminPair pair(options);
  const std::string address = pair.admin->http_address();
  const std::string password = absl::Base64Escape(absl::StrCat("anybody:", kAdminToken));
  ExpectStatus(200,
               Ask(address, Request(absl::StrCat("Authorization: Bearer ", kAdminToken, "\r\n"))));
  ExpectStatus(200, Ask(address, Request(absl::StrCat("Authorization: Basic ", password, "\r\n"))));
  const std::string refused = Ask(address, Request());
  ExpectStatus(401, refused);
  EXPECT_TRUE(absl::StrContains(refused, "WWW-Authenticate: Basic"));
  for (const char* wrong : {"Bearer 0123456789abcdef-guess", "Basic x", "Basic YQ==", "Digest"}) {
    ExpectStatus(403, Ask(address, Request(absl::StrCat("Authorization: ", wrong, "\r\n"))));
  }
  EXPECT_EQ(pair.admin->refused(), 5u);
  ExpectStatus(401, Ask(address, Request("", "/streams.json")));
  const std::string token = absl::StrCat("Authorization: Bearer ", kAdminToken, "\r\n");
  const std::string json = Ask(address, Request(token, "/streams.json"));
  EXPECT_TRUE(absl::StrContains(json, "Content-Type: application/json")) << json;
}

// A probe that depended on other nodes would restart, or remove from service, the nodes that work.
TEST(AdminHttpTest, ProbesSpeakOnlyOfThisProcessAndNeedNoToken) {
  admin::AdminOptions options = WithPage();
  options.read_token_file = WriteAdminToken();
  const AdminPair pair(options);
  const std::string address = pair.admin->http_address();
  pair.b->Stop(absl::ZeroDuration());
  const std::string token = absl::StrCat("Authorization: Bearer ", kAdminToken, "\r\n");
  ASSERT_TRUE(
      WaitUntil([&] { return absl::StartsWith(Ask(address, Request(token)), "HTTP/1.1 503 "); }));
  for (const char* path : {"/live", "/ready"}) ExpectStatus(200, Ask(address, Request("", path)));
  pair.admin->SetStatus("follower\nready=0");
  EXPECT_TRUE(WaitUntil(
      [&] { return absl::StartsWith(Ask(address, Request("", "/ready")), "HTTP/1.1 503 "); }));
  ExpectStatus(200, Ask(address, Request("", "/live")));
}

TEST(AdminHttpTest, ListensOnNameWithLastDot) {
  std::string error;
  if (LookUpHost("localhost.", AF_UNSPEC, &error).empty()) GTEST_SKIP() << "localhost.: " << error;
  admin::AdminOptions options;
  options.http_address = "localhost.:0";
  const AdminPair pair(options);
  const absl::StatusOr<Address> address = ParseAddress(pair.admin->http_address());
  ASSERT_TRUE(address.ok()) << address.status();
  EXPECT_NE(address->port, 0);
}

TEST(AdminHttpTest, PageOfAnotherSiteCannotReadIt) {
  const AdminPair pair(WithPage());
  const std::string address = pair.admin->http_address();
  const auto ask_as = [&](const std::string& host) {
    return Ask(address,
               absl::StrCat("GET / HTTP/1.1\r\nHost: ", host, "\r\nConnection: close\r\n\r\n"));
  };
  for (const char* host :
       {"localhost", "localhost:8080", "127.0.0.1", "127.0.0.1:80", "[::1]:80"}) {
    ExpectStatus(200, ask_as(host));
  }
  for (const char* host : {"attacker.example", "attacker.example:80", "127.0.0.1.example"}) {
    ExpectStatus(403, ask_as(host));
  }
}

TEST(AdminHttpTest, OnlyValidTokenPermitsAnotherHost) {
  const auto request = [](const std::string& path, const std::string& authorization) {
    return absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: other.example\r\nConnection: close\r\n",
                        "Authorization: ", authorization, "\r\n\r\n");
  };
  const std::string token = absl::StrCat("Bearer ", kAdminToken);
  const std::string password = "Basic " + absl::Base64Escape(absl::StrCat("x:", kAdminToken));
  admin::AdminOptions options = WithPage();
  AdminPair pair(options);
  ExpectStatus(403, Ask(pair.admin->http_address(), request("/", token)));

  for (std::string* file : {&options.change_token_file, &options.read_token_file}) {
    *file = WriteAdminToken();
    pair.admin = *admin::AdminServer::Start(pair.a.get(), options);
    file->clear();
    const std::string address = pair.admin->http_address();
    for (const char* path : {"/", "/metrics", "/streams.json"}) {
      for (const char* wrong : {"", "x", "Bearer 0123456789abcdef-guess", "Basic YTpi"}) {
        ExpectStatus(403, Ask(address, request(path, wrong)));
      }
      ExpectStatus(200, Ask(address, request(path, token)));
      ExpectStatus(200, Ask(address, request(path, password)));
    }
  }
}

TEST(AdminHttpTest, GarbageAndLargeRequestsAreRefused) {
  const AdminPair pair(WithPage());
  const std::string address = pair.admin->http_address();
  EXPECT_FALSE(absl::StrContains(Ask(address, "\x16\x03\x01 nonsense\r\n\r\n"), " 200 "));
  EXPECT_FALSE(absl::StrContains(
      Ask(address, Request(absl::StrCat("X: ", std::string(100000, 'x'), "\r\n"))), " 200 "));
  ExpectStatus(405, Ask(address,
                        "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 999999999\r\n"
                        "Connection: close\r\n\r\n"));
  ExpectStatus(200, Ask(address, Request()));
}

TEST(AdminHttpTest, ScrapesReadTheTransportOncePerInterval) {
  admin::AdminOptions options = WithPage();
  options.interval_ms = 1000;
  const AdminPair pair(options);
  const uint64_t before = pair.admin->looks();
  const absl::Time begin = absl::Now();
  for (int i = 0; i < 100; ++i) {
    ExpectStatus(200, Ask(pair.admin->http_address(), Request("", "/metrics")));
  }
  const auto seconds = static_cast<uint64_t>(absl::ToInt64Seconds(absl::Now() - begin));
  EXPECT_LE(pair.admin->looks() - before, seconds + 2);
}

TEST(AdminHttpTest, SlowClientsDoNotBlockOthers) {
  const AdminPair pair(WithPage());
  const std::string address = pair.admin->http_address();
  std::vector<std::unique_ptr<Connection>> slow;
  for (int i = 0; i < 200; ++i) {
    slow.push_back(std::make_unique<Connection>(address));
    slow.back()->Write("GET / HTTP/1.1\r\nHost: loc");
  }
  ExpectStatus(200, Ask(address, Request()));
  // The server gives up on clients that send nothing for 10 s.
  EXPECT_FALSE(absl::StrContains(slow.front()->ReadAll(), " 200 "));
}

TEST(AdminHttpTest, EachPathHasItsOwnPageOnOneConnection) {
  const AdminPair pair(WithPage());
  const std::string address = pair.admin->http_address();
  const std::string both =
      Ask(address, "GET /live HTTP/1.1\r\nHost: localhost\r\n\r\n" + Request("", "/metrics"));
  EXPECT_TRUE(absl::StrContains(both, "\r\n\r\nlive\nHTTP/1.1 200 ")) << both;
  EXPECT_TRUE(absl::StrContains(both, "# TYPE hawser_")) << both;
  EXPECT_TRUE(WaitUntil(
      [&] { return absl::EndsWith(Ask(address, Request("", "/ready")), "\r\n\r\nready\n"); }));
}

TEST(AdminHttpTest, NodeWhoseEventLoopHangsIsLiveButNotReady) {
  std::atomic<bool> hangs{false};
  std::atomic<bool> released{false};
  AdminPair pair({});
  pair.admin.reset();
  pair.a->Call(2, "echo", "", absl::InfiniteFuture(), [&](const CallResult&) {
    hangs = true;
    WaitUntil([&] { return released.load(); });
  });
  ASSERT_TRUE(WaitUntil([&] { return hangs.load(); }));
  // The first request arrives while the server still waits for its first status.
  pair.admin = *admin::AdminServer::Start(pair.a.get(), WithPage());
  const std::string ready = Ask(pair.admin->http_address(), Request("", "/ready"));
  ExpectStatus(503, ready);
  EXPECT_TRUE(absl::EndsWith(ready, "the event loop does not respond\n")) << ready;
  ExpectStatus(200, Ask(pair.admin->http_address(), Request("", "/live")));
  released = true;
}

TEST(AdminHttpTest, PortIsTakenUntilTheServerIsDestroyed) {
  admin::AdminOptions options;
  // Other processes ask for ports on 127.0.0.1, so they do not take this one.
  options.http_address = "127.0.80.80:0";
  AdminPair pair(options);
  options.http_address = pair.admin->http_address();
  EXPECT_EQ(admin::AdminServer::Start(pair.a.get(), options).status().code(),
            absl::StatusCode::kUnavailable);
  // The server closes this connection, so the kernel remembers it for a minute.
  ExpectStatus(200, Ask(options.http_address, Request("", "/live")));
  pair.admin.reset();
  const auto next = admin::AdminServer::Start(pair.a.get(), options);
  ASSERT_TRUE(next.ok()) << next.status();
  EXPECT_EQ((*next)->http_address(), options.http_address);
}

TEST(AdminHttpTest, CallerOnIpv6LoopbackMayRead) {
  const AdminPair pair({});
  admin::AdminOptions options;
  options.http_address = "[::1]:0";
  const auto server = admin::AdminServer::Start(pair.a.get(), options);
  if (absl::IsUnavailable(server.status())) GTEST_SKIP() << server.status();
  ASSERT_TRUE(server.ok()) << server.status();
  ExpectStatus(200, Ask((*server)->http_address(), Request("", "/metrics")));
}

class AdminHttpsTest : public ::testing::Test {
 protected:
  AdminHttpsTest() {
    WriteCertificates(ca_.IssueNode(1), "http", &options_);
    options_.tls_reload_ms = 10;
    pair_ = std::make_unique<AdminPair>(options_);
  }
  // Sends a request over TLS, with the certificate in `set` unless it is nullptr. Sets
  // `server_certificate_` to the server's certificate.
  std::string AskWith(const CertificateSet* set) {
    const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(
        SSL_CTX_new(TLS_client_method()), &SSL_CTX_free);
    if (set != nullptr) {
      const std::string path = absl::StrCat(testing::TempDir(), "/client.pem");
      FILE* const file = fopen(path.c_str(), "w");
      fputs(absl::StrCat(set->certificate, set->key).c_str(), file);
      fclose(file);
      SSL_CTX_use_certificate_chain_file(context.get(), path.c_str());
      SSL_CTX_use_PrivateKey_file(context.get(), path.c_str(), SSL_FILETYPE_PEM);
    }
    Connection connection(pair_->admin->http_address());
    const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context.get()), &SSL_free);
    SSL_set_fd(ssl.get(), connection.fd());
    if (SSL_connect(ssl.get()) != 1) return "no handshake";
    X509* const certificate = SSL_get1_peer_certificate(ssl.get());
    serial_ = ASN1_INTEGER_get(X509_get0_serialNumber(certificate));
    X509_free(certificate);
    const std::string request = Request();
    SSL_write(ssl.get(), request.data(), static_cast<int>(request.size()));
    std::string text;
    char bytes[4096];
    int count;
    while ((count = SSL_read(ssl.get(), bytes, sizeof(bytes))) > 0) {
      text.append(bytes, static_cast<size_t>(count));
    }
    return text;
  }

  TestCa ca_;
  admin::AdminOptions options_ = WithPage();
  std::unique_ptr<AdminPair> pair_;
  long serial_ = 0;  // Of the certificate that the server has used last.
};

TEST_F(AdminHttpsTest, CertificateOfTheCaIsNeeded) {
  const CertificateSet member = ca_.IssueNode(2);
  ExpectStatus(200, AskWith(&member));
  ExpectStatus(401, AskWith(nullptr));
  const TestCa other("other ca");
  const CertificateSet stranger = other.IssueNode(2);
  EXPECT_FALSE(absl::StrContains(AskWith(&stranger), " 200 "));
}

TEST_F(AdminHttpsTest, NewCertificateIsUsedWithoutRestart) {
  const CertificateSet member = ca_.IssueNode(2);
  ExpectStatus(200, AskWith(&member));
  const long before = serial_;
  WriteCertificates(ca_.IssueNode(1), "http", &options_);
  EXPECT_TRUE(WaitUntil([&] {
    ExpectStatus(200, AskWith(&member));
    return serial_ != before;
  }));
}

TEST_F(AdminHttpsTest, OnlyCertificatesNamedInReadersMayRead) {
  options_.readers = {"hawser://test/2", "ops.example.org"};
  pair_->admin = *admin::AdminServer::Start(pair_->a.get(), options_);
  CertificateRequest request;
  request.dns = {"ops.example.org"};
  for (const CertificateSet& reader : {ca_.IssueNode(2), ca_.Issue(request)}) {
    ExpectStatus(200, AskWith(&reader));
  }
  const CertificateSet other = ca_.IssueNode(3);
  ExpectStatus(403, AskWith(&other));
}

class AdminShortageTest : public AdminHttpsTest {
 protected:
  void SetUp() override {
    if (!DescriptorShortage::kPossible) GTEST_SKIP() << "this sanitizer needs descriptors";
    SetLogSink([this](const LogLine& line) {
      if (absl::StrContains(line.text, "the HTTP server does not start")) http_has_failed_ = true;
    });
  }
  void TearDown() override {
    pair_.reset();
    SetLogSink(nullptr);
  }

  void ExpectBothPortsServe(const TestCa& ca) {
    const CertificateSet caller = ca.IssueNode(2);
    EXPECT_TRUE(WaitUntil([&] { return absl::StartsWith(AskWith(&caller), "HTTP/1.1 200 "); }));
    EXPECT_TRUE(WaitUntil([&] {
      admin::Admin::Stub stub(
          grpc::CreateChannel(pair_->admin->listen_address(), MakeChannelCredentials(caller)));
      admin::StreamList list;
      return stub.ListStreams(AdminPair::Context().get(), {}, &list).ok();
    }));
    EXPECT_TRUE(pair_->Delivers(10));
  }

  // Installs a certificate of `ca` while the descriptors suffice only to read its files.
  void ReloadDuringShortage(const TestCa& ca) {
    admin::AdminOptions next;
    WriteCertificates(ca.IssueNode(1), "next", &next);
    const DescriptorShortage shortage(/*spare=*/1);
    ASSERT_EQ(rename(next.tls_ca_file.c_str(), options_.tls_ca_file.c_str()), 0);
    ASSERT_EQ(rename(next.tls_key_file.c_str(), options_.tls_key_file.c_str()), 0);
    ASSERT_EQ(rename(next.tls_certificate_file.c_str(), options_.tls_certificate_file.c_str()), 0);
    EXPECT_TRUE(WaitUntil([&] { return http_has_failed_.load(); }));
    absl::SleepFor(kShortage);
  }

  static constexpr absl::Duration kShortage = absl::Milliseconds(300);
  std::atomic<bool> http_has_failed_{false};
};

TEST_F(AdminShortageTest, PortsServeAfterConnectionsHaveFoundNoDescriptor) {
  {
    const int sockets[] = {socket(AF_INET, SOCK_STREAM, 0), socket(AF_INET, SOCK_STREAM, 0)};
    const DescriptorShortage shortage(/*spare=*/0);
    const Connection to_grpc(pair_->admin->listen_address(), sockets[0]);
    const Connection to_http(pair_->admin->http_address(), sockets[1]);
    absl::SleepFor(kShortage);
  }
  ExpectBothPortsServe(ca_);
}

TEST_F(AdminShortageTest, PortsServeAfterCertificateWasRenewedMeanwhile) {
  ReloadDuringShortage(ca_);
  ExpectBothPortsServe(ca_);
}

TEST_F(AdminShortageTest, PortsServeAfterCaWasReplacedMeanwhile) {
  const TestCa next("next ca");
  ReloadDuringShortage(next);
  ExpectBothPortsServe(next);
}

}  // namespace
}  // namespace hawser
