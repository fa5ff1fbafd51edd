// The outline of a member: a handler for what arrives, a transport, and one message to a peer.

#include <iostream>

#include "hawser/transport/transport.h"

class MyRaft : public hawser::RaftHandler {
 public:
  void OnMessage(hawser::NodeId from, hawser::GroupId group, const hawser::MessageView& message,
                 hawser::Lease lease) override {
    // Handle `message` now, or queue hawser::OwnedMessage(message, std::move(lease)).
  }
  void OnUnreachable(hawser::NodeId node, const hawser::LossReport& report) override {
    // Let your Raft send the lost entries again.
  }
};

int main() {
  hawser::Options options;
  options.node_id = 1;
  options.cluster_id = "orders";
  options.listen_address = "127.0.0.1:7001";

  MyRaft raft;
  auto transport = hawser::Transport::Create(options, &raft);
  absl::Status status = transport.status();
  if (status.ok()) status = (*transport)->AddPeer(2, {"127.0.0.1:7002"});
  if (status.ok()) status = (*transport)->Start();
  if (!status.ok()) {
    std::cerr << status << std::endl;  // Names the option and the problem.
    return 1;
  }

  hawser::MessageView message;
  message.type = hawser::MessageType::kHeartbeat;
  message.from = 1;
  message.to = 2;
  const hawser::SendResult sent = (*transport)->Send(2, /*group=*/0, message);  // Never blocks.
  if (sent != hawser::SendResult::kAccepted) std::cerr << hawser::SendResultName(sent) << std::endl;
  // Run your Raft here.
}
