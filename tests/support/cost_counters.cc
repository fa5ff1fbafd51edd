#include "tests/support/cost_counters.h"

#include <dlfcn.h>
#include <pthread.h>

#include <cstddef>
#include <cstdlib>
#include <utility>

#include "absl/base/config.h"

namespace {

// Checking Holds allocates memory and reads each payload, which must not be counted.
[[maybe_unused]] const int holds_unchecked = setenv("HAWSER_SELF_CHECK", "0", 1);

bool counting = false;
hawser::Costs counted;

}  // namespace

#if !defined(ABSL_HAVE_ADDRESS_SANITIZER) && !defined(ABSL_HAVE_THREAD_SANITIZER)
#define HAWSER_COUNTS_COSTS 1

extern "C" {
void* __libc_malloc(size_t size);                // NOLINT: names of glibc
void* __libc_calloc(size_t count, size_t size);  // NOLINT
void* __libc_realloc(void* block, size_t size);  // NOLINT

// Names that the compiler does not replace by memcpy and memmove.
void* CopyChecked(void* to, const void* from, size_t size, size_t size_max) __asm__("__memcpy_chk");
void* MoveChecked(void* to, const void* from, size_t size,
                  size_t size_max) __asm__("__memmove_chk");

void* memcpy(void* to, const void* from, size_t size) {
  if (counting) counted.copied_bytes += size;
  return CopyChecked(to, from, size, size);
}
void* memmove(void* to, const void* from, size_t size) {
  if (counting) counted.copied_bytes += size;
  return MoveChecked(to, from, size, size);
}

void* malloc(size_t size) {
  counted.allocations += counting;
  return __libc_malloc(size);
}
void* calloc(size_t count, size_t size) {
  counted.allocations += counting;
  return __libc_calloc(count, size);
}
void* realloc(void* block, size_t size) {
  counted.allocations += counting;
  return __libc_realloc(block, size);
}

int pthread_mutex_lock(pthread_mutex_t* mutex) {
  using Lock = int (*)(pthread_mutex_t*);
  static const Lock real = reinterpret_cast<Lock>(dlsym(RTLD_NEXT, "pthread_mutex_lock"));
  counted.locks += counting;
  return real(mutex);
}
}
#endif

namespace hawser {

bool CountsCosts() {
#ifdef HAWSER_COUNTS_COSTS
  return true;
#else
  return false;
#endif
}

void CountCosts(bool on) { counting = on; }

Costs TakeCosts() {
  counting = false;
  return std::exchange(counted, Costs());
}

}  // namespace hawser
