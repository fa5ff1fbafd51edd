#ifndef HAWSER_TESTS_INTEGRATION_RELAYED_PAIR_H_
#define HAWSER_TESTS_INTEGRATION_RELAYED_PAIR_H_

// Two nodes with TLS, between which a test can take TCP down.

#include <gtest/gtest.h>

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "tests/integration/tcp_relay.h"
#include "tests/integration/tested_link.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"

namespace hawser {

// Node 1 or 2 and its Raft. Pins the tested link to the other node, and records its log.
class PinnedNode : public RecordingRaft {
 public:
  explicit PinnedNode(NodeId id);
  ~PinnedNode() override { transport.reset(); }

  // Writes or replaces the certificate files.
  void Install(const CertificateSet& set);
  // Starts a transport, which dials the other node at `addresses`.
  void Start(std::vector<std::string> addresses);

  PeerStatus Peer() const;
  // Returns how many lines of the log contain `text`.
  int Logged(absl::string_view text);

  const NodeId other;
  Options options;
  std::unique_ptr<Transport> transport;

 private:
  std::mutex lines_mu_;
  std::vector<std::string> lines_;
};

// Waits until both nodes send on the tested link, and expects that a message of each arrives.
void ExpectExchange(PinnedNode* a, PinnedNode* b);

// Node 1 dials node 2 through a relay. The parameter is what happens to TCP once they are
// connected.
class RelayedPairTest : public ::testing::TestWithParam<Tcp> {
 protected:
  RelayedPairTest();

  void Connect();
  // Expects that no link has ended and nothing was lost, apart from gRPC links beside RDMA.
  void ExpectUndisturbed();

  const TestCa ca_;
  HoldCounter holds_;
  std::optional<TcpRelay> relay_;
  PinnedNode a_{1};
  PinnedNode b_{2};
};

// Returns the parameters with which the tested link keeps working.
std::vector<Tcp> TcpStates();
std::string TcpStateName(const ::testing::TestParamInfo<Tcp>& state);

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_RELAYED_PAIR_H_
