#ifndef HAWSER_TESTS_INTEGRATION_THREADS_FIXTURE_H_
#define HAWSER_TESTS_INTEGRATION_THREADS_FIXTURE_H_

// Two transports for tests in which several threads use one of them.

#include <gtest/gtest.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <thread>
#include <vector>

#include "tests/integration/tested_link.h"
#include "tests/support/test_messages.h"
#include "transport/transport.h"

namespace hawser {

inline constexpr int kThreads = 4;

inline Options OptionsOf(NodeId node, LoopMode mode) {
  Options options = OnlyTestedLink();
  options.node_id = node;
  options.cluster_id = "test";
  options.loop_mode = mode;
  options.tuning.redial_delay_ms_max = 100;
  options.peer_silent_ms = 10000;  // The threads compete for cores.
  return options;
}

// Runs `body` on `threads` threads, which get the numbers 0, 1, ..., and waits for them.
inline void RunThreads(int threads, const std::function<void(int)>& body) {
  std::vector<std::thread> running;
  for (int i = 0; i < threads; ++i) running.emplace_back([&body, i] { body(i); });
  for (std::thread& thread : running) thread.join();
}

// Runs node 1, on which many threads send, and node 2.
class ThreadsTest : public ::testing::Test {
 protected:
  void Open(LoopMode mode, const Options& of_b = OptionsOf(2, LoopMode::kThread)) {
    a_ = *Transport::Create(OptionsOf(1, mode), &raft_a_);
    b_ = *Transport::Create(of_b, &raft_b_);
    ASSERT_TRUE(a_->AddPeer(2, {b_->listen_address()}).ok());
    ASSERT_TRUE(b_->AddPeer(1, {a_->listen_address()}).ok());
    ASSERT_TRUE(a_->Start().ok());
    ASSERT_TRUE(b_->Start().ok());
  }

  // Runs the event loop of node 1 until the nodes are connected.
  void PollUntilUp() {
    const absl::Time deadline = absl::Now() + absl::Seconds(20);
    while (raft_a_.Seen().up.empty() && absl::Now() < deadline) a_->Poll(deadline);
  }

  Ledger LedgerOfA() { return a_->Describe().peers[0].ledger; }

  // Expects that the messages of each group have arrived in order and only once.
  void ExpectInOrder() {
    std::vector<uint64_t> next(kThreads);
    const Recorded seen = raft_b_.Seen();
    for (const ReceivedMessage& message : seen.messages) {
      ASSERT_EQ(message.index, next[message.group]++) << "group " << message.group;
    }
  }

  TestedLinkRaft raft_a_;
  TestedLinkRaft raft_b_;
  HoldCounter holds_;
  std::unique_ptr<Transport> a_;
  std::unique_ptr<Transport> b_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_THREADS_FIXTURE_H_
