#ifndef HAWSER_CODEC_MESSAGE_VIEW_H_
#define HAWSER_CODEC_MESSAGE_VIEW_H_

// MessageView: a Raft message, as Transport::Send() and RaftHandler::OnMessage() take it.

#include <cstdint>

#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace hawser {

// Message types with the numbers of etcd's raftpb.MessageType. The numbers are part of the wire
// format: do not change them.
enum class MessageType : uint8_t {
  kHup = 0,
  kBeat = 1,
  kProp = 2,
  kApp = 3,
  kAppResp = 4,
  kVote = 5,
  kVoteResp = 6,
  kSnap = 7,
  kHeartbeat = 8,
  kHeartbeatResp = 9,
  kUnreachable = 10,
  kSnapStatus = 11,
  kCheckQuorum = 12,
  kTransferLeader = 13,
  kTimeoutNow = 14,
  kReadIndex = 15,
  kReadIndexResp = 16,
  kPreVote = 17,
  kPreVoteResp = 18,
  kStorageAppend = 19,
  kStorageAppendResp = 20,
  kStorageApply = 21,
  kStorageApplyResp = 22,
  kForgetLeader = 23,
};

inline constexpr int kMessageTypeCount = 24;

// Hawser's own message types: the requests and responses of calls, and bundles of the messages of
// many groups. Transport::Send() rejects them.
inline constexpr MessageType kCallType = static_cast<MessageType>(24);
inline constexpr MessageType kCallResponseType = static_cast<MessageType>(25);
inline constexpr MessageType kBundleType = static_cast<MessageType>(26);
// The number of message types on the wire.
inline constexpr int kWireTypeCount = 27;

// A bit of MessageView::zero_fields: the message is an append by CallAppend(), or the response to
// one. Only the transport sets and clears this bit.
inline constexpr uint16_t kCallBit = 1 << 15;

// Returns the name in raftpb ("MsgApp"), "Call", "CallResponse" or "Bundle" for Hawser's own types,
// or "unknown".
const char* MessageTypeName(MessageType type);

// Returns true for types that a Raft node sends only to itself (isLocalMsg in etcd).
// Transport::Send() rejects them, and a link that receives one is closed.
constexpr bool IsLocalOnly(MessageType type) {
  constexpr auto bit = [](MessageType local) { return uint32_t{1} << static_cast<int>(local); };
  constexpr uint32_t kLocalOnly =
      bit(MessageType::kHup) | bit(MessageType::kBeat) | bit(MessageType::kUnreachable) |
      bit(MessageType::kSnapStatus) | bit(MessageType::kCheckQuorum) |
      bit(MessageType::kStorageAppend) | bit(MessageType::kStorageAppendResp) |
      bit(MessageType::kStorageApply) | bit(MessageType::kStorageApplyResp);
  return static_cast<int>(type) < kMessageTypeCount && (kLocalOnly & bit(type)) != 0;
}

// Entry types with the numbers of raftpb.EntryType. The numbers are part of the wire format: do not
// change them. A Raft with other types of entries can store the type in the data.
enum class EntryType : uint8_t { kNormal = 0, kConfChange = 1, kConfChangeV2 = 2 };

// One log entry.
//
// `data` is absent if data() is null; present data may be empty. Bit n of `zero_fields` is set if
// raftpb field n (1 type, 2 term, 3 index) is present with the value 0, as in messages of etcd's
// raft up to version 3.6. Raft ignores the difference, but the codec preserves it.
struct EntryView {
  uint64_t term = 0;
  uint64_t index = 0;
  EntryType type = EntryType::kNormal;
  uint8_t zero_fields = 0;
  absl::string_view data;
  // Unknown fields as raftpb bytes. May be empty.
  absl::string_view unknown_fields;
};

// A snapshot. `metadata` is a serialized raftpb.SnapshotMetadata, or any bytes if the Raft is not
// etcd's: Hawser does not parse the metadata. `data` and `metadata` are absent if data() is null.
struct SnapshotView {
  absl::string_view data;
  absl::string_view metadata;
  absl::string_view unknown_fields;
};

// One Raft message, with every field of raftpb.Message.
//
// The struct owns nothing. After Transport::Send(), the memory must stay valid until the Hold is
// released. A copy of a received view, with its arrays and byte strings, is valid while the Lease
// of the message is kept.
//
// An append sets type, to, from, term, log_term, index, commit and entries.
struct MessageView {
  MessageType type = MessageType::kHup;
  bool reject = false;
  // Bit n is set if raftpb field n (1 to 6, 8, 10, 11 or 13) is present with the value 0.
  uint16_t zero_fields = 0;
  uint64_t to = 0;
  uint64_t from = 0;
  uint64_t term = 0;
  uint64_t log_term = 0;
  uint64_t index = 0;
  uint64_t commit = 0;
  uint64_t reject_hint = 0;
  uint64_t vote = 0;
  absl::Span<const EntryView> entries;
  // Absent if data() is null; a present context may be empty.
  absl::string_view context;
  // Null if the message has no snapshot.
  const SnapshotView* snapshot = nullptr;
  // Nested messages, each a serialized raftpb.Message. Used only between the threads of one node.
  absl::Span<const absl::string_view> responses;
  absl::string_view unknown_fields;
};

// Return true if all fields are equal, including unknown fields. An absent field differs from a
// present field that is 0 or empty.
bool operator==(const EntryView& a, const EntryView& b);
bool operator==(const SnapshotView& a, const SnapshotView& b);
bool operator==(const MessageView& a, const MessageView& b);
inline bool operator!=(const MessageView& a, const MessageView& b) { return !(a == b); }

}  // namespace hawser

#endif  // HAWSER_CODEC_MESSAGE_VIEW_H_
