#include "tests/integration/etcd_raft/cluster_fixture.h"

#include <iostream>
#include <random>
#include <system_error>
#include <utility>

#include "absl/algorithm/container.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "tests/integration/etcd_raft/memory_state.h"
#include "tests/integration/tested_link.h"
#include "tests/support/wait_until.h"

namespace hawser::etcd_raft {
namespace {

constexpr absl::Duration kTick = absl::Milliseconds(10);
constexpr int kRetryTicks = 30;

}  // namespace

ClusterFixture::ClusterFixture() : options_(OnlyTestedLink()) {
  // Another test can get the port of a stopped node.
  options_.cluster_id = absl::StrCat("test-", std::random_device()());
  options_.peer_silent_ms = 60000;  // The machine can be busy.
  options_.log_sink = [this](const LogLine& line) {
    const std::lock_guard<std::mutex> lock(log_mutex_);
    std::cerr << log_.emplace_back(line.text) << "\n";
  };
  open_state_ = [](const std::filesystem::path&, GroupId) {
    return std::make_unique<MemoryState>();
  };
}

ClusterFixture::~ClusterFixture() {
  nodes_.clear();
  // The thread of a failed transfer can outlive its node, and remove its files at the same time.
  for (const std::string& name : directory_.Names()) {
    EXPECT_TRUE(WaitUntil([&] {
      std::error_code error;
      std::filesystem::remove_all(directory_.Path(name), error);
      return !error;
    }));
  }
}

void ClusterFixture::Start(const std::vector<NodeId>& nodes) {
  for (const NodeId node : nodes) {
    Options options = options_;
    options.node_id = node;
    auto started =
        std::make_unique<Node>(options, DirectoryOf(node), settings_, open_state_, &history_);
    for (const auto& [id, other] : nodes_) {
      other->SetAddress(node, started->transport()->listen_address());
      started->SetAddress(id, other->transport()->listen_address());
    }
    nodes_[node] = std::move(started);
  }
}

void ClusterFixture::StopAndDropMessages(NodeId node) {
  Stop(node);
  for (const auto& [id, other] : nodes_) ASSERT_TRUE(other->transport()->RemovePeer(node).ok());
}

void ClusterFixture::Restart(const std::vector<NodeId>& nodes) {
  for (const NodeId node : nodes) Stop(node);
  Start(nodes);
}

std::filesystem::path ClusterFixture::DirectoryOf(NodeId node) const {
  return directory_.Path(absl::StrCat("node", node));
}

int ClusterFixture::LogLinesWith(absl::string_view text) {
  const std::lock_guard<std::mutex> lock(log_mutex_);
  return absl::c_count_if(log_,
                          [&](const std::string& line) { return absl::StrContains(line, text); });
}

Replica* ClusterFixture::Find(NodeId node, GroupId group) {
  const auto found = nodes_.find(node);
  return found == nodes_.end() ? nullptr : found->second->Find(group);
}

Replica& ClusterFixture::At(NodeId node, GroupId group) {
  Replica* const replica = Find(node, group);
  HAWSER_CHECK(replica != nullptr);
  return *replica;
}

Replica* ClusterFixture::Leader(GroupId group) {
  Replica* leader = nullptr;
  uint64_t term = 0;
  for (const auto& [id, node] : nodes_) {
    Replica* const replica = node->Find(group);
    if (replica == nullptr) continue;
    const RaftStatus status = replica->raft().Status();
    if (status.leader != replica->name().id || status.term < term) continue;
    leader = replica;
    term = status.term;
  }
  return leader;
}

bool ClusterFixture::RunUntil(const std::function<bool()>& done) {
  const bool is_in_time = WaitUntil([&] {
    if (HasFailure() || done()) return true;
    const bool ticks = absl::Now() >= next_tick_;
    for (const auto& [id, node] : nodes_) {
      if (paused_.count(id) == 0) node->Turn(ticks);
    }
    if (ticks) {
      ++ticks_;
      next_tick_ = absl::Now() + kTick;
    }
    return false;
  });
  return is_in_time && !HasFailure();
}

void ClusterFixture::RunTicks(int count) {
  const int64_t end = ticks_ + count;
  ASSERT_TRUE(RunUntil([&] { return ticks_ >= end; }));
}

bool ClusterFixture::Insist(GroupId group, const std::function<void(Replica&)>& action,
                            const std::function<bool()>& done) {
  int64_t due = ticks_;
  return RunUntil([&] {
    if (done()) return true;
    if (Replica* const leader = ticks_ >= due ? Leader(group) : nullptr) {
      action(*leader);
      due = ticks_ + kRetryTicks;
    }
    return false;
  });
}

void ClusterFixture::CreateGroup(GroupId group, const std::vector<NodeId>& voters) {
  for (const NodeId node : voters) nodes_.at(node)->Bootstrap(group, voters);
  int64_t due = ticks_;
  ASSERT_TRUE(RunUntil([&] {
    if (ticks_ >= due) {
      At(voters.front(), group).raft().Campaign();
      due = ticks_ + kRetryTicks;
    }
    return Leader(group) != nullptr;
  }));
  Lead(group, voters.front());
  ExpectEqualStates(group);
  ASSERT_TRUE(RunUntil([&] {
    return absl::c_any_of(
        nodes_, [](const auto& each) { return SendsOnTestedLink(each.second->transport()); });
  }));
}

void ClusterFixture::Write(GroupId group, const std::string& command) {
  const uint64_t before = history_.LastIndex(group);
  ASSERT_TRUE(Insist(
      group, [&](Replica& leader) { leader.raft().Propose(command); },
      [&] { return history_.HasCommitted(group, command, before); }));
}

void ClusterFixture::Change(GroupId group, const raftpb::ConfChangeV2& change) {
  const auto members = [&] { return history_.Of(group).members.SerializeAsString(); };
  const std::string before = members();
  ASSERT_TRUE(Insist(
      group, [&](Replica& leader) { leader.raft().ProposeConfChange(change); },
      [&] { return members() != before; }));
}

void ClusterFixture::Lead(GroupId group, NodeId node) {
  const auto leads = [&] {
    Replica* const leader = Leader(group);
    if (leader == nullptr || leader != Find(node, group)) return false;
    leader->HandleReadies();  // The last index counts only saved entries.
    return leader->applied_index() == leader->raft().Status().last_index;
  };
  const auto transfer = [&](Replica& leader) {
    if (const Replica* const next = Find(node, group)) {
      leader.raft().TransferLeader(next->name().id);
    }
  };
  ASSERT_TRUE(Insist(group, transfer, leads)) << "node " << node << " does not lead";
}

void ClusterFixture::ExpectEqualStates(GroupId group) {
  uint64_t lagging = 0;
  const auto is_current = [&](uint64_t id) {
    lagging = id;
    if (nodes_.count(NodeOf(id)) == 0 || paused_.count(NodeOf(id)) != 0) return true;
    Replica* const replica = Find(NodeOf(id), group);
    return replica != nullptr && replica->applied_index() == history_.LastIndex(group) &&
           replica->state().applied_index() == history_.LastIndex(group);
  };
  // The history has compared each state when it has reached that index.
  ASSERT_TRUE(RunUntil([&] {
    return absl::c_all_of(IdsIn(history_.Of(group).members), is_current);
  })) << "replica "
      << lagging << " of group " << group << " is behind";
}

void ClusterFixture::CompactLogs(GroupId group) {
  ExpectEqualStates(group);
  for (const uint64_t id : IdsIn(history_.Of(group).members)) {
    if (Replica* const replica = Find(NodeOf(id), group)) replica->TakeSnapshot();
  }
}

}  // namespace hawser::etcd_raft
