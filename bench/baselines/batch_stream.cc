#include "bench/baselines/batch_stream.h"

#include <deque>
#include <utility>
#include <vector>

#include "bench/baselines/async_stream.h"
#include "bench/baselines/batch_encoder.h"
#include "bench/baselines/raftpb_messages.h"

namespace hawser::bench {
namespace {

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
    if (!ParseBatch(message, &responses_)) fail_("a follower sent an invalid batch");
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
    if (!ParseBatch(message, &appends_)) fail_("the leader sent an invalid batch");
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
