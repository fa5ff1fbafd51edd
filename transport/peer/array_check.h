#ifndef HAWSER_TRANSPORT_PEER_ARRAY_CHECK_H_
#define HAWSER_TRANSPORT_PEER_ARRAY_CHECK_H_

// ArrayCheck exposes an application that reads the arrays of a message after its callback.

#include <vector>

#include "absl/functional/function_ref.h"
#include "codec/message_view.h"
#include "transport/raft_handler.h"

namespace hawser {

// Gives the application a copy of each message's arrays, and overwrites the copy after the
// callback. Without that, the arrays would stay intact until the next message, and a simple test
// would pass.
//
// With the self-check, each FrameReceiver has one instance, which takes the place of its handler so
// that other programs pay nothing. Loop thread only.
class ArrayCheck final : public RaftHandler {
 public:
  explicit ArrayCheck(RaftHandler* handler) : handler_(handler) {}

  // Calls `deliver` with a copy of `message`, and then overwrites the copy and its arrays.
  void Lend(const MessageView& message, absl::FunctionRef<void(const MessageView&)> deliver);

  // Implements RaftHandler.
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnUnreachable(NodeId node, const LossReport& report) override {
    handler_->OnUnreachable(node, report);
  }

 private:
  RaftHandler* const handler_;
  MessageView message_;
  std::vector<EntryView> entries_;
  std::vector<std::vector<EntryView>> outgrown_;  // Earlier arrays, which stay overwritten.
  std::vector<absl::string_view> responses_;
  SnapshotView snapshot_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_ARRAY_CHECK_H_
