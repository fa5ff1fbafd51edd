// Tests that a Lease keeps a message and its arrays, also inside an OwnedMessage.

#include "transport/owned_message.h"

#include <gmock/gmock.h>

#include <deque>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class OwnedMessageTest : public ::testing::Test {
 protected:
  void SetUp() override {
    b_->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease* lease) {
      owned_.emplace_back(message, std::move(*lease));
      if (message.entries.empty()) return;
      EXPECT_EQ(owned_.back().view().entries[0].data.begin(), message.entries[0].data.begin());
    };
    ASSERT_TRUE(cluster_.Connect(a_, b_));
  }
  bool Arrive(size_t count) {
    return cluster_.RunUntil([&] { return owned_.size() == count; });
  }

  FakeCluster cluster_;
  std::vector<OwnedMessage> owned_;
  FakeNode* const a_ = cluster_.Add(1);
  FakeNode* const b_ = cluster_.Add(2);
};

TEST_F(OwnedMessageTest, QueuedAppendsKeepTheirEntriesAfterTheNodeHasStopped) {
  const auto data = [](size_t i) { return std::string(i * i * 20, static_cast<char>(i)); };
  for (size_t i = 0; i < 100; ++i) a_->Send(2, /*group=*/0, TestAppend(i, data(i)).view());
  ASSERT_TRUE(Arrive(100));
  b_->Stop();
  for (size_t i = 0; i < 100; ++i) {
    EXPECT_TRUE(owned_[i].view() == TestAppend(i, data(i)).view()) << i;
  }
}

TEST_F(OwnedMessageTest, MovedMessageKeepsItsSnapshotAndLeavesAnEmptyOne) {
  const TestSnapshot first("first");
  a_->Send(2, /*group=*/0, first.view());
  a_->Send(2, /*group=*/0, TestSnapshot("second").view());
  ASSERT_TRUE(Arrive(2));
  owned_[1] = std::move(owned_[0]);
  EXPECT_TRUE(owned_[1].view() == first.view());
  EXPECT_TRUE(owned_[0].view() == MessageView());
}

TEST_F(OwnedMessageTest, MovedCallResultsKeepTheirMessagesAndTexts) {
  std::vector<CallResult> results;
  const auto keep = [&](CallResult result) { results.push_back(std::move(result)); };
  b_->raft.on_call_append = [](NodeId, GroupId, const MessageView& append,
                               CallResponder responder) {
    if (append.index % 2 == 0) {
      return std::move(responder).Fail(CallStatus::kServerError, std::to_string(append.index));
    }
    std::move(responder).Reply(TestMessage(MessageType::kAppResp, append.index));
  };
  for (uint64_t index = 0; index < 20; ++index) {
    a_->CallAppend(2, /*group=*/0, TestAppend(index).view(), {}, /*deadline_ms=*/0, keep);
    ASSERT_TRUE(cluster_.RunUntil([&] { return results.size() == index + 1; }));
  }
  for (uint64_t index = 0; index < 20; index += 2) {
    EXPECT_EQ(results[index].text, std::to_string(index));
    EXPECT_EQ(results[index + 1].message->index, index + 1);
  }
}

// A message with its own bytes. Its shape depends on its number, and covers each encoding: single
// entries, runs, long appends, entries without data, other terms, fragments and snapshots.
class NumberedMessage {
 public:
  NumberedMessage(size_t number, uint64_t* last_index)
      : data_(number % 11 == 0   ? 0
              : number % 53 == 0 ? 70000
                                 : number,
              static_cast<char>(number)) {
    view_ = TestMessage(MessageType::kApp, *last_index);
    view_.term = view_.log_term = 1 + number / 17;
    if (number % 29 == 28) {
      snapshot_.metadata = data_;
      view_.type = MessageType::kSnap;
      view_.snapshot = &snapshot_;
      return;
    }
    entries_.resize(number % 31 == 30 ? 100 : number % 7 == 6 ? 5 : 1);
    for (EntryView& entry : entries_) {
      entry.term = view_.term;
      entry.index = ++*last_index;
      entry.data = data_;
    }
    view_.entries = entries_;
  }
  const MessageView& view() const { return view_; }

 private:
  const std::string data_;
  std::vector<EntryView> entries_;
  SnapshotView snapshot_;
  MessageView view_;
};

// The parameters are Options::merge_runs and Options::leased_bytes_max.
class QueuedViewTest : public ::testing::TestWithParam<std::tuple<bool, uint64_t>> {
 protected:
  void SetUp() override {
    Options options = FakeOptions(2);
    std::tie(options.merge_runs, options.leased_bytes_max) = GetParam();
    options.receive_window_bytes = 512 * 1024;
    b_ = cluster_.Add(options);
    b_->raft.on_message = [this](NodeId, GroupId, const MessageView& message, Lease* lease) {
      queue_.emplace_back(message, std::move(*lease));
    };
    ASSERT_TRUE(cluster_.Connect(a_, b_));
  }
  uint64_t Acknowledged() const { return a_->Describe(2).ledger.acknowledged.messages; }

  FakeCluster cluster_;
  std::vector<std::pair<MessageView, Lease>> queue_;
  FakeNode* const a_ = cluster_.Add(1);
  FakeNode* b_ = nullptr;
};

TEST_P(QueuedViewTest, CopyOfAViewIsValidWhileItsLeaseIsKept) {
  std::deque<NumberedMessage> sent;
  std::vector<EntryView> entries;
  std::vector<SnapshotView> snapshots;
  uint64_t last_index = 0;
  for (size_t number = 0; number < 300; ++number) {
    const MessageView& view = sent.emplace_back(number, &last_index).view();
    entries.insert(entries.end(), view.entries.begin(), view.entries.end());
    if (view.snapshot != nullptr) snapshots.push_back(*view.snapshot);
    ASSERT_EQ(a_->Send(2, /*group=*/0, view), SendResult::kAccepted);
    if (number % 5 == 0) cluster_.Settle();
  }
  ASSERT_TRUE(cluster_.RunUntil([&] { return Acknowledged() == sent.size(); }));
  b_->Stop();
  std::vector<EntryView> queued_entries;
  std::vector<SnapshotView> queued_snapshots;
  for (const auto& [view, lease] : queue_) {
    queued_entries.insert(queued_entries.end(), view.entries.begin(), view.entries.end());
    if (view.snapshot != nullptr) queued_snapshots.push_back(*view.snapshot);
  }
  EXPECT_TRUE(queued_entries == entries);
  EXPECT_TRUE(queued_snapshots == snapshots);
}

TEST_P(QueuedViewTest, KeptLeaseIsNotChargedForTheArraysOfOtherMessages) {
  b_->raft.on_message = [this](NodeId, GroupId group, const MessageView& message, Lease* lease) {
    if (group == 1) queue_.emplace_back(message, lease->Share());
  };
  a_->Send(2, /*group=*/1, TestAppend(1, "kept").view());
  for (uint64_t i = 0; i < 1000; ++i) a_->Send(2, /*group=*/0, TestAppend(i, "x").view());
  ASSERT_TRUE(cluster_.RunUntil([&] { return Acknowledged() == 1001; }));
  EXPECT_EQ(queue_.at(0).first.entries[0].data, "kept");
  EXPECT_LT(b_->Describe(1).leased_bytes, 500 * sizeof(EntryView));
}

TEST_P(QueuedViewTest, ArraysCountForTheLimitAndCloseNoLink) {
  constexpr size_t kEntries = 5000;
  constexpr uint64_t kAppends = 200;
  std::vector<EntryView> entries(kEntries, {/*term=*/1, 0, EntryType::kNormal, 0, "1234", {}});
  for (uint64_t last = 0; last < kAppends * kEntries;) {
    MessageView append = TestMessage(MessageType::kApp, last);
    append.term = append.log_term = 1;
    for (EntryView& entry : entries) entry.index = ++last;
    append.entries = entries;
    ASSERT_EQ(a_->Send(2, /*group=*/0, append), SendResult::kAccepted);
  }
  cluster_.RunFor(2000);
  size_t kept = 0;
  for (const auto& [view, lease] : queue_) kept += view.entries.size();
  EXPECT_GE(b_->Describe(1).leased_bytes, kept * sizeof(EntryView));
  EXPECT_LT(kept, kAppends * kEntries);
  EXPECT_TRUE(cluster_.RunUntil([&] { return queue_.clear(), Acknowledged() == kAppends; }));
  EXPECT_THAT(b_->raft.downs, ::testing::IsEmpty());
  queue_.clear();
  EXPECT_EQ(b_->Describe(1).leased_bytes, 0u);
}

// Over half of the lower limit, messages are copied.
INSTANTIATE_TEST_SUITE_P(Options, QueuedViewTest,
                         ::testing::Combine(::testing::Bool(),
                                            ::testing::Values(1 << 20, 16 << 20)));

}  // namespace
}  // namespace hawser
