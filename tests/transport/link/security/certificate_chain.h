#ifndef HAWSER_TESTS_TRANSPORT_LINK_SECURITY_CERTIFICATE_CHAIN_H_
#define HAWSER_TESTS_TRANSPORT_LINK_SECURITY_CERTIFICATE_CHAIN_H_

// Issues certificates over several CAs, with keys of any size.

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <string>

namespace hawser {

// A certificate with its key. A CertificateHolder without an issuer signs its own certificate.
class CertificateHolder {
 public:
  // Creates an RSA key of `key_bits` bits, or a key for `curve` if `key_bits` is 0. `uri`
  // is the URI of a node; CAs have none. `issuer` can be nullptr.
  CertificateHolder(unsigned key_bits, const std::string& name, const std::string& uri,
                    const CertificateHolder* issuer, const char* curve = "P-256");
  ~CertificateHolder();
  CertificateHolder(const CertificateHolder&) = delete;
  CertificateHolder& operator=(const CertificateHolder&) = delete;

  // Signs the certificate again, so that it expires in `seconds`. `issuer` can be nullptr.
  void ExpireIn(int seconds, const CertificateHolder* issuer);

  // Return the certificate and the key in PEM format. The key is encrypted unless `password` is
  // empty.
  std::string certificate() const;
  std::string key(const std::string& password = "") const;

 private:
  EVP_PKEY* const key_;
  X509* const certificate_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_SECURITY_CERTIFICATE_CHAIN_H_
