#include "adapters/raft_network/core/inboxes.h"

#include <algorithm>
#include <chrono>

#include "absl/algorithm/container.h"
#include "absl/base/attributes.h"
#include "absl/base/optimization.h"

namespace hawser::raft_network_internal {

Inboxes::Inboxes(const Context* context)
    : context_(context), inboxes_(std::max(context->settings.threads, 1)) {}

std::vector<ThreadState> Inboxes::DescribeThreads() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<ThreadState> states;
  for (const Inbox& inbox : inboxes_) states.push_back({inbox.groups, inbox.round, inbox.has_work});
  return states;
}

// --- Replicas ---

bool Inboxes::Add(const SharedReplica& replica) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (context_->settings.kind == GroupSettings::Kind::kSingleGroup) only_replica_ = replica;
  const GroupId group = replica->group();
  if (!routes_.try_emplace(group, Route{replica, replica->thread(), {}}).second) return false;
  Inbox& inbox = inboxes_[replica->thread()];
  ++inbox.groups;
  std::vector<Parcel> requests = early_votes_.Take(group, context_->clock->NowNs());
  if (requests.empty() || WasRemoved(group, replica->id())) return true;
  for (Parcel& request : requests) {
    inbox.waiting.AddParcel(std::move(request));
    inbox.waiting.Add(replica.get());
  }
  Announce(&inbox, &lock);
  return true;
}

SharedReplica Inboxes::Find(GroupId group) const {
  SharedReplica replica;
  FindAll({&group, 1}, &replica);
  return replica;
}

[[gnu::flatten]] void Inboxes::FindAll(absl::Span<const GroupId> groups,
                                       SharedReplica* replicas) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const GroupId group : groups) {
    if (const auto found = routes_.find(group); found != routes_.end()) {
      if (groups.size() > 1) found->second.replica->Prefetch();
      *replicas = found->second.replica;
    }
    ++replicas;
  }
}

std::vector<SharedReplica> Inboxes::ReplicasOf(int thread) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<SharedReplica> replicas;
  for (const auto& [group, route] : routes_) {
    if (route.thread == thread) replicas.push_back(route.replica);
  }
  return replicas;
}

void Inboxes::Move(const SharedReplica& replica, int thread) {
  std::unique_lock<std::mutex> lock(mutex_);
  if (replica->thread() == thread || replica->thread() == kNoThread) return;
  Inbox& old = inboxes_[replica->thread()];
  replica->set_thread(thread);
  old.waiting.Keep(replica);
  --old.groups;
  if (thread == kNoThread) {
    routes_.erase(replica->group());
    return deleted_.Add(replica->group(), replica->id());
  }
  Inbox& inbox = inboxes_[thread];
  ++inbox.groups;
  size_t moved = old.taken.MoveTo(replica.get(), &inbox.waiting);
  if (!context_->HasBug(PlantedBug::kMoveLeavesRecords)) {
    moved += old.waiting.MoveTo(replica.get(), &inbox.waiting);
  }
  routes_[replica->group()] = {replica, thread, {inbox.round, static_cast<uint32_t>(moved)}};
  Announce(&inbox, &lock);
}

// --- Messages ---

ABSL_ATTRIBUTE_ALWAYS_INLINE inline Inboxes::Target Inboxes::TargetOf(GroupId group) {
  const auto found = routes_.find(group);
  if (ABSL_PREDICT_TRUE(found != routes_.end())) {
    Route& route = found->second;
    return {&inboxes_[route.thread], route.replica.get(), &route.count};
  }
  Inbox& inbox = inboxes_[ThreadOf(group, nullptr)];
  return {&inbox, nullptr, &inbox.unknown};
}

ABSL_ATTRIBUTE_NOINLINE bool Inboxes::OnUnknown(Inbox* inbox, NodeId from, GroupId group,
                                                const MessageView& view) {
  if (AsksForVote(view.type)) {
    const auto dropped = early_votes_.Keep(from, group, view, context_->clock->NowNs());
    if (dropped.has_value()) inbox->dropped.unknown = dropped;
    return false;
  }
  early_votes_.Drop(from, group);
  if (context_->settings.on_unknown_replica) return true;
  inbox->dropped.unknown = {from, group};
  return false;
}

ABSL_ATTRIBUTE_NOINLINE bool Inboxes::OnUnknown(Inbox* inbox, NodeId from,
                                                const BundledHead& head) {
  if (AsksForVote(head.type)) {
    BundleReader reader;
    // Deliver reports a malformed record.
    return !reader.ReadBody(head) || OnUnknown(inbox, from, head.group, reader.message());
  }
  MessageView view;
  view.type = head.type;
  return OnUnknown(inbox, from, head.group, view);
}

ABSL_ATTRIBUTE_ALWAYS_INLINE inline bool Inboxes::Admit(const Target& target, MessageType type) {
  Inbox& inbox = *target.inbox;
  Count& count = *target.count;
  if (count.round != inbox.round) count = {inbox.round, 0};
  if (ABSL_PREDICT_FALSE(count.messages >= kOwnPlaces)) {
    const size_t divisor = IsRequest(type) ? 2 : 1;
    if (count.messages >= kWaitingOfGroupMax / divisor ||
        inbox.waiting.size() >= kWaitingOfThreadMax / divisor) {
      ++inbox.dropped.overflow;
      return false;
    }
  }
  ++count.messages;
  return true;
}

bool Inboxes::AdmitLease(Inbox* inbox, NodeId from, const Lease& lease) const {
  if (inboxes_.size() == 1) return true;
  auto leased =
      absl::c_find_if(inbox->leased, [&](const Leased& each) { return each.node == from; });
  if (leased == inbox->leased.end()) leased = inbox->leased.insert(leased, {from, nullptr, 0});
  if (leased->last == lease.buffer()) return true;
  // A thread can have as much again that it has taken. Together, that is half of the limit, above
  // which the transport copies the messages of all threads.
  const size_t share = context_->options.leased_bytes_max / 4 / inboxes_.size();
  if (leased->bytes + lease.held_bytes() > share) return false;
  leased->last = lease.buffer();
  leased->bytes += lease.held_bytes();
  return true;
}

[[gnu::flatten]] bool Inboxes::Put(NodeId from, GroupId group, const MessageView& view,
                                   Lease* lease, MemoryCharge charge) {
  std::unique_lock<std::mutex> lock(mutex_);
  const Target target = TargetOf(group);
  if (!lease->empty() && charge == nullptr && !AdmitLease(target.inbox, from, *lease)) return false;
  if ((ABSL_PREDICT_TRUE(target.replica != nullptr) ||
       OnUnknown(target.inbox, from, group, view)) &&
      Admit(target, view.type)) {
    target.inbox->waiting.AddParcel(from, group, view, std::move(*lease), std::move(charge));
    target.inbox->waiting.Add(target.replica);
  }
  AnnounceLater(target.inbox, &lock);
  return true;
}

ABSL_ATTRIBUTE_NOINLINE void Inboxes::OpenBundle(Inbox* inbox, NodeId from, const Lease& lease) {
  opened_.push_back(inbox);
  const bool is_leased = !lease.empty() && AdmitLease(inbox, from, lease);
  inbox->opened = is_leased ? Opened::kLeased : Opened::kRefused;
}

[[gnu::flatten]] std::vector<const BundledHead*> Inboxes::PutBundle(
    NodeId from, absl::Span<const BundledHead> records, const Lease& lease) {
  std::vector<const BundledHead*> refused;
  std::unique_lock<std::mutex> lock(mutex_);
  for (const BundledHead& head : records) {
    const Target target = TargetOf(head.group);
    Inbox& inbox = *target.inbox;
    if (ABSL_PREDICT_FALSE(inbox.opened != Opened::kLeased)) {
      if (inbox.opened == Opened::kNotYet) OpenBundle(&inbox, from, lease);
      if (inbox.opened == Opened::kRefused) {
        refused.push_back(&head);
        continue;
      }
      inbox.waiting.AddParcel(from, /*of_group=*/0, MessageView(), lease.Share());
    }
    if (ABSL_PREDICT_FALSE(target.replica == nullptr) && !OnUnknown(&inbox, from, head)) continue;
    if (Admit(target, head.type)) inbox.waiting.Add(target.replica, head);
  }
  for (Inbox* const inbox : opened_) inbox->opened = Opened::kNotYet;
  // Only a single inbox is announced at once, which releases the lock.
  for (Inbox* const inbox : opened_) AnnounceLater(inbox, &lock);
  opened_.clear();
  return refused;
}

void Inboxes::AnnounceLater(Inbox* inbox, std::unique_lock<std::mutex>* lock) {
  if (inbox->has_work.load(std::memory_order_relaxed) || inbox->is_unannounced) return;
  // A single thread that does not sleep usually runs the event loop itself.
  if (inboxes_.size() == 1 && !inbox->is_asleep && !context_->settings.wake) {
    return Announce(inbox, lock);
  }
  inbox->is_unannounced = true;
  unannounced_.push_back(inbox);
}

void Inboxes::AnnounceMessages() {
  for (Inbox* const inbox : unannounced_) {
    std::unique_lock<std::mutex> lock(mutex_);
    if (std::exchange(inbox->is_unannounced, false)) Announce(inbox, &lock);
  }
  unannounced_.clear();
}

void Inboxes::Announce(Inbox* inbox, std::unique_lock<std::mutex>* lock) {
  if (inbox->has_work.load(std::memory_order_relaxed)) return;
  inbox->has_work = true;
  const bool is_asleep = inbox->is_asleep;
  lock->unlock();
  if (is_asleep) inbox->arrived.notify_one();
  if (polls_.load()) context_->node->Wake();
  if (context_->settings.wake) context_->settings.wake(static_cast<int>(inbox - inboxes_.data()));
}

// --- Work ---

void Inboxes::Post(Replica* replica, Work work) {
  std::unique_lock<std::mutex> lock(mutex_);
  const int thread = replica->thread();
  if (thread == kNoThread) return;
  inboxes_[thread].waiting.AddParcel(std::move(work));
  inboxes_[thread].waiting.Add(replica);
  Announce(&inboxes_[thread], &lock);
}

void Inboxes::PostToThread(int thread, Work work) {
  Inbox& inbox = inboxes_.at(thread);
  std::unique_lock<std::mutex> lock(mutex_);
  if (work) {
    inbox.waiting.AddParcel(std::move(work));
    inbox.waiting.Add(nullptr);
  }
  Announce(&inbox, &lock);
}

void Inboxes::PostUnreachable(Replica* replica, uint64_t to) {
  if (!replica->BeginReport(to)) return;
  Post(replica, [replica, to] {
    replica->EndReport(to);
    replica->callbacks().report_unreachable(to);
  });
}

void Inboxes::PostRemoval(Replica* replica) {
  if (!replica->WithMembers([](MemberState& state) { return state.removal.End(); })) return;
  Post(replica, [replica] { replica->callbacks().on_removed(); });
}

// Runs at least one turn, so that messages also move while clients keep the Raft busy.
ABSL_ATTRIBUTE_NOINLINE void Inboxes::Poll(const Inbox& inbox, int64_t deadline_ns) {
  for (;;) {
    const bool waits = deadline_ns != 0 && !inbox.has_work;
    const int events = context_->node->Poll(waits ? deadline_ns : 0);
    if (!waits || events <= 0 || inbox.has_work) return;
    if (context_->clock->NowNs() >= deadline_ns) return;
  }
}

Dropped Inboxes::Await(int thread, int64_t patience_ns) {
  constexpr int64_t kYearNs = int64_t{365} * 24 * 3600 * 1000 * kMs;  // More could overflow.
  Inbox& inbox = inboxes_[thread];
  inbox.taken.Clear();
  const int64_t deadline_ns =
      patience_ns > 0 ? context_->clock->NowNs() + std::min(patience_ns, kYearNs) : 0;
  if (polls_.load()) Poll(inbox, deadline_ns);
  std::unique_lock<std::mutex> lock(mutex_);
  // Poll does not wait after the transport has stopped.
  if (!inbox.has_work && deadline_ns != 0) {
    const std::chrono::nanoseconds left(deadline_ns - context_->clock->NowNs());
    inbox.is_asleep = true;
    if (left.count() > 0) inbox.arrived.wait_for(lock, left, [&] { return inbox.has_work.load(); });
    inbox.is_asleep = false;
  }
  inbox.taken.Swap(&inbox.waiting);
  inbox.has_work = inbox.is_unannounced = false;
  ++inbox.round;
  inbox.leased.clear();
  return std::exchange(inbox.dropped, {});
}

}  // namespace hawser::raft_network_internal
