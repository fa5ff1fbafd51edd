// Passes one token between the threads of two nodes in LoopMode::kShared. Nothing else happens
// meanwhile, so a lost wake-up stops the token. Each hop is random, and so is the absence after it.
// On the card, each second run cuts the wire, so that the nodes fall back to gRPC.
//
// HAWSER_STRESS_SEEDS=FIRST,COUNT chooses other seeds.

#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "tests/integration/threads_fixture.h"
#include "tests/support/wait_until.h"
#include "tools/card/card.h"

namespace hawser {
namespace {

constexpr int kHops = 250;
constexpr int kPollersMax = 2;
constexpr absl::Duration kStalled = absl::Seconds(30);

thread_local bool inside_send = false;

Options OptionsWithFallback(NodeId id) {
  Options options = OptionsOf(id, LoopMode::kShared);
  if (OnCard()) options.link_policy = LinkPolicy::kAuto;
  return options;
}

// The random numbers of one thread.
class Dice {
 public:
  explicit Dice(uint32_t seed) : random_(seed) {}
  int Below(int end) { return static_cast<int>(random_() % end); }

 private:
  std::mt19937 random_;
};

// Stays away for a time near one of those on which the owner of the loop depends.
void StayAway(int percent, Dice* dice) {
  if (dice->Below(100) >= percent) return;
  constexpr std::array<int, 4> kLongestUs = {60, 400, 2500, 5000};
  const absl::Duration time = absl::Microseconds(dice->Below(kLongestUs[dice->Below(4)]));
  if (dice->Below(2) == 0) return absl::SleepFor(time);
  for (const absl::Time end = absl::Now() + time; absl::Now() < end;) {
  }
}

// A node, and the Raft threads that wait for the token. An append's context names the thread that
// gets the token with it.
class TokenNode : public RecordingRaft {
 public:
  TokenNode(NodeId id, int pollers)
      : other_(3 - id),
        pollers_(pollers),
        transport_(*Transport::Create(OptionsWithFallback(id), this)) {}

  Transport* transport() { return transport_.get(); }
  int pollers() const { return pollers_; }

  // Gives the token to a thread of this node, without a callback.
  void Give(int poller) {
    tokens_[poller] = true;
    transport_->Wake();
  }

  // Returns false if the token does not come, or has come without ending Poll.
  bool AwaitToken(int poller, const std::atomic<bool>& over, Dice* dice) {
    const absl::Time deadline = absl::Now() + kStalled;
    while (!tokens_[poller].exchange(false) && !over) {
      StayAway(/*percent=*/5, dice);  // The token can come between the look and Poll.
      transport_->Poll(deadline);
      if (absl::Now() >= deadline) return false;
    }
    return true;
  }

  // Sends some appends, the last of which passes the token to `poller` of the other node.
  void SendToken(int poller, Dice* dice) {
    const std::string receiver(1, static_cast<char>(poller));
    std::vector<std::unique_ptr<TestAppend>> appends(dice->Below(3) == 0 ? 1 + dice->Below(6) : 1);
    std::vector<BatchMessage> batch;
    const std::lock_guard<std::mutex> lock(raft_mu_);
    for (std::unique_ptr<TestAppend>& append : appends) {
      append = std::make_unique<TestAppend>(sent_++, std::string(SizeOfEntry(dice), 'e'));
      batch.push_back({other_, 0, append->view(), Hold()});
    }
    batch.back().message.context = receiver;
    // The last append refers to `receiver`, so only the others can be lent.
    for (size_t i = 0; i + 1 < batch.size(); ++i) {
      if (dice->Below(4) == 0) batch[i].hold = Lend(std::move(appends[i]));
    }
    inside_send = true;
    if (dice->Below(3) == 0) {
      EXPECT_EQ(transport_->SendBatch(absl::MakeSpan(batch)), 0u);
    } else {
      for (const BatchMessage& each : batch) {
        EXPECT_EQ(transport_->Send(other_, 0, each.message, each.hold), SendResult::kAccepted);
      }
    }
    inside_send = false;
  }

  // Makes a call, and waits for its result without calling Poll.
  void CallAndWaitElsewhere() {
    const auto ended = std::make_shared<std::atomic<bool>>(false);
    inside_send = true;
    transport_->Call(other_, "missing", "", absl::InfiniteFuture(),
                     [this, ended](const CallResult&) { InCallback([&] { *ended = true; }); });
    inside_send = false;
    EXPECT_TRUE(WaitUntil([&] { return ended->load(); }, kStalled)) << "nobody runs the loop";
  }

  void Stop() {
    transport_->Stop(kStalled);
    stopped_ = true;
    EXPECT_EQ(lent_, 0);
    EXPECT_TRUE(transport_->Describe().peers[0].ledger.Balanced());
  }

  // REQUIRES: the node has stopped.
  uint64_t sent() const { return sent_; }
  uint64_t received() const { return received_; }

 private:
  struct Lent {
    TokenNode* node;
    std::unique_ptr<TestAppend> append;
  };

  static size_t SizeOfEntry(Dice* dice) { return dice->Below(20) == 0 ? dice->Below(200000) : 40; }

  Hold Lend(std::unique_ptr<TestAppend> append) {
    ++lent_;
    const auto release = [](void* argument) {
      const std::unique_ptr<Lent> lent(static_cast<Lent*>(argument));
      lent->node->InCallback([&] { --lent->node->lent_; });
    };
    return {release, new Lent{this, std::move(append)}};
  }

  template <typename Work>
  void InCallback(Work work) {
    EXPECT_FALSE(inside_send) << "a callback runs inside Send";
    EXPECT_FALSE(stopped_) << "a callback runs after Stop";
    // The order is relaxed, so that ThreadSanitizer checks the transport's synchronization.
    EXPECT_FALSE(in_callback_.exchange(true, std::memory_order_relaxed)) << "callbacks overlap";
    work();
    in_callback_.store(false, std::memory_order_relaxed);
  }

  void OnMessage(NodeId, GroupId, const MessageView& message, Lease) override {
    InCallback([&] {
      EXPECT_EQ(message.index, received_++);
      if (!message.context.empty()) tokens_[message.context[0]] = true;
    });
  }

  const NodeId other_;
  const int pollers_;
  std::array<std::atomic<bool>, kPollersMax> tokens_{};
  std::mutex raft_mu_;     // Held during Send.
  uint64_t sent_ = 0;      // Protected by raft_mu_.
  uint64_t received_ = 0;  // Only callbacks use it.
  std::atomic<int> lent_{0};
  std::atomic<bool> in_callback_{false};
  std::atomic<bool> stopped_{false};
  const std::unique_ptr<Transport> transport_;
};

// One run of the token, with the shape that a seed chooses.
class TokenRun {
 public:
  explicit TokenRun(uint32_t seed)
      : seed_(seed),
        away_percent_(std::array<int, 3>{1, 5, 40}[seed % 3]),
        one_(1, 1 + seed / 3 % kPollersMax),
        two_(2, 1 + seed / 6 % kPollersMax) {}

  void Run() {
    ASSERT_TRUE(one_.transport()->AddPeer(2, {two_.transport()->listen_address()}).ok());
    ASSERT_TRUE(two_.transport()->AddPeer(1, {}).ok());
    ASSERT_TRUE(one_.transport()->PinLink(2, TestedLink()).ok());
    ASSERT_TRUE(two_.transport()->PinLink(1, TestedLink()).ok());
    for (TokenNode* const node : {&one_, &two_}) ASSERT_TRUE(node->transport()->Start().ok());
    for (TokenNode* const node : {&one_, &two_}) {
      ASSERT_TRUE(WaitUntil([node] { return SendsOnTestedLink(node->transport()); }));
    }
    one_.Give(0);
    RunThreads(one_.pollers() + two_.pollers(), [this](int thread) {
      const bool first = thread < one_.pollers();
      Dice dice(seed_ * 16 + thread);
      // Each Raft's thread ends now and then, and a new one takes its place.
      while (!over_) {
        RunThreads(1, [&](int) {
          RunPoller(first ? &one_ : &two_, first ? thread : thread - one_.pollers(), &dice);
        });
      }
    });
    two_.Stop();
    if (OnCard()) card::SetCut(false);
    EXPECT_EQ(one_.sent(), two_.received());
  }

 private:
  void RunPoller(TokenNode* node, int poller, Dice* dice) {
    do {
      if (!node->AwaitToken(poller, over_, dice)) {
        ADD_FAILURE() << "the token has stopped after " << hops_ << " hops";
        return End();
      }
      if (over_) return;
      const int hop = ++hops_;
      if (hop == kHops) return End();
      if (OnCard() && seed_ % 2 == 1 && hop == kHops / 2) card::SetCut(true);
      StayAway(away_percent_, dice);
      Hop(node, dice);
      StayAway(away_percent_, dice);
    } while (dice->Below(50) != 0);
  }

  void Hop(TokenNode* node, Dice* dice) {
    const int receiver = dice->Below((node == &one_ ? two_ : one_).pollers());
    if (dice->Below(400) < away_percent_) node->CallAndWaitElsewhere();
    const int kind = dice->Below(20);
    if (kind == 0) return node->Give(dice->Below(node->pollers()));
    if (kind == 1) return RunThreads(1, [&](int) { node->SendToken(receiver, dice); });
    node->SendToken(receiver, dice);
  }

  // Stops node 1 while its threads are wherever they happen to be.
  void End() {
    if (over_.exchange(true)) return;
    two_.transport()->Wake();
    one_.Stop();
  }

  const uint32_t seed_;
  const int away_percent_;
  TokenNode one_;
  TokenNode two_;
  std::atomic<int> hops_{0};
  std::atomic<bool> over_{false};
};

TEST(SharedLoopStressTest, TokenNeverStops) {
  uint32_t first = 0;
  uint32_t count = 24;
  if (const char* const seeds = std::getenv("HAWSER_STRESS_SEEDS")) {
    ASSERT_EQ(std::sscanf(seeds, "%u,%u", &first, &count), 2);
  }
  for (uint32_t seed = first; seed < first + count && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    TokenRun(seed).Run();
  }
}

}  // namespace
}  // namespace hawser
