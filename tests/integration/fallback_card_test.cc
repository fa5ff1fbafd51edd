// Tests the whole product: a stream over RDMA falls back to gRPC without a loss and returns by
// itself, and the admin service shows each step and the savings of the codec.

#include <grpcpp/grpcpp.h>
#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <string>

#include "admin/admin.grpc.pb.h"
#include "admin/admin_server.h"
#include "tests/integration/tested_link.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "tools/card/card.h"

namespace hawser {
namespace {

std::unique_ptr<Transport> CreateNode(NodeId node, RaftHandler* raft) {
  // No link is pinned. If the card loses a comparison with TCP, these options soon allow the next.
  Options options = WithTestedLink();
  options.tuning.rdma_stable_ms = options.tuning.rdma_quarantine_ms = 200;
  options.node_id = node;
  options.cluster_id = "test";
  return Transport::Create(options, raft).value();
}

class FallbackTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {}).ok());
    ASSERT_TRUE(b_->Start().ok() && a_->Start().ok());
    admin::AdminOptions options;
    options.interval_ms = 10;
    server_ = admin::AdminServer::Start(a_.get(), options).value();
    stub_ = admin::Admin::NewStub(
        grpc::CreateChannel(server_->listen_address(), grpc::InsecureChannelCredentials()));
  }

  // Reads `stream_` from the admin service. Returns true if the stream is up on `link`.
  bool AdminShows(admin::LinkKind link) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::seconds(20));
    admin::GetStreamRequest request;
    request.set_node(2);
    return stub_->GetStream(&context, request, &stream_).ok() && stream_.state() == "up" &&
           stream_.link() == link;
  }

  // Sends appends until 20 have arrived while the admin service has shown `link`.
  bool Carries(admin::LinkKind link) {
    size_t before = raft_b_.MessageCount();
    return WaitUntil([&] {
      const TestAppend append(sent_, std::to_string(sent_));
      if (a_->Send(2, 0, append.view()) == SendResult::kAccepted) ++sent_;
      if (!AdminShows(link)) before = raft_b_.MessageCount();
      return raft_b_.MessageCount() >= before + 20 &&
             SendsOnTestedLink(a_.get()) == (link == admin::LINK_RDMA);
    });
  }

  RecordingRaft raft_a_;
  RecordingRaft raft_b_;
  const std::unique_ptr<Transport> a_ = CreateNode(1, &raft_a_);
  const std::unique_ptr<Transport> b_ = CreateNode(2, &raft_b_);
  std::unique_ptr<admin::AdminServer> server_;
  std::unique_ptr<admin::Admin::Stub> stub_;
  admin::Stream stream_;
  uint64_t sent_ = 0;
};

TEST_F(FallbackTest, StreamFallsBackToGrpcAndReturnsToRdma) {
  ASSERT_TRUE(Carries(admin::LINK_RDMA));
  const admin::Stream before = stream_;
  card::SetCut(true);
  ASSERT_TRUE(Carries(admin::LINK_GRPC));
  EXPECT_GT(stream_.fallbacks(), before.fallbacks());
  EXPECT_FALSE(stream_.links(1).up());
  card::SetCut(false);
  ASSERT_TRUE(Carries(admin::LINK_RDMA));
  EXPECT_GT(stream_.upgrades(), before.upgrades());
  EXPECT_EQ(stream_.last_fallback().messages_lost(), 0u);
  EXPECT_EQ(stream_.ledger().lost_total().messages(), 0u);
  EXPECT_GT(stream_.sent().bytes_saved(), 0);
  EXPECT_TRUE(raft_a_.Seen().downs.empty());

  a_->Stop(absl::Seconds(20));
  const Recorded seen = raft_b_.Seen();
  EXPECT_EQ(seen.messages.size(), sent_);
  EXPECT_EQ(raft_a_.Seen().unreachable, 0u);
  uint64_t next = 0;
  for (const ReceivedMessage& message : seen.messages) {
    ASSERT_EQ(message.index, next++);
    ASSERT_EQ(message.data[0], std::to_string(message.index));
  }
}

TEST_F(FallbackTest, SwitchingUnderLoadLosesNothing) {
  ASSERT_TRUE(raft_a_.WaitFor([](const Recorded& seen) { return !seen.up.empty(); }));
  for (int i = 0; i < 7; ++i) {
    const bool rdma = i % 2 == 0;
    ASSERT_TRUE(a_->PinLink(2, rdma ? LinkKind::kRdma : LinkKind::kGrpc).ok());
    for (int burst = 0; burst < 500; ++burst, ++sent_) {
      ASSERT_EQ(a_->Send(2, 0, TestAppend(sent_, std::string(2000, 'x')).view()),
                SendResult::kAccepted);
    }
    ASSERT_TRUE(Carries(rdma ? admin::LINK_RDMA : admin::LINK_GRPC)) << i;
  }
  ASSERT_TRUE(WaitUntil([&] { return raft_b_.MessageCount() == sent_; }));
  EXPECT_EQ(raft_a_.Seen().unreachable, 0u);
  uint64_t next = 0;
  for (const ReceivedMessage& message : raft_b_.Seen().messages) ASSERT_EQ(message.index, next++);
}

}  // namespace
}  // namespace hawser
