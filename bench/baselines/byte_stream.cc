#include "bench/baselines/byte_stream.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "bench/baselines/async_stream.h"

namespace hawser::bench {
namespace {

constexpr char kByteMethod[] = "/hawser.bench.Bytes/Stream";

grpc::Slice IndexSlice(uint64_t index) { return grpc::Slice(&index, sizeof(index)); }

// Returns the index at the beginning of a message.
uint64_t IndexOf(const grpc::ByteBuffer& message, std::vector<grpc::Slice>* slices) {
  uint64_t index = 0;
  slices->clear();
  if (!message.Dump(slices).ok()) return 0;
  char* out = reinterpret_cast<char*>(&index);
  size_t left = sizeof(index);
  for (const grpc::Slice& slice : *slices) {
    const size_t copied = std::min(left, slice.size());
    std::memcpy(out, slice.begin(), copied);
    out += copied;
    left -= copied;
  }
  return left == 0 ? index : 0;
}

class ByteLeader : public AsyncLeader {
 public:
  ByteLeader(const Setup& setup, FailFn fail)
      : AsyncLeader(kByteMethod, GrpcArguments(), std::move(fail)),
        workload_(setup.workload()),
        sizes_(workload_),
        payload_(sizes_.most() * static_cast<size_t>(workload_.entries_per_message()), 'x') {}
  ~ByteLeader() override { Close(); }

 private:
  void Decode(int follower, grpc::ByteBuffer* message) override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    Acknowledge(follower, IndexOf(*message, &slices_));
  }

  bool Encode(int follower, grpc::ByteBuffer* message) override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    AppendRange range;
    if (!leader_->NextMessage(follower, &range)) return false;
    size_t bytes = 0;
    for (int entry = 0; entry < workload_.entries_per_message(); ++entry) {
      bytes += sizes_.Of(range.first_index + static_cast<uint64_t>(entry));
    }
    const grpc::Slice slices[] = {IndexSlice(range.first_index - 1),
                                  grpc::Slice(payload_.data(), bytes, grpc::Slice::STATIC_SLICE)};
    grpc::ByteBuffer(slices, 2).Swap(message);
    return true;
  }

  const Workload workload_;
  const EntrySizes sizes_;
  const std::string payload_;
  std::vector<grpc::Slice> slices_ ABSL_GUARDED_BY(mu_);
};

class ByteFollower : public AsyncFollower {
 public:
  ByteFollower(const Setup& setup, FailFn fail)
      : AsyncFollower(setup, GrpcArguments(), std::move(fail)),
        entries_per_message_(setup.workload().entries_per_message()),
        sizes_(setup.workload()) {}

 private:
  grpc::ByteBuffer Encode(std::deque<uint64_t>* indexes) override {
    const grpc::Slice slice = IndexSlice(indexes->front());
    indexes->pop_front();
    return grpc::ByteBuffer(&slice, 1);
  }

  void Decode(grpc::ByteBuffer* message) override {
    uint64_t index = IndexOf(*message, &slices_);
    follower_.BeginAppend(index);
    size_t left = message->Length() - sizeof(index);
    for (int i = 1; i < entries_per_message_; ++i) {
      const size_t bytes = sizes_.Of(++index);
      follower_.OnEntryHeader(index, bytes);
      left -= std::min(left, bytes);
    }
    follower_.OnEntryHeader(++index, left);
    size_t header = sizeof(index);
    for (const grpc::Slice& slice : slices_) {
      const size_t skipped = std::min(header, slice.size());
      header -= skipped;
      follower_.OnData(
          {reinterpret_cast<const char*>(slice.begin()) + skipped, slice.size() - skipped});
    }
    OnVerdict(follower_.EndAppend());
  }

  const int entries_per_message_;
  const EntrySizes sizes_;
  std::vector<grpc::Slice> slices_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeByteLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<ByteLeader>(setup, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeByteFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<ByteFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
