#ifndef HAWSER_ADAPTERS_C_CONTENT_CALLER_H_
#define HAWSER_ADAPTERS_C_CONTENT_CALLER_H_

// Makes the calls of hawser_call_with_content.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "base/mutex.h"
#include "transport/transport.h"

namespace hawser {

// Sends content as a stream, or through a file if the peer has no such content endpoint.
//
// There is one per node. It must exist until the transport has stopped. Threads: any.
class ContentCaller {
 public:
  struct Request {
    NodeId node = 0;
    std::string endpoint;
    std::string bytes;
    std::shared_ptr<ContentReader> content;
    ContentTimeouts timeouts;
    // Runs on any thread, with the response of the peer's program or an error. `content_lost` is
    // true if the error is that of the transfer.
    absl::AnyInvocable<void(const CallResult& result, bool content_lost) &&> done;
  };

  // `transport` belongs to the node `own_id`.
  ContentCaller(Transport* transport, NodeId own_id);

  // Starts a call, and returns its id, which no other open call has.
  CallId Start(Request request);
  // Cancels a call of Start. Returns false if there is no such call.
  bool Cancel(CallId id);

 private:
  class Call;

  // Returns false if content for `node` is already on its way through a file.
  bool BeginFile(NodeId node);
  void EndFile(NodeId node);

  Transport* const transport_;
  const NodeId own_id_;
  // Numbers the files. Starts at random, because a receiver continues a file with the same number.
  std::atomic<uint64_t> last_file_;
  Mutex mu_;
  absl::flat_hash_map<CallId, std::weak_ptr<Call>> calls_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_set<NodeId> file_receivers_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_CALLER_H_
