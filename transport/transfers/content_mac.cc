#include "transport/transfers/content_mac.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <cstddef>

namespace hawser {
namespace {

constexpr int kMacKeyBytes = 16;
constexpr int kContentMacBytes = 16;
// OpenSSL takes sizes as int.
constexpr size_t kStepBytesMax = size_t{1} << 30;

const unsigned char* AsOctets(const char* bytes) {
  return reinterpret_cast<const unsigned char*>(bytes);
}

}  // namespace

ContentMac::ContentMac(absl::string_view key) : key_(key), context_(EVP_CIPHER_CTX_new()) {
  constexpr unsigned char kIv[12] = {};
  failed_ = context_ == nullptr || EVP_EncryptInit_ex(context_, EVP_aes_128_gcm(), nullptr,
                                                      AsOctets(key_.data()), kIv) != 1;
}

ContentMac::~ContentMac() { EVP_CIPHER_CTX_free(context_); }

std::unique_ptr<ContentMac> ContentMac::WithRandomKey() {
  unsigned char key[kMacKeyBytes];
  if (RAND_bytes(key, kMacKeyBytes) != 1) return nullptr;
  return WithKey({reinterpret_cast<const char*>(key), sizeof(key)});
}

std::unique_ptr<ContentMac> ContentMac::WithKey(absl::string_view key) {
  if (key.size() != kMacKeyBytes) return nullptr;
  std::unique_ptr<ContentMac> mac(new ContentMac(key));
  // Early versions of OpenSSL 3.0 cannot copy the context, which value() needs.
  if (mac->value().empty()) return nullptr;
  return mac;
}

void ContentMac::Add(absl::string_view bytes) {
  while (!bytes.empty() && !failed_) {
    const absl::string_view step = bytes.substr(0, kStepBytesMax);
    int written = 0;
    failed_ = EVP_EncryptUpdate(context_, nullptr, &written, AsOctets(step.data()),
                                static_cast<int>(step.size())) != 1;
    bytes.remove_prefix(step.size());
  }
}

std::string ContentMac::value() const {
  const std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)> copy(EVP_CIPHER_CTX_new(),
                                                                        &EVP_CIPHER_CTX_free);
  unsigned char mac[kContentMacBytes];
  int written = 0;
  const bool ok =
      !failed_ && copy != nullptr && EVP_CIPHER_CTX_copy(copy.get(), context_) == 1 &&
      EVP_EncryptFinal_ex(copy.get(), mac, &written) == 1 &&
      EVP_CIPHER_CTX_ctrl(copy.get(), EVP_CTRL_AEAD_GET_TAG, kContentMacBytes, mac) == 1;
  return ok ? std::string(reinterpret_cast<const char*>(mac), sizeof(mac)) : "";
}

}  // namespace hawser
