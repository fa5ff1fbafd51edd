#ifndef HAWSER_BASE_CLEAN_TEXT_H_
#define HAWSER_BASE_CLEAN_TEXT_H_

// Makes text safe for logs, terminals and protobuf strings. No I/O.

#include <cstddef>
#include <string>

#include "absl/strings/string_view.h"

namespace hawser {

// Returns `text` as valid UTF-8 of at most `bytes_max` bytes, on one line. Replaces invalid bytes,
// control characters, and characters that start a line or change the direction of the text with
// "?". Cuts long texts between two characters.
std::string CleanText(absl::string_view text, size_t bytes_max);

// True if CleanText would replace no character of `text`.
bool IsCleanText(absl::string_view text);

}  // namespace hawser

#endif  // HAWSER_BASE_CLEAN_TEXT_H_
