#ifndef HAWSER_TESTS_SUPPORT_TEST_CERTIFICATES_H_
#define HAWSER_TESTS_SUPPORT_TEST_CERTIFICATES_H_

// Issues certificates for tests, valid and invalid ones.

#include <string>

#include "bench/support/certificate_authority.h"
#include "transport/link/security/certificates.h"
#include "transport/options.h"

namespace hawser {

using bench::CertificateRequest;

// A certificate authority with its own key.
class TestCa {
 public:
  explicit TestCa(const std::string& name = "test ca");

  // Returns the certificate of the authority, in PEM.
  std::string pem() const { return authority_.pem(); }

  // Issues a key and a certificate. The `ca` of the result is the certificate of this authority.
  CertificateSet Issue(const CertificateRequest& request) const;
  // Issues a certificate for node `node` of the cluster "test".
  CertificateSet IssueNode(NodeId node) const;

 private:
  const bench::CertificateAuthority authority_;
};

// Returns a certificate that is signed with its own key.
CertificateSet SelfSigned(const CertificateRequest& request);

// Writes `set` to files whose names begin with `name` in the test's directory, and sets their paths
// in `options`. Replaces existing files.
void WriteCertificates(const CertificateSet& set, const std::string& name, Options* options);

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_TEST_CERTIFICATES_H_
