// Tests how a raft_io sends and receives entries that are large, above a limit, or without memory.

#include <cstdint>
#include <cstdlib>
#include <string>

#include "absl/base/config.h"
#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/scripted_server.h"
#include "tests/support/address_space_limit.h"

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

// Server 1 has the term 5, and entries of 200,000 bytes.
class RaftIoLargeEntryTest : public ScriptedServerTest {
 protected:
  void StartWithLimit(uint32_t message_bytes_max) {
    options_.append_bytes_max = 100'000;
    options_.transport.message_bytes_max = message_bytes_max;
    Start();
    server_.current_term = 5;
  }
  // Sends an append with the entries 8 and 9.
  const int* SendAppend() {
    raft_message message = Message(RAFT_IO_APPEND_ENTRIES);
    message.append_entries = {5, 7, 3, 9, entries_, 2};
    return Send(message);
  }
  // Waits for the next append to server 2, and returns "<index>+<number of entries>".
  std::string NextAppend() {
    const auto has_append = [&] {
      const auto& messages = peer_raft_.messages;
      while (next_ < messages.size() && messages[next_].type != MessageType::kApp) ++next_;
      return next_ < messages.size();
    };
    if (!RunUntil(has_append)) return "none";
    const ReceivedMessage& append = peer_raft_.messages[next_++];
    return absl::StrCat(append.index, "+", append.data.size());
  }
  // Sends a message of server 2 with the given fields. A response is a rejection.
  void SendOfPeer(MessageType type, uint64_t term, uint64_t index) {
    MessageView message;
    message.type = type;
    message.from = 2;
    message.term = term;
    message.index = index;
    message.reject = type == MessageType::kAppResp;
    ASSERT_EQ(peer_->Send(1, 0, message), SendResult::kAccepted);
  }

  std::string data_ = std::string(200'000, 'e');
  raft_entry entries_[2] = {{4, RAFT_COMMAND, {data_.data(), data_.size()}, nullptr},
                            {4, RAFT_COMMAND, {data_.data(), data_.size()}, nullptr}};
  size_t next_ = 0;
};

TEST_F(RaftIoLargeEntryTest, EntryIsSentAgainOnlyAfterTheFollowerHasRejectedIt) {
  StartWithLimit(1 << 20);
  Lead(kProbeState);
  EXPECT_EQ(Await(SendAppend()), 0);
  EXPECT_EQ(NextAppend(), "7+1");
  for (const uint64_t rejected : {6, 9, 8}) {
    EXPECT_EQ(Await(SendAppend()), 0);
    EXPECT_EQ(NextAppend(), "8+0");
    received_.clear();
    SendOfPeer(MessageType::kAppResp, 5, rejected);
    ASSERT_TRUE(RunUntil([&] { return !received_.empty(); }));
  }
  SendAppend();
  EXPECT_EQ(NextAppend(), "7+1");
}

TEST_F(RaftIoLargeEntryTest, EntryAboveTheLimitOfTheFollowerIsLoggedAndBecomesAHeartbeat) {
  peer_options_.message_bytes_max = 64 * 1024;
  StartWithLimit(1 << 20);
  Lead(kPipelineState);
  EXPECT_EQ(Await(SendAppend()), RAFT_NOCONNECTION);
  EXPECT_EQ(NextAppend(), "7+0");
  EXPECT_TRUE(RunUntil([&] { return Logged("message_bytes_max"); }));
  EXPECT_EQ(StreamTo(2).ledger.lost_total().messages, 0u);
}

TEST_F(RaftIoLargeEntryTest, UrgentHeartbeatIsAnEmptyAppendUnlessItsTermHasEnded) {
  StartWithLimit(1 << 20);
  SendOfPeer(MessageType::kHeartbeat, 4, /*index=*/7);
  SendOfPeer(MessageType::kHeartbeat, 5, /*index=*/7);
  ASSERT_TRUE(RunUntil([&] { return !received_.empty(); }));
  ASSERT_EQ(received_[0].message.type, RAFT_IO_APPEND_ENTRIES);
  const raft_append_entries& append = received_[0].message.append_entries;
  EXPECT_EQ(append.term, 5u);
  EXPECT_EQ(append.prev_log_index, 0u);
  EXPECT_EQ(append.leader_commit, 0u);
  EXPECT_EQ(append.n_entries, 0u);
}

TEST_F(RaftIoLargeEntryTest, ResponseToUrgentHeartbeatDoesNotConfirmTheSnapshot) {
  StartWithLimit(1 << 20);
  server_.log.snapshot.last_index = 7;
  on_receive_ = [&] {
    raft_message response = Message(RAFT_IO_APPEND_ENTRIES_RESULT);
    response.append_entries_result = {5, /*rejected=*/0, /*last_log_index=*/9};
    Send(response);
  };
  const auto confirmed_after = [&](MessageType type) {
    peer_raft_.messages.clear();
    SendOfPeer(type, 5, /*index=*/0);
    EXPECT_TRUE(RunUntil([&] { return !peer_raft_.messages.empty(); }));
    return peer_raft_.messages.at(0).index;
  };
  EXPECT_EQ(confirmed_after(MessageType::kHeartbeat), 0u);
  EXPECT_EQ(confirmed_after(MessageType::kApp), 7u);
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
  StartWithLimit(256 << 20);
  Lead(kPipelineState);
  std::string batch(128 << 20, 'e');
  entries_[0].batch = batch.data();
  entries_[0].buf = {batch.data(), batch.size()};
  const int* const status = [&] {
    const AddressSpaceLimit limit(batch.size() / 2);
    return SendAppend();
  }();
  EXPECT_EQ(Await(status), RAFT_NOCONNECTION);
  EXPECT_TRUE(Logged("out of memory while copying entries"));
}
#endif

}  // namespace
}  // namespace hawser::libraft

#endif  // HAWSER_LIBRAFT_0_22
