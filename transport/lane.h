#ifndef HAWSER_TRANSPORT_LANE_H_
#define HAWSER_TRANSPORT_LANE_H_

// The lanes of a stream, and the lane of each message type.

#include <cstddef>
#include <cstdint>

#include "codec/message_view.h"

namespace hawser {

// Determines the priority of a message. Urgent messages are sent first, and appends and bulk
// messages take turns. The messages of a group keep their order within a lane, but a message can
// overtake those of other lanes. The comment of LaneOfType explains why Raft tolerates this. The
// numbers are sent on the wire and must not change.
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
//
// Raft tolerates each reordering that these lanes can cause:
// - MsgHeartbeat overtakes MsgApp and MsgSnap. Its commit index is at most what the follower has
//   acknowledged, so it refers to no entry that is still in flight.
// - MsgTimeoutNow overtakes MsgApp and MsgSnap. It is sent when the receiver has acknowledged the
//   complete log, and the leader refuses proposals from then on. Messages that it overtakes have an
//   older term than the election.
// - MsgVote, MsgVoteResp, MsgPreVote, MsgPreVoteResp, MsgAppResp, MsgHeartbeatResp and MsgReadIndex
//   overtake MsgApp and MsgSnap. The sender is no longer the leader. The messages that are
//   overtaken have an older term, and the receiver handles them accordingly. A pre-vote changes no
//   term.
// - MsgReadIndexResp overtakes MsgApp and MsgSnap. It contains an index, and the reader waits until
//   this index is applied.
// - Any type in URGENT overtakes MsgProp. A proposal has no order relative to other messages, and
//   can be lost. A read that is made before the proposal has completed is concurrent with it.
// - Any type in URGENT overtakes MsgTransferLeader and MsgForgetLeader. These are requests that can
//   be late or lost. The next heartbeat identifies the leader again.
// - Any type in URGENT overtakes an urgent type with over 1 KiB, which is sent in APPEND. Terms
//   decide, commit index and progress never decrease, and responses to reads are matched by their
//   context.
// - Any type in APPEND or BULK overtakes any type in URGENT, while that lane has half of the
//   credit. The urgent message is only late. Terms decide, and commit index and progress never
//   decrease.
// - MsgApp overtakes MsgSnap. The follower rejects the append because entries are missing, as after
//   a lost snapshot. The snapshot is still useful when it arrives.
// - MsgSnap overtakes any type in APPEND. The follower ignores an append that begins before its
//   commit index. The other types do not depend on its log. The READMEs of the adapters
//   cover the Rafts that lack this rule.
// - MsgProp, MsgTransferLeader, MsgForgetLeader and urgent types with over 1 KiB overtake MsgSnap.
//   The reasons above apply. None of these messages depends on the follower's log.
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
