#ifndef HAWSER_TRANSPORT_LINK_RDMA_CRYPTO_H_
#define HAWSER_TRANSPORT_LINK_RDMA_CRYPTO_H_

// The cryptography of RDMA links, based on OpenSSL: MACs, random bytes, and the protection of
// frames that Options::rdma_security requires.

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "transport/link/link.h"
#include "transport/link/rdma/aes_gcm.h"
#include "transport/options.h"

struct evp_mac_ctx_st;

namespace hawser {

inline constexpr size_t kMacBytes = 16;
using Mac = std::array<char, kMacBytes>;
using TicketKey = std::array<uint8_t, 32>;

// Returns an error with OpenSSL's reason if this machine lacks an algorithm that this file needs.
absl::Status CheckCryptography();

// Computes HMAC-SHA-256s that cover "hawser rdma ", `purpose`, a zero byte, `first`, and other
// bytes. Not thread-safe.
class Hmac {
 public:
  Hmac(const TicketKey& key, absl::string_view purpose, absl::string_view first = "");
  ~Hmac();
  Hmac(const Hmac&) = delete;
  Hmac& operator=(const Hmac&) = delete;

  // Returns the first 16 bytes of the HMAC that covers `bytes` as well.
  Mac Of(absl::string_view bytes) const;

 private:
  evp_mac_ctx_st* context_;
};

// Returns true if `a` and `b` are equal. The time that the comparison takes does not depend on
// where they differ.
bool SameMac(absl::string_view a, absl::string_view b);

// Fills `bytes` with random bytes. Returns false if the system cannot provide them.
bool RandomBytes(absl::Span<uint8_t> bytes);

// Encrypts or decrypts the frames of one direction of a link with AES-256-GCM.
//
// The nonce of a frame depends on the number of frames before it. Links deliver frames in order and
// exactly once, so both nodes count the same. After a fixed number of frames, both nodes derive the
// next key from the current one. docs/reference/wire_format.md, "RDMA bootstrap", describes keys
// and nonces.
//
// An encrypted link has two instances, one for each direction. An instance must only encrypt or
// only decrypt. It allocates memory only when it derives a key. Not thread-safe.
class FrameCipher {
 public:
  static constexpr size_t kTagBytes = AesGcm::kTagBytes;

  // The number of frames that are encrypted with one key. RFC 8446, section 5.5, limits a key of
  // AES-GCM to 2^24.5 records of 2^14 bytes, based on "Limits on Authenticated Encryption Use in
  // TLS" by Luykx and Paterson. A frame has up to 2^16 bytes, so 2^20 frames are less than a fifth
  // of this limit.
  static constexpr uint64_t kFramesPerKey = uint64_t{1} << 20;

  // `key` is the key of the ticket, and `proof` the proof in the HELLO of the node that sends the
  // frames. The proof differs for each connection and direction, and so do the derived keys.
  FrameCipher(const TicketKey& key, absl::string_view proof,
              uint64_t frames_per_key = kFramesPerKey);
  ~FrameCipher();
  FrameCipher(const FrameCipher&) = delete;
  FrameCipher& operator=(const FrameCipher&) = delete;

  // Encrypts the next frame in place, and returns its size with the tag of kTagBytes bytes that
  // follows it. The frame consists of the `bytes` bytes at `frame`, and of `rest`, which is
  // encrypted to the memory behind them.
  size_t Encrypt(char* frame, size_t bytes, absl::Span<const GatherSegment> rest = {});
  // Decrypts the next frame in place, which has `bytes` bytes including the tag. Returns false if
  // these are not the bytes that the sender has encrypted as its next frame.
  bool Decrypt(char* frame, size_t bytes);
  // Like Decrypt, but writes the body to the memory that `place` returns unless that is null (see
  // LinkEvents::PlaceOfBody). REQUIRES: the frame is longer than a header and a tag.
  using Place = absl::FunctionRef<char*(absl::string_view frame)>;
  bool Decrypt(char* frame, size_t bytes, Place place);

 private:
  using Nonce = AesGcm::Nonce;

  // Replaces the key, the IV and the secret by the ones that are derived from the secret.
  void NextKey();
  // Returns the nonce of the next frame, and counts the frame.
  Nonce NextNonce();

  const uint64_t frames_per_key_;
  std::string proof_;
  TicketKey secret_;  // The key of the ticket, or the secret that was derived from the last one.
  Nonce iv_{};
  uint64_t frames_ = 0;
  AesGcm cipher_;
};

// How many bytes a protected frame can be larger than the original one.
inline constexpr uint32_t kFrameProtectionBytes = 16;
static_assert(kMacBytes <= kFrameProtectionBytes, "a MAC follows the frame");
static_assert(FrameCipher::kTagBytes <= kFrameProtectionBytes, "a tag follows the frame");

class FrameEncryption;

// Protects the frames of one link in both directions. Both nodes must handle all frames in the
// order in which they are sent.
//
// Each link has at most one instance. Not thread-safe.
class FrameProtection {
 public:
  // Returns nullptr if `security` is kTrustFabric, which requires no protection. `key` is the key
  // of the ticket. `own_proof` and `remote_proof` are the proofs in the HELLOs of both nodes.
  static std::unique_ptr<FrameProtection> Create(
      RdmaSecurity security, const TicketKey& key, absl::string_view own_proof,
      absl::string_view remote_proof, uint64_t frames_per_key = FrameCipher::kFramesPerKey);
  virtual ~FrameProtection() = default;

  // Protects the next sent frame in place, and returns its new size. There must be room for
  // kFrameProtectionBytes more bytes.
  virtual size_t Protect(char* frame, size_t bytes) = 0;

  // Restores the next received frame in place, and sets `*bytes` to its original size. Returns
  // nullptr, or an error text if the peer has not sent these bytes as its next frame.
  virtual const char* Restore(char* frame, uint32_t* bytes) = 0;

  // Returns this object if it encrypts, otherwise nullptr.
  virtual FrameEncryption* encryption() { return nullptr; }
};

// Encrypts all frames. That passes each byte anyway, so it can take the place of a copy.
class FrameEncryption final : public FrameProtection {
 public:
  FrameEncryption(const TicketKey& key, absl::string_view own_proof, absl::string_view remote_proof,
                  uint64_t frames_per_key)
      : send_(key, own_proof, frames_per_key), receive_(key, remote_proof, frames_per_key) {}

  size_t Protect(char* frame, size_t bytes) override { return send_.Encrypt(frame, bytes); }
  const char* Restore(char* frame, uint32_t* bytes) override;
  FrameEncryption* encryption() override { return this; }

  // Like Protect for a frame that consists of the first `bytes` bytes of `slot`, and of `rest`.
  size_t ProtectGathered(absl::Span<char> slot, size_t bytes, absl::Span<const GatherSegment> rest);
  // Like Restore, with the `place` of FrameCipher::Decrypt.
  const char* RestoreTo(char* frame, uint32_t* bytes, FrameCipher::Place place);

 private:
  FrameCipher send_;
  FrameCipher receive_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_CRYPTO_H_
