// Tests how a raft_io sends and receives entries that are above a limit, or without memory.

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/config.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/scripted_server.h"
#include "transport/content_io.h"

#ifndef HAWSER_LIBRAFT_0_22

namespace hawser::libraft {
namespace {

// Makes libraft's allocations above a size fail while this object exists.
class SmallHeap {
 public:
  explicit SmallHeap(size_t bytes_max) {
    limit = bytes_max;
    heap_.malloc = [](void*, size_t bytes) { return bytes > limit ? nullptr : malloc(bytes); };
    heap_.realloc = [](void*, void* memory, size_t bytes) {
      return bytes > limit ? nullptr : realloc(memory, bytes);
    };
    heap_.calloc = [](void*, size_t count, size_t bytes) { return calloc(count, bytes); };
    heap_.free = [](void*, void* memory) { free(memory); };
    raft_heap_set(&heap_);
  }
  ~SmallHeap() { raft_heap_set_default(); }

 private:
  static inline size_t limit = 0;
  raft_heap heap_{};
};

// Server 1 has the term 5, a clock that the test sets, and entries of 200,000 bytes.
class RaftIoLargeEntryTest : public ScriptedServerTest {
 protected:
  void StartWithLimit(uint32_t message_bytes_max = 100'000) {
    options_.transport.message_bytes_max = message_bytes_max;
    Start();
    server_.current_term = 5;
    io_.time = [](raft_io* io) { return static_cast<RaftIoLargeEntryTest*>(Of(io))->now_ms_; };
  }
  // Lets server 2 accept large entries. Their transfers end when the test calls `arrived_`.
  void AcceptLargeEntries() {
    before_peer_starts_ = [this] {
      const auto handler = [this](const Caller&, absl::string_view) {
        ++transfers_;
        const auto finished = [this](const std::string&, ContentWriter::Done done) {
          arrived_.push_back(std::move(done));
        };
        return CallContent{nullptr, WriteMemory(data_.size(), finished)};
      };
      EXPECT_TRUE(peer_->RegisterContentEndpoint("libraft.append", handler).ok());
    };
  }
  // Sends an append with the entries 8 and 9.
  const int* SendAppend() {
    raft_message message = Message(RAFT_IO_APPEND_ENTRIES);
    message.append_entries = {5, 7, 3, 9, entries_, 2};
    return Send(message);
  }
  // Waits for the next message to server 2, which must be a heartbeat, and returns its index.
  uint64_t NextHeartbeat() {
    if (!RunUntil([&] { return peer_raft_.messages.size() > heartbeats_; })) return 0;
    EXPECT_TRUE(peer_raft_.messages[heartbeats_].data.empty());
    return peer_raft_.messages[heartbeats_++].index;
  }
  // Sends `data_` as the entry 8 of server 2, and returns the text of the result.
  std::string CallOfPeer(uint64_t length, uint64_t group = 0, uint64_t type = 0) {
    const uint64_t numbers[] = {group, 5, 7, 3, /*commit=*/20, 4, type, length};
    std::optional<std::string> text;
    peer_->CallWithContent(
        1, "libraft.append",
        absl::string_view(reinterpret_cast<const char*>(numbers), sizeof numbers),
        {ReadMemory(data_, {}), nullptr}, absl::InfiniteFuture(),
        [&](const CallResult& result) { text = std::string(result.text); });
    EXPECT_TRUE(RunUntil([&] { return text.has_value(); }));
    return text.value_or("no result");
  }

  std::string data_ = std::string(200'000, 'e');
  raft_entry entries_[2] = {{4, RAFT_COMMAND, {data_.data(), data_.size()}, nullptr},
                            {4, RAFT_COMMAND, {data_.data(), data_.size()}, nullptr}};
  raft_time now_ms_ = 1000;
  size_t heartbeats_ = 0;
  int transfers_ = 0;
  std::vector<ContentWriter::Done> arrived_;
};

TEST_F(RaftIoLargeEntryTest, EntryIsSentAgainOnlyAfterTheFollowerHasRejectedIt) {
  AcceptLargeEntries();
  StartWithLimit();
  Lead(kProbeState);
  const int* const first = SendAppend();
  ASSERT_TRUE(RunUntil([&] { return arrived_.size() == 1; }));
  EXPECT_EQ(Await(SendAppend()), 0);
  EXPECT_EQ(NextHeartbeat(), 9u);
  EXPECT_EQ(NextHeartbeat(), 9u);
  std::move(arrived_[0])(absl::OkStatus());
  EXPECT_EQ(Await(first), 0);
  EXPECT_EQ(Await(SendAppend()), 0);
  EXPECT_EQ(NextHeartbeat(), 8u);
  MessageView rejection;
  rejection.type = MessageType::kAppResp;
  rejection.from = 2;
  rejection.index = 8;
  rejection.reject = true;
  ASSERT_EQ(peer_->Send(1, 0, rejection), SendResult::kAccepted);
  ASSERT_TRUE(RunUntil([&] { return !received_.empty(); }));
  EXPECT_EQ(transfers_, 1);
  SendAppend();
  EXPECT_TRUE(RunUntil([&] { return transfers_ == 2; }));
}

TEST_F(RaftIoLargeEntryTest, TransferEndsWithTheLeadership) {
  AcceptLargeEntries();
  StartWithLimit();
  Lead(kProbeState);
  const int* const status = SendAppend();
  ASSERT_TRUE(RunUntil([&] { return arrived_.size() == 1; }));
  server_.state = RAFT_FOLLOWER;
  EXPECT_EQ(Await(status), 0);
  EXPECT_FALSE(Logged("cannot send"));
}

TEST_F(RaftIoLargeEntryTest, FailedTransferIsLoggedAndRepeatedAfterADelay) {
  StartWithLimit();
  Lead(kPipelineState);
  const auto calls = [this] { return peer_->Describe().peers[0].calls_received; };
  EXPECT_EQ(Await(SendAppend()), RAFT_NOCONNECTION);
  EXPECT_TRUE(Logged("cannot send the large entry 8 to server 2: "));
  RunTicks(5);
  const uint64_t calls_before = calls();
  for (int i = 0; i < 10; ++i) EXPECT_EQ(Await(SendAppend()), RAFT_NOCONNECTION);
  for (int i = 0; i < 11; ++i) EXPECT_EQ(NextHeartbeat(), 9u);
  EXPECT_LE(calls(), calls_before + 1);
  now_ms_ += 100;
  EXPECT_EQ(Await(SendAppend()), RAFT_NOCONNECTION);
  EXPECT_GT(calls(), calls_before);
}

TEST_F(RaftIoLargeEntryTest, ClosingCancelsTheTransferWithoutAWarning) {
  AcceptLargeEntries();
  StartWithLimit();
  Lead(kProbeState);
  const int* const status = SendAppend();
  ASSERT_TRUE(RunUntil([&] { return arrived_.size() == 1; }));
  Close();
  EXPECT_EQ(*status, RAFT_CANCELED);
  EXPECT_FALSE(Logged("cannot send"));
}

TEST_F(RaftIoLargeEntryTest, EntryAboveTheLimitOfTheFollowerIsContentFromTheStart) {
  peer_options_.message_bytes_max = 64 * 1024;
  AcceptLargeEntries();
  StartWithLimit(1 << 20);
  Lead(kProbeState);
  SendAppend();
  EXPECT_TRUE(RunUntil([&] { return transfers_ == 1; }));
  EXPECT_EQ(StreamTo(2).ledger.lost_total().messages, 0u);
}

TEST_F(RaftIoLargeEntryTest, ReceivedEntryCommitsNothingAfterItself) {
  StartWithLimit();
  EXPECT_EQ(CallOfPeer(data_.size()), "");
  ASSERT_EQ(received_.size(), 1u);
  EXPECT_EQ(received_[0].address, peer_->listen_address());
  const raft_append_entries& append = received_[0].message.append_entries;
  EXPECT_EQ(append.term, 5u);
  EXPECT_EQ(append.prev_log_index, 7u);
  EXPECT_EQ(append.prev_log_term, 3u);
  EXPECT_EQ(append.n_entries, 1u);
  EXPECT_EQ(append.leader_commit, 8u);
}

TEST_F(RaftIoLargeEntryTest, EntryThatDiffersFromItsRequestIsRefused) {
  StartWithLimit();
  EXPECT_EQ(CallOfPeer(uint64_t{1} << 60), "the entry is shorter than announced");
  EXPECT_EQ(CallOfPeer(8), "the content has more than 8 bytes");
  EXPECT_EQ(CallOfPeer(data_.size(), /*group=*/9), "the entry is for another group");
  EXPECT_EQ(CallOfPeer(data_.size(), 0, /*type=*/256), "the entry has an unknown type");
  EXPECT_TRUE(received_.empty());
}

TEST_F(RaftIoLargeEntryTest, EntryWithoutMemoryFailsOnlyItsTransfer) {
  StartWithLimit();
  {
    const SmallHeap heap(150'000);
    EXPECT_NE(CallOfPeer(data_.size()).find("out of memory"), std::string::npos);
  }
  EXPECT_EQ(CallOfPeer(data_.size()), "");
}

TEST_F(RaftIoLargeEntryTest, ReceivedAppendWithoutMemoryIsHeartbeat) {
  StartWithLimit(1 << 20);
  const SmallHeap heap(150'000);
  raft_message message = Message(RAFT_IO_APPEND_ENTRIES);
  message.append_entries = {5, 7, 3, /*leader_commit=*/9, entries_, 2};
  ViewParts parts;
  MessageView view;
  ASSERT_TRUE(ViewOfRaftMessage(2, message, 2, &parts, &view).ok());
  ASSERT_EQ(peer_->Send(1, 0, view), SendResult::kAccepted);
  ASSERT_TRUE(RunUntil([&] { return !received_.empty(); }));
  EXPECT_EQ(received_[0].message.append_entries.n_entries, 0u);
  EXPECT_EQ(received_[0].message.append_entries.leader_commit, 7u);
}

// Sanitizers end the process when an allocation fails.
#if !defined(ABSL_HAVE_ADDRESS_SANITIZER) && !defined(ABSL_HAVE_THREAD_SANITIZER)
TEST_F(RaftIoLargeEntryTest, EntryOfBatchIsRefusedWithoutMemoryForItsCopy) {
  StartWithLimit();
  Lead(kPipelineState);
  entries_[0].batch = data_.data();
  entries_[0].buf.len = size_t{1} << 60;
  EXPECT_EQ(Await(SendAppend()), RAFT_NOCONNECTION);
  EXPECT_TRUE(Logged("out of memory while copying entries"));
}
#endif

}  // namespace
}  // namespace hawser::libraft

#endif  // HAWSER_LIBRAFT_0_22
