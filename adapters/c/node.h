#ifndef HAWSER_ADAPTERS_C_NODE_H_
#define HAWSER_ADAPTERS_C_NODE_H_

// The node behind a handle of the C interface.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "adapters/c/content_caller.h"
#include "adapters/c/content_server.h"
#include "adapters/c/find_admin.h"
#include "adapters/c/lent_entries.h"
#include "adapters/c/open_calls.h"
#include "adapters/c/options.h"
#include "adapters/c/record_buffer.h"
#include "adapters/c/record_writer.h"
#include "adapters/c/records.h"
#include "base/mutex.h"
#include "base/one_thread.h"
#include "transport/transport.h"

namespace hawser {

// A transport whose messages and events are records.
//
// hawser.h describes the methods that have the names of its functions. There is one CNode per
// handle, which owns it.
//
// Threads: any. The transport decides who runs the event loop. A thread that receives or stops owns
// the records of the writer, and the members that say so.
class CNode {
 public:
  // Creates a node from the text of its options.
  static absl::StatusOr<std::unique_ptr<CNode>> Create(absl::string_view options);
  // Destroys `node`. If its disk hangs, leaves what the writes of snapshots use to another thread.
  // REQUIRES: Stop has returned.
  static void Destroy(std::unique_ptr<CNode> node);
  // REQUIRES: Stop has returned.
  ~CNode();
  CNode(const CNode&) = delete;
  CNode& operator=(const CNode&) = delete;

  void Stop(absl::Duration patience);
  int64_t Send(char* records, size_t bytes);
  uint16_t StartContent(char* record, int fd, uint32_t stall_ms, uint64_t* id);
  bool FinishContent(uint64_t id, uint64_t bytes) { return content_caller_->Confirm(id, bytes); }
  int OpenContent(uint64_t id) { return open_calls_.ReleaseContent(id); }
  bool ContentComplete(uint64_t id, uint64_t bytes) {
    return open_calls_.IsContentComplete(id, bytes);
  }
  int64_t Receive(char* buffer, size_t bytes, int timeout_ms);
  int64_t Borrow(const void** records, int timeout_ms);
  int64_t Turn(const void** records, int* more);
  bool AdoptEntry(const void* data);
  void Wake();
  int Descriptor();
  void SetStatus(absl::string_view text);
  uint64_t Charge(NodeId peer, GroupId group, uint64_t bytes);
  void Uncharge(uint64_t id);

  Transport* transport() { return transport_.get(); }
  const Options& options() const { return options_; }
  RecordWriter* writer() { return &writer_; }

 private:
  CNode() = default;
  absl::Status Start(const NodeOptions& options);
  absl::Status RegisterEndpoints(const NodeOptions& options);

  // Calls `take` as the owner of the records. Returns its result, or HAWSER_BUSY, or HAWSER_END if
  // there will be no more records. While the node stops, waits at most until `deadline`.
  template <typename Take>
  int64_t TakeRecords(absl::Time deadline, Take take);
  // Passes all records to the application. Returns their size. Only for the owner.
  int64_t Lend(const void** records);
  // Runs the event loop until there is a record, until Wake or Stop, or until `deadline`. Only for
  // the owner.
  void RunUntilRecord(absl::Time deadline);
  // Waits until another thread has stopped the node. Returns false if `deadline` comes first.
  bool WaitUntilStopped(absl::Time deadline);

  // Sends all `records`. Returns the result of hawser_send.
  int64_t SendAll(char* records, size_t bytes);
  // Send any record, or its parts. Return HAWSER_ACCEPTED or the reason of a refusal.
  uint16_t SendRecord(absl::string_view record);
  uint16_t SendCall(CallView* call);
  uint16_t SendResponse(const CallView& response);
  void Cancel(const CallView& cancellation);

  Options options_;  // Set by Start.
  RecordWriter writer_;
  RecordBuffer borrowed_;  // Only for the owner.
  LentEntries lent_;       // Keeps the entries of borrowed_. Only for the owner.
  // If lent_ keeps more, the next turn must not wait for an event, because peers may need credit.
  uint64_t lent_bytes_max_ = 0;
  OpenCalls open_calls_;
  ContentServer content_server_{&open_calls_, &writer_};
  std::optional<ContentCaller> content_caller_;  // Set by Start.
  std::atomic<bool> woken_{false};
  std::once_flag stop_once_;
  std::atomic<bool> stopping_{false};  // True if Stop was called.
  std::atomic<bool> stopped_{false};  // True if Stop has done its work. Changed only with stop_mu_.
  Mutex stop_mu_;
  CondVar stop_ended_;               // Used with stop_mu_.
  std::atomic<int> descriptor_{-1};  // -1 until the application has asked for it.
  Mutex charges_mu_;
  absl::flat_hash_map<uint64_t, MemoryCharge> charges_ ABSL_GUARDED_BY(charges_mu_);  // By id.
  uint64_t last_charge_ ABSL_GUARDED_BY(charges_mu_) = 0;
  OneThread snapshot_writes_;
  std::unique_ptr<Transport> transport_;
  RunningAdmin admin_;  // Has no server without an admin address.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_NODE_H_
