#include "bench/baselines/sync_stream.h"

#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "bench/baselines/grpc_server.h"
#include "bench/baselines/naive_replicate.grpc.pb.h"
#include "bench/baselines/raftpb_messages.h"
#include "bench/replication/sync_thread.h"
#include "grpcpp/client_context.h"
#include "grpcpp/support/sync_stream.h"

namespace hawser::bench {
namespace {

using ClientStream = grpc::ClientReaderWriter<raftpb::Message, raftpb::Message>;
using ServerStream = grpc::ServerReaderWriter<raftpb::Message, raftpb::Message>;

// The leader's state for one follower.
struct Follower {
  std::shared_ptr<grpc::Channel> channel;
  std::unique_ptr<NaiveReplicate::Stub> stub;
  grpc::ClientContext context;
  std::unique_ptr<ClientStream> stream;
  // Used only by the thread that is writing.
  raftpb::Message append;
  std::thread reader;
};

// A SyncLeader sends new appends from the reader thread whose response committed entries. Only one
// thread sends at a time.
//
// Threads: one reader thread per follower, and the member's thread. The thread that set writing_
// writes without holding mu_; the other threads leave their messages to it.
class SyncLeader : public LeaderSide {
 public:
  SyncLeader(const Setup& setup, bool hint, FailFn fail)
      : LeaderSide(std::move(fail)),
        workload_(setup.workload()),
        sizes_(setup.workload()),
        hint_(hint) {}

  ~SyncLeader() override {
    {
      MutexLock lock(&mu_);
      stopping_ = true;
    }
    for (const auto& follower : followers_) follower->context.TryCancel();
    for (const auto& follower : followers_) {
      if (follower->reader.joinable()) follower->reader.join();
    }
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    for (const std::string& address : followers) {
      auto follower = std::make_unique<Follower>();
      absl::StatusOr<std::shared_ptr<grpc::Channel>> channel = ConnectChannel(address);
      if (!channel.ok()) return channel.status();
      follower->channel = *std::move(channel);
      follower->stub = NaiveReplicate::NewStub(follower->channel);
      follower->stream = follower->stub->Replicate(&follower->context);
      follower->stream->WaitForInitialMetadata();
      follower->append = MakeAppend(workload_, static_cast<int>(followers_.size()));
      followers_.push_back(std::move(follower));
    }
    for (size_t i = 0; i < followers_.size(); ++i) {
      followers_[i]->reader = std::thread([this, i] { ReadResponses(static_cast<int>(i)); });
    }
    return absl::OkStatus();
  }

 private:
  void ReadResponses(int index) {
    ClientStream* const stream = followers_[index]->stream.get();
    raftpb::Message resp;
    while (stream->Read(&resp)) {
      MutexLock lock(&mu_);
      Acknowledge(index, resp.index());
      SendAndNotify();
    }
    MutexLock lock(&mu_);
    if (!stopping_) fail_("a stream ended: " + stream->Finish().error_message());
  }

  bool Idle() const override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    return !writing_ && leader_->Idle();
  }

  void SendWhatIsReady() override ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    if (writing_) return;
    writing_ = true;
    for (bool sent = true; sent;) {
      sent = false;
      for (size_t i = 0; i < followers_.size(); ++i) sent |= SendOne(static_cast<int>(i));
    }
    writing_ = false;
  }

  // Sends the next message for a follower. Returns false if there is none. Releases mu_ while it
  // writes.
  bool SendOne(int index) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    AppendRange range;
    if (!leader_->NextMessage(index, &range)) return false;
    grpc::WriteOptions options;
    if (hint_ && leader_->HasMessage(index)) options.set_buffer_hint();
    mu_.Unlock();
    Follower& follower = *followers_[index];
    SetRange(range, sizes_, &follower.append);
    const bool written = follower.stream->Write(follower.append, options);
    mu_.Lock();
    if (!written) fail_("a stream failed while the leader wrote to it");
    return true;
  }

  const Workload workload_;
  const EntrySizes sizes_;
  const bool hint_;
  std::vector<std::unique_ptr<Follower>> followers_;
  bool writing_ ABSL_GUARDED_BY(mu_) = false;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
};

// A SyncFollower reads and responds on the thread that gRPC assigns to the stream.
class SyncFollower : public FollowerSide, public NaiveReplicate::Service {
 public:
  SyncFollower(const Setup& setup, FailFn fail)
      : fail_(std::move(fail)), node_(setup.node()), follower_(setup.workload()), server_(this) {}

  absl::StatusOr<int> Listen(const std::string& host) override { return server_.Start(host); }
  void Serve() override { server_.WaitUntilStopped(); }
  void Stop() override { server_.Stop(); }

  grpc::Status Replicate(grpc::ServerContext* context, ServerStream* stream) override {
    stream->SendInitialMetadata();
    raftpb::Message append;
    raftpb::Message resp = MakeAppResp(node_);
    // A failed write ends the stream, which the next read reports.
    SyncThread responses(&follower_, fail_, [&](uint64_t index) {
      resp.set_index(index);
      stream->Write(resp);
    });
    while (stream->Read(&append)) {
      const ReplicaFollower::Verdict verdict = Receive(append, &follower_);
      if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
      if (verdict == ReplicaFollower::Verdict::kRespond) responses.Respond(follower_.last_index());
    }
    return grpc::Status::OK;
  }

 private:
  const FailFn fail_;
  const uint64_t node_;
  ReplicaFollower follower_;
  GrpcServer server_;
};

}  // namespace

std::unique_ptr<LeaderSide> MakeSyncLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<SyncLeader>(setup, /*hint=*/false, std::move(fail));
}

std::unique_ptr<LeaderSide> MakeSyncHintLeader(const Setup& setup, FailFn fail) {
  return std::make_unique<SyncLeader>(setup, /*hint=*/true, std::move(fail));
}

std::unique_ptr<FollowerSide> MakeSyncFollower(const Setup& setup, FailFn fail) {
  return std::make_unique<SyncFollower>(setup, std::move(fail));
}

}  // namespace hawser::bench
