#include "adapters/c/node.h"

#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "base/large_blocks.h"

namespace hawser {
namespace {

// How many turns of the event loop a call runs at most after its time has passed.
constexpr int kLateTurnsMax = 16;

absl::Time DeadlineOf(int timeout_ms) {
  if (timeout_ms == 0) return absl::InfinitePast();
  return timeout_ms < 0 ? absl::InfiniteFuture() : absl::Now() + absl::Milliseconds(timeout_ms);
}

size_t HeldBytes(const std::vector<Lease>& leases) {
  size_t bytes = 0;
  for (const Lease& lease : leases) bytes += lease.held_bytes();
  return bytes;
}

// Returns true if the application has asked for the node's descriptor, and that is readable.
bool HasMoreWork(int descriptor) {
  pollfd polled = {descriptor, POLLIN, 0};
  return descriptor >= 0 && poll(&polled, 1, 0) > 0;
}

// Makes the descriptor of `transport` readable until the returned descriptor is closed.
// REQUIRES: nothing polls the transport any more.
int KeepDescriptorReadable(Transport* transport) {
  // Transport::Wake is not sufficient. It causes no event if it was called before and nobody has
  // polled since, but an edge-triggered event loop may already have had that event.
  const int ended = eventfd(1, EFD_CLOEXEC);
  epoll_event event = {};
  event.events = EPOLLIN;
  const int descriptor = transport->WaitFd();
  if (epoll_ctl(descriptor, EPOLL_CTL_ADD, ended, &event) != 0) transport->Wake();
  return ended;
}

absl::Status StartAdmin(Transport* transport, const admin::AdminOptions& options,
                        RunningAdmin* running) {
  const absl::StatusOr<const admin::AdminModule*> found = FindAdminModule();
  if (!found.ok()) return found.status();
  absl::StatusOr<admin::AdminModule::Server> server = (*found)->start(transport, options);
  if (!server.ok()) return server.status();
  *running = {*found, *std::move(server)};
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<CNode>> CNode::Create(absl::string_view options) {
  NodeOptions parsed;
  if (absl::Status status = ParseNodeOptions(options, &parsed); !status.ok()) return status;
  std::unique_ptr<CNode> node(new CNode);
  if (absl::Status status = node->Start(parsed); !status.ok()) return status;
  return node;
}

absl::Status CNode::Start(const NodeOptions& options) {
  if (!options.snapshot_directory.empty()) {
    // Without a thread, the work is dropped, and its snapshot fails.
    const auto write = [this](OneThread::Work work) {
      if (snapshot_writes_.Start()) snapshot_writes_.executor()(std::move(work));
    };
    absl::Status status = writer_.StoreSnapshots(options.snapshot_directory, write);
    if (!status.ok()) return status;
  }
  lent_bytes_max_ = options.transport.leased_bytes_max / 4;
  options_ = options.transport;
  options_.loop_mode = LoopMode::kPoll;
  options_.memory_bytes_max = options_.memory_bytes_max_or_default();
  if (options.log_records) {
    options_.log_sink = [this](const LogLine& line) { writer_.AddLogLine(line); };
  }
  absl::StatusOr<std::unique_ptr<Transport>> transport = Transport::Create(options_, &writer_);
  if (!transport.ok()) return transport.status();
  transport_ = *std::move(transport);
  writer_.SetWake([this] { transport_->Wake(); });
  writer_.SetReject([this] { transport_->RejectMessage(); });
  content_caller_.emplace(transport_.get(), options.transport.node_id);
  if (absl::Status status = RegisterEndpoints(options); !status.ok()) return status;
  if (absl::Status status = transport_->Start(); !status.ok() || !options.has_admin) return status;
  absl::Status status = StartAdmin(transport_.get(), options.admin, &admin_);
  if (status.ok()) return status;
  return absl::Status(status.code(), "admin server: " + std::string(status.message()));
}

void CNode::SetStatus(absl::string_view text) {
  if (admin_.server != nullptr) admin_.module->set_status(admin_.server.get(), text);
}

CNode::~CNode() {
  // A snapshot that was just completed, or a log line, could still wake the transport.
  writer_.SetWake(nullptr);
  if (ended_event_ >= 0) close(ended_event_);
}

void CNode::Stop(absl::Duration patience) {
  stopping_ = true;
  transport_->Wake();
  MutexLock lock(&loop_mu_);
  // Until the end of Transport::Stop, no call can return the records.
  writer_.LimitRecords();
  transport_->Stop(patience);
  // From now on, calls wait for the lock. Before, a call could use up the event and return 0.
  if (!stopped_.exchange(true)) ended_event_ = KeepDescriptorReadable(transport_.get());
  stop_ended_.NotifyAll();
}

bool CNode::EnterLoop(int timeout_ms) {
  if (loop_mu_.TryLock()) return true;
  if (timeout_ms == 0 && stopping_ && !stopped_) return false;
  loop_mu_.Lock();
  return true;
}

bool CNode::EnterTurn() {
  if (loop_mu_.TryLock()) return true;
  if (stopping_ || !missed_turn_.Record()) return EnterLoop(/*timeout_ms=*/0);
  // The sender can have left before it could see the record.
  return loop_mu_.TryLock();
}

void CNode::WaitUntilStopped(absl::Time deadline) {
  while (!stopped_) {
    const absl::Duration left = deadline - absl::Now();
    if (left <= absl::ZeroDuration()) return;
    stop_ended_.WaitFor(&loop_mu_, absl::ToChronoNanoseconds(std::min(left, absl::Hours(1))));
  }
}

void CNode::RunUntilRecord(int timeout_ms) {
  const absl::Time deadline = DeadlineOf(timeout_ms);
  int late_turns = 0;
  writer_.AddWhatWaited();
  while (!writer_.has_records() && !stopping_) {
    transport_->Poll(deadline);
    // The shared library of the C interface does not share its idle blocks with the transport.
    ReleaseIdleBlocks(kIdleBlockNs);
    writer_.AddWhatWaited();
    const bool woken = woken_.load() && woken_.exchange(false);
    if (!woken && timeout_ms != 0 && absl::Now() < deadline) continue;
    // An edge-triggered event loop gets no event for work that is left here.
    if (writer_.has_records() || !HasMoreWork(descriptor_)) return;
    if (woken || ++late_turns == kLateTurnsMax) return transport_->Wake();
  }
  if (writer_.has_records()) return;
  WaitUntilStopped(deadline);
  writer_.AddWhatWaited();
}

void CNode::WakeForRecords() {
  writer_.AddWhatWaited();
  if (writer_.has_records()) transport_->Wake();
}

int64_t CNode::Receive(char* buffer, size_t bytes, int timeout_ms) {
  if (receiving_.exchange(true)) return HAWSER_BUSY;
  int64_t result = 0;
  if (EnterLoop(timeout_ms)) {
    BeginReceiving();
    writer_.WriteTo(buffer, buffer == nullptr ? 0 : bytes);
    RunUntilRecord(timeout_ms);
    result = writer_.EndWriting();
    if (writer_.has_records()) transport_->Wake();
    if (result == 0 && stopped_) result = HAWSER_END;
    loop_mu_.Unlock();
  }
  receiving_.store(false, std::memory_order_release);
  return result;
}

int64_t CNode::Borrow(const void** records, int timeout_ms) {
  if (receiving_.exchange(true)) return HAWSER_BUSY;
  int64_t result = 0;
  if (EnterLoop(timeout_ms)) {
    BeginReceiving();
    RunUntilRecord(timeout_ms);
    result = Lend(records);
    loop_mu_.Unlock();
  }
  receiving_.store(false, std::memory_order_release);
  return result;
}

int64_t CNode::Turn(const void** records, int* more) {
  if (receiving_.exchange(true)) return HAWSER_BUSY;
  int64_t result = 0;
  if (EnterTurn()) {
    BeginReceiving();
    writer_.LendTo(&lent_);
    const bool due = !stopping_ && transport_->PollOnce();
    writer_.LendTo(nullptr);
    ReleaseIdleBlocks(kIdleBlockNs);
    if (woken_.load()) woken_ = false;
    writer_.AddWhatWaited();
    result = Lend(records);
    // After the last records, HAWSER_END follows without an event.
    *more = due || (stopping_ && result > 0) || HeldBytes(lent_) > lent_bytes_max_ ? 1 : 0;
    loop_mu_.Unlock();
  }
  receiving_.store(false, std::memory_order_release);
  return result;
}

void CNode::BeginReceiving() {
  missed_turn_.OnEntered();
  borrowed_.Clear();
  lent_.clear();
}

int64_t CNode::Lend(const void** records) {
  writer_.TakeKept(&borrowed_);
  *records = borrowed_.data();
  if (borrowed_.size() == 0 && stopped_) return HAWSER_END;
  return static_cast<int64_t>(borrowed_.size());
}

void CNode::Wake() {
  woken_ = true;
  transport_->Wake();
}

int CNode::Descriptor() {
  const int descriptor = transport_->WaitFd();
  if (descriptor_.exchange(descriptor) < 0) missed_turn_.AttachTo(descriptor);
  return descriptor;
}

}  // namespace hawser
