// Counts the appends that a leader sends with and without the transport's manager.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "tests/adapters/nuraft/fast_cluster.h"

namespace hawser {
namespace {

using Event = nuraft::cb_func;

// Two servers without heartbeats, so that a lost announcement of a commit is never repaired.
class NuRaftEmptyAppendsTest : public NuRaftFastElectionTest {
 protected:
  NuRaftEmptyAppendsTest() {
    uses_manager_ = true;
    options_.fast_election = FastElection::kOff;
    priorities_ = {1, 1};
    params_.heart_beat_interval_ = kNeverMs / 10;
    params_.return_method_ = nuraft::raft_params::async_handler;
    // A server that votes late would get its first append only with a heartbeat.
    while_starting_ = [this] { NuRaftInternals::SendAppends(&leader()); };
    prepare_ = [this](MemoryState* state) { logs_[state->server_id()] = state->log(); };
    asio_.write_req_meta_ = [this](const nuraft::asio_service::meta_cb_params& request) {
      if (request.msg_type_ == nuraft::append_entries_request) ++sent_;
      return std::string();
    };
    callback_ = [this](Event::Type type, Event::Param* event) {
      if (type == Event::ReceivedAppendEntriesResp) ++responses_;
      if (type == Event::SentAppendEntriesReq) OnAppend(static_cast<nuraft::req_msg*>(event->ctx));
      return Event::Ok;
    };
  }
  void TearDown() override {
    EndSync();
    processes_.clear();
  }

  nuraft::raft_server& leader() { return *process(1).rafts[0]; }

  void Write(const nuraft::raft_server::req_ext_params& extras = {}) {
    const ptr<nuraft::buffer> entry = nuraft::buffer::alloc(sizeof(int));
    entry->put(0);
    EXPECT_TRUE(leader().append_entries_ext({entry}, extras)->get_accepted());
  }
  bool Applies(int id, size_t count) {
    return Until([&] { return process(id).machines[0]->numbers().size() == count; });
  }
  // Returns the number of appends so far, as soon as none is open.
  int Settle() {
    EXPECT_TRUE(Until([this] {
      const NuRaftInternals lock(&leader());
      return responses_ == sent_;
    }));
    return sent_;
  }

  // Begins a write whose entry is in the leader's log, but cannot be sent before EndSync.
  void BeginSync() {
    writer_ = std::async(std::launch::async, [this] {
      nuraft::raft_server::req_ext_params extras;
      extras.after_precommit_ = [this](const auto&) {
        for (syncs_ = true; syncs_;) std::this_thread::sleep_for(std::chrono::milliseconds(1));
      };
      Write(extras);
    });
    ASSERT_TRUE(Until([this] { return syncs_.load(); }));
  }
  void EndSync() {
    syncs_ = false;
    if (writer_.valid()) writer_.get();
  }

  // Lets server 2 acknowledge a write only after `meanwhile`.
  template <typename Function>
  void WriteAround(Function meanwhile) {
    logs_[2]->disk_hangs = true;
    Write();
    EXPECT_TRUE(Until([this] { return logs_[2]->hung_ms > 0; }));
    meanwhile();
    logs_[2]->disk_hangs = false;
  }

  // Writes when NuRaft has announced the commit of its whole log. Unlike the handler of a commit,
  // this precedes the manager's next appends however slow the machine is.
  void OnAppend(const nuraft::req_msg* append) {
    if (further_writes_ == 0 || append->get_commit_idx() < leader().get_last_log_idx()) return;
    --further_writes_;
    Write();
  }

  MemoryLog* logs_[4] = {};  // By id.
  std::atomic<int> sent_{0};
  std::atomic<int> responses_{0};
  std::atomic<int> further_writes_{0};
  std::atomic<bool> syncs_{false};
  std::future<void> writer_;
};

// The parameter is true for stream mode. No stream fills up, because NuRaft itself can then leave
// a commit to the next heartbeat.
class NuRaftEmptyAppendsModeTest : public NuRaftEmptyAppendsTest,
                                   public testing::WithParamInterface<bool> {
 protected:
  NuRaftEmptyAppendsModeTest() { params_.max_log_gap_in_stream_ = GetParam() ? 100 : 0; }
};
INSTANTIATE_TEST_SUITE_P(Streams, NuRaftEmptyAppendsModeTest, testing::Bool());

TEST_P(NuRaftEmptyAppendsModeTest, CommitTravelsWithTheNextWrite) {
  Start();
  const int before = Settle();
  further_writes_ = 99;
  Write();
  ASSERT_TRUE(Applies(2, 100));
  EXPECT_EQ(Settle() - before, 101);
}

TEST_P(NuRaftEmptyAppendsModeTest, SyncingLeaderAnnouncesACommitOnce) {
  Start();
  const int before = Settle();
  WriteAround([this] { BeginSync(); });
  ASSERT_TRUE(Applies(2, 1));
  EXPECT_EQ(Settle() - before, 2);
  EndSync();
  EXPECT_TRUE(Applies(2, 2));
}

TEST_P(NuRaftEmptyAppendsModeTest, LateFollowerCausesNoAppendToTheOther) {
  priorities_ = {1, 1, 1};
  Start();
  const int before = Settle();
  WriteAround([&] { ASSERT_TRUE(Until([&] { return responses_ == before + 2; })); });
  ASSERT_TRUE(Applies(2, 1) && Applies(3, 1));
  EXPECT_EQ(Settle() - before, 4);
}

TEST_P(NuRaftEmptyAppendsModeTest, FollowersApplyTheLastWriteOfEachBurst) {
  priorities_ = {1, 1, 1};
  Start();
  size_t written = 0;
  for (int burst = 1; burst <= 30; ++burst) {
    for (int i = 0; i < burst; ++i, ++written) Write();
    ASSERT_TRUE(Applies(2, written) && Applies(3, written));
  }
}

TEST_P(NuRaftEmptyAppendsModeTest, HeartbeatsRenewTheLeaseDuringASync) {
  params_.heart_beat_interval_ = 20;
  params_.leadership_expiry_ = 500;
  Start();
  BeginSync();
  const int before = responses_;
  ASSERT_TRUE(Until([&] { return responses_ > before + 30; }));  // That outlasts a lease.
  EXPECT_TRUE(Until([this] { return process(1).transport->HasLease(); }));
}

TEST_F(NuRaftEmptyAppendsTest, ServerWithoutManagerSendsEveryAppend) {
  uses_manager_ = false;
  Start();
  WriteAround([this] { BeginSync(); });
  EXPECT_TRUE(Until([this] { return sent_ > 100; }));
}

TEST_F(NuRaftEmptyAppendsTest, LeaderThatBecomesItsOwnQuorumAnnouncesTheCommit) {
  Start();
  WriteAround([this] { leader().update_params(params_.with_custom_commit_quorum_size(1)); });
  EXPECT_TRUE(Applies(2, 1));
}

TEST_F(NuRaftEmptyAppendsTest, YieldingLeaderAnnouncesItsLastCommit) {
  std::atomic<uint64_t> announced{0};
  callback_ = [&](Event::Type type, Event::Param* event) {
    if (type == Event::GotAppendEntryReqFromLeader && event->myId == 2) {
      announced = static_cast<nuraft::req_msg*>(event->ctx)->get_commit_idx();
    }
    return Event::Ok;
  };
  Start();
  const uint64_t index = leader().get_last_log_idx() + 1;
  WriteAround([this] { leader().yield_leadership(/*immediate_yield=*/false, /*successor_id=*/2); });
  EXPECT_TRUE(Until([this] { return leader().get_leader() == 2; }));
  processes_.clear();
  EXPECT_EQ(announced, index);
}

}  // namespace
}  // namespace hawser
