// Tests a node with the option merge_runs. message_run_test.cc tests which messages form a run.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/raw_peer.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;
using ::testing::Pair;

class PeerMergeTest : public ::testing::Test {
 protected:
  PeerMergeTest() { receiver_options_.merge_runs = true; }
  ~PeerMergeTest() override { kept_.clear(); }

  void Connect() {
    a_ = cluster_.Add(sender_options_);
    b_ = cluster_.Add(receiver_options_);
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    cluster_.Settle();
  }
  // Makes the receiver keep all messages.
  void KeepMessages() {
    b_->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease* lease) {
      for (const EntryView& entry : message.entries) kept_data_.push_back(entry.data);
      kept_.push_back(std::move(*lease));
    };
  }

  static std::string DataOf(uint64_t index) {
    return std::string(100, static_cast<char>('a' + index % 26));
  }
  void Send(const MessageView& message, GroupId group = 0) {
    ASSERT_EQ(a_->Send(2, group, message), SendResult::kAccepted);
    ++sent_;
  }
  // Sends `count` appends of one entry that continue the log.
  void Append(int count) {
    for (int i = 0; i < count; ++i, ++last_index_) {
      Send(TestAppend(last_index_, DataOf(last_index_)).view());
    }
  }
  bool AllAreAcknowledged() {
    return cluster_.RunUntil([&] { return a_->Describe(2).ledger.acknowledged.messages == sent_; });
  }
  // Returns the index and the number of entries of each delivered message.
  std::vector<std::pair<uint64_t, size_t>> Delivered() const {
    std::vector<std::pair<uint64_t, size_t>> delivered;
    for (const ReceivedMessage& message : b_->raft.messages) {
      delivered.emplace_back(message.index, message.data.size());
    }
    return delivered;
  }
  void ExpectKeptDataIsIntact() {
    ASSERT_EQ(kept_data_.size(), last_index_);
    for (uint64_t i = 0; i < last_index_; ++i) ASSERT_EQ(kept_data_[i], DataOf(i)) << i;
  }

  Options sender_options_ = FakeOptions(1);
  Options receiver_options_ = FakeOptions(2);
  std::vector<Lease> kept_;
  std::vector<absl::string_view> kept_data_;
  FakeCluster cluster_;
  FakeNode* a_ = nullptr;
  FakeNode* b_ = nullptr;
  uint64_t last_index_ = 0;
  uint64_t sent_ = 0;
};

TEST_F(PeerMergeTest, NothingIsMergedByDefault) {
  receiver_options_ = FakeOptions(2);
  sender_options_.merge_runs = true;
  Connect();
  Append(3);
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_THAT(Delivered(), ElementsAre(Pair(0, 1), Pair(1, 1), Pair(2, 1)));
}

TEST_F(PeerMergeTest, AppendsOfAFrameAreOneMessageUnderOneLease) {
  Connect();
  KeepMessages();
  Append(20);
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_THAT(Delivered(), ElementsAre(Pair(0, 20)));
  EXPECT_GE(b_->Describe(1).leased_bytes, 2000u);
  ExpectKeptDataIsIntact();
  kept_.clear();
  EXPECT_EQ(b_->Describe(1).leased_bytes, 0u);
}

TEST_F(PeerMergeTest, CountersAreThoseOfTheOriginalMessages) {
  Connect();
  Append(20);
  for (const uint64_t index : {1, 2, 3}) Send(TestMessage(MessageType::kAppResp, index));
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_EQ(b_->raft.messages.size(), 2u);
  EXPECT_EQ(a_->Describe(2).ledger.acknowledged, (Tally{23, 2000}));
  EXPECT_EQ(b_->Describe(1).received, (Tally{23, 2000}));
}

TEST_F(PeerMergeTest, RunDoesNotWaitForTheNextFrame) {
  Connect();
  Append(2);
  a_->Turn();
  Append(3);
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_THAT(Delivered(), ElementsAre(Pair(0, 2), Pair(2, 3)));
}

TEST_F(PeerMergeTest, OtherMessagesEndARunAndKeepTheirPlace) {
  Connect();
  Append(2);
  Send(TestMessage(MessageType::kProp, 70));
  Append(2);
  Send(TestAppend(80).view(), /*group=*/1);
  Append(2);
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_THAT(Delivered(),
              ElementsAre(Pair(0, 2), Pair(70, 0), Pair(2, 2), Pair(80, 1), Pair(4, 2)));
}

TEST_F(PeerMergeTest, RejectionAndTheResponseBeforeItAreDelivered) {
  Connect();
  for (uint64_t index = 1; index <= 6; ++index) {
    MessageView response = TestMessage(MessageType::kAppResp, index);
    response.reject = index == 3 || index == 4;
    Send(response);
  }
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_THAT(Delivered(), ElementsAre(Pair(2, 0), Pair(3, 0), Pair(4, 0), Pair(6, 0)));
}

TEST_F(PeerMergeTest, EachCallIsDeliveredAndGetsItsResponse) {
  sender_options_.merge_runs = true;
  Connect();
  b_->raft.on_call_append = [](NodeId, GroupId, const MessageView& append, CallResponder respond) {
    std::move(respond).Reply(TestMessage(MessageType::kAppResp, append.index + 1));
  };
  Append(2);
  int responses = 0;
  for (uint64_t index = 2; index < 6; ++index) {
    a_->CallAppend(2, 0, TestAppend(index).view(), Hold(), 0, [&](const CallResult& result) {
      responses += result.status == CallStatus::kOk;
    });
  }
  ASSERT_TRUE(cluster_.RunUntil([&] { return responses == 4; }));
  EXPECT_THAT(Delivered(), ElementsAre(Pair(0, 2), Pair(2, 1), Pair(3, 1), Pair(4, 1), Pair(5, 1)));
}

TEST_F(PeerMergeTest, RunHasAtMostTheEntriesOfOneMessage) {
  receiver_options_.message_entries_max = 4;
  Connect();
  Append(10);
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_THAT(Delivered(), ElementsAre(Pair(0, 4), Pair(4, 4), Pair(8, 2)));
}

TEST_F(PeerMergeTest, RejectedRunIsNotAcknowledged) {
  Connect();
  b_->raft.on_message = [this](NodeId, GroupId, const MessageView&, Lease*) {
    b_->node()->RejectMessage();
  };
  Append(5);
  ASSERT_TRUE(cluster_.RunUntil([&] { return a_->raft.lost == 5; }));
  EXPECT_EQ(a_->Describe(2).ledger.acknowledged.messages, 0u);
}

TEST_F(PeerMergeTest, CompressedAppendsAreMerged) {
  sender_options_.compression = receiver_options_.compression = Compression::kOn;
  Connect();
  KeepMessages();
  Append(20);
  ASSERT_TRUE(AllAreAcknowledged());
  EXPECT_EQ(a_->Describe(2).compression.messages, 20u);
  EXPECT_THAT(Delivered(), ElementsAre(Pair(0, 20)));
  ExpectKeptDataIsIntact();
}

TEST_F(PeerMergeTest, RunIsCopiedAsOneMessageIfLeasesUseMuchMemory) {
  receiver_options_.leased_bytes_max = uint64_t{64} * 1024;
  Connect();
  KeepMessages();
  while (b_->Describe(1).messages_copied_out == 0) {
    ASSERT_LT(sent_, 1000u);
    Append(20);
    ASSERT_TRUE(AllAreAcknowledged());
  }
  const PeerStatus before = b_->Describe(1);
  EXPECT_EQ(before.messages_copied_out, 20u);
  EXPECT_EQ(before.received.messages, sent_);
  EXPECT_EQ(kept_.size(), sent_ / 20);
  ExpectKeptDataIsIntact();
  kept_.pop_back();
  EXPECT_GE(before.leased_bytes - b_->Describe(1).leased_bytes, 2000u);
}

TEST_F(PeerMergeTest, RunBeforeAnInvalidMessageDoesNotReachTheNextConnection) {
  b_ = cluster_.Add(receiver_options_);
  b_->AddPeer(1, {});
  b_->Start();
  FrameHeader header;
  header.type = FrameType::kData;
  header.lane = Lane::kAppend;
  header.count = 2;
  for (const bool valid : {false, true}) {
    RawPeer raw(&cluster_.network, 1);
    cluster_.Drive(&raw);
    raw.incarnation += valid;
    ASSERT_TRUE(raw.Open(&cluster_, b_));
    std::string body = raw.Encode(Lane::kAppend, TestAppend(valid ? 1 : 0).view());
    body += valid ? raw.Encode(Lane::kAppend, TestAppend(2).view()) : std::string(8, '\0');
    raw.SendFrame(header, body);
    cluster_.RunFor(100);
    EXPECT_EQ(raw.closed, valid ? CloseReason::kNone : CloseReason::kBadMessage);
    cluster_.Forget(&raw);
  }
  EXPECT_THAT(Delivered(), ElementsAre(Pair(1, 2)));
}

}  // namespace
}  // namespace hawser
