// Sends malformed input to a node over real gRPC. Each kind of input must be refused with its
// reason and counted, and must not affect other peers.

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "tests/integration/tested_link.h"
#include "tests/support/raw_grpc.h"
#include "tests/support/resident_bytes.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr char kAddressOfNode1[] = "HAWSER_ADDRESS_OF_NODE_1";

Options OptionsOf(NodeId node) {
  Options options = OnlyTestedLink();
  options.node_id = node;
  options.cluster_id = "test";
  options.tuning.hello_timeout_ms = 2000;
  options.tuning.hello_connections_max = 100;
  options.tuning.redial_delay_ms_max = 100;
  options.peer_silent_ms = 10000;
  return options;
}

// Runs node 3, which sends appends to node 1 at `address`.
[[noreturn]] void SendUntilKilled(const char* address) {
  TestedLinkRaft raft;
  auto node = *Transport::Create(OptionsOf(3), &raft);
  if (!node->AddPeer(1, {address}).ok() || !node->Start().ok()) _exit(1);
  for (uint64_t i = 0;; ++i) {
    if (node->Send(1, 0, TestAppend(i, std::string(50000, 'v')).view()) != SendResult::kAccepted) {
      usleep(1000);
    }
  }
}

// Runs node 1, which receives malformed input, and node 2, a correct peer.
class BadInputTest : public ::testing::Test {
 protected:
  // The process of StartVictim runs node 3 instead of a test.
  static void SetUpTestSuite() {
    if (const char* const address = getenv(kAddressOfNode1)) SendUntilKilled(address);
  }

  void SetUp() override {
    a_ = *Transport::Create(OptionsOf(1), &raft_a_);
    b_ = *Transport::Create(OptionsOf(2), &raft_b_);
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(b_->Start().ok());
    ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.up.size() == 1; }));
  }

  void TearDown() override {
    const size_t before = raft_b_.MessageCount();
    ASSERT_EQ(a_->Send(2, 0, TestAppend(77).view()), SendResult::kAccepted);
    EXPECT_TRUE(
        raft_b_.WaitFor([&](const Recorded& seen) { return seen.messages.size() == before + 1; }));
    for (const PeerStatus& peer : a_->Describe().peers) {
      EXPECT_TRUE(peer.node != 2 || peer.connects == LinksOfStream())
          << "the correct peer was disconnected";
    }
  }

  uint64_t Refused(CloseReason reason) { return a_->Describe().refused[static_cast<int>(reason)]; }

  // Connects to node 1, sends `bytes` as the first gRPC message, and expects to be refused for
  // `reason`.
  void ExpectRefused(CloseReason reason, absl::string_view bytes) {
    const uint64_t before = Refused(reason);
    RawGrpcClient client(a_->listen_address());
    ASSERT_TRUE(client.Start());
    ASSERT_TRUE(client.Write(bytes));
    EXPECT_STREQ(CloseReasonName(client.ReadGoaway()), CloseReasonName(reason));
    const grpc::Status status = client.Finish();
    EXPECT_FALSE(status.ok());
    EXPECT_FALSE(status.error_message().empty());
    EXPECT_EQ(Refused(reason), before + 1);
  }

  // Starts a node with `options` that connects to node 1 as if it were node `believed`. Expects
  // that it is refused for `reason`.
  void ExpectNodeRefused(const Options& options, NodeId believed, CloseReason reason) {
    TestedLinkRaft raft;
    auto node = *Transport::Create(options, &raft);
    ASSERT_TRUE(node->AddPeer(believed, {a_->listen_address()}).ok());
    ASSERT_TRUE(node->Start().ok());
    ASSERT_TRUE(raft.WaitFor([&](const Recorded& seen) { return !seen.refusals.empty(); }));
    EXPECT_STREQ(CloseReasonName(raft.Seen().refusals[0]), CloseReasonName(reason));
    EXPECT_GE(Refused(reason), 1u);
    const PeerStatus status = node->Describe().peers[0];
    EXPECT_NE(status.state, PeerState::kUp);
    EXPECT_FALSE(status.reason_text.empty());
  }

  static std::string HelloTo1(const std::function<void(Hello*)>& change) {
    Hello hello = RawHello(3, 1, 4711);
    hello.features |= kFeatureRdmaOnly;
    change(&hello);
    return FramesMessage({RawControlFrame(FrameType::kHello, EncodeHello(hello))});
  }

  TestedLinkRaft raft_a_;
  TestedLinkRaft raft_b_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

TEST_F(BadInputTest, MessageThatIsNotProtobufIsRefused) {
  ExpectRefused(CloseReason::kBadFrame, "this is no protobuf message at all");
}

TEST_F(BadInputTest, EmptyMessageIsRefused) { ExpectRefused(CloseReason::kBadFrame, ""); }

TEST_F(BadInputTest, TruncatedMessageIsRefused) {
  const std::string message = HelloTo1([](Hello*) {});
  ExpectRefused(CloseReason::kBadFrame, message.substr(0, message.size() / 2));
}

TEST_F(BadInputTest, EmptyFrameIsRefused) {
  ExpectRefused(CloseReason::kBadFrame, FramesMessage({""}));
}

TEST_F(BadInputTest, FirstFrameOverLimitIsRefused) {
  ExpectRefused(CloseReason::kBadFrame, FramesMessage({std::string(5000, 'f')}));
}

TEST_F(BadInputTest, FrameOverLimitIsRefused) {
  // The HELLO of an unknown node could be refused before the second frame has arrived.
  ASSERT_TRUE(a_->AddPeer(3, {"127.0.0.1:1"}).ok());
  Hello fields = RawHello(3, 1, 4711);
  fields.features |= kFeatureRdmaOnly;
  const std::string hello = RawControlFrame(FrameType::kHello, EncodeHello(fields));
  ExpectRefused(CloseReason::kFrameTooLarge, FramesMessage({hello, std::string(200 * 1024, 'f')}));
}

TEST_F(BadInputTest, GrpcMessageOverLimitIsRefused) {
  ExpectRefused(CloseReason::kBadFrame, FramesMessage({std::string(3 * 1024 * 1024, 'f')}));
}

TEST_F(BadInputTest, UnknownMethodIsUnimplemented) {
  RawGrpcClient client(a_->listen_address(), "/hawser.transport.v1.Transport/Nothing");
  client.Start();
  EXPECT_EQ(client.ReadGoaway(), CloseReason::kNone);
  const grpc::Status status = client.Finish();
  EXPECT_EQ(status.error_code(), grpc::StatusCode::UNIMPLEMENTED);
  EXPECT_NE(status.error_message().find(kStreamMethod), std::string::npos);
}

TEST_F(BadInputTest, HelloWithWrongIdentityIsRefused) {
  ExpectRefused(CloseReason::kUnknownPeer, HelloTo1([](Hello*) {}));
  ExpectRefused(CloseReason::kWrongCluster, HelloTo1([](Hello* h) { h->cluster_id = "x"; }));
  ExpectRefused(CloseReason::kWrongNode, HelloTo1([](Hello* h) { h->to_node_id = 9; }));
  ExpectRefused(CloseReason::kOwnId, HelloTo1([](Hello* h) { h->node_id = 1; }));
  ExpectRefused(CloseReason::kVersionMismatch,
                HelloTo1([](Hello* h) { h->wire_version_min = h->wire_version_max = 7; }));
  ExpectRefused(CloseReason::kBadHello, HelloTo1([](Hello* h) { h->incarnation = 0; }));
}

TEST_F(BadInputTest, NodeOfAnotherClusterIsRefused) {
  Options options = OptionsOf(3);
  options.cluster_id = "other";
  ExpectNodeRefused(options, 1, CloseReason::kWrongCluster);
}

TEST_F(BadInputTest, UnknownNodeIsRefused) {
  ExpectNodeRefused(OptionsOf(3), 1, CloseReason::kUnknownPeer);
}

TEST_F(BadInputTest, RemovedNodeIsRefused) {
  raft_a_.removed_node = 3;
  ExpectNodeRefused(OptionsOf(3), 1, CloseReason::kPeerRemoved);
}

TEST_F(BadInputTest, NodeIsRefusedAtAddressOfAnotherNode) {
  ExpectNodeRefused(OptionsOf(3), 9, CloseReason::kWrongNode);
}

// Node 1 connects to a server that responds with malformed input.
TEST_F(BadInputTest, ServerWithMalformedResponseIsRejected) {
  const struct {
    std::string response;
    CloseReason reason;
  } cases[] = {
      {"no protobuf", CloseReason::kBadFrame},
      {FramesMessage({RawControlFrame(FrameType::kAck, "")}), CloseReason::kBadHello},
      {FramesMessage({RawControlFrame(FrameType::kHello, EncodeHello(RawHello(8, 1, 1)))}),
       CloseReason::kWrongNode},
      {"", CloseReason::kHelloTimeout},
  };
  for (const auto& c : cases) {
    SCOPED_TRACE(CloseReasonName(c.reason));
    RawGrpcServer server(c.response);
    ASSERT_TRUE(a_->AddPeer(3, {server.address()}).ok());
    const auto reason = [&] {
      for (const PeerStatus& peer : a_->Describe().peers) {
        if (peer.node == 3) return peer.reason;
      }
      return CloseReason::kNone;
    };
    EXPECT_TRUE(WaitUntil([&] { return reason() == c.reason; })) << CloseReasonName(reason());
    ASSERT_TRUE(a_->RemovePeer(3).ok());
  }
}

TEST_F(BadInputTest, HundredConnectionsWithoutHelloTimeOut) {
  const size_t resident_before = ResidentBytes();
  std::vector<std::unique_ptr<RawGrpcClient>> silent;
  for (int i = 0; i < 100; ++i) {
    silent.push_back(std::make_unique<RawGrpcClient>(a_->listen_address()));
    ASSERT_TRUE(silent.back()->Start()) << i;
  }
  for (const auto& client : silent) {
    EXPECT_STREQ(CloseReasonName(client->ReadGoaway()), "hello_timeout");
  }
  EXPECT_EQ(Refused(CloseReason::kHelloTimeout), 100u);
  // This process holds both ends of the hundred connections.
  EXPECT_LT(ResidentBytes() - resident_before, size_t{256} * 1024 * 1024);
}

// Runs node 3 in a new process of this program. See BadInputTest::SetUpTestSuite.
pid_t StartVictim(const std::string& address) {
  // The child must not allocate: another thread can hold the lock of a sanitizer's allocator.
  std::string variable = absl::StrCat(kAddressOfNode1, "=", address);
  std::vector<char*> environment = {variable.data()};
  for (char** each = environ; *each != nullptr; ++each) environment.push_back(*each);
  environment.push_back(nullptr);
  const pid_t pid = fork();
  if (pid != 0) return pid;
  execle("/proc/self/exe", "bad_input_test",
         "--gtest_filter=BadInputTest.KilledPeerIsReportedWithItsLosses", nullptr,
         environment.data());
  _exit(1);
}

TEST_F(BadInputTest, KilledPeerIsReportedWithItsLosses) {
  ASSERT_TRUE(a_->AddPeer(3, {}).ok());
  const pid_t victim = StartVictim(a_->listen_address());
  ASSERT_GT(victim, 0);
  const bool received =
      raft_a_.WaitFor([&](const Recorded& seen) { return seen.messages.size() > 100; });
  for (int i = 0; i < 1000; ++i) a_->Send(3, 0, TestAppend(i).view());
  kill(victim, SIGKILL);
  int status = 0;
  waitpid(victim, &status, 0);
  ASSERT_TRUE(received);
  ASSERT_TRUE(raft_a_.WaitFor([&](const Recorded& seen) { return seen.unreachable == 1; }));
  EXPECT_EQ(raft_a_.Seen().downs, std::vector<CloseReason>{CloseReason::kLinkError});
  const PeerStatus peer = a_->Describe().peers[1];
  EXPECT_EQ(peer.node, 3u);
  EXPECT_EQ(peer.ledger.in_flight.messages, 0u);
  EXPECT_EQ(peer.ledger.lost_total().messages, raft_a_.Seen().lost);
  EXPECT_TRUE(peer.ledger.Balanced());
}

}  // namespace
}  // namespace hawser
