// Runs the recipe of docs/many_groups.md for groups that sleep.

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/raft_groups.h"
#include "examples/sleeping_groups.h"
#include "tests/integration/etcd_raft/raw_node.h"
#include "tests/integration/in_process.h"
#include "tests/support/test_directory.h"
#include "tests/support/wait_until.h"

namespace hawser::etcd_raft {
namespace {

using Network = RaftGroups<raftpb::Message>;
using Messages = std::vector<raftpb::Message>;

constexpr int kElectionTicks = 10;

raftpb::ConfState ThreeVoters() {
  raftpb::ConfState members;
  for (const uint64_t id : {1, 2, 3}) members.add_voters(id);
  return members;
}

// The real etcd-raft.
class RealRaft {
 public:
  RealRaft(uint64_t id, const std::string& log) : node_(id, log, {"3_6", kElectionTicks}) {
    if (node_.Status().last_index != 0) return;
    raftpb::Snapshot first;
    first.mutable_metadata()->set_index(1);
    first.mutable_metadata()->set_term(1);
    *first.mutable_metadata()->mutable_conf_state() = ThreeVoters();
    raftpb::HardState state;
    state.set_term(1);
    state.set_commit(1);
    node_.Initialize(first, state);
    if (id == 1) node_.Campaign();
  }

  void Tick() { node_.Tick(); }
  void Step(const raftpb::Message& message) { node_.Step(message); }
  void Propose() { node_.Propose("x"); }
  uint64_t Term() { return node_.Status().term; }
  uint64_t Leader() { return node_.Status().leader; }
  static raftpb::ConfState Members() { return ThreeVoters(); }
  bool IsIdle() { return applied_ == node_.Status().last_index; }
  bool HasWholeLog(uint64_t peer) { return node_.Matched(peer) == node_.Status().last_index; }
  uint64_t applied() const { return applied_; }

  Messages TakeMessages() {
    Messages messages;
    while (const std::optional<Ready> ready = node_.TakeReady()) {
      node_.SaveReady();
      messages.insert(messages.end(), ready->messages.begin(), ready->messages.end());
      for (const raftpb::Entry& entry : ready->committed_entries) applied_ = entry.index();
      node_.Advance();
    }
    return messages;
  }

 private:
  RawNode node_;
  uint64_t applied_ = 1;
};

// Each RealRaft needs a process. This stand-in only exchanges the heartbeats of the leader 1.
class IdleRaft {
 public:
  IdleRaft(uint64_t id, const std::string&) : id_(id) {}

  void Tick() {
    if (id_ != Leader()) return;
    for (const uint64_t to : {2, 3}) Add(raftpb::MsgHeartbeat, to);
  }
  void Step(const raftpb::Message& message) {
    if (message.type() == raftpb::MsgHeartbeat) Add(raftpb::MsgHeartbeatResp, message.from());
  }
  static uint64_t Term() { return 1; }
  static uint64_t Leader() { return 1; }
  static raftpb::ConfState Members() { return ThreeVoters(); }
  static bool IsIdle() { return true; }
  static bool HasWholeLog(uint64_t) { return true; }
  Messages TakeMessages() { return std::exchange(messages_, {}); }

 private:
  void Add(raftpb::MessageType type, uint64_t to) {
    raftpb::Message& message = messages_.emplace_back();
    message.set_type(type);
    message.set_from(id_);
    message.set_to(to);
    message.set_term(Term());
  }

  const uint64_t id_;
  Messages messages_;
};

// Three nodes, whose ticks do not depend on the time.
template <typename Raft>
class SleepyCluster {
 public:
  using Sleeping = example::SleepingGroups<Network, raftpb::Message, Raft>;

  explicit SleepyCluster(GroupId groups) : groups_(groups) {
    for (const NodeId id : {1, 2, 3}) Create(id);
    for (auto& [id, network] : networks_) EXPECT_TRUE(network.Start(ThreeAddresses()).ok());
    AwaitMessages();
  }
  ~SleepyCluster() {
    for (auto& [id, network] : networks_) network.transport()->Stop(absl::ZeroDuration());
  }

  Raft& raft(NodeId id) { return rafts_.at(id).at(0); }
  Sleeping& sleeping(NodeId id) { return sleeping_.at(id); }
  // The transport of a node whose thread hangs keeps responding.
  void SetHung(std::set<NodeId> nodes) { hung_ = std::move(nodes); }

  void Restart(NodeId id) {
    networks_.erase(id);
    sleeping_.erase(id);
    rafts_.erase(id);
    Create(id);
    EXPECT_TRUE(networks_.at(id).Start(ThreeAddresses()).ok());
    AwaitMessages();
  }

  void Tick(int ticks = 1) {
    for (int tick = 0; tick < ticks; ++tick) {
      for (const NodeId id : {1, 2, 3}) {
        if (hung_.count(id) == 0) RunRound(id, networks_.at(id), sleeping_.at(id));
      }
      AwaitMessages();
    }
  }

  bool TickUntil(const std::function<bool()>& done) {
    for (int tick = 0; tick < 30 * kElectionTicks && !done(); ++tick) Tick();
    return done();
  }

  bool TickUntilAsleep() {
    return TickUntil([&] {
      size_t awake = 0;
      for (const auto& [id, each] : sleeping_) awake += hung_.count(id) == 0 ? each.awake() : 0;
      return awake == 0;
    });
  }

  // Returns what all transports accept during `ticks`.
  Tally SentIn(int ticks) {
    Tick(2);  // The last heartbeats get responses.
    const Tally before = Sent();
    Tick(ticks);
    return {Sent().messages - before.messages, Sent().bytes - before.bytes};
  }

 private:
  void Create(NodeId id) {
    Network& network = networks_.try_emplace(id, Network::Settings()).first->second;
    EXPECT_TRUE(CreateInProcess(networks_, id).ok());
    Sleeping& each = sleeping_.try_emplace(id, &network, id, /*thread=*/0).first->second;
    EXPECT_TRUE(each.Start().ok());
    for (const NodeId peer : {id % 3 + 1, (id + 1) % 3 + 1}) each.AddPeer(peer);
    for (GroupId group = 0; group < groups_; ++group) {
      const std::string log = directory_.Path(absl::StrCat(id, "-", group));
      Raft* const raft = &rafts_[id].try_emplace(group, id, log).first->second;
      Network::Raft callbacks = {[raft](const raftpb::Message& message) { raft->Step(message); },
                                 [](uint64_t) {}, [](uint64_t, bool) {}, [] {}};
      EXPECT_TRUE(each.AddGroup(group, raft, std::move(callbacks)).ok());
      network.SetMembers(group, ThreeVoters(), /*index=*/1);
    }
  }

  void RunRound(NodeId id, Network& network, Sleeping& sleeping) {
    constexpr int thread = 0;  // NOLINT(readability-identifier-naming)
    std::map<GroupId, Raft>& rafts = rafts_.at(id);
    network.Deliver(thread);
    sleeping.Tick();  // When a tick is due.
    std::map<GroupId, std::vector<raftpb::Message>> batch;
    for (auto& [group, raft] : rafts) {
      std::vector<raftpb::Message> messages = raft.TakeMessages();  // Handles the Ready.
      sleeping.BeforeSend(group, &messages);
      if (!messages.empty()) batch[group] = std::move(messages);
    }
    network.SendBatch(std::move(batch));
  }

  void AwaitMessages() {
    ASSERT_TRUE(WaitUntil([&] { return Settle(networks_); }));
  }

  Tally Sent() {
    Tally sent;
    for (auto& [id, network] : networks_) {
      for (const PeerStatus& peer : network.transport()->Describe().peers) {
        sent.messages += peer.ledger.accepted.messages;
        sent.bytes += peer.ledger.accepted.bytes;
      }
    }
    return sent;
  }

  const GroupId groups_;
  TestDirectory directory_;
  std::set<NodeId> hung_;
  std::map<NodeId, std::map<GroupId, Raft>> rafts_;
  std::map<NodeId, Sleeping> sleeping_;
  std::map<NodeId, Network> networks_;
};

TEST(SleepingTest, TenThousandIdleGroupsSendNoMoreThanOne) {
  constexpr int kTicks = 20;
  SleepyCluster<IdleRaft> one(1);
  ASSERT_TRUE(one.TickUntilAsleep());
  const Tally of_one = one.SentIn(kTicks);
  SleepyCluster<IdleRaft> many(10000);
  ASSERT_TRUE(many.TickUntilAsleep());
  const Tally of_many = many.SentIn(kTicks);
  EXPECT_EQ(of_one.messages, 6 * kTicks);  // One pulse for each node, peer and tick.
  EXPECT_EQ(of_many.messages, of_one.messages);
  EXPECT_EQ(of_many.bytes, of_one.bytes);

  many.SetHung({1});
  many.Tick(SleepyCluster<IdleRaft>::Sleeping::kSilentTicks + 1);
  for (const NodeId id : {2, 3}) EXPECT_EQ(many.sleeping(id).awake(), 10000);
}

TEST(SleepingTest, GroupKeepsItsLeaderWhileItSleepsAndWakesForAWrite) {
  SleepyCluster<RealRaft> cluster(1);
  ASSERT_TRUE(cluster.TickUntilAsleep());
  const uint64_t term = cluster.raft(1).Term();
  const uint64_t applied = cluster.raft(1).applied();
  EXPECT_EQ(cluster.SentIn(3 * kElectionTicks).messages, 6 * 3 * kElectionTicks);
  cluster.sleeping(2).Wake(0);
  cluster.raft(2).Propose();
  ASSERT_TRUE(cluster.TickUntilAsleep());
  for (const NodeId id : {1, 2, 3}) {
    EXPECT_EQ(cluster.raft(id).applied(), applied + 1);
    EXPECT_EQ(cluster.raft(id).Term(), term);
  }
}

TEST(SleepingTest, SleepingLeaderWhoseThreadHangsIsReplaced) {
  SleepyCluster<RealRaft> cluster(1);
  ASSERT_TRUE(cluster.TickUntilAsleep());
  ASSERT_EQ(cluster.raft(2).Leader(), 1);
  cluster.SetHung({1});
  ASSERT_TRUE(cluster.TickUntil([&] { return cluster.raft(2).Leader() > 1; }));
  ASSERT_TRUE(cluster.TickUntilAsleep());
  cluster.SetHung({});
  const uint64_t applied = cluster.raft(2).applied();
  ASSERT_LT(cluster.raft(1).applied(), applied);
  EXPECT_TRUE(cluster.TickUntil([&] { return cluster.raft(1).applied() == applied; }));
  EXPECT_TRUE(cluster.TickUntilAsleep());
}

TEST(SleepingTest, FollowerThatRestartsBetweenTwoPulsesHearsItsLeaderAtOnce) {
  SleepyCluster<RealRaft> cluster(1);
  ASSERT_TRUE(cluster.TickUntilAsleep());
  cluster.Restart(3);
  ASSERT_EQ(cluster.raft(3).Leader(), 0);
  cluster.Tick(3);
  EXPECT_EQ(cluster.raft(3).Leader(), 1);
  EXPECT_TRUE(cluster.TickUntilAsleep());
}

TEST(SleepingTest, SleepingLeaderWithoutAMajorityStepsDown) {
  SleepyCluster<RealRaft> cluster(1);
  ASSERT_TRUE(cluster.TickUntilAsleep());
  ASSERT_EQ(cluster.raft(1).Leader(), 1);
  cluster.SetHung({2, 3});
  EXPECT_TRUE(cluster.TickUntil([&] { return cluster.raft(1).Leader() == 0; }));
}

}  // namespace
}  // namespace hawser::etcd_raft
