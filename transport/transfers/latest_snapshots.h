#ifndef HAWSER_TRANSPORT_TRANSFERS_LATEST_SNAPSHOTS_H_
#define HAWSER_TRANSPORT_TRANSFERS_LATEST_SNAPSHOTS_H_

// LatestSnapshots keeps the result of a replaced snapshot from reaching a Raft.

#include <cstdint>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "base/mutex.h"
#include "transport/call.h"
#include "transport/types.h"

namespace hawser {

// Knows the latest open snapshot for each replica.
//
// A Raft like etcd's takes an older result for that of the running snapshot, and sends another one.
// That makes the running one fail, whose result causes the next, so the follower never catches up.
// Each node has one instance, which must outlive its calls. Thread-safe.
class LatestSnapshots {
 public:
  using Key = std::tuple<NodeId, GroupId, uint64_t>;  // Ends with the id of the replica.

  // Makes `call` the latest snapshot for `key`. Returns a function that calls `done`, with
  // CallStatus::kSuperseded if there has been a later snapshot.
  CallDone Begin(Key key, CallId call, CallDone done) {
    MutexLock lock(&mu_);
    latest_[key] = call;
    return [this, key, call, done = std::move(done)](CallResult result) mutable {
      if (!End(key, call)) {
        result = CallResult();
        result.status = CallStatus::kSuperseded;
        result.text = "a later snapshot has replaced this one";
      }
      if (done) std::move(done)(std::move(result));
    };
  }

 private:
  // Returns true if `call` was the latest snapshot.
  bool End(const Key& key, CallId call) {
    MutexLock lock(&mu_);
    const auto found = latest_.find(key);
    if (found == latest_.end() || found->second != call) return false;
    latest_.erase(found);
    return true;
  }

  Mutex mu_;
  absl::flat_hash_map<Key, CallId> latest_ ABSL_GUARDED_BY(mu_);
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_TRANSFERS_LATEST_SNAPSHOTS_H_
