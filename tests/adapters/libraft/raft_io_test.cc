// Tests the functions of a raft_io one by one, and the options and the status of its C interface.

#include <cstring>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/scripted_server.h"
#include "tests/support/test_certificates.h"

#ifndef HAWSER_LIBRAFT_0_22

namespace hawser::libraft {
namespace {

constexpr unsigned kNoTicksMs = 3'600'000;
constexpr char kNobody[] = "127.0.0.1:1";

class RaftIoTest : public ScriptedServerTest {
 protected:
  // What is on the disk.
  struct Loaded {
    raft_term term = 0;
    raft_id vote = 0;
    size_t entries = 0;
  };

  RaftIoTest() {
    for (raft_entry& entry : entries_) {
      entry = {1, RAFT_COMMAND, {&data_[0], data_.size()}, nullptr};
    }
    hawser_raft_io_options_init(&c_options_);
    c_options_.cluster_id = "test";
    c_options_.grpc_only = 1;
  }

  Loaded Load() {
    Loaded loaded;
    raft_snapshot* snapshot = nullptr;
    raft_index first = 0;
    raft_entry* entries = nullptr;
    EXPECT_EQ(
        io_.load(&io_, &loaded.term, &loaded.vote, &snapshot, &first, &entries, &loaded.entries),
        0);
    void* batch = nullptr;
    for (size_t i = 0; i < loaded.entries; ++i) {
      if (entries[i].batch != batch) raft_free(batch = entries[i].batch);
    }
    if (entries != nullptr) raft_free(entries);
    if (snapshot != nullptr) {
      raft_configuration_close(&snapshot->configuration);
      raft_free(snapshot->bufs[0].base);
      raft_free(snapshot->bufs);
      raft_free(snapshot);
    }
    return loaded;
  }
  void StoreSnapshot(raft_index index) {
    Configure({address_});
    const raft_snapshot snapshot = {index, 1, server_.configuration, 1, &entries_[0].buf, 1};
    int status = kPending;
    raft_io_snapshot_put request = {&status, nullptr};
    ASSERT_EQ(io_.snapshot_put(&io_, 10, &request, &snapshot, &StoreStatus<raft_io_snapshot_put>),
              0);
    EXPECT_EQ(Await(&status), 0);
  }
  void Store(unsigned entries) {
    int status = kPending;
    raft_io_append request = {&status, nullptr};
    ASSERT_EQ(io_.append(&io_, &request, entries_, entries, &StoreStatus<raft_io_append>), 0);
    EXPECT_EQ(Await(&status), 0);
  }
  raft_message Append(unsigned entries) {
    raft_message message = Message(RAFT_IO_APPEND_ENTRIES);
    message.append_entries.entries = entries_;
    message.append_entries.n_entries = entries;
    return message;
  }
  // Sends a rejection of server 2, which claims to be of server `from`.
  void Reject(uint64_t index, uint64_t from = 2, GroupId group = 0) {
    MessageView view;
    view.type = MessageType::kAppResp;
    view.from = from;
    view.index = index;
    view.reject = true;
    EXPECT_EQ(peer_->Send(1, group, view), SendResult::kAccepted);
  }
  // Calls raft_init for a raft_io of the C interface, and returns its result.
  int InitInC() {
    EXPECT_EQ(hawser_raft_io_init(&io_, loop_.get(), directory_.Path("").c_str(), &c_options_), 0);
    return Init();
  }

  std::string data_ = std::string(1000, 'd');
  raft_entry entries_[3];
  hawser_raft_io_options c_options_;
};

TEST_F(RaftIoTest, ServerBehindAProxyReportsItsAddressInLibraft) {
  struct Joiner : RecordingRaft {
    UnknownPeerVerdict OnUnknownPeer(NodeId, absl::Span<const std::string> addresses) override {
      reported.assign(addresses.begin(), addresses.end());
      return UnknownPeerVerdict::kRefuse;
    }
    std::vector<std::string> reported;
  } joiner;
  options_.transport.listen_address = "127.0.0.1:0";
  Start();
  Options options;
  options.node_id = 3;
  options.cluster_id = "test";
  options.loop_mode = LoopMode::kPoll;
  const std::unique_ptr<Transport> third = *Transport::Create(options, &joiner);
  ASSERT_TRUE(third->Start().ok());
  Configure({address_, peer_->listen_address(), third->listen_address()});
  ASSERT_TRUE(RunUntil([&] {
    third->PollOnce();
    return !joiner.reported.empty();
  }));
  EXPECT_EQ(joiner.reported, std::vector<std::string>{address_});
}

TEST_F(RaftIoTest, TermVoteAndRecoveredConfigurationAreStored) {
  Open();
  Configure({address_});
  ASSERT_EQ(io_.bootstrap(&io_, &server_.configuration), 0);
  ASSERT_EQ(io_.set_term(&io_, 5), 0);
  ASSERT_EQ(io_.set_vote(&io_, 2), 0);
  ASSERT_EQ(io_.recover(&io_, &server_.configuration), 0);
  const Loaded loaded = Load();
  EXPECT_EQ(loaded.term, 5u);
  EXPECT_EQ(loaded.vote, 2u);
  EXPECT_EQ(loaded.entries, 2u);
}

TEST_F(RaftIoTest, TruncatedEntriesAreNotLoaded) {
  Open();
  Load();
  Store(3);
  ASSERT_EQ(io_.truncate(&io_, 2), 0);
  Store(1);
  for (const std::string& name : directory_.Names()) EXPECT_NE(name.substr(0, 4), "mark") << name;
  Close();
  Open();
  EXPECT_EQ(Load().entries, 2u);
}

TEST_F(RaftIoTest, TruncationBeyondTheLogChangesNothing) {
  Open();
  Load();
  Store(2);
  for (const raft_index index : {3, 5}) ASSERT_EQ(io_.truncate(&io_, index), 0);
  Store(1);
  Close();
  Open();
  EXPECT_EQ(Load().entries, 3u);
}

// raft_uv alone would skip the old segment at the first start, and load it at the second.
TEST_F(RaftIoTest, KillDuringATruncationLosesNoLaterEntry) {
  const std::string old_segment = directory_.Path("0000000000000001-0000000000000003");
  Open();
  Load();
  Store(3);
  StoreSnapshot(/*index=*/1);
  std::filesystem::copy_file(old_segment, directory_.Path("copy"));
  ASSERT_EQ(io_.truncate(&io_, 3), 0);
  Store(1);
  Close();
  ASSERT_TRUE(std::filesystem::remove(directory_.Path("0000000000000003-0000000000000003")));
  std::filesystem::rename(directory_.Path("copy"), old_segment);

  Open();
  EXPECT_TRUE(Logged("set aside the segment 0000000000000001-0000000000000002"));
  EXPECT_EQ(Load().entries, 3u);
  Store(3);
  Close();
  Open();
  EXPECT_EQ(Load().entries, 6u);
}

TEST_F(RaftIoTest, SegmentBeforeTheSnapshotStaysUntilTheFirstWriteSetsItAside) {
  const std::string name = "0000000000000001-0000000000000003";
  Open();
  Load();
  Store(3);
  Store(3);
  StoreSnapshot(/*index=*/6);
  Close();
  // The operator has only an earlier copy of the log.
  ASSERT_TRUE(std::filesystem::remove(directory_.Path("0000000000000001-0000000000000006")));
  directory_.Write(name, "the only copy");

  Open();
  EXPECT_EQ(Load().entries, 0u);
  EXPECT_EQ(directory_.Read(name), "the only copy");
  Store(1);
  EXPECT_EQ(directory_.Read("unused-" + name), "the only copy");
  EXPECT_TRUE(Logged("set aside the segment 0000000000000001-0000000000000003"));
}

TEST_F(RaftIoTest, AppendWithOddLengthInAnyEntryIsNotStored) {
  Open();
  Load();
  int status = kPending;
  raft_io_append request = {&status, nullptr};
  for (size_t bytes = 1; bytes < 8; ++bytes) {
    raft_entry entries[3] = {entries_[0], entries_[1], entries_[2]};
    entries[bytes % 3].buf.len = 16 + bytes;
    const int result = io_.append(&io_, &request, entries, 3, &StoreStatus<raft_io_append>);
    if (result == 0) Await(&status);
    ASSERT_EQ(result, RAFT_INVALID);
  }
  EXPECT_TRUE(Logged("cannot store an entry of 17 bytes"));
  entries_[1].buf.len = 0;
  Store(3);
  Close();
  Open();
  EXPECT_EQ(Load().entries, 3u);
}

TEST_F(RaftIoTest, LogOfTheApplicationGetsEntriesOfAnyLength) {
  Open();
  DiskOf(&io_)->append = [](raft_io*, raft_io_append* request, const raft_entry*, unsigned,
                            raft_io_append_cb callback) {
    callback(request, 0);
    return 0;
  };
  entries_[0].buf.len = 13;
  Store(1);
}

TEST_F(RaftIoTest, StoredSnapshotIsReadAgain) {
  Open();
  Load();
  Configure({address_});
  raft_snapshot snapshot = {7, 1, server_.configuration, 1, &entries_[0].buf, 1};
  int status = kPending;
  raft_io_snapshot_put put = {&status, nullptr};
  ASSERT_EQ(io_.snapshot_put(&io_, 10, &put, &snapshot, &StoreStatus<raft_io_snapshot_put>), 0);
  ASSERT_EQ(Await(&status), 0);
  int index = kPending;
  raft_io_snapshot_get get = {&index, nullptr};
  const auto got = [](raft_io_snapshot_get* request, raft_snapshot* read, int result) {
    ASSERT_EQ(result, 0);
    StoreStatus(request, static_cast<int>(read->index));
    raft_configuration_close(&read->configuration);
    raft_free(read->bufs[0].base);
    raft_free(read->bufs);
    raft_free(read);
  };
  ASSERT_EQ(io_.snapshot_get(&io_, &get, got), 0);
  EXPECT_EQ(Await(&index), 7);
}

// libraft 0.22 has this state if a snapshot is due while it applies two changes of members at once.
TEST_F(RaftIoTest, OwnSnapshotGetsTheLastMembersThatItCovers) {
  Open();
  Load();
  const auto stored_members = [this](raft_index index, raft_index change, unsigned trailing) {
    Configure({address_, kNobody});
    server_.configuration_uncommitted_index = change;
    raft_server first = {1, const_cast<char*>(address_.c_str()), RAFT_VOTER};
    const raft_snapshot snapshot = {index, 1, {&first, 1}, 1, &entries_[0].buf, 1};
    int status = kPending;
    raft_io_snapshot_put put = {&status, nullptr};
    EXPECT_EQ(io_.snapshot_put(&io_, trailing, &put, &snapshot, &StoreStatus<raft_io_snapshot_put>),
              0);
    Configure({});  // The members can change while the snapshot waits for the disk.
    EXPECT_EQ(Await(&status), 0);
    std::string members;
    raft_io_snapshot_get get = {&members, nullptr};
    const auto got = [](raft_io_snapshot_get* request, raft_snapshot* read, int result) {
      ASSERT_EQ(result, 0);
      *static_cast<std::string*>(request->data) =
          absl::StrCat(read->configuration.n, " of entry ", read->configuration_index);
      raft_configuration_close(&read->configuration);
      raft_free(read->bufs[0].base);
      raft_free(read->bufs);
      raft_free(read);
    };
    EXPECT_EQ(io_.snapshot_get(&io_, &get, got), 0);
    RunUntil([&] { return !members.empty(); });
    return members;
  };
  EXPECT_EQ(stored_members(/*index=*/6, /*change=*/7, /*trailing=*/10), "1 of entry 1");
  EXPECT_EQ(stored_members(/*index=*/7, /*change=*/7, /*trailing=*/10), "2 of entry 7");
  // The leader's snapshot replaces the log, including a change that was never committed.
  EXPECT_EQ(stored_members(/*index=*/8, /*change=*/7, /*trailing=*/0), "1 of entry 1");
}

TEST_F(RaftIoTest, MessagesArriveWithoutTicksAndTheirCallbacksReportSuccess) {
  Start(kNoTicksMs);
  Lead(kPipelineState);
  EXPECT_EQ(Await(Send(Message(RAFT_IO_REQUEST_VOTE))), 0);
  EXPECT_EQ(Await(Send(Append(3))), 0);
  EXPECT_EQ(Await(Send(Append(0))), 0);
  ASSERT_TRUE(RunUntil([&] { return peer_raft_.messages.size() == 3; }));
  EXPECT_EQ(peer_raft_.messages[0].type, MessageType::kVote);
  EXPECT_EQ(peer_raft_.messages[1].data, std::vector<std::string>(3, data_));
  EXPECT_TRUE(peer_raft_.messages[2].data.empty());
}

TEST_F(RaftIoTest, CutAppendIsAnErrorUnlessTheFollowerIsProbed) {
  c_options_.append_bytes_max = 2500;
  ASSERT_EQ(InitInC(), 0);
  Start(kNoTicksMs);
  Lead(kPipelineState);
  EXPECT_EQ(Await(Send(Append(3))), RAFT_NOCONNECTION);
  Lead(kProbeState);
  EXPECT_EQ(Await(Send(Append(3))), 0);
  ASSERT_TRUE(RunUntil([&] { return !peer_raft_.messages.empty(); }));
  EXPECT_EQ(peer_raft_.messages[0].data.size(), 2u);
}

TEST_F(RaftIoTest, AppendIsRefusedAndCountedWhileTheQueueIsFull) {
  c_options_.append_queue_bytes_max = 2500;
  ASSERT_EQ(InitInC(), 0);
  Start();
  Lead(kPipelineState);
  const int* const statuses[] = {Send(Append(1)), Send(Append(1)), Send(Append(1))};
  EXPECT_EQ(Await(statuses[0]), 0);
  EXPECT_EQ(Await(statuses[1]), 0);
  EXPECT_EQ(Await(statuses[2]), RAFT_NOCONNECTION);
  static_assert(SendRefusal(2) == SendResult::kQueueBytes);
  EXPECT_EQ(StreamTo(2).refused[2], 1u);
  EXPECT_EQ(Await(Send(Append(1))), 0);
}

TEST_F(RaftIoTest, RepeatedProbeIsDroppedOnlyWhileTheFirstOneWaits) {
  Start(kNoTicksMs);
  Lead(kProbeState);
  std::vector<uint64_t> arrived;
  for (const std::vector<raft_index>& probes : {std::vector<raft_index>{7, 7, 7, 6, 6}, {6, 5}}) {
    std::vector<const int*> statuses;
    for (const raft_index index : probes) {
      raft_message probe = Append(1);
      probe.append_entries.prev_log_index = index;
      statuses.push_back(Send(probe));
    }
    for (const int* status : statuses) EXPECT_EQ(Await(status), 0);
  }
  ASSERT_TRUE(RunUntil(
      [&] { return !peer_raft_.messages.empty() && peer_raft_.messages.back().index == 5; }));
  for (const auto& message : peer_raft_.messages) arrived.push_back(message.index);
  EXPECT_EQ(arrived, (std::vector<uint64_t>{7, 6, 6, 5}));
}

// libraft can free the entries that it has loaded from the disk before the callback of a send.
TEST_F(RaftIoTest, EntriesOfBatchAreNotLentAndStillFillTheQueue) {
  const std::string original = std::string(300'000, 'a') + std::string(300'000, 'b');
  std::string batch = original;
  entries_[0] = {1, RAFT_COMMAND, {&batch[0], 300'000}, &batch[0]};
  entries_[1] = {1, RAFT_COMMAND, {&batch[300'000], 300'000}, &batch[0]};
  options_.append_queue_bytes_max = 1'000'000;
  Start(kNoTicksMs);
  Lead(kPipelineState);
  const int* const statuses[] = {Send(Append(2)), Send(Append(2))};
  batch.assign(batch.size(), '#');
  EXPECT_EQ(Await(statuses[0]), 0);
  EXPECT_EQ(Await(statuses[1]), RAFT_NOCONNECTION);
  ASSERT_TRUE(RunUntil([&] { return !peer_raft_.messages.empty(); }));
  const std::vector<std::string>& data = peer_raft_.messages[0].data;
  ASSERT_EQ(data.size(), 2u);
  EXPECT_TRUE(data[0] + data[1] == original);
  bool accepted = false;
  EXPECT_TRUE(RunUntil([&] { return accepted = accepted || Await(Send(Append(2))) == 0; }));
}

TEST_F(RaftIoTest, ReceiverOutsideTheConfigurationBecomesPeer) {
  Start();
  raft_message message = Message(RAFT_IO_REQUEST_VOTE_RESULT);
  message.server_id = 8;
  message.server_address = kNobody;
  Send(message);
  EXPECT_TRUE(AwaitPeer(8, kNobody));
  message.server_id = 9;
  message.server_address = "nonsense";
  EXPECT_EQ(Await(Send(message)), RAFT_NOCONNECTION);
  EXPECT_TRUE(Logged("cannot add server 9 at \"nonsense\""));
  EXPECT_TRUE(Logged("cannot send message (vote result) to server 9"));
  EXPECT_TRUE(Logged("; 1 messages refused so far"));
  EXPECT_FALSE(Logged("to server 8"));
}

// A write of a follower can end after an election, while the follower knows no leader.
TEST_F(RaftIoTest, ResultForNoLeaderIsDropped) {
  Start();
  raft_message message = Message(RAFT_IO_APPEND_ENTRIES_RESULT);
  message.server_id = 0;
  message.server_address = nullptr;
  EXPECT_EQ(Await(Send(message)), RAFT_NOCONNECTION);
}

TEST_F(RaftIoTest, PeersFollowTheConfigurationBeforeEachTick) {
  Start();
  Configure({address_, peer_->listen_address(), kNobody});
  EXPECT_TRUE(AwaitPeer(3, kNobody));
  Configure({address_, peer_->listen_address(), "127.0.0.2:1"});
  EXPECT_TRUE(AwaitPeer(3, "127.0.0.2:1"));
  Configure({address_, peer_->listen_address()});
  EXPECT_TRUE(RunUntil([&] { return StreamTo(3).node == 0; }));
}

TEST_F(RaftIoTest, RemovedServerIsRefusedOnceThereIsLeader) {
  Start();
  Lead(kProbeState);
  Configure({address_});
  RunTicks(1);
  ASSERT_TRUE(peer_->UpdatePeer(1, {address_}).ok());
  ASSERT_TRUE(RunUntil([&] { return !peer_raft_.refusals.empty(); }));
  EXPECT_EQ(peer_raft_.refusals[0], CloseReason::kPeerRemoved);
}

TEST_F(RaftIoTest, MessagesOfOtherSendersAndGroupsAreDroppedAndLogged) {
  Start();
  Reject(5, /*from=*/3);
  Reject(6, /*from=*/2, /*group=*/9);
  Reject(7);
  ASSERT_TRUE(RunUntil([&] { return !received_.empty() && StreamTo(2).received.messages == 3; }));
  ASSERT_EQ(received_.size(), 1u);
  EXPECT_EQ(received_[0].message.server_id, 2u);
  EXPECT_EQ(received_[0].address, peer_->listen_address());
  EXPECT_EQ(received_[0].message.append_entries_result.rejected, 7u);
  EXPECT_TRUE(Logged("dropped a message from server 2"));
  EXPECT_TRUE(Logged("; 1 messages dropped so far"));
}

TEST_F(RaftIoTest, MessageOfUnknownServerHasItsAddress) {
  Start();
  Options options;
  options.node_id = 3;
  options.cluster_id = "test";
  options.listen_address = NewLoopbackAddress();
  options.advertised_addresses = {options.listen_address};
  RecordingRaft raft;
  const std::unique_ptr<Transport> stranger = *Transport::Create(options, &raft);
  ASSERT_TRUE(stranger->AddPeer(1, {address_}).ok() && stranger->Start().ok());
  ASSERT_TRUE(RunUntil([&] { return !raft.Seen().up.empty(); }));
  MessageView vote;
  vote.type = MessageType::kVote;
  vote.from = 3;
  ASSERT_EQ(stranger->Send(1, 0, vote), SendResult::kAccepted);
  ASSERT_TRUE(RunUntil([&] { return !received_.empty(); }));
  EXPECT_EQ(received_[0].address, options.listen_address);
}

// libraft 0.22 takes the index of the first new entry of an append for that of a change of members.
TEST_F(RaftIoTest, AppendsThatArriveTogetherAreMergedExceptChangesOfMembers) {
  Start();
  EntryView entry;
  entry.data = "12345678";
  MessageView append;
  append.type = MessageType::kApp;
  append.from = 2;
  append.term = append.log_term = entry.term = 1;
  append.entries = absl::MakeConstSpan(&entry, 1);
  for (entry.index = 1; entry.index <= 6; ++entry.index) {
    append.index = entry.index - 1;
    entry.type = static_cast<EntryType>(entry.index == 4 ? RAFT_CHANGE - RAFT_COMMAND : 0);
    ASSERT_EQ(peer_->Send(1, 0, append), SendResult::kAccepted);
  }
  ASSERT_TRUE(RunUntil([&] { return StreamTo(2).received.messages == 6; }));
  std::vector<unsigned> entries;
  entries.reserve(received_.size());
  for (const Received& each : received_) entries.push_back(each.message.append_entries.n_entries);
  EXPECT_EQ(entries, (std::vector<unsigned>{3, 1, 2}));
}

// A heartbeat overtakes the snapshot, and the follower rejects it.
TEST_F(RaftIoTest, RejectionOfHeartbeatIsNotTakenForRejectionOfSnapshot) {
  Start();
  Lead(kSnapshotState)->snapshot_index = 7;
  Reject(7);
  Reject(5);
  ASSERT_TRUE(RunUntil([&] { return received_.size() == 2; }));
  EXPECT_GT(received_[0].message.append_entries_result.rejected, 7u);
  EXPECT_EQ(received_[1].message.append_entries_result.rejected, 5u);
}

TEST_F(RaftIoTest, ClosingCancelsAllSendsAndEndsTicks) {
  Start();
  const int* const before = Send(Append(1));
  BeginClosing();
  const int ticks = ticks_;
  ASSERT_TRUE(RunUntil([&] { return TransportOf(&io_) == nullptr; }));
  EXPECT_EQ(*before, RAFT_CANCELED);
  const int* const after = Send(Append(1));
  Close();
  EXPECT_EQ(*after, RAFT_CANCELED);
  EXPECT_EQ(ticks_, ticks);
  CloseRaftIo(&io_);  // A second call has no effect.
}

TEST_F(RaftIoTest, StreamIsDescribedInC) {
  ASSERT_EQ(InitInC(), 0);
  Start();
  hawser_raft_io_stream stream;
  EXPECT_EQ(hawser_raft_io_describe(&io_, 3, &stream), RAFT_NOTFOUND);
  EXPECT_EQ(StreamTo(2).rdma_text, "link_policy is grpc");
  Lead(kPipelineState);
  Send(Append(1));
  Send(Append(1));
  Reject(1);
  ASSERT_TRUE(RunUntil([&] {
    return hawser_raft_io_describe(&io_, 2, &stream) != 0 ||
           (stream.sent_messages == 2 && stream.received_messages == 1);
  }));
  EXPECT_EQ(stream.up, 1);
  EXPECT_STREQ(stream.link, "grpc");
  EXPECT_STREQ(stream.reason, LinkReasonText(StreamTo(2).link_reason));
  EXPECT_TRUE(RunUntil(
      [&] { return hawser_raft_io_describe(&io_, 2, &stream) == 0 && stream.rtt_us > 0; }));
  Send(Append(1));
  peer_.reset();
  EXPECT_TRUE(RunUntil(
      [&] { return hawser_raft_io_describe(&io_, 2, &stream) == 0 && stream.lost_messages == 1; }));
}

TEST_F(RaftIoTest, AddressAndCertificatesAreSetInC) {
  Options files;
  WriteCertificates(TestCa().IssueNode(1), "raft_io", &files);
  const std::string address = NewLoopbackAddress();
  c_options_.listen_address = address.c_str();
  c_options_.tls_certificate_file = files.tls_certificate_file.c_str();
  c_options_.tls_key_file = files.tls_key_file.c_str();
  c_options_.tls_ca_file = files.tls_ca_file.c_str();
  ASSERT_EQ(InitInC(), 0) << raft_errmsg(&server_);
  EXPECT_EQ(TransportOf(&io_)->listen_address(), address);
  EXPECT_GT(TransportOf(&io_)->Describe().certificate_expires_s, 0);
}

TEST_F(RaftIoTest, LimitsInCHaveDefaultsAndAreChecked) {
  EXPECT_EQ(c_options_.message_bytes_max, kLargestMessageBytes);
  EXPECT_EQ(c_options_.append_bytes_max, 1u << 20);
  EXPECT_EQ(c_options_.append_queue_bytes_max, 8u << 20);
  c_options_.message_bytes_max = 1;
  EXPECT_EQ(InitInC(), RAFT_INVALID);
  EXPECT_NE(std::strstr(raft_errmsg(&server_), "message_bytes_max"), nullptr);
}

TEST_F(RaftIoTest, FlowRulesAreRefused) {
  ASSERT_EQ(InitRaftIo(&io_, loop_.get(), directory_.Path("").c_str(), options_), 0);
  ASSERT_EQ(hawser_raft_io_set_option(&io_, "flow_rules", "true"), 0);
  EXPECT_NE(Init(), 0);
  EXPECT_NE(std::strstr(raft_errmsg(&server_), "flow_rules"), nullptr);
}

TEST_F(RaftIoTest, ErrorMessageIsCutAndReplacesTheEarlierOne) {
  options_.transport.listen_address = std::string(1000, 'a');
  ASSERT_EQ(InitRaftIo(&io_, loop_.get(), directory_.Path("").c_str(), options_), 0);
  std::memset(io_.errmsg, '#', sizeof io_.errmsg);
  EXPECT_EQ(io_.init(&io_, 1, address_.c_str()), RAFT_INVALID);
  EXPECT_EQ(strnlen(io_.errmsg, sizeof io_.errmsg), sizeof io_.errmsg - 1);
  CloseRaftIo(&io_);
}

}  // namespace
}  // namespace hawser::libraft

#else

TEST(RaftIoTest, NeedsAnEarlierLibraft) {
  GTEST_SKIP() << "needs libraft 0.15, whose state the fixture sets";
}

#endif  // HAWSER_LIBRAFT_0_22
