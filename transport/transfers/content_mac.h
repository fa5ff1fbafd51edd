#ifndef HAWSER_TRANSPORT_TRANSFERS_CONTENT_MAC_H_
#define HAWSER_TRANSPORT_TRANSFERS_CONTENT_MAC_H_

// ContentMac decides whether two nodes have the same first bytes of a snapshot.

#include <memory>
#include <string>

#include "absl/strings/string_view.h"

struct evp_cipher_ctx_st;

namespace hawser {

// The AES-128-GMAC of the bytes that were added so far, with an IV of 12 zero bytes.
//
// The bytes of two nodes cannot be compared without sending them, and clients can choose contents
// whose ContentChecksums are equal. They cannot do so for a random key that they do not
// know: two contents of up to 1 TiB have the same MAC with a probability below 2^-90.
// Not thread-safe.
class ContentMac {
 public:
  // Returns a MAC with a random key, or nullptr if OpenSSL fails.
  static std::unique_ptr<ContentMac> WithRandomKey();
  // Returns nullptr if `key` does not have 16 bytes, or if OpenSSL fails.
  static std::unique_ptr<ContentMac> WithKey(absl::string_view key);
  ~ContentMac();
  ContentMac(const ContentMac&) = delete;
  ContentMac& operator=(const ContentMac&) = delete;

  void Add(absl::string_view bytes);
  // Returns the 16 bytes of the MAC, or an empty string if OpenSSL has failed. Further bytes can be
  // added afterwards.
  std::string value() const;
  const std::string& key() const { return key_; }

 private:
  explicit ContentMac(absl::string_view key);

  const std::string key_;
  evp_cipher_ctx_st* const context_;
  bool failed_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_CONTENT_MAC_H_
