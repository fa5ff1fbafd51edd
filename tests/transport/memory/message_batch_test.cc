// Tests that the messages of a batch share memory, and that each stays valid until its release.

#include "transport/memory/message_batch.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace hawser {
namespace {

MessageView AppendOf(const EntryView& entry) {
  MessageView append;
  append.type = MessageType::kApp;
  append.entries = {&entry, 1};
  return append;
}

TEST(MessageBatchTest, MessagesStayValidWhileOthersLeaveAndTheirMemoryIsUsedAgain) {
  MessagePool pool;
  std::minstd_rand random(1);
  std::vector<std::pair<QueuedMessage*, std::string>> queued;
  for (int round = 0; round < 20; ++round) {
    MessageBatch batch(&pool);
    for (int i = 0; i < 500; ++i) {
      const std::string data(random() % 900, static_cast<char>(random()));
      EntryView entry;
      entry.data = data;
      const NodeId node = random() % (1 + round);
      queued.emplace_back(batch.Add(node, Lane::kAppend, AppendOf(entry), Hold()), data);
    }
    ASSERT_EQ(batch.messages().size(), 500);
    std::shuffle(queued.begin(), queued.end(), random);
    for (const size_t kept = round == 19 ? 0 : 50; queued.size() > kept; queued.pop_back()) {
      ASSERT_EQ(queued.back().first->view.entries[0].data, queued.back().second);
      pool.Release(queued.back().first);
    }
    pool.ShareReleased();
  }
}

TEST(MessageBatchTest, PiecesServeOneQueueAndAreUsedAgain) {
  MessagePool pool;
  EntryView entry;
  entry.data = "8 bytes.";
  constexpr ptrdiff_t kStride = 8 + sizeof(QueuedMessage) + sizeof(EntryView) + 8;
  std::set<const void*> addresses;
  for (int round = 0; round < 3; ++round) {
    MessageBatch batch(&pool);
    std::vector<QueuedMessage*> copies(40);
    for (size_t i = 0; i < copies.size(); ++i) {
      copies[i] = batch.Add(/*node=*/i % 2, Lane::kAppend, AppendOf(entry), Hold());
    }
    for (size_t i = 32; i + 2 < copies.size(); ++i) {
      EXPECT_EQ(reinterpret_cast<char*>(copies[i + 2]) - reinterpret_cast<char*>(copies[i]),
                kStride);
    }
    addresses.insert(copies.begin(), copies.end());
    for (QueuedMessage* const each : copies) pool.Release(each);
    pool.ShareReleased();
  }
  EXPECT_EQ(addresses.size(), 40);
}

TEST(MessageBatchTest, HeartbeatsKeepNoPieceFromBeingFreed) {
  MessagePool pool;
  MessageBatch batch(&pool);
  MessageView heartbeat;
  heartbeat.type = MessageType::kHeartbeat;
  std::vector<QueuedMessage*> copies(40);
  for (QueuedMessage*& each : copies) each = batch.Add(1, Lane::kUrgent, heartbeat, Hold());
  for (QueuedMessage* const each : copies) {
    EXPECT_EQ(each->size_class, 0);
    pool.Release(each);
  }
}

}  // namespace
}  // namespace hawser
