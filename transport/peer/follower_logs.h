#ifndef HAWSER_TRANSPORT_PEER_FOLLOWER_LOGS_H_
#define HAWSER_TRANSPORT_PEER_FOLLOWER_LOGS_H_

// FollowerLogs finds the groups in which a peer is behind, and those that it has left.

#include <array>
#include <bitset>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/optimization.h"
#include "absl/types/span.h"
#include "codec/message_codec.h"
#include "transport/internal/group_states.h"
#include "transport/peer/append_timer.h"
#include "transport/peer/frame_receiver.h"
#include "transport/status.h"
#include "transport/stream/group_load.h"
#include "transport/stream/log_ends.h"
#include "transport/stream/streams.h"
#include "transport/stream/turn.h"
#include "transport/types.h"

namespace hawser {

// Compares what the codec knows about the logs of a peer with the ends of these logs.
//
// Messages only update the slots of the codec, as they must anyway, or those of the BundledLogs.
// Sweep reads the slots, a few at a time.
//
// The members that the application has set decide whether the peer belongs to a group.
// Without them, a follower that lacks entries has left its group if it could get messages of the
// group, and gets none, because a leader keeps sending messages to each of its followers.
// Each Peer has one instance. Loop thread only.
class FollowerLogs {
 public:
  // Measurements of `response_timer` are ended if no response will come.
  FollowerLogs(const Turn* turn, NodeId peer, const SendStream* send, const FrameReceiver* receiver,
               ResponseTimer* response_timer)
      : turn_(turn),
        peer_(peer),
        send_(send),
        receiver_(receiver),
        response_timer_(response_timer) {}
  FollowerLogs(const FollowerLogs&) = delete;
  FollowerLogs& operator=(const FollowerLogs&) = delete;

  // Records that messages of `group` are sent to the peer.
  void OnSent(GroupId group) {
    if (ABSL_PREDICT_FALSE(watched_[BitOf(group)])) NoteMessage(group);
  }

  // Must be called before Look and Sweep in the same turn. `reachable` means that the messages for
  // the peer are sent and arrive.
  void Prepare(bool reachable);
  // Compares the logs of the busiest groups.
  void Look(absl::Span<const GroupStatus> busiest, LogEnds* ends);
  // Continues to compare the logs of the groups that `load` does not list. Each slot costs 1 of
  // `*budget`. Returns true if all were compared; the next call then starts again.
  bool Sweep(const GroupLoad& load, LogEnds* ends, size_t* budget);

  // Keeps what Describe knows about the busiest groups. Must be called before an epoch ends,
  // because the next one begins with empty slots, and an idle Raft does not fill them again.
  void Remember(const GroupLoad& load) { remembered_ = Describe(load.Busiest()); }
  // Must be called when an epoch of received messages begins, which forgets the peer's responses.
  void OnReceiveEpoch() { answered_ = {send_->current().number, SlotsOf(kSentAppends).size()}; }
  // Undoes Remember, because the peer has a new process.
  void Forget() { remembered_.clear(); }
  // Forgets what earlier messages have said about `group`, whose terms and indexes can start again.
  void Forget(GroupId group);

  // Returns the state after the peer's last response in `group`, or null if that is forgotten.
  const SlotState* LastResponse(GroupId group) const {
    const bool is_forgotten = !forgotten_.empty() && IsConfirmationForgotten(group);
    return is_forgotten ? nullptr : AnySlot(kReceivedUrgent, group);
  }
  // Returns the last entry that the peer has confirmed, or 0.
  uint64_t ConfirmedIndex(GroupId group) const;

  std::vector<LogStatus> Describe(absl::Span<const GroupStatus> busiest) const;
  // Adds what this stream says about `group`, in which the peer is `member`.
  void DescribeGroup(GroupState* group, MemberFacts* member) const;
  // Returns the result of the last complete sweep.
  const OtherLogs& other_logs() const { return other_logs_; }

 private:
  // A group in which the peer lacks entries, or has confirmed none.
  struct Lag {
    uint64_t term = 0;
    // The last confirmed entry. Without one, the end and the size of the first append that was
    // seen.
    uint64_t base_index = 0;
    uint64_t unanswered = 0;
    uint64_t sent_index = 0;
    uint64_t has_index = 0;  // The last entry that the peer has.
    // An entry that the peer lacks, and since when the log has had it.
    uint64_t lacks_index = 0;
    int64_t lacks_ns = 0;
    int64_t message_ns = 0;  // No message of the group was sent to the peer after this time.
    int64_t seen_ns = 0;
    bool watched = false;  // True if nothing has changed between two looks. OnSent then notices.
    bool left = false;
  };
  // How far the peer is behind in one group.
  struct Distance {
    bool known = false;
    uint64_t entries = 0;
    int64_t age_ms = 0;
  };
  enum class Phase : uint8_t { kAppends, kTerms, kLags, kForgotten };
  // The tables of the codec that have a slot for a group.
  enum Table : uint8_t { kSentAppends, kSentUrgent, kReceivedAppends, kReceivedUrgent, kTables };
  // The term and the index in each slot of a group when it was forgotten. Only the codec may change
  // a slot, so one that still has these values is ignored.
  struct Forgotten {
    std::array<std::pair<uint64_t, uint64_t>, kTables> slots{};
    uint64_t confirmed_index = 0;  // After a rejection, this is its hint, which no slot has.
    int64_t seen_ns = 0;
  };

  // The first slots of sent appends, whose responses can have arrived in an earlier epoch.
  struct Answered {
    uint32_t send_epoch = 0;
    uint32_t slots = 0;
  };

  static constexpr int kFilterBits = 12;
  using Filter = std::bitset<size_t{1} << kFilterBits>;

  static size_t BitOf(GroupId group) { return group * 0x9e3779b97f4a7c15u >> (64 - kFilterBits); }
  void NoteMessage(GroupId group);

  // Calls `visit` for the next slots of `table`. Returns true after the last one.
  template <typename Visit>
  bool WalkSlots(Table table, size_t* budget, Visit visit);
  // Updates `ends` and `lags_` for the group whose last append is `sent`.
  Distance Compare(const SlotState& sent, LogEnds* ends);
  // Returns whether this node and the peer are both members of `group`, or nothing if the
  // application has not set its members.
  std::optional<bool> SharesGroup(GroupId group) const;
  // Guesses whether the peer has left `group`, in which it lacks entries. Returns until when it is
  // known to have been a member.
  int64_t CheckMembership(GroupId group, bool owes_response, Lag* lag);
  void AddToSweep(GroupId group, const Distance& distance);
  // Return the slot of `group`, or nullptr if there is none. Slot also ignores a forgotten one.
  const SlotState* AnySlot(Table table, GroupId group) const;
  const SlotState* Slot(Table table, GroupId group) const;
  // A response to a heartbeat changes the term of a forgotten slot, but not its index.
  bool IsConfirmationForgotten(GroupId group) const;
  // Returns the term of the response that has ConfirmedIndex(group), or 0 if there is none.
  uint64_t ConfirmedTerm(GroupId group) const;
  // Returns true if the peer is known to have sent nothing in `group` since it was sent an append.
  bool IgnoresAppends(GroupId group) const;
  // Returns the highest term in the messages of the peer.
  uint64_t ReceivedTerm(GroupId group) const;
  // Returns true if a group may lack a slot in `table`.
  bool IsFull(Table table) const;
  const SlotTable& SlotsOf(Table table) const;
  const BundledLogs& BundledOf(Table table) const;
  // Returns how many messages of `type` the table has seen in all epochs.
  uint64_t MessagesOf(Table table, MessageType type) const;
  // Returns what the last response in `group` has confirmed, even if that is forgotten.
  uint64_t LastConfirmed(GroupId group) const;
  static Lane LaneOfTable(Table table) {
    return table == kSentAppends || table == kReceivedAppends ? Lane::kAppend : Lane::kUrgent;
  }
  static bool IsSent(Table table) { return table == kSentAppends || table == kSentUrgent; }

  const Turn* const turn_;
  const NodeId peer_;
  const SendStream* const send_;
  const FrameReceiver* const receiver_;
  ResponseTimer* const response_timer_;
  GroupTree<Lag> lags_;
  GroupTree<Forgotten> forgotten_;
  std::vector<LogStatus> remembered_;
  Answered answered_;
  bool reachable_ = false;
  // The number of appends and heartbeats at the last Prepare, and the time of that call.
  uint64_t leader_messages_ = 0;
  int64_t prepared_ns_ = 0;
  int64_t leader_message_ns_ = 0;  // An append or a heartbeat was sent after this time.
  Phase phase_ = Phase::kAppends;
  uint32_t next_slot_ = 0;
  OtherLogs found_;  // By the current sweep.
  OtherLogs other_logs_;
  // Have the bits of all watched groups, and of those that the current sweep has seen.
  Filter watched_;
  Filter next_watched_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_PEER_FOLLOWER_LOGS_H_
