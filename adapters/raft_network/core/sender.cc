#include "adapters/raft_network/core/sender.h"

#include <algorithm>

#include "absl/base/attributes.h"
#include "absl/base/optimization.h"
#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/fast_elections.h"
#include "adapters/raft_network/core/sent_snapshots.h"
#include "adapters/raft_network/core/snapshot_content.h"
#include "base/check.h"
#include "transport/lane.h"
#include "transport/memory/message_pool.h"
#include "transport/stream/batch_runs.h"

namespace hawser::raft_network_internal {
namespace {

// A larger batch would save no time, and its views would leave the processor's cache.
constexpr size_t kViewBytesMax = 256 << 10;
// A larger message gains nothing from a bundle, which would cost it another copy.
constexpr size_t kBundledPayloadBytesMax = 8 << 10;
// What a sender keeps for the next call: the arrays of views, of which the first ones can be long,
// and the memory of bundles.
constexpr size_t kLongViews = 16;
constexpr size_t kKeptEntriesOfLongViewMax = 1024;
constexpr size_t kKeptEntriesMax = 16;
constexpr size_t kKeptDestinationsMax = 16;

bool IsLarge(const ViewStorage& storage, size_t entries_max) {
  size_t bytes = storage.rests.size();
  for (const FurtherFields* const fields : {&storage.further, &storage.beside}) {
    bytes += fields->of_message.size();
    for (const std::string& each : fields->of_entries) bytes += each.size();
  }
  return std::max(storage.entries.capacity(), bytes / sizeof(EntryView)) > entries_max;
}

// Returns true if the message is refused while others fill the second half of its queue. An append
// without entries makes the follower correct the leader, so it needs no share.
bool NeedsShare(const MessageView& view) {
  return view.type == MessageType::kApp ? !view.entries.empty() : IsRequest(view.type);
}

bool HasMostBytes(const MessageView& append, EntryRange range) {
  size_t bytes = 0;
  for (size_t i = range.begin; i < range.end; ++i) bytes += append.entries[i].data.size();
  return 2 * bytes >= EntryBytes(append);
}

}  // namespace

void Sender::Open(Context* context, Inboxes* inboxes, bool may_bundle) {
  context_ = context;
  inboxes_ = inboxes;
  may_bundle_ = may_bundle;
}

void Sender::Close() {
  Flush(/*closes=*/true);
  ReleaseReplicas();
  destinations_used_ = 0;
  if (destinations_.size() > kKeptDestinationsMax) destinations_.resize(kKeptDestinationsMax);
  if (ABSL_PREDICT_TRUE(unreachable_.empty())) return;
  for (const auto& [kind, text] : std::exchange(warnings_, {})) {
    context_->warnings.Repeat(kind, text);
  }
  for (const auto& [group, to] : std::exchange(unreachable_, {})) {
    if (const SharedReplica replica = inboxes_->Find(group)) {
      inboxes_->PostUnreachable(replica.get(), to);
    }
  }
}

// --- Collecting views ---

void Sender::Begin(absl::Span<const GroupId> groups) {
  HAWSER_CHECK(groups.size() <= found_.size());
  if (!groups_.empty()) {
    Flush(/*closes=*/false);
    ReleaseReplicas();
  }
  groups_ = groups;
  if (inboxes_->only_replica() != nullptr) {
    replicas_ = &inboxes_->only_replica();
  } else {
    inboxes_->FindAll(groups, found_.data());
    replicas_ = found_.data();
  }
}

void Sender::ReleaseReplicas() {
  const size_t count = std::exchange(groups_, {}).size();
  if (replicas_ == found_.data()) std::fill_n(found_.begin(), count, nullptr);
}

ViewOutbox::Selected Sender::Select(size_t position) {
  selected_ = position;
  Replica* const replica = selected().get();
  if (ABSL_PREDICT_TRUE(replica != nullptr && replica->thread() != kNoThread)) {
    return {replica->raft(), replica->id()};
  }
  context_->warnings.Repeat("no group",
                            absl::StrCat("messages of group ", groups_[position],
                                         " are not sent, because this node has no replica of it"));
  return {};
}

ABSL_ATTRIBUTE_NOINLINE void Sender::AddPlace() {
  views_.emplace_back();
  sources_.emplace_back();
}

void Sender::Add() {
  Replica* const replica = selected().get();
  BatchMessage& added = views_[count_];
  added.node = replica->NodeOfReplica(added.message.to);
  added.group = replica->group();
  sources_[count_].replica = replica;
  const size_t bytes = PayloadBytes(added.message);
  view_bytes_ += bytes;
  may_be_large_ |= bytes + added.message.entries.size() * sizeof(EntryView) >
                   kKeptEntriesMax * sizeof(EntryView);
  if (ABSL_PREDICT_FALSE(++count_ == sources_.size())) AddPlace();
  if (view_bytes_ >= kViewBytesMax || count_ >= kRunBatchMessagesMax) Flush(/*closes=*/false);
}

void Sender::Lend(const MessageView& view, std::shared_ptr<const void> owner) {
  Replica* const replica = selected().get();
  const NodeId node = replica->NodeOfReplica(view.to);
  may_be_large_ = true;
  Flush(/*closes=*/true);
  const Hold hold = HoldOf(std::move(owner));
  sends_alone_ = true;
  const SendResult result = SendByRules(replica, node, view, hold);
  OnResult(replica->group(), view, result);
  if (result != SendResult::kAccepted) hold.release(hold.argument);
}

void Sender::AddSnapshot(OutgoingSnapshot* snapshot) {
  SendSnapshot(context_, inboxes_, selected(), snapshot);
}

void Sender::AddOwn(const MessageView& view, Work step) {
  Replica* const replica = selected().get();
  inboxes_->Post(replica, [context = context_, replica, numbers = NumbersOf(view),
                           step = std::move(step)]() mutable {
    const int thread = replica->thread();
    std::move(step)();
    AfterStep(*context, thread, replica, context->options.node_id, numbers);
  });
}

// --- Sending ---

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE void Sender::Flush(bool closes) {
  sends_alone_ = count_ == 1 && !may_bundle_;
  const auto send = [this](const BatchMessage& first, const MessageView& view) {
    const SendResult result =
        SendByRules(sources_[&first - views_.data()].replica, first.node, view, Hold());
    if (ABSL_PREDICT_FALSE(result != SendResult::kAccepted)) OnResult(first.group, view, result);
    return result;
  };
  if (count_ == 1) {
    send(views_[0], views_[0].message);
  } else if (count_ != 0) {
    SendInRuns({views_.data(), count_}, send);
  }
  for (size_t i = 0; closes && may_bundle_ && i < destinations_used_; ++i) {
    for (const Lane lane : {Lane::kUrgent, Lane::kAppend}) CloseBundle(&destinations_[i], lane);
  }
  batch_.reset();
  if (std::exchange(may_be_large_, false)) ReleaseLargeStorages();
  count_ = view_bytes_ = 0;
}

ABSL_ATTRIBUTE_NOINLINE void Sender::ReleaseLargeStorages() {
  // The next place can have had a message that was not added.
  for (size_t i = 0; i <= count_; ++i) {
    const size_t entries_max = i < kLongViews ? kKeptEntriesOfLongViewMax : kKeptEntriesMax;
    if (IsLarge(*sources_[i].storage, entries_max)) sources_[i] = Source();
  }
}

Node::Batch& Sender::batch() {
  return batch_.has_value() ? *batch_ : batch_.emplace(context_->node, view_bytes_);
}

Sender::Destination* Sender::DestinationOf(NodeId node) {
  Destination* const end = destinations_.data() + destinations_used_;
  for (Destination* each = destinations_.data(); each != end; ++each) {
    if (each->node == node) return each;
  }
  return AddDestination(node);
}

ABSL_ATTRIBUTE_NOINLINE void Sender::GrowDestinations() { destinations_.emplace_back(); }

Sender::Destination* Sender::AddDestination(NodeId node) {
  AdmissionControl* const admission = context_->node->FindAdmission(node);
  if (admission == nullptr) return nullptr;
  if (destinations_used_ == destinations_.size()) GrowDestinations();
  Destination& added = destinations_[destinations_used_++];
  added.node = node;
  added.admission = admission;
  added.follower = {admission, context_->node->LimitsFor(admission), admission->losses()};
  added.takes_bundles = may_bundle_ && admission->takes_bundles();
  return &added;
}

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE SendResult Sender::SendByRules(Replica* replica,
                                                                        NodeId node,
                                                                        const MessageView& view,
                                                                        Hold hold) {
  Destination* const to = DestinationOf(node);
  if (ABSL_PREDICT_FALSE(to == nullptr)) return SendResult::kUnknownPeer;
  if (view.type != MessageType::kApp || view.entries.empty()) return Pass(to, replica, view, hold);
  const std::optional<EntryRange> entries = replica->OnAppend(view, to->follower);
  if (!entries.has_value()) return to->admission->Count(SendResult::kQueueBytes);
  // A Hold would also keep the entries that do not travel, and no limit would count them.
  const bool copies = !hold.empty() && !HasMostBytes(view, *entries);
  const SendResult result = SendInParts(
      view, *entries, to->follower.limits, copies ? Hold() : hold,
      [&](const MessageView& part, Hold part_hold) { return Pass(to, replica, part, part_hold); });
  if (copies && result == SendResult::kAccepted) hold.release(hold.argument);
  return result;
}

SendResult Sender::Pass(Destination* to, Replica* replica, const MessageView& view, Hold hold) {
  return to->takes_bundles && !sends_alone_ ? Bundle(to, replica, view, hold)
                                            : SendSingle(to, replica->group(), view, hold);
}

[[gnu::flatten]] ABSL_ATTRIBUTE_NOINLINE SendResult Sender::Bundle(Destination* to,
                                                                   Replica* replica,
                                                                   const MessageView& view,
                                                                   Hold hold) {
  const std::optional<BundleWriter::Plan> plan = BundleWriter::PlanOf(view);
  // The lane must be that of a single message, so that both ways keep one order.
  const uint64_t payload_bytes = plan.has_value() ? plan->payload_bytes : PayloadBytes(view);
  const Lane lane = LaneOf(view.type, MessageEncoder::SizeBound(view, payload_bytes));
  if (!plan.has_value() || payload_bytes > kBundledPayloadBytesMax) {
    if (lane != Lane::kBulk && !context_->HasBug(PlantedBug::kBundleStaysOpen)) {
      CloseBundle(to, lane);
    }
    return SendSingle(to, replica->group(), view, hold);
  }
  BundleWriter& writer = to->writers[static_cast<int>(lane)];
  if (!writer.HasRoom(*plan)) CloseBundle(to, lane);
  writer.Add(replica->group(), view, *plan);
  return SendResult::kAccepted;
}

ABSL_ATTRIBUTE_NOINLINE SendResult Sender::SendSingle(Destination* to, GroupId group,
                                                      const MessageView& view, Hold hold) {
  SendResult result;
  if (NeedsShare(view) && !to->admission->HasShare(group, view)) {
    result = to->admission->Count(SendResult::kQueueBytes);
  } else {
    result = sends_alone_ ? context_->node->Send(to->node, group, view, hold)
                          : batch().Send(to->node, group, view, hold);
  }
  if (result != SendResult::kAccepted && view.type == MessageType::kApp) {
    inboxes_->WithReplica(group, [&](Replica* replica) { replica->OnRefused(view); });
  }
  return result;
}

ABSL_ATTRIBUTE_NOINLINE void Sender::CloseBundle(Destination* to, Lane lane) {
  BundleWriter& writer = to->writers[static_cast<int>(lane)];
  if (writer.empty()) return;
  EntryView entry;
  const MessageView bundle = BundleMessage(writer.records(), writer.totals(), &entry);
  if (!batch().SendBundle(to->admission, lane, bundle)) SendRecords(to, writer.records());
  writer.Clear();
}

void Sender::SendRecords(Destination* to, absl::string_view records) {
  BundleReader reader;
  ForEachBundled(records, [&](const BundledHead& head) {
    HAWSER_CHECK(reader.ReadBody(head));
    const SendResult result = SendSingle(to, head.group, reader.message(), Hold());
    OnResult(head.group, reader.message(), result);
  });
}

// --- Refusals ---

ABSL_ATTRIBUTE_NOINLINE void Sender::OnResult(GroupId group, const MessageView& view,
                                              SendResult result) {
  // The flow rules repair the gap. After a report, the Raft would fill the queue with copies.
  const bool is_full = result == SendResult::kQueueBytes || result == SendResult::kQueueMessages;
  // Nor does a read that is refused say anything about the follower.
  if (is_full && (view.type == MessageType::kApp || view.type == MessageType::kReadIndexResp)) {
    return;
  }
  switch (result) {
    case SendResult::kAccepted:
      return;
    case SendResult::kUnknownPeer:
      return Refuse(group, view, "that member has no address, or was removed");
    case SendResult::kLocalOnlyType:
      return Refuse(group, view, "etcd-raft has no such type, or uses it only within a node");
    case SendResult::kMalformed:
      return Refuse(group, view, "your ViewOf has set malformed fields");
    default:
      unreachable_.emplace_back(group, view.to);
  }
}

void Sender::Refuse(GroupId group, const MessageView& view, absl::string_view reason) {
  may_be_large_ = true;
  const int type = static_cast<int>(view.type);
  warnings_.emplace_back(
      absl::StrCat("type ", type, " ", reason.substr(0, 16)),
      absl::StrCat("a message of type ", type, " (", MessageTypeName(view.type), ") for ",
                   MemberName(group, view.to), " cannot be sent: ", reason));
  unreachable_.emplace_back(group, view.to);
}

}  // namespace hawser::raft_network_internal
