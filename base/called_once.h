#ifndef HAWSER_BASE_CALLED_ONCE_H_
#define HAWSER_BASE_CALLED_ONCE_H_

// Wraps a callback that the application may destroy without calling it.

#include <memory>
#include <utility>

#include "absl/functional/any_invocable.h"

namespace hawser {

// Returns a function that passes its argument to `function`. If it is destroyed without a call, it
// passes `dropped`.
template <typename T, typename Function>
absl::AnyInvocable<void(T) &&> CalledOnce(Function function, T dropped) {
  struct Call {
    ~Call() {
      if (!called) function(std::move(dropped));
    }
    Function function;
    T dropped;
    bool called = false;
  };
  auto call = std::unique_ptr<Call>(new Call{std::move(function), std::move(dropped)});
  return [call = std::move(call)](T argument) mutable {
    call->called = true;
    call->function(std::move(argument));
  };
}

}  // namespace hawser

#endif  // HAWSER_BASE_CALLED_ONCE_H_
