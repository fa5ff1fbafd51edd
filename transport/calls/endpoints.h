#ifndef HAWSER_TRANSPORT_CALLS_ENDPOINTS_H_
#define HAWSER_TRANSPORT_CALLS_ENDPOINTS_H_

// Endpoints contains the endpoints of a node.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/clock.h"
#include "transport/call.h"
#include "transport/content.h"
#include "transport/status.h"

namespace hawser {

// The names of the calls that transfer content start with this. Applications cannot use such names.
inline constexpr absl::string_view kTransferPrefix = "hawser/";
// The text of the error for calls to an unknown endpoint.
inline constexpr absl::string_view kNoSuchEndpoint = "no such endpoint";

// Handles the calls that transfer content.
using TransferHandler =
    std::function<void(const Caller& caller, absl::string_view name, absl::string_view request,
                       Lease lease, CallResponder responder)>;

// Passes each call to the handler of its endpoint, if the caller is allowed to call.
//
// Each node has one instance. Add must be called before the event loop starts, the other methods on
// the loop thread. Handlers can run on an executor, even after the Endpoints are destroyed.
class Endpoints {
 public:
  // Handles calls without or with content.
  using Handler = std::variant<EndpointHandler, ContentHandler>;

  // `clock` must be the clock of the event loop. It must exist until the executors have run all
  // calls.
  Endpoints(const Clock* clock, TransferHandler transfers)
      : clock_(clock), transfers_(std::move(transfers)) {}

  // Adds an endpoint. Returns InvalidArgument if the name is reserved or does not have 1 to 64
  // bytes, and AlreadyExists if the name is used.
  absl::Status Add(absl::string_view name, Handler handler, EndpointOptions options);

  // Handles a call of `caller`. An executor does not run the handler after `deadline_ns`.
  void Run(const Caller& caller, absl::string_view name, absl::string_view request, Lease lease,
           int64_t deadline_ns, CallResponder responder);

  // Asks the handler of an endpoint for the content of a call, and passes that to `opened`: at
  // once, or on the endpoint's executor. An error is that of the handler, NotFound if there is no
  // such endpoint, or PermissionDenied if `caller` must not call it.
  using Opened = absl::AnyInvocable<void(absl::StatusOr<CallContent>)>;
  void Open(const Caller& caller, absl::string_view name, absl::string_view request, Opened opened);

  std::vector<EndpointStatus> Describe() const;

  // Sets the response to calls of kStatusEndpoint.
  void set_status(std::string status) { status_ = std::move(status); }

 private:
  struct Endpoint {
    Handler handler;
    EndpointOptions options;
    EndpointStatus status;             // Without `expired`, which executors count.
    std::atomic<uint64_t> expired{0};  // Any thread.
  };

  // Returns true if `caller` may call the endpoint. Otherwise, counts and logs the call.
  static bool Admit(Endpoint* endpoint, const Caller& caller);
  // Counts and logs a call whose handler has taken long on the loop thread.
  static void CheckTime(Endpoint* endpoint, int64_t took_ns);

  const Clock* const clock_;
  const TransferHandler transfers_;
  std::string status_;
  absl::btree_map<std::string, std::shared_ptr<Endpoint>> endpoints_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CALLS_ENDPOINTS_H_
