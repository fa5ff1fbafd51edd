#include "bench/baselines/batch_stream.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <deque>
#include <utility>
#include <vector>

#include "bench/baselines/async_stream.h"
#include "bench/baselines/batch.pb.h"
#include "bench/baselines/raftpb_messages.h"
#include "google/protobuf/io/coded_stream.h"

namespace hawser::bench {
namespace {

constexpr char kBatchMethod[] = "/hawser.bench.Batches/Stream";

// A batch of this size is full. Its last message must also fit into gRPC's limit of 4 MiB.
constexpr size_t kFullBatchBytes = size_t{1} << 20;
static_assert(kFullBatchBytes + kMaxMessageBytes < size_t{4} << 20);

// Turns off the parts of gRPC that a Raft does not need, and lets a stream begin with a window that
// holds two full batches.
GrpcArguments TunedArguments() {
  return {{GRPC_ARG_MINIMAL_STACK, 1},
          {GRPC_ARG_ENABLE_RETRIES, 0},
          {GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, 2 * kFullBatchBytes}};
}

// A BatchEncoder writes the bytes of a RaftBatch, one message after the other. Its user therefore
// needs only one raftpb::Message, and allocates nothing for each message.
class BatchEncoder {
 public:
  size_t bytes() const { return used_; }

  void Add(const raftpb::Message& message) {
    constexpr uint8_t kTag = RaftBatch::kMessagesFieldNumber << 3 | 2;  // 2: a length follows.
    constexpr size_t kTagAndLengthBytesMax = 11;
    // gRPC can hold the buffer of the last batch after its write has completed.
    if (used_ == 0 && buffer_.use_count() > 1) buffer_ = std::make_shared<std::vector<uint8_t>>();
    const size_t size = message.ByteSizeLong();
    const size_t needed = used_ + kTagAndLengthBytesMax + size;
    if (buffer_->size() < needed) buffer_->resize(needed);
    uint8_t* out = buffer_->data() + used_;
    *out++ = kTag;
    out = google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(size, out);
    out = message.SerializeWithCachedSizesToArray(out);
    used_ = static_cast<size_t>(out - buffer_->data());
  }

  // Returns the batch without copying it, and begins the next one.
  grpc::ByteBuffer Take() {
    const auto release = [](void* owner) { delete static_cast<SharedBuffer*>(owner); };
    const grpc::Slice slice(buffer_->data(), used_, release, new SharedBuffer(buffer_));
    used_ = 0;
    return grpc::ByteBuffer(&slice, 1);
  }

 private:
  using SharedBuffer = std::shared_ptr<std::vector<uint8_t>>;

  SharedBuffer buffer_ = std::make_shared<std::vector<uint8_t>>();
  size_t used_ = 0;
};

// Parses `message` into `batch`, which keeps the memory of its earlier messages.
bool Parse(grpc::ByteBuffer* message, RaftBatch* batch) {
  return grpc::SerializationTraits<RaftBatch>::Deserialize(message, batch).ok();
}

class BatchLeader : public AsyncLeader {
 public:
  BatchLeader(const Setup& setup, FailFn fail)
      : AsyncLeader(kBatchMethod, TunedArguments(), std::move(fail)), sizes_(setup.workload()) {
    for (int follower = 0; follower < setup.workload().followers(); ++follower) {
      followers_.push_back({MakeAppend(setup.workload(), follower), BatchEncoder()});
    }
  }
  ~BatchLeader() override { Close(); }

 private:
  struct Follower {
    raftpb::Message append;
    BatchEncoder batch;
  };

  bool Encode(int follower, grpc::ByteBuffer* message) override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    Follower& to = followers_[follower];
    AppendRange range;
    while (to.batch.bytes() < kFullBatchBytes && leader_->NextMessage(follower, &range)) {
      SetRange(range, sizes_, &to.append);
      to.batch.Add(to.append);
    }
    if (to.batch.bytes() == 0) return false;
    to.batch.Take().Swap(message);
    return true;
  }

  void Decode(int follower, grpc::ByteBuffer* message) override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (!Parse(message, &responses_)) fail_("a follower sent an invalid batch");
    for (const raftpb::Message& response : responses_.messages()) {
      Acknowledge(follower, response.index());
    }
  }

  const EntrySizes sizes_;
  std::vector<Follower> followers_ ABSL_GUARDED_BY(mu_);
  RaftBatch responses_ ABSL_GUARDED_BY(mu_);
};

class BatchFollower : public AsyncFollower {
 public:
  BatchFollower(const Setup& setup, FailFn fail)
      : AsyncFollower(setup, TunedArguments(), std::move(fail)),
        response_(MakeAppResp(setup.node())) {}

 private:
  void Decode(grpc::ByteBuffer* message) override {
    if (!Parse(message, &appends_)) fail_("the leader sent an invalid batch");
    for (const raftpb::Message& append : appends_.messages()) {
      OnVerdict(Receive(append, &follower_));
    }
  }

  grpc::ByteBuffer Encode(std::deque<uint64_t>* indexes) override {
    for (const uint64_t index : *indexes) {
      response_.set_index(index);
      responses_.Add(response_);
    }
    indexes->clear();
    return responses_.Take();
  }

  RaftBatch appends_;
  raftpb::Message response_;
  BatchEncoder responses_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeBatchLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<BatchLeader>(setup, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeBatchFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<BatchFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
