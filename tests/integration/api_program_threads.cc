#include "tests/integration/api_program_threads.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "tests/integration/api_program_content.h"
#include "tests/integration/api_program_memory.h"
#include "tests/integration/api_program_transfer.h"
#include "tests/integration/tested_link.h"
#include "tests/sim/sim_random.h"
#include "tests/support/test_certificates.h"
#include "tests/support/wait_until.h"
#include "transport/content_io.h"
#include "transport/internal/adapter_api.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr int kActions = 1500;  // Of each node, before it may stop.
constexpr int kGroups = 2;

// The method of the transport in which this thread is, and which must not run callbacks.
enum class Inside : uint8_t { kNothing, kSendOrCancel, kStartOfCall, kReply };
thread_local Inside inside = Inside::kNothing;
thread_local bool in_callback = false;
thread_local SimRandom dice(0);

// Calls `method` as one of the kind `which`.
template <typename Method>
void CallAs(Inside which, Method method) {
  const Inside before = std::exchange(inside, which);
  method();
  inside = before;
}

// The content that writers have finished, as its number and size. Thread-safe.
class Stored {
 public:
  void Add(const TransferPlan& plan, size_t bytes) {
    const std::lock_guard<std::mutex> lock(mu_);
    stored_.insert({plan.content, bytes});
  }
  bool Contains(const TransferPlan& plan) {
    const std::lock_guard<std::mutex> lock(mu_);
    return stored_.count({plan.content, plan.bytes}) != 0;
  }

 private:
  std::mutex mu_;
  std::set<std::pair<uint32_t, size_t>> stored_;
};

// What both nodes of a program share.
struct Program {
  explicit Program(uint32_t program_seed) : seed(program_seed) {}

  const uint32_t seed;
  std::atomic<uint64_t> threads{0};
  const bool faults = seed % 3 == 0;  // Without faults, no message may be lost.
  Stored stored;
  WorkQueue work;
};

// Provides content in segments of random sizes. A reader that dies provides only a part of it.
class ActingReader final : public ContentReader {
 public:
  ActingReader(absl::string_view content, bool dies,
               std::function<ContentSegment(absl::string_view)> lend)
      : rest_(dies ? content.substr(0, dice.Below(content.size())) : content),
        dies_(dies),
        lend_(std::move(lend)) {}

  void Read(Done done) override {
    if (rest_.empty() && dies_) {
      if (dice.Percent(50)) std::move(done)(absl::DataLossError("the source has died"));
      return;
    }
    const absl::string_view bytes = rest_.substr(0, 1 + rest_.size() / 8 + dice.Size(17));
    rest_.remove_prefix(bytes.size());
    std::move(done)(lend_(bytes));
  }

 private:
  absl::string_view rest_;
  const bool dies_;
  const std::function<ContentSegment(absl::string_view)> lend_;
};

// A node whose threads and callbacks all call Act. An append has its place in its group as index,
// and TestContent(log_term, commit) as entries. Thread-safe.
class ActingNode final : public RaftHandler {
 public:
  ActingNode(Program* program, const Options& options);

  void Connect(ActingNode* other);
  // Starts the threads.
  void Begin();
  bool connected() const { return connected_ && SendsOnTestedLink(transport_.get()); }
  bool has_acted() const { return actions_ >= kActions; }
  // Returns true if nothing is left to do, and everything that was accepted has arrived.
  bool IsSettled() const {
    return acting_ == 0 && open_calls_ == 0 && open_holds_ == 0 && accepted_ == other_->arrived_;
  }
  // Lets the threads and callbacks act without a limit, and stops the transport meanwhile.
  void StopAndCheck();

  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease lease,
                    CallResponder responder) override;
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId, GroupId, const MessageView& message) override {
    OnCallback();
    return Writer(TransferPlan::FromRequest(message.context));
  }
  void OnSnapshotResumed(NodeId, GroupId, const MessageView&) override { OnCallback(); }
  void OnUnreachable(NodeId, const LossReport&) override { OnCallback(); }
  void OnWritable(NodeId) override { OnCallback(); }
  void OnRefused(NodeId, CloseReason, absl::string_view) override { OnCallback(); }
  void OnPeerChange(NodeId, bool up, LinkKind, CloseReason) override {
    connected_ = up;
    OnCallback();
  }
  bool IsRemoved(NodeId) override {
    OnCallback();
    return false;
  }

 private:
  // Memory that is overwritten and freed when its Hold is released.
  struct Lent {
    ActingNode* node;
    absl::Span<char> bytes;
    std::string heap;  // Empty if the bytes are in the pool, from which RDMA sends without a copy.
  };
  struct Append {
    std::array<EntryView, 2> entries;
    BatchMessage batch;
  };
  struct Group {
    std::mutex mu;  // Held while a message gets its index and is sent.
    uint64_t sent = 0;
    std::array<uint64_t, 2> arrived{};  // Of appends and of heartbeats.
  };

  void RunThread(bool polls);
  // Checks that a callback may run now, and acts inside it.
  void OnCallback();
  // Calls a random method of the transport.
  void Act();
  void SendMessages();
  void Call();
  void Transfer();
  void Command();
  // The lock is not fair. Threads that never pause could keep a callback, and with it Stop, waiting
  // for minutes, so a callback does not get a lock that is taken once the end has begun.
  std::unique_lock<std::mutex> LockGroup(GroupId group) {
    std::mutex& mu = groups_[group].mu;
    return ending_ && in_callback ? std::unique_lock(mu, std::try_to_lock) : std::unique_lock(mu);
  }

  // Large copies make it likely that the end finds a thread inside a method.
  uint32_t Size() const {
    if (ending_ && dice.Percent(50)) return static_cast<uint32_t>(dice.Below(kTestContentBytesMax));
    return dice.Size(dice.Percent(2) ? 21 : size_bits_);
  }
  ContentSegment Lend(absl::string_view bytes);
  // Frees the memory of a Hold that the transport has refused.
  void TakeBack(Hold hold);
  void MakeAppend(GroupId group, Append* append);
  std::unique_ptr<ContentReader> Reader(const TransferPlan& plan, bool dies);
  std::unique_ptr<ContentWriter> Writer(const TransferPlan& plan);
  // Returns a `done` that calls `check` after a success.
  CallDone Done(std::function<void(const CallResult&)> check);
  absl::Time Deadline() const;
  void CheckAppend(GroupId group, const MessageView& message);

  Program* const program_;
  const Options options_;
  SimRandom habits_;
  const int size_bits_ = static_cast<int>(habits_.Between(10, 17));
  const uint32_t callback_percent_ = static_cast<uint32_t>(habits_.Between(20, 70));
  const int64_t thread_count_ =
      habits_.Percent(25) ? habits_.Between(8, 32) : habits_.Between(1, 4);
  // The share of threads that send without a pause while the node stops.
  const uint32_t flooding_percent_ = habits_.Percent(50) ? 95 : 0;
  const bool stops_in_callback_ = habits_.Percent(50);
  const std::unique_ptr<Transport> transport_;
  PayloadPool* const pool_ = transport_->payload_pool();
  std::array<OwnedMessage, 16> kept_;  // Loop thread only.
  ActingNode* other_ = nullptr;
  std::array<Group, kGroups> groups_;
  std::vector<std::thread> threads_;
  std::atomic<int> actions_{kActions};  // The node acts while this is below kActions.
  std::atomic<int> acting_{0};
  std::atomic<int> open_calls_{0};
  std::atomic<int> open_holds_{0};
  std::atomic<uint64_t> accepted_{0};  // Appends that are no calls.
  std::atomic<uint64_t> arrived_{0};
  std::atomic<CallId> last_call_{0};
  std::atomic<uint32_t> contents_{0};
  std::atomic<bool> connected_{false};
  std::atomic<bool> ending_{false};  // StopAndCheck has begun.
  std::atomic<bool> stop_called_{false};
  std::atomic<bool> stopped_{false};  // Stop has returned outside of a callback.
  std::atomic<bool> threads_end_{false};
};

ActingNode::ActingNode(Program* program, const Options& options)
    : program_(program),
      options_(options),
      habits_(uint64_t{program->seed} << 8 | options.node_id),
      transport_(*Transport::Create(options, this)) {
  const auto echo = [this](const Caller&, absl::string_view request, Lease,
                           CallResponder responder) {
    OnCallback();
    auto reply = [lent = Lend(request), responder = std::move(responder)]() mutable {
      CallAs(Inside::kReply, [&] { std::move(responder).Reply(lent.bytes, lent.hold); });
    };
    dice.Percent(50) ? reply() : program_->work.executor()(std::move(reply));
  };
  EXPECT_TRUE(transport_->RegisterEndpoint("echo", echo).ok());
  const auto exchange = [this](const Caller&, absl::string_view request) {
    OnCallback();
    const TransferPlan plan = TransferPlan::FromRequest(request);
    return CallContent{Reader(plan, /*dies=*/dice.Percent(10)), Writer(plan)};
  };
  EXPECT_TRUE(transport_->RegisterContentEndpoint("exchange", exchange).ok());
}

void ActingNode::Connect(ActingNode* other) {
  other_ = other;
  EXPECT_TRUE(
      transport_->AddPeer(other->options_.node_id, {other->transport_->listen_address()}).ok());
  EXPECT_TRUE(transport_->PinLink(other->options_.node_id, TestedLink()).ok());
  EXPECT_TRUE(transport_->Start().ok());
  if (options_.loop_mode != LoopMode::kThread) threads_.emplace_back([this] { RunThread(true); });
}

void ActingNode::Begin() {
  actions_ = 0;
  for (int i = 0; i < thread_count_; ++i) threads_.emplace_back([this] { RunThread(false); });
}

void ActingNode::RunThread(bool polls) {
  dice = SimRandom(uint64_t{program_->seed} << 16 | ++program_->threads);
  const bool floods = dice.Percent(flooding_percent_);
  while (!threads_end_) {
    if (polls) {
      transport_->Poll(absl::Now() + absl::Milliseconds(dice.Below(3)));
      // In this mode, the thread that polls has a path of its own for messages and calls.
      if (options_.loop_mode == LoopMode::kShared && dice.Percent(50)) Act();
    } else if (!ending_) {
      Act();
      absl::SleepFor(absl::Microseconds(dice.Below(500 * thread_count_)));
    } else if (floods) {
      transport_->Send(other_->options_.node_id, 0, MessageView());  // Always refused.
    } else {
      dice.Percent(80) ? Call() : Act();
    }
  }
}

void ActingNode::OnCallback() {
  if (inside != Inside::kNothing) {
    EXPECT_TRUE(inside == Inside::kReply || (inside == Inside::kStartOfCall && stop_called_))
        << "a callback has run inside a method of the kind " << static_cast<int>(inside);
    return;
  }
  EXPECT_FALSE(stopped_) << "a callback has run after Stop has returned";
  if (ending_ && stops_in_callback_ && open_calls_ > 2 * thread_count_ && dice.Percent(30)) {
    stop_called_ = true;
    transport_->Stop(absl::Milliseconds(dice.Below(2) * 5));
  }
  if (!stop_called_ || dice.Percent(20)) {
    const bool before = std::exchange(in_callback, true);
    if (dice.Percent(callback_percent_)) Act();
    in_callback = before;
  }
}

void ActingNode::Act() {
  ++acting_;
  if (ending_ || (actions_ < kActions && ++actions_ <= kActions)) {
    const uint64_t what = dice.Below(100);
    if (what < 60) {
      SendMessages();
    } else if (what < 72) {
      Call();
    } else if (what < 80) {
      Transfer();
    } else if (what < 88) {
      CallAs(Inside::kSendOrCancel, [this] { transport_->Cancel(last_call_); });
    } else if (what < 92) {
      AdapterApi(&*transport_).SendTogether([this] { SendMessages(); });
    } else {
      Command();
    }
  }
  --acting_;
}

void ActingNode::SendMessages() {
  const GroupId group = dice.Below(kGroups);
  std::vector<Append> appends(dice.Skewed(1, 8));
  const std::unique_lock<std::mutex> lock = LockGroup(group);
  if (!lock) return;
  std::vector<BatchMessage> batch;
  for (Append& append : appends) {
    MakeAppend(group, &append);
    if (dice.Percent(15)) {
      append.batch.message.type = MessageType::kHeartbeat;
      append.batch.message.entries = {};
    }
    batch.push_back(append.batch);
  }
  CallAs(Inside::kSendOrCancel, [&] {
    if (dice.Percent(30)) return void(transport_->SendBatch(absl::MakeSpan(batch)));
    for (BatchMessage& each : batch) {
      each.result = transport_->Send(each.node, each.group, each.message, each.hold);
    }
  });
  for (const BatchMessage& each : batch) {
    if (each.result != SendResult::kAccepted) TakeBack(each.hold);
    accepted_ += each.result == SendResult::kAccepted && each.message.type == MessageType::kApp;
  }
}

void ActingNode::Call() {
  const NodeId to = other_->options_.node_id;
  if (dice.Percent(50)) {
    const absl::string_view request = TestContent(dice.Below(1000), Size());
    CallDone done = Done([request](const CallResult& result) {
      EXPECT_TRUE(result.response == request) << "a request or its response has changed";
    });
    const Lane lane = kLanes[dice.Below(kLaneCount)];
    return CallAs(Inside::kStartOfCall, [&] {
      last_call_ = transport_->Call(to, "echo", request, Deadline(), std::move(done), lane);
    });
  }
  const GroupId group = dice.Below(kGroups);
  const std::unique_lock<std::mutex> lock = LockGroup(group);
  if (!lock) return;
  Append append;
  MakeAppend(group, &append);
  CallDone done = Done([index = append.batch.message.index](const CallResult& result) {
    EXPECT_EQ(result.message->index, index) << "this is the response to another append";
  });
  CallAs(Inside::kStartOfCall, [&] {
    last_call_ = transport_->CallAppend(to, group, append.batch.message, append.batch.hold,
                                        Deadline(), std::move(done));
  });
}

void ActingNode::Transfer() {
  const NodeId to = other_->options_.node_id;
  const bool is_snapshot = dice.Percent(60);
  TransferPlan plan;
  // A snapshot often has the message of the last one. Its content is then longer or shorter.
  const uint32_t number = is_snapshot && dice.Percent(50) ? contents_.load() : ++contents_;
  plan.content = number * 2 + static_cast<uint32_t>(to);
  const std::string name = plan.ToRequest();
  plan.bytes = Size();
  const bool dies = dice.Percent(10);
  CallDone done = Done([this, plan, dies](const CallResult&) {
    EXPECT_FALSE(dies) << "a transfer whose source has died is successful";
    EXPECT_TRUE(program_->stored.Contains(plan)) << plan.ToRequest() << " is not stored";
  });
  CallContent content = {Reader(plan, dies), Writer(plan)};
  MessageView message;
  message.type = MessageType::kSnap;
  message.context = name;
  CallAs(Inside::kStartOfCall, [&] {
    last_call_ = is_snapshot
                     ? transport_->SendSnapshot(to, number % 4, message, std::move(content.sent),
                                                Deadline(), std::move(done))
                     : transport_->CallWithContent(to, "exchange", plan.ToRequest(),
                                                   std::move(content), Deadline(), std::move(done));
  });
}

void ActingNode::Command() {
  const NodeId to = other_->options_.node_id;
  const std::vector<std::string> addresses = {other_->transport_->listen_address()};
  switch (dice.Below(program_->faults ? 10 : 7)) {
    case 0:
      return void(transport_->Describe());
    case 1:
      return transport_->MeasureLinks(to).IgnoreError();
    case 2:
      return transport_->PinLink(to, dice.Percent(30) ? LinkKind::kGrpc : TestedLink())
          .IgnoreError();
    case 3:
      return AdapterApi(&*transport_).ShareStatus("status");
    case 4:
      return transport_->Wake();
    case 5:
      return transport_->ReportLeader(0, to, 1);
    case 6:
      return transport_->SetPeerOnDemand(to, addresses).IgnoreError();
    case 7:
      return AdapterApi(&*transport_).RejectMessage();
    case 8:
      transport_->DrainPeer(to).IgnoreError();
      return transport_->UpdatePeer(to, addresses).IgnoreError();
    default:
      if (dice.Percent(30)) transport_->RemovePeer(to).IgnoreError();
      return transport_->AddPeer(to, addresses).IgnoreError();
  }
}

ContentSegment ActingNode::Lend(absl::string_view bytes) {
  auto* const lent = new Lent{this, {}, ""};
  char* data = dice.Percent(50) ? pool_->Allocate(bytes.size()).data() : nullptr;
  if (data == nullptr) data = lent->heap.assign(bytes.size() + 1, '?').data();
  lent->bytes = {data, bytes.copy(data, bytes.size())};
  ++open_holds_;
  const auto release = [](void* argument) {
    ActingNode* const node = static_cast<Lent*>(argument)->node;
    node->OnCallback();
    node->TakeBack({nullptr, argument});
  };
  return {{data, bytes.size()}, {release, lent}};
}

void ActingNode::TakeBack(Hold hold) {
  const std::unique_ptr<Lent> lent(static_cast<Lent*>(hold.argument));
  if (lent == nullptr) return;
  explicit_bzero(lent->bytes.data(), lent->bytes.size());
  if (lent->heap.empty()) pool_->Free(lent->bytes.data());
  --open_holds_;
}

void ActingNode::MakeAppend(GroupId group, Append* append) {
  MessageView message;
  message.type = MessageType::kApp;
  message.index = ++groups_[group].sent;
  message.log_term = dice.Below(1000);
  message.commit = Size();
  ContentSegment payload = {TestContent(message.log_term, message.commit), {}};
  if (dice.Percent(70)) payload = Lend(payload.bytes);
  const size_t count = dice.Between(1, 2);
  const size_t first_bytes = count == 1 ? message.commit : dice.Below(message.commit);
  append->entries[0].data = payload.bytes.substr(0, first_bytes);
  append->entries[1].data = payload.bytes.substr(first_bytes);
  message.entries = absl::MakeConstSpan(append->entries.data(), count);
  append->batch = {other_->options_.node_id, group, message, payload.hold};
}

std::unique_ptr<ContentReader> ActingNode::Reader(const TransferPlan& plan, bool dies) {
  if (!dies && dice.Percent(50)) {
    const ContentSegment lent = Lend(plan.ExpectedContent());
    return ReadMemory(lent.bytes, lent.hold);
  }
  return std::make_unique<ActingReader>(plan.ExpectedContent(), dies,
                                        [this](absl::string_view bytes) {
                                          OnCallback();
                                          return Lend(bytes);
                                        });
}

std::unique_ptr<ContentWriter> ActingNode::Writer(const TransferPlan& plan) {
  return WriteMemory(
      kTestContentBytesMax, [=](const std::string& content, ContentWriter::Done done) {
        EXPECT_TRUE(content == TestContent(plan.content, content.size())) << "content has changed";
        program_->stored.Add(plan, content.size());
        OnCallback();
        if (dice.Percent(50)) return std::move(done)(absl::OkStatus());
        program_->work.executor()([done = std::move(done)]() mutable {
          absl::SleepFor(absl::Microseconds(dice.Below(3000)));
          std::move(done)(absl::OkStatus());
        });
      });
}

CallDone ActingNode::Done(std::function<void(const CallResult&)> check) {
  ++open_calls_;
  return [this, check = std::move(check)](CallResult result) {
    if (result.status == CallStatus::kOk) check(result);
    OnCallback();
    --open_calls_;
  };
}

absl::Time ActingNode::Deadline() const {
  return dice.Percent(20) ? absl::Now() + absl::Milliseconds(dice.Below(10))
                          : absl::InfiniteFuture();
}

void ActingNode::CheckAppend(GroupId group, const MessageView& message) {
  const bool is_append = message.type == MessageType::kApp;
  const uint64_t before = std::exchange(groups_[group].arrived[is_append ? 0 : 1], message.index);
  EXPECT_GT(message.index, before) << "a message of group " << group << " is out of order";
  if (is_append) ExpectTestContent(message);
}

void ActingNode::OnMessage(NodeId, GroupId group, const MessageView& message, Lease lease) {
  CheckAppend(group, message);
  if (message.type == MessageType::kApp && dice.Percent(10)) {
    OwnedMessage old(message, std::move(lease));
    std::swap(old, kept_[dice.Below(kept_.size())]);
    program_->work.executor()(
        [old = std::move(old)]() mutable { ExpectTestContent(std::exchange(old, {}).view()); });
  }
  OnCallback();
  arrived_ += message.type == MessageType::kApp;
}

void ActingNode::OnCallAppend(NodeId, GroupId group, const MessageView& message, Lease,
                              CallResponder responder) {
  CheckAppend(group, message);
  OnCallback();
  MessageView response;
  response.type = MessageType::kAppResp;
  response.index = message.index;
  std::move(responder).Reply(response);
}

void ActingNode::StopAndCheck() {
  ending_ = true;
  WaitUntil([this] { return stop_called_.load(); },
            absl::Milliseconds(stops_in_callback_ ? 100 : 30));
  std::thread watchdog([this] {
    EXPECT_TRUE(WaitUntil([this] { return stopped_.load(); })) << "Stop waits for other threads";
    threads_end_ = true;
  });
  stop_called_ = true;
  transport_->Stop(absl::Milliseconds(habits_.Below(2) * 5));
  stopped_ = true;
  watchdog.join();
  for (std::thread& thread : threads_) thread.join();
  EXPECT_EQ(open_calls_, 0) << "calls have not ended exactly once";
  // An executor can still have responses.
  WaitUntil([this] { return open_holds_ == 0; }, absl::Seconds(20));
  EXPECT_EQ(open_holds_, 0) << "Holds were not released exactly once";
}

// Each call replaces the certificate of a node that has one.
Options RandomOptions(NodeId node, uint32_t seed) {
  SimRandom shared(seed);
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.tuning.tls_reload_ms = 10;
  options.log_sink = [](const LogLine&) {};
  options.tuning.redial_delay_ms_max = 20;
  options.peer_silent_ms = 60000;  // The threads compete for cores.
  options.compression = shared.Percent(30) ? Compression::kOn : Compression::kOff;
  if (shared.Percent(25)) options.compression = Compression::kStream;
  constexpr LoopMode kModes[] = {LoopMode::kThread, LoopMode::kPoll, LoopMode::kShared};
  options.loop_mode = kModes[(shared.Next() >> 8 * node) % 3];
  if (shared.Percent(25)) {
    static const auto* const ca = new TestCa;
    WriteCertificates(ca->IssueNode(node), absl::StrCat("threads", node), &options);
  }
  return WithTestedLink(options);
}

}  // namespace

void RunThreadedProgram(uint32_t seed) {
  Program program(seed);
  program.work.StartThread();
  ActingNode one(&program, RandomOptions(1, seed));
  ActingNode two(&program, RandomOptions(2, seed));
  one.Connect(&two);
  two.Connect(&one);
  EXPECT_TRUE(WaitUntil([&] { return one.connected() && two.connected(); }));
  one.Begin();
  two.Begin();
  RandomOptions(1 + seed % 2, seed);  // Renews a certificate.
  EXPECT_TRUE(WaitUntil([&] { return one.has_acted() && two.has_acted(); }));
  if (!program.faults) {
    EXPECT_TRUE(WaitUntil([&] { return one.IsSettled() && two.IsSettled(); }))
        << "a message has not arrived, a call has not ended, or a Hold was not released";
  }
  one.StopAndCheck();
  two.StopAndCheck();
  program.work.StopThread();
  program.work.RunAll();
}

}  // namespace hawser
