#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SENDER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SENDER_H_

// Passes messages other than snapshots to the transport, and handles its refusals.

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/warnings.h"
#include "codec/message_view.h"
#include "transport/batch.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

inline size_t EntryBytes(const MessageView& view) {
  size_t bytes = 0;
  for (const EntryView& entry : view.entries) bytes += entry.data.size();
  return bytes;
}

// Returns a Hold that keeps `owner`.
inline Hold HoldOf(std::shared_ptr<const void> owner) {
  using Owner = std::shared_ptr<const void>;
  return {[](void* held) { delete static_cast<Owner*>(held); }, new Owner(std::move(owner))};
}

// Collects the messages of Readies, so that the transport gets them together. Not thread-safe.
class Sender {
 public:
  // A group, and the id of a replica in it.
  using Unreachable = std::vector<std::pair<GroupId, uint64_t>>;

  void Begin(Transport* transport, Warnings* warnings) {
    transport_ = transport;
    warnings_ = warnings;
    storages_used_ = 0;
  }

  // Returns storage for the view of one more message, which must be the next one for Add.
  ViewStorage* NewStorage() {
    if (storages_used_ == storages_.size()) storages_.push_back(std::make_unique<ViewStorage>());
    ViewStorage* const storage = storages_[storages_used_++].get();
    storage->entries.clear();
    return storage;
  }

  // Adds a message, which must stay valid until Finish.
  void Add(NodeId node, GroupId group, const MessageView& view) {
    batch_.push_back({node, group, view, {}});
    batch_bytes_ += EntryBytes(view);
    if (batch_bytes_ >= kBatchBytes || batch_.size() >= kBatchMessages) Flush();
  }

  // Sends a message behind those that were added. `owner` keeps its bytes valid until they are
  // sent.
  void Lend(NodeId node, GroupId group, const MessageView& view,
            std::shared_ptr<const void> owner) {
    Flush();
    const Hold hold = HoldOf(std::move(owner));
    const SendResult result = transport_->Send(node, group, view, hold);
    OnResult(group, view, result);
    if (result != SendResult::kAccepted) hold.release(hold.argument);
  }

  // Sends the messages that were added, and returns the members that the Raft must probe again.
  Unreachable Finish() {
    Flush();
    return std::exchange(unreachable_, {});
  }

  // Logs that a message cannot be sent, and reports that to the Raft.
  void Refuse(GroupId group, const MessageView& view, absl::string_view reason) {
    const int type = static_cast<int>(view.type);
    warnings_->Repeat(
        absl::StrCat("type ", type, " ", reason.substr(0, 16)),
        absl::StrCat("a message of type ", type, " (", MessageTypeName(view.type), ") for ",
                     MemberName(group, view.to), " cannot be sent: ", reason));
    unreachable_.emplace_back(group, view.to);
  }

 private:
  // A larger batch would save no time, and its views would leave the processor's cache.
  static constexpr size_t kBatchBytes = 256 << 10;
  static constexpr size_t kBatchMessages = 1024;

  void Flush() {
    if (batch_.size() == 1) {
      batch_[0].result = transport_->Send(batch_[0].node, batch_[0].group, batch_[0].message);
    } else if (!batch_.empty()) {
      transport_->SendBatch(absl::MakeSpan(batch_));
    }
    for (const BatchMessage& each : batch_) OnResult(each.group, each.message, each.result);
    batch_.clear();
    batch_bytes_ = storages_used_ = 0;
  }

  void OnResult(GroupId group, const MessageView& view, SendResult result) {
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

  Transport* transport_ = nullptr;
  Warnings* warnings_ = nullptr;
  std::vector<std::unique_ptr<ViewStorage>> storages_;
  size_t storages_used_ = 0;
  std::vector<BatchMessage> batch_;
  size_t batch_bytes_ = 0;
  Unreachable unreachable_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SENDER_H_
