#ifndef HAWSER_TRANSPORT_WIRE_CLEAN_TEXT_H_
#define HAWSER_TRANSPORT_WIRE_CLEAN_TEXT_H_

// Limits and cleans text from other processes. No I/O.

#include <cstddef>
#include <string>

#include "absl/strings/string_view.h"
#include "base/clean_text.h"

namespace hawser {

// The maximum size of a text that another process has sent.
inline constexpr size_t kRemoteTextBytesMax = 256;

// Returns `text` without unsafe characters, and with at most kRemoteTextBytesMax bytes.
//
// Text that another process has sent must pass this function before it is stored.
inline std::string CleanText(absl::string_view text) {
  return CleanText(text, kRemoteTextBytesMax);
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_WIRE_CLEAN_TEXT_H_
