// Tests how much a leader with compression=stream sends in one call of Poll.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "tests/support/test_messages.h"
#include "tests/support/wait_until.h"
#include "transport/transport.h"

namespace hawser {
namespace {

struct PolledNode : RaftHandler {
  explicit PolledNode(NodeId id) {
    Options options;
    options.node_id = id;
    options.cluster_id = "test";
    options.link_policy = LinkPolicy::kGrpc;
    options.loop_mode = LoopMode::kPoll;
    options.compression = Compression::kStream;
    transport = Transport::Create(options, this).value();
    EXPECT_TRUE(transport->Start().ok());
  }
  ~PolledNode() override { transport->Stop(absl::ZeroDuration()); }

  void OnMessage(NodeId, GroupId, const MessageView&, Lease) override { ++messages; }
  void OnUnreachable(NodeId, const LossReport&) override {}
  void OnPeerChange(NodeId, bool up, LinkKind, CloseReason) override { is_up = up; }
  int Poll() const { return transport->Poll(absl::InfinitePast()); }

  uint64_t messages = 0;
  bool is_up = false;
  std::unique_ptr<Transport> transport;
};

TEST(PolledHistoryTest, OnePollSendsALargeBatchButNotAnUnlimitedOne) {
  PolledNode leader(1);
  PolledNode follower(2);
  ASSERT_TRUE(follower.transport->AddPeer(1, {}).ok());
  ASSERT_TRUE(leader.transport->AddPeer(2, {follower.transport->listen_address()}).ok());
  ASSERT_TRUE(WaitUntil([&] {
    leader.Poll();
    follower.Poll();
    return leader.is_up && follower.is_up;
  }));
  const std::string value(10000, 'v');
  uint64_t sent = 0;
  uint64_t largest_batch = 0;
  for (int round = 0; round < 30; ++round) {
    const uint64_t before = follower.messages;
    while (sent < before + 800) leader.transport->Send(2, 0, TestAppend(++sent, value).view());
    leader.Poll();
    absl::SleepFor(absl::Milliseconds(10));  // The leader syncs its log.
    while (follower.Poll() > 0) continue;
    largest_batch = std::max(largest_batch, follower.messages - before);
  }
  EXPECT_GT(largest_batch, 50u);
  // Poll writes before and after it looks at the links.
  EXPECT_LT(largest_batch, 300u);
}

}  // namespace
}  // namespace hawser
