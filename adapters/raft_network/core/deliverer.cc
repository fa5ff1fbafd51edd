#include "adapters/raft_network/core/deliverer.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/fast_elections.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "transport/content_io.h"

namespace hawser::raft_network_internal {
namespace {

// The transport leaves enough memory free for the copy of a smaller message.
constexpr size_t kCheckedEntryBytes = 8 << 20;
// With thousands of groups, their replicas are not in the processor's cache.
constexpr size_t kPrefetchedArrivals = 6;

void PrefetchReplicas(const Arrivals& arrivals) {
  const Arrival* const far = arrivals.Peek(kPrefetchedArrivals);
  if (far == nullptr) return;
  if (far->to != nullptr) far->to->Prefetch();
  const Arrival* const near = far - kPrefetchedArrivals / 2;
  if (near->to != nullptr) __builtin_prefetch(near->to->raft());
}

}  // namespace

void Deliverer::Deliver(int thread, int64_t patience_ns) {
  Arrivals& arrivals = inboxes_->Taken(thread);
  threads_[thread].is_inside = true;
  const absl::Cleanup resume = [&] {
    threads_[thread].is_inside = false;
    if (arrivals.HasNext()) inboxes_->PostToThread(thread, nullptr);
  };
  if (ABSL_PREDICT_FALSE(arrivals.HasNext())) {
    HandleAll(thread, &arrivals);
    patience_ns = 0;
  }
  const Dropped dropped = inboxes_->Await(thread, patience_ns);
  if (ABSL_PREDICT_FALSE(dropped.overflow > 0 || dropped.unknown.has_value())) WarnOf(dropped);
  HandleAll(thread, &arrivals);
}

ABSL_ATTRIBUTE_NOINLINE void Deliverer::DeliverInside(int64_t patience_ns) {
  if (RunForCall()) return;
  // The inbox cannot end this wait, because its messages stay.
  std::this_thread::sleep_for(std::chrono::nanoseconds(std::min(patience_ns, kMs)));
}

void Deliverer::PostForCall(Work work) {
  {
    MutexLock lock(&mu_);
    for_calls_.push_back(std::move(work));
  }
  inboxes_->PostToThread(0, [this] { RunForCall(); });
}

bool Deliverer::RunForCall() {
  Work work;
  {
    MutexLock lock(&mu_);
    if (for_calls_.empty()) return false;
    work = std::move(for_calls_.front());
    for_calls_.pop_front();
  }
  std::move(work)();
  return true;
}

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE void Deliverer::HandleAll(int thread, Arrivals* arrivals) {
  while (arrivals->HasNext()) {
    const Arrival& arrival = arrivals->Next();
    PrefetchReplicas(*arrivals);
    Parcel& parcel = arrivals->ParcelOf(arrival);
    if (!arrival.has_moved) Handle(thread, arrival, &parcel);
    const Arrival* const next = arrivals->Peek(0);
    if (next == nullptr || next->parcel != arrival.parcel) parcel.Release();
  }
}

void Deliverer::Handle(int thread, const Arrival& arrival, Parcel* parcel) {
  GroupId group = parcel->group;
  const MessageView* view = &parcel->view;
  if (arrival.head.record != nullptr) {
    BundleReader& reader = threads_[thread].reader;
    if (!reader.ReadBody(arrival.head)) {
      return context_->node->ReportMalformedRecord(parcel->from);
    }
    group = reader.group();
    view = &reader.message();
  } else if (parcel->work) {
    Work work = std::exchange(parcel->work, nullptr);
    if (arrival.to == nullptr || arrival.to->thread() == thread) std::move(work)();
    return;
  }
  if (arrival.to == nullptr || !arrival.to->Accepts(view->to)) {
    return HandleUnknown(thread, group, parcel->from, *view);
  }
  if (arrival.to->thread() == thread) Step(thread, arrival.to, parcel->from, *view);
}

ABSL_ATTRIBUTE_NOINLINE void Deliverer::HandleUnknown(int thread, GroupId group, NodeId from,
                                                      const MessageView& view) {
  const auto& on_unknown = context_->settings.on_unknown_replica;
  if (!on_unknown) return WarnOf({0, {{from, group}}});
  SharedReplica replica = inboxes_->Find(group);
  // The group can have moved since the message has arrived.
  if (inboxes_->ThreadOf(group, replica.get()) != thread) return;
  if ((replica == nullptr || !replica->Accepts(view.to)) && MayCreate(group, view)) {
    if (const Conveyed result = on_unknown(group, from, view); result != Conveyed::kYes) {
      return WarnOf(result, group, view);
    }
    replica = inboxes_->Find(group);
  }
  if (replica != nullptr && replica->Accepts(view.to) && replica->thread() == thread) {
    Step(thread, replica.get(), from, view);
  }
}

// A heartbeat has the commit index 0 only if its receiver has confirmed nothing to that leader.
// With any other message, a former member could bring deleted replicas back, and lead them.
bool Deliverer::MayCreate(GroupId group, const MessageView& view) {
  const bool is_heartbeat = view.type == MessageType::kHeartbeat;
  if (is_heartbeat && view.commit == 0 && !inboxes_->WasRemoved(group, view.to)) return true;
  context_->warnings.Repeat(
      is_heartbeat ? "not created" : "group",
      absl::StrCat("messages of member ", view.from, " for ", MemberName(group, view.to),
                   " are dropped, because this node lacks that replica; ",
                   is_heartbeat ? "it has existed before, so a new one needs a new id"
                                : "that is normal until a leader's first MsgHeartbeat"));
  return false;
}

ABSL_ATTRIBUTE_NOINLINE bool Deliverer::AdmitRequest(Replica* replica, NodeId from,
                                                     const MessageView& view) {
  if (AsksForVote(view.type)) {
    notices_->Notify(replica, view.from, from);
    return replica->OnMessage(from, view);
  }
  if (replica->IsOfMembers(from, view.from)) return true;
  context_->warnings.Repeat(
      "no member",
      absl::StrCat("a request of ", MemberName(replica->group(), view.from), " that node ", from,
                   " has forwarded is dropped, because the ConfState lacks one of them"));
  return false;
}

bool Deliverer::Admit(Replica* replica, NodeId from, const MessageView& view) {
  switch (view.type) {
    case MessageType::kProp:
    case MessageType::kReadIndex:
    case MessageType::kTransferLeader:
    case MessageType::kVote:
    case MessageType::kPreVote:
      return AdmitRequest(replica, from, view);
    default:
      return replica->OnMessage(from, view);
  }
}

void Deliverer::Step(int thread, Replica* replica, NodeId from, const MessageView& view) {
  if (!Admit(replica, from, view)) return;
  // The transport has seen memory for the Raft's copy and for its write to the disk, but the
  // application can have used it since.
  const size_t bytes = EntryBytes(view);
  const Conveyed result = bytes < kCheckedEntryBytes || HasMemoryToGrow(0, 2 * bytes)
                              ? replica->raft()->Step(thread, view)
                              : Conveyed::kNoMemory;
  if (ABSL_PREDICT_FALSE(result != Conveyed::kYes)) return WarnOf(result, replica->group(), view);
  AfterStep(*context_, thread, replica, from, view);
}

ABSL_ATTRIBUTE_NOINLINE void Deliverer::WarnOf(Conveyed result, GroupId group,
                                               const MessageView& view) {
  if (result == Conveyed::kNoMemory) return context_->warnings.OfMemory(group, view.from);
  context_->warnings.Repeat(
      "further fields",
      absl::StrCat("a message of ", MemberName(group, view.from),
                   " is dropped, because it has a field that this node cannot read"));
}

ABSL_ATTRIBUTE_NOINLINE void Deliverer::WarnOf(const Dropped& dropped) {
  if (dropped.overflow > 0) {
    context_->warnings.Repeat("overflow",
                              absl::StrCat("the Raft is too slow, so its queue has dropped ",
                                           dropped.overflow, " messages in an overflow"));
  }
  if (dropped.unknown.has_value()) {
    context_->warnings.Repeat(
        "unknown group",
        absl::StrCat("messages of node ", dropped.unknown->first,
                     " are dropped, because this node lacks their replica of group ",
                     dropped.unknown->second));
  }
}

}  // namespace hawser::raft_network_internal
