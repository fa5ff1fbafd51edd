#ifndef HAWSER_TRANSPORT_OWNED_MESSAGE_H_
#define HAWSER_TRANSPORT_OWNED_MESSAGE_H_

// OwnedMessage keeps a received message beyond its callback.

#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "transport/ownership.h"

namespace hawser {

// Owns a received message, its arrays and its Lease, for a Raft that handles messages later:
//
//   void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
//     inbox_.Push(from, OwnedMessage(message, std::move(lease)));
//   }
//
// The payload is not copied. It stays in receive memory, and a peer can send no further appends
// while Options::leased_bytes_max of it are kept. A log must therefore copy the data of its
// entries.
//
// An instance can be moved to any thread, and can outlive the transport.
class OwnedMessage {
 public:
  OwnedMessage() = default;
  // `lease` must be the one that has come with `message`, in RaftHandler::OnMessage,
  // RaftHandler::OnCallAppend or a CallResult.
  OwnedMessage(const MessageView& message, Lease lease)
      : view_(message),
        entries_(message.entries.begin(), message.entries.end()),
        responses_(message.responses.begin(), message.responses.end()),
        lease_(std::move(lease)) {
    if (message.snapshot != nullptr) snapshot_ = std::make_unique<SnapshotView>(*message.snapshot);
    view_.entries = entries_;
    view_.responses = responses_;
    view_.snapshot = snapshot_.get();
  }
  OwnedMessage(OwnedMessage&& other) noexcept { *this = std::move(other); }
  OwnedMessage& operator=(OwnedMessage&& other) noexcept {
    if (this == &other) return *this;
    view_ = std::exchange(other.view_, MessageView());
    entries_ = std::move(other.entries_);
    responses_ = std::move(other.responses_);
    snapshot_ = std::move(other.snapshot_);
    lease_ = std::move(other.lease_);
    return *this;
  }

  // Returns the message, whose arrays and bytes are valid while this object owns it.
  const MessageView& view() const { return view_; }

 private:
  MessageView view_;
  std::vector<EntryView> entries_;
  std::vector<absl::string_view> responses_;
  std::unique_ptr<SnapshotView> snapshot_;
  Lease lease_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_OWNED_MESSAGE_H_
