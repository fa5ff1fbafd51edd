#ifndef HAWSER_BASE_THIS_THREAD_H_
#define HAWSER_BASE_THIS_THREAD_H_

// Identifies the calling thread.

#include <pthread.h>

#include <cstdint>

namespace hawser {

// Returns a number for the calling thread, which is not 0. Avoids a call where the compiler can.
inline uintptr_t ThisThread() {
#if __GNUC__ >= 11
  return reinterpret_cast<uintptr_t>(__builtin_thread_pointer());
#else
  return pthread_self();
#endif
}

}  // namespace hawser

#endif  // HAWSER_BASE_THIS_THREAD_H_
