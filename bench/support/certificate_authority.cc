#include "bench/support/certificate_authority.h"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <atomic>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace hawser::bench {
namespace {

EVP_PKEY* NewKey() {
  EVP_PKEY* key = EVP_EC_gen("P-256");
  HAWSER_CHECK(key != nullptr);
  return key;
}

std::string TakeText(BIO* bio) {
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(bio, &bytes));
  std::string text(bytes, size);
  BIO_free(bio);
  return text;
}

std::string ToPem(X509* certificate) {
  BIO* bio = BIO_new(BIO_s_mem());
  HAWSER_CHECK(PEM_write_bio_X509(bio, certificate) == 1);
  return TakeText(bio);
}

std::string ToPem(EVP_PKEY* key) {
  BIO* bio = BIO_new(BIO_s_mem());
  HAWSER_CHECK(PEM_write_bio_PrivateKey(bio, key, nullptr, nullptr, 0, nullptr, nullptr) == 1);
  return TakeText(bio);
}

void AddExtension(X509* certificate, int nid, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, certificate, certificate, nullptr, nullptr, 0);
  X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str());
  HAWSER_CHECK(extension != nullptr);
  X509_add_ext(certificate, extension, -1);
  X509_EXTENSION_free(extension);
}

// Returns an unsigned certificate for `key`.
X509* NewCertificate(EVP_PKEY* key, const std::string& common_name, long from_s, long to_s) {
  static std::atomic<long> serial{1};
  X509* certificate = X509_new();
  X509_set_version(certificate, X509_VERSION_3);
  ASN1_INTEGER_set(X509_get_serialNumber(certificate), serial++);
  X509_gmtime_adj(X509_getm_notBefore(certificate), from_s);
  X509_gmtime_adj(X509_getm_notAfter(certificate), to_s);
  X509_set_pubkey(certificate, key);
  X509_NAME* const subject = X509_NAME_new();
  const auto* const text = reinterpret_cast<const unsigned char*>(common_name.c_str());
  X509_NAME_add_entry_by_txt(subject, "CN", MBSTRING_ASC, text, -1, -1, 0);
  X509_set_subject_name(certificate, subject);
  X509_NAME_free(subject);
  return certificate;
}

IssuedCertificate Make(const CertificateRequest& request, X509* issuer, EVP_PKEY* issuer_key) {
  EVP_PKEY* key = NewKey();
  X509* certificate = NewCertificate(key, "node", request.valid_from_s, request.valid_to_s);
  std::string names;
  for (const std::string& uri : request.uris) absl::StrAppend(&names, ",URI:", uri);
  for (const std::string& dns : request.dns) absl::StrAppend(&names, ",DNS:", dns);
  if (!names.empty()) AddExtension(certificate, NID_subject_alt_name, names.substr(1));
  X509* const signer = issuer == nullptr ? certificate : issuer;
  X509_set_issuer_name(certificate, X509_get_subject_name(signer));
  HAWSER_CHECK(X509_sign(certificate, issuer == nullptr ? key : issuer_key, EVP_sha256()) != 0);
  IssuedCertificate set = {ToPem(certificate), ToPem(key), ToPem(signer)};
  X509_free(certificate);
  EVP_PKEY_free(key);
  return set;
}

}  // namespace

CertificateAuthority::CertificateAuthority(const std::string& name, long valid_s)
    : key_(NewKey()), certificate_(NewCertificate(key_, name, -valid_s, valid_s)) {
  X509_set_issuer_name(certificate_, X509_get_subject_name(certificate_));
  AddExtension(certificate_, NID_basic_constraints, "critical,CA:TRUE");
  AddExtension(certificate_, NID_subject_key_identifier, "hash");
  HAWSER_CHECK(X509_sign(certificate_, key_, EVP_sha256()) != 0);
}

CertificateAuthority::~CertificateAuthority() {
  X509_free(certificate_);
  EVP_PKEY_free(key_);
}

std::string CertificateAuthority::pem() const { return ToPem(certificate_); }

IssuedCertificate CertificateAuthority::Issue(const CertificateRequest& request) const {
  return Make(request, certificate_, key_);
}

IssuedCertificate IssueSelfSigned(const CertificateRequest& request) {
  return Make(request, nullptr, nullptr);
}

}  // namespace hawser::bench
