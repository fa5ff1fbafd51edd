// Tests that the recipe of docs/raft_network_features.md for tests gives the same history in each
// run.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/raft_network.h"
#include "examples/toy_raft.h"
#include "tests/integration/in_process.h"
#include "tests/support/wait_until.h"

namespace hawser {
namespace {

constexpr int kRounds = 30;

// Three members that drop a fifth of their messages.
struct LossyCluster {
  using Network = RaftNetwork<toy::Message>;

  explicit LossyCluster(uint64_t seed) : random(seed) {
    const toy::ConfState members = {{1, 2, 3}};
    for (const uint64_t id : members.voters) {
      networks.try_emplace(id, CallbacksOf(id, rafts.try_emplace(id, id, members).first->second));
      EXPECT_TRUE(CreateInProcess(networks, id).ok());
      networks.at(id).SetMembers(members, /*index=*/0);
    }
    for (auto& [id, network] : networks) EXPECT_TRUE(network.Start(ThreeAddresses()).ok());
    EXPECT_TRUE(WaitUntil([&] { return Settle(networks); }));
  }
  ~LossyCluster() {
    for (auto& [id, network] : networks) network.transport()->Stop(absl::ZeroDuration());
  }

  Network::Raft CallbacksOf(uint64_t id, toy::RawNode& node) {
    Network::Raft raft = {nullptr, [&](uint64_t peer) { node.ReportUnreachable(peer); },
                          [](uint64_t, bool) {}, [] {}};
    raft.step = [&](const toy::Message& message) {
      if (random() % 5 != 0) node.Step(message);  // The test has seeded `random`.
    };
    raft.step = [this, id, step = raft.step](toy::Message message) {
      history.push_back(absl::StrCat(id, " gets ", message.type, " of ", message.from, " at ",
                                     message.index, " with ", message.entries.size(), " entries, ",
                                     message.commit, message.reject ? ", rejected" : ""));
      rejections += message.reject ? 1 : 0;
      step(std::move(message));
    };
    return raft;
  }

  void RunRound() {
    for (auto& [id, network] : networks) {
      network.Deliver();
      rafts.at(id).Tick();
      network.Send(HandleReady(id));
      ASSERT_TRUE(WaitUntil([&] { return Settle(networks); }));
    }
  }

  std::vector<toy::Message> HandleReady(uint64_t id) {
    toy::Ready ready = rafts.at(id).TakeReady();
    applied[id] += ready.committed_entries.size();
    return std::move(ready.messages);
  }

  std::mt19937_64 random;
  std::vector<std::string> history;
  int rejections = 0;
  std::map<uint64_t, size_t> applied;
  std::map<uint64_t, toy::RawNode> rafts;
  std::map<uint64_t, Network> networks;
};

// `pause` lets the timers of the transports fire at other points of the history.
std::vector<std::string> HistoryOf(uint64_t seed, std::chrono::milliseconds pause) {
  LossyCluster cluster(seed);
  for (int round = 0; round < kRounds; ++round) {
    // Some entries are larger than the buffer of a socket.
    cluster.rafts.at(1).Propose(toy::EntryNormal, std::string(round % 10 == 3 ? 1 << 20 : 9, 'x'));
    cluster.RunRound();
    if (round % 8 == 0) std::this_thread::sleep_for(pause);
  }
  EXPECT_GT(cluster.rejections, 0);
  for (const auto& [id, entries] : cluster.applied) EXPECT_GT(entries, kRounds / 2) << id;
  return cluster.history;
}

TEST(RaftHistoriesTest, WithoutPortsTheSeedDecidesTheHistory) {
  const std::vector<std::string> first = HistoryOf(/*seed=*/1, {});
  for (const int pause_ms : {0, 3, 20, 150}) {
    EXPECT_EQ(HistoryOf(/*seed=*/1, std::chrono::milliseconds(pause_ms)), first) << pause_ms;
  }
  EXPECT_NE(HistoryOf(/*seed=*/2, {}), first);
}

}  // namespace
}  // namespace hawser
