// This file must be a translation unit of its own, because it configures xxhash.h differently.

#include "transport/transfers/xxh3_avx2.h"

// Unlike __builtin_cpu_supports, glibc's header needs nothing from the compiler's static library.
#if defined(__x86_64__) && !defined(__clang__) && __has_include(<sys/platform/x86.h>)
#include <sys/platform/x86.h>
#endif

#ifdef CPU_FEATURE_ACTIVE

#include <immintrin.h>

#include <cstdlib>
#include <cstring>
#include <utility>

// Only the static functions of xxHash are compiled for AVX2. The headers above have shared ones.
#pragma GCC push_options
#pragma GCC target("avx2")
#define XXH_INLINE_ALL
#define XXH_VECTOR 2  // XXH_AVX2
#include <xxhash.h>
#pragma GCC pop_options

bool hawser::UpdateXxh3WithAvx2(void* state, const char* data, size_t bytes) {
  if (!CPU_FEATURE_ACTIVE(AVX2)) return false;
  XXH3_64bits_update(static_cast<XXH3_state_t*>(state), data, bytes);
  return true;
}

#else

bool hawser::UpdateXxh3WithAvx2(void* /*state*/, const char* /*data*/, size_t /*bytes*/) {
  return false;
}

#endif
