#ifndef HAWSER_ADAPTERS_C_RECORD_WRITER_H_
#define HAWSER_ADAPTERS_C_RECORD_WRITER_H_

// Turns the callbacks of a transport into the records of the C interface.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "adapters/c/lent_entries.h"
#include "adapters/c/record_buffer.h"
#include "adapters/c/records.h"
#include "base/log.h"
#include "base/mutex.h"
#include "base/this_thread.h"
#include "transport/call.h"
#include "transport/raft_handler.h"

namespace hawser {

// Returns a record with a hawser_event. Invalid UTF-8 in `text` is replaced.
std::string EventRecord(uint16_t kind, NodeId node, GroupId group, uint64_t messages, bool snapshot,
                        absl::string_view text, uint16_t reason = 0);

// Returns the record of a call or a response.
std::string CallRecord(const CallView& call);

// Returns the HAWSER_RESPONSE for a call to `node` that has ended. It refers to `result`.
CallView ResponseOf(NodeId node, uint64_t tag, const CallResult& result);

// A RecordWriter writes a record for each callback, to the buffer of the caller of hawser_receive.
// Records that do not fit there are kept for the next call.
//
// There is one per node.
//
// Threads: the records belong to one thread at a time, the owner. Callbacks can also run on a
// thread that sends; their records wait in a list, from which the owner takes them before it adds
// another. So the writer needs no lock for the event loop. The methods from WriteTo to LendTo, and
// AddWhatWaited, are only for the owner.
class RecordWriter : public RaftHandler {
 public:
  // Makes the calling thread the owner until it calls Disown. Returns false if there is an owner.
  bool TryOwn() {
    uintptr_t nobody = 0;
    return owner_.compare_exchange_strong(nobody, ThisThread());
  }
  void Disown() { owner_.store(0, std::memory_order_release); }

  // Writes further records to `out`, after those that were kept.
  void WriteTo(char* out, size_t bytes);
  // Stops writing there. Returns the number of bytes that were written, or the negative size of the
  // first record if it did not fit.
  int64_t EndWriting();
  // Exchanges the records that were kept with `records`.
  void TakeKept(RecordBuffer* records);
  bool has_records() const { return written_ > 0 || kept_.size() > 0; }

  // From now on, drops messages while more than kLimitedBytesMax wait for the next call. Raft sends
  // them again, as if this node had stopped before they arrived.
  void LimitRecords() { limited_ = true; }
  bool limited() const { return limited_; }
  static constexpr size_t kLimitedBytesMax = 16 * 1024 * 1024;

  // From now on, large entries stay where they have arrived, and `lent` keeps them there. With
  // nullptr, all entries are copied.
  void LendTo(LentEntries* lent) { lent_ = lent; }

  // Adds a call or a response. Returns false if there is no memory for it.
  bool AddCall(const CallView& call);
  // Adds a small record. If there is no memory for it, AddWhatWaited tries again.
  void Add(std::string record);
  // Adds a record at the next call of AddWhatWaited, and wakes the event loop.
  void AddLater(std::string record);
  // Does the same with a log line, unless too many of them wait.
  void AddLogLine(const LogLine& line);
  void AddWhatWaited() {
    if (has_later_.load()) TakeLater();
  }

  // Calls `wake` to wake the event loop. With nullptr, does not wake it any more.
  void SetWake(std::function<void()> wake);

  // Calls `reject` inside OnMessage if there is no memory for the message.
  void SetReject(std::function<void()> reject) { reject_ = std::move(reject); }

  void SetRemoved(std::vector<NodeId> nodes);
  // Stores received snapshots in `directory`, using `executor`. Without this call, snapshots are
  // refused. Returns an error if the directory cannot be created or written.
  absl::Status StoreSnapshots(const std::string& directory, CallExecutor executor);
  // Passes the complete snapshots of `group` to `take`, on that executor, and adds no records.
  using TakeSnapshot = std::function<void(NodeId from, uint64_t index, const std::string& path)>;
  void DivertSnapshots(GroupId group, TakeSnapshot take) {
    diverted_group_ = group;
    take_diverted_ = std::move(take);
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnUnreachable(NodeId node, const LossReport& report) override;
  void OnSnapshotAcknowledged(NodeId node, GroupId group) override;
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& message) override;
  void OnSnapshotResumed(NodeId from, GroupId group, const MessageView& message) override;
  void OnWritable(NodeId node) override;
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override;
  void OnRefused(NodeId node, CloseReason reason, absl::string_view text) override;
  bool IsRemoved(NodeId node) override;
  void OnEvidence(NodeId node, Evidence evidence, uint64_t incarnation) override;
  void OnCampaign(GroupId group, uint64_t term) override;
  void OnLeaderLost(const LeaderLoss& loss) override;
  void OnUnwatched(NodeId node, uint64_t incarnation) override;
  bool OnDial(const DialRequest& request) override;

 private:
  bool IsOwner() const { return owner_.load(std::memory_order_relaxed) == ThisThread(); }
  // Return memory for the next record, or nullptr if there is none. ExtendInPlace allocates
  // nothing. Only for the owner.
  char* ExtendInPlace(size_t bytes) {
    if (bytes > room_ - written_ || kept_.size() != 0) return kept_.ExtendInPlace(bytes);
    written_ += bytes;
    return out_ + written_ - bytes;
  }
  char* Extend(size_t bytes) {
    char* const out = ExtendInPlace(bytes);
    return out != nullptr ? out : kept_.Extend(bytes);
  }
  // Implements Add for the owner, without taking the records that wait.
  void Append(std::string record);
  // Implements OnMessage for all cases. Can take `lease`.
  void AddMessage(NodeId from, GroupId group, const MessageView& message, Lease* lease);
  // Adds the records of AddLater and AddLogLine.
  void TakeLater();

  std::atomic<uintptr_t> owner_{0};  // ThisThread of the owner; 0 if there is none.
  char* out_ = nullptr;
  size_t room_ = 0;
  size_t written_ = 0;
  // Records for the next call. The first kept_read_ bytes were already passed on.
  RecordBuffer kept_;
  size_t kept_read_ = 0;
  std::atomic<bool> limited_{false};
  LentEntries* lent_ = nullptr;
  std::function<void()> reject_ = [] {};

  std::string snapshot_directory_;
  CallExecutor snapshot_executor_;
  GroupId diverted_group_ = 0;
  TakeSnapshot take_diverted_;  // Empty if no group is diverted.
  uint64_t snapshots_ = 0;      // How many have arrived. All are refused without a prefix.
  // The HAWSER_SNAPSHOT_FILE of each snapshot that is being received, by its SnapshotKey.
  absl::flat_hash_map<std::string, std::weak_ptr<std::string>> snapshot_records_;

  std::atomic<bool> has_later_{false};  // True if TakeLater has work. Changed only with mu_.
  Mutex mu_;
  std::vector<NodeId> removed_ ABSL_GUARDED_BY(mu_);
  std::vector<std::string> later_ ABSL_GUARDED_BY(mu_);
  std::function<void()> wake_ ABSL_GUARDED_BY(mu_);  // Can be empty.
  uint64_t log_lines_ ABSL_GUARDED_BY(mu_) = 0;      // Log lines since the last AddWhatWaited.
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_RECORD_WRITER_H_
