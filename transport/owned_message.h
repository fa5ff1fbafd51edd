#ifndef HAWSER_TRANSPORT_OWNED_MESSAGE_H_
#define HAWSER_TRANSPORT_OWNED_MESSAGE_H_

// OwnedMessage keeps a received message beyond its callback.

#include <utility>

#include "codec/message_view.h"
#include "transport/ownership.h"

namespace hawser {

// Owns a received message and its Lease, for a Raft that handles messages later:
//
//   void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
//     inbox_.Push(from, OwnedMessage(message, std::move(lease)));
//   }
//
// Nothing is copied. The message stays in receive memory, and a peer can send no further appends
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
      : view_(message), lease_(std::move(lease)) {}
  OwnedMessage(OwnedMessage&& other) noexcept
      : view_(other.view_), lease_(std::move(other.lease_)) {
    other.view_ = MessageView();
  }
  OwnedMessage& operator=(OwnedMessage&& other) noexcept {
    if (this == &other) return *this;
    view_ = std::exchange(other.view_, MessageView());
    lease_ = std::move(other.lease_);
    return *this;
  }

  // Returns the message, whose arrays and bytes are valid while this object owns it.
  const MessageView& view() const { return view_; }

 private:
  MessageView view_;
  Lease lease_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_OWNED_MESSAGE_H_
