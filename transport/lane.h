#ifndef HAWSER_TRANSPORT_LANE_H_
#define HAWSER_TRANSPORT_LANE_H_

// The lanes of a stream, and the lane of each message type.

#include <cstddef>
#include <cstdint>

#include "codec/message_view.h"

namespace hawser {

// Determines the priority of a message. Urgent messages are sent first, then appends, then bulk
// messages. The messages of a group keep their order within a lane, but a message can overtake
// those of lower lanes. docs/reference/wire_format.md explains for each pair of types why Raft
// tolerates this. The numbers are sent on the wire and must not change.
enum class Lane : uint8_t { kUrgent = 0, kAppend = 1, kBulk = 2 };

inline constexpr int kLaneCount = 3;
inline constexpr Lane kLanes[] = {Lane::kUrgent, Lane::kAppend, Lane::kBulk};

// The maximum encoded size of a message in the urgent lane. Larger messages use the append lane.
inline constexpr size_t kUrgentMessageBytesMax = 1024;

const char* LaneName(Lane lane);

// Returns the lane of a message type. Types that are never sent have no lane; Send refuses them
// first.
//
//   URGENT  MsgHeartbeat, MsgHeartbeatResp, MsgVote, MsgVoteResp, MsgPreVote, MsgPreVoteResp,
//           MsgAppResp, MsgTimeoutNow, MsgReadIndex, MsgReadIndexResp
//   APPEND  MsgApp (also if empty), MsgProp, MsgTransferLeader, MsgForgetLeader
//   BULK    MsgSnap
constexpr Lane LaneOfType(MessageType type) {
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
    default:
      return Lane::kAppend;
  }
}

// Returns `lane`, or kAppend if a message of up to `encoded_bytes` bytes is too large for `lane`.
constexpr Lane LaneForBytes(Lane lane, size_t encoded_bytes) {
  return lane == Lane::kUrgent && encoded_bytes > kUrgentMessageBytesMax ? Lane::kAppend : lane;
}

// Returns the lane of a message of `type` whose encoded size is at most `encoded_bytes`.
constexpr Lane LaneOf(MessageType type, size_t encoded_bytes) {
  return LaneForBytes(LaneOfType(type), encoded_bytes);
}

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LANE_H_
