#ifndef HAWSER_TOOLS_CARD_INTERPOSE_H_
#define HAWSER_TOOLS_CARD_INTERPOSE_H_

// Helps the functions that take the place of those of the C library.

#include <dlfcn.h>

#include <atomic>

namespace hawser::card {

// Returns the function `name` of the next library. `kOwn` is the function that hides it.
template <auto kOwn>
decltype(kOwn) Next(const char* name) {
  // Sanitizers call some of these functions when the guard of a static variable cannot be used.
  static std::atomic<void*> next{nullptr};
  void* function = next.load(std::memory_order_relaxed);
  if (function == nullptr) {
    function = dlsym(RTLD_NEXT, name);
    next.store(function, std::memory_order_relaxed);
  }
  return reinterpret_cast<decltype(kOwn)>(function);
}

}  // namespace hawser::card

#define HAWSER_NEXT(name) ::hawser::card::Next<&::name>(#name)

#endif  // HAWSER_TOOLS_CARD_INTERPOSE_H_
