#ifndef HAWSER_TESTS_INTEGRATION_API_PROGRAM_NODE_H_
#define HAWSER_TESTS_INTEGRATION_API_PROGRAM_NODE_H_

// One node of a random program, with its Raft and its endpoints.

#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "codec/message_view.h"
#include "tests/integration/api_program_transfer.h"
#include "transport/call.h"
#include "transport/options.h"
#include "transport/raft_handler.h"
#include "transport/transport.h"

namespace hawser {

// Checks the messages that arrive, keeps some of them, and responds to calls. The entries of an
// append must contain TestContent(log_term, commit).
//
// All decisions depend only on the message or request, so a seed leads to the same decisions
// whenever its messages arrive. Loop thread only.
class ApiProgramNode final : public RaftHandler {
 public:
  static constexpr uint32_t kEntriesMaxOfNode2 = 8;

  // Both endpoints have names of the maximum length.
  static const std::string& EchoEndpoint();     // Called with Call.
  static const std::string& ContentEndpoint();  // Called with CallWithContent.

  // `maker` must not be destroyed before the node.
  ApiProgramNode(const Options& options, TransferMaker* maker, CallExecutor executor);

  // Makes `other` the only peer of this node.
  void Connect(const ApiProgramNode& other);
  // Removes the peer `other` and adds it again.
  void Reconnect(const ApiProgramNode& other);

  NodeId id() const { return id_; }
  Transport* transport() const { return transport_.get(); }
  bool connected() const { return connected_; }
  // Expects a status that shows the only peer, and the addresses of its links.
  void CheckStatus() const;
  void Poll(absl::Time deadline);
  // While a node insists, its callbacks at once repeat an append that is over the limit of node 2,
  // and a call to an unknown node.
  void Insist(bool insists);
  // Checks and releases the messages that the node has kept.
  void ForgetMessages();
  void DestroyTransport() { transport_.reset(); }

  // Implements RaftHandler.
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override;
  void OnCallAppend(NodeId from, GroupId group, const MessageView& message, Lease lease,
                    CallResponder responder) override;
  std::unique_ptr<ContentWriter> OnSnapshot(NodeId from, GroupId group,
                                            const MessageView& message) override;
  void OnUnreachable(NodeId node, const LossReport& report) override { SendAgain(); }
  void OnWritable(NodeId node) override { SendAgain(); }
  void OnPeerChange(NodeId node, bool up, LinkKind link, CloseReason reason) override {
    connected_ = up;
  }

 private:
  // Returns true if a callback should repeat what has failed.
  bool Repeats();
  void SendAgain();
  void CallAgain();
  void Echo(const TransferPlan& plan, CallResponder responder);

  TransferMaker* const maker_;
  const CallExecutor executor_;
  const NodeId id_;
  bool connected_ = false;
  bool insists_ = false;
  int repetitions_ = 0;  // In the current turn.
  std::deque<OwnedMessage> kept_;
  std::unique_ptr<Transport> transport_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_API_PROGRAM_NODE_H_
