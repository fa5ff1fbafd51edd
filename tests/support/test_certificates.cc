#include "tests/support/test_certificates.h"

#include <sys/stat.h>

#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace hawser {
namespace {

constexpr long kCaValidSeconds = 7200;

CertificateSet SetOf(bench::IssuedCertificate issued) {
  return {std::move(issued.certificate), std::move(issued.key), std::move(issued.ca)};
}

// Replaces the file atomically.
void WriteFile(const std::string& path, const std::string& bytes) {
  {
    std::ofstream file(path + ".new", std::ios::binary | std::ios::trunc);
    file << bytes;
  }
  HAWSER_CHECK(std::rename((path + ".new").c_str(), path.c_str()) == 0);
}

}  // namespace

TestCa::TestCa(const std::string& name) : authority_(name, kCaValidSeconds) {}

CertificateSet TestCa::Issue(const CertificateRequest& request) const {
  return SetOf(authority_.Issue(request));
}

CertificateSet TestCa::IssueNode(NodeId node) const {
  CertificateRequest request;
  request.uris = {IdentityUri("test", node)};
  return Issue(request);
}

CertificateSet SelfSigned(const CertificateRequest& request) {
  return SetOf(bench::IssueSelfSigned(request));
}

void WriteCertificates(const CertificateSet& set, const std::string& name, Options* options) {
  const char* directory = std::getenv("TEST_TMPDIR");
  const std::string base = absl::StrCat(directory == nullptr ? "/tmp" : directory, "/", name);
  options->tls_certificate_file = base + ".crt";
  options->tls_key_file = base + ".key";
  options->tls_ca_file = base + ".ca";
  WriteFile(options->tls_certificate_file, set.certificate);
  WriteFile(options->tls_key_file, set.key);
  chmod(options->tls_key_file.c_str(), 0600);
  WriteFile(options->tls_ca_file, set.ca);
}

}  // namespace hawser
