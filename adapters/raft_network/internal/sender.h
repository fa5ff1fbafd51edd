#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SENDER_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SENDER_H_

// Passes messages other than snapshots to the transport, and handles its refusals.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "adapters/raft_network/internal/append_gaps.h"
#include "adapters/raft_network/internal/further_wire.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/internal/warnings.h"
#include "codec/message_view.h"
#include "transport/batch.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

// Collects the messages of a Ready, so that the transport gets them together.
//
// Each RaftNetwork owns one. Must be used on the Raft's thread.
class Sender {
 public:
  Sender(Transport* transport, Warnings* warnings) : transport_(transport), warnings_(warnings) {}

  AppendGaps& gaps() { return gaps_; }

  // Begins a Ready. Forgets the messages of one that an exception has interrupted.
  void Begin() {
    batch_.clear();
    batch_bytes_ = 0;
    storages_used_ = 0;
  }

  // Returns storage for the view of one more message, which stays valid until Finish.
  ViewStorage* NewStorage() {
    if (storages_used_ == storages_.size()) storages_.emplace_back();
    ViewStorage* const storage = &storages_[storages_used_++];
    storage->entries.clear();
    return storage;
  }

  // Adds a message, which must stay valid until Finish. Returns false if it is too large even in
  // parts.
  bool Add(MessageView view) {
    if (view.type == MessageType::kApp && gaps_.IsUseless(view)) KeepEntries(0, &view);
    return AddInParts(view);
  }

  // Sends the messages that were added, and returns the members that the Raft must probe again.
  std::vector<NodeId> Finish() {
    Flush();
    return std::exchange(unreachable_, {});
  }

  // Logs that a message cannot be sent, and reports that to the Raft.
  void Refuse(const MessageView& view, absl::string_view reason) {
    const int type = static_cast<int>(view.type);
    warnings_->Repeat(absl::StrCat("type ", type, " ", reason.substr(0, 16)),
                      absl::StrCat("a message of type ", type, " (", MessageTypeName(view.type),
                                   ") for member ", view.to, " cannot be sent: ", reason));
    unreachable_.push_back(view.to);
  }

 private:
  // A larger batch would save no time, and the appends after a refusal must lose their entries.
  static constexpr int64_t kBatchBytes = 256 << 10;
  // The transport's limits count this much for the length of a companion.
  static constexpr size_t kLengthBytesMax = 10;

  static int64_t PayloadBytes(const MessageView& view) {
    size_t bytes = view.context.size() + view.unknown_fields.size();
    for (const EntryView& entry : view.entries) {
      bytes += entry.data.size() + entry.unknown_fields.size();
    }
    for (const absl::string_view each : view.responses) bytes += kLengthBytesMax + each.size();
    return static_cast<int64_t>(bytes);
  }

  // Splits an append that is too large for either node, because the Raft would repeat it without
  // end. Returns false if a part is still too large, and then leaves out the later parts.
  bool AddInParts(MessageView view) {
    const size_t count = view.entries.size();
    const int64_t bytes = PayloadBytes(view);
    const size_t elements = std::max(count, view.responses.size());
    const bool fits = view.type != MessageType::kApp || count == 0 ||
                      bytes <= transport_->PayloadBytesMax(view.to, elements);
    if (fits || count == 1) {
      batch_.push_back({view.to, kGroup, view, {}});
      batch_bytes_ += bytes;
      if (batch_bytes_ >= kBatchBytes) Flush();
      return fits;
    }
    MessageView rest = view;
    KeepEntries(count / 2, &view);
    // The response to the first part of a probe makes the Raft send all the rest again.
    if (gaps_.IsProbe(view)) return AddInParts(view);
    rest.entries.remove_prefix(count / 2);
    if (HasCompanions(rest)) DropFirstCompanions(count / 2, &NewStorage()->companions, &rest);
    rest.index = view.entries.back().index;
    rest.log_term = view.entries.back().term;
    return AddInParts(view) && Add(rest);
  }

  void Flush() {
    if (batch_.size() == 1) {
      batch_[0].result = transport_->Send(batch_[0].node, kGroup, batch_[0].message);
    } else if (!batch_.empty()) {
      transport_->SendBatch(absl::MakeSpan(batch_));
    }
    for (const BatchMessage& each : batch_) OnResult(each.message, each.result);
    batch_.clear();
    batch_bytes_ = 0;
  }

  void OnResult(const MessageView& view, SendResult result) {
    if (view.type == MessageType::kApp) {
      gaps_.OnSent(view, result);
      if (IsQueueFull(result)) return;
    }
    switch (result) {
      case SendResult::kAccepted:
        return;
      case SendResult::kUnknownPeer:
        return Refuse(view, "that member has no address, or was removed");
      case SendResult::kLocalOnlyType:
        return Refuse(view, "etcd-raft has no such type, or uses it only within a node");
      case SendResult::kTooLarge:
        return Refuse(view, "it exceeds message_bytes_max or message_entries_max");
      case SendResult::kMalformed:
        return Refuse(view, "your ViewOf has set malformed fields");
      default:
        return unreachable_.push_back(view.to);
    }
  }

  Transport* const transport_;
  Warnings* const warnings_;
  AppendGaps gaps_;
  std::deque<ViewStorage> storages_;
  size_t storages_used_ = 0;
  std::vector<BatchMessage> batch_;
  int64_t batch_bytes_ = 0;
  std::vector<NodeId> unreachable_;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_SENDER_H_
