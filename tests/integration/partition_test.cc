// Tests two nodes in two network namespaces that are connected by a virtual cable, which is cut,
// restored and slowed down.

#include <gtest/gtest.h>
#include <unistd.h>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "absl/strings/str_cat.h"
#include "bench/support/net_pair.h"
#include "codec/crc32c.h"
#include "tests/support/recording_raft.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

using bench::NetPair;

constexpr int kPort = 7702;
// The peer_silent_ms of tests that need not wait as long as the default.
constexpr uint32_t kShortSilenceMs = 2000;

Options OptionsOf(NodeId node, const std::string& host) {
  Options options;
  options.node_id = node;
  options.cluster_id = "test";
  options.listen_address = absl::StrCat(host, ":", kPort);
  options.allow_insecure_network = true;
  options.tuning.redial_delay_ms_max = 200;
  options.tuning.hello_timeout_ms = 1000;
  return options;
}

constexpr char kPause[] = "pause";

// The handler of node 2. Responds to each append, with the checksum of its entry as the term.
class RespondingRaft : public RaftHandler {
 public:
  void OnMessage(NodeId from, GroupId group, const MessageView& message, Lease lease) override {
    if (message.type != MessageType::kApp) return;
    if (message.entries[0].data == kPause) {
      std::this_thread::sleep_for(std::chrono::milliseconds(700));
    }
    MessageView response = TestMessage(MessageType::kAppResp, message.index);
    response.term = Crc32c(message.entries[0].data);
    transport->Send(from, group, response);
  }
  void OnUnreachable(NodeId, const LossReport&) override {}
  Transport* transport = nullptr;
};

void RunNode2() {
  RespondingRaft raft;
  auto transport = Transport::Create(OptionsOf(2, NetPair::kThere), &raft);
  if (!transport.ok()) return;
  raft.transport = transport->get();
  if (!(*transport)->AddPeer(1, {absl::StrCat(NetPair::kHere, ":", kPort)}).ok()) return;
  if (!(*transport)->Start().ok()) return;
  while (true) pause();
}

// Runs node 1 in this process and node 2 in another one. The namespaces are created once, before
// this process starts other threads.
class PartitionTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    auto made = NetPair::Enter(&RunNode2);
    if (made.ok()) made = (*made)->Mend().ok() ? std::move(made) : absl::UnavailableError("tc");
    if (!made.ok()) {
      error_ = made.status().ToString();
      return;
    }
    net_ = std::move(*made).release();
    net_->StartOther();
  }
  static void TearDownTestSuite() {
    delete net_;
    net_ = nullptr;
  }

  void SetUp() override {
    if (net_ == nullptr) GTEST_SKIP() << "cannot create network namespaces: " << error_;
    ASSERT_TRUE(net_->Mend().ok());
  }

  // Starts node 1, and waits until it is connected.
  void Connect(uint32_t peer_silent_ms = Options().peer_silent_ms) {
    Options options = OptionsOf(1, NetPair::kHere);
    options.peer_silent_ms = peer_silent_ms;
    a_ = *Transport::Create(options, &raft_);
    ASSERT_TRUE(a_->AddPeer(2, {absl::StrCat(NetPair::kThere, ":", kPort)}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(WaitUp(1));
  }

  bool WaitUp(size_t times) {
    return raft_.WaitFor([&](const Recorded& seen) { return seen.up.size() >= times; });
  }
  PeerStatus Peer() { return a_->Describe().peers[0]; }

  // Call this right after cutting the network. Expects that the loss of the connection is reported
  // after `silent_ms` and that the stream works again after the network is restored.
  void ExpectLossReportedAndRepaired(uint32_t silent_ms) {
    const auto cut = std::chrono::steady_clock::now();
    ASSERT_TRUE(raft_.WaitFor([&](const Recorded& seen) { return !seen.downs.empty(); }));
    const auto silence = std::chrono::steady_clock::now() - cut;
    EXPECT_STREQ(CloseReasonName(raft_.Seen().downs[0]), "peer_silent");
    RecordProperty("noticed_after_ms",
                   std::chrono::duration_cast<std::chrono::milliseconds>(silence).count());
    // The timeout begins with the last received frame (docs/failover.md). The margin is for busy
    // machines.
    EXPECT_LT(silence, std::chrono::milliseconds(silent_ms) + std::chrono::seconds(3));
    ASSERT_TRUE(net_->Mend().ok());
    ASSERT_TRUE(WaitUp(2));
    const size_t before = raft_.MessageCount();
    ASSERT_EQ(a_->Send(2, 0, TestAppend(77).view()), SendResult::kAccepted);
    EXPECT_TRUE(raft_.WaitFor([&](const Recorded& seen) { return seen.messages.size() > before; }));
  }

  static NetPair* net_;
  static std::string error_;
  RecordingRaft raft_;
  std::unique_ptr<Transport> a_;
};

NetPair* PartitionTest::net_ = nullptr;
std::string PartitionTest::error_;

TEST_F(PartitionTest, CutCableIsReported) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_TRUE(net_->CutFromHere().ok());
  ASSERT_TRUE(net_->CutFromThere().ok());
  ExpectLossReportedAndRepaired(/*silent_ms=*/5000);
}

// Node 1 receives from node 2, but node 2 does not receive from node 1.
TEST_F(PartitionTest, LossOfOutgoingDirectionIsReported) {
  ASSERT_NO_FATAL_FAILURE(Connect(kShortSilenceMs));
  ASSERT_TRUE(net_->CutFromHere().ok());
  ExpectLossReportedAndRepaired(kShortSilenceMs);
}

// Node 2 receives from node 1, but node 1 does not receive from node 2.
TEST_F(PartitionTest, LossOfIncomingDirectionIsReported) {
  ASSERT_NO_FATAL_FAILURE(Connect(kShortSilenceMs));
  ASSERT_TRUE(net_->CutFromThere().ok());
  ExpectLossReportedAndRepaired(kShortSilenceMs);
}

// When the connection is lost under load, each message in flight must be counted either as
// acknowledged or as lost.
TEST_F(PartitionTest, MessagesInFlightAreAcknowledgedOrLost) {
  ASSERT_NO_FATAL_FAILURE(Connect(kShortSilenceMs));
  const std::string data(20000, 'd');
  uint64_t index = 0;
  const auto fill = [&] {
    while (a_->Send(2, 0, TestAppend(index, data).view()) == SendResult::kAccepted) ++index;
  };
  fill();
  ASSERT_TRUE(raft_.WaitFor([&](const Recorded& seen) { return seen.messages.size() > 100; }));
  ASSERT_TRUE(net_->CutFromThere().ok());
  ASSERT_TRUE(raft_.WaitFor([&](const Recorded& seen) { return seen.unreachable == 1; }));
  // Later responses can belong to appends that were reported as lost: TCP still delivers them when
  // the network is back.
  const size_t responses = raft_.MessageCount();
  ASSERT_TRUE(net_->Mend().ok());
  ASSERT_TRUE(WaitUp(2));
  a_->Stop(absl::Seconds(10));
  const PeerStatus peer = Peer();
  EXPECT_TRUE(peer.ledger.Balanced());
  EXPECT_EQ(peer.ledger.in_flight.messages, 0u);
  const Recorded seen = raft_.Seen();
  EXPECT_EQ(peer.ledger.lost_total().messages, seen.lost);
  EXPECT_GT(seen.lost, 0u);
  // Messages that got a response must be counted as acknowledged.
  EXPECT_GE(peer.ledger.acknowledged.messages, responses);
}

// The entries are copied, kept in the memory of the link, and read where they are.
TEST_F(PartitionTest, LinkMovesToANewConnectionAfterAGapWithoutALoss) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  std::deque<TestAppend> appends;
  HoldCounter holds;
  const auto send_for = [&](int ms) {
    for (int i = 0; i < ms; i += 5) {
      const size_t index = appends.size();
      const size_t bytes = index % 3 == 0 ? index * index % 150000 : index * 31 % 4000;
      appends.emplace_back(index, std::string(bytes, static_cast<char>(index)));
      ASSERT_EQ(a_->Send(2, 0, appends.back().view(), holds.Next()), SendResult::kAccepted);
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  };
  for (int gap = 0; gap < 3; ++gap) {
    send_for(200);
    ASSERT_TRUE(gap == 1 || net_->CutFromHere().ok());
    ASSERT_TRUE(gap == 2 || net_->CutFromThere().ok());
    send_for(700);
    ASSERT_TRUE(net_->Mend().ok());
    ASSERT_TRUE(raft_.WaitFor(
        [&](const Recorded& seen) { return seen.messages.size() == appends.size(); }));
  }
  const Recorded seen = raft_.Seen();
  for (size_t i = 0; i < appends.size(); ++i) {
    ASSERT_EQ(seen.messages[i].index, i);
    ASSERT_EQ(seen.messages[i].term, Crc32c(appends[i].view().entries[0].data)) << i;
  }
  EXPECT_TRUE(seen.downs.empty());
  EXPECT_EQ(seen.unreachable, 0u);
  EXPECT_GT(Peer().connects, 1u);
  EXPECT_TRUE(WaitUntil([&] { return holds.released() == static_cast<int>(appends.size()); }));
  a_.reset();
}

TEST_F(PartitionTest, PausedPeerIsNotMistakenForAGap) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_EQ(a_->Send(2, 0, TestAppend(0, kPause).view()), SendResult::kAccepted);
  ASSERT_TRUE(raft_.WaitFor([](const Recorded& seen) { return !seen.messages.empty(); }));
  EXPECT_EQ(Peer().connects, 1u);
}

// A congested link must not be mistaken for a silent one.
TEST_F(PartitionTest, SlowLinkUnderLoadStaysConnected) {
  ASSERT_NO_FATAL_FAILURE(Connect());
  ASSERT_TRUE(net_->Shape("40mbit").ok());
  const std::string data(60000, 'd');
  uint64_t index = 0;
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(3);
  while (std::chrono::steady_clock::now() < until) {
    while (a_->Send(2, 0, TestAppend(index, data).view()) == SendResult::kAccepted) ++index;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  const PeerStatus peer = Peer();
  EXPECT_EQ(peer.connects, 1u);
  EXPECT_EQ(peer.disconnects, 0u);
  EXPECT_GT(peer.ledger.acknowledged.bytes, 5u * 1000 * 1000);
}

}  // namespace
}  // namespace hawser
