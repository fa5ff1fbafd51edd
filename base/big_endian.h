#ifndef HAWSER_BASE_BIG_ENDIAN_H_
#define HAWSER_BASE_BIG_ENDIAN_H_

// Loads and stores 32-bit integers in big-endian byte order, the byte order of HTTP/2 and gRPC. The
// addresses do not need to be aligned.

#include <cstdint>

namespace hawser {

inline uint32_t LoadBig32(const char* in) {
  const auto* const bytes = reinterpret_cast<const uint8_t*>(in);
  return uint32_t{bytes[0]} << 24 | uint32_t{bytes[1]} << 16 | uint32_t{bytes[2]} << 8 | bytes[3];
}

inline void StoreBig32(uint32_t value, char* out) {
  // Compilers turn these four stores, but not a loop, into two instructions.
  out[0] = static_cast<char>(value >> 24);
  out[1] = static_cast<char>(value >> 16);
  out[2] = static_cast<char>(value >> 8);
  out[3] = static_cast<char>(value);
}

}  // namespace hawser

#endif  // HAWSER_BASE_BIG_ENDIAN_H_
