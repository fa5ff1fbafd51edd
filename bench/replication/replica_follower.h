#ifndef HAWSER_BENCH_REPLICATION_REPLICA_FOLLOWER_H_
#define HAWSER_BENCH_REPLICATION_REPLICA_FOLLOWER_H_

// The follower's part of the replication logic, shared by all contestants.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/string_view.h"
#include "bench/replication/follower_storage.h"
#include "bench/support/workload.h"

namespace hawser::bench {

// A ReplicaFollower checks that appends arrive completely and in order, stores their entries as the
// workload demands, and decides which appends need a response.
//
// There is one per follower process, or per thread of a Ready loop.
//
// Threads: not thread-safe, except that Sync() may be called by one other thread.
class ReplicaFollower {
 public:
  enum class Verdict {
    // Send a MsgAppResp with last_index(), after a call of Sync().
    kRespond,
    kDoNotRespond,
    // An append was lost, repeated or changed, or an entry cannot be stored. error() describes the
    // first problem.
    kBroken,
  };

  explicit ReplicaFollower(const Workload& workload)
      : entries_per_message_(static_cast<size_t>(workload.entries_per_message())),
        sizes_(workload),
        ack_every_(EffectiveAckEvery(workload)),
        merges_(MergesRuns(workload)),
        syncs_(workload.storage() == SYNCED),
        storage_(workload.storage()) {}

  // Turns to the log of another group, which ends at `last_index`.
  void ContinueLog(uint64_t last_index) { last_index_ = last_index; }

  // Begins a MsgApp whose index, that of the entry before its first one, is `previous_index`. Call
  // OnEntry() for each of its entries, then EndAppend(). If the contestant merges runs, the append
  // can consist of several messages.
  void BeginAppend(uint64_t previous_index) {
    entries_ = 0;
    if (previous_index != last_index_) Break("previous index", last_index_, previous_index);
  }
  void OnEntry(uint64_t index, absl::string_view data) {
    OnEntryHeader(index, data.size());
    OnData(data);
  }
  // Together, these functions do the same as OnEntry() for data that is not contiguous.
  void OnEntryHeader(uint64_t index, size_t data_bytes) {
    ++last_index_;
    ++entries_;
    if (index != last_index_) Break("entry index", last_index_, index);
    const size_t expected_bytes = sizes_.Of(last_index_);
    if (data_bytes != expected_bytes) Break("entry bytes", expected_bytes, data_bytes);
  }
  void OnData(absl::string_view fragment) { storage_.Add(fragment); }

  Verdict EndAppend() {
    if (entries_ == entries_per_message_) {
      ++unacknowledged_;
    } else if (merges_ && entries_ > 0 && entries_ % entries_per_message_ == 0) {
      unacknowledged_ += static_cast<int>(entries_ / entries_per_message_);
    } else {
      Break("entries", entries_per_message_, entries_);
    }
    storage_.EndMessage();
    const bool responds = unacknowledged_ >= ack_every_;
    if (responds) {
      // The leader expects a response at or after each multiple of ack_every.
      unacknowledged_ = unacknowledged_ == ack_every_ ? 0 : unacknowledged_ % ack_every_;
      if (syncs_) unsynced_ = true;
    }
    if (!error().empty()) return Verdict::kBroken;
    return responds ? Verdict::kRespond : Verdict::kDoNotRespond;
  }

  // True if responses wait for the disk. A contestant then reads all appends that have arrived
  // before it calls Sync(), as a Raft does.
  bool syncs() const { return syncs_; }
  // Synchronizes the entries with the disk if a response waits for that. Passes an error to `fail`.
  void Sync(const std::function<void(const std::string&)>& fail) {
    if (!syncs_ || !unsynced_.exchange(false)) return;
    if (const std::string error = storage_.Sync(); !error.empty()) fail(error);
  }

  uint64_t last_index() const { return last_index_; }
  // Returns a description of the first problem, or an empty string.
  const std::string& error() const { return error_.empty() ? storage_.error() : error_; }

 private:
  void Break(const char* what, uint64_t expected, uint64_t got);

  const size_t entries_per_message_;
  const EntrySizes sizes_;
  const int ack_every_;
  const bool merges_;
  const bool syncs_;
  FollowerStorage storage_;
  std::atomic<bool> unsynced_{false};
  uint64_t last_index_ = 0;
  size_t entries_ = 0;
  int unacknowledged_ = 0;
  std::string error_;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_REPLICATION_REPLICA_FOLLOWER_H_
