#include "adapters/libraft/raft_messages.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <deque>
#include <random>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "tests/codec/codec_test_util.h"

namespace hawser::libraft {
namespace {

constexpr raft_id kSender = 7;
constexpr char kAddress[] = "127.0.0.1:7007";

// Creates random libraft messages and owns the memory that they refer to.
class RaftMessageMaker {
 public:
  explicit RaftMessageMaker(uint64_t seed) : random_(seed) {}
  ~RaftMessageMaker() { raft_configuration_close(&configuration_); }

  raft_message Next() {
    raft_message message{};
    message.type = static_cast<decltype(message.type)>(1 + Below(6));
    message.server_id = 1 + Below(9);
    message.server_address = kAddress;
    switch (message.type) {
      case RAFT_IO_APPEND_ENTRIES:
        message.append_entries.term = Number();
        message.append_entries.prev_log_index = Number();
        message.append_entries.prev_log_term = Number();
        Fill(&message.append_entries);
        break;
      case RAFT_IO_APPEND_ENTRIES_RESULT:
        message.append_entries_result.term = Number();
        message.append_entries_result.rejected = Chance() ? 0 : 1 + Number() / 2;
        message.append_entries_result.last_log_index = Number();
        break;
      case RAFT_IO_REQUEST_VOTE:
        message.request_vote.term = Number();
        message.request_vote.candidate_id = Number();
        message.request_vote.last_log_index = Number();
        message.request_vote.last_log_term = Number();
        message.request_vote.disrupt_leader = Chance();
        message.request_vote.pre_vote = Chance();
        break;
      case RAFT_IO_REQUEST_VOTE_RESULT:
        message.request_vote_result.term = Number();
        message.request_vote_result.vote_granted = Chance();
        message.request_vote_result.pre_vote =
            static_cast<decltype(message.request_vote_result.pre_vote)>(Below(3));
        break;
      case RAFT_IO_INSTALL_SNAPSHOT:
        message.install_snapshot.term = Number();
        message.install_snapshot.last_index = Number();
        message.install_snapshot.last_term = Number();
        message.install_snapshot.conf_index = Number();
        message.install_snapshot.data = Bytes(5000);
        message.install_snapshot.conf = Configuration();
        break;
      default:
        message.timeout_now.term = Number();
        message.timeout_now.last_log_index = Number();
        message.timeout_now.last_log_term = Number();
    }
    return message;
  }

 private:
  uint64_t Below(uint64_t limit) { return random_() % limit; }
  bool Chance() { return Below(2) == 1; }
  uint64_t Number() { return Below(2) == 1 ? Below(300) : random_() >> Below(64); }

  raft_buffer Bytes(size_t most) {
    std::string& made = bytes_.emplace_back(Below(most + 1), '\0');
    for (char& byte : made) byte = static_cast<char>(random_());
    return {made.empty() ? nullptr : &made[0], made.size()};
  }

  void Fill(raft_append_entries* append) {
    entries_.resize(Below(20));
    const bool alike = Chance();
    for (raft_entry& entry : entries_) {
      entry = {};
      entry.term = alike ? append->term : Number();
      entry.type = static_cast<decltype(entry.type)>(alike ? 1 : 1 + Below(3));
      entry.buf = Bytes(alike ? 16 : 400);
    }
    append->entries = entries_.empty() ? nullptr : entries_.data();
    append->n_entries = static_cast<unsigned>(entries_.size());
    append->leader_commit = std::min<uint64_t>(Number(), append->prev_log_index + entries_.size());
  }

  raft_configuration Configuration() {
    raft_configuration_close(&configuration_);
    raft_configuration_init(&configuration_);
    const uint64_t count = 1 + Below(6);
    for (uint64_t i = 0; i < count; ++i) {
      const std::string address = "host" + std::to_string(i) + std::string(Below(9), 'x');
      EXPECT_EQ(raft_configuration_add(&configuration_, random_() | 1, address.c_str(),
                                       static_cast<int>(Below(3))),
                0);
    }
    return configuration_;
  }

  std::mt19937_64 random_;
  std::deque<std::string> bytes_;
  std::vector<raft_entry> entries_;
  raft_configuration configuration_{};
};

bool Same(const raft_buffer& a, const raft_buffer& b) {
  return a.len == b.len && (a.len == 0 || std::memcmp(a.base, b.base, a.len) == 0);
}

void ExpectSame(const raft_append_entries& a, const raft_append_entries& b) {
  EXPECT_EQ(a.term, b.term);
  EXPECT_EQ(a.prev_log_index, b.prev_log_index);
  EXPECT_EQ(a.prev_log_term, b.prev_log_term);
  EXPECT_EQ(a.leader_commit, b.leader_commit);
  ASSERT_EQ(a.n_entries, b.n_entries);
  EXPECT_EQ(b.entries == nullptr, b.n_entries == 0);
  for (unsigned i = 0; i < a.n_entries; ++i) {
    EXPECT_EQ(a.entries[i].term, b.entries[i].term);
    EXPECT_EQ(a.entries[i].type, b.entries[i].type);
    EXPECT_TRUE(Same(a.entries[i].buf, b.entries[i].buf));
    EXPECT_EQ(b.entries[i].batch, b.entries[0].batch);
    EXPECT_NE(b.entries[i].batch, nullptr);
  }
}

void ExpectSame(const raft_install_snapshot& a, const raft_install_snapshot& b) {
  EXPECT_EQ(a.term, b.term);
  EXPECT_EQ(a.last_index, b.last_index);
  EXPECT_EQ(a.last_term, b.last_term);
  EXPECT_EQ(a.conf_index, b.conf_index);
  EXPECT_TRUE(Same(a.data, b.data));
  EXPECT_NE(b.data.base, nullptr);
  ASSERT_EQ(a.conf.n, b.conf.n);
  for (unsigned i = 0; i < a.conf.n; ++i) {
    EXPECT_EQ(a.conf.servers[i].id, b.conf.servers[i].id);
    EXPECT_STREQ(a.conf.servers[i].address, b.conf.servers[i].address);
    EXPECT_EQ(a.conf.servers[i].role, b.conf.servers[i].role);
  }
}

void ExpectSameVote(const raft_message& a, const raft_message& b) {
  if (a.type == RAFT_IO_REQUEST_VOTE) {
    EXPECT_EQ(a.request_vote.term, b.request_vote.term);
    EXPECT_EQ(a.request_vote.candidate_id, b.request_vote.candidate_id);
    EXPECT_EQ(a.request_vote.last_log_index, b.request_vote.last_log_index);
    EXPECT_EQ(a.request_vote.last_log_term, b.request_vote.last_log_term);
    EXPECT_EQ(a.request_vote.disrupt_leader, b.request_vote.disrupt_leader);
    EXPECT_EQ(a.request_vote.pre_vote, b.request_vote.pre_vote);
  } else {
    EXPECT_EQ(a.request_vote_result.term, b.request_vote_result.term);
    EXPECT_EQ(a.request_vote_result.vote_granted, b.request_vote_result.vote_granted);
    EXPECT_EQ(a.request_vote_result.pre_vote, b.request_vote_result.pre_vote);
#ifdef HAWSER_LIBRAFT_0_22
    // libraft ignores `pre_vote` of earlier versions, and two servers become leaders in one term.
    EXPECT_EQ(b.request_vote_result.version, 2);
#endif
  }
}

void ExpectSame(const raft_message& a, const raft_message& b) {
  ASSERT_EQ(a.type, b.type);
  EXPECT_EQ(b.server_id, kSender);
  EXPECT_STREQ(b.server_address, kAddress);
  switch (a.type) {
    case RAFT_IO_APPEND_ENTRIES:
      return ExpectSame(a.append_entries, b.append_entries);
    case RAFT_IO_APPEND_ENTRIES_RESULT:
      EXPECT_EQ(a.append_entries_result.term, b.append_entries_result.term);
      EXPECT_EQ(a.append_entries_result.rejected, b.append_entries_result.rejected);
      EXPECT_EQ(a.append_entries_result.last_log_index, b.append_entries_result.last_log_index);
      return;
    case RAFT_IO_INSTALL_SNAPSHOT:
      return ExpectSame(a.install_snapshot, b.install_snapshot);
    case RAFT_IO_TIMEOUT_NOW:
      EXPECT_EQ(a.timeout_now.term, b.timeout_now.term);
      EXPECT_EQ(a.timeout_now.last_log_index, b.timeout_now.last_log_index);
      EXPECT_EQ(a.timeout_now.last_log_term, b.timeout_now.last_log_term);
      return;
    default:
      return ExpectSameVote(a, b);
  }
}

raft_append_entries Append(raft_index prev_log_index, raft_entry* entries, unsigned count) {
  raft_append_entries append{};
  append.term = append.prev_log_term = 3;
  append.prev_log_index = prev_log_index;
  append.leader_commit = prev_log_index - 1;
  append.entries = entries;
  append.n_entries = count;
  return append;
}

// Converts random messages to views, encodes, decodes and converts them back. All fields must be
// the same.
TEST(RaftMessagesTest, RandomMessagesAreUnchangedAfterEncodingAndDecoding) {
  RaftMessageMaker maker(1);
  MessageEncoder encoder;
  MessageDecoder decoder;
  ViewParts parts;
  for (int i = 0; i < 20000 && !testing::Test::HasFailure(); ++i) {
    const raft_message sent = maker.Next();
    MessageView view;
    const unsigned entries =
        sent.type == RAFT_IO_APPEND_ENTRIES ? sent.append_entries.n_entries : 0;
    ASSERT_TRUE(ViewOfRaftMessage(kSender, sent, entries, &parts, &view).ok());
    const std::string bytes = Encoded(0, view, &encoder);
    DecodedMessage decoded;
    ASSERT_EQ(decoder.Decode(bytes, &decoded), DecodeError::kNone);
    EXPECT_EQ(decoded.message.to, sent.server_id);
    raft_message received{};
    const absl::Status made = RaftMessageOfView(decoded.message, kAddress, &received);
    ASSERT_TRUE(made.ok()) << made.message();
    ExpectSame(sent, received);
    FreeRaftMessage(&received);
  }
}

// The codec must use its short forms for consecutive appends of a leader.
TEST(RaftMessagesTest, ConsecutiveAppendsAreEncodedInShortForm) {
  MessageEncoder encoder;
  ViewParts parts;
  std::string data(64, 'x');
  raft_entry entry{};
  entry.term = 3;
  entry.type = RAFT_COMMAND;
  entry.buf = {&data[0], data.size()};
  raft_message message{};
  message.type = RAFT_IO_APPEND_ENTRIES;
  message.server_id = 2;
  for (raft_index index = 10; index < 20; ++index) {
    message.append_entries = Append(index, &entry, 1);
    MessageView view;
    ASSERT_TRUE(ViewOfRaftMessage(kSender, message, 1, &parts, &view).ok());
    const size_t bytes = Encoded(0, view, &encoder).size();
    if (index > 10) {
      EXPECT_LE(bytes, data.size() + 4);
    }
  }
}

// An append that is too large is cut to its first entries, at least one.
TEST(RaftMessagesTest, LargeAppendsAreCutBetweenEntries) {
  std::string data(100, 'x');
  raft_entry entries[5] = {};
  for (raft_entry& entry : entries) {
    entry.type = RAFT_COMMAND;
    entry.buf = {&data[0], data.size()};
  }
  const raft_append_entries append = Append(10, entries, 5);
  const auto any_size = [](size_t) { return INT64_MAX; };
  EXPECT_EQ(EntriesWithin(append, 1000, any_size), 5u);
  EXPECT_EQ(EntriesWithin(append, 492, any_size), 3u);
  EXPECT_EQ(EntriesWithin(append, 491, any_size), 2u);
  EXPECT_EQ(EntriesWithin(append, 1, any_size), 1u);
  EXPECT_EQ(EntriesWithin(append, 1000, [](size_t entries) { return entries > 4 ? -1 : 1000; }),
            4u);
  EXPECT_EQ(EntriesWithin(append, 1000, [](size_t) { return 200; }), 2u);
  EXPECT_EQ(EntriesWithin(append, 1000, [](size_t) { return 99; }), 0u);
  raft_message message{};
  message.type = RAFT_IO_APPEND_ENTRIES;
  message.append_entries = append;
  ViewParts parts;
  MessageView view;
  ASSERT_TRUE(ViewOfRaftMessage(kSender, message, 2, &parts, &view).ok());
  EXPECT_EQ(view.entries.size(), 2u);
  EXPECT_EQ(view.entries[1].index, 12u);
}

TEST(RaftMessagesTest, CommitIndexIsLimitedToTheLastEntryAtBothEnds) {
  raft_entry entries[4] = {};
  for (raft_entry& entry : entries) entry.type = RAFT_COMMAND;
  raft_message sent{};
  sent.type = RAFT_IO_APPEND_ENTRIES;
  sent.append_entries = Append(10, entries, 4);
  ViewParts parts;
  for (uint64_t commit = 9; commit <= 14; ++commit) {
    for (unsigned count = 0; count <= 4; ++count) {
      SCOPED_TRACE(absl::StrCat(count, " entries, commit index ", commit));
      const uint64_t expected = std::min<uint64_t>(commit, 10 + count);
      sent.append_entries.leader_commit = commit;
      MessageView view;
      ASSERT_TRUE(ViewOfRaftMessage(kSender, sent, count, &parts, &view).ok());
      EXPECT_EQ(view.commit, expected);
      view.commit = commit;
      raft_message received{};
      ASSERT_TRUE(RaftMessageOfView(view, kAddress, &received).ok());
      EXPECT_EQ(received.append_entries.leader_commit, expected);
      FreeRaftMessage(&received);
    }
  }
}

TEST(RaftMessagesTest, SplitLetsEachChangeOfMembersBeginAnAppend) {
  raft_entry entries[6] = {};
  for (raft_term i = 0; i < 6; ++i) entries[i] = {21 + i, RAFT_COMMAND, {}, nullptr};
  for (const int i : {0, 3, 4}) entries[i].type = RAFT_CHANGE;
  raft_message sent{};
  sent.type = RAFT_IO_APPEND_ENTRIES;
  sent.append_entries = Append(10, entries, 6);
  sent.append_entries.prev_log_term = 20;
  sent.append_entries.leader_commit = 15;
  ViewParts parts;
  MessageView rest;
  ASSERT_TRUE(ViewOfRaftMessage(kSender, sent, 6, &parts, &rest).ok());
  const auto describe = [](const MessageView& view) {
    raft_message received{};
    EXPECT_TRUE(RaftMessageOfView(view, kAddress, &received).ok());
    const raft_append_entries append = received.append_entries;
    FreeRaftMessage(&received);
    return absl::StrCat(append.n_entries, " after ", append.prev_log_index, " of term ",
                        append.prev_log_term, ", commit ", append.leader_commit);
  };
  EXPECT_EQ(describe(SplitBeforeChange(&rest).value()), "3 after 10 of term 20, commit 13");
  EXPECT_EQ(describe(SplitBeforeChange(&rest).value()), "1 after 13 of term 23, commit 14");
  EXPECT_FALSE(SplitBeforeChange(&rest).has_value());
  EXPECT_EQ(describe(rest), "2 after 14 of term 24, commit 15");
  EXPECT_TRUE(BeginsWithChange(rest));
  rest.entries.remove_prefix(1);
  EXPECT_FALSE(BeginsWithChange(rest));
}

TEST(RaftMessagesTest, HeartbeatBeforeAChangeCommitsOnlyAnEarlierChange) {
  raft_entry entries[2] = {{21, RAFT_CHANGE, {}, nullptr}, {21, RAFT_COMMAND, {}, nullptr}};
  raft_message sent{};
  sent.type = RAFT_IO_APPEND_ENTRIES;
  sent.append_entries = Append(10, entries, 2);
  sent.append_entries.prev_log_term = 20;
  sent.append_entries.leader_commit = 5;
  ViewParts parts;
  MessageView append;
  ASSERT_TRUE(ViewOfRaftMessage(kSender, sent, 2, &parts, &append).ok());
  const std::pair<raft_index, uint64_t> commits[] = {{3, 5}, {7, 7}, {10, 10}, {11, 5}};
  for (const auto& [uncommitted, commit] : commits) {
    const MessageView heartbeat = HeartbeatBeforeChange(append, uncommitted).value();
    EXPECT_EQ(heartbeat.commit, commit) << uncommitted;
    EXPECT_EQ(heartbeat.index, 10u);
    EXPECT_EQ(heartbeat.log_term, 20u);
    EXPECT_TRUE(heartbeat.entries.empty());
  }
  EXPECT_FALSE(HeartbeatBeforeChange(append, 0).has_value());
  append.entries.remove_prefix(1);
  EXPECT_FALSE(HeartbeatBeforeChange(append, 7).has_value());
}

// libraft does not validate messages, so the adapter must refuse malformed ones from a peer.
TEST(RaftMessagesTest, MalformedMessagesAreRefusedWithoutLeaks) {
  raft_message message{};
  EntryView entry;
  entry.index = 5;
  SnapshotView snapshot;
  snapshot.data = "content";
  MessageView view;
  view.type = MessageType::kReadIndex;
  EXPECT_FALSE(RaftMessageOfView(view, kAddress, &message).ok());
  view.type = MessageType::kApp;
  view.index = 1;  // The entry is not the next one.
  view.entries = absl::MakeConstSpan(&entry, 1);
  EXPECT_FALSE(RaftMessageOfView(view, kAddress, &message).ok());
  view.type = MessageType::kSnap;
  EXPECT_FALSE(RaftMessageOfView(view, kAddress, &message).ok());
  view.snapshot = &snapshot;
  using std::string_literals::operator""s;
  const std::string one = "\x01\0\0\0\0\0\0\0a\0\x01"s;  // id 1, "a", voter
  const std::string zeros(8, '\0');
  const std::string head = "\x01\x01"s.append(zeros, 1);   // version 1, one server
  const std::string heads = "\x01\x02"s.append(zeros, 1);  // two
  for (const std::string& configuration :
       {""s, "\x01"s, absl::StrCat("\x01", zeros), absl::StrCat("\x02", head.substr(1), one),
        absl::StrCat(heads, one), absl::StrCat(heads, one, one), absl::StrCat(head, one, "x"),
        absl::StrCat(head, one.substr(0, 10)), absl::StrCat(head, one.substr(0, 10), "\x07"),
        absl::StrCat(head, zeros, "a", zeros.substr(0, 1), "\x01"),
        absl::StrCat("\x01", std::string(8, '\xff'), one)}) {
    snapshot.metadata = configuration;
    EXPECT_FALSE(RaftMessageOfView(view, kAddress, &message).ok()) << configuration.size();
  }
  const std::string good = absl::StrCat(head, one);
  snapshot.metadata = good;
  ASSERT_TRUE(RaftMessageOfView(view, kAddress, &message).ok());
  FreeRaftMessage(&message);
}

// Messages and entries of types that libraft does not create are refused.
TEST(RaftMessagesTest, UnknownTypesAreNotSent) {
  ViewParts parts;
  MessageView view;
  raft_message message{};
  message.type = static_cast<decltype(message.type)>(7);
  EXPECT_FALSE(ViewOfRaftMessage(kSender, message, 0, &parts, &view).ok());
  raft_entry entry{};
  entry.type = static_cast<decltype(entry.type)>(0);
  message.type = RAFT_IO_APPEND_ENTRIES;
  message.append_entries = Append(1, &entry, 1);
  EXPECT_FALSE(ViewOfRaftMessage(kSender, message, 1, &parts, &view).ok());
  message.type = RAFT_IO_INSTALL_SNAPSHOT;
  message.install_snapshot = {};
  EXPECT_FALSE(ViewOfRaftMessage(kSender, message, 0, &parts, &view).ok());
}

// The allocator of libraft while this object exists. Counts blocks, and fails when it is told to.
class CountingHeap {
 public:
  CountingHeap() {
    heap_.data = this;
    heap_.malloc = [](void* self, size_t bytes) { return Of(self)->Resize(nullptr, bytes); };
    heap_.calloc = [](void* self, size_t count, size_t bytes) {
      void* const block = Of(self)->Resize(nullptr, count * bytes);
      return block == nullptr ? block : std::memset(block, 0, count * bytes);
    };
    heap_.realloc = [](void* self, void* block, size_t bytes) {
      return Of(self)->Resize(block, bytes);
    };
    heap_.free = [](void* self, void* block) {
      if (block != nullptr) --Of(self)->blocks_;
      std::free(block);
    };
    raft_heap_set(&heap_);
  }
  ~CountingHeap() { raft_heap_set_default(); }

  int blocks() const { return blocks_; }
  // Makes allocations of this size fail.
  void FailSize(size_t bytes) { failing_bytes_ = bytes; }

 private:
  static CountingHeap* Of(void* self) { return static_cast<CountingHeap*>(self); }
  void* Resize(void* block, size_t bytes) {
    if (bytes == failing_bytes_) return nullptr;
    if (block == nullptr) ++blocks_;
    return std::realloc(block, bytes);
  }

  raft_heap heap_{};
  int blocks_ = 0;
  size_t failing_bytes_ = 0;
};

TEST(RaftMessagesTest, NoMemoryIsLeftAfterFreeingOrAfterAnError) {
  CountingHeap heap;
  RaftMessageMaker maker(2);
  ViewParts parts;
  for (int i = 0; i < 60; ++i) {
    const raft_message sent = maker.Next();
    const int blocks = heap.blocks();
    MessageView view;
    ASSERT_TRUE(ViewOfRaftMessage(kSender, sent, 100, &parts, &view).ok());
    EXPECT_EQ(view.to, sent.server_id);
    raft_message received{};
    ASSERT_TRUE(RaftMessageOfView(view, kAddress, &received).ok());
    ExpectSame(sent, received);
    FreeRaftMessage(&received);
    size_t data_bytes = view.snapshot == nullptr ? 0 : view.snapshot->data.size();
    for (const EntryView& entry : view.entries) data_bytes += entry.data.size();
    for (const size_t bytes : {data_bytes, view.entries.size() * sizeof(raft_entry)}) {
      if (bytes == 0) continue;
      heap.FailSize(bytes);
      EXPECT_FALSE(RaftMessageOfView(view, kAddress, &received).ok());
    }
    heap.FailSize(0);
    if (view.snapshot != nullptr) {
      parts.snapshot.metadata.remove_suffix(1);
      EXPECT_FALSE(RaftMessageOfView(view, kAddress, &received).ok());
    }
    ASSERT_EQ(heap.blocks(), blocks) << "message " << i;
  }
}

}  // namespace
}  // namespace hawser::libraft
