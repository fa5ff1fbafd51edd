#ifndef HAWSER_CODEC_COPY_SHORT_H_
#define HAWSER_CODEC_COPY_SHORT_H_

// Inline functions that copy short byte strings, for which a call of memcpy() costs more than the
// copy. Private to message_encoder.cc and message_encoder_one.cc.

#include <cstddef>
#include <cstdint>
#include <cstring>

namespace hawser {

// Copies `size` bytes as two words, which may overlap. `size` must be 1 to 2 times sizeof(Word).
template <typename Word>
inline void CopyEnds(const char* from, size_t size, char* out) {
  Word first;
  Word last;
  std::memcpy(&first, from, sizeof(Word));
  std::memcpy(&last, from + size - sizeof(Word), sizeof(Word));
  std::memcpy(out, &first, sizeof(Word));
  std::memcpy(out + size - sizeof(Word), &last, sizeof(Word));
}

// A vector register of 16 bytes.
using Words16 = uint64_t __attribute__((vector_size(16)));

// Copies `size` bytes. REQUIRES: 33 <= size <= 64.
inline void CopyTo64(const char* from, size_t size, char* out) {
  Words16 words[4];
  std::memcpy(&words[0], from, 16);
  std::memcpy(&words[1], from + 16, 16);
  std::memcpy(&words[2], from + size - 32, 16);
  std::memcpy(&words[3], from + size - 16, 16);
  std::memcpy(out, &words[0], 16);
  std::memcpy(out + 16, &words[1], 16);
  std::memcpy(out + size - 32, &words[2], 16);
  std::memcpy(out + size - 16, &words[3], 16);
}

inline constexpr size_t kCopyBytesMax = 255;

// Copies `size` bytes. REQUIRES: size <= kCopyBytesMax.
inline void CopyShort(const char* from, size_t size, char* out) {
  if (size >= 16) {
    if (size <= 32) {
      CopyEnds<Words16>(from, size, out);
      return;
    }
    if (size <= 64) {
      CopyTo64(from, size, out);
      return;
    }
    size_t at = 0;
    for (; at + 64 < size; at += 32) CopyEnds<Words16>(from + at, 32, out + at);
    CopyTo64(from + at, size - at, out + at);
  } else if (size >= 8) {
    CopyEnds<uint64_t>(from, size, out);
  } else if (size >= 4) {
    CopyEnds<uint32_t>(from, size, out);
  } else {
    for (size_t at = 0; at < size; ++at) out[at] = from[at];
  }
}

}  // namespace hawser

#endif  // HAWSER_CODEC_COPY_SHORT_H_
