#include "transport/calls/deferred_callbacks.h"

#include "absl/cleanup/cleanup.h"

namespace hawser {
namespace {

// Finish is where a writer passes its content to the application.
class DeferredWriter final : public ContentWriter {
 public:
  DeferredWriter(std::unique_ptr<ContentWriter> writer, CallExecutor executor)
      : writer_(std::move(writer)), executor_(std::move(executor)) {}

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    writer_->Write(bytes, std::move(lease), std::move(done));
  }
  // Another thread can call `done`, and so destroy this object, while the writer still runs.
  void Finish(Done done) override {
    executor_(
        [writer = writer_, done = std::move(done)]() mutable { writer->Finish(std::move(done)); });
  }
  uint64_t StepsDone() const override { return writer_->StepsDone(); }

 private:
  const std::shared_ptr<ContentWriter> writer_;
  const CallExecutor executor_;
};

}  // namespace

CallExecutor DeferredCallbacks::ForHandlers() {
  return [self = shared_from_this()](Work work) { self->Add({std::move(work)}); };
}

CallDone DeferredCallbacks::Defer(CallDone done) {
  if (!done) return nullptr;
  return [self = shared_from_this(), done = std::move(done)](CallResult result) mutable {
    auto complete = [done = std::move(done), result = std::move(result)]() mutable {
      std::move(done)(std::move(result));
    };
    self->Add({std::move(complete), /*completes_call=*/true});
  };
}

std::unique_ptr<ContentWriter> DeferredCallbacks::Defer(std::unique_ptr<ContentWriter> writer) {
  if (writer == nullptr) return nullptr;
  return std::make_unique<DeferredWriter>(std::move(writer), ForHandlers());
}

ContentHandler DeferredCallbacks::Defer(ContentHandler handler) {
  return [self = shared_from_this(), handler = std::move(handler)](const Caller& caller,
                                                                   absl::string_view request) {
    absl::StatusOr<CallContent> content = handler(caller, request);
    if (content.ok()) content->received = self->Defer(std::move(content->received));
    return content;
  };
}

void DeferredCallbacks::Stop() {
  {
    MutexLock lock(&mu_);
    is_stopped_ = true;
  }
  const std::lock_guard<std::recursive_mutex> lock(running_mu_);
  if (!is_running_) RunNext();
}

void DeferredCallbacks::Add(Callback callback) {
  bool is_queued = false;
  {
    MutexLock lock(&mu_);
    is_queued = !is_stopped_;
    if (is_queued) callbacks_.push_back(std::exchange(callback, {}));
  }
  if (is_queued) return executor_([self = shared_from_this()] { self->RunNext(); });
  if (callback.completes_call) std::move(callback.work)();
}

void DeferredCallbacks::RunNext() {
  const std::lock_guard<std::recursive_mutex> lock(running_mu_);
  const absl::Cleanup end = [this, was_running = std::exchange(is_running_, true)] {
    is_running_ = was_running;
  };
  while (std::optional<Callback> callback = Take()) {
    if (callback->completes_call || !IsStopped()) std::move(callback->work)();
    if (!IsStopped()) return;
  }
}

std::optional<DeferredCallbacks::Callback> DeferredCallbacks::Take() {
  MutexLock lock(&mu_);
  if (callbacks_.empty()) return std::nullopt;
  Callback callback = std::move(callbacks_.front());
  callbacks_.pop_front();
  return callback;
}

bool DeferredCallbacks::IsStopped() {
  MutexLock lock(&mu_);
  return is_stopped_;
}

}  // namespace hawser
