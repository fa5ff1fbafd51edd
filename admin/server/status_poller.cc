#include "admin/server/status_poller.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "admin/diagnosis/health.h"
#include "admin/diagnosis/members.h"
#include "admin/server/raft_view.h"
#include "admin/server/stream_proto.h"
#include "base/clock.h"
#include "base/erase_if.h"
#include "base/monotonic.h"

namespace hawser::admin {
namespace {

constexpr int64_t kHistoryIntervalMs = 1000;
// Transport::Describe returns an old state after 1 s.
constexpr int64_t kRespondsNs = 1000 * kMs;

// Counts the outages of a peer, which `before` has counted until the last look.
void CountOutages(const SharedSnapshot& before, const PeerStatus& peer, Stream* stream) {
  stream->set_outages(peer.outages);
  if (before == nullptr) return;
  for (const Stream& old : before->list.streams()) {
    // The counters of a peer that was removed and added again have started again.
    if (old.node() != peer.node || old.outages() > peer.outages) continue;
    const uint64_t more = IsIntended(peer.down_reason) ? 0 : peer.outages - old.outages();
    stream->set_failures(old.failures() + more);
  }
}

// Lets a peer keep its name when it is no longer a member.
void KeepNames(const StreamList& before, StreamList* list) {
  for (Stream& stream : *list->mutable_streams()) {
    const Stream* const old = StreamTo(before, stream.node());
    if (old != nullptr) stream.set_name(old->name());
  }
}

}  // namespace

StatusPoller::StatusPoller(Source source, const Limits& limits, Finish finish)
    : source_(std::move(source)),
      limits_(limits),
      finish_(std::move(finish)),
      thread_([this] { Run(); }) {}

StatusPoller::~StatusPoller() { Stop(); }

bool StatusPoller::Get(Done done) {
  SharedSnapshot snapshot;
  {
    MutexLock lock(&mu_);
    const int64_t fresh_ns = MonotonicNs() - limits_.interval_ms * kMs;
    const bool fresh = newest_ != nullptr && newest_->taken_ns >= fresh_ns;
    if (!stopped_ && !fresh) {
      if (waiting_.size() >= limits_.waiting_max) return false;
      waiting_.push_back(std::move(done));
      wanted_.NotifyAll();
      return true;
    }
    if (!stopped_) snapshot = newest_;
  }
  done(snapshot);
  return true;
}

bool StatusPoller::Add(std::shared_ptr<Watcher> watcher) {
  MutexLock lock(&mu_);
  if (watchers_.size() >= limits_.watchers_max) return false;
  watchers_.push_back(std::move(watcher));
  wanted_.NotifyAll();
  return true;
}

void StatusPoller::Remove(const Watcher* watcher) {
  MutexLock lock(&mu_);
  EraseIf(&watchers_, [&](const auto& each) { return each.get() == watcher; });
}

SharedSnapshot StatusPoller::newest() const {
  MutexLock lock(&mu_);
  return newest_;
}

uint64_t StatusPoller::looks() const {
  MutexLock lock(&mu_);
  return newest_ == nullptr ? 0 : newest_->number;
}

void StatusPoller::Stop() {
  {
    MutexLock lock(&mu_);
    stopped_ = true;
    wanted_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

bool StatusPoller::AwaitDue() {
  MutexLock lock(&mu_);
  while (!stopped_) {
    if (newest_ == nullptr) return true;
    const bool wanted = !waiting_.empty() || !watchers_.empty();
    const int64_t interval_ms = wanted ? limits_.interval_ms : kHistoryIntervalMs;
    const int64_t due_ns = newest_->taken_ns + interval_ms * kMs;
    const int64_t now_ns = MonotonicNs();
    if (now_ns >= due_ns) return true;
    wanted_.WaitFor(&mu_, std::chrono::nanoseconds(due_ns - now_ns));
  }
  return false;
}

void StatusPoller::NotePauses(const SharedSnapshot& before, Snapshot* snapshot) {
  const int64_t now_ns = snapshot->taken_ns;
  if (snapshot->responds || before == nullptr) responded_ns_ = now_ns;
  if (before == nullptr) return;
  const int64_t interval_ns = std::max<int64_t>(kHistoryIntervalMs, limits_.interval_ms) * kMs;
  const bool is_late = now_ns - before->taken_ns >= interval_ns + kRespondsNs;
  if (is_late || !snapshot->responds) delay_.OnPause(now_ns / kMs, !before->responds);
  // One late response can be that of a process that was paused as a whole.
  if (!before->responds) {
    snapshot->list.mutable_node()->set_blocked_ms((now_ns - responded_ns_) / kMs);
  }
}

SharedSnapshot StatusPoller::Look(const SharedSnapshot& before) {
  const int64_t begin_ns = MonotonicNs();
  const TransportStatus status = source_();
  auto snapshot = std::make_shared<Snapshot>();
  snapshot->number = before == nullptr ? 1 : before->number + 1;
  snapshot->taken_ns = MonotonicNs();
  snapshot->responds = snapshot->taken_ns - begin_ns < kRespondsNs;
  FillNode(status, snapshot->list.mutable_node());
  NotePauses(before, snapshot.get());
  lag_.Update(status, snapshot->taken_ns / kMs);
  delay_.Update(status, snapshot->taken_ns / kMs);
  lag_.FillLeaders(snapshot->list.mutable_node());
  snapshot->list.mutable_node()->set_behind_note(lag_.Note());
  std::vector<std::string> keys;
  for (const PeerStatus& peer : status.peers) {
    Stream* const stream = snapshot->list.add_streams();
    FillStream(peer, stream);
    CountOutages(before, peer, stream);
    lag_.Fill(peer, stream->mutable_behind());
    delay_.Fill(peer, stream->mutable_delay());
    delay_.FillWaits(stream);
    keys.push_back(StateKey(peer));
    // The old keys have the same order as the streams of `before`.
    const auto old = std::find(keys_.begin(), keys_.end(), keys.back());
    snapshot->changed.push_back(old == keys_.end() ? snapshot->number
                                                   : before->changed[old - keys_.begin()]);
  }
  keys_ = std::move(keys);
  if (before != nullptr) KeepNames(before->list, &snapshot->list);
  ApplyRaftView(status.raft_view, &snapshot->list);
  ApplyMembers(&snapshot->list);
  ExcuseLags(&snapshot->list);
  if (finish_) finish_(&snapshot->list);
  history_.Add(status, snapshot->list, absl::ToUnixMillis(absl::Now()));
  return snapshot;
}

void StatusPoller::Run() {
  while (AwaitDue()) {
    const SharedSnapshot snapshot = Look(newest());
    std::vector<Done> waiting;
    std::vector<std::shared_ptr<Watcher>> watchers;
    {
      MutexLock lock(&mu_);
      newest_ = snapshot;
      waiting.swap(waiting_);
      watchers = watchers_;
    }
    for (const Done& done : waiting) done(snapshot);
    for (const auto& watcher : watchers) watcher->OnSnapshot(snapshot);
  }
  std::vector<Done> waiting;
  {
    MutexLock lock(&mu_);
    waiting.swap(waiting_);
  }
  for (const Done& done : waiting) done(nullptr);
}

}  // namespace hawser::admin
