// Tests which early requests for votes, and which connections, Groups reports to a replica.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/core/early_votes.h"
#include "adapters/raft_network/core/groups.h"
#include "adapters/raft_network/internal/converted_raft.h"
#include "codec/bundle.h"
#include "raftpb/hawser_raftpb.pb.h"
#include "transport/memory/receive_memory.h"

namespace hawser::raft_network_internal {
namespace {

using Events = std::vector<std::string>;

struct SetClock final : Clock {
  int64_t NowNs() const override { return now_ns; }

  int64_t now_ns = 0;
};

// The node 1 with two threads, and without a transport.
class NodeEventsTest : public testing::Test {
 protected:
  using Message = raftpb::Message;
  using Fields = DefaultFields<Message>;

  NodeEventsTest() {
    Options options;
    options.node_id = 1;
    options.log_sink = [this](const LogLine& line) { log_.emplace_back(line.text); };
    groups_.Configure(options);
    groups_.context().clock = &clock_;
  }

  GroupSettings Settings() {
    GroupSettings settings;
    settings.threads = 2;
    settings.wake = [this](int) { ++wakes_; };
    settings.on_unknown_replica = [this](GroupId group, NodeId, const MessageView&) {
      events_.emplace_back("created");
      Add(group, static_cast<int>(group % 2));
      return Conveyed::kYes;
    };
    return settings;
  }

  void Add(GroupId group, int thread = 0, bool wants_returns = false) {
    RaftCallbacks<Message> raft = {
        [this](const Message& message) {
          events_.push_back(absl::StrCat(raftpb::MessageType_Name(message.type()), " ",
                                         message.from(), message.context()));
        },
        [this](uint64_t peer) { events_.push_back(absl::StrCat("lost ", peer)); },
        [](uint64_t, bool) {}, [] {}};
    if (wants_returns) {
      raft.report_reachable = [this](uint64_t peer) {
        events_.push_back(absl::StrCat("back ", peer));
      };
    }
    PlainCallbacks callbacks = TakePlainCallbacks(&raft);
    auto converted = std::make_unique<ConvertedRaft<Message, Fields>>(&raft, spares_.data());
    ASSERT_TRUE(groups_.AddGroup(group, thread, std::move(callbacks), std::move(converted)).ok());
  }

  static MessageView ViewOf(MessageType type, NodeId from) {
    MessageView view;
    view.type = type;
    view.from = from;
    view.to = 1;
    view.term = 6;
    return view;
  }

  void Receive(GroupId group, MessageType type, NodeId from, const std::string& context = "") {
    MessageView view = ViewOf(type, from);
    view.context = context;
    Lease lease = CopyToBlock(&view);
    groups_.OnMessage(from, group, view, std::move(lease));
    groups_.AfterMessages();
  }

  void Connect(NodeId node, LinkKind link = LinkKind::kGrpc) {
    groups_.OnPeerChange(node, /*up=*/true, link, CloseReason::kNone);
  }
  void Disconnect(NodeId node) {
    groups_.OnPeerChange(node, /*up=*/false, LinkKind::kNone, CloseReason::kNone);
    groups_.OnUnreachable(node, LossReport());
  }

  Events Deliver() {
    for (const int thread : {0, 1}) groups_.Deliver(thread, /*patience_ns=*/0);
    return std::exchange(events_, {});
  }

  SetClock clock_;
  Events events_, log_;
  int wakes_ = 0;
  std::vector<SpareEntries<Message, Fields>> spares_{2};
  Groups groups_{Settings()};
};

TEST_F(NodeEventsTest, EarlyRequestsCreateNothingAndArriveBeforeLaterMessagesOnAnyThread) {
  Receive(8, MessageType::kPreVote, 2);
  Receive(8, MessageType::kVote, 3, " transfer");
  Receive(9, MessageType::kVote, 4);
  EXPECT_EQ(Deliver(), Events());
  wakes_ = 0;
  Add(8, /*thread=*/1);
  EXPECT_EQ(wakes_, 1);
  Receive(8, MessageType::kHeartbeat, 3);
  EXPECT_EQ(Deliver(), (Events{"MsgPreVote 2", "MsgVote 3 transfer", "MsgHeartbeat 3"}));
  EXPECT_EQ(log_, Events());
}

TEST_F(NodeEventsTest, EarlyRequestInABundleOutlivesTheBundle) {
  {
    BundleWriter writer(/*bytes_max=*/4096);
    MessageView view = ViewOf(MessageType::kVote, 2);
    view.context = " transfer";
    for (const GroupId group : {8, 9}) writer.Add(group, view, *BundleWriter::PlanOf(view));
    view.type = MessageType::kHeartbeatResp;
    writer.Add(9, view, *BundleWriter::PlanOf(view));
    std::string records(writer.records());
    std::vector<BundledHead> heads;
    ForEachBundled(records, [&](const BundledHead& head) { heads.push_back(head); });
    groups_.OnBundle(2, heads, Lease(ReceiveBlock::Make(1)));
    EXPECT_EQ(Deliver(), Events());
    records.assign(records.size(), '?');
  }
  for (const GroupId group : {8, 9}) Add(group);
  EXPECT_EQ(Deliver(), Events{"MsgVote 2 transfer"});
}

TEST_F(NodeEventsTest, EarlyRequestNeverFollowsALaterMessageOfItsNode) {
  Receive(8, MessageType::kPreVote, 2);
  Receive(8, MessageType::kVote, 2);
  Add(8);
  EXPECT_EQ(Deliver(), Events{"MsgVote 2"});
  Receive(9, MessageType::kVote, 2);
  Receive(9, MessageType::kHeartbeat, 2);
  EXPECT_EQ(Deliver(), (Events{"created", "MsgHeartbeat 2"}));
  EXPECT_EQ(Deliver(), Events());
}

TEST_F(NodeEventsTest, EarlyRequestExpires) {
  Receive(8, MessageType::kVote, 2);
  clock_.now_ns = 1;
  Receive(8, MessageType::kVote, 3);
  clock_.now_ns += EarlyVotes::kWaitNs;
  Add(8);
  EXPECT_EQ(Deliver(), Events{"MsgVote 3"});
}

TEST_F(NodeEventsTest, EarlyRequestDoesNotReachAReplicaThatWasRemoved) {
  Add(8);
  groups_.inboxes().Move(groups_.inboxes().Find(8), kNoThread);
  Receive(8, MessageType::kVote, 2);
  EXPECT_EQ(Deliver(), Events());
  Add(8);
  EXPECT_EQ(Deliver(), Events());
}

TEST_F(NodeEventsTest, OldestAndLargeEarlyRequestsAreDroppedWithAWarning) {
  for (GroupId group = 0; group <= EarlyVotes::kRequestsMax; ++group) {
    Receive(group, MessageType::kVote, 2, absl::StrCat(" for ", group));
  }
  Receive(1, MessageType::kVote, 3, std::string(EarlyVotes::kContentBytesMax + 1, 'x'));
  for (const GroupId group : {0, 1}) Add(group);
  EXPECT_EQ(Deliver(), Events{"MsgVote 2 for 1"});
  EXPECT_EQ(log_.size(), 1);
}

TEST_F(NodeEventsTest, ConnectionWakesNoThreadWithoutReportReachable) {
  Add(8);
  Connect(2);
  EXPECT_EQ(wakes_, 0);
}

TEST_F(NodeEventsTest, ConnectionIsReportedOnEachThreadButASwitchIsNot) {
  Add(7);
  for (const int thread : {0, 1}) Add(8 + thread, thread, /*wants_returns=*/true);
  Connect(2);
  EXPECT_EQ(Deliver(), (Events{"back 2", "back 2"}));
  Connect(2, LinkKind::kRdma);
  EXPECT_EQ(Deliver(), Events());
}

TEST_F(NodeEventsTest, LastReportOfASlowThreadIsTheStateOfTheNode) {
  Add(8, /*thread=*/0, /*wants_returns=*/true);
  Connect(2);
  Disconnect(2);
  EXPECT_EQ(Deliver(), Events{"lost 2"});
  Connect(2);
  Disconnect(2);
  Connect(2);
  EXPECT_EQ(Deliver(), (Events{"lost 2", "back 2"}));
}

}  // namespace
}  // namespace hawser::raft_network_internal
