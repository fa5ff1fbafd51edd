#ifndef HAWSER_TRANSPORT_TYPED_CALL_H_
#define HAWSER_TRANSPORT_TYPED_CALL_H_

// Calls whose requests and responses are protobuf messages, or other types with the methods
// SerializeToString(std::string*) and ParseFromArray(const void*, int). This header does not
// include protobuf.

#include <functional>
#include <string>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "transport/transport.h"

namespace hawser {

// Sends the response to one typed call. See CallResponder.
template <typename Response>
class TypedResponder {
 public:
  explicit TypedResponder(CallResponder responder) : responder_(std::move(responder)) {}

  void Reply(const Response& response) && {
    std::string bytes;
    if (!response.SerializeToString(&bytes)) {
      return std::move(responder_)
          .Fail(CallStatus::kServerError, "the response cannot be serialized");
    }
    std::move(responder_).Reply(bytes);
  }
  void Fail(CallStatus status, absl::string_view text) && {
    std::move(responder_).Fail(status, text);
  }

 private:
  CallResponder responder_;
};

// Called when a typed call has ended. `response` is empty unless `status` is kOk.
template <typename Response>
using TypedDone = absl::AnyInvocable<void(CallStatus status, absl::string_view text,
                                          const Response& response) &&>;

// Calls an endpoint like Transport::Call. If the request cannot be serialized, the call ends with
// kNotSent. If the response cannot be parsed, it ends with kServerError.
template <typename Response, typename Request>
CallId CallTyped(Transport* transport, NodeId node, absl::string_view endpoint,
                 const Request& request, absl::Time deadline, TypedDone<Response> done,
                 Lane lane = Lane::kAppend) {
  std::string bytes;
  if (!request.SerializeToString(&bytes)) {
    // The transport refuses an empty endpoint, and reports that on the usual thread.
    return transport->Call(node, /*endpoint=*/"", /*request=*/"", deadline,
                           [done = std::move(done)](const CallResult& result) mutable {
                             std::move(done)(result.status, "the request cannot be serialized",
                                             Response());
                           });
  }
  return transport->Call(
      node, endpoint, bytes, deadline,
      [done = std::move(done)](CallResult result) mutable {
        Response response;
        const bool ok = result.status == CallStatus::kOk;
        if (ok && !response.ParseFromArray(result.response.data(),
                                           static_cast<int>(result.response.size()))) {
          return std::move(done)(CallStatus::kServerError, "the response cannot be parsed",
                                 Response());
        }
        std::move(done)(result.status, result.text, response);
      },
      lane);
}

template <typename Request, typename Response>
using TypedHandler = std::function<void(const Caller& caller, const Request& request,
                                        TypedResponder<Response> responder)>;

// Registers an endpoint like Transport::RegisterEndpoint. If a request cannot be parsed, the
// response is kRequestError.
template <typename Request, typename Response>
absl::Status RegisterTyped(Transport* transport, absl::string_view endpoint,
                           TypedHandler<Request, Response> handler,
                           const EndpointOptions& options = {}) {
  return transport->RegisterEndpoint(
      endpoint,
      [handler = std::move(handler)](const Caller& caller, absl::string_view bytes, Lease lease,
                                     CallResponder responder) {
        Request request;
        if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
          return std::move(responder).Fail(CallStatus::kRequestError,
                                           "the request cannot be parsed");
        }
        lease.Release();
        handler(caller, request, TypedResponder<Response>(std::move(responder)));
      },
      options);
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TYPED_CALL_H_
