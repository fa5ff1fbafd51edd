// Tests "What is promised" of docs/architecture.md on gRPC, on RDMA, and on RDMA while TCP is down.

#include <gtest/gtest.h>

#include <atomic>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "tests/integration/relayed_pair.h"
#include "tools/card/card.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

constexpr int kAppends = 200;

std::string DataOf(uint64_t index) {
  std::string data(index * 997 % 20000, static_cast<char>('a' + index % 26));
  return data;
}

void SendAppends(PinnedNode* from) {
  for (int i = 0; i < kAppends; ++i) {
    ASSERT_EQ(from->transport->Send(from->other, 0, TestAppend(i, DataOf(i)).view()),
              SendResult::kAccepted);
  }
}

void ExpectAppends(PinnedNode* at) {
  const Recorded seen = at->Seen();
  ASSERT_EQ(seen.messages.size(), size_t{kAppends});
  for (int i = 0; i < kAppends; ++i) ASSERT_TRUE(seen.messages[i].data[0] == DataOf(i)) << i;
}

class PromisesTest : public RelayedPairTest {
 protected:
  PromisesTest() { a_.options.peer_silent_ms = b_.options.peer_silent_ms = 3000; }

  // Expects that the tested link of `node` ends for `reason`, and that the stream ends too.
  void ExpectEnd(PinnedNode* node, const std::string& reason) {
    ASSERT_TRUE(node->WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }));
    EXPECT_EQ(node->Logged(LinkKindName(TestedLink()) + (" link closed: " + reason)), 1);
    // The stream has the reason of its last link, and a silent link does not get the GOAWAY.
    const CloseReason reported = node->Seen().downs[0];
    if (GetParam() == Tcp::kSilent && reported == CloseReason::kPeerSilent) return;
    EXPECT_EQ(CloseReasonName(reported), reason);
  }
};

TEST_P(PromisesTest, RemovedNodeLearnsItAndStaysOut) {
  Connect();
  b_.removed_node = 1;
  ASSERT_TRUE(b_.transport->RemovePeer(1).ok());
  ExpectEnd(&a_, "peer_removed");
  relay_->Set(Tcp::kUp);
  EXPECT_TRUE(WaitUntil([&] {
    a_.transport->Send(2, 0, TestMessage(MessageType::kVote));
    return b_.transport->Describe().refused[static_cast<int>(CloseReason::kPeerRemoved)] > 0;
  }));
  ASSERT_TRUE(a_.WaitFor([](const Recorded& seen) { return !seen.refusals.empty(); }));
  EXPECT_EQ(a_.Seen().refusals[0], CloseReason::kPeerRemoved);
  EXPECT_EQ(b_.MessageCount(), 0u);
}

TEST_P(PromisesTest, DuplicateNodeIsRefused) {
  Connect();
  PinnedNode twin(1);
  WriteCertificates(ca_.IssueNode(1), "twin", &twin.options);
  twin.Start({b_.transport->listen_address()});
  ASSERT_TRUE(twin.WaitFor([](const Recorded& seen) { return !seen.refusals.empty(); }));
  EXPECT_EQ(twin.Seen().refusals[0], CloseReason::kDuplicateNode);
  ExpectUndisturbed();
}

TEST_P(PromisesTest, DrainLosesNothingInEitherDirection) {
  Connect();
  SendAppends(&b_);
  SendAppends(&a_);
  ASSERT_TRUE(a_.transport->DrainPeer(2).ok());
  for (PinnedNode* const node : {&a_, &b_}) {
    ExpectEnd(node, "drained");
    ExpectAppends(node);
    EXPECT_EQ(node->Peer().ledger.lost_total().messages, 0u);
  }
  relay_->Set(Tcp::kUp);
  ASSERT_TRUE(a_.transport->UpdatePeer(2, a_.Peer().addresses).ok());
  ExpectExchange(&a_, &b_);
}

TEST_P(PromisesTest, StopDeliversAcceptedMessagesAndRestartedNodeReturns) {
  Connect();
  SendAppends(&a_);
  a_.transport->Stop(absl::Seconds(60));
  ExpectAppends(&b_);
  EXPECT_EQ(a_.Peer().ledger.lost_total().messages, 0u);
  ExpectEnd(&b_, "peer_stop");
  a_.Start({b_.transport->listen_address()});
  ExpectExchange(&a_, &b_);
}

TEST_P(PromisesTest, MessageOverLimitOfPeerIsRefusedAndOthersArrive) {
  b_.options.message_bytes_max = 64 * 1024;
  Connect();
  const int64_t bytes_max = a_.transport->PayloadBytesMax(2, 1);
  ASSERT_LT(bytes_max, 64 * 1024);
  EXPECT_EQ(a_.transport->Send(2, 1, TestAppend(1, std::string(bytes_max + 1, 'x')).view()),
            SendResult::kTooLarge);
  a_.transport->Send(2, 2, TestAppend(2, std::string(bytes_max, 'x')).view());
  ASSERT_TRUE(b_.WaitFor([](const Recorded& seen) { return seen.messages.size() == 1; }));
  EXPECT_EQ(b_.Seen().messages[0].index, 2u);
  ExpectUndisturbed();
}

TEST_P(PromisesTest, KeptMessagesStayIntactAndStopOnlyAppends) {
  b_.options.leased_bytes_max = 64 * 1024;
  b_.options.receive_window_bytes = 512 * 1024;
  a_.options.append_queue_bytes_max = 256 * 1024;
  std::mutex mu;
  std::vector<OwnedMessage> kept;
  b_.on_message = [&](NodeId, GroupId, const MessageView& message, Lease* lease) {
    const std::lock_guard<std::mutex> lock(mu);
    if (!message.entries.empty()) kept.emplace_back(message, std::move(*lease));
  };
  Connect();
  uint64_t sent = 0;
  EXPECT_TRUE(WaitUntil([&] {
    const auto send = [&] {
      return a_.transport->Send(2, 0, TestAppend(sent, DataOf(sent)).view());
    };
    while (sent < 2000 && send() == SendResult::kAccepted) ++sent;
    return sent < 2000 && a_.Peer().waited_us[static_cast<int>(WaitReason::kCredit)] > 100'000;
  }));
  ExpectExchange(&a_, &b_);
  uint64_t next = 0;
  EXPECT_TRUE(WaitUntil([&] {
    const std::lock_guard<std::mutex> lock(mu);
    for (const OwnedMessage& message : std::exchange(kept, {})) {
      EXPECT_TRUE(message.view().entries[0].data == DataOf(next++));
    }
    return next == sent;
  }));
  EXPECT_TRUE(a_.WaitFor([](const Recorded& seen) { return seen.writable > 0; }));
  ExpectUndisturbed();
  b_.transport.reset();
}

TEST_P(PromisesTest, SnapshotArrives) {
  const std::string content(3'000'000, 's');
  b_.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return WriteMemory(content.size(), [&](const std::string& bytes, ContentWriter::Done done) {
      std::move(done)(bytes == content ? absl::OkStatus() : absl::DataLossError("other bytes"));
    });
  };
  Connect();
  a_.transport->SendSnapshot(2, 0, TestMessage(MessageType::kSnap),
                             ReadMemory(content, holds_.Next()), absl::InfiniteFuture(),
                             [](const CallResult& result) { EXPECT_EQ(result.text, ""); });
  EXPECT_TRUE(
      WaitUntil([&] { return a_.Peer().snapshots.handled == 1 && holds_.released() == 1; }));
  ExpectUndisturbed();
}

TEST_P(PromisesTest, EveryWaitEndsAndEveryLossIsReportedWithoutALink) {
  Connect();
  if (OnCard()) card::SetCut(true);
  relay_->Set(Tcp::kReset);
  SendAppends(&a_);
  std::atomic<bool> failed{false};
  a_.transport->CallAppend(
      2, 1, TestMessage(MessageType::kApp), holds_.Next(), absl::Now() + absl::Milliseconds(100),
      [&](const CallResult& result) { failed = result.status != CallStatus::kOk; });
  EXPECT_TRUE(a_.WaitFor([](const Recorded& seen) { return !seen.downs.empty(); }));
  a_.transport->Send(2, 2, TestMessage(MessageType::kApp));
  EXPECT_TRUE(WaitUntil([&] {
    const Ledger ledger = a_.Peer().ledger;
    return ledger.Balanced() && ledger.queued.messages + ledger.in_flight.messages == 0 && failed &&
           holds_.released() == 1;
  }));
  if (OnCard()) card::SetCut(false);
  relay_->Set(Tcp::kUp);
  ExpectExchange(&a_, &b_);
  EXPECT_EQ(b_.MessageCount(), 1u);
  EXPECT_GE(a_.Seen().lost, uint64_t{kAppends});
  EXPECT_EQ(a_.Seen().lost, a_.Peer().ledger.lost_total().messages);
}

INSTANTIATE_TEST_SUITE_P(Tcp, PromisesTest, ::testing::ValuesIn(TcpStates()), TcpStateName);

}  // namespace
}  // namespace hawser
