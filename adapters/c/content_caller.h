#ifndef HAWSER_ADAPTERS_C_CONTENT_CALLER_H_
#define HAWSER_ADAPTERS_C_CONTENT_CALLER_H_

// Makes the transfers of hawser_start_content.

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "adapters/c/confirmed_reader.h"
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
    // If this is not null, the content is that of this MsgSnap. Must be valid during Start.
    const MessageView* snapshot = nullptr;
    GroupId group = 0;  // Of the snapshot.
    std::shared_ptr<ConfirmedReader> content;
    ContentTimeouts timeouts;
    // Runs on any thread, with the response of the peer's program or an error. `content_lost` is
    // true if the error is that of the transfer.
    absl::AnyInvocable<void(const CallResult& result, bool content_lost) &&> done;
  };

  // `transport` belongs to the node `own_id`.
  ContentCaller(Transport* transport, NodeId own_id);

  // Returns an id that no other call has, not even one of the transport.
  CallId NewId() { return ++last_id_; }
  // Starts a call whose `id` is a result of NewId.
  void Start(CallId id, Request request);
  // Confirms the size of the content. Returns false if there is no such call, or if it has ended.
  bool Confirm(CallId id, uint64_t bytes);
  // Cancels a call of Start. Returns false if there is no such call.
  bool Cancel(CallId id);

 private:
  class Call;

  // Returns nullptr if the call has ended.
  std::shared_ptr<Call> Find(CallId id);
  void Forget(CallId id);
  // Returns false if content for `node` is already on its way through a file.
  bool BeginFile(NodeId node);
  void EndFile(NodeId node);

  Transport* const transport_;
  const NodeId own_id_;
  // Numbers the files. Starts at random, because a receiver continues a file with the same number.
  std::atomic<uint64_t> last_file_;
  std::atomic<CallId> last_id_{CallId{1} << 62};
  Mutex mu_;
  absl::flat_hash_map<CallId, std::weak_ptr<Call>> calls_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_set<NodeId> file_receivers_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_CONTENT_CALLER_H_
