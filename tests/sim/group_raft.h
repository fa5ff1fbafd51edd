#ifndef HAWSER_TESTS_SIM_GROUP_RAFT_H_
#define HAWSER_TESTS_SIM_GROUP_RAFT_H_

// A small Raft that replicates as etcd-raft 3.4 does.

#include <array>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

#include "codec/message_view.h"
#include "tests/sim/group_world.h"
#include "transport/types.h"

namespace hawser {

// A message that waits to be sent.
struct GroupLetter {
  MessageView view;  // Has no entries.
  std::vector<EntryView> entries;
};

// The replica of a group on one node. It outlives the processes of that node, like a disk.
//
// The leader of a group never changes, and nothing is committed. The oracle numbers the messages in
// their field `commit`.
class GroupRaft {
 public:
  // `world` must outlive the object.
  GroupRaft(GroupWorld* world, int group, NodeId node);

  bool leads() const { return world_->scenario.LeaderOf(group_) == node_; }
  const std::vector<EntryView>& log() const { return log_; }
  uint64_t last_index() const { return world_->scenario.first_index + log_.size(); }
  // Returns the last entry that the follower on `node` has confirmed. REQUIRES: leads().
  uint64_t match(NodeId node) const { return followers_[node].match; }
  // Returns true if this is a leader, and a follower has not confirmed the whole log.
  bool HasLaggard() const;
  // Returns true if the last response of a follower was that to an old probe.
  bool HasStaleResponse() const;

  // Only a leader reacts to the next three methods.
  void BeginTerm();
  // Appends `count` entries, and returns their size. Only `are_plain` entries are always small.
  size_t Propose(int count, bool are_plain = false);
  void SendHeartbeats();
  // Sends a message that changes no log.
  void Chatter();
  // Makes a follower store entries without a response.
  void set_mute(bool is_mute) { is_mute_ = is_mute; }

  void Step(const MessageView& view);
  void ReportUnreachable(NodeId node);

  bool has_ready() const { return !ready_.empty(); }
  std::vector<GroupLetter> TakeReady() { return std::exchange(ready_, {}); }

 private:
  struct Progress {
    uint64_t match = 0;
    uint64_t next = 0;
    bool is_probing = true;
    bool has_sent_probe = false;
    std::deque<uint64_t> inflight;  // The last index of each append.
  };

  GroupLetter& Write(MessageType type, NodeId to);
  void AddRareFields(MessageView* view);
  EntryView DrawEntry(bool is_plain);
  uint64_t TermAt(uint64_t index) const;
  bool IsPaused(const Progress& follower) const;
  // Returns true if it has sent an append.
  bool MaybeSendAppend(NodeId to, bool even_if_empty);
  void Probe(NodeId to, uint64_t next);
  void OnAppend(NodeId from, const MessageView& append);
  void OnAppendResponse(NodeId from, const MessageView& response);
  void OnHeartbeatResponse(NodeId from);

  GroupWorld* const world_;
  const int group_;
  const NodeId node_;
  uint64_t term_ = 1;
  bool is_mute_ = false;
  std::vector<EntryView> log_;           // The entries of a follower have no byte strings.
  std::vector<Progress> followers_;      // By node.
  std::array<uint64_t, 5> responded_{};  // The index in the last response, by node.
  std::vector<GroupLetter> ready_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_RAFT_H_
