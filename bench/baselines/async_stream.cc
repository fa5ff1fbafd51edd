#include "bench/baselines/async_stream.h"

#include <chrono>

#include "absl/strings/str_cat.h"
#include "bench/support/network.h"

namespace hawser::bench {
namespace {

constexpr std::chrono::seconds kConnectTimeout{10};

// A completion tag consists of the operation that completed and the follower to which its stream
// belongs.
enum class Step : uintptr_t { kStarted, kRead, kWritten };
void* TagOf(int follower, Step step) {
  return reinterpret_cast<void*>(static_cast<uintptr_t>(follower) << 2 |
                                 static_cast<uintptr_t>(step));
}
int FollowerOf(void* tag) { return static_cast<int>(reinterpret_cast<uintptr_t>(tag) >> 2); }
Step StepOf(void* tag) { return static_cast<Step>(reinterpret_cast<uintptr_t>(tag) & 3); }

}  // namespace

void ShutDown(grpc::CompletionQueue* queue) {
  queue->Shutdown();
  void* tag;
  bool ok;
  while (queue->Next(&tag, &ok)) {
  }
}

absl::Status AsyncLeader::Connect(const std::vector<std::string>& followers) {
  grpc::ChannelArguments arguments;
  for (const auto& [name, value] : arguments_) arguments.SetInt(name, value);
  for (const std::string& address : followers) {
    const std::shared_ptr<grpc::Channel> channel =
        grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
    if (!channel->WaitForConnected(std::chrono::system_clock::now() + kConnectTimeout)) {
      return absl::UnavailableError(absl::StrCat("gRPC cannot connect to ", address));
    }
    const int follower = static_cast<int>(streams_.size());
    streams_.push_back(std::make_unique<Stream>(channel));
    Stream& stream = *streams_.back();
    stream.call = stream.stub.PrepareCall(&stream.context, method_, &queue_);
    stream.call->StartCall(TagOf(follower, Step::kStarted));
    void* tag;
    bool ok = false;
    queue_.Next(&tag, &ok);
    if (!ok) return absl::UnavailableError("cannot open a stream");
    stream.call->Read(&stream.read, TagOf(follower, Step::kRead));
  }
  return absl::OkStatus();
}

void AsyncLeader::Close() {
  for (const auto& stream : streams_) stream->context.TryCancel();
  ShutDown(&queue_);
}

void AsyncLeader::WaitUntilIdle() {
  for (;;) {
    {
      MutexLock lock(&mu_);
      if (Idle()) return;
    }
    void* tag;
    bool ok;
    if (!queue_.Next(&tag, &ok) || !ok) fail_("a stream ended");
    MutexLock lock(&mu_);
    const int follower = FollowerOf(tag);
    Stream& stream = *streams_[follower];
    const bool has_read = StepOf(tag) == Step::kRead;
    if (has_read) Decode(follower, &stream.read);
    if (!has_read) stream.writing = false;
    // The write goes first, because gRPC sends a window update alone if a read begins before it.
    SendWhatIsReady();
    if (has_read) stream.call->Read(&stream.read, tag);
  }
}

void AsyncLeader::SendWhatIsReady() {
  for (int follower = 0; follower < leader_->followers(); ++follower) {
    Stream& stream = *streams_[follower];
    grpc::ByteBuffer message;
    if (stream.writing || !Encode(follower, &message)) continue;
    stream.writing = true;
    stream.call->Write(message, TagOf(follower, Step::kWritten));
  }
}

AsyncFollower::~AsyncFollower() {
  if (queue_ != nullptr) ShutDown(queue_.get());
}

absl::StatusOr<int> AsyncFollower::Listen(const std::string& host) {
  int port = 0;
  grpc::ServerBuilder builder;
  for (const auto& [name, value] : arguments_) builder.AddChannelArgument(name, value);
  builder.AddListeningPort(HostPort(host, 0), grpc::InsecureServerCredentials(), &port);
  builder.RegisterAsyncGenericService(&service_);
  queue_ = builder.AddCompletionQueue();
  server_ = builder.BuildAndStart();
  if (server_ == nullptr) return absl::UnavailableError("gRPC cannot listen on " + host);
  service_.RequestCall(&context_, &stream_, queue_.get(), queue_.get(), TagOf(0, Step::kStarted));
  return port;
}

void AsyncFollower::Serve() {
  void* tag;
  bool ok;
  while (queue_->Next(&tag, &ok) && ok) {
    OnCompletion(tag);
    // A sync blocks this thread, so it begins only when all earlier responses have been sent.
    if (!writing_ && unsent_.empty() && !unsynced_.empty()) {
      if (follower_.syncs() && !ReadWhatHasArrived()) return;
      follower_.Sync(fail_);
      unsent_.swap(unsynced_);
    }
    // The write goes first, because gRPC sends a window update alone if a read begins before it.
    if (!writing_ && !unsent_.empty()) {
      writing_ = true;
      stream_.Write(Encode(&unsent_), TagOf(0, Step::kWritten));
    }
    ContinueReading();
  }
}

void AsyncFollower::Stop() { server_->Shutdown(std::chrono::system_clock::now()); }

void AsyncFollower::OnVerdict(ReplicaFollower::Verdict verdict) {
  if (verdict == ReplicaFollower::Verdict::kBroken) fail_(follower_.error());
  if (verdict == ReplicaFollower::Verdict::kRespond) unsynced_.push_back(follower_.last_index());
}

void AsyncFollower::OnCompletion(void* tag) {
  if (StepOf(tag) == Step::kWritten) {
    writing_ = false;
    return;
  }
  if (StepOf(tag) == Step::kRead) Decode(&read_);
  reading_ = false;
}

void AsyncFollower::ContinueReading() {
  if (reading_) return;
  reading_ = true;
  stream_.Read(&read_, TagOf(0, Step::kRead));
}

bool AsyncFollower::ReadWhatHasArrived() {
  for (;;) {
    ContinueReading();
    void* tag;
    bool ok;
    const auto status = queue_->AsyncNext(&tag, &ok, gpr_inf_past(GPR_CLOCK_MONOTONIC));
    if (status != grpc::CompletionQueue::GOT_EVENT) return true;
    if (!ok) return false;
    OnCompletion(tag);
  }
}

}  // namespace hawser::bench
