#ifndef HAWSER_ADAPTERS_C_OPEN_CALLS_H_
#define HAWSER_ADAPTERS_C_OPEN_CALLS_H_

// The calls and snapshots of the C interface that have not ended.

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "adapters/c/content_descriptor.h"
#include "base/mutex.h"
#include "transport/call.h"

namespace hawser {

// Keeps the calls of other nodes until the program responds to them, and the snapshots that this
// node sends until they have ended.
//
// There is one per node. Threads: any.
class OpenCalls {
 public:
  // Adds a call of another node, and returns its id.
  uint64_t AddReceived(CallResponder responder, ContentDescriptor content = {}) {
    MutexLock lock(&mu_);
    received_.emplace(++last_id_, std::move(responder));
    if (!content.empty()) contents_.emplace(last_id_, std::move(content));
    return last_id_;
  }
  // Returns the descriptor of a call's content, which the caller then owns, or -1.
  int ReleaseContent(uint64_t id) {
    MutexLock lock(&mu_);
    const auto found = contents_.find(id);
    return found == contents_.end() ? -1 : found->second.Release();
  }
  // Returns true if the call has content that is complete with exactly `bytes` bytes.
  bool IsContentComplete(uint64_t id, uint64_t bytes) {
    MutexLock lock(&mu_);
    const auto found = contents_.find(id);
    if (found != contents_.end()) return found->second.end().IsComplete(bytes);
    for (const auto& [call, content] : answered_) {
      if (call == id) return content.end().IsComplete(bytes);
    }
    return false;
  }
  // Returns true if the call has content that will never be complete.
  bool HasContentFailed(uint64_t id) {
    MutexLock lock(&mu_);
    const auto found = contents_.find(id);
    return found != contents_.end() && found->second.end().failed();
  }
  // Returns how many of the received calls have content.
  size_t content_count() {
    MutexLock lock(&mu_);
    return contents_.size();
  }
  // Removes a call of another node. Returns nullopt if there is no such call.
  std::optional<CallResponder> TakeReceived(uint64_t id) {
    MutexLock lock(&mu_);
    const auto found = received_.find(id);
    if (found == received_.end()) return std::nullopt;
    std::optional<CallResponder> responder(std::move(found->second));
    received_.erase(found);
    auto content = contents_.extract(id);
    if (!content.empty() && content.mapped().empty()) {
      if (answered_.size() == kAnsweredMax) answered_.pop_front();
      answered_.emplace_back(id, std::move(content.mapped()));
    }
    return responder;
  }

  // Adds a snapshot that will be sent, and returns its number.
  uint64_t AddSnapshot(NodeId node, GroupId group) {
    MutexLock lock(&mu_);
    snapshots_[++last_id_] = {node, group, /*call=*/0};
    return last_id_;
  }
  // Sets the call of a snapshot, unless the snapshot has already ended.
  void SetCall(uint64_t snapshot, CallId call) {
    MutexLock lock(&mu_);
    const auto found = snapshots_.find(snapshot);
    if (found != snapshots_.end()) found->second.call = call;
  }
  void RemoveSnapshot(uint64_t snapshot) {
    MutexLock lock(&mu_);
    snapshots_.erase(snapshot);
  }
  // Returns the calls of all snapshots of `group` to `node`.
  std::vector<CallId> SnapshotsTo(NodeId node, GroupId group) {
    MutexLock lock(&mu_);
    std::vector<CallId> calls;
    for (const auto& [number, snapshot] : snapshots_) {
      if (snapshot.node == node && snapshot.group == group) calls.push_back(snapshot.call);
    }
    return calls;
  }

 private:
  struct Snapshot {
    NodeId node = 0;
    GroupId group = 0;
    CallId call = 0;  // 0 while the snapshot is started.
  };

  static constexpr size_t kAnsweredMax = 1024;

  Mutex mu_;
  uint64_t last_id_ ABSL_GUARDED_BY(mu_) = 0;
  absl::flat_hash_map<uint64_t, CallResponder> received_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_map<uint64_t, ContentDescriptor> contents_ ABSL_GUARDED_BY(mu_);
  // The last calls that have their response, and whose content the program may still be reading.
  std::deque<std::pair<uint64_t, ContentDescriptor>> answered_ ABSL_GUARDED_BY(mu_);
  absl::flat_hash_map<uint64_t, Snapshot> snapshots_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_OPEN_CALLS_H_
