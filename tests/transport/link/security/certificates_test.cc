#include "transport/link/security/certificates.h"

#include <gtest/gtest.h>
#include <openssl/conf.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <fstream>
#include <memory>
#include <string>

#include "tests/support/broken_openssl.h"
#include "tests/support/test_certificates.h"
#include "tests/transport/link/security/certificate_chain.h"

namespace hawser {
namespace {

std::string ErrorOf(const CertificateSet& set) {
  const auto facts = CheckCertificates(set);
  EXPECT_EQ(facts.status().code(), absl::StatusCode::kInvalidArgument);
  // An error that stays in OpenSSL's queue would make the next TLS call of this thread fail.
  EXPECT_EQ(ERR_peek_error(), 0u) << facts.status();
  return std::string(facts.status().message());
}

void ExpectError(const CertificateSet& set, const std::string& option, const std::string& words) {
  const std::string error = ErrorOf(set);
  EXPECT_EQ(error.substr(0, option.size()), option) << error;
  EXPECT_NE(error.find(words), std::string::npos) << error;
}

class CertificatesTest : public ::testing::Test {
 protected:
  const TestCa ca_;
  CertificateSet good_ = ca_.IssueNode(1);
};

TEST_F(CertificatesTest, ValidCertificateYieldsNamesAndExpiry) {
  CertificateRequest request;
  request.uris = {"hawser://test/1", "spiffe://x/y"};
  request.dns = {"db-1.example"};
  const auto facts = CheckCertificates(ca_.Issue(request));
  ASSERT_TRUE(facts.ok()) << facts.status();
  EXPECT_EQ(facts->names.uris, request.uris);
  EXPECT_EQ(facts->names.dns, request.dns);
  const absl::Duration left = facts->expiry.time - absl::Now();
  EXPECT_GT(left, absl::Minutes(59));
  EXPECT_LE(left, absl::Minutes(60));
}

TEST_F(CertificatesTest, FileThatCannotBeParsedIsRefused) {
  for (const std::string bytes : {"", "nonsense", "-----BEGIN CERTIFICATE-----\nAAAA\n"}) {
    CertificateSet set = good_;
    set.certificate = bytes;
    ExpectError(set, "tls_certificate_file", "not a valid PEM certificate");
    set = good_;
    set.key = bytes;
    ExpectError(set, "tls_key_file", "not a PEM key");
    set = good_;
    set.ca = bytes;
    ExpectError(set, "tls_ca_file", "not a valid PEM certificate");
  }
}

// A file can be truncated if it is read while it is being copied.
TEST_F(CertificatesTest, TruncatedCaBundleIsRefused) {
  good_.ca += TestCa("second").pem().substr(0, 200);
  ExpectError(good_, "tls_ca_file", "not a valid PEM certificate");
}

TEST_F(CertificatesTest, KeyOfAnotherCertificateIsRefused) {
  good_.key = ca_.IssueNode(1).key;
  ExpectError(good_, "tls_key_file", "does not match tls_certificate_file");
}

TEST_F(CertificatesTest, ExpiredCertificateIsRefused) {
  CertificateRequest request;
  request.valid_to_s = -10;
  ExpectError(ca_.Issue(request), "tls_certificate_file", "expired");
}

TEST_F(CertificatesTest, CertificateThatIsNotYetValidIsRefused) {
  CertificateRequest request;
  request.valid_from_s = 1000;
  ExpectError(ca_.Issue(request), "tls_certificate_file", "not yet valid");
}

TEST_F(CertificatesTest, CertificateOfAnotherCaIsRefused) {
  good_.ca = TestCa("another").pem();
  ExpectError(good_, "tls_certificate_file", "cannot be verified with tls_ca_file");
}

// While a CA is being replaced, the file contains the old and the new CA.
TEST_F(CertificatesTest, AllCasInBundleAreTrusted) {
  const TestCa next("next");
  good_.ca = next.pem() + good_.ca;
  EXPECT_TRUE(CheckCertificates(good_).ok());
  CertificateSet renewed = next.IssueNode(1);
  renewed.ca = good_.ca;
  EXPECT_TRUE(CheckCertificates(renewed).ok());
}

TEST_F(CertificatesTest, FactsContainExpiry) {
  const auto facts = CheckCertificates(good_);
  ASSERT_TRUE(facts.ok());
  EXPECT_GT(facts->expiry.time, absl::Now());
}

// Returns the certificate of a node that `issuer` has issued, verified by `issuer` alone.
CertificateSet IssuedBy(const CertificateHolder& issuer, unsigned key_bits = 0) {
  const CertificateHolder node(key_bits, "node", "hawser://test/1", &issuer);
  return {node.certificate(), node.key(), issuer.certificate()};
}

TEST(CertificateChainTest, IntermediateCaIsTrustedWithoutRoot) {
  const CertificateHolder root(0, "root", "", nullptr);
  const CertificateHolder intermediate(0, "intermediate", "", &root);
  CertificateSet set = IssuedBy(intermediate);
  EXPECT_TRUE(CheckCertificates(set).ok()) << CheckCertificates(set).status();
  set.certificate += intermediate.certificate();
  EXPECT_TRUE(CheckCertificates(set).ok()) << CheckCertificates(set).status();
}

// Expects that `set` expires in about `minutes`, together with the CA `ca`.
void ExpectExpiry(const CertificateSet& set, int minutes, const std::string& ca) {
  const auto facts = CheckCertificates(set);
  ASSERT_TRUE(facts.ok()) << facts.status();
  EXPECT_NEAR(absl::ToDoubleMinutes(facts->expiry.time - absl::Now()), minutes, 1);
  EXPECT_EQ(facts->expiry.ca, ca);
}

TEST(CertificateChainTest, ExpiryIsTheFirstOneInTheChain) {
  CertificateHolder root(0, "root", "", nullptr);
  CertificateHolder intermediate(0, "intermediate", "", &root);
  root.ExpireIn(1800, nullptr);
  intermediate.ExpireIn(2400, &root);
  CertificateSet set = IssuedBy(intermediate);
  ExpectExpiry(set, 40, "/CN=intermediate");
  set.certificate += intermediate.certificate();
  set.ca = root.certificate();
  ExpectExpiry(set, 30, "/CN=root");
}

TEST(CertificateChainTest, UnusedOrExtendedCaDoesNotShortenExpiry) {
  CertificateHolder unused(0, "unused", "", nullptr);
  CertificateHolder root(0, "root", "", nullptr);
  unused.ExpireIn(600, nullptr);
  root.ExpireIn(1200, nullptr);
  CertificateSet set = IssuedBy(root);
  const std::string early = unused.certificate() + root.certificate();
  root.ExpireIn(7200, nullptr);
  for (const std::string& ca : {early + root.certificate(), root.certificate() + early}) {
    set.ca = ca;
    ExpectExpiry(set, 60, "");
  }
}

TEST(CertificateChainTest, WrongOrderIsNamed) {
  const CertificateHolder root(0, "root", "", nullptr);
  CertificateSet set = IssuedBy(root);
  set.certificate = root.certificate() + set.certificate;
  ExpectError(set, "tls_certificate_file", "number 2 in the file");
}

TEST(CertificateStrengthTest, KeyTooShortForTlsIsRefused) {
  const CertificateHolder root(0, "root", "", nullptr);
  EXPECT_TRUE(CheckCertificates(IssuedBy(root)).ok());
  ExpectError(IssuedBy(root, 512), "tls_certificate_file", "key too small");
}

// Every handshake would fail.
TEST(CertificateStrengthTest, CaWithShortKeyIsRefused) {
  const CertificateHolder root(512, "root", "", nullptr);
  ExpectError(IssuedBy(root), "tls_certificate_file", "CA certificate key too weak for security");
}

TEST(CertificateStrengthTest, OnlyKeysThatHandshakesCanUseAreAccepted) {
  const CertificateHolder root(0, "root", "", nullptr);
  const auto with = [&root](const char* curve) {
    const CertificateHolder node(0, "node", "hawser://test/1", &root, curve);
    return CertificateSet{node.certificate(), node.key(), root.certificate()};
  };
  EXPECT_TRUE(CheckCertificates(with("P-384")).ok());
  EXPECT_TRUE(CheckCertificates(IssuedBy(root, 2048)).ok());
  ExpectError(with("secp256k1"), "tls_certificate_file", "handshake with these files fails");
}

TEST_F(CertificatesTest, OwnCertificateAsOnlyCaIsRefused) {
  good_.ca = good_.certificate;
  ExpectError(good_, "tls_ca_file", "not that of its CA");
  good_.ca += ca_.IssueNode(2).certificate;
  EXPECT_TRUE(CheckCertificates(good_).ok()) << "a list of trusted nodes";
}

TEST(CertificateFormatTest, ErrorNamesTheFormat) {
  const CertificateHolder root(0, "root", "", nullptr);
  CertificateSet set = IssuedBy(root);
  set.key = root.key("secret");
  ExpectError(set, "tls_key_file", "protected by a password");
  set.key = "\x30\x82\x04\xbd";
  ExpectError(set, "tls_key_file", "not a PEM key; the file is in DER");
  set.certificate = "\xff\xfe-";
  ExpectError(set, "tls_certificate_file", "UTF-16");
  set.certificate = "LS0tLS1CRUdJTiBD";
  ExpectError(set, "tls_certificate_file", "base64");
  set.certificate = "  " + root.certificate();
  ExpectError(set, "tls_certificate_file", "start of a line");
  set.certificate = "-----BEGIN CERTIFICATE REQUEST-----\n";
  ExpectError(set, "tls_certificate_file", "signing request");
}

TEST_F(CertificatesTest, CaWithTheSameNameAndAnotherKeyIsRefused) {
  good_.ca = TestCa().pem();
  ExpectError(good_, "tls_certificate_file", "signature failure");
}

TEST(CertificateChainTest, RootVerifiesTheNodeOnlyWithTheIntermediateCa) {
  const CertificateHolder root(0, "root", "", nullptr);
  const CertificateHolder intermediate(0, "intermediate", "", &root);
  CertificateSet set = IssuedBy(intermediate);
  set.ca = root.certificate();
  EXPECT_EQ(ErrorOf(set),
            "tls_certificate_file: the certificate cannot be verified with tls_ca_file: unable to "
            "get local issuer certificate");
  set.certificate += intermediate.certificate();
  EXPECT_TRUE(CheckCertificates(set).ok()) << CheckCertificates(set).status();
}

// A node as the server of a TLS connection in memory, and a client that would accept anything.
class TlsSettingsTest : public CertificatesTest {
 protected:
  TlsSettingsTest() {
    SSL_CTX_set_security_level(lenient_.get(), 0);
    SSL_CTX_use_certificate(lenient_.get(), SSL_CTX_get0_certificate(node_.get()));
    SSL_CTX_use_PrivateKey(lenient_.get(), SSL_CTX_get0_privatekey(node_.get()));
  }
  ~TlsSettingsTest() override { ERR_clear_error(); }

  // Makes a new connection, on which the client offers only `version` and `ciphers`. Returns true
  // if the server accepts it.
  bool Connect(int version, const char* ciphers = "ALL") {
    ERR_clear_error();
    client_.reset(SSL_new(lenient_.get()));
    server_.reset(SSL_new(node_.get()));
    SSL_set_min_proto_version(client_.get(), version);
    SSL_set_max_proto_version(client_.get(), version);
    EXPECT_EQ(SSL_set_cipher_list(client_.get(), ciphers), 1);
    BIO* ends[2] = {};
    BIO_new_bio_pair(&ends[0], kBufferBytes, &ends[1], kBufferBytes);
    SSL_set_bio(client_.get(), ends[0], ends[0]);
    SSL_set_bio(server_.get(), ends[1], ends[1]);
    for (int round = 0; round < 4; ++round) {
      SSL_connect(client_.get());
      if (SSL_accept(server_.get()) != 1 && ERR_peek_error() != 0) return false;
    }
    return SSL_is_init_finished(server_.get()) == 1;
  }
  // Lets `end` process what has arrived. Returns the number of bytes of data.
  static int Read(SSL* end) {
    char byte;
    return SSL_read(end, &byte, 1);
  }

  static constexpr int kBufferBytes = 64 * 1024;
  std::shared_ptr<SSL_CTX> node_ = CheckCertificates(good_)->tls;
  const std::shared_ptr<SSL_CTX> lenient_{SSL_CTX_new(TLS_method()), &SSL_CTX_free};
  std::unique_ptr<SSL, decltype(&SSL_free)> client_{nullptr, &SSL_free};
  std::unique_ptr<SSL, decltype(&SSL_free)> server_{nullptr, &SSL_free};
};

TEST_F(TlsSettingsTest, OldVersionsAndCiphersAreRefused) {
  EXPECT_TRUE(Connect(TLS1_3_VERSION));
  EXPECT_TRUE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-AES128-GCM-SHA256"));
  EXPECT_TRUE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-CHACHA20-POLY1305"));
  EXPECT_FALSE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-AES128-SHA"));
  EXPECT_FALSE(Connect(TLS1_1_VERSION));
  EXPECT_EQ(ERR_GET_REASON(ERR_peek_error()), SSL_R_UNSUPPORTED_PROTOCOL);
}

TEST_F(TlsSettingsTest, VersionsCanBeLimited) {
  node_ = CheckCertificates(good_, {{"1.3"}, {}})->tls;
  EXPECT_TRUE(Connect(TLS1_3_VERSION));
  EXPECT_FALSE(Connect(TLS1_2_VERSION));
  node_ = CheckCertificates(good_, {{"1.2"}, {}})->tls;
  EXPECT_FALSE(Connect(TLS1_3_VERSION));
  EXPECT_TRUE(Connect(TLS1_2_VERSION));
}

TEST_F(TlsSettingsTest, CipherSuitesAreLimitedForTheirVersionAndNeverAdded) {
  node_ =
      CheckCertificates(
          good_,
          {{}, {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA"}})
          ->tls;
  EXPECT_TRUE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-AES256-GCM-SHA384"));
  EXPECT_FALSE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-CHACHA20-POLY1305"));
  EXPECT_FALSE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-AES128-SHA"));
  EXPECT_TRUE(Connect(TLS1_3_VERSION));
  node_ = CheckCertificates(good_, {{}, {"TLS_CHACHA20_POLY1305_SHA256"}})->tls;
  ASSERT_TRUE(Connect(TLS1_3_VERSION));
  EXPECT_STREQ(SSL_get_cipher_name(client_.get()), "TLS_CHACHA20_POLY1305_SHA256");
}

TEST_F(TlsSettingsTest, LimitsThatLeaveNoCipherSuiteAreRefused) {
  for (const char* const suite : {"AES256", "TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA",
                                  "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"}) {
    const absl::Status status = CheckCertificates(good_, {{"1.2"}, {suite}}).status();
    EXPECT_EQ(status.message().find("tls_cipher_suites: "), 0u) << status;
  }
}

class SystemPolicyTest : public TlsSettingsTest {
 protected:
  ~SystemPolicyTest() override { CONF_modules_finish(); }

  // Gives the node its settings on a system whose openssl.cnf has the line `policy`.
  absl::Status UsePolicy(const std::string& policy, const TlsLimits& limits = {}) {
    const std::string path = ::testing::TempDir() + "/policy.cnf";
    std::ofstream(path) << "openssl_conf=init\n[init]\nssl_conf=ssl\n[ssl]\n"
                        << "system_default=policy\n[policy]\n"
                        << policy << "\n";
    EXPECT_EQ(CONF_modules_load_file(path.c_str(), nullptr, 0), 1);
    const auto facts = CheckCertificates(good_, limits);
    if (facts.ok()) node_ = facts->tls;
    return facts.status();
  }
};

TEST_F(SystemPolicyTest, MinimumVersionIsKept) {
  ASSERT_TRUE(UsePolicy("MinProtocol=TLSv1.3").ok());
  EXPECT_FALSE(Connect(TLS1_2_VERSION));
  EXPECT_TRUE(Connect(TLS1_3_VERSION));
}

TEST_F(SystemPolicyTest, OnlyTheStrongSuitesOfThePolicyAreUsed) {
  ASSERT_TRUE(UsePolicy("CipherString=ECDHE+AES256").ok());
  EXPECT_TRUE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-AES256-GCM-SHA384"));
  EXPECT_FALSE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-CHACHA20-POLY1305"));
  EXPECT_FALSE(Connect(TLS1_2_VERSION, "ECDHE-ECDSA-AES256-SHA"));
}

TEST_F(SystemPolicyTest, OptionsThatThePolicyForbidsAreRefused) {
  for (const char* const policy : {"MinProtocol=TLSv1.3", "Protocol=-TLSv1.2"}) {
    const absl::Status status = UsePolicy(policy, {{"1.2"}, {}});
    EXPECT_NE(status.message().find("openssl.cnf"), std::string::npos) << status;
  }
}

TEST_F(TlsSettingsTest, ClientGetsNoSessionThatItCouldResume) {
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    ASSERT_TRUE(Connect(version));
    Read(client_.get());
    EXPECT_EQ(SSL_SESSION_is_resumable(SSL_get_session(client_.get())), 0) << version;
  }
}

TEST_F(TlsSettingsTest, ClientLearnsWhichCaTheNodeAccepts) {
  ASSERT_TRUE(Connect(TLS1_3_VERSION));
  const STACK_OF(X509_NAME)* const names = SSL_get0_peer_CA_list(client_.get());
  ASSERT_EQ(sk_X509_NAME_num(names), 1);
  char name[64];
  EXPECT_STREQ(X509_NAME_oneline(sk_X509_NAME_value(names, 0), name, sizeof(name)), "/CN=test ca");
}

TEST_F(TlsSettingsTest, WriteThatDoesNotFitSendsAPart) {
  ASSERT_TRUE(Connect(TLS1_3_VERSION));
  const std::string bytes(2 * kBufferBytes, 'x');
  EXPECT_GT(SSL_write(server_.get(), bytes.data(), 2 * kBufferBytes), 0);
}

// Each read of a socket is a system call.
TEST_F(TlsSettingsTest, SeveralFullRecordsAreReadAtOnce) {
  ASSERT_TRUE(Connect(TLS1_3_VERSION));
  constexpr int kBytes = 3 * 16 * 1024;
  ASSERT_EQ(SSL_write(client_.get(), std::string(kBytes, 'x').data(), kBytes), kBytes);
  ASSERT_EQ(Read(server_.get()), 1);
  EXPECT_EQ(BIO_ctrl_pending(SSL_get_rbio(server_.get())), 0u);
}

TEST_F(CertificatesTest, OpenSslWithoutAlgorithmsIsReportedWithItsReason) {
  const BrokenOpenSsl broken;
  const absl::Status status = CheckCertificates(good_).status();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(status.message().find("unsupported"), std::string::npos) << status;
  EXPECT_EQ(ERR_peek_error(), 0u);
}

}  // namespace
}  // namespace hawser
