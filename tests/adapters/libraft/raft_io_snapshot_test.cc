// Tests how a raft_io sends and receives snapshots in each state of libraft.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/adapters/libraft/scripted_server.h"
#include "transport/content_io.h"

#ifndef HAWSER_LIBRAFT_0_22

namespace hawser::libraft {
namespace {

// Announces no size, so the transport leaves it to the adapter to limit the memory.
class UnannouncedReader final : public ContentReader {
 public:
  explicit UnannouncedReader(absl::string_view data) : memory_(ReadMemory(data, {})) {}
  void Read(Done done) override { memory_->Read(std::move(done)); }

 private:
  const std::unique_ptr<ContentReader> memory_;
};

// Server 1 has the term 5 and a clock that the test sets.
class RaftIoSnapshotTest : public ScriptedServerTest {
 protected:
  // A snapshot that has arrived at server 2.
  struct Arrived {
    std::string content;
    ContentWriter::Done done;
  };

  void SetUp() override {
    for (size_t i = 0; i < data_.size(); i += 100) data_[i] = static_cast<char>(i / 100);
    peer_raft_.on_snapshot = [this](NodeId, GroupId, const MessageView&) {
      return WriteMemory(data_.size(), [this](std::string content, ContentWriter::Done done) {
        arrived_.push_back({std::move(content), std::move(done)});
      });
    };
    options_.transport.memory_bytes_max = 16 << 20;
    options_.transport.incoming_snapshots_max = 32;  // Eight of one sender.
    Start();
    server_.current_term = 5;
    io_.time = [](raft_io* io) { return static_cast<RaftIoSnapshotTest*>(Of(io))->now_ms_; };
  }

  raft_message Snapshot(raft_index last_index, raft_term term = 5) {
    raft_message message = Message(RAFT_IO_INSTALL_SNAPSHOT);
    message.install_snapshot = {
        term, last_index, 4, server_.configuration, 1, {&data_[0], data_.size()}};
    return message;
  }
  bool AwaitArrived(size_t count) {
    return RunUntil([&] { return arrived_.size() == count; });
  }
  void InstallAtPeer() { std::move(arrived_.back().done)(absl::OkStatus()); }

  // Sends a snapshot of server 2.
  void SendFromPeer(raft_index last_index, raft_term term = 5) {
    ViewParts parts;
    MessageView view;
    ASSERT_TRUE(ViewOfRaftMessage(2, Snapshot(last_index, term), 0, &parts, &view).ok());
    parts.snapshot.data = {};
    result_.reset();
    peer_->SendSnapshot(1, 0, view, std::make_unique<UnannouncedReader>(data_),
                        absl::InfiniteFuture(), [this](const CallResult& result) {
                          result_ =
                              result.status == CallStatus::kOk ? "ok" : std::string(result.text);
                        });
  }
  // Waits until that snapshot has ended, and returns true if the result contains `text`.
  bool EndsWith(const std::string& text) {
    return RunUntil([&] { return result_.has_value(); }) &&
           result_->find(text) != std::string::npos;
  }
  // Waits until server 1 has all data of that snapshot, and has had time to pass it on.
  void AwaitData() {
    ASSERT_TRUE(RunUntil([&] {
      const std::vector<TransferStatus> transfers = TransportOf(&io_)->Describe().transfers;
      return transfers.empty() ? result_.has_value() : transfers[0].bytes_received == data_.size();
    }));
    RunTicks(5);
  }
  // Sets whether libraft is storing a snapshot.
  void SetBusy(bool busy) { server_.snapshot.put.data = busy ? this : nullptr; }

  std::string data_ = std::string(1'500'000, 's');
  raft_time now_ms_ = 1000;
  std::vector<Arrived> arrived_;
  std::optional<std::string> result_;
};

TEST_F(RaftIoSnapshotTest, RepeatedSnapshotEndsAtOnceAndTheFirstWhenItIsInstalled) {
  const int* const first = Send(Snapshot(3));
  EXPECT_EQ(Await(Send(Snapshot(3))), 0);
  ASSERT_TRUE(AwaitArrived(1));
  EXPECT_TRUE(arrived_[0].content == data_);
  RunTicks(5);
  EXPECT_EQ(*first, kPending);
  now_ms_ += 2500;
  InstallAtPeer();
  EXPECT_EQ(Await(first), 0);
  EXPECT_TRUE(Logged("sending snapshot 3 (1.4 MiB) to server 2\n"));
  EXPECT_TRUE(Logged("server 2 has installed snapshot 3 after 2.5 s"));
  EXPECT_FALSE(Logged("has received"));
  Send(Snapshot(3));
  EXPECT_TRUE(AwaitArrived(2)) << "a snapshot that has ended is not sent again";
}

TEST_F(RaftIoSnapshotTest, SlowSnapshotRestartsTheTimeLimitAndIsLoggedOnceAMinute) {
  const raft_progress* const progress = Lead(kSnapshotState);
  const int* status = Send(Snapshot(3));
  ASSERT_TRUE(AwaitArrived(1));
  InstallAtPeer();
  EXPECT_EQ(Await(status), 0);
  status = Send(Snapshot(4));
  ASSERT_TRUE(AwaitArrived(2));
  EXPECT_FALSE(Logged("sending snapshot 4"));
  now_ms_ += 61'000;
  EXPECT_TRUE(RunUntil([&] { return progress->snapshot_last_send == now_ms_; }));
  EXPECT_TRUE(Logged("of 1.4 MiB of snapshot 4"));
  InstallAtPeer();
  EXPECT_EQ(Await(status), 0);
  EXPECT_TRUE(Logged("has installed snapshot 4 after 61.0 s"));
  Send(Snapshot(5));
  EXPECT_FALSE(Logged("sending snapshot 5"));
}

TEST_F(RaftIoSnapshotTest, SnapshotThatIsRepeatedAfterAMinuteIsLoggedWithItsProgress) {
  Send(Snapshot(3));
  ASSERT_TRUE(RunUntil([&] {
    const std::vector<TransferStatus> transfers = TransportOf(&io_)->Describe().transfers;
    return !transfers.empty() && transfers[0].bytes_sent == data_.size();
  }));
  now_ms_ += 61'000;
  EXPECT_EQ(Await(Send(Snapshot(3))), 0);
  EXPECT_TRUE(Logged("server 2 has received 1.4 of 1.4 MiB of snapshot 3"));
}

TEST_F(RaftIoSnapshotTest, NewerSnapshotEndsOlderOneToServerOutsideTheConfiguration) {
  raft_message message = Snapshot(3);
  message.server_id = 8;
  message.server_address = "127.0.0.1:1";
  const int* const older = Send(message);
  EXPECT_TRUE(AwaitPeer(8, "127.0.0.1:1"));
  message.install_snapshot.last_index = 4;
  const int* const newer = Send(message);
  EXPECT_EQ(Await(older), 0);
  EXPECT_EQ(*newer, kPending);
}

TEST_F(RaftIoSnapshotTest, ReceivedSnapshotIsPassedOnWhenLibraftIsNotBusy) {
  SetBusy(true);
  SendFromPeer(9);
  AwaitData();
  EXPECT_TRUE(received_.empty());
  SetBusy(false);
  EXPECT_TRUE(EndsWith("ok"));
  ASSERT_EQ(received_.size(), 1u);
  EXPECT_TRUE(received_[0].snapshot == data_);
  EXPECT_EQ(received_[0].address, peer_->listen_address());
  EXPECT_EQ(received_[0].message.install_snapshot.last_index, 9u);
  EXPECT_FALSE(Logged("not installed"));
}

TEST_F(RaftIoSnapshotTest, SnapshotInAMessageIsDropped) {
  ViewParts parts;
  MessageView view;
  data_.resize(8);
  ASSERT_TRUE(ViewOfRaftMessage(2, Snapshot(9), 0, &parts, &view).ok());
  ASSERT_EQ(peer_->Send(1, 0, view), SendResult::kAccepted);
  EXPECT_TRUE(RunUntil([&] { return Logged("a snapshot must be sent with SendSnapshot"); }));
  EXPECT_TRUE(received_.empty());
}

TEST_F(RaftIoSnapshotTest, SnapshotsThatWaitForLibraftTakeHalfOfTheMemory) {
  SetBusy(true);
  for (raft_index index = 1; index <= 7; ++index) {
    SendFromPeer(index);
    ASSERT_TRUE(RunUntil([&] {
      uint64_t bytes = 0;
      for (const auto& each : TransportOf(&io_)->Describe().transfers) bytes += each.bytes_received;
      return bytes == index * data_.size();
    }));
    RunTicks(20);
  }
  SetBusy(false);
  ASSERT_TRUE(RunUntil([&] {
    return !received_.empty() && received_.back().message.install_snapshot.last_index == 7;
  }));
  EXPECT_EQ(received_.size(), 5u);
  EXPECT_TRUE(Logged("a later snapshot needs its memory"));
}

TEST_F(RaftIoSnapshotTest, SnapshotThatLibraftDoesNotApplyIsReportedAsFailed) {
  on_receive_ = [this] { SetBusy(true); };
  SendFromPeer(9);
  ASSERT_TRUE(RunUntil([&] { return !received_.empty(); }));
  SetBusy(false);
  EXPECT_TRUE(EndsWith("libraft cannot store or restore the snapshot"));
  EXPECT_TRUE(Logged("snapshot 9 was received but not installed"));
}

// The first copy of the snapshot fails while the second one waits.
TEST_F(RaftIoSnapshotTest, SnapshotThatHasFailedBeforeIsNotPassedOn) {
  SetBusy(true);
  SendFromPeer(9);
  AwaitData();
  server_.log.snapshot.last_index = 9;
  SetBusy(false);
  EXPECT_TRUE(EndsWith("has failed to install this snapshot before"));
  EXPECT_TRUE(received_.empty());
}

TEST_F(RaftIoSnapshotTest, SnapshotOfFormerLeaderIsPassedOnAsOneOfTheNewLeader) {
  SendFromPeer(9, /*term=*/4);
  AwaitData();
  EXPECT_TRUE(received_.empty());
  server_.follower_state.current_leader.id = 3;
  EXPECT_TRUE(EndsWith("ok"));
  ASSERT_EQ(received_.size(), 1u);
  EXPECT_EQ(received_[0].message.server_id, 3u);
  EXPECT_EQ(received_[0].message.install_snapshot.term, 5u);
}

TEST_F(RaftIoSnapshotTest, LeaderRefusesSnapshotOfFormerLeader) {
  Lead(kProbeState);
  SendFromPeer(9, /*term=*/4);
  EXPECT_TRUE(EndsWith("the server leads the cluster itself"));
  EXPECT_TRUE(received_.empty());
}

}  // namespace
}  // namespace hawser::libraft

#endif  // HAWSER_LIBRAFT_0_22
