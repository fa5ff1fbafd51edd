#include "codec/crc32c.h"

#include <array>
#include <cstddef>
#include <cstring>

#if defined(__x86_64__)
#include <cpuid.h>
#elif defined(__aarch64__)
#include <arm_acle.h>
#include <asm/hwcap.h>
#include <sys/auxv.h>
#endif

namespace hawser {
namespace {

constexpr uint32_t kReversedPolynomial = 0x82f63b78;

constexpr std::array<uint32_t, 256> MakeTable() {
  std::array<uint32_t, 256> table{};
  for (uint32_t byte = 0; byte < 256; ++byte) {
    uint32_t crc = byte;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) != 0 ? kReversedPolynomial : 0);
    table[byte] = crc;
  }
  return table;
}

constexpr std::array<uint32_t, 256> kTable = MakeTable();

// The processor's instructions. AddWord and AddOctet update the state of a checksum, which has 32
// bits.

#if defined(__x86_64__)
#define HAWSER_CRC32C_TARGET __attribute__((target("sse4.2")))

HAWSER_CRC32C_TARGET inline uint64_t AddWord(uint64_t state, uint64_t word) {
  return __builtin_ia32_crc32di(state, word);
}
HAWSER_CRC32C_TARGET inline uint64_t AddOctet(uint64_t state, uint8_t byte) {
  return __builtin_ia32_crc32qi(static_cast<uint32_t>(state), byte);
}
// With link-time optimization, the linker gold does not find what __builtin_cpu_supports needs.
bool HasInstruction() {
  std::array<unsigned, 4> words{};
  return __get_cpuid(1, &words[0], &words[1], &words[2], &words[3]) != 0 &&
         (words[2] & bit_SSE4_2) != 0;
}

#elif defined(__aarch64__)
#define HAWSER_CRC32C_TARGET __attribute__((target("+crc")))

HAWSER_CRC32C_TARGET inline uint64_t AddWord(uint64_t state, uint64_t word) {
  return __crc32cd(static_cast<uint32_t>(state), word);
}
HAWSER_CRC32C_TARGET inline uint64_t AddOctet(uint64_t state, uint8_t byte) {
  return __crc32cb(static_cast<uint32_t>(state), byte);
}
bool HasInstruction() { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }

#endif

#ifdef HAWSER_CRC32C_TARGET
HAWSER_CRC32C_TARGET uint32_t ExtendWithInstruction(uint32_t crc, absl::string_view bytes) {
  const char* at = bytes.data();
  size_t left = bytes.size();
  uint64_t state = ~crc;
  for (; left >= 8; left -= 8, at += 8) {
    uint64_t word;
    std::memcpy(&word, at, sizeof(word));
    state = AddWord(state, word);
  }
  for (; left > 0; --left, ++at) state = AddOctet(state, static_cast<uint8_t>(*at));
  return ~static_cast<uint32_t>(state);
}
#endif

}  // namespace

uint32_t Crc32cExtendPortable(uint32_t crc, absl::string_view bytes) {
  uint32_t state = ~crc;
  for (const char byte : bytes) {
    state = (state >> 8) ^ kTable[(state ^ static_cast<uint8_t>(byte)) & 0xff];
  }
  return ~state;
}

uint32_t Crc32cExtend(uint32_t crc, absl::string_view bytes) {
#ifdef HAWSER_CRC32C_TARGET
  static const bool has_instruction = HasInstruction();
  if (has_instruction) return ExtendWithInstruction(crc, bytes);
#endif
  return Crc32cExtendPortable(crc, bytes);
}

}  // namespace hawser
