// The network of contestant grpc_batch_network. Each thread has a completion queue, and a stream
// on a connection of its own to each peer. One write carries all messages that are ready.

#include <grpcpp/alarm.h>

#include <atomic>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "bench/baselines/batch_encoder.h"
#include "bench/baselines/batch_stream.h"
#include "bench/baselines/epoll_set.h"
#include "bench/support/clock.h"
#include "bench/support/network.h"
#include "bench/support/tls_files.h"

namespace hawser::bench {
namespace {

std::shared_ptr<grpc::Channel> MakeBatchChannel(const Setup& setup, const std::string& address) {
  grpc::ChannelArguments arguments;
  for (const auto& [name, value] : TunedArguments()) arguments.SetInt(name, value);
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // Channels would share a connection.
  if (!setup.has_tls()) {
    return grpc::CreateCustomChannel(address, grpc::InsecureChannelCredentials(), arguments);
  }
  arguments.SetSslTargetNameOverride(kMemberHostName);
  const Credentials& tls = setup.tls();
  return grpc::CreateCustomChannel(
      address, grpc::SslCredentials({tls.ca(), tls.key(), tls.certificate()}), arguments);
}

std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const Setup& setup) {
  if (!setup.has_tls()) return grpc::InsecureServerCredentials();
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_root_certs = setup.tls().ca();
  options.pem_key_cert_pairs.push_back({setup.tls().key(), setup.tls().certificate()});
  return grpc::SslServerCredentials(options);
}

// Carries the batches between one thread and one peer.
class BatchCall {
 public:
  enum class Operation { kAccept, kGreet, kRead, kWrite };
  // The tag of an operation in the completion queue.
  struct Tag {
    BatchCall* call;
    Operation operation;
  };

  // Opens the leader's end, and waits until a thread of the follower has accepted it.
  bool Dial(std::shared_ptr<grpc::Channel> channel, grpc::CompletionQueue* queue) {
    void* tag;
    bool ok = false;
    client_ = grpc::GenericStub(std::move(channel)).PrepareCall(&context_, kBatchMethod, queue);
    client_->StartCall(&greet_);
    if (!queue->Next(&tag, &ok) || !ok) return false;
    client_->ReadInitialMetadata(&greet_);
    may_read_ = queue->Next(&tag, &ok) && ok;
    return may_read_;
  }

  void Accept(grpc::AsyncGenericService* service, grpc::ServerCompletionQueue* queue) {
    service->RequestCall(&server_context_, &server_, queue, queue, &accept_);
  }

  void Cancel() { context_.TryCancel(); }

  void OnCompletion(Operation operation) {
    if (operation == Operation::kAccept) server_.SendInitialMetadata(&greet_);
    if (operation == Operation::kGreet || operation == Operation::kRead) may_read_ = true;
    if (operation != Operation::kWrite) return;
    is_writing_ = false;
    Flush();
  }

  // Begins a read unless one is in progress.
  void ContinueReading() {
    if (!std::exchange(may_read_, false)) return;
    client_ != nullptr ? client_->Read(&received_, &read_) : server_.Read(&received_, &read_);
  }

  grpc::ByteBuffer* received() { return &received_; }

  void Add(uint64_t group, const raftpb::Message& message) {
    encoder_.Add(message);
    encoder_.AddGroup(group);
    if (encoder_.bytes() >= kFullBatchBytes) full_.push_back(encoder_.Take());
  }

  // Writes the next batch unless a write is in progress.
  void Flush() {
    if (is_writing_ || (full_.empty() && encoder_.bytes() == 0)) return;
    is_writing_ = true;
    const grpc::ByteBuffer batch = full_.empty() ? encoder_.Take() : full_.front();
    if (!full_.empty()) full_.pop_front();
    client_ != nullptr ? client_->Write(batch, &write_) : server_.Write(batch, &write_);
  }

 private:
  Tag accept_ = {this, Operation::kAccept};
  Tag greet_ = {this, Operation::kGreet};
  Tag read_ = {this, Operation::kRead};
  Tag write_ = {this, Operation::kWrite};
  grpc::ClientContext context_;
  std::unique_ptr<grpc::GenericClientAsyncReaderWriter> client_;  // Null at a follower.
  grpc::GenericServerContext server_context_;
  grpc::GenericServerAsyncReaderWriter server_{&server_context_};
  grpc::ByteBuffer received_;
  BatchEncoder encoder_;
  std::deque<grpc::ByteBuffer> full_;
  bool may_read_ = false;
  bool is_writing_ = false;
};

// Ends a wait for a completion queue at a given time. The deadlines of gRPC itself are rounded up
// to whole milliseconds.
class QueueTimer {
 public:
  // The tag of the timer's completions is its address.
  explicit QueueTimer(grpc::CompletionQueue* queue) : thread_([this, queue] { Run(queue); }) {}
  ~QueueTimer() {
    is_stopped_ = true;
    epoll_.Wake();
    thread_.join();
  }

  void Set(int64_t time_ns) { epoll_.WakeAt(time_ns); }
  void Cancel() { epoll_.WakeAt(0); }
  void OnCompletion() { is_pending_ = false; }

 private:
  void Run(grpc::CompletionQueue* queue) {
    for (epoll_.Wait(); !is_stopped_; epoll_.Wait()) {
      if (!is_pending_.exchange(true)) alarm_.Set(queue, gpr_inf_past(GPR_CLOCK_MONOTONIC), this);
    }
  }

  EpollSet epoll_{/*spin=*/false};
  grpc::Alarm alarm_;
  std::atomic<bool> is_pending_{false};
  std::atomic<bool> is_stopped_{false};
  std::thread thread_;
};

class BatchNetwork : public ReadyNetwork {
 public:
  BatchNetwork(const Setup& setup, Step step, FailFn fail)
      : setup_(setup),
        step_(std::move(step)),
        fail_(std::move(fail)),
        threads_(ThreadsOf(setup.workload())) {}

  ~BatchNetwork() override {
    if (server_ != nullptr) server_->Shutdown(std::chrono::system_clock::now());
    for (Thread& thread : threads_) {
      thread.timer.reset();
      for (BatchCall& call : thread.calls) call.Cancel();
      if (thread.queue != nullptr) ShutDown(thread.queue.get());
    }
  }

  absl::Status Connect(const std::vector<std::string>& followers) override {
    for (Thread& thread : threads_) {
      thread.queue = std::make_unique<grpc::CompletionQueue>();
      for (const std::string& address : followers) {
        BatchCall& call = thread.calls.emplace_back();
        if (call.Dial(MakeBatchChannel(setup_, address), thread.queue.get())) continue;
        return absl::UnavailableError(absl::StrCat("gRPC cannot open a stream to ", address));
      }
      if (setup_.workload().rate() > 0) thread.timer.emplace(thread.queue.get());
    }
    return absl::OkStatus();
  }

  absl::StatusOr<int> Listen(const std::string& host) override {
    int port = 0;
    grpc::ServerBuilder builder;
    for (const auto& [name, value] : TunedArguments()) builder.AddChannelArgument(name, value);
    builder.AddListeningPort(HostPort(host, 0), MakeServerCredentials(setup_), &port);
    builder.RegisterAsyncGenericService(&service_);
    for (Thread& thread : threads_) {
      thread.queue = builder.AddCompletionQueue();
      thread.calls.emplace_back();
    }
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) return absl::UnavailableError("gRPC cannot listen on " + host);
    AcceptFor(0);
    return port;
  }

  void Send(int thread, absl::Span<Ready> readies) override {
    std::deque<BatchCall>& calls = threads_[thread].calls;
    for (const auto& [group, messages] : readies) {
      for (const raftpb::Message& message : messages) {
        calls[leads() ? message.to() - FollowerNode(0) : 0].Add(group, message);
      }
    }
    for (BatchCall& call : calls) call.Flush();
  }

  void Deliver(int thread, int64_t deadline_ns) override {
    if (deadline_ns != kNoDeadline) threads_[thread].timer->Set(deadline_ns);
    // A read begins only after Send, because gRPC would otherwise send a window update alone.
    HandleNext(thread, gpr_inf_future(GPR_CLOCK_MONOTONIC));
    // All appends that have arrived share a sync.
    const bool syncs = !leads() && setup_.workload().storage() == SYNCED;
    while (syncs && HandleNext(thread, gpr_inf_past(GPR_CLOCK_MONOTONIC))) {
    }
  }

  // Sleeps outside of gRPC, which saves the context switch from the timer's thread.
  void Pause(int thread, int64_t deadline_ns) override {
    threads_[thread].timer->Cancel();
    std::this_thread::sleep_for(std::chrono::nanoseconds(deadline_ns - NowNs()));
  }

  void Wake(int thread) override {
    Thread& woken = threads_[thread];
    woken.alarm.Set(woken.queue.get(), gpr_inf_past(GPR_CLOCK_MONOTONIC), nullptr);
  }

 private:
  struct alignas(64) Thread {
    std::unique_ptr<grpc::CompletionQueue> queue;
    grpc::Alarm alarm;
    std::optional<QueueTimer> timer;  // Only at the leader of an open loop.
    std::deque<BatchCall> calls;      // By peer.
    RaftBatch batch;
  };

  bool leads() const { return setup_.node() == kLeaderNode; }

  // Gives the next stream to `thread`. The leader opens its streams in the order of the threads.
  void AcceptFor(size_t thread) {
    if (thread == threads_.size()) return;
    auto* const queue = static_cast<grpc::ServerCompletionQueue*>(threads_[thread].queue.get());
    threads_[thread].calls[0].Accept(&service_, queue);
  }

  // Handles one completion. Returns false if there is none until `deadline`.
  bool HandleNext(int thread, gpr_timespec deadline) {
    Thread& own = threads_[thread];
    for (BatchCall& call : own.calls) call.ContinueReading();
    void* tag;
    bool ok;
    if (own.queue->AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
    // The leader stops first, so a follower expects the end of its stream.
    if (!ok && leads()) fail_("a stream ended");
    if (!ok || tag == nullptr) return true;
    if (own.timer.has_value() && tag == &*own.timer) {
      own.timer->OnCompletion();
      return true;
    }
    const auto [call, operation] = *static_cast<BatchCall::Tag*>(tag);
    if (operation == BatchCall::Operation::kAccept) AcceptFor(thread + 1);
    if (operation == BatchCall::Operation::kRead) StepBatch(thread, call->received());
    call->OnCompletion(operation);
    return true;
  }

  void StepBatch(int thread, grpc::ByteBuffer* bytes) {
    RaftBatch& batch = threads_[thread].batch;
    if (!ParseBatch(bytes, &batch) || batch.groups_size() != batch.messages_size()) {
      fail_("received an invalid batch");
    }
    for (int i = 0; i < batch.messages_size(); ++i) {
      step_(thread, batch.groups(i), batch.messages(i));
    }
  }

  const Setup setup_;
  const Step step_;
  const FailFn fail_;
  grpc::AsyncGenericService service_;
  std::unique_ptr<grpc::Server> server_;  // Null at the leader.
  std::vector<Thread> threads_;
};

}  // namespace

std::unique_ptr<ReadyNetwork> MakeBatchNetwork(const Setup& setup, ReadyNetwork::Step step,
                                               FailFn fail) {
  return std::make_unique<BatchNetwork>(setup, std::move(step), std::move(fail));
}

}  // namespace hawser::bench
