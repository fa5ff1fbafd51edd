#ifndef HAWSER_ADAPTERS_NURAFT_INTERNAL_LARGE_RESPONSES_H_
#define HAWSER_ADAPTERS_NURAFT_INTERNAL_LARGE_RESPONSES_H_

// Sends responses of NuRaft as content.

#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <random>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "adapters/nuraft/internal/calls.h"
#include "adapters/nuraft/internal/content.h"
#include "adapters/nuraft/internal/memory.h"
#include "adapters/nuraft/internal/peers.h"
#include "transport/call.h"
#include "transport/content.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser {

// Returns a reader of a copy of `bytes`. `share` lasts as long as the copy.
inline std::unique_ptr<ContentReader> NuRaftReadCopy(absl::string_view bytes,
                                                     MemoryCharge share = nullptr) {
  using Copy = std::pair<std::string, MemoryCharge>;
  auto* const copy = new Copy(bytes, std::move(share));
  return ReadMemory(copy->first, {[](void* held) { delete static_cast<Copy*>(held); }, copy});
}

// Provides the response to a large request as content, as soon as NuRaft has one.
class NuRaftResponseReader final : public ContentReader {
 public:
  // Returns the responder whose response this reader provides. Must be called once.
  CallResponder Responder() { return CallResponder(response_, /*call=*/0); }

  void Read(Done done) override { response_->Read(std::move(done)); }
  void OnTransferEnded() override { response_->TakeWaiting(); }

 private:
  class Response final : public CallResponder::Sink {
   public:
    void Answer(uint64_t /*call*/, CallStatus status, absl::string_view bytes,
                const MessageView* /*message*/, Hold hold) override {
      absl::StatusOr<std::unique_ptr<ContentReader>> reader =
          absl::UnknownError(bytes.substr(0, 256));
      if (status == CallStatus::kOk) reader = NuRaftReadCopy(bytes);
      if (!hold.empty()) hold.release(hold.argument);
      {
        const std::lock_guard<std::mutex> lock(mu_);
        reader_ = std::move(reader);
      }
      if (Done done = TakeWaiting()) Read(std::move(done));
    }

    void Read(Done done) {
      {
        const std::lock_guard<std::mutex> lock(mu_);
        if (!reader_.has_value()) return waiting_.swap(done);
      }
      reader_->ok() ? (**reader_)->Read(std::move(done)) : std::move(done)(reader_->status());
    }

    Done TakeWaiting() {
      const std::lock_guard<std::mutex> lock(mu_);
      return std::exchange(waiting_, nullptr);
    }

   private:
    std::mutex mu_;  // Guards the members below. reader_ does not change after it has been set.
    std::optional<absl::StatusOr<std::unique_ptr<ContentReader>>> reader_;
    Done waiting_;
  };

  const std::shared_ptr<Response> response_ = std::make_shared<Response>();
};

// Keeps the responses that are too large for their calls, such as the results of forwarded client
// requests, until their callers read them as content. Each NuRaftTransport has one instance, which
// its responders keep alive.
//
// Threads: every method can be called on any thread.
class NuRaftLargeResponses : public std::enable_shared_from_this<NuRaftLargeResponses> {
 public:
  // Must precede Extend, and be called with null before `transport` is destroyed.
  void SetTransport(Transport* transport) {
    const std::lock_guard<std::mutex> lock(mu_);
    transport_ = transport;
  }

  // Returns a responder that takes responses of any size, and uses `responder`.
  CallResponder Extend(NodeId node, GroupId group, CallResponder responder) {
    return CallResponder(
        std::make_shared<Extension>(shared_from_this(), node, group, std::move(responder)),
        /*call=*/0);
  }

  // Handles a call to kNuRaftLargeResponseEndpoint.
  absl::StatusOr<CallContent> Open(NodeId node, absl::string_view request) {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(request, &number)) return absl::InvalidArgumentError("no number");
    const std::lock_guard<std::mutex> lock(mu_);
    auto kept = kept_.extract({node, number});
    if (kept.empty()) return absl::UnavailableError("the response is not kept any more");
    return CallContent{std::move(kept.mapped().reader), nullptr};
  }

  // Drops the responses that nobody has read in time. Must be called with NuRaftPeers::NextRound.
  void NextRound() {
    const std::lock_guard<std::mutex> lock(mu_);
    for (auto next = kept_.begin(); next != kept_.end();) {
      next = --next->second.rounds_left < 0 ? kept_.erase(next) : std::next(next);
    }
  }

 private:
  struct Extension final : CallResponder::Sink {
    Extension(std::shared_ptr<NuRaftLargeResponses> owner, NodeId node, GroupId group,
              CallResponder responder)
        : owner(std::move(owner)), node(node), group(group), responder(std::move(responder)) {}

    void Answer(uint64_t /*call*/, CallStatus status, absl::string_view bytes,
                const MessageView* /*message*/, Hold hold) override {
      if (status != CallStatus::kOk) return std::move(responder).Fail(status, bytes);
      if (!owner->IsLarge(node, bytes.size())) return std::move(responder).Reply(bytes, hold);
      std::move(responder).Fail(CallStatus::kServerError, owner->Keep(node, group, bytes));
      if (!hold.empty()) hold.release(hold.argument);
    }

    const std::shared_ptr<NuRaftLargeResponses> owner;
    const NodeId node;
    const GroupId group;
    CallResponder responder;
  };

  struct Kept {
    std::unique_ptr<ContentReader> reader;
    int rounds_left = 60000 / NuRaftPeers::kRoundMs;
  };

  bool IsLarge(NodeId node, uint64_t bytes) {
    const std::lock_guard<std::mutex> lock(mu_);
    return transport_ != nullptr && !NuRaftFitsCall(*transport_, node, bytes);
  }

  // Returns the text with which the call must fail.
  std::string Keep(NodeId node, GroupId group, absl::string_view response) {
    std::unique_lock<std::mutex> lock(mu_);
    if (transport_ == nullptr) return "the transport has stopped";
    auto share = NuRaftCharge(transport_, NuRaftDirection::kSent, node, group, response.size());
    if (!share.has_value()) return kNuRaftNoRoom;
    lock.unlock();
    std::unique_ptr<ContentReader> reader = NuRaftReadCopy(response, *std::move(share));
    lock.lock();
    kept_[{node, ++last_number_}].reader = std::move(reader);
    return absl::StrCat(kNuRaftLargeResponseText, last_number_);
  }

  std::mutex mu_;  // Guards the members below.
  Transport* transport_ = nullptr;
  std::map<std::pair<NodeId, uint64_t>, Kept> kept_;
  // Begins at random, so that a caller cannot get the response of a later process.
  uint64_t last_number_ = uint64_t{std::random_device()()} << 31;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_NURAFT_INTERNAL_LARGE_RESPONSES_H_
