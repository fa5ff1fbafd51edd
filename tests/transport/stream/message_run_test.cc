#include "transport/stream/message_run.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace hawser {
namespace {

constexpr uint64_t kRunTerm = 7;
constexpr size_t kEncodedBytes = 10;

// A message with the memory of its entries.
struct RunMessage : DecodedMessage {
  std::vector<EntryView> entries;
};

using Changes = std::map<std::string, std::function<void(RunMessage*)>>;

// Returns changes after which a message cannot be a part of any run.
Changes OtherFields() {
  static const SnapshotView snapshot;
  static const absl::string_view nested[] = {"nested"};
  return {
      {"reject", [](RunMessage* m) { m->message.reject = true; }},
      {"reject_hint", [](RunMessage* m) { m->message.reject_hint = 1; }},
      {"vote", [](RunMessage* m) { m->message.vote = 1; }},
      {"context", [](RunMessage* m) { m->message.context = "x"; }},
      {"empty context", [](RunMessage* m) { m->message.context = ""; }},
      {"snapshot", [](RunMessage* m) { m->message.snapshot = &snapshot; }},
      {"responses", [](RunMessage* m) { m->message.responses = nested; }},
      {"unknown fields", [](RunMessage* m) { m->message.unknown_fields = "x"; }},
      {"call", [](RunMessage* m) { m->message.zero_fields = kCallBit; }},
      {"type", [](RunMessage* m) { m->message.type = MessageType::kProp; }},
  };
}

// Returns changes after which a message belongs to another run.
Changes OtherRun() {
  return {
      {"group", [](RunMessage* m) { ++m->group; }},
      {"from", [](RunMessage* m) { ++m->message.from; }},
      {"to", [](RunMessage* m) { ++m->message.to; }},
      {"term", [](RunMessage* m) { ++m->message.term; }},
      {"log_term", [](RunMessage* m) { ++m->message.log_term; }},
      {"lower index", [](RunMessage* m) { --m->message.index; }},
      {"lower commit", [](RunMessage* m) { --m->message.commit; }},
      {"zero_fields", [](RunMessage* m) { m->message.zero_fields = 1 << 10; }},
  };
}

class MessageRunTest : public ::testing::Test {
 protected:
  RunMessage& Response(uint64_t index) {
    RunMessage& made = messages_.emplace_back();
    made.group = 3;
    made.bytes = kEncodedBytes;
    made.message.type = MessageType::kAppResp;
    made.message.from = 1;
    made.message.to = 2;
    made.message.term = kRunTerm;
    made.message.index = index;
    made.message.commit = 5;
    return made;
  }
  // Returns an append with `count` entries of 4 bytes that follow the entry `index`.
  RunMessage& Append(uint64_t index, size_t count, uint64_t commit = 5) {
    RunMessage& made = Response(index);
    made.message.type = MessageType::kApp;
    made.message.log_term = kRunTerm;
    made.message.commit = commit;
    made.entries.resize(count);
    for (EntryView& entry : made.entries) {
      entry.term = kRunTerm;
      entry.index = ++index;
      entry.data = "data";
    }
    made.message.entries = made.entries;
    return made;
  }

  // Expects that `next` does not continue a run of `first`, and leaves that run as it is.
  static void ExpectNotContinued(const RunMessage& first, const RunMessage& next) {
    MessageRun run((CodecLimits()));
    ASSERT_TRUE(run.Begin(first));
    EXPECT_FALSE(run.Continue(next));
    EXPECT_EQ(run.Merged().message, first.message);
    EXPECT_EQ(run.originals().messages, 1u);
  }

  std::deque<RunMessage> messages_;
  MessageRun run_{CodecLimits()};
};

TEST_F(MessageRunTest, AppendsWithAnyNumberOfEntriesBecomeOne) {
  ASSERT_TRUE(run_.Begin(Append(10, 0, 5)));
  ASSERT_TRUE(run_.Continue(Append(10, 1, 5)));
  ASSERT_TRUE(run_.Continue(Append(11, 3, 6)));
  ASSERT_TRUE(run_.Continue(Append(14, 0, 9)));
  EXPECT_EQ(run_.Merged().group, 3u);
  EXPECT_EQ(run_.Merged().message, Append(10, 4, 9).message);
  EXPECT_EQ(run_.originals(), (Tally{4, 16}));
}

TEST_F(MessageRunTest, RunDoesNotReferToTheArraysOfItsMessages) {
  RunMessage& first = Append(10, 2);
  ASSERT_TRUE(run_.Begin(first));
  first.entries[0] = first.entries[1] = EntryView();
  EXPECT_EQ(run_.Merged().message, Append(10, 2).message);
}

TEST_F(MessageRunTest, RunAcrossTermsOfEntriesKeepsTheFirstLogTerm) {
  RunMessage& first = Append(10, 1);
  first.message.log_term = 4;
  first.entries[0].term = 5;
  ASSERT_TRUE(run_.Begin(first));
  RunMessage& next = Append(11, 1);
  for (const uint64_t wrong : {uint64_t{4}, kRunTerm}) {
    next.message.log_term = wrong;
    EXPECT_FALSE(run_.Continue(next));
  }
  next.message.log_term = 5;
  ASSERT_TRUE(run_.Continue(next));
  EXPECT_EQ(run_.Merged().message.log_term, 4u);
}

TEST_F(MessageRunTest, AppendBehindAGapEndsTheRun) {
  ExpectNotContinued(Append(10, 1), Append(12, 1));
}

TEST_F(MessageRunTest, LastOfResponsesRemains) {
  ASSERT_TRUE(run_.Begin(Response(10)));
  ASSERT_TRUE(run_.Continue(Response(10)));
  RunMessage& last = Response(12);
  ++last.message.commit;
  ASSERT_TRUE(run_.Continue(last));
  EXPECT_EQ(run_.Merged().message, last.message);
  EXPECT_EQ(run_.originals(), (Tally{3, 0}));
}

TEST_F(MessageRunTest, AppendsAndResponsesAreNotMixed) {
  RunMessage& response = Response(10);
  response.message.log_term = kRunTerm;
  ExpectNotContinued(Append(10, 0), response);
  ExpectNotContinued(response, Append(10, 0));
}

TEST_F(MessageRunTest, MessageOfAnotherRunEndsTheRun) {
  for (const auto& [name, change] : OtherRun()) {
    SCOPED_TRACE(name);
    RunMessage& append = Append(11, 0);
    change(&append);
    ExpectNotContinued(Append(10, 1), append);
    RunMessage& response = Response(10);
    change(&response);
    ExpectNotContinued(Response(10), response);
  }
}

TEST_F(MessageRunTest, MessageWithOtherFieldsIsInNoRun) {
  for (const auto& [name, change] : OtherFields()) {
    SCOPED_TRACE(name);
    RunMessage& append = Append(11, 1);
    change(&append);
    EXPECT_FALSE(run_.Begin(append));
    ExpectNotContinued(Append(10, 1), append);
    RunMessage& response = Response(11);
    change(&response);
    EXPECT_FALSE(run_.Begin(response));
    ExpectNotContinued(Response(10), response);
  }
}

TEST_F(MessageRunTest, MessageWithUnusualEntriesIsInNoRun) {
  const Changes changes = {
      {"change", [](RunMessage* m) { m->entries[1].type = EntryType::kConfChange; }},
      {"index", [](RunMessage* m) { ++m->entries[1].index; }},
      {"unknown fields", [](RunMessage* m) { m->entries[1].unknown_fields = "x"; }},
      {"response", [](RunMessage* m) { m->message.type = MessageType::kAppResp; }},
  };
  for (const auto& [name, change] : changes) {
    SCOPED_TRACE(name);
    RunMessage& append = Append(11, 2);
    change(&append);
    EXPECT_FALSE(run_.Begin(append));
    ExpectNotContinued(Append(10, 1), append);
  }
}

TEST_F(MessageRunTest, RunEndsAtTheLimitOfEntries) {
  CodecLimits limits;
  limits.entries_max = 4;
  MessageRun run(limits);
  ASSERT_TRUE(run.Begin(Append(10, 2)));
  EXPECT_FALSE(run.Continue(Append(12, 3)));
  EXPECT_TRUE(run.Continue(Append(12, 2)));
  EXPECT_FALSE(run.Continue(Append(14, 1)));
}

TEST_F(MessageRunTest, RunEndsAtTheLimitOfBytes) {
  CodecLimits limits;
  limits.message_bytes_max = 2 * kEncodedBytes;
  MessageRun run(limits);
  ASSERT_TRUE(run.Begin(Append(10, 1)));
  EXPECT_TRUE(run.Continue(Append(11, 1)));
  EXPECT_FALSE(run.Continue(Append(12, 1)));
}

TEST_F(MessageRunTest, RunAfterClearHasNothingOfTheOneBefore) {
  ASSERT_TRUE(run_.Begin(Append(10, 2)));
  run_.Clear();
  EXPECT_TRUE(run_.empty());
  ASSERT_TRUE(run_.Begin(Response(20)));
  EXPECT_EQ(run_.Merged().message, Response(20).message);
  EXPECT_EQ(run_.originals(), (Tally{1, 0}));
}

}  // namespace
}  // namespace hawser
