#ifndef HAWSER_TRANSPORT_CALL_H_
#define HAWSER_TRANSPORT_CALL_H_

// Calls with a request and a response, for Raft implementations like NuRaft and braft.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "transport/ownership.h"
#include "transport/send_result.h"
#include "transport/types.h"

namespace hawser {

// How a call has ended. The numbers are sent on the wire and must not change.
enum class CallStatus : uint8_t {
  kOk = 0,
  kRequestError = 1,      // The peer considers the request invalid.
  kServerError = 2,       // The peer has failed to handle the call.
  kUnknownEndpoint = 3,   // The peer has no endpoint with this name.
  kPermissionDenied = 4,  // This node must not call the endpoint.
  kUnavailable = 5,       // The link was lost. The call may have been executed.
  kDeadlineExceeded = 6,  // No response has arrived in time. The call may still be executed.
  kCancelled = 7,         // Cancel was called. The call may still be executed.
  kNotSent = 8,           // The call was not executed. `text` explains why.
  kSuperseded = 9,        // A later snapshot has replaced this one. Report nothing to the Raft.
};

inline constexpr int kCallStatusCount = 10;

const char* CallStatusName(CallStatus status);

// The outcome of a call. To keep it beyond the CallDone callback, move it.
struct CallResult {
  CallResult() = default;
  CallResult(CallResult&& other) noexcept { *this = std::move(other); }
  CallResult& operator=(CallResult&& other) noexcept;

  CallStatus status = CallStatus::kOk;
  // Explains the error if `status` is not kOk. A peer's text has no control characters.
  absl::string_view text;
  // The response to Call.
  absl::string_view response;
  // The response to CallAppend. Null unless `status` is kOk.
  const MessageView* message = nullptr;
  // Keeps the data of `response` and `message` valid.
  Lease lease;
  // If the call was not sent because another node of the cluster is at the peer's address: that
  // node, as its certificate or its refusal names it. Otherwise 0.
  NodeId other_node = 0;
  // If Call or CallAppend was not sent for a reason for which Send refuses a message: that reason.
  SendResult refusal = SendResult::kAccepted;

 private:
  // What `text` and `message` refer to after a move.
  std::string own_text_;
  std::optional<MessageView> own_message_;
};

// Called exactly once for each call, even if the call was not sent. Runs on the thread of the event
// loop, except after Transport::Stop or Transport::SetExecutor.
using CallDone = absl::AnyInvocable<void(CallResult) &&>;

// Identifies a call of this transport, for Cancel. 0 is never used.
using CallId = uint64_t;

// Sends the response to one call.
//
// Reply or Fail can be called once, on any thread. If the link or the transport has ended, the
// response is dropped. If neither was called, the destructor responds with kServerError.
class CallResponder {
 public:
  // Receives the responses. Implemented by the transport.
  class Sink {
   public:
    virtual ~Sink() = default;
    // Handles a response. A successful response to CallAppend is passed as `message`; otherwise
    // `message` is null, and `bytes` is the response or the text of the error. Releases `hold`
    // when `bytes` are no longer needed.
    virtual void Answer(uint64_t call, CallStatus status, absl::string_view bytes,
                        const MessageView* message, Hold hold) = 0;
  };

  CallResponder(std::shared_ptr<Sink> sink, uint64_t call);
  CallResponder(CallResponder&&) noexcept = default;
  CallResponder& operator=(CallResponder&&) = delete;
  ~CallResponder();

  // Responds to a CallAppend with a copy of `message`. MsgApp, MsgSnap and local messages cannot be
  // used as a response.
  void Reply(const MessageView& message) &&;
  // Responds to a Call. Copies `response` unless there is a `hold`, which is released exactly once,
  // possibly inside Reply.
  void Reply(absl::string_view response, Hold hold = {}) &&;
  // Responds with an error. `status` must be kRequestError, kServerError, kPermissionDenied or
  // kUnknownEndpoint; any other status becomes kServerError. `text` is truncated to 256 bytes.
  void Fail(CallStatus status, absl::string_view text) &&;

 private:
  std::shared_ptr<Sink> sink_;
  uint64_t call_;
};

// The node that has made a call.
struct Caller {
  NodeId node = 0;
  // The node is neither a peer nor a member yet (see RaftHandler::OnUnknownPeer).
  bool provisional = false;
};

// Handles the calls to one endpoint. `responder` sends the response, now or later. `request` is
// valid while `lease` exists. If the endpoint has an executor, several calls can be handled at the
// same time.
using EndpointHandler = std::function<void(const Caller& caller, absl::string_view request,
                                           Lease lease, CallResponder responder)>;

// Runs `work` once, soon, on a thread of the application.
using CallExecutor = std::function<void(absl::AnyInvocable<void() &&> work)>;

struct EndpointOptions {
  // Where the handler runs. If empty, it runs on the executor of Transport::SetExecutor, or else on
  // the thread of the event loop. There, a handler that takes over 1 ms delays all streams; such
  // calls are counted (EndpointStatus::slow) and logged.
  CallExecutor executor;
  // The nodes that can call the endpoint. If empty, all peers can. With TLS, every node has proven
  // its id.
  std::vector<NodeId> callers;
  // If true, nodes that are not peers yet can also call, unless `callers` excludes them.
  bool provisional = false;
  // If false, slow calls are only counted. For a library whose users cannot change the handler.
  bool log_slow_calls = true;
};

// The maximum length of the name of an endpoint. The minimum is 1.
inline constexpr size_t kEndpointNameBytesMax = 64;

// Every node has this endpoint. It responds to peers with the status that its admin server shares.
inline constexpr char kStatusEndpoint[] = "hawser/status";

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CALL_H_
