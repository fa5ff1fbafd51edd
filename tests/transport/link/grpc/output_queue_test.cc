// Tests OutputQueue: the order of bytes, the release of segments, and headers before frames.

#include <gtest/gtest.h>

#include <string>

#include "transport/link/grpc/stream_buffers.h"

namespace hawser {
namespace {

class OutputQueueTest : public ::testing::Test {
 protected:
  static void Count(void* argument) { ++*static_cast<int*>(argument); }

  // Returns a segment with a copy of `text` in a new block.
  OutputSegment Block(absl::string_view text) {
    char* const block = memory_.Allocate(text.size()).data;
    text.copy(block, text.size());
    return {block, text.size(), block, {&Count, &released_}};
  }
  static bool Prepend(OutputQueue* queue, absl::string_view head) {
    char* const space = queue->Prepend(head.size());
    if (space != nullptr) head.copy(space, head.size());
    return space != nullptr;
  }
  static std::string All(OutputQueue* queue) {
    std::string all(queue->bytes(), '\0');
    EXPECT_EQ(queue->CopyFront(absl::MakeSpan(&all[0], all.size())), all.size());
    return all;
  }

  SendMemory memory_;
  OutputQueue queue_{&memory_};
  int released_ = 0;
};

TEST_F(OutputQueueTest, SegmentIsReleasedWithItsLastByte) {
  queue_.Push(Block("hello"));
  queue_.Push(Block("world"));
  queue_.Remove(4);
  EXPECT_EQ(released_, 0);
  queue_.Remove(1);
  EXPECT_EQ(released_, 1);
  EXPECT_EQ(All(&queue_), "world");
  queue_.Clear();
  EXPECT_EQ(released_, 2);
  EXPECT_TRUE(queue_.empty());
}

TEST_F(OutputQueueTest, HeaderIsPrependedInFreeSpaceBeforeBlock) {
  queue_.Push(Block("frame"));
  EXPECT_TRUE(Prepend(&queue_, "head "));
  EXPECT_EQ(All(&queue_), "head frame");
  iovec vectors[4];
  EXPECT_EQ(queue_.Describe(absl::MakeSpan(vectors)), 1u);
  EXPECT_TRUE(Prepend(&queue_, std::string(SendMemory::kHeadBytes - 5, 'h')));
  EXPECT_FALSE(Prepend(&queue_, "h")) << "there is no space left before the block";
}

TEST_F(OutputQueueTest, HeaderIsNotPrependedToSegmentWhoseStartWasMoved) {
  OutputQueue out(&memory_);
  queue_.Push(Block("frame"));
  ASSERT_TRUE(Prepend(&queue_, "12345"));
  queue_.MoveTo(&out, 3);
  EXPECT_FALSE(Prepend(&queue_, "xy"));
  EXPECT_EQ(All(&out), "123");
  queue_.MoveTo(&out, queue_.bytes());
  EXPECT_EQ(All(&out), "12345frame");
  out.Remove(9);
  EXPECT_EQ(released_, 0);
  out.Remove(1);
  EXPECT_EQ(released_, 1);
}

TEST_F(OutputQueueTest, EmptySegmentIsReleasedImmediately) {
  queue_.Push({"", 0, nullptr, {&Count, &released_}});
  EXPECT_EQ(released_, 1);
  EXPECT_TRUE(queue_.empty());
}

TEST_F(OutputQueueTest, FreedBlockIsReused) {
  char* const first = memory_.Allocate(100).data;
  memory_.Free(first);
  EXPECT_EQ(memory_.Allocate(200).data, first);
  memory_.Free(first);
  char* const large = memory_.Allocate(5 << 20).data;
  large[(5 << 20) - 1] = 'x';
  memory_.Free(large);
}

}  // namespace
}  // namespace hawser
