#include "transport/link/rdma/aes_gcm.h"

#include <openssl/core_dispatch.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/provider.h>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "base/check.h"

namespace hawser {
namespace {

constexpr char kCipherName[] = "AES-256-GCM";

// Returns the table of functions of AES-256-GCM among the ciphers of a provider.
const OSSL_DISPATCH* FindGcm(const OSSL_ALGORITHM* ciphers) {
  for (const OSSL_ALGORITHM* cipher = ciphers;; ++cipher) {
    HAWSER_CHECK(cipher != nullptr && cipher->algorithm_names != nullptr);
    for (const absl::string_view name : absl::StrSplit(cipher->algorithm_names, ':')) {
      if (absl::EqualsIgnoreCase(name, kCipherName)) return cipher->implementation;
    }
  }
}

const OSSL_DISPATCH* EntryOf(const OSSL_DISPATCH* table, int function) {
  while (table->function_id != function) HAWSER_CHECK((table++)->function_id != 0);
  return table;
}

// Returns parameters that refer to a tag.
std::array<OSSL_PARAM, 2> TagAt(char* tag) {
  return {{OSSL_PARAM_octet_string(OSSL_CIPHER_PARAM_AEAD_TAG, tag, AesGcm::kTagBytes),
           OSSL_PARAM_END}};
}

}  // namespace

struct AesGcm::Functions {
  Functions() : cipher(EVP_CIPHER_fetch(nullptr, kCipherName, nullptr), EVP_CIPHER_free) {
    HAWSER_CHECK(cipher != nullptr);
    const OSSL_PROVIDER* const provider = EVP_CIPHER_get0_provider(cipher.get());
    provider_context = OSSL_PROVIDER_get0_provider_ctx(provider);
    int no_cache = 0;
    const OSSL_ALGORITHM* const ciphers =
        OSSL_PROVIDER_query_operation(provider, OSSL_OP_CIPHER, &no_cache);
    const OSSL_DISPATCH* const table = FindGcm(ciphers);
    create = OSSL_FUNC_cipher_newctx(EntryOf(table, OSSL_FUNC_CIPHER_NEWCTX));
    destroy = OSSL_FUNC_cipher_freectx(EntryOf(table, OSSL_FUNC_CIPHER_FREECTX));
    encrypt = OSSL_FUNC_cipher_encrypt_init(EntryOf(table, OSSL_FUNC_CIPHER_ENCRYPT_INIT));
    decrypt = OSSL_FUNC_cipher_decrypt_init(EntryOf(table, OSSL_FUNC_CIPHER_DECRYPT_INIT));
    update = OSSL_FUNC_cipher_update(EntryOf(table, OSSL_FUNC_CIPHER_UPDATE));
    finish = OSSL_FUNC_cipher_final(EntryOf(table, OSSL_FUNC_CIPHER_FINAL));
    get = OSSL_FUNC_cipher_get_ctx_params(EntryOf(table, OSSL_FUNC_CIPHER_GET_CTX_PARAMS));
    OSSL_PROVIDER_unquery_operation(provider, OSSL_OP_CIPHER, ciphers);
  }

  std::unique_ptr<EVP_CIPHER, void (*)(EVP_CIPHER*)> cipher;  // Keeps the provider loaded.
  void* provider_context;
  OSSL_FUNC_cipher_newctx_fn* create;
  OSSL_FUNC_cipher_freectx_fn* destroy;
  OSSL_FUNC_cipher_encrypt_init_fn* encrypt;
  OSSL_FUNC_cipher_decrypt_init_fn* decrypt;
  OSSL_FUNC_cipher_update_fn* update;
  OSSL_FUNC_cipher_final_fn* finish;
  OSSL_FUNC_cipher_get_ctx_params_fn* get;
};

AesGcm::AesGcm()
    : functions_(std::make_unique<Functions>()),
      context_(functions_->create(functions_->provider_context)) {
  HAWSER_CHECK(context_ != nullptr);
}

AesGcm::~AesGcm() { functions_->destroy(context_); }

void AesGcm::SetKey(const unsigned char* key) {
  HAWSER_CHECK(functions_->encrypt(context_, key, kKeyBytes, nullptr, 0, nullptr) == 1);
}

void AesGcm::BeginEncrypting(const Nonce& nonce) {
  HAWSER_CHECK(functions_->encrypt(context_, nullptr, 0, nonce.data(), nonce.size(), nullptr) == 1);
}

void AesGcm::BeginDecrypting(const Nonce& nonce, char* tag) {
  HAWSER_CHECK(functions_->decrypt(context_, nullptr, 0, nonce.data(), nonce.size(),
                                   TagAt(tag).data()) == 1);
}

void AesGcm::Update(const char* in, size_t bytes, char* out) {
  size_t written = 0;
  HAWSER_CHECK(functions_->update(context_, reinterpret_cast<unsigned char*>(out), &written, bytes,
                                  reinterpret_cast<const unsigned char*>(in), bytes) == 1 &&
               written == bytes);
}

void AesGcm::EndEncrypting(char* tag) {
  HAWSER_CHECK(Finish() && functions_->get(context_, TagAt(tag).data()) == 1);
}

bool AesGcm::Finish() {
  // GCM writes as many bytes as it reads, so there is nothing left to write.
  unsigned char nothing = 0;
  size_t written = 0;
  return functions_->finish(context_, &nothing, &written, 0) == 1;
}

}  // namespace hawser
