#include "base/clean_text.h"

#include <cstdint>

namespace hawser {
namespace {

// Decodes the character at the start of `text` (RFC 3629). Returns its size and sets `*code`, or
// returns 0 if the bytes are not valid UTF-8. REQUIRES: `text` is not empty.
size_t DecodeCharacter(absl::string_view text, uint32_t* code) {
  const auto first = static_cast<uint8_t>(text[0]);
  *code = first;
  if (first < 0x80) return 1;
  const size_t bytes = first < 0xc2   ? 0
                       : first < 0xe0 ? 2
                       : first < 0xf0 ? 3
                       : first < 0xf5 ? 4
                                      : 0;
  if (bytes == 0 || bytes > text.size()) return 0;
  *code = first & (0x7fu >> bytes);
  for (size_t i = 1; i < bytes; ++i) {
    const auto next = static_cast<uint8_t>(text[i]);
    if ((next & 0xc0) != 0x80) return 0;
    *code = *code << 6 | (next & 0x3f);
  }
  // A character must have the shortest form, and must not be a surrogate.
  constexpr uint32_t kSmallest[] = {0, 0, 0x80, 0x800, 0x10000};
  const bool surrogate = *code >= 0xd800 && *code < 0xe000;
  return *code < kSmallest[bytes] || *code > 0x10ffff || surrogate ? 0 : bytes;
}

bool IsHarmless(uint32_t code) {
  const bool control = code < 0x20 || (code >= 0x7f && code < 0xa0);
  const bool new_line = code == 0x2028 || code == 0x2029;
  const bool direction = code == 0x200e || code == 0x200f || (code >= 0x202a && code <= 0x202e) ||
                         (code >= 0x2066 && code <= 0x2069);
  return !control && !new_line && !direction;
}

}  // namespace

std::string CleanText(absl::string_view text, size_t bytes_max) {
  std::string clean;
  while (!text.empty()) {
    uint32_t code = 0;
    const size_t bytes = DecodeCharacter(text, &code);
    const bool keep = bytes != 0 && IsHarmless(code);
    const absl::string_view added = keep ? text.substr(0, bytes) : "?";
    if (clean.size() + added.size() > bytes_max) break;
    clean.append(added.data(), added.size());
    text.remove_prefix(bytes == 0 ? 1 : bytes);
  }
  return clean;
}

bool IsCleanText(absl::string_view text) { return CleanText(text, text.size()) == text; }

}  // namespace hawser
