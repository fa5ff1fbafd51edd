#ifndef HAWSER_BASE_DETACHED_THREAD_H_
#define HAWSER_BASE_DETACHED_THREAD_H_

// Runs functions on a thread for which nobody waits.

#include <functional>

#include "absl/functional/any_invocable.h"

namespace hawser {

// Returns a CallExecutor (transport/call.h) for functions that may block for any time. It runs them
// one after the other on a thread that starts with the first function, and that ends when all
// copies of the executor are destroyed and all functions have run. If the system has no thread
// left, the executor destroys the function without running it.
//
// Unlike with OneThread, nothing waits for the functions, so they must own everything that they
// use. The executor can be used and destroyed on any thread, including its own.
std::function<void(absl::AnyInvocable<void() &&>)> DetachedThread();

}  // namespace hawser

#endif  // HAWSER_BASE_DETACHED_THREAD_H_
