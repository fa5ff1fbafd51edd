// Tests that a node knows what fits into a message to a peer, and paces the bulk lane.

#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <utility>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class PeerLimitsTest : public ::testing::Test {
 protected:
  // Starts a process of node 2 with the endpoint "put".
  void StartPeer(uint32_t bytes_max, uint32_t entries_max) {
    Options options = FakeOptions(2);
    options.message_bytes_max = bytes_max;
    options.message_entries_max = entries_max;
    b_ = cluster_.Add(options);
    b_->raft.on_message = [this](NodeId, GroupId, const MessageView&, Lease*) { ++received_; };
    const auto put = [](const Caller&, absl::string_view, Lease, CallResponder responder) {
      std::move(responder).Reply("");
    };
    ASSERT_TRUE(b_->RegisterEndpoint("put", put).ok());
  }
  int64_t BytesMax(size_t entries) { return a_->node()->PayloadBytesMax(2, entries); }
  CallStatus Put(size_t bytes, Lane lane) {
    bool ended = false;
    CallStatus status = CallStatus::kUnavailable;
    const auto done = [&](CallResult result) {
      ended = true;
      status = result.status;
    };
    a_->Call(2, "put", std::string(bytes, 'x'), 1000, done, lane);
    EXPECT_TRUE(cluster_.RunUntil([&] { return ended; }));
    return status;
  }

  FakeCluster cluster_;
  FakeNode* const a_ = cluster_.Add(1);
  FakeNode* b_ = nullptr;
  int received_ = 0;
};

TEST_F(PeerLimitsTest, PayloadBytesMaxIsExactlyWhatThePeerAccepts) {
  StartPeer(100000, 10);
  EXPECT_EQ(BytesMax(0), a_->options().message_bytes_max - 224);
  ASSERT_TRUE(cluster_.Connect(a_, b_));
  EXPECT_GT(BytesMax(10), 0);
  EXPECT_EQ(BytesMax(11), -1);
  EXPECT_EQ(BytesMax(SIZE_MAX), -1);
  for (const int more : {0, 1}) {
    a_->Send(2, 0, TestAppend(1, std::string(BytesMax(1) + more, 'x')).view());
    EXPECT_EQ(Put(BytesMax(1) - 3 + more, Lane::kAppend),
              more == 0 ? CallStatus::kOk : CallStatus::kNotSent);
    EXPECT_EQ(received_, 1);
  }
}

TEST_F(PeerLimitsTest, LimitsLastUntilAnotherProcessHasConnected) {
  StartPeer(100000, 10);
  ASSERT_TRUE(cluster_.Connect(a_, b_));
  const int64_t before = BytesMax(1);
  b_->Stop();
  cluster_.RunFor(1000);
  EXPECT_EQ(BytesMax(1), before);
  StartPeer(200000, 10);
  b_->AddPeer(1);
  b_->Start();
  EXPECT_TRUE(cluster_.RunUntil([&] { return BytesMax(1) == before + 100000; }));
}

TEST_F(PeerLimitsTest, BulkLanePausesOnlyWhileItIsBusyAndThereAreAppends) {
  StartPeer(100000, 10);
  ASSERT_TRUE(cluster_.Connect(a_, b_));
  for (const auto& [appends, bytes] : {std::pair(true, 2000), {false, 20000}, {true, 20000}}) {
    int pauses = 0;
    for (int i = 1; i <= 100; ++i) {
      if (appends) a_->Send(2, 0, TestAppend(i, "entry").view());
      const int64_t began_ms = cluster_.now_ms();
      ASSERT_EQ(Put(bytes, Lane::kBulk), CallStatus::kOk);
      EXPECT_LT(cluster_.now_ms() - began_ms, 120);
      pauses += cluster_.now_ms() - began_ms > 50 ? 1 : 0;
      cluster_.RunFor(10);
    }
    EXPECT_EQ(pauses > 0, appends && bytes > 2000);
    cluster_.RunFor(1000);
  }
}

}  // namespace
}  // namespace hawser
