#include "tests/sim/group_oracle.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "codec/message_codec.h"
#include "transport/memory/message_pool.h"

namespace hawser {
namespace {

Lane LaneOfView(const MessageView& view) {
  return LaneOf(view.type, MessageEncoder::SizeBound(view));
}

bool MayBeInRun(const MessageView& view) {
  return !view.reject && view.context.empty() && view.unknown_fields.empty();
}

}  // namespace

GroupOracle::GroupOracle(const GroupScenario* scenario, const SimTrace* trace)
    : scenario_(scenario),
      trace_(trace),
      routes_(scenario->groups * scenario->nodes * scenario->nodes) {}

GroupOracle::Route& GroupOracle::RouteOf(GroupWay way) {
  return routes_[(way.group * scenario_->nodes + way.from - 1) * scenario_->nodes + way.to - 1];
}

std::string GroupOracle::Name(GroupWay way, const MessageView& view) const {
  const bool has_index = view.index >= scenario_->first_index;
  return absl::StrCat("#", view.commit, " ", MessageTypeName(view.type), " of group ", way.group,
                      ", node ", way.from, " to ", way.to, " (term ", view.term, ", index ",
                      view.index - (has_index ? scenario_->first_index : 0), ", ",
                      view.entries.size(), " entries, ", PayloadBytes(view), " bytes",
                      view.reject ? ", rejects)" : ")");
}

void GroupOracle::Fail(const std::string& text) {
  if (failed()) return;
  trace_->Line("BROKEN: ", text);
  failure_ = text;
}

// --- Sending ---

const MessageView& GroupOracle::OnSend(GroupWay way, const MessageView& view) {
  HAWSER_CHECK(messages_.size() < scenario_->first_index);
  Message& message = messages_.emplace_back();
  message.way = way;
  message.entries.assign(view.entries.begin(), view.entries.end());
  message.view = view;
  message.view.entries = message.entries;
  message.view.commit = messages();
  Route& route = RouteOf(way);
  Relate(&message, &route);
  route.sent = messages();
  message.previous = std::exchange(route.sent_in[static_cast<int>(LaneOfView(view))], messages());
  if (trace_->on()) trace_->Line("send ", Name(way, message.view));
  return message.view;
}

void GroupOracle::Relate(Message* next, Route* route) {
  const MessageView& view = next->view;
  if (view.type == MessageType::kHeartbeat && view.context.empty()) {
    Message& older = messages_[route->heartbeat];
    if (older.view.term == view.term) older.is_settled = true;
    route->heartbeat = view.commit;
  }
  if (view.type == MessageType::kApp) {
    next->is_repeated = next->end() <= route->sent_index;
    route->sent_index = std::max(route->sent_index, next->end());
  }
  Message& last = messages_[route->sent];
  if (route->sent < call_begin_ || last.view.type != view.type || last.view.term != view.term ||
      !MayBeInRun(last.view) || !MayBeInRun(view)) {
    return;
  }
  if (view.type == MessageType::kApp && last.end() == view.index) next->continues = route->sent;
  if (view.type == MessageType::kAppResp && last.view.index <= view.index) last.is_settled = true;
}

void GroupOracle::OnRefusal(NodeId to, bool is_for_full_queue) {
  trace_->Line("node ", to, is_for_full_queue ? " has a full queue" : " takes no messages");
  for (size_t number = call_begin_; number < messages_.size(); ++number) {
    Message& message = messages_[number];
    if (message.way.to != to) continue;
    message.may_be_refused = true;
    const MessageType type = message.view.type;
    const bool needs_no_report = type == MessageType::kApp || type == MessageType::kReadIndexResp;
    if (is_for_full_queue && needs_no_report) message.is_settled = true;
  }
}

// --- Receiving ---

void GroupOracle::OnStep(int group, NodeId to, const MessageView& view) {
  const GroupWay way = {group, scenario_->NodeOf(view.from), to};
  if (trace_->on()) trace_->Line("step ", Name(way, view));
  if (view.commit == 0 || view.commit > messages()) {
    return Fail(absl::StrCat(Name(way, view), " was never sent"));
  }
  Message& sent = messages_[view.commit];
  const bool is_equal = view == sent.view;
  if (sent.way.group != group || sent.way.to != to || !(is_equal || IsPartOfRun(sent, view))) {
    return Fail(absl::StrCat(Name(way, view), " was sent as ", Name(sent.way, sent.view)));
  }
  sent.is_settled = true;
  SettleRun(sent, view);
  CheckOrder(sent, view, &RouteOf(way));
  CheckGaps(group, to, view.commit);
  Count(GroupEvent::kDelivered);
  if (!is_equal) Count(view.index < sent.view.index ? GroupEvent::kJoined : GroupEvent::kCut);
}

void GroupOracle::CheckOrder(const Message& sent, const MessageView& view, Route* route) {
  const Lane lane = LaneOfView(sent.view);
  uint64_t& last = route->delivered[static_cast<int>(lane)];
  const bool is_append = view.type == MessageType::kApp;
  // The parts in between can have been lost, or have come while the replica was away.
  const bool is_next_part =
      is_append && !view.entries.empty() && view.index >= route->delivered_index;
  if (view.commit < last) Fail(absl::StrCat(Name(sent.way, view), " arrives after #", last));
  if (view.commit == last && !is_next_part) {
    Fail(absl::StrCat(Name(sent.way, view), " arrives twice"));
  }
  FindGap(std::exchange(last, view.commit), sent, route);
  if (is_append) route->delivered_index = view.index + view.entries.size();
  // Several workers would also change the order of different groups.
  if (lane != Lane::kAppend || scenario_->threads[sent.way.to] != 1) return;
  uint64_t& last_of_node = last_append_[sent.way.from][sent.way.to];
  if (view.commit < last_of_node) Count(GroupEvent::kTurn);
  last_of_node = view.commit;
}

bool GroupOracle::IsPartOfRun(const Message& last, const MessageView& view) const {
  if (last.view.type != MessageType::kApp) return false;
  std::vector<EntryView> entries = last.entries;
  const Message* first = &last;
  while (first->view.index > view.index && first->continues != 0) {
    first = &messages_[first->continues];
    entries.insert(entries.begin(), first->entries.begin(), first->entries.end());
  }
  if (view.index < first->view.index || view.index + view.entries.size() > last.end()) return false;
  const size_t skipped = view.index - first->view.index;
  MessageView part = last.view;
  part.index = view.index;
  part.log_term = skipped == 0 ? first->view.log_term : entries[skipped - 1].term;
  part.entries = absl::MakeConstSpan(entries).subspan(skipped, view.entries.size());
  return part == view;
}

void GroupOracle::SettleRun(const Message& last, const MessageView& view) {
  for (uint64_t number = last.continues; number != 0; number = messages_[number].continues) {
    Message& earlier = messages_[number];
    if (view.index < earlier.end() || earlier.is_repeated) earlier.is_settled = true;
  }
}

// --- Losses ---

void GroupOracle::OnReport(GroupWay way) {
  trace_->Line("report in group ", way.group, ": node ", way.from, " cannot reach ", way.to);
  Count(GroupEvent::kReport);
  RouteOf(way).reported = messages();
}

void GroupOracle::OnAbsence(int group, NodeId node) {
  for (NodeId other = 1; other <= scenario_->nodes; ++other) {
    RouteOf({group, node, other}).excused = RouteOf({group, other, node}).excused = messages();
  }
}

void GroupOracle::OnLackOfMemory(NodeId node) {
  if (!std::exchange(lacks_memory_[node], true)) Count(GroupEvent::kNoMemory);
  // A leader forgets its unconfirmed bytes only with a loss, a new term or a new replica.
  const auto has = [this](GroupAction action) {
    return scenario_->actions[static_cast<int>(action)] != 0;
  };
  if (scenario_->is_lossless && !has(GroupAction::kElect) && !has(GroupAction::kRemove)) {
    Fail(absl::StrCat("node ", node, " drops messages that their senders have not held back"));
  }
}

bool GroupOracle::IsExcused(uint64_t number) {
  const Message& message = messages_[number];
  if (message.is_settled || number <= RouteOf(message.way).excused) return true;
  const MessageView& view = message.view;
  return lacks_memory_[message.way.to] &&
         (LaneOfType(view.type) != Lane::kUrgent || PayloadBytes(view) != 0);
}

bool GroupOracle::IsExplained(uint64_t number) {
  return number == 0 || IsExcused(number) || number <= RouteOf(messages_[number].way).reported;
}

void GroupOracle::FindGap(uint64_t delivered, const Message& arrived, Route* route) {
  for (uint64_t number = arrived.previous; number > delivered && IsExplained(route->gap);
       number = messages_[number].previous) {
    route->gap = number;
    route->gap_seen = messages();
  }
}

// A loss is reported before later messages travel, and a replica has one queue for everything.
void GroupOracle::CheckGaps(int group, NodeId node, uint64_t number) {
  for (NodeId to = 1; to <= scenario_->nodes; ++to) {
    const Route& route = RouteOf({group, node, to});
    if (number <= route.gap_seen || IsExplained(route.gap)) continue;
    const Message& lost = messages_[route.gap];
    Fail(absl::StrCat(Name(lost.way, lost.view), " is lost without a report before #", number));
  }
}

void GroupOracle::CheckEnd() {
  for (uint64_t number = 1; number <= messages(); ++number) {
    if (IsExcused(number)) continue;
    const Message& message = messages_[number];
    const std::string name = Name(message.way, message.view);
    if (!IsExplained(number)) return Fail(absl::StrCat(name, " is lost without a report"));
    if (scenario_->is_lossless && !message.may_be_refused) {
      return Fail(absl::StrCat(name, " is lost, although gRPC has always worked"));
    }
  }
}

}  // namespace hawser
