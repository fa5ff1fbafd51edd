#include "bench/replication/replica_follower.h"

#include <cstdint>
#include <cstdlib>
#include <string>

#include "gtest/gtest.h"
#include "tests/bench/default_workload.h"

namespace hawser::bench {
namespace {

using Verdict = ReplicaFollower::Verdict;

Workload MakeWorkload(int depth, int entries_per_message, int ack_every) {
  Workload workload = DefaultWorkload();
  workload.set_depth(depth);
  workload.set_entries_per_message(entries_per_message);
  workload.set_ack_every(ack_every);
  return workload;
}

Verdict Append(ReplicaFollower* follower, uint64_t first_index, int entries = 1,
               size_t entry_bytes = 64) {
  follower->BeginAppend(first_index - 1);
  for (int i = 0; i < entries; ++i) {
    follower->OnEntry(first_index + static_cast<uint64_t>(i), std::string(entry_bytes, 'x'));
  }
  return follower->EndAppend();
}

TEST(ReplicaFollowerTest, RespondsToEachMessageByDefault) {
  ReplicaFollower follower(MakeWorkload(16, 1, 1));
  EXPECT_EQ(Append(&follower, 1), Verdict::kRespond);
  EXPECT_EQ(follower.last_index(), 1u);
  EXPECT_EQ(Append(&follower, 2), Verdict::kRespond);
  EXPECT_EQ(follower.last_index(), 2u);
}

TEST(ReplicaFollowerTest, AckEveryReducesTheNumberOfResponses) {
  ReplicaFollower follower(MakeWorkload(16, 2, 3));
  EXPECT_EQ(Append(&follower, 1, 2), Verdict::kDoNotRespond);
  EXPECT_EQ(Append(&follower, 3, 2), Verdict::kDoNotRespond);
  EXPECT_EQ(Append(&follower, 5, 2), Verdict::kRespond);
  EXPECT_EQ(follower.last_index(), 6u);
  EXPECT_EQ(Append(&follower, 7, 2), Verdict::kDoNotRespond);
}

// The leader sends at most `depth` uncommitted entries. A follower that waited for more before it
// responded would wait forever.
TEST(ReplicaFollowerTest, RespondsBeforeTheLeaderReachesItsDepth) {
  ReplicaFollower at_depth_1(MakeWorkload(1, 1, 64));
  EXPECT_EQ(Append(&at_depth_1, 1), Verdict::kRespond);
  ReplicaFollower at_depth_4(MakeWorkload(4, 2, 64));
  EXPECT_EQ(Append(&at_depth_4, 1, 2), Verdict::kDoNotRespond);
  EXPECT_EQ(Append(&at_depth_4, 3, 2), Verdict::kRespond);
}

TEST(ReplicaFollowerTest, MergedAppendCountsAsItsMessages) {
  Workload workload = MakeWorkload(16, 2, 3);
  ReplicaFollower without_merging(workload);
  EXPECT_EQ(Append(&without_merging, 1, 4), Verdict::kBroken);
  workload.set_contestant("hawser_merged");
  ReplicaFollower follower(workload);
  EXPECT_EQ(Append(&follower, 1, 4), Verdict::kDoNotRespond);
  EXPECT_EQ(Append(&follower, 5, 4), Verdict::kRespond);
  EXPECT_EQ(Append(&follower, 9, 4), Verdict::kRespond);
  EXPECT_EQ(Append(&follower, 13, 3), Verdict::kBroken);
}

TEST(ReplicaFollowerTest, LostMessageIsDetected) {
  ReplicaFollower follower(MakeWorkload(16, 1, 1));
  EXPECT_EQ(Append(&follower, 1), Verdict::kRespond);
  EXPECT_EQ(Append(&follower, 3), Verdict::kBroken);
  EXPECT_EQ(follower.error(), "received an invalid append: expected previous index 1, got 2");
}

TEST(ReplicaFollowerTest, RepeatedMessageIsDetected) {
  ReplicaFollower follower(MakeWorkload(16, 1, 1));
  EXPECT_EQ(Append(&follower, 1), Verdict::kRespond);
  EXPECT_EQ(Append(&follower, 1), Verdict::kBroken);
}

TEST(ReplicaFollowerTest, EntryOfWrongSizeIsDetected) {
  ReplicaFollower follower(MakeWorkload(16, 1, 1));
  EXPECT_EQ(Append(&follower, 1, 1, 63), Verdict::kBroken);
}

// Each entry is stored before the response. A full file is overwritten from the beginning.
TEST(ReplicaFollowerTest, EntriesAreStored) {
  for (const Storage storage : {COPIED, WRITTEN, SYNCED}) {
    Workload workload = MakeWorkload(16, 1, 1);
    workload.set_entry_bytes(1 << 20);
    workload.set_max_entry_bytes(1 << 20);
    workload.set_storage(storage);
    ReplicaFollower follower(workload);
    const uint64_t entries = storage == SYNCED ? 3 : 70;
    for (uint64_t index = 1; index <= entries; ++index) {
      ASSERT_EQ(Append(&follower, index, 1, 1 << 20), Verdict::kRespond) << follower.error();
    }
  }
}

TEST(ReplicaFollowerTest, StorageErrorIsReported) {
  setenv("TMPDIR", "/no/such/directory", 1);
  Workload workload = MakeWorkload(16, 1, 1);
  workload.set_storage(WRITTEN);
  ReplicaFollower follower(workload);
  unsetenv("TMPDIR");
  EXPECT_EQ(Append(&follower, 1), Verdict::kBroken);
  EXPECT_EQ(follower.error(), "cannot create a temporary file: No such file or directory");
}

TEST(ReplicaFollowerTest, MissingEntryIsDetected) {
  ReplicaFollower follower(MakeWorkload(16, 2, 1));
  EXPECT_EQ(Append(&follower, 1, 1), Verdict::kBroken);
}

}  // namespace
}  // namespace hawser::bench
