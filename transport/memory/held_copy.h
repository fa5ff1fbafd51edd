#ifndef HAWSER_TRANSPORT_MEMORY_HELD_COPY_H_
#define HAWSER_TRANSPORT_MEMORY_HELD_COPY_H_

// Copies content that the application passes without a Hold.

#include <cstring>
#include <new>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/large_blocks.h"
#include "transport/ownership.h"

namespace hawser {

// If `hold` is empty, replaces `bytes` by a copy, and `hold` by one that frees it.
inline absl::Status CopyUnlessHeld(absl::string_view* bytes, Hold* hold) {
  if (!hold->empty() || bytes->empty()) return absl::OkStatus();
  char* const copy =
      CanFillMemory(0, bytes->size()) ? new (std::nothrow) char[bytes->size()] : nullptr;
  if (copy == nullptr) {
    return absl::ResourceExhaustedError(absl::StrCat(
        "there is no memory for a copy of ", bytes->size(), " bytes; pass them with a Hold"));
  }
  std::memcpy(copy, bytes->data(), bytes->size());
  *bytes = absl::string_view(copy, bytes->size());
  *hold = {[](void* held) { delete[] static_cast<char*>(held); }, copy};
  return absl::OkStatus();
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_HELD_COPY_H_
