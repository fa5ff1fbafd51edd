#include "transport/lane.h"

#include <string>

#include "gtest/gtest.h"

namespace hawser {
namespace {

// A copy of the table in docs/reference/wire_format.md. The switch has no default, so that a new
// type does not compile until it has a lane here.
constexpr Lane ExpectedLane(MessageType type) {
  switch (type) {
    case MessageType::kHeartbeat:
    case MessageType::kHeartbeatResp:
    case MessageType::kVote:
    case MessageType::kVoteResp:
    case MessageType::kPreVote:
    case MessageType::kPreVoteResp:
    case MessageType::kAppResp:
    case MessageType::kTimeoutNow:
    case MessageType::kReadIndex:
    case MessageType::kReadIndexResp:
      return Lane::kUrgent;
    case MessageType::kSnap:
      return Lane::kBulk;
    case MessageType::kApp:
    case MessageType::kProp:
    case MessageType::kTransferLeader:
    case MessageType::kForgetLeader:
    case MessageType::kHup:  // This type and all below are local and never sent.
    case MessageType::kBeat:
    case MessageType::kUnreachable:
    case MessageType::kSnapStatus:
    case MessageType::kCheckQuorum:
    case MessageType::kStorageAppend:
    case MessageType::kStorageAppendResp:
    case MessageType::kStorageApply:
    case MessageType::kStorageApplyResp:
      return Lane::kAppend;
  }
  return Lane::kAppend;
}

TEST(LaneTest, TypesHaveTheLanesOfTheDocument) {
  for (int i = 0; i < kMessageTypeCount; ++i) {
    const auto type = static_cast<MessageType>(i);
    EXPECT_EQ(LaneOfType(type), ExpectedLane(type)) << MessageTypeName(type);
    EXPECT_STRNE(MessageTypeName(type), "unknown") << i;
  }
}

// A large message, such as a MsgReadIndex with a large context, must not delay heartbeats.
TEST(LaneTest, LargeMessagesOfUrgentTypesUseTheAppendLane) {
  for (int i = 0; i < kMessageTypeCount; ++i) {
    const auto type = static_cast<MessageType>(i);
    const Lane large = ExpectedLane(type) == Lane::kUrgent ? Lane::kAppend : ExpectedLane(type);
    EXPECT_EQ(LaneOf(type, 0), ExpectedLane(type)) << MessageTypeName(type);
    EXPECT_EQ(LaneOf(type, 1024), ExpectedLane(type)) << MessageTypeName(type);
    EXPECT_EQ(LaneOf(type, 1025), large) << MessageTypeName(type);
    EXPECT_EQ(LaneOf(type, size_t{1} << 40), large) << MessageTypeName(type);
  }
}

// If an empty append overtook another append, the follower would see a gap in the log.
TEST(LaneTest, EmptyAppendUsesTheAppendLane) {
  EXPECT_EQ(LaneOf(MessageType::kApp, 16), Lane::kAppend);
}

TEST(LaneTest, NumbersAndNamesDoNotChange) {
  EXPECT_EQ(static_cast<int>(Lane::kUrgent), 0);
  EXPECT_EQ(static_cast<int>(Lane::kAppend), 1);
  EXPECT_EQ(static_cast<int>(Lane::kBulk), 2);
  EXPECT_STREQ(LaneName(Lane::kUrgent), "urgent");
  EXPECT_STREQ(LaneName(Lane::kAppend), "append");
  EXPECT_STREQ(LaneName(Lane::kBulk), "bulk");
  EXPECT_STREQ(LaneName(static_cast<Lane>(kLaneCount)), "unknown");
}

}  // namespace
}  // namespace hawser
