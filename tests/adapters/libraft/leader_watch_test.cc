// Tests fast elections with the real libraft, and so the fields of it that the adapter changes.

#include <array>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "adapters/libraft/hawser_raft_io.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/adapters/libraft/raft_cluster.h"
#include "tests/support/loopback_address.h"
#include "tests/support/raw_http2.h"
#include "tests/support/test_directory.h"

namespace hawser::libraft {
namespace {

using ::testing::HasSubstr;

constexpr unsigned kEndlessMs = 600'000;

// Holds back the completion of the next write of a server to its log.
class HeldWrite {
 public:
  explicit HeldWrite(RaftNode* node) : append_(std::exchange(DiskOf(node->io())->append, &Append)) {
    instance = this;
  }
  ~HeldWrite() {
    if (written()) callback_(request_, 0);
    instance = nullptr;
  }
  bool written() const { return request_ != nullptr; }

 private:
  static int Append(raft_io* disk, raft_io_append* request, const raft_entry* entries,
                    unsigned count, raft_io_append_cb callback) {
    instance->callback_ = callback;
    disk->append = instance->append_;
    return disk->append(disk, request, entries, count,
                        [](raft_io_append* ended, int) { instance->request_ = ended; });
  }

  static inline HeldWrite* instance = nullptr;
  const decltype(raft_io::append) append_;
  raft_io_append* request_ = nullptr;
  raft_io_append_cb callback_ = nullptr;
};

// Each server has a loop of its own, which `loop_` runs unless the server is frozen. The election
// timers of followers do not end, so only evidence starts an election.
class LeaderWatchTest : public RaftClusterTest {
 protected:
  LeaderWatchTest() {
    settings_.io.transport.cluster_id = "cluster-test";
    settings_.io.transport.fast_election = FastElection::kOn;
    settings_.io.transport.peer_suspect_ms = kEndlessMs;
    uv_check_init(loop_.get(), &runner_);
    runner_.data = this;
    uv_check_start(&runner_, [](uv_check_t* check) {
      static_cast<LeaderWatchTest*>(check->data)->RunServers();
    });
  }
  ~LeaderWatchTest() override {
    nodes_.clear();
    uv_close(reinterpret_cast<uv_handle_t*>(&runner_), nullptr);
    uv_run(loop_.get(), UV_RUN_NOWAIT);
  }

  void Start() {
    for (TestLoop& loop : loops_) {
      nodes_.push_back(std::make_unique<RaftNode>(&loop, nodes_.size() + 1, settings_));
    }
    for (RaftNode* node : All()) node->Start(All());
    Settle();
  }

  // Waits for a leader, for equal logs and for all connections, and stops the timers.
  void Settle() {
    leader_ = AwaitLeader();
    ASSERT_NE(leader_, nullptr);
    raft_set_election_timeout(leader_->server(), kEndlessMs);
    followers_.clear();
    for (RaftNode* node : All()) {
      if (node == leader_) continue;
      node->server()->follower_state.randomized_election_timeout = kEndlessMs;
      followers_.push_back(node);
    }
    Commit(leader_, 3);
    ExpectAllApplied();
    ASSERT_TRUE(loop_.RunUntil([&] { return Connected(followers_[0], followers_[1]); }));
  }

  // Expects that the followers elect one of them because of `evidence`, and returns that one.
  RaftNode* ExpectElection(Evidence evidence) {
    RaftNode* const successor = AwaitLeader(leader_);
    if (successor == nullptr) return nullptr;
    const auto election = [&] { return TransportOf(successor->io())->Describe().elections.last; };
    EXPECT_TRUE(loop_.RunUntil([&] { return election().new_leader == successor->id(); }));
    EXPECT_EQ(election().old_leader, leader_->id());
    EXPECT_EQ(election().evidence, evidence);
    Commit(successor, 3);
    ExpectAllApplied(leader_);
    return successor;
  }

  static bool Connected(RaftNode* node, const RaftNode* other) {
    for (const PeerStatus& peer : TransportOf(node->io())->Describe().peers) {
      if (peer.node == other->id()) return peer.state == PeerState::kUp;
    }
    return false;
  }

  // Expects that no server becomes a candidate within the turns of both followers.
  void ExpectNoCampaign() {
    const auto campaigns = [&] {
      return raft_state(followers_[0]->server()) != RAFT_FOLLOWER ||
             raft_state(followers_[1]->server()) != RAFT_FOLLOWER;
    };
    EXPECT_FALSE(loop_.RunUntil(campaigns, absl::Milliseconds(250)));
  }

  RaftNode::Settings settings_;
  RaftNode* leader_ = nullptr;
  std::vector<RaftNode*> followers_;
  std::set<const RaftNode*> frozen_;

 private:
  void RunServers() {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      if (frozen_.count(nodes_[i].get()) == 0) uv_run(loops_[i].get(), UV_RUN_NOWAIT);
    }
  }

  std::array<TestLoop, 3> loops_;
  uv_check_t runner_{};
};

TEST_F(LeaderWatchTest, ClosedLeaderIsReplacedEachTime) {
  ASSERT_NO_FATAL_FAILURE(Start());
  leader_->Stop();
  ExpectElection(Evidence::kStopped);
  leader_->Start();
  ASSERT_NO_FATAL_FAILURE(Settle());
  leader_->Stop();
  ExpectElection(Evidence::kStopped);
}

TEST_F(LeaderWatchTest, SilentLeaderIsReplacedOnlyByMajority) {
  settings_.io.transport.peer_suspect_ms = 600;
  // A server whose loop is frozen becomes silent after this time.
  settings_.io.transport.peer_silent_ms = 3000;
  ASSERT_NO_FATAL_FAILURE(Start());
  const raft_term term = leader_->server()->current_term;
  frozen_ = {leader_, followers_[1]};
  ASSERT_TRUE(loop_.RunUntil([&] { return followers_[0]->leader() == 0; }));
  ExpectNoCampaign();

  frozen_ = {followers_[1]};
  ASSERT_TRUE(loop_.RunUntil([&] { return followers_[0]->leader() == leader_->id(); }));
  frozen_.clear();
  Commit(leader_, 3);
  ExpectAllApplied();
  EXPECT_EQ(leader_->server()->current_term, term);

  frozen_ = {leader_};
  const RaftNode* const successor = ExpectElection(Evidence::kSilent);
  frozen_.clear();
  EXPECT_EQ(AwaitLeader(), successor);
}

TEST_F(LeaderWatchTest, VoterKeepsLeaderUntilItsEntriesAreStored) {
  ASSERT_NO_FATAL_FAILURE(Start());
  {
    const HeldWrite write(followers_[0]);
    Commit(leader_, 1);
    ASSERT_TRUE(loop_.RunUntil([&] { return write.written(); }));
    leader_->Stop();
    ASSERT_TRUE(loop_.RunUntil([&] { return followers_[1]->leader() == 0; }));
    ExpectNoCampaign();
    EXPECT_EQ(followers_[0]->leader(), leader_->id());
  }
  ExpectElection(Evidence::kStopped);
}

TEST_F(LeaderWatchTest, VoterWithLongerLogSucceedsAndUpdatesOtherWithoutHeartbeat) {
  static decltype(raft_io::send) send = nullptr;
  ASSERT_NO_FATAL_FAILURE(Start());
  send = leader_->io()->send;
  // The follower that would be the first with equal logs gets no more entries.
  static raft_id behind = 0;
  behind = followers_[0]->id();
  leader_->io()->send = [](raft_io* io, raft_io_send* request, const raft_message* message,
                           raft_io_send_cb callback) {
    raft_message cut = *message;
    if (cut.type == RAFT_IO_APPEND_ENTRIES && cut.server_id == behind) {
      cut.append_entries.n_entries = 0;
    }
    return send(io, request, &cut, callback);
  };
  Commit(leader_, 1);
  leader_->Stop();
  ASSERT_TRUE(loop_.RunUntil([&] { return followers_[1]->leads(); }));
  raft* const successor = followers_[1]->server();
  raft_set_election_timeout(successor, kEndlessMs);
  raft_set_heartbeat_timeout(successor, kEndlessMs);
  Commit(followers_[1], 1);
  EXPECT_EQ(successor->heartbeat_timeout, kEndlessMs);
}

TEST_F(LeaderWatchTest, StandbyKeepsClosedLeader) {
  ASSERT_NO_FATAL_FAILURE(Start());
  raft_change change{};
  const auto on_end = [](raft_change* ended, int) { ended->data = ended; };
  ASSERT_EQ(raft_assign(leader_->server(), &change, followers_[0]->id(), RAFT_STANDBY, on_end), 0);
  ASSERT_TRUE(loop_.RunUntil([&] { return change.data != nullptr; }));
  Commit(leader_, 1);
  ExpectAllApplied();
  leader_->Stop();
  ASSERT_TRUE(loop_.RunUntil([&] { return followers_[1]->leader() == 0; }));
  ExpectNoCampaign();
  EXPECT_EQ(followers_[0]->leader(), leader_->id());
}

TEST_F(LeaderWatchTest, FollowersWithoutOptionKeepClosedLeader) {
  settings_.io.transport.fast_election = FastElection::kOff;
  ASSERT_NO_FATAL_FAILURE(Start());
  leader_->Stop();
  ASSERT_TRUE(loop_.RunUntil([&] { return !Connected(followers_[0], leader_); }));
  ExpectNoCampaign();
  EXPECT_EQ(followers_[0]->leader(), leader_->id());
}

// Collects the indexes that a follower confirms.
struct Confirmations : RaftHandler {
  void OnMessage(NodeId, GroupId, const MessageView& view, Lease) override {
    if (!view.reject) indexes.push_back(view.index);
  }
  void OnUnreachable(NodeId, const LossReport&) override {}
  std::vector<uint64_t> indexes;
};

// Sends server 1 an append with no or one entry. The entry at `index` has the term 1.
void SendAppendAfter(Transport* leader, uint64_t index, uint64_t term, size_t entries) {
  EntryView entry;
  entry.term = term;
  entry.index = index + 1;
  entry.data = "12345678";
  MessageView view;
  view.type = MessageType::kApp;
  view.from = 2;
  view.to = 1;
  view.term = term;
  view.index = index;
  view.log_term = index == 0 ? 0 : 1;
  view.entries = {&entry, entries};
  EXPECT_EQ(leader->Send(1, 0, view), SendResult::kAccepted);
}

// A majority of five can elect without a voter that still writes an entry of the old leader. A
// plain transport plays both leaders.
TEST(NewLeaderTest, FollowerDoesNotConfirmEntryOfOldLeader) {
  TestLoop loop;
  RaftNode::Settings settings;
  settings.io.transport.cluster_id = "test";
  settings.io.transport.merge_runs = false;
  RaftNode follower(&loop, 1, settings);
  follower.Start();
  Confirmations confirmations;
  Options options;
  options.node_id = 2;
  options.cluster_id = "test";
  options.loop_mode = LoopMode::kPoll;
  const std::unique_ptr<Transport> leader = *Transport::Create(options, &confirmations);
  ASSERT_TRUE(leader->AddPeer(1, {follower.address()}).ok() && leader->Start().ok());
  const auto await = [&](const std::function<bool()>& done) {
    EXPECT_TRUE(loop.RunUntil([&] {
      leader->Poll(absl::InfinitePast());
      return done();
    }));
  };
  const auto await_count = [&](size_t count) {
    await([&] { return confirmations.indexes.size() >= count; });
  };
  await([&] { return leader->Describe().peers[0].state == PeerState::kUp; });

  SendAppendAfter(leader.get(), /*index=*/0, /*term=*/1, /*entries=*/1);
  await_count(1);
  {
    const HeldWrite write(&follower);
    SendAppendAfter(leader.get(), /*index=*/1, /*term=*/1, /*entries=*/1);
    await([&] { return write.written(); });
    SendAppendAfter(leader.get(), /*index=*/1, /*term=*/2, /*entries=*/0);
    await_count(2);
  }
  SendAppendAfter(leader.get(), /*index=*/7, /*term=*/2, /*entries=*/0);  // Rejected.
  SendAppendAfter(leader.get(), /*index=*/1, /*term=*/2, /*entries=*/0);
  await_count(4);
  SendAppendAfter(leader.get(), /*index=*/1, /*term=*/2, /*entries=*/1);
  await_count(5);
  EXPECT_THAT(confirmations.indexes, testing::ElementsAre(1, 1, 1, 1, 2));
}

// Sets the option through the C interface.
class FastElectionOptionTest : public testing::Test {
 protected:
  void SetUp() override {
    hawser_raft_io_options options;
    hawser_raft_io_options_init(&options);
    options.cluster_id = "test";
    ASSERT_EQ(hawser_raft_io_init(&io_, loop_.get(), directory_.Path("").c_str(), &options), 0);
  }
  void TearDown() override {
    if (TransportOf(&io_) == nullptr) return hawser_raft_io_close(&io_);
    raft_close(&server_, [](raft* closed) { hawser_raft_io_close(closed->io); });
    EXPECT_TRUE(loop_.RunUntil([&] { return io_.impl == nullptr; }));
  }
  int Init() {
    fsm_.version = 1;
    return raft_init(&server_, &io_, &fsm_, 1, NewLoopbackAddress().c_str());
  }

  const TestDirectory directory_;
  TestLoop loop_;
  raft_io io_{};
  raft_fsm fsm_{};
  raft server_{};
};

TEST_F(FastElectionOptionTest, ServerWithoutPreVoteDoesNotStart) {
  ASSERT_EQ(hawser_raft_io_set_fast_election(&io_, "direct", 0), 0);
  ASSERT_EQ(Init(), 0);
  EXPECT_EQ(raft_start(&server_), RAFT_INVALID);
  EXPECT_THAT(raft_errmsg(&server_), HasSubstr("raft_set_pre_vote"));
}

TEST_F(FastElectionOptionTest, ShortSilenceIsRefused) {
  ASSERT_EQ(hawser_raft_io_set_fast_election(&io_, "on", 299), 0);
  EXPECT_EQ(Init(), RAFT_INVALID);
  EXPECT_THAT(raft_errmsg(&server_), HasSubstr("peer_suspect_ms"));
}

TEST_F(FastElectionOptionTest, OptionsThatAreSetByNameAreCheckedAndUsed) {
  EXPECT_EQ(hawser_raft_io_set_option(&io_, "spin", "1"), RAFT_INVALID);
  EXPECT_THAT(io_.errmsg, HasSubstr("unknown option 'spin'"));
  EXPECT_EQ(hawser_raft_io_set_option(&io_, "spin_us", nullptr), RAFT_INVALID);
  EXPECT_EQ(hawser_raft_io_set_option(&io_, nullptr, "1"), RAFT_INVALID);
  ASSERT_EQ(hawser_raft_io_set_option(&io_, "fast_election", "on"), 0);
  ASSERT_EQ(Init(), 0);
  EXPECT_EQ(hawser_raft_io_set_option(&io_, "spin_us", "1"), RAFT_INVALID);
  EXPECT_THAT(io_.errmsg, HasSubstr("spin_us must be set before raft_init"));
  EXPECT_EQ(raft_start(&server_), RAFT_INVALID);
  EXPECT_THAT(raft_errmsg(&server_), HasSubstr("raft_set_pre_vote"));
}

TEST_F(FastElectionOptionTest, LoopDoesNotSleepDuringSpinUsAndSleepsAfterwards) {
  ASSERT_EQ(hawser_raft_io_set_option(&io_, "spin_us", "300000"), 0);
  ASSERT_EQ(Init(), 0);
  ASSERT_EQ(raft_start(&server_), 0);
  const auto is_polling = [this] {
    bool polling = false;
    const auto look = [](uv_handle_t* handle, void* found) {
      if (handle->type == UV_IDLE && uv_is_active(handle) != 0) *static_cast<bool*>(found) = true;
    };
    uv_walk(loop_.get(), look, &polling);
    return polling;
  };
  // A connection without a call is an event.
  const RawTcp client(TransportOf(&io_)->listen_address());
  EXPECT_TRUE(loop_.RunUntil(is_polling));
  EXPECT_TRUE(loop_.RunUntil([&] { return !is_polling(); }));
}

TEST_F(FastElectionOptionTest, UnknownValueAndLateCallAreRefused) {
  EXPECT_EQ(hawser_raft_io_set_fast_election(&io_, "yes", 0), RAFT_INVALID);
  EXPECT_THAT(io_.errmsg, HasSubstr("off, on or direct"));
  EXPECT_EQ(hawser_raft_io_set_fast_election(&io_, nullptr, 0), RAFT_INVALID);
  EXPECT_EQ(hawser_raft_io_set_fast_election(&io_, "off", 0), 0);
  ASSERT_EQ(Init(), 0);
  EXPECT_EQ(hawser_raft_io_set_fast_election(&io_, "on", 0), RAFT_INVALID);
  EXPECT_THAT(io_.errmsg, HasSubstr("before raft_init"));
  EXPECT_EQ(raft_start(&server_), 0);
}

}  // namespace
}  // namespace hawser::libraft
