#ifndef HAWSER_ADAPTERS_C_CONTENT_CALL_H_
#define HAWSER_ADAPTERS_C_CONTENT_CALL_H_

// One transfer of a ContentCaller.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "adapters/c/content_caller.h"

namespace hawser {

// One call of the program, which consists of one call of the transport after the other.
//
// The callbacks of these calls own it. Cancel and Confirm can be called on any thread. The other
// methods run one at a time.
class ContentCaller::Call : public std::enable_shared_from_this<Call> {
 public:
  Call(ContentCaller* caller, CallId id, Request request)
      : caller_(caller),
        transport_(caller->transport_),
        id_(id),
        confirmed_(request.content),
        request_(std::move(request)) {}

  void Start();
  void Cancel();
  bool Confirm(uint64_t bytes);

 private:
  // Returns a callback that calls `step`.
  CallDone Then(void (Call::*step)(CallResult));
  // Records the call that Cancel must end. A later call, which has a higher id, can be recorded
  // first.
  void Track(CallId call);
  void SendSnapshot(GroupId group, const MessageView& message, void (Call::*next)(CallResult));
  void OnSnapshotEnded(CallResult result);
  void Stream();
  void OnStreamEnded(CallResult result);
  void Refuse(absl::string_view reason);
  // Ends the call with an error of the transfer.
  void Lose(CallResult result);
  void End(CallResult result);

  // file_caller.cc
  // Makes a call that fails in any case. A program without kFileCallEndpoint must not get the
  // content, because it would pass the snapshot to its Raft.
  void AskForFile();
  void SendFile(CallResult result);
  void CallWithFile(CallResult result);

  ContentCaller* const caller_;
  Transport* const transport_;
  const CallId id_;
  const std::weak_ptr<ConfirmedReader> confirmed_;
  Request request_;
  std::atomic<CallId> current_{0};
  std::atomic<bool> cancelled_{false};
  bool accepted_ = false;               // The peer has accepted the stream.
  std::optional<std::string> outcome_;  // The content of the peer, once it is complete.
  bool has_file_ = false;               // BeginFile has returned true.
  uint64_t file_ = 0;                   // The number of the file.
  bool content_lost_ = false;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_CALL_H_
