// Tests a peer over RDMA that is killed or frozen, and a wire that is cut or drops packets. The
// tests need the virtual machine of tools/rdma_vm and are skipped elsewhere.

#include <fcntl.h>
#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

extern char** environ;

namespace hawser {
namespace {

// The addresses of the two ports of the virtual wire.
constexpr char kHost1[] = "10.77.0.1";
constexpr char kHost2[] = "10.77.0.2";
constexpr std::chrono::seconds kPatience{60};

Options OptionsOf(NodeId node, const std::string& address) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.listen_address = address;
  options.allow_insecure_network = true;
  // Loaded machines can stall for a long time.
  options.peer_silent_ms = 2000;
  options.tuning.hello_timeout_ms = 5000;
  options.tuning.redial_delay_ms_max = 500;
  options.tuning.rdma_retry_ms_min = 100;
  options.tuning.rdma_retry_ms_max = 1000;
  options.tuning.rdma_flaps_max = 16;
  return options;
}

// Runs node 2, which responds to each append, until the end of the standard input. Prints the
// listen address.
int RunNode() {
  RecordingRaft raft;
  std::unique_ptr<Transport> transport;
  raft.on_message = [&](NodeId from, GroupId group, const MessageView& message, Lease*) {
    transport->Send(from, group, TestMessage(MessageType::kAppResp, message.index));
  };
  transport = *Transport::Create(OptionsOf(2, std::string(kHost2) + ":0"), &raft);
  if (!transport->AddPeer(1, {}).ok() || !transport->PinLink(1, LinkKind::kRdma).ok() ||
      !transport->Start().ok()) {
    return 1;
  }
  std::printf("%s\n", transport->listen_address().c_str());
  std::fflush(stdout);
  char byte;
  while (read(STDIN_FILENO, &byte, 1) > 0) {
  }
  transport->Stop(absl::ZeroDuration());
  return 0;
}

// Starts RunNode in a separate process.
class OtherNode {
 public:
  OtherNode() {
    int in[2];
    int out[2];
    if (pipe2(in, O_CLOEXEC) != 0 || pipe2(out, O_CLOEXEC) != 0) return;
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, in[0], STDIN_FILENO);
    posix_spawn_file_actions_adddup2(&actions, out[1], STDOUT_FILENO);
    char name[] = "/proc/self/exe";
    char flag[] = "--node";
    char* const arguments[] = {name, flag, nullptr};
    posix_spawn(&pid_, name, &actions, nullptr, arguments, environ);
    posix_spawn_file_actions_destroy(&actions);
    close(in[0]);
    close(out[1]);
    input_ = in[1];
    for (char byte; read(out[0], &byte, 1) == 1 && byte != '\n';) address_ += byte;
    close(out[0]);
  }
  ~OtherNode() {
    close(input_);
    Signal(SIGCONT);
    waitpid(pid_, nullptr, 0);
  }
  void Signal(int signal) { kill(pid_, signal); }
  const std::string& address() const { return address_; }

 private:
  pid_t pid_ = -1;
  int input_ = -1;
  std::string address_;
};

class RdmaFailuresTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (access("/sys/class/net/wire1", F_OK) != 0) {
      GTEST_SKIP() << "there is no virtual wire; run the test with tools/rdma_vm test";
    }
    other_ = std::make_unique<OtherNode>();
    a_ = *Transport::Create(OptionsOf(1, std::string(kHost1) + ":0"), &raft_);
    ASSERT_TRUE(a_->AddPeer(2, {other_->address()}).ok());
    ASSERT_TRUE(a_->PinLink(2, LinkKind::kRdma).ok()) << a_->Describe().peers.size();
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(ReachesRdma());
    ASSERT_TRUE(GetsResponses(20));
  }
  void TearDown() override {
    a_.reset();
    other_.reset();
  }
  // Returns node 1's status of node 2, or an empty status if node 1 was too busy to respond.
  PeerStatus Status() {
    const TransportStatus status = a_->Describe();
    return status.peers.empty() ? PeerStatus() : status.peers[0];
  }
  bool ReachesRdma() { return Uses(LinkKind::kRdma); }
  // Waits until both directions use a link of this kind. Before that, the other node queues its
  // responses, and drops those that newer ones make superfluous.
  bool Uses(LinkKind kind) {
    return WaitUntil([&] {
      const PeerStatus status = Status();
      return status.link == kind && status.state == PeerState::kUp;
    });
  }
  // Sends `count` appends and waits for all responses. Returns false on a timeout.
  bool GetsResponses(int count, size_t bytes = 500) {
    const size_t before = raft_.MessageCount();
    for (int i = 0; i < count; ++i) {
      const TestAppend append(sent_++, std::string(bytes, 'x'));
      if (!WaitUntil([&] { return a_->Send(2, 0, append.view()) == SendResult::kAccepted; })) {
        return false;
      }
    }
    return raft_.WaitFor(
        [&](const Recorded& seen) { return seen.messages.size() >= before + count; }, kPatience);
  }
  bool GoesDown() {
    return raft_.WaitFor([&](const Recorded& seen) { return !seen.downs.empty(); }, kPatience);
  }
  // Expects that traffic moves to gRPC, and returns to RDMA after the wire is restored.
  void ExpectFallbackAndReturn() {
    // An idle queue pair does not detect the loss; pings and messages do.
    EXPECT_TRUE(Uses(LinkKind::kGrpc));
    EXPECT_TRUE(GetsResponses(100));
    Run("rdma_wire heal 1");
    ASSERT_TRUE(ReachesRdma()) << Status().rdma_text;
    EXPECT_TRUE(GetsResponses(100));
    const PeerStatus status = Status();
    EXPECT_TRUE(status.ledger.Balanced());
    EXPECT_GE(status.fallbacks, 1u);
    EXPECT_EQ(status.ledger.lost_total().messages, 0u);
  }
  void Run(const std::string& command) { ASSERT_EQ(std::system(command.c_str()), 0) << command; }

  RecordingRaft raft_;
  std::unique_ptr<OtherNode> other_;
  std::unique_ptr<Transport> a_;
  uint64_t sent_ = 0;
};

TEST_F(RdmaFailuresTest, RestartedPeerIsReachedOverRdma) {
  other_->Signal(SIGKILL);
  ASSERT_TRUE(GoesDown());
  other_ = std::make_unique<OtherNode>();
  ASSERT_TRUE(a_->UpdatePeer(2, {other_->address()}).ok());
  ASSERT_TRUE(ReachesRdma()) << Status().rdma_text;
  EXPECT_TRUE(GetsResponses(100));
}

TEST_F(RdmaFailuresTest, FrozenPeerIsDisconnectedAndReconnects) {
  other_->Signal(SIGSTOP);
  ASSERT_TRUE(GoesDown());
  other_->Signal(SIGCONT);
  ASSERT_TRUE(ReachesRdma()) << Status().rdma_text;
  EXPECT_TRUE(GetsResponses(100));
}

// gRPC is not bound to a port and uses another network device, so traffic continues over gRPC.
TEST_F(RdmaFailuresTest, TrafficFallsBackWhenWireLosesCarrier) {
  Run("rdma_wire cut 1");
  ExpectFallbackAndReturn();
}

TEST_F(RdmaFailuresTest, TrafficFallsBackWhenWireDropsAllPackets) {
  Run("rdma_wire mute 1");
  ExpectFallbackAndReturn();
}

// RDMA links can still be made if large packets are lost.
TEST_F(RdmaFailuresTest, PathThatDropsLargePacketsCarriesMessagesOnlyAfterRepair) {
  const auto found = [&] {
    return absl::StrContains(Status().rdma_text, "no response to a frame of 4096 bytes");
  };
  Run("rdma_wire limit 0 700 && rdma_wire limit 1 700");
  // The link fails with this message, which continues on gRPC.
  const TestAppend append(sent_++, std::string(3000, 'x'));
  EXPECT_EQ(a_->Send(2, 0, append.view()), SendResult::kAccepted);
  ASSERT_TRUE(WaitUntil(found)) << Status().rdma_text;
  const PeerStatus before = Status();
  EXPECT_EQ(before.link, LinkKind::kGrpc);
  while (Status().disconnects < before.disconnects + 3) ASSERT_TRUE(GetsResponses(10, 3000));
  const PeerStatus after = Status();
  EXPECT_EQ(after.switches, before.switches) << "the link has carried messages";
  EXPECT_EQ(after.ledger.lost_total().messages, before.ledger.lost_total().messages);
  Run("rdma_wire heal 0 && rdma_wire heal 1");
  ASSERT_TRUE(ReachesRdma()) << Status().rdma_text;
  EXPECT_TRUE(GetsResponses(100, 3000));
}

TEST_F(RdmaFailuresTest, RdmaReturnsAfterMtuOfAcceptorWasLowered) {
  Run("ip link set rdma1 mtu 1500");
  const uint64_t disconnects = Status().disconnects;
  // The link fails with this message, which continues on gRPC.
  const TestAppend append(sent_++, std::string(3000, 'x'));
  EXPECT_EQ(a_->Send(2, 0, append.view()), SendResult::kAccepted);
  EXPECT_TRUE(WaitUntil([&] { return Status().disconnects > disconnects; }));
  EXPECT_TRUE(ReachesRdma()) << Status().rdma_text;
  EXPECT_TRUE(GetsResponses(20, 3000));
  EXPECT_EQ(Status().link, LinkKind::kRdma);
  Run("ip link set rdma1 mtu 4200");
}

// The queue pair retransmits lost packets. The transport must only notice a delay.
TEST_F(RdmaFailuresTest, PacketLossDoesNotDisconnect) {
  Run("rdma_wire netem 1 loss 1%");
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(GetsResponses(50)) << i;
  Run("rdma_wire heal 1");
  EXPECT_TRUE(GetsResponses(50));
  const PeerStatus status = Status();
  EXPECT_TRUE(status.ledger.Balanced());
  EXPECT_EQ(status.ledger.lost_total().messages, 0u);
  EXPECT_EQ(status.disconnects, 0u);
  EXPECT_EQ(status.link, LinkKind::kRdma);
  const Recorded seen = raft_.Seen();
  for (size_t i = 0; i < seen.messages.size(); ++i) ASSERT_EQ(seen.messages[i].index, i);
}

}  // namespace
}  // namespace hawser

int main(int argc, char** argv) {
  if (argc > 1 && std::string(argv[1]) == "--node") return hawser::RunNode();
  ::testing::InitGoogleTest(&argc, argv);
  return RUN_ALL_TESTS();
}
