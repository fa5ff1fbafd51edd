// Tests appends that travel as MsgApp, and the routes of requests.

#include <gtest/gtest.h>

#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

using nuraft::cs_new;
using nuraft::log_entry;

ptr<nuraft::buffer> BufferOf(const std::string& text) {
  ptr<nuraft::buffer> made = nuraft::buffer::alloc(text.size());
  std::memcpy(made->data_begin(), text.data(), text.size());
  return made;
}

// Returns an append of term 5 with `entries` entries after `index`.
ptr<nuraft::req_msg> MakeAppend(uint64_t index, int entries, uint64_t commit = 0) {
  auto request = cs_new<nuraft::req_msg>(5, nuraft::append_entries_request, 1, 2, 5, index, commit);
  for (int i = 0; i < entries; ++i) {
    request->log_entries().push_back(
        cs_new<log_entry>(5, BufferOf("data"), nuraft::log_val_type::app_log, 1700000000000000));
  }
  return request;
}

// The format of messages.h has every field, so equal bytes mean equal messages.
void ExpectAppendArrivesUnchanged(nuraft::req_msg& sent, const std::string& metadata) {
  const NuRaftAppend append(sent, metadata);
  std::string received_metadata = "old";
  const auto received = DecodeNuRaftAppend(append.message(), true, &received_metadata);
  ASSERT_NE(nullptr, received);
  EXPECT_EQ(EncodeNuRaftRequest(sent, metadata), EncodeNuRaftRequest(*received, received_metadata));
}

TEST(NuRaftAppendsTest, AppendArrivesUnchanged) {
  nuraft::req_msg sent(uint64_t{1} << 40, nuraft::append_entries_request, 7, -1, 3, 1000, 999);
  ExpectAppendArrivesUnchanged(sent, "");
  sent.log_entries() = {
      cs_new<log_entry>(5, BufferOf("data"), nuraft::log_val_type::app_log, ~uint64_t{0}),
      cs_new<log_entry>(6, BufferOf(""), nuraft::log_val_type::conf, 0, false, 0, false),
      cs_new<log_entry>(6, nullptr, nuraft::log_val_type::custom)};
  ExpectAppendArrivesUnchanged(sent, "");
  ExpectAppendArrivesUnchanged(sent, std::string("\0\xff metadata", 11));
  NuRaftSetFlags(1, &sent);
  ExpectAppendArrivesUnchanged(sent, "");
}

TEST(NuRaftAppendsTest, MalformedAppendIsRefused) {
  const NuRaftAppend append(*MakeAppend(10, 1), "");
  const std::string data(append.message().entries[0].data);
  const auto is_accepted = [&](const std::string& changed, uint64_t index, bool check_crc) {
    EntryView entry = append.message().entries[0];
    entry.data = changed;
    entry.index = index;
    MessageView message = append.message();
    message.entries = absl::MakeConstSpan(&entry, 1);
    std::string metadata;
    return DecodeNuRaftAppend(message, check_crc, &metadata) != nullptr;
  };
  EXPECT_TRUE(is_accepted(data, 11, true));
  EXPECT_FALSE(is_accepted(data, 12, true));
  EXPECT_FALSE(is_accepted(data.substr(0, NuRaftEntryHead::kBytes - 1), 11, false));
  EXPECT_FALSE(is_accepted(data + "x", 11, /*check_crc=*/true));
  EXPECT_TRUE(is_accepted(data + "x", 11, /*check_crc=*/false));
  for (const char flags : {'\0', '\7'}) {
    std::string changed = data;
    changed[1] = flags;
    EXPECT_FALSE(is_accepted(changed, 11, false)) << int{flags};
  }
  std::string metadata;
  MessageView message = append.message();
  message.context = "\x80";
  EXPECT_EQ(nullptr, DecodeNuRaftAppend(message, false, &metadata));
  message = append.message();
  message.from += uint64_t{1} << 32;
  EXPECT_EQ(nullptr, DecodeNuRaftAppend(message, false, &metadata));
}

TEST(NuRaftAppendsTest, ResponseArrivesUnchangedAndHasAContextOnlyIfItIsUnusual) {
  constexpr int kUnusualKinds = 7;
  for (int kind = 0; kind <= kUnusualKinds; ++kind) {
    for (const bool accepted : {false, true}) {
      nuraft::resp_msg sent(9, kind == 1 ? nuraft::ping_response : nuraft::append_entries_response,
                            2, 1, kind == 2 ? 0 : 1001, accepted);
      if (kind == 3) sent.set_next_batch_size_hint_in_bytes(-1);
      if (kind == 4) sent.set_result_code(nuraft::cmd_result_code::NOT_LEADER);
      if (kind == 5) NuRaftSetFlags(1, &sent);
      if (kind == 6) sent.set_ctx(BufferOf(""));
      const std::string metadata = kind == 7 ? "metadata" : "";
      std::string context;
      const MessageView message =
          EncodeNuRaftAppendResponse(*MakeAppend(2000, 0), sent, metadata, &context);
      const bool is_usual = kind == 0 || (kind == 5 && NuRaftFlags(sent) == 0);  // NuRaft 3.0.0
      EXPECT_EQ(is_usual, message.context.data() == nullptr) << kind;
      EXPECT_EQ(kind == 2 ? 0u : 1000u, accepted ? message.index : message.reject_hint) << kind;
      std::string received_metadata = "old";
      const auto received = DecodeNuRaftAppendResponse(message, &received_metadata);
      ASSERT_NE(nullptr, received) << kind;
      EXPECT_EQ(EncodeNuRaftResponse(sent, metadata),
                EncodeNuRaftResponse(*received, received_metadata))
          << kind;
    }
  }
}

TEST(NuRaftAppendsTest, AppendOverTheLimitsOfAMessageDoesNotFit) {
  const auto request = MakeAppend(10, 3);
  NuRaftCall call;
  call.request = request.get();
  Options options;
  options.cluster_id = "limits";
  options.message_entries_max = 3;
  options.message_bytes_max = 65536;
  const auto transport =
      NuRaftTransport::Create(options, std::make_shared<MemoryState>(1, 1, 7390)).value();
  const auto fits = [&] { return NuRaftFitsMessage(*transport->transport(), call); };
  EXPECT_TRUE(fits());
  call.metadata.resize(options.message_bytes_max);
  EXPECT_FALSE(fits());
  call.metadata.clear();
  request->log_entries().push_back(request->log_entries().back());
  EXPECT_FALSE(fits());
}

class NuRaftRoutesTest : public testing::Test {
 protected:
  // Returns the route of a request that ends before the next one begins.
  NuRaftRoute RouteOf(const ptr<nuraft::req_msg>& request, bool as_message = true) {
    const NuRaftRoute route = routes_.Begin(*request, 0, as_message);
    routes_.End(route);
    return route;
  }
  static ptr<nuraft::req_msg> Make(nuraft::msg_type type) {
    return cs_new<nuraft::req_msg>(5, type, 1, 2, 0, 0, 0);
  }

  NuRaftRoutes routes_;
};

TEST_F(NuRaftRoutesTest, OnlyAppendWithoutNewsIsUrgent) {
  EXPECT_EQ(NuRaftRoute::kAppend, RouteOf(MakeAppend(10, 2)));
  EXPECT_EQ(NuRaftRoute::kAppend, RouteOf(MakeAppend(10, 2)));
  EXPECT_EQ(NuRaftRoute::kUrgentCall, RouteOf(MakeAppend(12, 0)));
  EXPECT_EQ(NuRaftRoute::kAppend, RouteOf(MakeAppend(12, 0, /*commit=*/12)));
  EXPECT_EQ(NuRaftRoute::kUrgentCall, RouteOf(MakeAppend(12, 0, /*commit=*/12)));
}

TEST_F(NuRaftRoutesTest, FirstHeartbeatThatCanBeAMessageIsOne) {
  EXPECT_EQ(NuRaftRoute::kCall, RouteOf(MakeAppend(10, 2), /*as_message=*/false));
  EXPECT_EQ(NuRaftRoute::kUrgentCall, RouteOf(MakeAppend(12, 0), /*as_message=*/false));
  EXPECT_EQ(NuRaftRoute::kAppend, RouteOf(MakeAppend(12, 0)));
}

TEST_F(NuRaftRoutesTest, VotesAreUrgentUnlessTheyAreLarge) {
  EXPECT_EQ(NuRaftRoute::kUrgentCall, RouteOf(Make(nuraft::request_vote_request)));
  EXPECT_EQ(NuRaftRoute::kUrgentCall, RouteOf(Make(nuraft::pre_vote_request)));
  EXPECT_EQ(NuRaftRoute::kCall, RouteOf(Make(nuraft::install_snapshot_request), false));
  EXPECT_EQ(NuRaftRoute::kCall, routes_.Begin(*Make(nuraft::pre_vote_request), 1000, false));
}

TEST_F(NuRaftRoutesTest, HeartbeatDoesNotOvertakeAnOpenAppend) {
  const NuRaftRoute open = routes_.Begin(*MakeAppend(10, 2), 0, true);
  EXPECT_EQ(NuRaftRoute::kAppend, RouteOf(MakeAppend(12, 0)));
  routes_.End(open);
  EXPECT_EQ(NuRaftRoute::kUrgentCall, RouteOf(MakeAppend(12, 0)));
}

TEST_F(NuRaftRoutesTest, ResponseDoesNotOvertakeThatOfAnOpenCall) {
  const NuRaftRoute open = routes_.Begin(*MakeAppend(10, 2), 0, /*as_message=*/false);
  EXPECT_EQ(NuRaftRoute::kCall, RouteOf(MakeAppend(12, 2)));
  routes_.End(open);
  EXPECT_EQ(NuRaftRoute::kAppend, RouteOf(MakeAppend(14, 2)));
}

constexpr int kPort = 7200;

Options TestOptions() {
  Options options;
  options.cluster_id = "appends";
  return options;
}

// A server of a cluster of three, in which only server 1 begins elections.
struct Member {
  explicit Member(int id) : state(std::make_shared<MemoryState>(id, 3, kPort)) {
    transport = NuRaftTransport::Create(TestOptions(), state).value();
    const int election_ms = id == 1 ? 200 : 100000;
    nuraft::raft_params params;
    params.with_hb_interval(50).with_leadership_expiry(-1);
    params.with_election_timeout_lower(election_ms).with_election_timeout_upper(2 * election_ms);
    raft = std::make_shared<nuraft::raft_server>(
        NewNuRaftContext(state, machine, transport, nullptr, params));
    transport->listen(raft);
  }
  ~Member() {
    state->log()->disk_hangs = false;
    raft->shutdown();
    transport->shutdown();
  }

  const ptr<MemoryState> state;
  const ptr<MemoryMachine> machine = std::make_shared<MemoryMachine>();
  ptr<NuRaftTransport> transport;
  ptr<nuraft::raft_server> raft;
};

class NuRaftClusterTest : public testing::Test {
 protected:
  void SetUp() override {
    // is_leader is already true while the log is empty, and no follower lacks anything.
    ASSERT_TRUE(Until([&] { return leader_.raft->get_committed_log_idx() > 0; }));
    ASSERT_TRUE(Until([&] { return leader_.raft->is_leader() && Distance(2) + Distance(3) == 0; }));
  }

  void Commit(int entries) {
    for (int i = 0; i < entries; ++i) {
      ASSERT_EQ(nuraft::OK, leader_.raft->append_entries({BufferOf("1234")})->get_result_code());
    }
  }
  PeerStatus StreamTo(NodeId node) {
    for (const PeerStatus& peer : leader_.transport->transport()->Describe().peers) {
      if (peer.node == node) return peer;
    }
    return {};
  }
  // Returns how many entries `node` lacks according to the transport of the leader.
  uint64_t Distance(NodeId node) {
    const std::vector<LogStatus> logs = StreamTo(node).logs;
    return leader_.raft->get_last_log_idx() - (logs.empty() ? 0 : logs[0].confirmed_index);
  }

  Member second_{2};
  Member third_{3};
  Member leader_{1};
};

TEST_F(NuRaftClusterTest, AppendsAndResponsesHaveShortForms) {
  const PeerStatus before = StreamTo(2);
  for (int i = 0; i < 100; ++i) {
    Commit(1);
    ASSERT_TRUE(Until([&] { return Distance(2) == 0; }));
  }
  const PeerStatus after = StreamTo(2);
  const int append = static_cast<int>(MessageType::kApp);
  const int response = static_cast<int>(MessageType::kAppResp);
  EXPECT_GE(after.codec_sent[append].predicted - before.codec_sent[append].predicted, 95u);
  EXPECT_GE(after.codec_received[response].predicted - before.codec_received[response].predicted,
            95u);
  EXPECT_GE(after.response_times.count() - before.response_times.count(), 95u);
  EXPECT_TRUE(Until([&] { return second_.machine->numbers().size() == 100; }));
}

TEST_F(NuRaftClusterTest, FollowerWithASlowDiskIsBehindAndItsTransportGoesOn) {
  third_.state->log()->disk_hangs = true;
  const uint64_t acknowledged = StreamTo(3).entries_acknowledged;
  Commit(20);
  EXPECT_TRUE(Until([&] {
    const PeerStatus stream = StreamTo(3);
    return stream.entries_acknowledged > acknowledged && stream.entries_waiting == 0 &&
           stream.response_waiting_ms > 50;
  }));
  EXPECT_EQ(20u, Distance(3));
  third_.state->log()->disk_hangs = false;
  Commit(40);
  EXPECT_TRUE(Until([&] { return third_.machine->numbers().size() == 60; }));
}

}  // namespace
}  // namespace hawser
