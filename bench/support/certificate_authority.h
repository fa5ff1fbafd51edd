#ifndef HAWSER_BENCH_SUPPORT_CERTIFICATE_AUTHORITY_H_
#define HAWSER_BENCH_SUPPORT_CERTIFICATE_AUTHORITY_H_

// Creates certificates at run time, for benchmarks and tests.

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <string>
#include <vector>

namespace hawser::bench {

// The names and the validity of a certificate.
struct CertificateRequest {
  std::vector<std::string> uris;
  std::vector<std::string> dns;
  // Seconds from now.
  long valid_from_s = -3600;
  long valid_to_s = 3600;
};

// A certificate, its key, and the certificate of its issuer, all in PEM format.
struct IssuedCertificate {
  std::string certificate;
  std::string key;
  std::string ca;
};

// A CertificateAuthority creates a key for itself and signs certificates with that key.
//
// Threads: thread-safe.
class CertificateAuthority {
 public:
  // The authority's own certificate is valid from `valid_s` seconds ago until `valid_s` seconds
  // from now.
  CertificateAuthority(const std::string& name, long valid_s);
  ~CertificateAuthority();
  CertificateAuthority(const CertificateAuthority&) = delete;
  CertificateAuthority& operator=(const CertificateAuthority&) = delete;

  // Returns the authority's own certificate in PEM format.
  std::string pem() const;

  // Creates a key and returns it with a certificate that the authority signed.
  IssuedCertificate Issue(const CertificateRequest& request) const;

 private:
  EVP_PKEY* const key_;
  X509* const certificate_;
};

// Creates a key and returns it with a self-signed certificate.
IssuedCertificate IssueSelfSigned(const CertificateRequest& request);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_CERTIFICATE_AUTHORITY_H_
