#include "bench/baselines/byte_stream.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "bench/baselines/grpc_server.h"
#include "bench/network.h"
#include "bench/replica_follower.h"

namespace hawser::bench {
namespace {

constexpr char kMethod[] = "/hawser.bench.Bytes/Stream";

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

// A completion tag consists of the operation that completed and the follower to which its stream
// belongs.
enum class Step : uintptr_t { kStarted, kRead, kWritten };
void* TagOf(int follower, Step step) {
  return reinterpret_cast<void*>(static_cast<uintptr_t>(follower) << 2 |
                                 static_cast<uintptr_t>(step));
}
int FollowerOf(void* tag) { return static_cast<int>(reinterpret_cast<uintptr_t>(tag) >> 2); }
Step StepOf(void* tag) { return static_cast<Step>(reinterpret_cast<uintptr_t>(tag) & 3); }

class ByteLeader : public LeaderSide {
 public:
  ByteLeader(const Setup& setup, FailFn fail)
      : LeaderSide(std::move(fail)),
        workload_(setup.workload()),
        sizes_(workload_),
        payload_(sizes_.most() * static_cast<size_t>(workload_.entries_per_message()), 'x') {}

  ~ByteLeader() override {
    for (const auto& stream : streams_) stream->context.TryCancel();
    queue_.Shutdown();
    void* tag;
    bool ok;
    while (queue_.Next(&tag, &ok)) {
    }
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    for (const std::string& address : followers) {
      absl::StatusOr<std::shared_ptr<grpc::Channel>> channel = ConnectChannel(address);
      if (!channel.ok()) return channel.status();
      const int follower = static_cast<int>(streams_.size());
      streams_.push_back(std::make_unique<Stream>(*channel));
      Stream& stream = *streams_.back();
      stream.call = stream.stub.PrepareCall(&stream.context, kMethod, &queue_);
      stream.call->StartCall(TagOf(follower, Step::kStarted));
      void* tag;
      bool ok = false;
      queue_.Next(&tag, &ok);
      if (!ok) return absl::UnavailableError("cannot open a stream");
      stream.call->Read(&stream.read, TagOf(follower, Step::kRead));
    }
    return absl::OkStatus();
  }

 private:
  struct Stream {
    explicit Stream(std::shared_ptr<grpc::Channel> to) : channel(std::move(to)), stub(channel) {}

    const std::shared_ptr<grpc::Channel> channel;
    grpc::GenericStub stub;
    grpc::ClientContext context;
    std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call;
    grpc::ByteBuffer read;
    bool writing = false;
  };

  void WaitUntilIdle() override {
    void* tag;
    bool ok;
    for (;;) {
      {
        MutexLock lock(&mu_);
        if (Idle()) return;
      }
      if (!queue_.Next(&tag, &ok) || !ok) fail_("a stream ended");
      MutexLock lock(&mu_);
      OnCompletion(tag);
      SendWhatIsReady();
    }
  }

  void OnCompletion(void* tag) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    const int follower = FollowerOf(tag);
    Stream& stream = *streams_[follower];
    if (StepOf(tag) == Step::kWritten) {
      stream.writing = false;
      return;
    }
    Acknowledge(follower, IndexOf(stream.read, &slices_));
    stream.call->Read(&stream.read, tag);
  }

  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    for (int i = 0; i < workload_.followers(); ++i) {
      AppendRange range;
      if (streams_[i]->writing || !leader_->NextMessage(i, &range)) continue;
      streams_[i]->writing = true;
      size_t bytes = 0;
      for (int entry = 0; entry < workload_.entries_per_message(); ++entry) {
        bytes += sizes_.Of(range.first_index + static_cast<uint64_t>(entry));
      }
      const grpc::Slice slices[] = {IndexSlice(range.first_index - 1),
                                    grpc::Slice(payload_.data(), bytes, grpc::Slice::STATIC_SLICE)};
      streams_[i]->call->Write(grpc::ByteBuffer(slices, 2), TagOf(i, Step::kWritten));
    }
  }

  const Workload workload_;
  const EntrySizes sizes_;
  const std::string payload_;
  grpc::CompletionQueue queue_;
  std::vector<std::unique_ptr<Stream>> streams_;
  std::vector<grpc::Slice> slices_ ABSL_GUARDED_BY(mu_);
};

class ByteFollower : public FollowerSide {
 public:
  ByteFollower(const Setup& setup, FailFn fail)
      : fail_(std::move(fail)),
        entries_per_message_(setup.workload().entries_per_message()),
        sizes_(setup.workload()),
        follower_(setup.workload()) {}

  ~ByteFollower() override {
    queue_->Shutdown();
    void* tag;
    bool ok;
    while (queue_->Next(&tag, &ok)) {
    }
  }

  absl::StatusOr<int> Listen(const std::string& host) override {
    int port = 0;
    grpc::ServerBuilder builder;
    builder.AddListeningPort(HostPort(host, 0), grpc::InsecureServerCredentials(), &port);
    builder.RegisterAsyncGenericService(&service_);
    queue_ = builder.AddCompletionQueue();
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) return absl::UnavailableError("gRPC cannot listen on " + host);
    service_.RequestCall(&context_, &stream_, queue_.get(), queue_.get(), TagOf(0, Step::kStarted));
    return port;
  }

  void Serve() override {
    void* tag;
    bool ok;
    while (queue_->Next(&tag, &ok) && ok) {
      if (StepOf(tag) == Step::kWritten) {
        writing_ = false;
      } else {
        if (StepOf(tag) == Step::kRead) OnAppend();
        stream_.Read(&read_, TagOf(0, Step::kRead));
      }
      if (writing_ || unsent_.empty()) continue;
      writing_ = true;
      const grpc::Slice slice = IndexSlice(unsent_.front());
      unsent_.pop_front();
      stream_.Write(grpc::ByteBuffer(&slice, 1), TagOf(0, Step::kWritten));
    }
  }
  void Stop() override { server_->Shutdown(std::chrono::system_clock::now()); }

 private:
  void OnAppend() {
    uint64_t index = IndexOf(read_, &slices_);
    follower_.BeginAppend(index);
    size_t left = read_.Length() - sizeof(index);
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
    const ReplicaFollower::Verdict verdict = follower_.EndAppend();
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
    if (verdict == ReplicaFollower::Verdict::kRespond) unsent_.push_back(follower_.last_index());
  }

  const FailFn fail_;
  const int entries_per_message_;
  const EntrySizes sizes_;
  ReplicaFollower follower_;
  grpc::AsyncGenericService service_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::unique_ptr<grpc::Server> server_;
  grpc::GenericServerContext context_;
  grpc::GenericServerAsyncReaderWriter stream_{&context_};
  grpc::ByteBuffer read_;
  std::vector<grpc::Slice> slices_;
  std::deque<uint64_t> unsent_;
  bool writing_ = false;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeByteLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<ByteLeader>(setup, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeByteFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<ByteFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
