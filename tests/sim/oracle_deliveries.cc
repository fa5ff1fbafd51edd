// The methods of Oracle that check received messages.

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "tests/sim/oracle.h"

namespace hawser {

SimRun Oracle::OnMessage(uint32_t process, NodeId node, NodeId from, GroupId group,
                         const MessageView& view, uint64_t originals, int64_t now_ns) {
  const uint64_t number = NumberIn(view);
  if (number == 0 || number > messages_.size()) {
    Fail(absl::StrCat("node ", node, " received #", number, " from ", from,
                      ", which was never sent"));
    return {};
  }
  SimMessage& message = messages_[number - 1];
  SimRun run = {&message};
  while (run.size() < originals && run.back()->previous != nullptr) {
    run.push_back(run.back()->previous);
  }
  std::reverse(run.begin(), run.end());
  SimViewRoom room;
  if (!message.accepted) {
    Fail(absl::StrCat("received ", Name(message), ", which Send did not accept"));
  } else if (message.from_node != from || message.to_node != node || message.group != group) {
    Fail(absl::StrCat("received ", Name(message), " as a message of group ", group, " from ", from,
                      " to ", node));
  } else if (run.size() != originals) {
    Fail(absl::StrCat("received ", Name(message), ", which counts as ", originals, " messages"));
  } else if (view != ViewOf(run, &room)) {
    Fail(absl::StrCat("received ", Name(message), " with different content"));
  }
  if (run.size() > 1) CheckRun(run, view);
  for (SimMessage* original : run) OnDelivered(process, original, now_ns);
  return run;
}

void Oracle::CheckRun(const SimRun& run, const MessageView& view) {
  const bool appends = view.type == MessageType::kApp;
  (appends ? counts_.merged_appends : counts_.merged_responses) += run.size() - 1;
  bool allowed = view.entries.size() <= scenario_.options.message_entries_max;
  for (const EntryView& entry : view.entries) allowed &= entry.type == EntryType::kNormal;
  uint64_t index = view.index;
  for (const SimMessage* message : run) {
    allowed &= message->term == view.term && !message->reject;
    allowed &= !appends || message->index == index;
    index += message->entries;
  }
  if (!allowed) {
    Fail(absl::StrCat(Name(*run.back()), " must not be merged with the ", run.size() - 1,
                      " messages before it"));
  }
}

void Oracle::OnDelivered(uint32_t process, SimMessage* message, int64_t now_ns) {
  if (trace_->on()) trace_->Line("deliver ", Name(*message), ", in process ", process);
  if (message->delivered) Fail(absl::StrCat("received ", Name(*message), " twice"));
  message->delivered = true;
  uint64_t& last =
      last_delivered_[StreamKey(message->process, process, message->group, message->lane)];
  if (message->number < last) Fail(absl::StrCat("received ", Name(*message), " after #", last));
  last = message->number;
  ++counts_.delivered;
  counts_.delivered_bytes += message->payload_bytes;
  const int lane = static_cast<int>(message->lane);
  ++counts_.delivered_in[lane];
  counts_.longest_ns[lane] = std::max(counts_.longest_ns[lane], now_ns - message->sent_ns);
}

void Oracle::OnReturned(SimMessage* message) {
  uint32_t number = message->account;
  do {
    SimAccount& account = accounts_[number];
    account.delivered.Add(message->payload_bytes);
    SimAccount::Group& group = account.groups[message->group];
    ++group.delivered;
    group.snapshots_delivered += message->type == MessageType::kSnap;
    number = account.successor;
  } while (number != 0);
}

}  // namespace hawser
