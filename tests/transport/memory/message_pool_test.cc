// Tests that accepted messages are copied completely, and that a Hold avoids copying the payload.

#include "transport/memory/message_pool.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "tests/support/resident_bytes.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

class MessagePoolTest : public ::testing::Test {
 protected:
  // Copies `message` and compares the copy with it.
  void ExpectCopied(const MessageView& message) {
    QueuedMessage* queued = pool_.Make(message, Hold());
    ASSERT_NE(queued, nullptr);
    EXPECT_TRUE(queued->view == message);
    EXPECT_EQ(queued->payload_bytes, PayloadBytes(message));
    pool_.Release(queued);
  }

  // Returns 32 MiB of messages, between which the application allocates memory that it keeps.
  std::vector<QueuedMessage*> Burst() {
    std::vector<QueuedMessage*> burst(8192);
    for (QueuedMessage*& each : burst) {
      each = pool_.Make(append_.view(), Hold(), /*on_loop_thread=*/true);
      of_application_.emplace_back(200, 'a');
    }
    return burst;
  }
  void TrimForAPeriod() {
    now_ns_ += MessagePool::kTrimNs;
    while (pool_.Trim(now_ns_) != 0) continue;
  }

  const TestAppend append_{1, std::string(3600, 'b')};
  std::vector<std::string> of_application_;
  int64_t now_ns_ = 0;
  MessagePool pool_;
};

TEST_F(MessagePoolTest, PayloadIsCopiedWithoutAHold) {
  std::string data = "data";
  std::string context = "context";
  EntryView entry;
  entry.data = data;
  MessageView message = TestMessage(MessageType::kApp, 5);
  message.entries = absl::MakeConstSpan(&entry, 1);
  message.context = context;
  QueuedMessage* queued = pool_.Make(message, Hold());
  data = "xxxx";
  context = "yyyyyyy";
  entry = EntryView();
  EXPECT_EQ(queued->view.entries[0].data, "data");
  EXPECT_EQ(queued->view.context, "context");
  EXPECT_EQ(queued->view.index, 5u);
  EXPECT_EQ(queued->payload_bytes, 11u);
  pool_.Release(queued);
}

TEST_F(MessagePoolTest, AbsentFieldsStayDifferentFromEmptyOnes) {
  for (const bool present : {false, true}) {
    const absl::string_view empty = present ? absl::string_view("") : absl::string_view();
    EntryView entry;
    entry.data = empty;
    SnapshotView snapshot;
    snapshot.data = snapshot.metadata = empty;
    MessageView message = TestMessage(MessageType::kSnap);
    message.entries = absl::MakeConstSpan(&entry, 1);
    message.snapshot = &snapshot;
    message.context = empty;
    QueuedMessage* queued = pool_.Make(message, Hold());
    EXPECT_EQ(queued->view.entries[0].data.data() != nullptr, present);
    EXPECT_EQ(queued->view.snapshot->data.data() != nullptr, present);
    EXPECT_EQ(queued->view.snapshot->metadata.data() != nullptr, present);
    EXPECT_EQ(queued->view.context.data() != nullptr, present);
    EXPECT_TRUE(queued->view == message);
    pool_.Release(queued);
  }
}

TEST_F(MessagePoolTest, AllFieldsOfAllTypesAreCopied) {
  std::vector<EntryView> entries(3);
  for (size_t i = 0; i < entries.size(); ++i) {
    entries[i].term = i;
    entries[i].index = 10 + i;
    entries[i].type = static_cast<EntryType>(i);
    entries[i].zero_fields = 1;
    entries[i].data = "entry";
    entries[i].unknown_fields = "\xa0\x01\x05";
  }
  SnapshotView snapshot;
  snapshot.data = "data";
  snapshot.metadata = "metadata";
  snapshot.unknown_fields = "unknown";
  const absl::string_view responses[] = {"one", "", "three"};
  for (int type = 0; type < kMessageTypeCount; ++type) {
    MessageView message;
    message.type = static_cast<MessageType>(type);
    message.reject = true;
    message.zero_fields = 2;
    message.to = 1;
    message.from = 2;
    message.term = 3;
    message.log_term = 4;
    message.index = 5;
    message.commit = 6;
    message.reject_hint = 7;
    message.vote = 8;
    message.entries = entries;
    message.context = "context";
    message.snapshot = &snapshot;
    message.responses = responses;
    message.unknown_fields = "more";
    ExpectCopied(message);
  }
}

TEST_F(MessagePoolTest, WithAHoldOnlyTheStructsAreCopied) {
  HoldCounter holds;
  const std::string data(100, 'd');
  QueuedMessage* queued = nullptr;
  {
    std::vector<EntryView> entries(50);
    for (EntryView& entry : entries) entry.data = data;
    MessageView message = TestMessage(MessageType::kApp);
    message.entries = entries;
    queued = pool_.Make(message, holds.Next());
    for (EntryView& entry : entries) entry = EntryView();
  }
  ASSERT_EQ(queued->view.entries.size(), 50u);
  for (const EntryView& entry : queued->view.entries) {
    EXPECT_EQ(static_cast<const void*>(entry.data.data()), data.data());
  }
  EXPECT_EQ(queued->payload_bytes, 5000u);
  pool_.Release(queued);
  EXPECT_EQ(holds.released(), 0);
  pool_.ReleaseHolds();
  EXPECT_EQ(holds.released(), 1);
}

TEST_F(MessagePoolTest, FreedMessageIsReused) {
  const TestAppend append(1);
  for (const bool on_loop_thread : {false, true}) {
    QueuedMessage* first = pool_.Make(append.view(), Hold(), on_loop_thread);
    pool_.Release(first);
    pool_.ShareReleased();
    // The loop thread has messages of its own.
    QueuedMessage* other = pool_.Make(append.view(), Hold(), !on_loop_thread);
    QueuedMessage* second = pool_.Make(append.view(), Hold(), on_loop_thread);
    EXPECT_NE(first, other);
    EXPECT_EQ(first, second);
    EXPECT_TRUE(second->hold.empty());
    EXPECT_EQ(second->admission, nullptr);
    pool_.Release(second);
    pool_.Release(other);
  }
}

TEST_F(MessagePoolTest, MessagesOfAllSizesAreCopied) {
  for (size_t bytes = 1; bytes < 5u << 20; bytes = bytes * 3 + 1) {
    ExpectCopied(TestAppend(1, std::string(bytes, 'b')).view());
  }
}

TEST_F(MessagePoolTest, PinnedPayloadStaysUntilTheLinkHasReadIt) {
  HoldCounter holds;
  const TestAppend append(1);
  QueuedMessage* const queued = pool_.Make(append.view(), holds.Next());
  const Hold pins[] = {MessagePool::Pin(queued), MessagePool::Pin(queued)};
  pins[0].release(pins[0].argument);
  pool_.Release(queued);
  EXPECT_FALSE(pool_.has_due_holds());
  pins[1].release(pins[1].argument);
  EXPECT_EQ(holds.released(), 0);
  pool_.ReleaseHolds();
  EXPECT_EQ(holds.released(), 1);
}

TEST_F(MessagePoolTest, ThreadsMakeMessagesAtTheSameTime) {
  const TestAppend append(1);
  std::vector<QueuedMessage*> made(200);
  std::thread other([&] {
    for (QueuedMessage*& message : made) message = pool_.Make(append.view(), Hold());
  });
  for (int i = 0; i < 200; ++i) pool_.Release(pool_.Make(append.view(), Hold()));
  other.join();
  for (QueuedMessage* message : made) {
    EXPECT_TRUE(message->view == append.view());
    pool_.Release(message);
  }
}

TEST_F(MessagePoolTest, RareFieldsOutliveTheOriginal) {
  std::string text = "text";
  EntryView entry;
  entry.unknown_fields = text;
  SnapshotView snapshot;
  snapshot.metadata = snapshot.unknown_fields = text;
  absl::string_view response = text;
  MessageView message = TestMessage(MessageType::kSnap);
  message.entries = absl::MakeConstSpan(&entry, 1);
  message.snapshot = &snapshot;
  message.responses = absl::MakeConstSpan(&response, 1);
  QueuedMessage* const queued = pool_.Make(message, Hold());
  text = "xxxx";
  EXPECT_EQ(queued->view.entries[0].unknown_fields, "text");
  EXPECT_EQ(queued->view.snapshot->metadata, "text");
  EXPECT_EQ(queued->view.snapshot->unknown_fields, "text");
  EXPECT_EQ(queued->view.responses[0], "text");
  pool_.Release(queued);
}

TEST_F(MessagePoolTest, AllSizesTogetherKeepLimitedMemory) {
  // Each burst has another size of copies, and is as large as the limit.
  constexpr size_t kFirstBytes = size_t{1} << 20;
  for (const size_t bytes : {kFirstBytes, kFirstBytes / 2}) {
    const TestAppend append(1, std::string(bytes * 3 / 4, 'b'));
    std::vector<QueuedMessage*> burst(MessagePool::kKeptBytesMax / bytes);
    for (QueuedMessage*& each : burst) each = pool_.Make(append.view(), Hold());
    for (QueuedMessage* const each : burst) pool_.Release(each);
    pool_.ShareReleased();
  }
  EXPECT_EQ(pool_.Trim(MessagePool::kTrimNs), 0);
  EXPECT_EQ(pool_.Trim(2 * MessagePool::kTrimNs), MessagePool::kKeptBytesMax / kFirstBytes);
}

TEST_F(MessagePoolTest, DiscardReleasesTheHold) {
  HoldCounter holds;
  MessagePool::Discard(pool_.Make(TestAppend(1).view(), holds.Next()));
  EXPECT_EQ(holds.released(), 1);
}

TEST_F(MessagePoolTest, TrimFreesWhatABurstHasLeftInStepsAndKeepsWhatIsUsed) {
  constexpr int64_t kPeriod = MessagePool::kTrimNs;
  const MessageView message = TestMessage(MessageType::kHeartbeat);
  int64_t now_ns = 0;
  for (const bool on_loop_thread : {false, true}) {
    std::vector<QueuedMessage*> burst(MessagePool::kTrimmedMax + 11);
    for (QueuedMessage*& each : burst) each = pool_.Make(message, Hold(), on_loop_thread);
    for (QueuedMessage* const each : burst) pool_.Release(each);
    EXPECT_EQ(pool_.Trim(now_ns += kPeriod), 0);
    pool_.Release(pool_.Make(message, Hold(), on_loop_thread));
    EXPECT_EQ(pool_.Trim(now_ns + kPeriod - 1), 0);
    EXPECT_EQ(pool_.Trim(now_ns += kPeriod), MessagePool::kTrimmedMax);
    EXPECT_EQ(pool_.Trim(now_ns), 10);
    EXPECT_EQ(pool_.Trim(now_ns += kPeriod), 1);
  }
}

TEST_F(MessagePoolTest, TrimItselfReturnsABurstToTheSystem) {
  for (QueuedMessage* const each : Burst()) pool_.Release(each);
  TrimForAPeriod();
  const size_t before = ResidentBytes();
  TrimForAPeriod();
  EXPECT_LT(ResidentBytes() + (size_t{24} << 20), before);
}

TEST_F(MessagePoolTest, FewMessagesInUseDoNotKeepTheMemoryOfABurst) {
  std::vector<QueuedMessage*> messages = Burst();
  std::shuffle(messages.begin(), messages.end(), std::mt19937(1));
  for (QueuedMessage* const each : messages) pool_.Release(each);
  const size_t before = ResidentBytes();
  messages.resize(200);
  for (int period = 0; period < 4; ++period) {
    for (QueuedMessage*& each : messages) each = pool_.Make(append_.view(), Hold(), true);
    for (QueuedMessage* const each : messages) pool_.Release(each);
    TrimForAPeriod();
  }
  EXPECT_LT(ResidentBytes() + (size_t{24} << 20), before);
}

TEST_F(MessagePoolTest, BurstsOfSeveralThreadsShareNoMemory) {
  const auto bursts = [this](char filler) {
    for (size_t bytes = 100; bytes < 500000; bytes *= 3) {
      const TestAppend append(1, std::string(bytes, filler));
      std::vector<QueuedMessage*> burst((4 << 20) / (bytes + 400));
      for (QueuedMessage*& each : burst) each = pool_.Make(append.view(), Hold());
      for (QueuedMessage* const each : burst) {
        EXPECT_TRUE(each->view == append.view());
        MessagePool::Discard(each);
      }
    }
  };
  std::thread other(bursts, 'a');
  bursts('b');
  other.join();
}

}  // namespace
}  // namespace hawser
