// Tests that an RDMA link lasts as long as the trust that has admitted it (docs/security.md,
// docs/connections.md).

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <cstdint>

#include "absl/time/clock.h"
#include "tests/integration/relayed_pair.h"

namespace hawser {
namespace {

constexpr uint32_t kRenewMs = 3000;

// Expects that the RDMA link ends in time, and that `node` then gets no message of `revoked`.
void ExpectRevoked(PinnedNode* node, PinnedNode* revoked) {
  const std::chrono::milliseconds limit(kRenewMs + 3000);  // With a margin for busy machines.
  ASSERT_TRUE(node->WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }, limit));
  const size_t before = node->MessageCount();
  revoked->transport->Send(revoked->other, 0, TestMessage(MessageType::kApp));
  EXPECT_TRUE(WaitUntil([&] { return !revoked->Peer().links[1].up; }));
  EXPECT_FALSE(node->Peer().links[1].up);
  EXPECT_EQ(node->Logged("rdma link closed"), 1);
  EXPECT_EQ(node->MessageCount(), before);
}

class TrustTest : public RelayedPairTest {
 protected:
  TrustTest() {
    for (PinnedNode* const node : {&a_, &b_}) {
      node->options.tuning.hello_timeout_ms = 1000;
      node->options.tuning.tls_renew_ms = kRenewMs;
    }
  }

  void RemoveCa(PinnedNode* node, PinnedNode* revoked) {
    Connect();
    const TestCa next("next");
    node->Install(next.IssueNode(node->options.node_id));
    ASSERT_NO_FATAL_FAILURE(ExpectRevoked(node, revoked));
    revoked->Install(next.IssueNode(revoked->options.node_id));
    relay_->Set(Tcp::kUp);
    ExpectExchange(&a_, &b_);
  }
};

TEST_P(TrustTest, CaThatTheDialerRemovesEndsRdma) { RemoveCa(&a_, &b_); }

TEST_P(TrustTest, CaThatTheListenerRemovesEndsRdma) { RemoveCa(&b_, &a_); }

TEST_P(TrustTest, TrustedPeerKeepsRdmaThroughNewFiles) {
  Connect();
  for (PinnedNode* const node : {&a_, &b_}) {
    CertificateSet set = ca_.IssueNode(node->options.node_id);
    set.ca += TestCa("next").pem();
    node->Install(set);
  }
  for (PinnedNode* const node : {&a_, &b_}) {
    ASSERT_TRUE(WaitUntil([&] { return node->Logged("new certificate files are in use") > 0; }));
  }
  // A node checks the trust after tls_renew_ms, and half a second after its gRPC link has ended.
  absl::SleepFor(absl::Milliseconds(kRenewMs + 800));
  ExpectUndisturbed();
  relay_->Set(Tcp::kUp);
  ASSERT_TRUE(WaitUntil([&] { return a_.Peer().links[0].up && a_.Peer().connects > 2; }));
  ExpectUndisturbed();
}

TEST_P(TrustTest, RdmaOutlivesExpiredCertificateUntilNewFilesAreLoaded) {
  CertificateRequest brief;
  brief.uris = {"hawser://test/2"};
  brief.valid_to_s = 5;
  b_.Install(ca_.Issue(brief));
  const absl::Time expired = absl::Now() + absl::Seconds(brief.valid_to_s);
  Connect();
  absl::SleepFor(expired + absl::Milliseconds(200) - absl::Now());
  ExpectUndisturbed();
  a_.Install(ca_.IssueNode(1));
  ExpectRevoked(&a_, &b_);
}

TEST_P(TrustTest, ImpostorsAreRefusedAndLeaveRdmaAlone) {
  Connect();
  for (const bool has_other_cluster : {false, true}) {
    PinnedNode impostor(1);
    if (has_other_cluster) impostor.options.cluster_id = "other";
    CertificateRequest request;
    request.uris = {"hawser://" + impostor.options.cluster_id + "/1"};
    CertificateSet set = has_other_cluster ? ca_.Issue(request) : TestCa("foreign").Issue(request);
    if (!has_other_cluster) set.ca += ca_.pem();
    WriteCertificates(set, "impostor", &impostor.options);
    impostor.Start({b_.transport->listen_address()});
    ASSERT_TRUE(WaitUntil([&] { return impostor.Logged("cannot connect over grpc") > 0; }));
    EXPECT_TRUE(impostor.Seen().up.empty());
    ExpectUndisturbed();
  }
}

INSTANTIATE_TEST_SUITE_P(Tcp, TrustTest, ::testing::ValuesIn(TcpStates()), TcpStateName);

// Node 1, whose application leaves each dial to the test.
class DialingNode : public PinnedNode {
 public:
  DialingNode() : PinnedNode(1) {}
  ~DialingNode() override { transport.reset(); }

  bool OnDial(const DialRequest& request) override {
    dial_ = request.id;
    return true;
  }

  // Connects this node to `peer`. Returns a further descriptor of the connection.
  int ConnectTo(PinnedNode* peer) {
    int kept = -1;
    EXPECT_TRUE(WaitUntil([&] {
      if (Peer().links[0].up) return true;
      const uint64_t dial = dial_.exchange(0);
      int ends[2];
      if (dial == 0 || socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0) return false;
      if (kept >= 0) close(kept);
      kept = dup(ends[0]);
      HandedConnection end;
      end.socket = ends[1];
      EXPECT_TRUE(peer->transport->AddConnection(end).ok());
      end.dial = dial;
      end.socket = ends[0];
      EXPECT_TRUE(transport->AddConnection(end).ok());
      return WaitUntil([&] { return Peer().links[0].up; }, absl::Seconds(3));
    }));
    return kept;
  }

 private:
  std::atomic<uint64_t> dial_{0};
};

TEST(ApplicationTrustTest, RdmaEndsWithTheConnectionAndReturnsWithTheNext) {
  DialingNode a;
  PinnedNode b(2);
  a.options.listen_address = b.options.listen_address = kNoListener;
  b.Start({});
  a.Start({"app://b"});
  const int connection = a.ConnectTo(&b);
  ExpectExchange(&a, &b);
  shutdown(connection, SHUT_RDWR);
  close(connection);
  ASSERT_NO_FATAL_FAILURE(ExpectRevoked(&a, &b));
  close(a.ConnectTo(&b));
  ExpectExchange(&a, &b);
}

}  // namespace
}  // namespace hawser
