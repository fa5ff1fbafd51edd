// Tests the signs of life of a node whose application does not call Poll in time.

#include <gtest/gtest.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "absl/time/clock.h"
#include "base/clock.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/internal/adapter_api.h"
#include "transport/node/watchdog.h"
#include "transport/transport.h"

namespace hawser {
namespace {

constexpr uint32_t kSuspectMs = 1000;
constexpr uint32_t kSilentMs = 3000;

class Voter : public RaftHandler {
 public:
  Voter(NodeId id, LoopMode mode) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.loop_mode = mode;
    options.fast_election = FastElection::kOn;
    options.peer_suspect_ms = kSuspectMs;
    options.peer_silent_ms = kSilentMs;
    transport = Transport::Create(options, this).value();
  }
  ~Voter() override { transport->Stop(absl::ZeroDuration()); }
  void OnMessage(NodeId, GroupId, const MessageView&, Lease) override { ++messages; }
  void OnUnreachable(NodeId, const LossReport&) override {}
  void OnPeerChange(NodeId, bool is_up, LinkKind, CloseReason) override { up = is_up; }
  void OnEvidence(NodeId, Evidence evidence, uint64_t) override {
    silent = evidence == Evidence::kSilent;
  }

  std::atomic<bool> up{false};
  std::atomic<bool> silent{false};
  std::atomic<int> messages{0};
  std::unique_ptr<Transport> transport;
};

class LatePollTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(late_.transport->AddPeer(2, {peer_.transport->listen_address()}).ok());
    ASSERT_TRUE(peer_.transport->AddPeer(1, {}).ok());
    ASSERT_TRUE(peer_.transport->Start().ok() && late_.transport->Start().ok());
    ASSERT_TRUE(PollUntil([&] { return late_.up && peer_.up; }));
  }
  bool PollUntil(const std::function<bool()>& done) {
    return WaitUntil([&] {
      late_.transport->PollOnce();
      return done();
    });
  }

  std::atomic<bool> released_{false};
  Voter late_{1, LoopMode::kPoll};
  Voter peer_{2, LoopMode::kThread};
};

TEST_F(LatePollTest, NodeIsHeardWithoutCallbacksUntilItsLoopHasHungForLong) {
  const absl::Time start = absl::Now();
  const TestAppend append(1, "entry");
  const Hold hold = {[](void* flag) { *static_cast<std::atomic<bool>*>(flag) = true; }, &released_};
  ASSERT_EQ(late_.transport->Send(2, 0, append.view(), hold), SendResult::kAccepted);
  ASSERT_EQ(peer_.transport->Send(1, 0, append.view()), SendResult::kAccepted);
  ASSERT_TRUE(WaitUntil([&] { return peer_.silent.load(); }));
  EXPECT_GE(absl::Now() - start, absl::Milliseconds(kSilentMs));
  EXPECT_EQ(late_.messages, 0);
  EXPECT_FALSE(released_);

  EXPECT_TRUE(PollUntil(
      [&] { return !peer_.silent && late_.messages == 1 && peer_.messages == 1 && released_; }));
  EXPECT_FALSE(WaitUntil([&] { return peer_.silent.load(); }, absl::Milliseconds(2 * kSuspectMs)))
      << "the signs of life must begin again";
}

// The node reads no grants, so its messages use up the credit that regular signs of life need.
TEST_F(LatePollTest, NodeThatOnlySendsIsHeard) {
  const absl::Time start = absl::Now();
  const MessageView vote = TestMessage(MessageType::kVote);
  ASSERT_TRUE(WaitUntil([&] {
    for (int i = 0; i < 20; ++i) {
      AdapterApi(late_.transport.get()).SendTogether([&] { late_.transport->Send(2, 0, vote); });
    }
    return peer_.silent.load();
  }));
  EXPECT_GE(absl::Now() - start, absl::Milliseconds(kSuspectMs + 700));
}

TEST(WatchdogTest, FunctionRunsOnlyFromTheTimeThatWasSetLast) {
  std::atomic<int> calls{0};
  Watchdog watchdog;
  ASSERT_TRUE(watchdog.Start([&] { return ++calls > 0; }));
  watchdog.Set(SystemClock()->NowNs() + 3600000 * kMs);
  EXPECT_FALSE(WaitUntil([&] { return calls > 0; }, absl::Milliseconds(250)));
  watchdog.Set(SystemClock()->NowNs());
  EXPECT_TRUE(WaitUntil([&] { return calls >= 3; }));
}

}  // namespace
}  // namespace hawser
