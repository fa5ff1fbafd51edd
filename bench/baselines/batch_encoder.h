#ifndef HAWSER_BENCH_BASELINES_BATCH_ENCODER_H_
#define HAWSER_BENCH_BASELINES_BATCH_ENCODER_H_

// The batches and the settings of the contestants grpc_batch and grpc_batch_network.

#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "bench/baselines/async_stream.h"
#include "bench/baselines/batch.pb.h"

namespace hawser::bench {

inline constexpr char kBatchMethod[] = "/hawser.bench.Batches/Stream";

// A batch of this size is full. Its last message must also fit into gRPC's limit of 4 MiB.
inline constexpr size_t kFullBatchBytes = size_t{1} << 20;
static_assert(kFullBatchBytes + kMaxMessageBytes < size_t{4} << 20);

// Turns off the parts of gRPC that a Raft does not need, and lets a stream begin with a window that
// holds two full batches.
GrpcArguments TunedArguments();

// A BatchEncoder writes the bytes of a RaftBatch, one message after the other. Its user therefore
// needs only one raftpb::Message, and allocates nothing for each message.
class BatchEncoder {
 public:
  size_t bytes() const { return used_; }

  void Add(const raftpb::Message& message);
  void AddGroup(uint64_t group);

  // Returns the batch without copying it, and begins the next one.
  grpc::ByteBuffer Take();

 private:
  using SharedBuffer = std::shared_ptr<std::vector<uint8_t>>;

  // Writes a tag and a number, and returns room for `bytes` further bytes behind them.
  uint8_t* AddField(uint8_t tag, uint64_t number, size_t bytes);

  // gRPC can hold the buffer of a batch after its write has completed. The first one is in use.
  std::vector<SharedBuffer> buffers_;
  size_t used_ = 0;
};

// Parses `message` into `batch`, which keeps the memory of its earlier messages.
bool ParseBatch(grpc::ByteBuffer* message, RaftBatch* batch);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_BATCH_ENCODER_H_
