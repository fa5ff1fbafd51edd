#include "transport/link/security/certificates.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/test_certificates.h"
#include "tests/transport/link/security/certificate_chain.h"

namespace hawser {
namespace {

std::string ErrorOf(const CertificateSet& set) {
  const auto facts = CheckCertificates(set);
  EXPECT_EQ(facts.status().code(), absl::StatusCode::kInvalidArgument);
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
  const absl::Duration left = facts->not_after - absl::Now();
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
  EXPECT_GT(facts->not_after, absl::Now());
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

}  // namespace
}  // namespace hawser
