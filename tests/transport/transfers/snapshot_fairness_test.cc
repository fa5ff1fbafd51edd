// Tests that no snapshot waits without end behind a hung thread or other snapshots, and that none
// overtakes a later one.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "tests/transport/transfers/snapshot_admission.h"
#include "transport/transfers/snapshot_gate.h"

namespace hawser {
namespace {

// Like ReceivedSnapshots: the thread is the group modulo `threads`, and a hung one never answers.
struct ThreadGate final : SnapshotGate {
  int queues() const override { return threads; }
  absl::StatusOr<Terms> TermsOf(GroupId group, const MessageView&) override {
    Terms terms;
    terms.queue = group % threads;
    return terms;
  }
  void Ask(GroupId group, const MessageView&, uint64_t, Done done) override {
    if (static_cast<int>(group % threads) == hung) return kept.push_back(std::move(done));
    std::move(done)(absl::OkStatus());
  }
  int threads = 2;
  int hung = -1;
  std::vector<Done> kept;
};

class SnapshotFairnessTest : public SnapshotAdmissionTest {
 protected:
  void UseGate(int threads, int hung) {
    the_gate_.threads = threads;
    the_gate_.hung = hung;
    gate_ = &the_gate_;
  }
  TransferOutcome* SendTo(NodeId from, GroupId group, ContentSize size, uint64_t index = 0) {
    return SendTo(from, group, std::make_unique<AnnouncingReader>(size, &reads_), index);
  }
  TransferOutcome* SendTo(NodeId from, GroupId group, std::unique_ptr<ContentReader> reader,
                          uint64_t index = 0) {
    MessageView message;
    message.type = MessageType::kSnap;
    message.term = 5;
    message.index = index;
    TransferOutcome* const outcome = NewOutcome();
    senders_[from]->node()->SendSnapshot(1, group, message, std::move(reader), kNever,
                                         Record(outcome), timeouts_);
    return outcome;
  }
  static ContentSize InMemory(uint64_t mib) { return {mib << 20, mib << 20}; }
  ThreadGate the_gate_;
};

TEST_F(SnapshotFairnessTest, HungThreadWithALargeSnapshotBlocksNoOtherThread) {
  UseGate(2, /*hung=*/0);
  Open(2);
  SendTo(2, 10, InMemory(31));
  cluster_.RunFor(100);
  TransferOutcome* const healthy = SendTo(3, 11, InMemory(2));
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(11); }, 3000)) << healthy->times;
}

TEST_F(SnapshotFairnessTest, HungThreadWithTwoMiBBlocksNoOtherThread) {
  UseGate(8, /*hung=*/0);
  Open(3);
  SendTo(2, 8, InMemory(2));
  cluster_.RunFor(100);
  SendTo(3, 9, InMemory(31));
  cluster_.RunFor(5000);
  ASSERT_TRUE(HasArrived(9));
  InstallOne();
  SendTo(4, 17, kLarge);  // On disk, for the healthy thread 1.
  cluster_.RunFor(1000);
  EXPECT_TRUE(HasArrived(17));
}

TEST_F(SnapshotFairnessTest, LargeSnapshotIsNotStarvedByAnotherThread) {
  UseGate(2, -1);
  Open(2);
  for (int i = 0; i < 400; ++i) SendTo(2, 100 + 2 * i, InMemory(4));
  cluster_.RunFor(100);
  SendTo(3, 11, InMemory(31));
  int before = 0;
  for (; !HasArrived(11) && before < 1000; ++before) {
    cluster_.RunFor(500);
    if (!arrived_.empty() && !HasArrived(11)) InstallOne();
  }
  EXPECT_LT(before, 30);
}

TEST_F(SnapshotFairnessTest, LargeSnapshotIsNotStarvedByLaterOnesOfItsSender) {
  Open(1);
  for (int i = 0; i < 4; ++i) SendTo(2, 50 + i, InMemory(4));
  SendTo(2, 11, InMemory(31));
  for (int i = 0; i < 400; ++i) SendTo(2, 100 + i, InMemory(4));
  int before = 0;
  for (; !HasArrived(11) && before < 1000; ++before) {
    cluster_.RunFor(500);
    if (!arrived_.empty() && !HasArrived(11)) InstallOne();
  }
  EXPECT_LT(before, 30);
}

TEST_F(SnapshotFairnessTest, ThreadThatHangsInAnInstallationKeepsNoMemoryFromOthersForLong) {
  UseGate(2, /*hung=*/-1);
  Open(2);
  SendTo(2, 10, InMemory(31));
  ASSERT_TRUE(cluster_.RunUntil([&] { return HasArrived(10); }, 1000));
  SendTo(3, 11, InMemory(31));
  cluster_.RunFor(1000);
  EXPECT_FALSE(HasArrived(11));
  EXPECT_TRUE(cluster_.RunUntil([&] { return HasArrived(11); }, 2000));
}

TEST_F(SnapshotFairnessTest, SmallSnapshotsOfASenderDoNotStarveItsLargeOne) {
  UseGate(8, -1);
  Open(2);
  for (int i = 0; i < 300; ++i) SendTo(2, 8000 + 8 * i, kLarge);
  cluster_.RunFor(100);
  SendTo(3, 8, kLarge);
  int before = 0;
  for (; !HasArrived(8) && before < 400; ++before) {
    SendTo(3, 80000 + 8 * before, kSmall);
    cluster_.RunFor(1030);
    while (!arrived_.empty() && !HasArrived(8)) InstallOne();
  }
  EXPECT_LT(before, 30);
}

class OvertakingSnapshotTest : public SnapshotFairnessTest {
 protected:
  void SetUp() override {
    cluster_.network.set_resumable(false);
    cluster_.network.SetDelay(FakeAddress(1), FakeAddress(2), 20 * kMs);
    cluster_.network.SetDelay(FakeAddress(2), FakeAddress(1), 20 * kMs);
  }
  // Cuts the link when the header of `later` has arrived, and no response has.
  void ExpectOnlyTheIndex200(const TransferOutcome* later) {
    receiver_->raft.on_snapshot = [this](NodeId, GroupId, const MessageView& snap) {
      return WriteMemory(100,
                         [this, index = snap.index](const std::string&, ContentWriter::Done done) {
                           indexes_.push_back(index);
                           std::move(done)(absl::OkStatus());
                         });
    };
    cluster_.RunFor(30);
    cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
    cluster_.RunFor(10000);
    EXPECT_EQ(later->status, CallStatus::kOk) << later->text;
    EXPECT_EQ(indexes_, std::vector<uint64_t>{200});
  }

  std::vector<uint64_t> indexes_;
};

TEST_F(OvertakingSnapshotTest, EarlierOneThatHasWaitedForItsThreadEnds) {
  UseGate(1, /*hung=*/0);
  Open(1);
  SendTo(2, 7, kLarge, /*index=*/100);
  cluster_.RunFor(100);
  the_gate_.hung = -1;
  ExpectOnlyTheIndex200(SendTo(2, 7, kLarge, /*index=*/200));
}

TEST_F(OvertakingSnapshotTest, EarlierOneThatHasFoundNoPlaceEnds) {
  Open(1);
  Send(2, kLarge, 4);
  cluster_.RunFor(1000);
  SendTo(2, 77, kLarge, /*index=*/100);
  ExpectOnlyTheIndex200(SendTo(2, 77, kSmall, /*index=*/200));
}

TEST_F(SnapshotFairnessTest, OrphanStaysIfItsPlaceDoesNotHelp) {
  UseGate(2, -1);
  Open(2, /*bytes_per_s=*/200000);
  const std::string content = TestContent(4 << 20);
  SendTo(2, 11, ReadMemory(content, {}));
  cluster_.RunFor(5000);
  senders_[2]->Stop();
  cluster_.RunFor(1000);
  const auto orphans = [&] {
    return absl::c_count_if(receiver_->Describe().transfers, [](auto& t) { return t.node == 2; });
  };
  ASSERT_EQ(orphans(), 1);
  for (int i = 0; i < 3; ++i) SendTo(3, 20 + 2 * i, kLarge);  // For the other thread.
  cluster_.RunFor(100);
  EXPECT_EQ(orphans(), 1);
}

TEST_F(SnapshotFairnessTest, SnapshotThatBecomesNeededGoesSoon) {
  Open(2);
  senders_[2]->AddPeer(3);
  senders_[3]->AddPeer(2);
  Send(2, kLarge, 2000);
  cluster_.RunFor(1000);
  SetVotersOfNext({1, 2, 3});
  const GroupId spare = Send(2, kLarge);
  cluster_.RunFor(100);
  senders_[3]->Kill();
  const int64_t began = cluster_.now_ms();
  cluster_.RunUntil([&] { return HasArrived(spare); }, 100000);
  EXPECT_LT(cluster_.now_ms() - began, 3000);
}

struct SilentSource : ContentReader {
  void Read(Done done) override { kept = std::move(done); }
  void OnTransferEnded() override { kept = nullptr; }
  Done kept;
};

TEST_F(SnapshotFairnessTest, HungSourceFailsUnderARateLimit) {
  Open(1, /*bytes_per_s=*/100000);
  timeouts_.stall = absl::Seconds(5);
  TransferOutcome* const hung = SendTo(2, 7, std::make_unique<SilentSource>());
  const std::string content = TestContent(12 << 20);
  SendTo(2, 8, ReadMemory(content, {}));
  const int64_t began = cluster_.now_ms();
  Ends(hung, 300000);
  EXPECT_LT(cluster_.now_ms() - began, 15000);
  senders_[2]->Stop();
}

}  // namespace
}  // namespace hawser
