#ifndef HAWSER_CODEC_MESSAGE_CHECK_H_
#define HAWSER_CODEC_MESSAGE_CHECK_H_

// The checksum of messages in the forms RECORD and WHOLE.

#include <cstdint>
#include <cstring>

#include "absl/strings/string_view.h"
#include "codec/crc32c.h"

namespace hawser {

inline constexpr size_t kCheckBytes = 4;

// Returns the CRC-32C of the codec state, the bytes before the checksum, and the bytes after it.
inline uint32_t MessageCheck(uint64_t state_sum, absl::string_view before,
                             absl::string_view behind) {
  char state[sizeof(state_sum)];
  std::memcpy(state, &state_sum, sizeof(state_sum));
  return Crc32cExtend(Crc32cExtend(Crc32c({state, sizeof(state)}), before), behind);
}

// Returns true if the received checksum is correct. Always returns true in fuzzing builds, so that
// fuzzers reach the code behind the check.
inline bool SameCheck(uint32_t computed, uint32_t received) {
#ifdef FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION
  return true;
#else
  return computed == received;
#endif
}

}  // namespace hawser

#endif  // HAWSER_CODEC_MESSAGE_CHECK_H_
