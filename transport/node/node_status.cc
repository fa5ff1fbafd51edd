// The methods of Node that describe it.

#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "base/monotonic.h"
#include "transport/node/node.h"

namespace hawser {
namespace {

constexpr int64_t kDescribeWaitNs = 1000 * kMs;
constexpr std::chrono::milliseconds kDescribeRetry(1);

}  // namespace

bool Node::LookHere(absl::FunctionRef<void()> look) {
  Visit visit(this);
  const bool idle = state_.load() == State::kNew || loop_.ended();
  if (!idle && !loop_.OnLoopThread() &&
      (state_.load() != State::kRunning || !visit.TryEnterBeforeTurn())) {
    return false;
  }
  look();
  return true;
}

template <typename Result>
std::optional<Result> Node::Look(std::function<Result()> look) {
  std::optional<Result> result;
  const auto here = [&] { result = look(); };
  if (LookHere(here)) return result;
  const auto promise = std::make_shared<std::promise<Result>>();
  std::future<Result> response = promise->get_future();
  const bool posted = loop_.Post([look, promise] { promise->set_value(look()); });
  const int64_t deadline_ns = posted ? MonotonicNs() + kDescribeWaitNs : 0;
  while (MonotonicNs() < deadline_ns) {
    if (response.wait_for(kDescribeRetry) == std::future_status::ready) return response.get();
    // In LoopMode::kPoll, the thread that has used the event loop may have left it without running
    // commands, and no thread may call Poll now.
    if (LookHere(here)) break;
  }
  return result;
}

TransportStatus Node::Describe() {
  std::optional<TransportStatus> status = Look<TransportStatus>([this] {
    TransportStatus described;
    core_.Describe(&described);
    return described;
  });
  if (status.has_value() && loop_.OnLoopThread()) return *std::move(status);
  MutexLock lock(&mu_);
  if (status.has_value()) last_status_ = *std::move(status);
  return last_status_;
}

bool Node::DescribeGroups(GroupId first, size_t count, GroupStates* states) {
  std::optional<GroupStates> found = Look<GroupStates>(
      [this, first, count] { return core_.DescribeGroups(first, count, replicas_); });
  if (!found.has_value()) return false;
  *states = *std::move(found);
  return true;
}

}  // namespace hawser
