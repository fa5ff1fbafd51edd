// Runs a model of etcd-raft's replication over nodes with Options::flow_rules, in virtual time.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "tests/sim/sim_random.h"
#include "tests/support/fake_node.h"
#include "transport/owned_message.h"

namespace hawser {
namespace {

constexpr uint64_t kLeaderTerm = 7;

struct FlowScenario {
  uint64_t entries = 200;
  size_t entry_bytes = 16 << 10;
  uint64_t append_entries = 8;
  uint64_t conflicts = 0;  // The follower begins with so many entries of another term.
  int64_t bytes_per_s = 2 << 20;
  int leader_round_ms = 1;
  int follower_round_ms = 1;
  bool last_response_only = false;  // As etcd's server sends them.
  // The probabilities for each received append, and for each heartbeat.
  uint32_t drop_percent = 0;
  uint32_t report_percent = 0;
  uint32_t cut_percent = 0;
  Options options = FakeOptions(1);
};

// Queues what a node receives until the next round of its Raft.
class FlowInbox : public RaftHandler {
 public:
  void OnMessage(NodeId, GroupId, const MessageView& message, Lease lease) override {
    messages.emplace_back(message, std::move(lease));
  }
  void OnUnreachable(NodeId, const LossReport&) override { unreachable = true; }

  std::vector<OwnedMessage> messages;
  bool unreachable = false;
};

// A leader, which is node 1, and one follower. A third member lets the leader commit all entries.
class FlowModel {
 public:
  FlowModel(const FlowScenario& scenario, uint64_t seed)
      : scenario_(scenario), random_(seed), follower_log_(1 + scenario.conflicts, 1) {
    follower_log_[0] = 0;
    leader_ = AddNode(1, &leader_inbox_);
    follower_ = AddNode(2, &follower_inbox_);
    leader_->AddPeer(2);
    follower_->AddPeer(1);
    leader_->Start();
    follower_->Start();
    cluster_.network.SetBandwidth(FakeAddress(1), FakeAddress(2), scenario.bytes_per_s);
    cluster_.RunFor(200);
  }

  // Returns the number of entries that have travelled until the logs are equal, or 0 if that takes
  // over a minute.
  uint64_t Run() {
    for (int ms = 0; ms < 60000 && match_ < scenario_.entries; ++ms) {
      if (ms % 10 == 0) Tick();
      if (ms % scenario_.leader_round_ms == 0) LeaderRound();
      if (ms % scenario_.follower_round_ms == 0) FollowerRound();
      cluster_.RunFor(1);
    }
    std::vector<uint64_t> expected(1 + scenario_.entries, kLeaderTerm);
    expected[0] = 0;
    return follower_log_ == expected && match_ == scenario_.entries ? travelled_ : 0;
  }

  int ignored_runs() const { return ignored_runs_; }

 private:
  static constexpr size_t kInflightMax = 16;

  FakeNode* AddNode(NodeId id, FlowInbox* inbox) {
    Options options = scenario_.options;
    options.node_id = id;
    options.log_sink = [](const LogLine&) {};
    FakeNodeParts parts;
    parts.handler = inbox;
    return cluster_.Add(options, parts);
  }

  static MessageView Make(MessageType type, NodeId from, uint64_t index = 0) {
    MessageView message;
    message.type = type;
    message.from = from;
    message.to = 3 - from;
    message.term = kLeaderTerm;
    message.index = index;
    return message;
  }

  void Tick() {
    MessageView heartbeat = Make(MessageType::kHeartbeat, 1);
    heartbeat.commit = match_;
    leader_->Send(2, 0, heartbeat);
    if (random_.Percent(scenario_.report_percent)) leader_inbox_.unreachable = true;
    if (random_.Percent(scenario_.cut_percent)) {
      cluster_.network.Cut(FakeAddress(1), FakeAddress(2));
    }
  }

  // Returns false if the leader must wait.
  bool AddAppend() {
    if (probes_ ? paused_ : inflight_.size() == kInflightMax) return false;
    const uint64_t last = std::min(next_ - 1 + scenario_.append_entries, scenario_.entries);
    ready_.emplace_back(next_ - 1, last);
    if (last < next_) return false;
    paused_ = probes_;
    if (probes_) return false;
    inflight_.push_back(last);
    next_ = last + 1;
    return true;
  }

  void BecomeProbe() {
    probes_ = true;
    paused_ = false;
    inflight_.clear();
    next_ = match_ + 1;
  }

  void OnRejection(const MessageView& response) {
    if (probes_ ? response.index != next_ - 1 : response.index <= match_) return;
    const uint64_t next = probes_ ? std::min(response.index, response.reject_hint + 1) : match_ + 1;
    BecomeProbe();
    next_ = next;
    AddAppend();
  }

  void LeaderStep(const MessageView& message) {
    if (message.type == MessageType::kHeartbeatResp) {
      paused_ = false;
      if (inflight_.size() == kInflightMax) inflight_.pop_front();
      AddAppend();
    } else if (message.reject) {
      OnRejection(message);
    } else if (message.index > match_) {
      match_ = message.index;
      next_ = std::exchange(probes_, false) ? match_ + 1 : std::max(next_, match_ + 1);
      while (!inflight_.empty() && inflight_.front() <= match_) inflight_.pop_front();
      while (next_ <= scenario_.entries && AddAppend()) continue;
    }
  }

  void LeaderRound() {
    if (std::exchange(leader_inbox_.unreachable, false) && !probes_) BecomeProbe();
    for (const OwnedMessage& each : std::exchange(leader_inbox_.messages, {})) {
      LeaderStep(each.view());
    }
    for (const auto& [index, last] : std::exchange(ready_, {})) {
      std::vector<EntryView> entries(last - index);
      for (size_t i = 0; i < entries.size(); ++i) {
        entries[i].term = kLeaderTerm;
        entries[i].index = index + 1 + i;
        entries[i].data = DataOf(entries[i].index);
      }
      MessageView append = Make(MessageType::kApp, 1, index);
      append.log_term = index == 0 ? 0 : kLeaderTerm;
      append.commit = scenario_.entries;
      append.entries = entries;
      const SendResult result = leader_->Send(2, 0, append);
      EXPECT_NE(result, SendResult::kTooLarge);
      leader_inbox_.unreachable |= result == SendResult::kNotConnected;
    }
  }

  MessageView FollowerStep(const MessageView& append) {
    MessageView response = Make(MessageType::kAppResp, 2, append.index);
    if (append.index < commit_) {
      ignored_runs_ += append.entries.size() > scenario_.append_entries;
      response.index = commit_;
    } else if (append.index >= follower_log_.size() ||
               follower_log_[append.index] != append.log_term) {
      response.reject = true;
      response.reject_hint = follower_log_.size() - 1;
    } else {
      for (const EntryView& entry : append.entries) {
        EXPECT_EQ(entry.index, ++response.index);
        EXPECT_TRUE(entry.data == DataOf(entry.index));
        follower_log_.resize(entry.index);
        follower_log_.push_back(entry.term);
      }
      commit_ = std::max(commit_, std::min(append.commit, response.index));
    }
    return response;
  }

  void FollowerRound() {
    std::vector<MessageView> responses;
    for (const OwnedMessage& each : std::exchange(follower_inbox_.messages, {})) {
      const MessageView& message = each.view();
      travelled_ += message.entries.size();
      if (message.type == MessageType::kHeartbeat) {
        follower_->Send(1, 0, Make(MessageType::kHeartbeatResp, 2));
      } else if (!random_.Percent(scenario_.drop_percent)) {
        if (scenario_.last_response_only) responses.clear();
        responses.push_back(FollowerStep(message));
      }
    }
    for (const MessageView& response : responses) follower_->Send(1, 0, response);
  }

  absl::string_view DataOf(uint64_t index) const {
    return absl::string_view(bytes_).substr(index % 251, scenario_.entry_bytes);
  }
  static std::string Pattern(size_t bytes) {
    std::string pattern(bytes, '\0');
    for (size_t i = 0; i < bytes; ++i) pattern[i] = static_cast<char>(i);
    return pattern;
  }

  const FlowScenario scenario_;
  const std::string bytes_ = Pattern(scenario_.entry_bytes + 251);
  SimRandom random_;
  FlowInbox leader_inbox_;
  FlowInbox follower_inbox_;
  FakeCluster cluster_;
  FakeNode* leader_ = nullptr;
  FakeNode* follower_ = nullptr;

  // The state of the leader. `ready_` has the index of each append, and that of its last entry.
  bool probes_ = true;
  bool paused_ = false;
  uint64_t match_ = 0;
  uint64_t next_ = scenario_.conflicts + 1;
  std::deque<uint64_t> inflight_;
  std::vector<std::pair<uint64_t, uint64_t>> ready_;

  // The state of the follower. Its log has the term of each index.
  std::vector<uint64_t> follower_log_;
  uint64_t commit_ = 0;
  uint64_t travelled_ = 0;
  int ignored_runs_ = 0;  // Merged runs that began below the commit index.
};

FlowScenario WithRules() {
  FlowScenario scenario;
  scenario.options.flow_rules = true;
  return scenario;
}

TEST(FlowTest, EachProbeCarriesItsEntriesOnce) {
  for (const int round_ms : {1, 70}) {
    for (const bool last_response_only : {false, true}) {
      FlowScenario scenario = WithRules();
      scenario.conflicts = 4;
      scenario.leader_round_ms = scenario.follower_round_ms = round_ms;
      scenario.last_response_only = last_response_only;
      EXPECT_EQ(FlowModel(scenario, 1).Run(), 200u + 4 * 8) << round_ms << last_response_only;
    }
  }
}

TEST(FlowTest, ProbesTravelRepeatedlyWithoutTheRules) {
  FlowScenario scenario;
  scenario.conflicts = 4;
  EXPECT_GT(FlowModel(scenario, 1).Run(), 200u + 4 * 8);
}

TEST(FlowTest, ReportsWithoutALossRepeatNoEntry) {
  FlowScenario scenario = WithRules();
  scenario.report_percent = 10;
  EXPECT_EQ(FlowModel(scenario, 1).Run(), 200u);
}

TEST(FlowTest, FullQueueRepeatsNoEntry) {
  FlowScenario scenario = WithRules();
  scenario.options.append_queue_bytes_max = 256 << 10;
  EXPECT_EQ(FlowModel(scenario, 1).Run(), 200u);
}

TEST(FlowTest, LongAppendsArriveInPartsAndOnce) {
  FlowScenario scenario = WithRules();
  scenario.options.message_bytes_max = 64 << 10;
  EXPECT_EQ(FlowModel(scenario, 1).Run(), 200u);
}

TEST(FlowTest, FollowerCatchesUpWithAnyFaults) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    SimRandom random(seed);
    FlowScenario scenario = WithRules();
    scenario.entry_bytes = random.Skewed(1, 8 << 10);
    scenario.append_entries = random.Skewed(1, 32);
    scenario.conflicts = random.Below(6);
    scenario.bytes_per_s = random.Skewed(1 << 20, 64 << 20);
    scenario.leader_round_ms = static_cast<int>(random.Skewed(1, 40));
    scenario.follower_round_ms = static_cast<int>(random.Skewed(1, 40));
    scenario.last_response_only = random.Percent(50);
    scenario.drop_percent = random.Percent(50) ? 0 : 10;
    scenario.report_percent = random.Percent(50) ? 0 : 10;
    scenario.cut_percent = random.Percent(50) ? 0 : 3;
    scenario.options.merge_runs = random.Percent(50);
    if (random.Percent(50)) scenario.options.append_queue_bytes_max = 64 << 10;
    if (random.Percent(50)) scenario.options.message_entries_max = 3;
    FlowModel model(scenario, seed);
    ASSERT_GE(model.Run(), scenario.entries) << "seed " << seed;
    ASSERT_EQ(model.ignored_runs(), 0) << "seed " << seed;
  }
}

}  // namespace
}  // namespace hawser
