#ifndef HAWSER_TRANSPORT_RAFTPB_TRANSPORT_H_
#define HAWSER_TRANSPORT_RAFTPB_TRANSPORT_H_

// Functions for applications that use the protobuf messages of hawser.raftpb. This is the only
// public header that requires protobuf.

#include <memory>

#include "raftpb/hawser_raftpb.pb.h"
#include "transport/transport.h"

namespace hawser {

// Sends a copy of `message`. See Transport::Send.
SendResult Send(Transport* transport, NodeId node, GroupId group, const raftpb::Message& message);

// Sends `*message` without copying its payload, and takes ownership of it. If the message is
// refused, `*message` is unchanged.
SendResult Send(Transport* transport, NodeId node, GroupId group,
                std::unique_ptr<raftpb::Message>* message);

// A RaftHandler that receives raftpb messages. Implement OnRaftpb instead of OnMessage.
class RaftpbHandler : public RaftHandler {
 public:
  // Handles a message from `from`. `message` is only valid during the call, because it is reused.
  // Swap it with an empty message to keep it.
  virtual void OnRaftpb(NodeId from, GroupId group, raftpb::Message* message) = 0;

  // Handles a message that cannot be represented completely as raftpb, for example because it has
  // the snapshot metadata of another Raft implementation. By default, the message is ignored.
  virtual void OnNotRaftpb(NodeId /*from*/, GroupId /*group*/, const MessageView& /*view*/) {}

  void OnMessage(NodeId from, GroupId group, const MessageView& view, Lease lease) final;

 private:
  raftpb::Message message_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_RAFTPB_TRANSPORT_H_
