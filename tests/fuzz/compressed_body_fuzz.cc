// Expands the bodies of compressed frames, with a dictionary that the input can replace.
//
// The first byte selects whether the following bytes, whose number is in the second byte, become a
// dictionary. The rest is the body of a frame.

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "codec/compressed_body.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  absl::string_view input(reinterpret_cast<const char*>(data), size);
  if (input.size() < 2) return 0;
  hawser::BodyExpander expander;
  const absl::string_view dictionary = input.substr(2, static_cast<uint8_t>(input[1]));
  if ((input[0] & 1) != 0) expander.AddDictionary(1, dictionary.size(), 0, dictionary);
  input.remove_prefix(2 + dictionary.size());
  std::string expanded(hawser::BodyExpander::ExpandedBytes(input), '\0');
  if (!expanded.empty()) expander.Expand(input, &expanded[0]);
  return 0;
}
