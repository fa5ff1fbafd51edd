// Tests that a run stands only for messages that a Raft handles alike, together or one by one.

#include "transport/stream/batch_runs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

using ::testing::ElementsAre;

class BatchRunsTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kTerm = 5;

  BatchMessage& Add(MessageType type, NodeId node, uint64_t index) {
    BatchMessage& added = batch_.emplace_back();
    added.node = added.message.to = node;
    added.message.type = type;
    added.message.term = kTerm;
    added.message.index = index;
    return added;
  }

  // Adds an append with the entry behind `index`.
  BatchMessage& AddAppend(NodeId node, uint64_t index, size_t bytes = 1) {
    BatchMessage& added = Add(MessageType::kApp, node, index);
    EntryView& entry = entries_.emplace_back();
    entry.term = added.message.log_term = kTerm;
    entry.index = index + 1;
    entry.data = absl::string_view(data_).substr(0, bytes);
    added.message.entries = {&entry, 1};
    return added;
  }

  // Returns "NODE:INDEX+ENTRIES@COMMIT" for each message that is sent. Refuses those for `refused`.
  std::vector<std::string> Send(NodeId refused = 0) {
    std::vector<std::string> sent;
    SendInRuns(absl::MakeSpan(batch_), [&](const BatchMessage& first, const MessageView& view) {
      sent.push_back(
          absl::StrCat(first.node, ":", view.index, "+", view.entries.size(), "@", view.commit));
      for (size_t i = 0; i < view.entries.size(); ++i) {
        EXPECT_EQ(view.entries[i].index, view.index + 1 + i);
      }
      return first.node == refused ? SendResult::kQueueBytes : SendResult::kAccepted;
    });
    return sent;
  }

  const std::string data_ = std::string(kRunBytesMax, 'd');
  std::deque<EntryView> entries_;
  std::vector<BatchMessage> batch_;
};

TEST_F(BatchRunsTest, AppendsToEachFollowerBecomeOneWithTheLastCommitIndex) {
  for (const uint64_t index : {10, 11, 12}) {
    for (const NodeId node : {2, 3}) AddAppend(node, index).message.commit = index - 3;
  }
  BatchMessage& notice = Add(MessageType::kApp, 2, 13);
  notice.message.log_term = kTerm;
  notice.message.commit = 10;
  EXPECT_THAT(Send(/*refused=*/3), ElementsAre("2:10+3@10", "3:10+3@9"));
  for (const BatchMessage& each : batch_) {
    EXPECT_EQ(each.result, each.node == 3 ? SendResult::kQueueBytes : SendResult::kAccepted);
  }
}

TEST_F(BatchRunsTest, OnlyTheLastSuccessfulResponseTravels) {
  for (const uint64_t index : {1, 2, 3}) Add(MessageType::kAppResp, 1, index);
  Add(MessageType::kAppResp, 1, 9).message.reject = true;
  for (const uint64_t index : {4, 5, 2}) Add(MessageType::kAppResp, 1, index);
  EXPECT_THAT(Send(), ElementsAre("1:3+0@0", "1:9+0@0", "1:5+0@0", "1:2+0@0"));
}

TEST_F(BatchRunsTest, RunsEndAtTheirLimits) {
  for (uint64_t index = 0; index < kRunEntriesMax + 2; ++index) AddAppend(2, index);
  for (uint64_t index = 0; index < 3; ++index) AddAppend(3, index, kRunBytesMax / 2);
  EXPECT_THAT(Send(), ElementsAre("2:0+16@0", "2:16+2@0", "3:0+2@0", "3:2+1@0"));
}

TEST_F(BatchRunsTest, NoAppendOvertakesAnotherMessageToItsNode) {
  AddAppend(2, 10);
  Add(MessageType::kHeartbeat, 2, 0);
  AddAppend(2, 11);
  EXPECT_THAT(Send(), ElementsAre("2:10+1@0", "2:0+0@0", "2:11+1@0"));
}

TEST_F(BatchRunsTest, EntriesKeepTheirFurtherFields) {
  AddAppend(2, 10);
  AddAppend(2, 11);
  entries_.back().unknown_fields = "\x30\x01";
  int sent = 0;
  SendInRuns(absl::MakeSpan(batch_), [&](const BatchMessage&, const MessageView& view) {
    ++sent;
    EXPECT_THAT(view.entries, ElementsAre(entries_[0], entries_[1]));
    return SendResult::kAccepted;
  });
  EXPECT_EQ(sent, 1);
}

TEST_F(BatchRunsTest, AppendsStayApartIfAFollowerCouldTellTheDifference) {
  const std::vector<std::function<void(BatchMessage&, BatchMessage&)>> changes = {
      [](BatchMessage& a, BatchMessage&) { a.message.log_term = kTerm - 1; },
      [](BatchMessage& a, BatchMessage& b) { a.message.commit = b.message.commit = 11; },
      [](BatchMessage& a, BatchMessage&) { a.message.commit = 1; },
      [](BatchMessage& a, BatchMessage&) { a.message.context = "context"; },
      [](BatchMessage& a, BatchMessage&) { a.hold.release = [](void*) {}; },
      [](BatchMessage&, BatchMessage& b) { b.hold.release = [](void*) {}; },
      [](BatchMessage&, BatchMessage& b) { b.message.unknown_fields = "\x70\x01"; },
      [](BatchMessage&, BatchMessage& b) { b.message.term = kTerm + 1; },
      [](BatchMessage&, BatchMessage& b) { b.message.to = 7; },
      [](BatchMessage&, BatchMessage& b) { b.group = 1; },
      [this](BatchMessage&, BatchMessage&) { entries_.back().type = EntryType::kConfChange; },
      [this](BatchMessage&, BatchMessage& b) { entries_.back().index = ++b.message.index + 1; }};
  for (const auto& change : changes) {
    batch_.clear();
    AddAppend(2, 10);
    AddAppend(2, 11);
    ASSERT_EQ(Send().size(), 1);
    change(batch_[0], batch_[1]);
    EXPECT_EQ(Send().size(), 2) << "change " << &change - changes.data();
  }
}

}  // namespace
}  // namespace hawser
