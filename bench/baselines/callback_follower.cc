// The follower of contestant grpc_callback.

#include <deque>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"
#include "bench/baselines/callback_stream.h"
#include "bench/baselines/grpc_server.h"
#include "bench/baselines/naive_replicate.grpc.pb.h"
#include "bench/baselines/raftpb_messages.h"
#include "bench/replication/sync_thread.h"
#include "grpcpp/support/server_callback.h"

namespace hawser::bench {
namespace {

// Handles the events of the stream that the leader opened. Deletes itself when the stream is done.
//
// Threads: gRPC's, and that of responses_. At most one read and one write are in progress. mu_
// guards the responses that wait for a write.
class FollowerStream : public grpc::ServerBidiReactor<raftpb::Message, raftpb::Message> {
 public:
  FollowerStream(const FailFn& fail, uint64_t node, ReplicaFollower* follower)
      : fail_(fail),
        follower_(follower),
        resp_(MakeAppResp(node)),
        responses_(follower, fail, [this](uint64_t index) { Respond(index); }) {
    StartSendInitialMetadata();
    StartRead(&append_);
  }

  void OnReadDone(bool ok) override {
    if (!ok) {
      responses_.Stop();  // No write may begin after Finish.
      return Finish(grpc::Status::OK);
    }
    const ReplicaFollower::Verdict verdict = Receive(append_, follower_);
    if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_->error());
    if (verdict == ReplicaFollower::Verdict::kRespond) responses_.Respond(follower_->last_index());
    StartRead(&append_);
  }

  void OnWriteDone(bool ok) override {
    if (!ok) return;
    uint64_t index;
    {
      MutexLock lock(&mu_);
      if (unsent_.empty()) {
        writing_ = false;
        return;
      }
      index = unsent_.front();
      unsent_.pop_front();
    }
    Write(index);
  }

  void OnDone() override { delete this; }

 private:
  void Respond(uint64_t index) {
    {
      MutexLock lock(&mu_);
      if (writing_) {
        unsent_.push_back(index);
        return;
      }
      writing_ = true;
    }
    Write(index);
  }

  void Write(uint64_t index) {
    resp_.set_index(index);
    StartWrite(&resp_);
  }

  const FailFn& fail_;
  ReplicaFollower* const follower_;
  raftpb::Message append_;
  // Used only by the thread that set writing_.
  raftpb::Message resp_;

  Mutex mu_;
  std::deque<uint64_t> unsent_ ABSL_GUARDED_BY(mu_);
  bool writing_ ABSL_GUARDED_BY(mu_) = false;

  SyncThread responses_;
};

// A CallbackFollower serves the stream of its leader.
class CallbackFollower : public FollowerSide, public NaiveReplicate::CallbackService {
 public:
  CallbackFollower(const Setup& setup, FailFn fail)
      : fail_(std::move(fail)), node_(setup.node()), follower_(setup.workload()), server_(this) {}

  absl::StatusOr<int> Listen(const std::string& host) override { return server_.Start(host); }
  void Serve() override { server_.WaitUntilStopped(); }
  void Stop() override { server_.Stop(); }

  grpc::ServerBidiReactor<raftpb::Message, raftpb::Message>* Replicate(
      grpc::CallbackServerContext* context) override {
    return new FollowerStream(fail_, node_, &follower_);
  }

 private:
  const FailFn fail_;
  const uint64_t node_;
  ReplicaFollower follower_;
  GrpcServer server_;
};

}  // namespace

std::unique_ptr<FollowerSide> MakeCallbackFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<CallbackFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
