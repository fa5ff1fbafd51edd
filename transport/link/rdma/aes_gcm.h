#ifndef HAWSER_TRANSPORT_LINK_RDMA_AES_GCM_H_
#define HAWSER_TRANSPORT_LINK_RDMA_AES_GCM_H_

// AesGcm calls OpenSSL's AES-256-GCM with little work for each message.

#include <array>
#include <cstddef>
#include <memory>

namespace hawser {

// Encrypts or decrypts messages in any number of parts, without additional data.
//
// Uses the implementation that OpenSSL's configuration selects, through the functions of its
// provider (provider-cipher(7)). For each message, the EVP functions would look up the size of the
// nonce by name and translate the request for the tag, which takes as long as a small message does.
//
// OpenSSL's functions can fail only if there is no memory, in which case the process ends. Each
// FrameCipher owns one instance. Not thread-safe.
class AesGcm {
 public:
  static constexpr size_t kKeyBytes = 32;
  static constexpr size_t kTagBytes = 16;
  using Nonce = std::array<unsigned char, 12>;

  AesGcm();
  ~AesGcm();
  AesGcm(const AesGcm&) = delete;
  AesGcm& operator=(const AesGcm&) = delete;

  // Sets the key, which has kKeyBytes bytes. Must be called before the first message.
  void SetKey(const unsigned char* key);
  // Begin a message. `tag` has kTagBytes bytes.
  void BeginEncrypting(const Nonce& nonce);
  void BeginDecrypting(const Nonce& nonce, char* tag);
  // Transforms the next `bytes` bytes of the message. `out` is `in`, or does not overlap it.
  void Update(const char* in, size_t bytes, char* out);
  // Ends a message that was encrypted, and writes its tag.
  void EndEncrypting(char* tag);
  // Ends a message that was decrypted. Returns false if its tag is wrong.
  bool EndDecrypting() { return Finish(); }

 private:
  struct Functions;

  bool Finish();

  const std::unique_ptr<const Functions> functions_;
  void* const context_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_RDMA_AES_GCM_H_
