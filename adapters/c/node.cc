#include "adapters/c/node.h"

#include <poll.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "base/detached_thread.h"
#include "base/large_blocks.h"
#include "transport/internal/adapter_api.h"

namespace hawser {
namespace {

// How many turns of the event loop a call runs at most after its time has passed.
constexpr int kLateTurnsMax = 16;
// How often Stop checks whether the thread that receives has left.
constexpr absl::Duration kOwnerLookInterval = absl::Microseconds(50);
// How long Destroy waits for the files of snapshots.
constexpr std::chrono::seconds kDiskPatience(5);

absl::Time DeadlineOf(int timeout_ms) {
  if (timeout_ms == 0) return absl::InfinitePast();
  return timeout_ms < 0 ? absl::InfiniteFuture() : absl::Now() + absl::Milliseconds(timeout_ms);
}

// Returns true if the application has asked for the node's descriptor, and that is readable.
bool HasMoreWork(int descriptor) {
  pollfd polled = {descriptor, POLLIN, 0};
  return descriptor >= 0 && poll(&polled, 1, 0) > 0;
}

absl::Status StartAdmin(Transport* transport, const admin::AdminOptions& options,
                        RunningAdmin* running) {
  const absl::StatusOr<const admin::AdminModule*> found = FindAdminModule();
  if (!found.ok()) return found.status();
  absl::StatusOr<admin::AdminModule::Server> server = (*found)->start(transport, options);
  if (!server.ok()) return WithAdminOptionNames(server.status());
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
  writer_.SetReject([this] { AdapterApi(transport_.get()).RejectMessage(); });
  AdapterApi(transport_.get())
      .WatchConnections([this](NodeId node, LinkKind link, bool dialed_by_peer) {
        writer_.Add(EventRecord(HAWSER_CONNECTED, node, 0, dialed_by_peer ? 1 : 0, false,
                                LinkKindName(link)));
      });
  content_caller_.emplace(transport_.get(), options.transport.node_id);
  if (absl::Status status = RegisterEndpoints(options); !status.ok()) return status;
  if (absl::Status status = transport_->Start(); !status.ok() || !options.has_admin) return status;
  absl::Status status = StartAdmin(transport_.get(), options.admin, &admin_);
  if (status.ok()) return status;
  return absl::Status(status.code(), "admin server: " + std::string(status.message()));
}

uint64_t CNode::Charge(NodeId peer, GroupId group, uint64_t bytes) {
  MemoryCharge charge = transport_->Charge(peer, group, bytes);
  if (charge == nullptr) return 0;
  MutexLock lock(&charges_mu_);
  charges_.emplace(++last_charge_, std::move(charge));
  return last_charge_;
}

void CNode::Uncharge(uint64_t id) {
  MutexLock lock(&charges_mu_);
  charges_.erase(id);
}

void CNode::SetStatus(absl::string_view text) {
  if (admin_.server != nullptr) admin_.module->set_status(admin_.server.get(), text);
}

CNode::~CNode() {
  // A snapshot that was just completed, or a log line, could still wake the transport.
  writer_.SetWake(nullptr);
}

void CNode::Destroy(std::unique_ptr<CNode> node) {
  node->writer_.SetWake(nullptr);
  node->admin_ = {};
  node->transport_.reset();
  if (node->snapshot_writes_.started() && !node->snapshot_writes_.Wait(kDiskPatience)) {
    DetachedThread()([node = std::move(node)] {});
  }
}

void CNode::Stop(absl::Duration patience) {
  std::call_once(stop_once_, [&] {
    // The thread that receives leaves soon, and stays out until the node has stopped.
    stopping_ = true;
    transport_->Wake();
    while (!writer_.TryOwn()) absl::SleepFor(kOwnerLookInterval);
    writer_.LimitRecords();
    transport_->Stop(patience);
    writer_.Disown();
    MutexLock lock(&stop_mu_);
    stopped_ = true;
    stop_ended_.NotifyAll();
  });
  // A call before the end could have used up an earlier event, and returned 0.
  transport_->Wake();
}

bool CNode::WaitUntilStopped(absl::Time deadline) {
  MutexLock lock(&stop_mu_);
  while (!stopped_) {
    const absl::Duration left = deadline - absl::Now();
    if (left <= absl::ZeroDuration()) return false;
    stop_ended_.WaitFor(&stop_mu_, absl::ToChronoNanoseconds(std::min(left, absl::Hours(1))));
  }
  return true;
}

template <typename Take>
int64_t CNode::TakeRecords(absl::Time deadline, Take take) {
  for (;;) {
    const bool stopped = stopping_;
    if (stopped && !WaitUntilStopped(deadline)) return 0;
    if (writer_.TryOwn()) {
      // The records of the last call must not keep their memory while this one waits.
      borrowed_.Clear();
      lent_.Clear();
      const int64_t result = take();
      writer_.Disown();
      if (result != 0) return result;
      if (stopped) return HAWSER_END;
      if (!stopping_) return 0;
    } else if (stopped || !stopping_) {
      return HAWSER_BUSY;
    }
  }
}

void CNode::RunUntilRecord(absl::Time deadline) {
  int late_turns = 0;
  writer_.AddWhatWaited();
  while (!writer_.has_records() && !stopping_) {
    transport_->Poll(deadline);
    // The shared library of the C interface does not share its idle blocks with the transport.
    ReleaseIdleBlocks(kIdleBlockNs);
    writer_.AddWhatWaited();
    const bool woken = woken_.load() && woken_.exchange(false);
    if (!woken && deadline != absl::InfinitePast() && absl::Now() < deadline) continue;
    // An edge-triggered event loop gets no event for work that is left here.
    if (writer_.has_records() || !HasMoreWork(descriptor_)) return;
    if (woken || ++late_turns == kLateTurnsMax) return transport_->Wake();
  }
}

int64_t CNode::Receive(char* buffer, size_t bytes, int timeout_ms) {
  const absl::Time deadline = DeadlineOf(timeout_ms);
  return TakeRecords(deadline, [&] {
    writer_.WriteTo(buffer, buffer == nullptr ? 0 : bytes);
    RunUntilRecord(deadline);
    const int64_t result = writer_.EndWriting();
    if (writer_.has_records()) transport_->Wake();
    return result;
  });
}

int64_t CNode::Borrow(const void** records, int timeout_ms) {
  const absl::Time deadline = DeadlineOf(timeout_ms);
  return TakeRecords(deadline, [&] {
    RunUntilRecord(deadline);
    return Lend(records);
  });
}

int64_t CNode::Turn(const void** records, int* more) {
  return TakeRecords(absl::InfinitePast(), [&] {
    writer_.LendTo(&lent_);
    const bool due = !stopping_ && transport_->PollOnce();
    writer_.LendTo(nullptr);
    ReleaseIdleBlocks(kIdleBlockNs);
    if (woken_.load()) woken_ = false;
    writer_.AddWhatWaited();
    const int64_t result = Lend(records);
    // After the last records, HAWSER_END follows without an event.
    *more = due || (stopping_ && result > 0) || lent_.HeldBytes() > lent_bytes_max_ ? 1 : 0;
    return result;
  });
}

bool CNode::AdoptEntry(const void* data) {
  if (!writer_.TryOwn()) return false;
  const bool adopted = lent_.Adopt(data);
  writer_.Disown();
  return adopted;
}

int64_t CNode::Lend(const void** records) {
  writer_.TakeKept(&borrowed_);
  *records = borrowed_.data();
  return static_cast<int64_t>(borrowed_.size());
}

void CNode::Wake() {
  woken_ = true;
  transport_->Wake();
}

int CNode::Descriptor() { return descriptor_ = transport_->WaitFd(); }

}  // namespace hawser
