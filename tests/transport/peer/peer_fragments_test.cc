// Tests a message with more fragments than a frame's header can count.

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/support/fake_node.h"
#include "tests/support/test_messages.h"

namespace hawser {
namespace {

constexpr uint32_t kMessageBytesMax = 600u * 1024 * 1024;

Options LargeMessages(NodeId id) {
  Options options = FakeOptions(id);
  options.message_bytes_max = kMessageBytesMax;
  options.append_queue_bytes_max = options.bulk_queue_bytes_max = uint64_t{1} << 30;
  options.tuning.grpc_frame_bytes_max = 8 * 1024;
  return options;
}

TEST(PeerFragmentsTest, NumbersOfFragmentsWrapAround) {
  FakeCluster cluster;
  FakeNode* const a = cluster.Add(LargeMessages(1));
  FakeNode* const b = cluster.Add(LargeMessages(2));
  ASSERT_TRUE(cluster.Connect(a, b));
  // All entries share their data, and a Hold avoids a copy of it.
  constexpr size_t kEntries = 128;
  const std::string data(kMessageBytesMax / kEntries - 100, 'x');
  std::vector<EntryView> entries(kEntries);
  MessageView append = TestMessage(MessageType::kApp);
  append.log_term = 7;
  for (size_t i = 0; i < kEntries; ++i) {
    entries[i].term = 7;
    entries[i].index = i + 1;
    entries[i].data = data;
  }
  append.entries = entries;
  size_t received = 0;
  b->raft.on_message = [&](NodeId, GroupId, const MessageView& message, Lease*) {
    for (const EntryView& entry : message.entries) received += entry.data == data;
  };
  HoldCounter holds;
  ASSERT_EQ(a->Send(2, 0, append, holds.Next()), SendResult::kAccepted);
  cluster.RunUntil([&] { return a->Describe(2).ledger.acknowledged.messages == 1; }, 100000);
  EXPECT_EQ(received, kEntries);
  EXPECT_EQ(holds.released(), 1);
  EXPECT_EQ(a->Describe(2).connects, 1u) << a->Describe(2).reason_text;
  EXPECT_GE(a->Describe(2).frames_sent, 70000u);
}

}  // namespace
}  // namespace hawser
