#ifndef HAWSER_TRANSPORT_LINK_SECURITY_CERTIFICATES_H_
#define HAWSER_TRANSPORT_LINK_SECURITY_CERTIFICATES_H_

// Checks that a certificate, its key and the CA belong together. No I/O; OpenSSL reads the clock.

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "transport/link/security/identity.h"

struct ssl_ctx_st;
struct stack_st_X509;
struct x509_st;

namespace hawser {

// The certificates and the key that a node uses to prove its identity and to verify its peers. Each
// string is in PEM format.
struct CertificateSet {
  std::string certificate;  // The node's certificate, followed by any intermediate certificates.
  std::string key;          // The private key of the node's certificate.
  std::string ca;           // One or more certificates of CAs, which can be intermediate CAs.
};

// See Options::tls_versions and Options::tls_cipher_suites.
struct TlsLimits {
  std::vector<std::string> versions;
  std::vector<std::string> cipher_suites;
};

// When a certificate can no longer be verified.
struct Expiry {
  absl::Time time;
  std::string ca;  // The subject of the CA that expires then; empty if the certificate itself does.
};

struct CertificateFacts {
  CertificateNames names;
  Expiry expiry;
  // The OpenSSL settings for clients and servers that use the certificates: TLS 1.2 or later, ALPN
  // `h2`, and certificates on both sides that the CA verifies. Host names are not checked, because
  // NodeOf determines which node a certificate identifies. Sessions are never resumed, because that
  // would skip the check of the certificates.
  std::shared_ptr<ssl_ctx_st> tls;
};

// Returns what is known about the certificate. Returns InvalidArgument, with the name of
// the option, unless all of `set` can be parsed, the key matches the certificate, TLS accepts its
// strength, and the CA verifies the certificate, now, for both clients and servers. `limits`
// must leave a cipher suite. Returns FailedPrecondition if OpenSSL itself does not work.
absl::StatusOr<CertificateFacts> CheckCertificates(const CertificateSet& set,
                                                   const TlsLimits& limits = {});

// Checks the files of a client. Returns errors like those of CheckCertificates.
absl::Status CheckClientCertificate(const CertificateSet& set);

// Returns Unauthenticated, with the reason, unless the settings `tls` verify the certificate of a
// peer now.
absl::Status CheckPeerChain(ssl_ctx_st* tls, const CertificateChain& chain);

// Returns the URIs and DNS names among the subject alternative names of an OpenSSL certificate.
CertificateNames NamesOf(const x509_st* certificate);

// Returns further references to the certificates in a stack of OpenSSL.
CertificateChain ShareChain(const stack_st_X509* certificates);

// Returns when the settings `tls` stop accepting the first certificate of `verified`, which is the
// chain with which they have verified it.
Expiry ExpiryOf(ssl_ctx_st* tls, CertificateChain verified);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_SECURITY_CERTIFICATES_H_
