#ifndef HAWSER_TESTS_SUPPORT_BROKEN_OPENSSL_H_
#define HAWSER_TESTS_SUPPORT_BROKEN_OPENSSL_H_

// Imitates a machine whose OpenSSL asks for a provider that is not installed.

#include <openssl/crypto.h>
#include <openssl/evp.h>

namespace hawser {

// Leaves the calling thread without any algorithm of OpenSSL while it exists.
class BrokenOpenSsl {
 public:
  BrokenOpenSsl() : context_(OSSL_LIB_CTX_new()), before_(OSSL_LIB_CTX_set0_default(context_)) {
    EVP_set_default_properties(context_, "fips=yes");
  }
  ~BrokenOpenSsl() {
    OSSL_LIB_CTX_set0_default(before_);
    OSSL_LIB_CTX_free(context_);
  }
  BrokenOpenSsl(const BrokenOpenSsl&) = delete;
  BrokenOpenSsl& operator=(const BrokenOpenSsl&) = delete;

 private:
  OSSL_LIB_CTX* const context_;
  OSSL_LIB_CTX* const before_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SUPPORT_BROKEN_OPENSSL_H_
