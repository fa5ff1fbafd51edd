// Tests how a leader finds the last entry that it has in common with a follower, and that it
// does not rely on earlier terms for that.

#include "hawser/adapters/nuraft/internal/conflicts.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "hawser/adapters/nuraft/nuraft.h"
#include "tests/adapters/nuraft/generated_state.h"
#include "tests/adapters/nuraft/memory_state.h"
#include "tests/adapters/nuraft/migrating_server.h"

namespace hawser {
namespace {

constexpr int kPort = 7390;
constexpr int kNeverMs = 1000000;

void Append(nuraft::log_store* log, ulong entries, ulong term, size_t bytes = 8) {
  auto entry = std::make_shared<nuraft::log_entry>(term, Generate(bytes));
  for (ulong i = 0; i < entries; ++i) log->append(entry);
}

TEST(NuRaftConflictTest, SearchEndsAtTheLastCommonEntry) {
  for (uint32_t seed = 0; seed < 3000; ++seed) {
    std::mt19937 random(seed);
    GeneratedLog logs[2];
    const ulong common = random() % 20;
    for (GeneratedLog& log : logs) {
      Append(&log, common, /*term=*/1);
      log.compact(random() % (common + 1));
    }
    ulong rejected = common + 1 + random() % 60;
    for (ulong term = 1; logs[0].next_slot() <= rejected || logs[1].next_slot() <= rejected;) {
      GeneratedLog* const log = &logs[random() % 2];
      Append(log, random() % 20, term++);
    }
    while (rejected > common) {
      NuRaftConflict conflict = {0, rejected - 1, logs[0].term_at(rejected)};
      conflict.Narrow(&logs[1]);
      conflict.Narrow(&logs[0]);
      ASSERT_LT(conflict.last_index, rejected) << seed;
      rejected = conflict.last_index;
    }
    ASSERT_EQ(common, rejected) << seed;
  }
}

// Has no instances.
struct Access : nuraft::raft_server {
  using raft_server::become_leader;
  using raft_server::config_changing_;
  using raft_server::get_expected_committed_log_idx;
  using raft_server::peers_;
  using raft_server::reconfigure;
  using raft_server::srv_to_leave_;
  using raft_server::update_term;
};

// A server of a cluster of three, with 100 entries of term 1.
struct Replica {
  explicit Replica(int id) : state(std::make_shared<MemoryState>(id, 3, kPort, log)) {
    nuraft::srv_state stored;
    stored.set_term(10);
    state->save_state(stored);
    Append(log.get(), 100, /*term=*/1);
  }
  ~Replica() {
    if (raft == nullptr) return;
    raft->shutdown();
    transport->shutdown();
  }

  void Compact(ulong index, ulong term) const {
    nuraft::snapshot snapshot(index, term, state->load_config());
    machine->apply_snapshot(snapshot);
    machine->snapshots_applied = 0;
    log->compact(index);
  }

  ptr<GeneratedLog> log = std::make_shared<GeneratedLog>();
  ptr<GeneratedMachine> machine = std::make_shared<GeneratedMachine>();
  ptr<MemoryState> state;
  ptr<NuRaftTransport> transport;
  ptr<nuraft::raft_server> raft;
};

// The third server is down, so the leader needs its follower.
class NuRaftConflictsTest : public testing::Test {
 protected:
  NuRaftConflictsTest() {
    options_.cluster_id = "conflicts";
    params_.with_election_timeout_lower(kNeverMs).with_election_timeout_upper(2 * kNeverMs);
    params_.heart_beat_interval_ = 30000;  // A heartbeat could repeat an append.
    params_.leadership_expiry_ = -1;
  }

  void Start(Replica* replica) {
    options_.listen_address = "127.0.0.1:" + std::to_string(kPort + replica->state->server_id());
    replica->transport = NuRaftTransport::Create(options_, replica->state, asio_).value();
    nuraft::raft_server::init_options init;
    init.raft_callback_ = [this](nuraft::cb_func::Type type, nuraft::cb_func::Param* param) {
      if (type == nuraft::cb_func::ReceivedAppendEntriesResp &&
          !static_cast<nuraft::resp_msg*>(param->ctx)->get_accepted()) {
        ++rejections_;
      }
      return nuraft::cb_func::Ok;
    };
    replica->raft = std::make_shared<nuraft::raft_server>(
        NewNuRaftContext(replica->state, replica->machine, replica->transport, nullptr, params_),
        init);
    replica->transport->listen(replica->raft);
  }

  // Returns the leader's record of the follower.
  nuraft::peer& record() const { return *(*leader_.raft.*&Access::peers_).at(2); }

  void Elect() {
    Start(&follower_);
    Start(&leader_);
    ASSERT_TRUE(Until([&] {
      for (const PeerStatus& peer : leader_.transport->transport()->Describe().peers) {
        if (peer.state == PeerState::kUp) return true;
      }
      return false;
    }));
    NuRaftInternals raft(leader_.raft.get());
    record().set_matched_idx(earlier_match_);
    raft.Campaign();
  }

  // Elects the leader, and expects that the follower applies its log.
  void ExpectRepair(int rejections, int snapshots = 0) {
    const ulong end = leader_.log->next_slot();
    ASSERT_NO_FATAL_FAILURE(Elect());
    ASSERT_TRUE(Until([&] { return follower_.raft->get_committed_log_idx() >= end; }));
    EXPECT_EQ(rejections, rejections_);
    EXPECT_EQ(snapshots, follower_.machine->snapshots_applied);
    for (ulong i = follower_.log->start_index(); i <= end; ++i) {
      if (i < leader_.log->start_index()) continue;
      ASSERT_EQ(leader_.log->term_at(i), follower_.log->term_at(i)) << i;
    }
  }

  // The follower has led in term 1, and was cut off.
  void Diverge() {
    Append(follower_.log.get(), 500, /*term=*/1);
    Append(leader_.log.get(), 500, /*term=*/2);
  }

  Options options_;
  nuraft::asio_service::options asio_;
  nuraft::raft_params params_;
  ulong earlier_match_ = 0;  // What the leader remembers from an earlier term.
  std::atomic<int> rejections_{0};
  Replica leader_{1};
  Replica follower_{2};
};

TEST_F(NuRaftConflictsTest, LeaderSkipsItsLaterTerms) {
  Diverge();
  ExpectRepair(/*rejections=*/1);
}

TEST_F(NuRaftConflictsTest, FollowerSkipsItsLaterTerms) {
  Append(leader_.log.get(), 500, /*term=*/2);
  Append(follower_.log.get(), 500, /*term=*/3);
  Append(leader_.log.get(), 10, /*term=*/4);
  ExpectRepair(/*rejections=*/2);  // The first one reports the shorter log.
}

TEST_F(NuRaftConflictsTest, StreamBeginsAfterTheSkip) {
  params_.max_log_gap_in_stream_ = 50;
  params_.max_append_size_ = 2;
  Diverge();
  ExpectRepair(/*rejections=*/1);
}

TEST_F(NuRaftConflictsTest, LogsThatBeginAtTheConflictNeedNoSnapshot) {
  Diverge();
  leader_.Compact(100, /*term=*/1);
  follower_.Compact(100, /*term=*/1);
  ExpectRepair(/*rejections=*/1);
}

TEST_F(NuRaftConflictsTest, LeaderStaysWithinItsLog) {
  Diverge();
  leader_.Compact(95, /*term=*/1);
  ExpectRepair(/*rejections=*/1);
}

TEST_F(NuRaftConflictsTest, LeaderStopsAtASnapshotWithOlderEntriesBehindIt) {
  Diverge();
  follower_.Compact(300, /*term=*/2);
  ExpectRepair(/*rejections=*/1);
}

TEST_F(NuRaftConflictsTest, CompactedConflictNeedsASnapshot) {
  Diverge();
  leader_.Compact(300, /*term=*/2);
  ExpectRepair(/*rejections=*/2, /*snapshots=*/1);
}

TEST_F(NuRaftConflictsTest, MatchOfAnEarlierTermDoesNotPreventTheSkip) {
  Diverge();
  earlier_match_ = 600;
  ExpectRepair(/*rejections=*/1);
}

TEST_F(NuRaftConflictsTest, MatchOfAnEarlierTermCommitsNothing) {
  earlier_match_ = 600;
  follower_.log->writes.SetClosed(true);
  Elect();
  EXPECT_TRUE(Until([&] { return follower_.log->writes.waiting() > 0; }));
  const NuRaftInternals locked(leader_.raft.get());
  EXPECT_LE((*leader_.raft.*&Access::get_expected_committed_log_idx)(), 100u);
  follower_.log->writes.SetClosed(false);
}

TEST_F(NuRaftConflictsTest, OutdatedRejectionSkipsNothing) {
  Start(&leader_);
  NuRaftInternals raft(leader_.raft.get());
  const auto next_after_skip = [&](ulong matched, ulong next) {
    record().set_matched_idx(matched);
    record().set_next_log_idx(next);
    raft.SkipBack(2, /*rejected=*/90, /*index=*/50);
    return record().get_next_log_idx();
  };
  EXPECT_EQ(52u, next_after_skip(0, 91));
  EXPECT_EQ(52u, next_after_skip(0, 51));  // A repetition must not go further back.
  EXPECT_EQ(61u, next_after_skip(60, 61));
  EXPECT_EQ(40u, next_after_skip(0, 40));
  EXPECT_EQ(95u, next_after_skip(0, 95));
}

TEST_F(NuRaftConflictsTest, PositionsBeyondTheRejectedOneAreIgnored) {
  asio_.read_resp_meta_ = [this](const nuraft::asio_service::meta_cb_params& params,
                                 const std::string&) {
    const NuRaftConflict nonsense[] = {{0, UINT64_MAX, 1}, {UINT64_MAX, 0, 1}};
    if (params.resp_->get_ctx() != nullptr && rejections_ < 2) {
      params.resp_->set_ctx(nonsense[rejections_].Encode());
    }
    return true;
  };
  Diverge();
  ExpectRepair(/*rejections=*/3);
}

TEST_F(NuRaftConflictsTest, NuRaftIgnoresAContextThatTheAdapterDoesNotKnow) {
  asio_.read_resp_meta_ = [](const nuraft::asio_service::meta_cb_params& params,
                             const std::string&) {
    if (params.resp_->get_ctx() != nullptr) {
      params.resp_->set_ctx(
          nuraft::buffer::expand(*params.resp_->get_ctx(), NuRaftConflict::kBytes + 1));
    }
    return true;
  };
  Diverge();
  ExpectRepair(/*rejections=*/500);
}

// The follower acknowledges the first append when its leader is in a later term.
class NuRaftLateResponseTest : public NuRaftConflictsTest {
 protected:
  void SetUp() override {
    follower_.log->writes.SetClosed(true);
    ASSERT_NO_FATAL_FAILURE(Elect());
    ASSERT_TRUE(Until([&] { return follower_.log->writes.waiting() > 0; }));
    const NuRaftInternals locked(leader_.raft.get());
    (*leader_.raft.*&Access::update_term)(20);
    peer_ = (*leader_.raft.*&Access::peers_).at(2);
  }
  void TearDown() override { follower_.log->writes.SetClosed(false); }

  void ExpectNoCommit() {
    follower_.log->writes.SetClosed(false);
    ASSERT_TRUE(Until([&] { return !peer_->is_busy(); }));
    const NuRaftInternals locked(leader_.raft.get());
    EXPECT_EQ(0u, leader_.raft->get_target_committed_log_idx());
  }

  ptr<nuraft::peer> peer_;
};

TEST_F(NuRaftLateResponseTest, FormerLeaderKeepsItsClient) {
  ExpectNoCommit();
  EXPECT_FALSE(peer_->need_to_reconnect());
}

TEST_F(NuRaftLateResponseTest, ReelectedLeaderKeepsItsPosition) {
  {
    const NuRaftInternals locked(leader_.raft.get());
    (*leader_.raft.*&Access::become_leader)();
  }
  ExpectNoCommit();
  EXPECT_EQ(102u, peer_->get_next_log_idx());
}

TEST_F(NuRaftLateResponseTest, FormerLeaderDoesNotPromoteAJoiningServer) {
  {
    const NuRaftInternals locked(leader_.raft.get());
    leader_.raft->get_srv_config(2)->set_new_joiner(true);
    *leader_.raft.*&Access::config_changing_ = false;
  }
  ASSERT_TRUE(peer_->get_config().is_new_joiner());
  ExpectNoCommit();
  EXPECT_EQ(101u, leader_.raft->get_last_log_idx());
}

TEST_F(NuRaftLateResponseTest, NextConfigurationFinishesARemoval) {
  ExpectNoCommit();
  ptr<nuraft::peer>& leaving = *leader_.raft.*&Access::srv_to_leave_;
  {
    NuRaftInternals raft(leader_.raft.get());
    leaving = peer_;
    raft.FinishRemoval();
    EXPECT_EQ(peer_, leaving);
    const auto config = std::make_shared<nuraft::cluster_config>();
    for (const int id : {1, 3}) config->get_servers().push_back(leader_.raft->get_srv_config(id));
    (*leader_.raft.*&Access::reconfigure)(config);
  }
  EXPECT_TRUE(Until([&] {
    const NuRaftInternals locked(leader_.raft.get());
    return leaving == nullptr;
  }));
}

}  // namespace
}  // namespace hawser
