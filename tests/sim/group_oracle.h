#ifndef HAWSER_TESTS_SIM_GROUP_ORACLE_H_
#define HAWSER_TESTS_SIM_GROUP_ORACLE_H_

// Checks what the replicas of RaftGroups receive against everything that they have sent.

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "codec/message_view.h"
#include "tests/sim/group_events.h"
#include "tests/sim/group_scenario.h"
#include "tests/sim/sim_trace.h"
#include "transport/lane.h"
#include "transport/types.h"

namespace hawser {

// One direction between two replicas of a group.
struct GroupWay {
  int group = 0;
  NodeId from = 0;
  NodeId to = 0;
};

// Each message has its number in the field `commit`. The flow rules keep that field, because the
// logs begin above all numbers. A message that they have joined has the number of its last part.
class GroupOracle {
 public:
  // Both pointers must outlive the oracle.
  GroupOracle(const GroupScenario* scenario, const SimTrace* trace);

  // Begins a call of Send or SendBatch.
  void BeginCall() { call_begin_ = messages_.size(); }
  // Returns a numbered copy of `view`, which stays valid.
  const MessageView& OnSend(GroupWay way, const MessageView& view);
  // Records that the current call has had a refusal for the node `to`.
  void OnRefusal(NodeId to, bool is_for_full_queue);

  // Checks a message that the replica of `group` on the node `to` gets.
  void OnStep(int group, NodeId to, const MessageView& view);
  void OnReport(GroupWay way);
  // Excuses all earlier messages from and to a replica, because it was away.
  void OnAbsence(int group, NodeId node);
  // Excuses the messages to `node` that need memory, because it has logged a lack of it.
  void OnLackOfMemory(NodeId node);
  // Fails if a message was lost silently. REQUIRES: no message or report is on its way.
  void CheckEnd();

  // Records the first failure.
  void Fail(const std::string& text);
  bool failed() const { return !failure_.empty(); }
  const std::string& failure() const { return failure_; }
  uint64_t messages() const { return messages_.size() - 1; }

  void Count(GroupEvent event, uint64_t count = 1) { events_[static_cast<int>(event)] += count; }
  const GroupEventCounts& events() const { return events_; }

 private:
  struct Message {
    uint64_t end() const { return view.index + entries.size(); }

    GroupWay way;
    MessageView view;
    std::vector<EntryView> entries;
    uint64_t previous = 0;     // The message before this one in its lane.
    uint64_t continues = 0;    // The append of the same call with which this one can be joined.
    bool is_repeated = false;  // Earlier appends have had all of its entries.
    bool may_be_refused = false;
    bool is_settled = false;  // It has arrived, or a documented rule may have dropped it.
  };
  // All members but the indexes are numbers of messages.
  struct Route {
    uint64_t sent = 0;
    std::array<uint64_t, kLaneCount> sent_in{};
    uint64_t heartbeat = 0;  // The last one that a newer one can replace.
    uint64_t sent_index = 0;
    std::array<uint64_t, kLaneCount> delivered{};
    uint64_t delivered_index = 0;  // The end of the last append that has arrived.
    // The messages up to these were sent before a report, or before an absence.
    uint64_t reported = 0;
    uint64_t excused = 0;
    // A message that a later one has passed, and the last one that anybody had sent by then.
    uint64_t gap = 0;
    uint64_t gap_seen = 0;
  };

  Route& RouteOf(GroupWay way);
  // Applies the rules by which `next` can replace or continue an earlier message.
  void Relate(Message* next, Route* route);
  void CheckOrder(const Message& sent, const MessageView& view, Route* route);
  // Returns true if the flow rules can make `view` of `last` and the appends before it.
  bool IsPartOfRun(const Message& last, const MessageView& view) const;
  void SettleRun(const Message& last, const MessageView& view);
  // Records the last unexplained loss between the message `delivered` and `arrived`.
  void FindGap(uint64_t delivered, const Message& arrived, Route* route);
  // Fails if a replica gets the message `number` before a report that must have been queued first.
  void CheckGaps(int group, NodeId node, uint64_t number);
  // Returns true if the message `number` needs no report, or has had one.
  bool IsExplained(uint64_t number);
  bool IsExcused(uint64_t number);
  std::string Name(GroupWay way, const MessageView& view) const;

  const GroupScenario* const scenario_;
  const SimTrace* const trace_;
  std::deque<Message> messages_{1};  // By number, from 1.
  std::vector<Route> routes_;
  // The last message of the lane of appends that has arrived, by sending and receiving node.
  std::array<std::array<uint64_t, 5>, 5> last_append_{};
  std::array<bool, 5> lacks_memory_{};  // By node.
  uint64_t call_begin_ = 0;
  std::string failure_;
  GroupEventCounts events_{};
};

}  // namespace hawser

#endif  // HAWSER_TESTS_SIM_GROUP_ORACLE_H_
