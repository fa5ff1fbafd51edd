// Tests that a node takes the snapshots of all senders from one budget, and that waiting for a
// limit is no failure.

#include "tests/transport/transfers/snapshot_admission.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace hawser {
namespace {

TEST_F(SnapshotAdmissionTest, SendersShareThePlacesAndWaitWithoutReadingOrTimeout) {
  Open(/*senders=*/9);
  timeouts_.stall = absl::Seconds(1);
  for (const auto& [id, sender] : senders_) Send(id, kLarge, 100);
  cluster_.RunFor(5000);
  EXPECT_EQ(arrived_.size(), 8u);
  EXPECT_EQ(reads_, 8 * 2);
  EXPECT_EQ(Ended(), 0u);
  EXPECT_EQ(InstallAll(/*ms=*/10, /*within_ms=*/20000), 8u);
}

TEST_F(SnapshotAdmissionTest, SenderThatCameFirstDoesNotKeepAllPlaces) {
  Open(/*senders=*/3);
  Send(2, kLarge, 100);
  cluster_.RunFor(100);
  Send(3, kLarge, 100);
  Send(4, kLarge, 100);
  std::map<NodeId, int> installed;
  for (int i = 0; i < 60; ++i) {
    cluster_.RunFor(1000);
    ++installed[InstallOne()];
  }
  for (const auto& [id, sender] : senders_) EXPECT_GE(installed[id], 12) << id;
}

TEST_F(SnapshotAdmissionTest, SmallSnapshotPassesARebalancing) {
  Open(/*senders=*/1);
  Send(2, kLarge, 1000);
  cluster_.RunFor(1000);
  const GroupId small = Send(2, kSmall);
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(small); }, 20));
}

TEST_F(SnapshotAdmissionTest, OnlyASnapshotThatAQuorumNeedsPassesARebalancingOfAllSizes) {
  Open(/*senders=*/2);
  senders_[2]->AddPeer(3);
  senders_[3]->AddPeer(2);
  Send(2, kLarge, 300);
  Send(2, kSmall, 300);
  cluster_.RunFor(1000);
  SetVotersOfNext({1, 2, 3});
  const GroupId spare = Send(2, kLarge);
  SetVotersOfNext({1, 2, 4});
  const GroupId needed = Send(2, kLarge);
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(needed); }, 20));
  cluster_.RunFor(10000);
  EXPECT_FALSE(HasArrived(spare));
  senders_[3]->Kill();
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(spare); }, 20000));
}

TEST_F(SnapshotAdmissionTest, SnapshotsInMemoryShareAnEighthOfTheLimitOrArriveAlone) {
  Open(/*senders=*/2);
  for (const NodeId id : {2, 3}) Send(id, ContentSize{10 << 20, 10 << 20}, 20);
  EXPECT_EQ(InstallAll(/*ms=*/200, /*within_ms=*/20000), 3u);
  for (const NodeId id : {2, 3}) Send(id, ContentSize{100 << 20, 100 << 20}, 5);
  EXPECT_EQ(InstallAll(/*ms=*/200, /*within_ms=*/20000), 1u);
}

TEST_F(SnapshotAdmissionTest, WaitForOtherInstallationsIsNoFailureButAHungOneIs) {
  Open(/*senders=*/1);
  timeouts_ = {absl::Seconds(60), absl::Seconds(3)};
  Send(2, kLarge, 20);
  InstallAll(/*ms=*/2000, /*within_ms=*/60000);
  Send(2, kLarge);
  ASSERT_TRUE(Ends(outcomes_.back().get(), 4000));
  EXPECT_EQ(outcomes_.back()->status, CallStatus::kDeadlineExceeded);
}

TEST_F(SnapshotAdmissionTest, WaitForARateLimitIsNoFailureAndASmallSnapshotGoesFirst) {
  Open(/*senders=*/1, /*bytes_per_s=*/1 << 20);
  timeouts_.stall = absl::Seconds(1);
  const std::string content = TestContent(2 << 20);
  for (int i = 0; i < 12; ++i) Send(2, ReadMemory(content, {}));
  cluster_.RunFor(100);
  const GroupId small = Send(2, ReadMemory("small", {}));
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(small); }, 300));
  InstallAll(/*ms=*/100, /*within_ms=*/30000);
}

TEST_F(SnapshotAdmissionTest, SmallSnapshotsThatNeverEndLeaveAPartOfTheRateToALargeOne) {
  Open(/*senders=*/1, /*bytes_per_s=*/1 << 20);
  const std::string small = TestContent(600 << 10);
  const std::string content = TestContent(2 << 20);
  for (int i = 0; i < 2; ++i) Send(2, ReadMemory(small, {}));
  const GroupId large = Send(2, ReadMemory(content, {}));
  for (int ms = 0; ms < 20000 && !HasArrived(large); ms += 10) {
    cluster_.RunFor(10);
    if (arrived_.empty() || HasArrived(large)) continue;
    InstallOne();
    Send(2, ReadMemory(small, {}));
  }
  EXPECT_TRUE(HasArrived(large));
  InstallAll(/*ms=*/100, /*within_ms=*/30000);
}

TEST_F(SnapshotAdmissionTest, WaitingSnapshotsFailWhenTheirReceiverHasGone) {
  Open(/*senders=*/1);
  timeouts_ = {absl::Seconds(2), absl::Seconds(2)};
  Send(2, kLarge, 200);
  cluster_.RunFor(1000);
  receiver_->Kill();
  EXPECT_TRUE(cluster_.RunUntil([&] { return Ended() == 200; }, 5000));
}

TEST_F(SnapshotAdmissionTest, OneSlowSenderLeavesPlacesAndThoseOfAnEndedOneGoToOthers) {
  Open(/*senders=*/5, /*bytes_per_s=*/1000);
  const std::string content = TestContent(2 << 20);
  for (const NodeId id : {2, 3, 4, 5}) {
    for (int i = 0; i < 8; ++i) Send(id, ReadMemory(content, {}));
    cluster_.RunFor(100);
  }
  std::map<NodeId, int> places;
  for (const auto& transfer : receiver_->Describe().transfers) ++places[transfer.node];
  EXPECT_EQ(places, (std::map<NodeId, int>{{2, 4}, {3, 2}, {4, 1}, {5, 1}}));
  const GroupId waiting = Send(6, kLarge);
  cluster_.RunFor(1000);
  EXPECT_FALSE(HasArrived(waiting));
  senders_[2]->Kill();
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(waiting); }, 26000));
}

// Takes long for its Finish, and counts steps while `is_working` is true.
class SyncingWriter : public ContentWriter {
 public:
  SyncingWriter(const bool* is_working, Done* finish) : is_working_(is_working), finish_(finish) {}
  void Write(absl::string_view, Lease, Done done) override { std::move(done)(absl::OkStatus()); }
  void Finish(Done done) override { *finish_ = std::move(done); }
  uint64_t StepsDone() const override { return *is_working_ ? ++steps_ : steps_; }

 private:
  const bool* const is_working_;
  Done* const finish_;
  mutable uint64_t steps_ = 0;
};

TEST_F(SnapshotAdmissionTest, StepsOfAWriterCountAsProgress) {
  Open(/*senders=*/1);
  bool is_working = true;
  ContentWriter::Done finish;
  receiver_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return std::make_unique<SyncingWriter>(&is_working, &finish);
  };
  timeouts_ = {absl::Seconds(1), absl::Seconds(1)};
  Send(2, kLarge);
  EXPECT_FALSE(Ends(outcomes_.back().get(), 10000));
  is_working = false;
  EXPECT_TRUE(Ends(outcomes_.back().get(), 2000));
  cluster_.RunFor(100);
}

TEST_F(SnapshotAdmissionTest, WaitingSnapshotsLeaveDescriptors) {
  rlimit before = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit limit = {1024, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &limit), 0);
  Open(1);
  Send(2, kLarge, 4);
  cluster_.RunFor(100);
  int sent = 0;
  for (int fd; sent < 1100 && (fd = open("/dev/null", O_RDONLY)) >= 0; ++sent) {
    const auto at_once = [](auto work) { std::move(work)(); };
    Send(2, ReadDescriptor(fd, at_once, 100 << 20));
    cluster_.RunFor(1);
  }
  EXPECT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_EQ(sent, 1100);
}

}  // namespace
}  // namespace hawser
