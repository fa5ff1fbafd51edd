#ifndef HAWSER_TRANSPORT_TRANSFERS_CONTENT_CHECKSUM_H_
#define HAWSER_TRANSPORT_TRANSFERS_CONTENT_CHECKSUM_H_

// ContentChecksum computes the checksum of content that arrives segment by segment.

// Makes the library a part of this program.
#define XXH_INLINE_ALL  // NOLINT(readability-identifier-naming)
#include <xxhash.h>

#include <cstdint>
#include <memory>

#include "absl/strings/string_view.h"
#include "transport/transfers/xxh3_avx2.h"

namespace hawser {

// The 64-bit XXH3 hash of the bytes that were added so far. Not thread-safe.
class ContentChecksum {
 public:
  ContentChecksum() : state_(XXH3_createState()) { XXH3_64bits_reset(state_.get()); }

  void Add(absl::string_view bytes) {
    if (UpdateXxh3WithAvx2(state_.get(), bytes.data(), bytes.size())) return;
    XXH3_64bits_update(state_.get(), bytes.data(), bytes.size());
  }
  uint64_t value() const { return XXH3_64bits_digest(state_.get()); }

 private:
  struct Free {
    void operator()(XXH3_state_t* state) const { XXH3_freeState(state); }
  };

  std::unique_ptr<XXH3_state_t, Free> state_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_CONTENT_CHECKSUM_H_
