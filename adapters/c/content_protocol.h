#ifndef HAWSER_ADAPTERS_C_CONTENT_PROTOCOL_H_
#define HAWSER_ADAPTERS_C_CONTENT_PROTOCOL_H_

// What the two ends of a call with content of the C interface agree on. See "Calls with content of
// the C interface" in docs/reference/wire_format.md.

#include <cstddef>
#include <string>
#include <utility>

#include "transport/content.h"

namespace hawser {

// The size of the largest request and response of a call whose content is a stream.
inline constexpr size_t kStreamedCallBytesMax = 1024 * 1024;

// Returns a segment that owns `bytes`.
inline ContentSegment SegmentOf(std::string bytes) {
  auto* const owned = new std::string(std::move(bytes));
  return {*owned, {[](void* argument) { delete static_cast<std::string*>(argument); }, owned}};
}

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_PROTOCOL_H_
