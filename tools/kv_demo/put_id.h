#ifndef HAWSER_TOOLS_KV_DEMO_PUT_ID_H_
#define HAWSER_TOOLS_KV_DEMO_PUT_ID_H_

// The ids by which a leader recognizes a put that is repeated.

#include <cstddef>
#include <random>
#include <string>

#include "absl/strings/str_format.h"

namespace hawser::kv {

inline constexpr size_t kPutIdBytes = 32;

// Returns 128 random bits as hexadecimal digits.
inline std::string NewPutId() {
  thread_local std::random_device random;
  return absl::StrFormat("%08x%08x%08x%08x", random(), random(), random(), random());
}

}  // namespace hawser::kv

#endif  // HAWSER_TOOLS_KV_DEMO_PUT_ID_H_
