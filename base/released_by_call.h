#ifndef HAWSER_BASE_RELEASED_BY_CALL_H_
#define HAWSER_BASE_RELEASED_BY_CALL_H_

// Wraps work for an executor of the application, which may keep a task long after it has run.

#include <optional>
#include <utility>

namespace hawser {

// Returns a function that calls `work` once, and then destroys everything that `work` has captured.
template <typename Work>
auto ReleasedByCall(Work work) {
  return [kept = std::optional<Work>(std::move(work))]() mutable {
    Work running = std::move(*kept);
    kept.reset();  // A move only copies constant captures.
    running();
  };
}

}  // namespace hawser

#endif  // HAWSER_BASE_RELEASED_BY_CALL_H_
