#ifndef HAWSER_BENCH_BASELINES_TCP_FRAMING_H_
#define HAWSER_BENCH_BASELINES_TCP_FRAMING_H_

// Encodes and decodes appends and responses for TCP connections. Each format has a class for the
// leader and one for the follower.

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>

#include "absl/strings/string_view.h"
#include "bench/baselines/tcp_buffers.h"
#include "bench/replication/replica_follower.h"
#include "bench/replication/replica_leader.h"
#include "bench/support/workload.h"

namespace hawser::bench {

// Special results of the methods that return the size of a frame.
inline constexpr size_t kIncompleteFrame = 0;
inline constexpr size_t kInvalidFrame = std::numeric_limits<size_t>::max();

// A LeaderFraming encodes appends for one follower and decodes the responses from that follower.
class LeaderFraming {
 public:
  virtual ~LeaderFraming() = default;

  virtual void WriteAppend(const AppendRange& range, OutputQueue* out) = 0;
  // Decodes the first response in `bytes`, stores the index that it acknowledges in `index`, and
  // returns its size, kIncompleteFrame or kInvalidFrame.
  virtual size_t ReadResponse(absl::string_view bytes, uint64_t* index) = 0;
};

// A FollowerFraming decodes appends from the leader and encodes the responses of one follower.
class FollowerFraming {
 public:
  virtual ~FollowerFraming() = default;

  // Decodes the first append in `bytes`, passes it to `follower`, stores the verdict, and returns
  // the size of the append, kIncompleteFrame or kInvalidFrame. If the contestant merges runs, all
  // complete appends in `bytes` count as one.
  virtual size_t ReadAppend(absl::string_view bytes, ReplicaFollower* follower,
                            ReplicaFollower::Verdict* verdict) = 0;
  virtual void WriteResponse(uint64_t index, OutputQueue* out) = 0;
};

// Factories for the framing classes. `node` is the follower's node id.
using MakeLeaderFraming = std::unique_ptr<LeaderFraming> (*)(const Workload& workload,
                                                             uint64_t node);
using MakeFollowerFraming = std::unique_ptr<FollowerFraming> (*)(const Workload& workload,
                                                                 uint64_t node);

// The format of tcp and tcp_poll: a header with the lengths of the entries, followed by their data.
std::unique_ptr<LeaderFraming> MakeBinaryLeaderFraming(const Workload& workload, uint64_t node);
std::unique_ptr<FollowerFraming> MakeBinaryFollowerFraming(const Workload& workload, uint64_t node);

// The format of tcp_short: the same fields as varints.
std::unique_ptr<LeaderFraming> MakeShortLeaderFraming(const Workload& workload, uint64_t node);
std::unique_ptr<FollowerFraming> MakeShortFollowerFraming(const Workload& workload, uint64_t node);

// The formats of etcd: appends as in its msgappv2 stream, responses as in its message stream.
std::unique_ptr<LeaderFraming> MakeEtcdLeaderFraming(const Workload& workload, uint64_t node);
std::unique_ptr<FollowerFraming> MakeEtcdFollowerFraming(const Workload& workload, uint64_t node);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_TCP_FRAMING_H_
