// Tests nodes behind a proxy that has one address for all of them, and that chooses the node by the
// server name in the TLS handshake.

#include <gtest/gtest.h>
#include <sys/socket.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "tests/integration/tcp_relay.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_certificates.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "tests/transport/link/grpc/fake_names.h"
#include "transport/transport.h"

namespace hawser {
namespace {

class ServerNameTest : public ::testing::Test {
 protected:
  std::unique_ptr<Transport> Create(NodeId node, RecordingRaft* raft) {
    Options options;
    options.node_id = node;
    options.cluster_id = "test";
    options.tuning.redial_delay_ms_max = 100;
    options.peer_silent_ms = 10000;
    WriteCertificates(ca_.IssueNode(node), absl::StrCat("node", node), &options);
    TheNames()->Set(absl::StrCat("node", node, ".test"), AF_INET, {"127.0.0.1"});
    return *Transport::Create(options, raft);
  }

  const TestCa ca_;
  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  std::unique_ptr<Transport> a_ = Create(1, &raft_a_);
  std::unique_ptr<Transport> b_ = Create(2, &raft_b_);
  const TcpRelay router_{
      {{"node1.test", a_->listen_address()}, {"node2.test", b_->listen_address()}}};
};

TEST_F(ServerNameTest, MessagesPassThroughProxyInBothDirections) {
  ASSERT_TRUE(a_->AddPeer(2, {absl::StrCat("node2.test:", router_.port())}).ok());
  ASSERT_TRUE(b_->AddPeer(1, {absl::StrCat("node1.test:", router_.port())}).ok());
  ASSERT_TRUE(a_->Start().ok());
  ASSERT_TRUE(b_->Start().ok());
  for (RecordingRaft* raft : {&raft_a_, &raft_b_}) {
    ASSERT_TRUE(raft->WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  }
  const TestAppend append(5, std::string(1 << 20, 'n'));
  EXPECT_EQ(a_->Send(2, 0, append.view()), SendResult::kAccepted);
  EXPECT_EQ(b_->Send(1, 0, append.view()), SendResult::kAccepted);
  for (RecordingRaft* raft : {&raft_a_, &raft_b_}) {
    EXPECT_TRUE(raft->WaitFor([](const Recorded& seen) { return seen.messages.size() == 1; }));
  }
}

TEST_F(ServerNameTest, NameThatProxyDoesNotKnowIsReported) {
  TheNames()->Set("node3.test", AF_INET, {"127.0.0.1"});
  ASSERT_TRUE(a_->AddPeer(3, {absl::StrCat("node3.test:", router_.port())}).ok());
  ASSERT_TRUE(a_->Start().ok());
  const auto text = [this] { return a_->Describe().peers[0].reason_text; };
  EXPECT_TRUE(WaitUntil([&] { return !text().empty(); }));
  EXPECT_EQ(text(), "the peer closed the connection during the TLS handshake");
}

}  // namespace
}  // namespace hawser
