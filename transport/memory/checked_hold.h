#ifndef HAWSER_TRANSPORT_MEMORY_CHECKED_HOLD_H_
#define HAWSER_TRANSPORT_MEMORY_CHECKED_HOLD_H_

// Detects an application that changes memory before its Hold is released. Thread-safe.

#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "transport/ownership.h"

namespace hawser {

// Returns true if the environment variable HAWSER_SELF_CHECK is 1. In builds without NDEBUG,
// returns true unless the variable is 0.
bool IsSelfCheckOn();

// Return a Hold that aborts the process if the payload has changed since this call, and releases
// `hold` otherwise. REQUIRES: `hold` is not empty.
Hold CheckedHold(absl::string_view payload, Hold hold);
Hold CheckedHold(const MessageView& message, Hold hold);

// Frees a result of CheckedHold without releasing the Hold of the application.
void DropCheck(Hold checked);

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_MEMORY_CHECKED_HOLD_H_
