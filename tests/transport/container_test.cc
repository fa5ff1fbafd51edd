// Tests that messages and content stay within the free memory of a container.

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <string>

#include "base/large_blocks.h"
#include "tests/support/fake_node.h"
#include "tests/support/imitated_container.h"
#include "tests/support/test_messages.h"
#include "transport/content_io.h"

namespace hawser {
namespace {

constexpr size_t kMiB = size_t{1} << 20;

TEST(ContainerTest, BlockCountsOnceBeforeAndAfterItIsFilled) {
  const ImitatedContainer container(130 * kMiB);
  void* const first = AllocateBlock(64 * kMiB);
  ASSERT_NE(first, nullptr);
  for (const size_t filled : {size_t{0}, 32 * kMiB, 64 * kMiB}) {
    std::memset(first, 'x', filled);
    EXPECT_EQ(AllocateBlock(64 * kMiB), nullptr);
    EXPECT_TRUE(HasMemoryToGrow(0, 40 * kMiB));
  }
  FreeBlock(first, 64 * kMiB);
  EXPECT_TRUE(HasMemoryToGrow(0, 100 * kMiB)) << "an idle block counts as used";
}

TEST(ContainerTest, BlockGrowsOnlyWithinTheFreeMemory) {
  const ImitatedContainer container(64 * kMiB);
  size_t bytes = kMiB;
  void* block = AllocateBlock(bytes);
  for (void* grown; bytes < 100 * kMiB && (grown = GrowBlock(block, bytes, bytes + kMiB));) {
    block = grown;
    bytes += kMiB;
  }
  EXPECT_GT(bytes, 32 * kMiB);
  EXPECT_LT(bytes, 64 * kMiB);
  FreeBlock(block, bytes);
}

TEST(ContainerTest, TwoWritersOfMemoryFailBeforeTheLimit) {
  const std::string segment(kMiB, 'x');
  // With the first size, a string has no room to move. With the second, it has none to fill.
  for (const size_t free_bytes : {88 * kMiB, 120 * kMiB}) {
    const ImitatedContainer container(free_bytes);
    const std::unique_ptr<ContentWriter> writers[] = {WriteMemory(64 * kMiB, nullptr),
                                                      WriteMemory(64 * kMiB, nullptr)};
    absl::Status result;
    int written = 0;
    for (; result.ok(); ++written) {
      writers[written % 2]->Write(segment, Lease(),
                                  [&](const absl::Status& status) { result = status; });
      ASSERT_FALSE(container.IsExceeded());
    }
    EXPECT_EQ(result.message(), "there is no memory for the content");
    EXPECT_GT(written, 60);
  }
}

TEST(ContainerTest, GrowthOfAllBuffersIsCheckedAfterARefusal) {
  const ImitatedContainer container(kMiB);
  size_t granted = 0;
  for (int i = 0; i < 100; ++i) granted += HasMemoryToGrow(kMiB, 2 * kMiB) ? kMiB : 0;
  EXPECT_LT(granted, kCheckedBytesMin);
}

TEST(ContainerTest, GrowthIsCheckedOnceForEveryEightMiB) {
  const ImitatedContainer container(100 * kMiB);
  ASSERT_TRUE(HasMemoryToGrow(0, kCheckedBytesMin));
  const int files_per_check = container.opened_files();
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(HasMemoryToGrow(0, 4 * kMiB));
  EXPECT_EQ(container.opened_files(), files_per_check);
  for (int i = 0; i < 3 * 8; ++i) ASSERT_TRUE(HasMemoryToGrow(kMiB, 2 * kMiB));
  EXPECT_EQ(container.opened_files(), (1 + 3) * files_per_check);
}

TEST(ContainerTest, ContentWithoutAHoldIsNotCopiedBeyondTheLimit) {
  const std::string content(64 * kMiB, 'x');
  const ImitatedContainer container(48 * kMiB);
  absl::Status result;
  ReadMemory(content, Hold())->Read([&](const absl::StatusOr<ContentSegment>& segment) {
    result = segment.status();
    if (segment.ok()) segment->hold.release(segment->hold.argument);
  });
  EXPECT_TRUE(absl::IsResourceExhausted(result)) << result;
}

class ContainerPeerTest : public ::testing::Test {
 protected:
  void SetUp() override {
    b_->raft.on_message = [this](NodeId, GroupId group, const MessageView&, Lease*) {
      ++(group == 1 ? large_ : small_);
    };
    ASSERT_TRUE(cluster_.Connect(a_, b_));
    cluster_.RunFor(1000);
  }
  // Sends `large` and a small append of another group every 100 ms, like a Raft that repeats.
  void RepeatUntilItArrives(const TestAppend& large) {
    for (uint64_t i = 0; i < 50 && large_ == 0; ++i) {
      a_->Send(2, 1, large.view(), holds_.Next());
      a_->Send(2, 2, TestAppend(i).view());
      cluster_.RunFor(100);
    }
  }

  HoldCounter holds_;
  int large_ = 0;
  int small_ = 0;
  FakeCluster cluster_;
  FakeNode* const a_ = cluster_.Add(FakeOptions(1));
  FakeNode* const b_ = cluster_.Add(FakeOptions(2));
};

TEST_F(ContainerPeerTest, EntryWaitsUntilThreeCopiesFit) {
  const TestAppend large(1, std::string(64 * kMiB, 'x'));
  {
    const ImitatedContainer container(180 * kMiB);
    RepeatUntilItArrives(large);
    EXPECT_EQ(large_, 0);
    EXPECT_GE(small_, 45);
    EXPECT_EQ(a_->Describe(2).disconnects, 1u);
  }
  const ImitatedContainer container(280 * kMiB);
  cluster_.RunFor(40000);
  RepeatUntilItArrives(large);
  EXPECT_GT(large_, 0);
}

TEST_F(ContainerPeerTest, LimitedPeerReadsTheFreeMemoryOnceASecond) {
  const TestAppend large(1, std::string(64 * kMiB, 'x'));
  const ImitatedContainer container(40 * kMiB);
  ASSERT_TRUE(HasMemoryToGrow(0, kCheckedBytesMin));
  // A check that fails also reads memory.stat.
  const int files_per_check = 2 * container.opened_files();
  RepeatUntilItArrives(large);
  ASSERT_EQ(large_, 0);
  const int before = container.opened_files();
  cluster_.RunFor(10000);
  EXPECT_GT(container.opened_files(), before);
  EXPECT_LE(container.opened_files() - before, 10 * files_per_check);
}

TEST_F(ContainerPeerTest, FullCacheOfFilesRefusesNoEntry) {
  const TestAppend large(1, std::string(64 * kMiB, 'x'));
  const ImitatedContainer container(280 * kMiB, /*has_full_cache=*/true);
  RepeatUntilItArrives(large);
  EXPECT_GT(large_, 0);
  EXPECT_GT(container.opened_files(), 0);
  EXPECT_EQ(a_->Describe(2).disconnects, 0u);
}

TEST_F(ContainerPeerTest, OrdinaryEntryReadsNoFile) {
  const TestAppend large(1, std::string(4 * kMiB, 'x'));
  const ImitatedContainer container(kMiB);
  RepeatUntilItArrives(large);
  EXPECT_GT(large_, 0);
  EXPECT_EQ(container.opened_files(), 0);
}

}  // namespace
}  // namespace hawser
