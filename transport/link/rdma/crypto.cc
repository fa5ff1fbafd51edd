#include "transport/link/rdma/crypto.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>

#include <algorithm>

#include "base/check.h"
#include "base/little_endian.h"
#include "transport/link/security/openssl_error.h"
#include "transport/wire/frame.h"

namespace hawser {
namespace {

// After CheckCryptography, OpenSSL's functions can fail only if there is no memory, in which case
// the process ends.
void Add(EVP_MAC_CTX* context, absl::string_view bytes) {
  HAWSER_CHECK(EVP_MAC_update(context, reinterpret_cast<const unsigned char*>(bytes.data()),
                              bytes.size()) == 1);
}

// Fills `output` with HKDF-SHA-256. Returns false if OpenSSL fails.
bool Derive(TicketKey* secret, std::string* salt, absl::Span<unsigned char> output) {
  EVP_KDF* kdf = EVP_KDF_fetch(nullptr, "HKDF", nullptr);
  if (kdf == nullptr) return false;
  EVP_KDF_CTX* context = EVP_KDF_CTX_new(kdf);
  EVP_KDF_free(kdf);
  if (context == nullptr) return false;
  char digest[] = "SHA256";
  char info[] = "hawser rdma frames";
  const OSSL_PARAM parameters[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, digest, 0),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_KEY, secret->data(), secret->size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_SALT, &(*salt)[0], salt->size()),
      OSSL_PARAM_construct_octet_string(OSSL_KDF_PARAM_INFO, info, sizeof(info) - 1),
      OSSL_PARAM_construct_end()};
  const bool derived = EVP_KDF_derive(context, output.data(), output.size(), parameters) == 1;
  EVP_KDF_CTX_free(context);
  return derived;
}

// Returns the result of FrameProtection::Restore for a frame that was decrypted.
const char* RemoveTag(bool is_authentic, uint32_t* bytes) {
  if (!is_authentic) {
    return "a frame cannot be decrypted, because it was changed, repeated, or sent by another node";
  }
  *bytes -= FrameCipher::kTagBytes;
  return nullptr;
}

// Adds a MAC to every frame except HELLO, and except a GOAWAY that is sent instead of HELLO.
class MacProtection : public FrameProtection {
 public:
  explicit MacProtection(const TicketKey& key) : key_(key) {}

  size_t Protect(char* frame, size_t bytes) override {
    const absl::string_view whole(frame, bytes);
    if (FrameTypeOf(frame) == FrameType::kHello) {
      send_ = std::make_unique<Hmac>(key_, "frame", whole);
      return bytes;
    }
    if (send_ == nullptr) return bytes;
    frame[1] = static_cast<char>(frame[1] | kFlagTrailer);
    const Mac mac = send_->Of(whole);
    std::copy(mac.begin(), mac.end(), frame + bytes);
    return bytes + mac.size();
  }

  const char* Restore(char* frame, uint32_t* bytes) override {
    if (*bytes >= kFrameHeaderBytes && receive_ == nullptr) {
      if (FrameTypeOf(frame) == FrameType::kHello) {
        receive_ = std::make_unique<Hmac>(key_, "frame", absl::string_view(frame, *bytes));
        return nullptr;
      }
      if (FrameTypeOf(frame) == FrameType::kGoaway) return nullptr;
    } else if (*bytes >= kFrameHeaderBytes + kMacBytes && HasTrailer({frame, *bytes})) {
      *bytes -= kMacBytes;
      const Mac mac = receive_->Of(absl::string_view(frame, *bytes));
      if (SameMac(absl::string_view(mac.data(), mac.size()),
                  absl::string_view(frame + *bytes, kMacBytes))) {
        frame[1] = static_cast<char>(frame[1] & ~kFlagTrailer);
        return nullptr;
      }
    }
    return "the MAC of a frame is missing or wrong";
  }

 private:
  const TicketKey key_;
  // Cover the HELLO of the sender and one other frame.
  std::unique_ptr<Hmac> send_;
  std::unique_ptr<Hmac> receive_;
};

}  // namespace

absl::Status CheckCryptography() {
  ERR_clear_error();
  TicketKey key;
  if (!RandomBytes(absl::MakeSpan(key))) return OpenSslError("provide random bytes");
  std::array<unsigned char, 32> output;
  if (EVP_Q_mac(nullptr, "HMAC", nullptr, "SHA256", nullptr, key.data(), key.size(), key.data(),
                key.size(), output.data(), output.size(), nullptr) == nullptr) {
    return OpenSslError("compute HMAC-SHA-256");
  }
  std::string salt(kMacBytes, 's');
  if (!Derive(&key, &salt, absl::MakeSpan(output))) return OpenSslError("compute HKDF-SHA-256");
  EVP_CIPHER* const cipher = EVP_CIPHER_fetch(nullptr, "AES-256-GCM", nullptr);
  if (cipher == nullptr) return OpenSslError("provide AES-256-GCM");
  EVP_CIPHER_free(cipher);
  return absl::OkStatus();
}

Hmac::Hmac(const TicketKey& key, absl::string_view purpose, absl::string_view first) {
  EVP_MAC* const mac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
  HAWSER_CHECK(mac != nullptr);
  context_ = EVP_MAC_CTX_new(mac);
  EVP_MAC_free(mac);
  HAWSER_CHECK(context_ != nullptr);
  char digest[] = "SHA256";
  const OSSL_PARAM parameters[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, digest, 0),
      OSSL_PARAM_construct_end()};
  HAWSER_CHECK(EVP_MAC_init(context_, key.data(), key.size(), parameters) == 1);
  Add(context_, "hawser rdma ");
  Add(context_, purpose);
  Add(context_, absl::string_view("\0", 1));
  Add(context_, first);
}

Hmac::~Hmac() { EVP_MAC_CTX_free(context_); }

Mac Hmac::Of(absl::string_view bytes) const {
  EVP_MAC_CTX* const context = EVP_MAC_CTX_dup(context_);
  HAWSER_CHECK(context != nullptr);
  Add(context, bytes);
  unsigned char whole[32];
  size_t size = 0;
  HAWSER_CHECK(EVP_MAC_final(context, whole, &size, sizeof(whole)) == 1);
  EVP_MAC_CTX_free(context);
  Mac mac;
  std::copy_n(whole, mac.size(), mac.begin());
  return mac;
}

bool SameMac(absl::string_view a, absl::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

bool RandomBytes(absl::Span<uint8_t> bytes) {
  return RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) == 1;
}

FrameCipher::FrameCipher(const TicketKey& key, absl::string_view proof, uint64_t frames_per_key)
    : frames_per_key_(frames_per_key), proof_(proof), secret_(key) {}

FrameCipher::~FrameCipher() { OPENSSL_cleanse(secret_.data(), secret_.size()); }

void FrameCipher::NextKey() {
  std::array<unsigned char, AesGcm::kKeyBytes + sizeof(Nonce) + sizeof(TicketKey)> derived;
  HAWSER_CHECK(Derive(&secret_, &proof_, absl::MakeSpan(derived)));
  cipher_.SetKey(derived.data());
  const auto iv = derived.begin() + AesGcm::kKeyBytes;
  std::copy_n(iv, iv_.size(), iv_.begin());
  std::copy_n(iv + iv_.size(), secret_.size(), secret_.begin());
  OPENSSL_cleanse(derived.data(), derived.size());
}

FrameCipher::Nonce FrameCipher::NextNonce() {
  if (frames_ % frames_per_key_ == 0) NextKey();
  Nonce nonce = iv_;
  char number[sizeof(frames_)];
  StoreLittle(frames_++, number);
  for (size_t i = 0; i < sizeof(number); ++i) nonce[i] ^= static_cast<unsigned char>(number[i]);
  return nonce;
}

size_t FrameCipher::Encrypt(char* frame, size_t bytes, absl::Span<const GatherSegment> rest) {
  cipher_.BeginEncrypting(NextNonce());
  cipher_.Update(frame, bytes, frame);
  for (const GatherSegment& segment : rest) {
    cipher_.Update(segment.bytes.data(), segment.bytes.size(), frame + bytes);
    bytes += segment.bytes.size();
  }
  cipher_.EndEncrypting(frame + bytes);
  return bytes + kTagBytes;
}

bool FrameCipher::Decrypt(char* frame, size_t bytes) {
  const Nonce nonce = NextNonce();
  if (bytes <= kTagBytes) return false;
  cipher_.BeginDecrypting(nonce, frame + bytes - kTagBytes);
  cipher_.Update(frame, bytes - kTagBytes, frame);
  return cipher_.EndDecrypting();
}

bool FrameCipher::Decrypt(char* frame, size_t bytes, Place place) {
  HAWSER_CHECK(bytes > kFrameHeaderBytes + kTagBytes);
  bytes -= kTagBytes;
  cipher_.BeginDecrypting(NextNonce(), frame + bytes);
  cipher_.Update(frame, kFrameHeaderBytes, frame);
  char* const body = frame + kFrameHeaderBytes;
  char* const placed = place({frame, bytes});
  cipher_.Update(body, bytes - kFrameHeaderBytes, placed != nullptr ? placed : body);
  return cipher_.EndDecrypting();
}

size_t FrameEncryption::ProtectGathered(absl::Span<char> slot, size_t bytes,
                                        absl::Span<const GatherSegment> rest) {
  size_t whole = bytes + FrameCipher::kTagBytes;
  for (const GatherSegment& segment : rest) whole += segment.bytes.size();
  HAWSER_CHECK(whole <= slot.size());
  return send_.Encrypt(slot.data(), bytes, rest);
}

const char* FrameEncryption::Restore(char* frame, uint32_t* bytes) {
  return RemoveTag(receive_.Decrypt(frame, *bytes), bytes);
}

const char* FrameEncryption::RestoreTo(char* frame, uint32_t* bytes, FrameCipher::Place place) {
  return RemoveTag(receive_.Decrypt(frame, *bytes, place), bytes);
}

std::unique_ptr<FrameProtection> FrameProtection::Create(RdmaSecurity security,
                                                         const TicketKey& key,
                                                         absl::string_view own_proof,
                                                         absl::string_view remote_proof,
                                                         uint64_t frames_per_key) {
  if (security == RdmaSecurity::kMac) return std::make_unique<MacProtection>(key);
  if (security != RdmaSecurity::kAead) return nullptr;
  return std::make_unique<FrameEncryption>(key, own_proof, remote_proof, frames_per_key);
}

}  // namespace hawser
