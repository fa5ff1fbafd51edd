#ifndef HAWSER_ADAPTERS_C_FILE_CALL_H_
#define HAWSER_ADAPTERS_C_FILE_CALL_H_

// The format of a call whose content goes through a file. A program without content_endpoints has
// no other way. See "Calls with content of the C interface" in docs/reference/wire_format.md.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>

#include "absl/strings/string_view.h"
#include "transport/types.h"

namespace hawser {

// Content that goes through a file is a snapshot of this group, and a call of this endpoint.
inline constexpr GroupId kFileCallGroup = std::numeric_limits<GroupId>::max();
inline constexpr char kFileCallEndpoint[] = "hawser.data";
inline constexpr size_t kFileCallNameBytesMax = 255;

// The request of a call of kFileCallEndpoint.
struct FileCall {
  uint64_t number = 0;  // The index in the MsgSnap of the content.
  absl::string_view endpoint;
  absl::string_view request;
};

// REQUIRES: the name of the endpoint has at most kFileCallNameBytesMax bytes.
inline std::string EncodeFileCall(const FileCall& call) {
  std::string bytes;
  for (int shift = 0; shift < 64; shift += 8) bytes += static_cast<char>(call.number >> shift);
  bytes += static_cast<char>(call.endpoint.size());
  bytes.append(call.endpoint.data(), call.endpoint.size());
  return bytes.append(call.request.data(), call.request.size());
}

// Returns false if `bytes` are malformed. `call` refers to them.
inline bool DecodeFileCall(absl::string_view bytes, FileCall* call) {
  constexpr size_t kNumberBytes = 8;
  if (bytes.size() <= kNumberBytes) return false;
  call->number = 0;
  for (size_t i = 0; i < kNumberBytes; ++i) {
    call->number |= uint64_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
  }
  const size_t name_bytes = static_cast<uint8_t>(bytes[kNumberBytes]);
  bytes.remove_prefix(kNumberBytes + 1);
  if (name_bytes > bytes.size()) return false;
  call->endpoint = bytes.substr(0, name_bytes);
  call->request = bytes.substr(name_bytes);
  return true;
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_FILE_CALL_H_
