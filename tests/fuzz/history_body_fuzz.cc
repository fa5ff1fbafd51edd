// Expands a series of bodies with one history, and also carries the same bytes through a
// compressor.
//
// Each body follows its size in one byte.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "base/check.h"
#include "codec/history_body.h"

namespace {

// Returns the expanded body, or an empty string if it is refused.
std::string Expand(hawser::HistoryExpander* expander, absl::string_view body) {
  std::string plain(hawser::HistoryExpander::ExpandedBytes(body), '\0');
  const auto result = expander->Expand(body, &plain[0]);
  return result == hawser::HistoryExpander::Result::kExpanded ? plain : "";
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  absl::string_view input(reinterpret_cast<const char*>(data), size);
  // These objects are expensive to make. A body without room ends the history of the last input.
  static auto* const compressor = new hawser::HistoryCompressor;
  static auto* const receiver = new hawser::HistoryExpander;
  static auto* const expander = new hawser::HistoryExpander;
  compressor->Compress("-", /*bytes_max=*/0);
  Expand(expander, "");
  while (input.size() > 1) {
    const absl::string_view body = input.substr(1, static_cast<uint8_t>(input[0]));
    input.remove_prefix(1 + body.size());
    Expand(expander, body);
    if (body.empty()) continue;
    const size_t bytes_max = body.size() + hawser::kHistoryHeadBytes;
    HAWSER_CHECK(Expand(receiver, compressor->Compress(body, bytes_max)) == body);
  }
  return 0;
}
