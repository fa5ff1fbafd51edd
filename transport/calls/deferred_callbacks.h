#ifndef HAWSER_TRANSPORT_CALLS_DEFERRED_CALLBACKS_H_
#define HAWSER_TRANSPORT_CALLS_DEFERRED_CALLBACKS_H_

// Takes the application's code for calls from the event loop to the executor of
// Transport::SetExecutor.

#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "base/mutex.h"
#include "transport/call.h"
#include "transport/content.h"

namespace hawser {

// Keeps each callback until the executor runs it or the transport stops. The promises of Stop
// therefore hold although the executor may never run again.
//
// A transport with an executor has one instance, which the wrapped callbacks share. Thread-safe.
class DeferredCallbacks : public std::enable_shared_from_this<DeferredCallbacks> {
 public:
  explicit DeferredCallbacks(CallExecutor executor) : executor_(std::move(executor)) {}

  // Returns an executor for the handlers of endpoints. Stop drops its work.
  CallExecutor ForHandlers();
  // Returns a function that runs `done` on the executor, or at the latest in Stop.
  CallDone Defer(CallDone done);
  // Returns a writer that runs the Finish of `writer` on the executor.
  std::unique_ptr<ContentWriter> Defer(std::unique_ptr<ContentWriter> writer);
  // Returns a handler that defers each writer of `handler`.
  ContentHandler Defer(ContentHandler handler);

  // Waits for a callback that runs on another thread, and completes the calls that are left. Inside
  // a callback, that happens when the callback returns or runs the executor's work. Later calls
  // are completed at once.
  void Stop();

 private:
  using Work = absl::AnyInvocable<void() &&>;

  struct Callback {
    Work work;
    bool completes_call = false;
  };

  void Add(Callback callback);
  // Runs the oldest callback, and after Stop all that complete a call.
  void RunNext();
  std::optional<Callback> Take();
  bool IsStopped();

  const CallExecutor executor_;
  std::recursive_mutex running_mu_;  // Is held while a callback runs, and protects `is_running_`.
  bool is_running_ = false;
  Mutex mu_;
  std::deque<Callback> callbacks_ ABSL_GUARDED_BY(mu_);
  bool is_stopped_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CALLS_DEFERRED_CALLBACKS_H_
