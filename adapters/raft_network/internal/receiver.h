#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_RECEIVER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_RECEIVER_H_

// Takes each event of the transport through an inbox to its Raft.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/internal/conversion.h"
#include "adapters/raft_network/internal/deleted_replicas.h"
#include "adapters/raft_network/internal/elections.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/removals.h"
#include "adapters/raft_network/internal/replica.h"
#include "adapters/raft_network/internal/sender.h"
#include "adapters/raft_network/internal/snapshots.h"
#include "adapters/raft_network/internal/warnings.h"
#include "transport/content_io.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

// Each RaftGroups owns one. The event loop calls the methods whose names begin with On.
template <typename Message, typename Fields>
class Receiver {
 public:
  using OnUnknown = std::function<void(GroupId, NodeId from, const Message&)>;

  // The parts of the network.
  struct Parts {
    const Options* options;
    const std::unique_ptr<Transport>* transport;
    Inboxes<Message>* inboxes;
    RemovalNotices<Message>* notices;
    Warnings* warnings;
  };

  Receiver(const Parts& parts, int threads, OnUnknown on_unknown)
      : parts_(parts), on_unknown_(std::move(on_unknown)), installed_(std::max(threads, 1)) {}

  // Must be called before the transport is destroyed.
  void Close() { snapshots_.Close(); }

  // Keeps messages from creating a replica again. Any thread can call it.
  void OnDeleted(const Replica<Message>& replica) {
    if (on_unknown_) deleted_.Add(replica.group(), replica.id());
  }

  // Only `thread` may call this method.
  void Deliver(int thread, std::chrono::nanoseconds patience) {
    for (ContentWriter::Done& done : std::exchange(installed_.at(thread), {})) {
      std::move(done)(absl::OkStatus());
    }
    WarnOf(inboxes().Await(thread, patience));
    // After an exception, the next call continues with the other arrivals.
    const absl::Cleanup resume = [&] {
      if (inboxes().HasNext(thread)) inboxes().PostToThread(thread, nullptr);
    };
    while (inboxes().HasNext(thread)) Handle(thread, inboxes().Next(thread));
  }

  // Queues a message of `replica` to itself, which is never dropped. Any thread can call it.
  void PutOwn(Replica<Message>* replica, const MessageView& view, Message message) {
    inboxes().Post(replica, [this, replica, numbers = NumbersOf(view),
                             message = std::move(message)]() mutable {
      const int thread = replica->thread();
      replica->raft().step(std::move(message));
      AfterStep(thread, replica, parts_.options->node_id, numbers);
    });
  }

  // Queues a report, unless the same one waits. Any thread can call it.
  void ReportUnreachable(Replica<Message>* replica, uint64_t to) {
    const auto is_new = [to](SharedState& state) { return state.unreachable.insert(to).second; };
    if (!replica->With(is_new)) return;
    inboxes().Post(replica, [replica, to] {
      replica->With([to](SharedState& state) { state.unreachable.erase(to); });
      replica->raft().report_unreachable(to);
    });
  }

  void OnMessage(NodeId from, GroupId group, const MessageView& view, Lease lease) {
    const size_t threads = installed_.size();
    const size_t bytes = threads > 1 && !lease.empty() ? HeldBytes(view) : 0;
    const InboxBytes limits = {parts_.options->leased_bytes_max / 8 / threads,
                               parts_.options->memory_bytes_max / 8 / threads};
    Arrival<Message> arrival = {nullptr, nullptr, group, from, {view, std::move(lease)}};
    if (inboxes().Put(&arrival, bytes, limits)) return;
    arrival.charge = transport()->Charge(from, group, bytes);
    if (arrival.charge == nullptr) return WarnOfMemory(group, view);
    bool is_whole = false;
    arrival.copy = std::make_unique<Message>(Read(group, view, &is_whole));
    if (!is_whole) return;
    arrival.message = OwnedMessage(NumbersOf(view), Lease());
    inboxes().Put(&arrival, bytes, limits);
  }

  void OnUnreachable(NodeId node, const LossReport& report) {
    for (const GroupLoss& loss : report.groups) {
      PostTo(loss.group, [this, node](Replica<Message>* replica) { ReportNode(replica, node); });
    }
    for (int thread = 0; report.groups.empty() && thread < static_cast<int>(installed_.size());
         ++thread) {
      inboxes().PostToThread(thread, [this, thread, node] {
        for (const auto& each : inboxes().ReplicasOf(thread)) {
          if (each->thread() == thread) ReportNode(each.get(), node);
        }
      });
    }
  }

  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group, const MessageView& view) {
    const auto replica = inboxes().Find(group);
    if (replica == nullptr || !replica->Accepts(view.to)) return nullptr;
    auto writer = snapshots_.Receive(replica, from, view);
    if (writer.ok()) return *std::move(writer);
    parts_.warnings->Repeat("refused snapshot",
                            absl::StrCat("a snapshot of ", MemberName(group, view.from),
                                         " is refused: ", writer.status().message()));
    return std::make_unique<RefusingWriter>(writer.status());
  }

  void OnSnapshotResumed(NodeId from, GroupId group, const MessageView& view) {
    const auto replica = inboxes().Find(group);
    if (replica == nullptr || !replica->Accepts(view.to)) return;
    snapshots_.Resume(replica.get(), from, view);
  }

  void OnLeaderLost(const LeaderLoss& loss) {
    PostTo(loss.group,
           [this, loss](Replica<Message>* replica) { HandleLoss(transport(), replica, loss); });
  }

  void OnCampaign(GroupId group, uint64_t term) {
    PostTo(group, [term](Replica<Message>* replica) { HandleCampaign(replica, term); });
  }

 private:
  // The transport leaves enough memory free for the copy of a smaller message.
  static constexpr size_t kLargeBytes = 8 << 20;

  Inboxes<Message>& inboxes() const { return *parts_.inboxes; }
  Transport* transport() const { return parts_.transport->get(); }

  // Returns about as many bytes as a message needs in memory.
  static size_t HeldBytes(const MessageView& view) {
    size_t bytes = sizeof(Arrival<Message>) + view.context.size() + view.unknown_fields.size();
    for (const EntryView& entry : view.entries) {
      bytes += sizeof(entry) + entry.data.size() + entry.unknown_fields.size();
    }
    for (const absl::string_view response : view.responses) bytes += response.size();
    return bytes;
  }

  template <typename Use>
  void PostTo(GroupId group, Use use) {
    const auto replica = inboxes().Find(group);
    if (replica == nullptr) return;
    inboxes().Post(replica.get(), [use, replica = replica.get()] { use(replica); });
  }

  void ReportNode(Replica<Message>* replica, NodeId node) {
    const int thread = replica->thread();
    for (const uint64_t id : replica->ReplicasOn(node)) {
      if (replica->thread() == thread) replica->raft().report_unreachable(id);
    }
  }

  void Handle(int thread, Arrival<Message> arrival) {
    if (arrival.to != nullptr && arrival.to->thread() != thread) return;
    if (arrival.work) return std::move(arrival.work)();
    const MessageView& view = arrival.message.view();
    bool is_whole = true;
    Message message =
        arrival.copy ? Message(std::move(*arrival.copy)) : Read(arrival.group, view, &is_whole);
    if (!is_whole) return;
    if (arrival.to != nullptr) return Step(arrival.to, arrival.from, view, std::move(message));
    auto replica = inboxes().Find(arrival.group);
    // The group can have moved since the message has arrived.
    if (inboxes().ThreadOf(arrival.group, replica.get()) != thread) return;
    if ((replica == nullptr || !replica->Accepts(view.to)) && MayCreate(arrival.group, view)) {
      on_unknown_(arrival.group, arrival.from, message);
      replica = inboxes().Find(arrival.group);
    }
    if (replica != nullptr && replica->Accepts(view.to) && replica->thread() == thread) {
      Step(replica.get(), arrival.from, view, std::move(message));
    }
  }

  // A heartbeat has the commit index 0 only if its receiver has confirmed nothing to that leader.
  // With any other message, a former member could bring deleted replicas back, and lead them.
  bool MayCreate(GroupId group, const MessageView& view) {
    const bool is_heartbeat = view.type == MessageType::kHeartbeat;
    if (is_heartbeat && view.commit == 0 && !deleted_.Contains(group, view.to)) return true;
    parts_.warnings->Repeat(
        is_heartbeat ? "not created" : "group",
        absl::StrCat("messages of member ", view.from, " for ", MemberName(group, view.to),
                     " are dropped, because this node lacks that replica; ",
                     is_heartbeat ? "it has existed before, so a new one needs a new id"
                                  : "that is normal until a leader's first MsgHeartbeat"));
    return false;
  }

  // Returns false if the Raft must not get the message.
  bool Admit(Replica<Message>* replica, NodeId from, const MessageView& view) {
    if (view.type == MessageType::kProp || view.type == MessageType::kReadIndex ||
        view.type == MessageType::kTransferLeader) {
      if (replica->IsOfMembers(from, view.from)) return true;
      parts_.warnings->Repeat(
          "no member", absl::StrCat("a request of ", MemberName(replica->group(), view.from),
                                    " that node ", from,
                                    " has forwarded is dropped, because the ConfState lacks one "
                                    "of them"));
      return false;
    }
    if (view.type == MessageType::kVote || view.type == MessageType::kPreVote) {
      parts_.notices->Notify(replica, view.from, from);
    }
    return replica->OnMessage(from, view.from);
  }

  void Step(Replica<Message>* replica, NodeId from, const MessageView& view, Message&& message) {
    if (!Admit(replica, from, view)) return;
    const int thread = replica->thread();
    replica->raft().step(std::move(message));
    AfterStep(thread, replica, from, view);
  }

  void StepSnapshot(Replica<Message>* replica, NodeId from, const MessageView& view,
                    Message message, std::string path, ContentWriter::Done done) {
    if (!replica->OnMessage(from, view.from)) {
      return std::move(done)(absl::FailedPreconditionError("the sender has left the group"));
    }
    const int thread = replica->thread();
    if (replica->raft().step_snapshot) {
      replica->raft().step_snapshot(std::move(message), std::move(path), std::move(done));
    } else {
      replica->raft().step(std::move(message));
      // The Raft installs the snapshot with its next Ready, and then calls Deliver again.
      installed_[thread].push_back(std::move(done));
      inboxes().PostToThread(thread, nullptr);
    }
    AfterStep(thread, replica, from, view);
  }

  // The step can have moved or removed the replica.
  void AfterStep(int thread, Replica<Message>* replica, NodeId from, const MessageView& view) {
    if (parts_.options->fast_election == FastElection::kOff || replica->thread() != thread) return;
    LookForLeader(transport(), parts_.options->node_id, replica, from, view);
  }

  // Clears `is_whole`, and logs why, if the result must be dropped.
  Message Read(GroupId group, const MessageView& view, bool* is_whole) {
    // The transport has seen memory for this copy and for its write to the disk, but the
    // application can have used it since.
    const size_t bytes = EntryBytes(view);
    if (bytes < kLargeBytes || HasMemoryToGrow(0, 2 * bytes)) {
#ifdef __cpp_exceptions
      try {
        return Convert(group, view, is_whole);
      } catch (const std::bad_alloc&) {  // NOLINT(bugprone-empty-catch): the warning follows.
      }
#else
      return Convert(group, view, is_whole);
#endif
    }
    WarnOfMemory(group, view);
    *is_whole = false;
    return Message{};
  }

  Message Convert(GroupId group, const MessageView& view, bool* is_whole) {
    Message message = Conversion<Message, Fields>::Read(view, is_whole);
    if (!*is_whole) {
      parts_.warnings->Repeat(
          "further fields",
          absl::StrCat("a message of ", MemberName(group, view.from),
                       " is dropped, because it has a field that this node cannot read"));
    }
    return message;
  }

  void WarnOfMemory(GroupId group, const MessageView& view) {
    parts_.warnings->Repeat("memory", absl::StrCat("a message of ", MemberName(group, view.from),
                                                   " is dropped, because there is no memory"));
  }

  void WarnOf(const Dropped& dropped) {
    if (dropped.overflow > 0) {
      parts_.warnings->Repeat("overflow",
                              absl::StrCat("the Raft is too slow, so its queue has dropped ",
                                           dropped.overflow, " messages in an overflow"));
    }
    if (dropped.unknown.has_value()) {
      parts_.warnings->Repeat(
          "group", absl::StrCat("messages of node ", dropped.unknown->first,
                                " are dropped, because this node lacks their replica of group ",
                                dropped.unknown->second));
    }
  }

  const Parts parts_;
  const OnUnknown on_unknown_;
  DeletedReplicas deleted_;
  // For each thread, the snapshots that its last call of Deliver has passed to `step`.
  std::vector<std::vector<ContentWriter::Done>> installed_;
  ReceivedSnapshots<Message, Fields> snapshots_{
      parts_.inboxes, [this](auto&&... all) { StepSnapshot(std::forward<decltype(all)>(all)...); }};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_RECEIVER_H_
