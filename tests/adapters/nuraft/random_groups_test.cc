// Checks with random histories that many groups survive replaced nodes, stalled disks and large
// entries within small limits.
//
// Each history has a seed. HAWSER_SEEDS selects other seeds than 0, which is small, for example 7
// or 100..199.
//
// The histories avoid faults that NuRaft has over any transport
// (docs/reference/raft_faults.md): node 1 stays the leader, only it creates snapshots, and no node
// is replaced while it receives one.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_split.h"
#include "tests/adapters/nuraft/group_cluster.h"
#include "tests/adapters/nuraft/history_machine.h"

namespace hawser {
namespace {

constexpr size_t kKiB = 1024;

std::vector<uint32_t> Seeds() {
  const char* const text = std::getenv("HAWSER_SEEDS");
  const std::vector<std::string> ends = absl::StrSplit(text == nullptr ? "0" : text, "..");
  std::vector<uint32_t> seeds;
  for (uint64_t seed = std::stoul(ends.front()); seed <= std::stoul(ends.back()); ++seed) {
    seeds.push_back(static_cast<uint32_t>(seed));
  }
  return seeds;
}

class NuRaftRandomGroupsTest : public GroupCluster, public testing::WithParamInterface<uint32_t> {
 protected:
  // A history can end the process, so its seed is printed before.
  NuRaftRandomGroupsTest() {
    std::printf("To run only this history: HAWSER_SEEDS=%u\n", GetParam());
    std::fflush(stdout);
    for (const int id : {1, 2, 3}) {
      Options& options = nodes_[id].options;
      options.message_bytes_max = Between(0, 2) == 0 ? 12 * kLargeBytes : 6 * kLargeBytes;
      options.memory_bytes_max = Between(16, 24) * kKiB * kKiB;
    }
    // More heartbeats would use up a core, because all nodes are in this process.
    params_.with_hb_interval(static_cast<int>(is_small_ ? 100 : 3 * groups_));
    params_.max_log_gap_in_stream_ = Between(0, 1) == 0 ? 0 : 10;
    nodes_[1].election_ms = 5 * params_.heart_beat_interval_;
  }
  ~NuRaftRandomGroupsTest() override {
    for (const int id : {2, 3}) Resume(id);
  }

  size_t Between(size_t least, size_t most) { return least + random_() % (most - least + 1); }
  int AnyFollower() { return static_cast<int>(Between(2, 3)); }
  HistoryMachine& Machine(int id, GroupId group) {
    return static_cast<HistoryMachine&>(*At(id, group).machine);
  }

  // Returns false if no replica commits anything for 30 s before `done` is true.
  bool Eventually(const std::function<bool()>& done) {
    for (ulong before = Committed(); !Until(done);) {
      const ulong now = Committed();
      if (now == before) return false;
      before = now;
    }
    return true;
  }
  ulong Committed() {
    ulong sum = 0;
    for (const auto& [id, node] : nodes_) {
      for (const auto& [group, server] : node.servers) sum += server.machine->last_commit_index();
    }
    return sum;
  }

  void StartEmpty(int id) {
    for (GroupId group = 0; group < groups_; ++group) {
      At(id, group).machine = std::make_shared<HistoryMachine>();
      Machine(id, group).object_bytes = Between(1, Between(0, 3) == 0 ? 3 * kLargeBytes : 8 * kKiB);
      Start(id, group);
    }
  }
  // Makes the leaders return before an entry is committed, so that both followers can stall.
  void AwaitLeaders() {
    for (GroupId group = 0; group < groups_; ++group) {
      nuraft::raft_server& raft = *At(1, group).raft;
      ASSERT_TRUE(Until([&] { return raft.is_leader(); })) << "group " << group;
      nuraft::raft_params params = raft.get_current_params();
      params.return_method_ = nuraft::raft_params::async_handler;
      raft.update_params(params);
    }
  }

  // Writes at least `kib` KiB. The rest of the size is the number of the entry in its group, so no
  // two entries have the same bytes.
  void Append(GroupId group, size_t kib) {
    const size_t bytes = kib * kKiB + written_[group].size() + 1;
    const auto result = At(1, group).raft->append_entries({Generate(bytes)});
    ASSERT_TRUE(result->get_accepted()) << "group " << group;
    written_[group].push_back(bytes);
    ++*unacknowledged_;
    using Result = nuraft::cmd_result<ptr<nuraft::buffer>>;
    const Result::handler_type2 count = [open = unacknowledged_](Result& ended, auto&) {
      if (ended.get_result_code() == nuraft::OK) --*open;
    };
    result->when_ready(count);
  }
  void WriteSome() {
    const size_t spread = Between(0, 1) == 0 ? 3 : groups_;
    const GroupId first = Between(0, groups_ - 1);
    for (size_t left = Between(1, groups_); left > 0; --left) {
      const size_t kib = Between(0, 3) == 0 ? Between(1, 5 * kLargeBytes / kKiB) : 0;
      Append((first + Between(0, spread - 1)) % groups_, kib);
    }
  }

  void SetStalled(int id, GroupId group, bool stalled) {
    At(id, group).state->log->writes.SetClosed(stalled);
    Machine(id, group).saves.SetClosed(stalled);
  }
  void Stall(int id) {
    const bool all = Between(0, 1) == 0;
    for (GroupId group = 0; group < groups_; ++group) {
      if (all || Between(0, 4) == 0) SetStalled(id, group, true);
    }
  }
  void Resume(int id) {
    for (const auto& [group, server] : nodes_[id].servers) SetStalled(id, group, false);
  }

  // The other follower may be stalled, or still receive its own snapshots.
  void Replace(int id) {
    Resume(id);
    for (const auto& [group, index] : snapshots_) {
      const auto is_past = [&machine = Machine(id, group), index = index] {
        return machine.last_commit_index() > index;
      };
      ASSERT_TRUE(Eventually(is_past)) << "node " << id << ", group " << group;
    }
    Stop(id);
    for (GroupId group = 0; group < groups_; ++group) {
      if (Between(0, 9) == 0) continue;
      if (const ulong index = At(1, group).raft->create_snapshot({})) snapshots_[group] = index;
      Append(group, 0);
    }
    StartEmpty(id);
  }

  void Step(bool must_replace) {
    const size_t kind = Between(0, 19);
    if (must_replace || (kind == 0 && !is_small_)) {
      Replace(AnyFollower());
    } else if (kind < 4) {
      Stall(AnyFollower());
    } else if (kind < 6) {
      Resume(AnyFollower());
    } else if (kind < 9) {
      std::this_thread::sleep_for(std::chrono::milliseconds(Between(1, is_small_ ? 200 : 2000)));
    } else {
      WriteSome();
    }
  }

  void CheckReplicas() {
    for (const int id : {2, 3}) Resume(id);
    for (GroupId group = 0; group < groups_; ++group) {
      for (const int id : {1, 2, 3}) {
        const auto has_all = [&] {
          return Machine(id, group).last_commit_index() == At(1, group).raft->get_last_log_idx();
        };
        ASSERT_TRUE(Eventually(has_all)) << "node " << id << ", group " << group;
        ASSERT_EQ(written_[group], Machine(id, group).sizes())
            << "node " << id << ", group " << group;
      }
    }
    EXPECT_TRUE(Until([&] { return *unacknowledged_ == 0; }));
  }

  static constexpr size_t kLargeBytes = 64 * kKiB;

  std::mt19937 random_{GetParam()};
  const bool is_small_ = GetParam() == 0;
  const GroupId groups_ = is_small_ ? 70 : Between(70, 300);
  std::map<GroupId, std::vector<size_t>> written_;  // The sizes of the entries, in order.
  std::map<GroupId, ulong> snapshots_;              // The index of the latest snapshot.
  const std::shared_ptr<std::atomic<int>> unacknowledged_ = std::make_shared<std::atomic<int>>(0);
};

TEST_P(NuRaftRandomGroupsTest, AllReplicasGetAllWrites) {
  for (const int id : {3, 2, 1}) StartEmpty(id);
  ASSERT_NO_FATAL_FAILURE(AwaitLeaders());
  const size_t steps = is_small_ ? 20 : Between(30, 60);
  const size_t replacement = Between(steps / 4, steps / 4 * 3);
  for (size_t step = 0; step < steps; ++step) ASSERT_NO_FATAL_FAILURE(Step(step == replacement));
  CheckReplicas();
}

INSTANTIATE_TEST_SUITE_P(Seeds, NuRaftRandomGroupsTest, testing::ValuesIn(Seeds()),
                         testing::PrintToStringParamName());

}  // namespace
}  // namespace hawser
