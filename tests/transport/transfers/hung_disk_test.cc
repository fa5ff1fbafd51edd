// Tests what repeated snapshots leave behind while a disk hangs.

#include <gmock/gmock.h>

#include <deque>
#include <filesystem>
#include <iterator>
#include <string>
#include <utility>

#include "tests/support/store_at.h"
#include "tests/support/test_directory.h"
#include "tests/transport/transfers/transfer_nodes.h"

namespace hawser {
namespace {

class HungDiskTest : public TransferTest {
 protected:
  void TearDown() override {
    a_->Stop();
    b_->Stop();
    Recover();
  }

  CallExecutor Disk() {
    return [this](absl::AnyInvocable<void() &&> work) {
      hangs_ ? work_.push_back(std::move(work)) : std::move(work)();
    };
  }
  void Recover() {
    hangs_ = false;
    for (; !work_.empty(); work_.pop_front()) std::move(work_.front())();
  }
  // Sends a snapshot with a deadline, and returns its outcome.
  const TransferOutcome& Try(std::unique_ptr<ContentReader> reader, GroupId group = 7) {
    const TransferOutcome* const outcome =
        SendSnapshot(std::move(reader), cluster_.network.now_ns() + 200 * kMs, group);
    cluster_.RunFor(300);
    EXPECT_EQ(outcome->times, 1);
    return *outcome;
  }

  const TestDirectory directory_;
  bool hangs_ = true;
  std::deque<absl::AnyInvocable<void() &&>> work_;
};

TEST_F(HungDiskTest, ReceiverRefusesFurtherSnapshotsOfTheGroupUntilItsDiskWorks) {
  Open();
  int writers = 0;
  b_->raft.on_snapshot = [&](NodeId, GroupId group, const MessageView&) {
    return group == 7 ? StoreAt(directory_.Path(std::to_string(++writers)), Disk())
                      : Store(&snapshots_);
  };
  // A small snapshot waits in Finish, and a large one in Write.
  for (const size_t bytes : {100, 4000000}) {
    hangs_ = true;
    writers = 0;
    served_ = TestContent(bytes);
    for (int i = 0; i < 10; ++i) Try(ReadMemory(served_, {}));
    EXPECT_EQ(writers, 4);
    EXPECT_THAT(Try(ReadMemory(served_, {})).text, testing::HasSubstr("the disk seems to hang"));
    EXPECT_EQ(Try(ReadMemory(served_, {}), /*group=*/8).status, CallStatus::kOk);
    Recover();
    EXPECT_EQ(Try(ReadMemory(served_, {})).status, CallStatus::kOk);
    EXPECT_TRUE(directory_.Read("5") == served_);
  }
}

TEST_F(HungDiskTest, SenderStartsNoFurtherReadsUntilItsDiskWorks) {
  Open();
  directory_.Write("a", "state");
  for (int i = 0; i < 10; ++i) Try(ReadFile(directory_.Path("a"), Disk()));
  EXPECT_EQ(work_.size(), 4u);
  Recover();
  EXPECT_EQ(Try(ReadFile(directory_.Path("a"), Disk())).status, CallStatus::kOk);
}

TEST_F(HungDiskTest, WritersOfTheApplicationThatKeepTheirCallbacksAreNotLimited) {
  Open();
  b_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return std::make_unique<SlowWriter>(&waiting_);
  };
  for (int i = 0; i < 10; ++i) Try(ReadMemory("state", {}));
  EXPECT_EQ(waiting_.size(), 10u);
}

TEST_F(HungDiskTest, FinishedTasksAndCallbacksThatAreKeptHoldNoFile) {
  Open();
  std::deque<absl::AnyInvocable<void() &&>> tasks;
  std::deque<ContentWriter::Done> callbacks;
  const CallExecutor keeping = [&](absl::AnyInvocable<void() &&> work) {
    std::move(tasks.emplace_back(std::move(work)))();
  };
  b_->raft.on_snapshot = [&](NodeId, GroupId, const MessageView&) {
    return StoreAt(directory_.Path("b"), keeping, [&](ContentWriter::Done done) {
      std::move(callbacks.emplace_back(std::move(done)))(absl::OkStatus());
    });
  };
  const auto descriptors = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  const auto before = descriptors();
  for (int i = 0; i < 10; ++i) {
    directory_.Write("a", std::to_string(i));
    EXPECT_EQ(Try(ReadFile(directory_.Path("a"), keeping)).status, CallStatus::kOk);
    EXPECT_EQ(directory_.Read("b"), std::to_string(i));
  }
  EXPECT_EQ(descriptors(), before);
  b_->Stop();  // Its writers use `tasks`.
}

}  // namespace
}  // namespace hawser
