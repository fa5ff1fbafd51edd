#ifndef HAWSER_BENCH_BASELINES_ASYNC_STREAM_H_
#define HAWSER_BENCH_BASELINES_ASYNC_STREAM_H_

// Streams of gRPC's asynchronous generic API, for the contestant grpc_batch. Each member has one
// completion queue. gRPC accepts one write at a time for each stream.

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "bench/replication/contestant.h"
#include "bench/replication/replica_follower.h"

namespace hawser::bench {

// The names and values of gRPC's arguments for channels and servers.
using GrpcArguments = std::vector<std::pair<std::string, int>>;

// Shuts `queue` down, and drops its remaining completions.
void ShutDown(grpc::CompletionQueue* queue);

// An AsyncLeader owns a stream to each follower. A derived class encodes and decodes the messages.
//
// Threads: the member's thread reads the completion queue.
class AsyncLeader : public LeaderSide {
 public:
  AsyncLeader(std::string method, GrpcArguments arguments, FailFn fail)
      : LeaderSide(std::move(fail)), method_(std::move(method)), arguments_(std::move(arguments)) {}

  absl::Status Connect(const std::vector<std::string>& followers) override;

 protected:
  // Stores the next gRPC message for `follower` in `message`. Returns false if there is none.
  virtual bool Encode(int follower, grpc::ByteBuffer* message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) = 0;
  // Passes the responses in `message` to Acknowledge().
  virtual void Decode(int follower, grpc::ByteBuffer* message)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) = 0;

  // Ends all streams. The destructor of a derived class must call this method, because writes can
  // refer to its memory.
  void Close();

 private:
  struct Stream {
    explicit Stream(std::shared_ptr<grpc::Channel> channel) : stub(std::move(channel)) {}

    grpc::GenericStub stub;
    grpc::ClientContext context;
    std::unique_ptr<grpc::GenericClientAsyncReaderWriter> call;
    grpc::ByteBuffer read;
    bool writing = false;
  };

  void WaitUntilIdle() override;
  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::string method_;
  const GrpcArguments arguments_;
  grpc::CompletionQueue queue_;
  std::vector<std::unique_ptr<Stream>> streams_;
};

// An AsyncFollower serves the stream of its leader. A derived class encodes and decodes the
// messages.
//
// Threads: the member's thread.
class AsyncFollower : public FollowerSide {
 public:
  AsyncFollower(const Setup& setup, GrpcArguments arguments, FailFn fail)
      : fail_(std::move(fail)), follower_(setup.workload()), arguments_(std::move(arguments)) {}
  ~AsyncFollower() override;

  absl::StatusOr<int> Listen(const std::string& host) override;
  void Serve() override;
  void Stop() override;

 protected:
  // Passes each append in `message` to follower_, and its verdict to OnVerdict().
  virtual void Decode(grpc::ByteBuffer* message) = 0;
  // Removes at least one index from the front of `indexes`, and returns the responses to them.
  virtual grpc::ByteBuffer Encode(std::deque<uint64_t>* indexes) = 0;

  void OnVerdict(ReplicaFollower::Verdict verdict);

  const FailFn fail_;
  ReplicaFollower follower_;

 private:
  void OnCompletion(void* tag);
  // Begins a read unless one is in progress.
  void ContinueReading();
  // Handles the completions that need no waiting. Returns false if the stream has ended.
  bool ReadWhatHasArrived();

  const GrpcArguments arguments_;
  grpc::AsyncGenericService service_;
  std::unique_ptr<grpc::ServerCompletionQueue> queue_;
  std::unique_ptr<grpc::Server> server_;
  grpc::GenericServerContext context_;
  grpc::GenericServerAsyncReaderWriter stream_{&context_};
  grpc::ByteBuffer read_;
  // The indexes of the responses that wait for ReplicaFollower::Sync(), and for a write.
  std::deque<uint64_t> unsynced_;
  std::deque<uint64_t> unsent_;
  bool reading_ = false;
  bool writing_ = false;
};

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_BASELINES_ASYNC_STREAM_H_
