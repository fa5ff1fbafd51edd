// Tests how forwarded writes end when their leader is replaced.

#include "hawser/adapters/nuraft/internal/forwards.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/adapters/nuraft/fast_cluster.h"

namespace hawser {
namespace {

using Result = ptr<nuraft::cmd_result<ptr<nuraft::buffer>>>;

// Blocks the thread that handles a forwarded write while `closed` is true.
struct WriteGate {
  void Pass(const nuraft::asio_service::meta_cb_params& about) {
    if (about.msg_type_ != nuraft::client_request) return;
    reached = true;
    while (closed) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  std::atomic<bool> closed{false};
  std::atomic<bool> reached{false};
};

// Server 2 succeeds server 1. Without the adapter's help, no forwarded write would end.
class NuRaftForwardsTest : public NuRaftFastElectionTest {
 protected:
  NuRaftForwardsTest() {
    options_.peer_silent_ms = 60000;
    params_.auto_forwarding_ = true;
    params_.auto_forwarding_req_timeout_ = kNeverMs;
    params_.return_method_ = nuraft::raft_params::async_handler;
    asio_.read_req_meta_ = [this](const auto& about, const std::string&) {
      if (about.msg_type_ == nuraft::append_entries_request) ++appends_;
      receiving_.Pass(about);
      return true;
    };
    asio_.write_resp_meta_ = [this](const auto& about) {
      responding_.Pass(about);
      return "";
    };
  }
  ~NuRaftForwardsTest() override {
    receiving_.closed = responding_.closed = false;
    processes_.clear();
  }

  static ptr<nuraft::buffer> Entry(int number) {
    ptr<nuraft::buffer> entry = nuraft::buffer::alloc(sizeof(int));
    entry->put(number);
    entry->pos(0);
    return entry;
  }
  Result Write(int id, int number) { return process(id).rafts[0]->append_entries({Entry(number)}); }
  // Returns TIMEOUT if the write does not end.
  static nuraft::cmd_result_code CodeOf(const Result& write) {
    return Until([&] { return write->has_result(); }) ? write->get_result_code() : nuraft::TIMEOUT;
  }
  // Repeats the write as long as it is certainly not applied.
  nuraft::cmd_result_code WriteOnce(int id, int number) {
    nuraft::cmd_result_code code = nuraft::NOT_LEADER;
    Until([&] { return (code = CodeOf(Write(id, number))) != nuraft::NOT_LEADER; });
    return code;
  }
  bool AllApply(const std::vector<int>& numbers) {
    return Until([&] {
      for (const Process& each : processes_) {
        if (!each.rafts.empty() && each.machines[0]->numbers() != numbers) return false;
      }
      return true;
    });
  }

  WriteGate receiving_;  // Blocks the transport of the leader, which thereby becomes silent.
  WriteGate responding_;
  std::atomic<int> appends_{0};  // Counts the appends and heartbeats that all servers receive.
};

TEST_F(NuRaftForwardsTest, LeaderSendsHeartbeatsWhileAWriteWaitsForItsDisk) {
  params_.heart_beat_interval_ = 10;
  ASSERT_NO_FATAL_FAILURE(Start());
  const auto log = std::static_pointer_cast<MemoryLog>(process(1).rafts[0]->get_log_store());
  log->disk_hangs = true;
  const Result write = Write(3, 1);
  EXPECT_TRUE(Until([&] { return log->hung_ms > 0; }));
  appends_ = 0;
  // Even without responses, NuRaft sends four in a second, because it replaces its clients.
  EXPECT_TRUE(Until([&] { return appends_ >= 200; }));
  log->disk_hangs = false;
  EXPECT_EQ(nuraft::OK, CodeOf(write));
}

TEST_F(NuRaftForwardsTest, WritesToAFrozenLeaderCanBeRepeated) {
  options_.peer_suspect_ms = 1500;
  params_.auto_forwarding_max_connections_ = 1;  // NuRaft queues the second write of server 3.
  ASSERT_NO_FATAL_FAILURE(Start());
  receiving_.closed = true;
  const std::vector<Result> writes = {Write(3, 1), Write(3, 2), Write(2, 3)};
  for (const Result& write : writes) EXPECT_EQ(nuraft::NOT_LEADER, CodeOf(write));
  receiving_.closed = false;
  EXPECT_EQ(nuraft::OK, WriteOnce(3, 4));
  EXPECT_TRUE(AllApply({4}));
}

TEST_F(NuRaftForwardsTest, WriteToAStoppedLeaderCanBeRepeated) {
  options_.peer_suspect_ms = 1500;
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).transport->shutdown();  // Without the promise that its server has ended.
  EXPECT_EQ(nuraft::OK, WriteOnce(3, 1));
  process(1).Stop();
  EXPECT_TRUE(AllApply({1}));
}

TEST_F(NuRaftForwardsTest, AppliedWriteFailsAfterTheNextElectionWithoutTheOption) {
  options_.fast_election = FastElection::kOff;
  params_.return_method_ = nuraft::raft_params::blocking;
  ASSERT_NO_FATAL_FAILURE(Start());
  responding_.closed = true;
  std::future<Result> write = std::async(std::launch::async, [this] { return Write(3, 1); });
  EXPECT_TRUE(Until([&] { return responding_.reached.load(); }));
  process(1).rafts[0]->yield_leadership(/*immediate_yield=*/false, /*successor_id=*/2);
  EXPECT_EQ(std::future_status::ready, write.wait_for(std::chrono::seconds(20)));
  responding_.closed = false;
  EXPECT_EQ(nuraft::FAILED, write.get()->get_result_code());
  EXPECT_TRUE(AllApply({1}));
}

TEST_F(NuRaftForwardsTest, ShutdownEndsAWriteThatWaitsForAnElection) {
  ASSERT_NO_FATAL_FAILURE(Start());
  process(1).transport->shutdown();
  const Result write = Write(3, 1);
  std::this_thread::sleep_for(std::chrono::milliseconds(3 * NuRaftPeers::kRoundMs));
  EXPECT_FALSE(write->has_result());
  process(3).Stop();
  ASSERT_TRUE(write->has_result());
  EXPECT_EQ(nuraft::FAILED, write->get_result_code());
}

TEST_F(NuRaftForwardsTest, LeaderExecutesAWriteOnlyInItsTerm) {
  ASSERT_NO_FATAL_FAILURE(Start());
  const auto send = [&](uint64_t term, int number) {
    nuraft::req_msg request(0, nuraft::client_request, 0, 0, 0, 0, 0);
    request.log_entries().push_back(std::make_shared<nuraft::log_entry>(0, Entry(number)));
    const auto code = std::make_shared<std::promise<nuraft::cmd_result_code>>();
    process(2).transport->transport()->Call(
        1, kNuRaftTermEndpoint, EncodeNuRaftRequest(request, "", /*group=*/0, term),
        absl::Now() + absl::Seconds(20), [code](const CallResult& result) {
          std::string metadata;
          const auto response = DecodeNuRaftResponse(result.response, &metadata);
          code->set_value(response == nullptr ? nuraft::FAILED : response->get_result_code());
        });
    return code->get_future().get();
  };
  EXPECT_EQ(nuraft::NOT_LEADER, send(/*term=*/2, /*number=*/1));
  EXPECT_EQ(nuraft::OK, send(/*term=*/1, /*number=*/2));
  EXPECT_TRUE(AllApply({2}));
}

}  // namespace
}  // namespace hawser
