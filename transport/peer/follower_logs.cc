#include "transport/peer/follower_logs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/erase_if.h"

namespace hawser {
namespace {

// A follower has left its group after this time without messages. Heartbeats are more frequent.
constexpr int64_t kLeftNs = 6000 * kMs;
// Some leaders send nothing while they wait for a response, but not for so long.
constexpr int64_t kLeftWithoutResponseNs = 60000 * kMs;
// The adapter for openraft rejects appends with the index 0, and with an error code as the hint.
constexpr uint64_t kErrorCodeMax = 4;

uint64_t MessagesOfType(const CodecCounters& counters, MessageType type) {
  const CodecCounters::Kind& kind = counters.kinds[static_cast<int>(type)];
  return kind.predicted + kind.missed;
}

}  // namespace

void FollowerLogs::NoteMessage(GroupId group) {
  if (Lag* const lag = lags_.Find(group)) {
    lag->message_ns = turn_->now_ns();
    lag->left = false;
  }
}

void FollowerLogs::Prepare(bool reachable) {
  reachable_ = reachable;
  const uint64_t messages = MessagesOf(kSentAppends, MessageType::kApp) +
                            MessagesOf(kSentUrgent, MessageType::kHeartbeat);
  if (std::exchange(leader_messages_, messages) != messages) leader_message_ns_ = prepared_ns_;
  prepared_ns_ = turn_->now_ns();
}

void FollowerLogs::Look(absl::Span<const GroupStatus> busiest, LogEnds* ends) {
  for (const GroupStatus& group : busiest) {
    const SlotState* const sent = Slot(kSentAppends, group.group);
    if (sent != nullptr) Compare(*sent, ends);
  }
}

template <typename Visit>
bool FollowerLogs::WalkSlots(Table table, size_t* budget, Visit visit) {
  const SlotTable& slots = SlotsOf(table);
  for (; next_slot_ < slots.size(); ++next_slot_, --*budget) {
    if (*budget == 0) return false;
    visit(*slots.Get(next_slot_));
  }
  next_slot_ = 0;
  return true;
}

bool FollowerLogs::Sweep(const GroupLoad& load, LogEnds* ends, size_t* budget) {
  const auto compare = [&](const SlotState& sent) {
    if (load.IsListed(sent.group) || Slot(kSentAppends, sent.group) == nullptr) return;
    AddToSweep(sent.group, Compare(sent, ends));
  };
  // A former leader responds in the term of its successor, which may never have been its follower.
  const auto see_term = [&](const SlotState& sent) {
    LogEnd* const end = ends->Find(sent.group);
    if (end == nullptr || Slot(kSentUrgent, sent.group) == nullptr) return;
    end->SeeTerm(sent.term);
    end->seen_ns = turn_->now_ns();
  };
  if (phase_ == Phase::kAppends) {
    if (!WalkSlots(kSentAppends, budget, compare)) return false;
    found_.incomplete = IsFull(kSentAppends) || IsFull(kReceivedUrgent);
    other_logs_ = std::exchange(found_, OtherLogs());
    watched_ = std::exchange(next_watched_, Filter());
    phase_ = Phase::kTerms;
  }
  if (phase_ == Phase::kTerms) {
    if (!ends->empty() && !WalkSlots(kSentUrgent, budget, see_term)) return false;
    phase_ = Phase::kLags;
  }
  if (phase_ == Phase::kLags) {
    if (!lags_.Prune(turn_->now_ns(), budget, [](GroupId, const Lag&) {})) return false;
    phase_ = Phase::kForgotten;
  }
  const auto keep_if_needed = [this](GroupId group, Forgotten& forgotten) {
    if (IsConfirmationForgotten(group)) forgotten.seen_ns = turn_->now_ns();
    for (const Table table : {kSentAppends, kSentUrgent, kReceivedAppends, kReceivedUrgent}) {
      if (Slot(table, group) != AnySlot(table, group)) forgotten.seen_ns = turn_->now_ns();
    }
  };
  if (!forgotten_.Prune(turn_->now_ns(), budget, keep_if_needed)) return false;
  phase_ = Phase::kAppends;
  return true;
}

FollowerLogs::Distance FollowerLogs::Compare(const SlotState& sent, LogEnds* ends) {
  if (sent.term == 0) return {};  // The slot has had no append.
  const GroupId group = sent.group;
  const int64_t now_ns = turn_->now_ns();
  LogEnd* const end = ends->FindOrAdd(group);
  end->SeeAppend(sent.term, sent.index);
  end->SeeTerm(ReceivedTerm(group));
  end->seen_ns = now_ns;
  const std::optional<bool> is_member = SharesGroup(group);
  const bool follows = end->leads && is_member.value_or(true);
  if (!follows) response_timer_->Cancel(group);
  const uint64_t confirmed = ConfirmedTerm(group) == end->term ? ConfirmedIndex(group) : 0;
  // Without a confirmation, it is unknown what the peer has, unless it would have sent one.
  const bool known =
      follows &&
      (confirmed != 0 || (MessagesOf(kReceivedUrgent, MessageType::kAppResp) != 0 &&
                          !IsFull(kReceivedUrgent) && !SlotsOf(kReceivedUrgent).misses_groups()));
  if (!known || confirmed >= end->index || (confirmed == 0 && sent.term != end->term)) {
    lags_.Erase(group);
    return {known && sent.term == end->term};
  }

  Lag* const lag = lags_.FindOrAdd(group);
  if (lag->term != end->term) *lag = {end->term};
  if (confirmed != 0 || lag->seen_ns == 0) {
    lag->base_index = confirmed != 0 ? confirmed : sent.index;
    lag->unanswered = confirmed != 0 ? 0 : std::min<uint64_t>(sent.index, sent.last_count);
  }
  const uint64_t has_index = lag->base_index - (IgnoresAppends(group) ? lag->unanswered : 0);
  lag->seen_ns = now_ns;
  const bool moved = sent.index != lag->sent_index || has_index != lag->has_index;
  // OnSent has not noticed the messages of a group that was not watched.
  if (moved || !lag->watched || is_member.has_value()) {
    lag->message_ns = now_ns;
    lag->left = false;
  }
  lag->watched = !moved && !is_member.has_value();
  lag->sent_index = sent.index;
  lag->has_index = has_index;
  if (has_index >= lag->lacks_index) {
    lag->lacks_index = end->index;
    lag->lacks_ns = now_ns;
  }
  if (has_index >= end->index) {
    lag->watched = false;
    return {};
  }
  const int64_t member_ns = CheckMembership(group, confirmed != 0 && confirmed < sent.index, lag);
  if (lag->left) return {};
  return {true, end->index - has_index, std::max<int64_t>(member_ns - lag->lacks_ns, 0) / kMs};
}

std::optional<bool> FollowerLogs::SharesGroup(GroupId group) const {
  const std::optional<bool> has_peer = turn_->members().Contains(group, peer_);
  if (!has_peer.value_or(false)) return has_peer;
  return turn_->members().Contains(group, turn_->options().node_id);
}

int64_t FollowerLogs::CheckMembership(GroupId group, bool owes_response, Lag* lag) {
  const int64_t now_ns = turn_->now_ns();
  if (!lag->watched) return now_ns;
  watched_.set(BitOf(group));
  next_watched_.set(BitOf(group));
  if (!reachable_ && !lag->left) lag->message_ns = now_ns;
  // If the peer gets nothing of any group, the leader may wait for its response.
  const bool may_wait = owes_response && leader_message_ns_ <= lag->message_ns;
  lag->left = now_ns - lag->message_ns >= (may_wait ? kLeftWithoutResponseNs : kLeftNs);
  if (lag->left) response_timer_->Cancel(group);
  return may_wait ? now_ns : lag->message_ns;
}

void FollowerLogs::AddToSweep(GroupId group, const Distance& distance) {
  if (!distance.known) return;
  ++found_.groups;
  found_.entries += distance.entries;
  found_.age_ms = std::max(found_.age_ms, distance.age_ms);
  const GroupDistance candidate = {group, distance.entries, distance.age_ms};
  if (candidate.IsFurtherThan(found_.furthest)) found_.furthest = candidate;
}

void FollowerLogs::Forget(GroupId group) {
  lags_.Erase(group);
  response_timer_->Cancel(group);
  EraseIf(&remembered_, [group](const LogStatus& log) { return log.group == group; });
  for (const Table table : {kSentAppends, kSentUrgent, kReceivedAppends, kReceivedUrgent}) {
    const SlotState* const slot = AnySlot(table, group);
    if (slot == nullptr) continue;
    Forgotten* const forgotten = forgotten_.FindOrAdd(group);
    forgotten->slots[table] = {slot->term, slot->index};
    forgotten->confirmed_index = LastConfirmed(group);
    forgotten->seen_ns = turn_->now_ns();
  }
}

const BundledLogs& FollowerLogs::BundledOf(Table table) const {
  const Lane lane = LaneOfTable(table);
  return IsSent(table) ? send_->bundled(lane) : receiver_->bundled(lane);
}

const SlotTable& FollowerLogs::SlotsOf(Table table) const {
  if (BundledOf(table).active()) return BundledOf(table).slots();
  const Lane lane = LaneOfTable(table);
  return IsSent(table) ? send_->encoder(lane).slots() : receiver_->decoder(lane).slots();
}

const SlotState* FollowerLogs::AnySlot(Table table, GroupId group) const {
  if (BundledOf(table).active()) return BundledOf(table).StateOf(group);
  const Lane lane = LaneOfTable(table);
  return IsSent(table) ? send_->encoder(lane).StateOf(group)
                       : receiver_->decoder(lane).StateOf(group);
}

uint64_t FollowerLogs::MessagesOf(Table table, MessageType type) const {
  const Lane lane = LaneOfTable(table);
  const CodecCounters& singles =
      IsSent(table) ? send_->encoder(lane).counters() : receiver_->decoder(lane).counters();
  return MessagesOfType(singles, type) + MessagesOfType(BundledOf(table).counters(), type);
}

uint64_t FollowerLogs::LastConfirmed(GroupId group) const {
  const BundledLogs& bundled = BundledOf(kReceivedUrgent);
  return bundled.active() ? bundled.ConfirmedIndex(group)
                          : receiver_->decoder(Lane::kUrgent).ConfirmedIndex(group);
}

const SlotState* FollowerLogs::Slot(Table table, GroupId group) const {
  const SlotState* const slot = AnySlot(table, group);
  const Forgotten* const forgotten = forgotten_.Find(group);
  if (slot == nullptr || forgotten == nullptr) return slot;
  return forgotten->slots[table] == std::pair(slot->term, slot->index) ? nullptr : slot;
}

[[gnu::noinline]] bool FollowerLogs::IsConfirmationForgotten(GroupId group) const {
  const Forgotten* const forgotten = forgotten_.Find(group);
  const SlotState* const slot = forgotten == nullptr ? nullptr : AnySlot(kReceivedUrgent, group);
  return slot != nullptr && (slot->index != 0 || slot->rejected()) &&
         slot->index == forgotten->slots[kReceivedUrgent].second &&
         LastConfirmed(group) == forgotten->confirmed_index;
}

uint64_t FollowerLogs::ConfirmedIndex(GroupId group) const {
  return IsConfirmationForgotten(group) ? 0 : LastConfirmed(group);
}

uint64_t FollowerLogs::ConfirmedTerm(GroupId group) const {
  const SlotState* const response = LastResponse(group);
  if (response == nullptr || !response->has_index()) return 0;
  return response->index != 0 || LastConfirmed(group) > kErrorCodeMax ? response->term : 0;
}

bool FollowerLogs::IgnoresAppends(GroupId group) const {
  // A peer that sends other messages of the group may have confirmed before its slot was opened.
  if (Slot(kReceivedUrgent, group) != nullptr || IsFull(kReceivedUrgent) ||
      SlotsOf(kReceivedUrgent).misses_groups()) {
    return false;
  }
  const BundledLogs& bundled = BundledOf(kSentAppends);
  const uint32_t number =
      bundled.active() ? bundled.NumberOf(group) : send_->encoder(Lane::kAppend).NumberOf(group);
  return answered_.send_epoch != send_->current().number || number >= answered_.slots;
}

uint64_t FollowerLogs::ReceivedTerm(GroupId group) const {
  uint64_t term = 0;
  for (const Table table : {kReceivedUrgent, kReceivedAppends}) {
    const SlotState* const received = Slot(table, group);
    if (received != nullptr) term = std::max(term, received->term);
  }
  return term;
}

bool FollowerLogs::IsFull(Table table) const {
  if (BundledOf(table).active()) return SlotsOf(table).misses_groups();
  return SlotsOf(table).size() >= send_->encoder(Lane::kAppend).groups_max();
}

std::vector<LogStatus> FollowerLogs::Describe(absl::Span<const GroupStatus> busiest) const {
  std::vector<LogStatus> logs;
  for (const GroupStatus& group : busiest) {
    const auto earlier =
        std::find_if(remembered_.begin(), remembered_.end(),
                     [&](const LogStatus& each) { return each.group == group.group; });
    LogStatus log = earlier == remembered_.end() ? LogStatus() : *earlier;
    log.group = group.group;
    const SlotState* const sent = Slot(kSentAppends, log.group);
    if (sent != nullptr && sent->term != 0) {
      log.sent_term = sent->term;
      log.sent_index = sent->index;
    }
    log.received_term = std::max(log.received_term, ReceivedTerm(log.group));
    log.not_member = !SharesGroup(log.group).value_or(true);
    if (log.sent_term + log.received_term == 0 && !log.not_member) continue;
    const SlotState* const received = Slot(kReceivedAppends, log.group);
    if (received != nullptr && received->term != 0) {
      log.led_term = received->term;
      log.received_index = received->index;
    }
    const SlotState* const response = Slot(kReceivedUrgent, log.group);
    if (response != nullptr && (response->index != 0 || response->rejected())) {
      log.confirmed_index = ConfirmedIndex(log.group);
      log.confirmed_term = ConfirmedTerm(log.group);
    }
    const Lag* const lag = lags_.Find(log.group);
    log.left = lag != nullptr && lag->left;
    logs.push_back(log);
  }
  return logs;
}

void FollowerLogs::DescribeGroup(GroupState* group, MemberFacts* member) const {
  for (const Table table : {kSentAppends, kSentUrgent, kReceivedAppends, kReceivedUrgent}) {
    const SlotState* const slot = Slot(table, group->group);
    if (slot == nullptr || slot->term == 0) continue;
    const NodeId sender = IsSent(table) ? turn_->options().node_id : peer_;
    group->term = std::max(group->term, slot->term);
    if ((slot->marks & SlotState::kLeads) != 0) {
      group->SeeLeader(sender, slot->term, /*index=*/0);
    } else if (LaneOfTable(table) == Lane::kAppend && slot->has_index()) {
      group->SeeLeader(sender, slot->term, slot->index);
    }
    const bool has_responded = (slot->marks & SlotState::kAsks) == 0;
    if (table == kReceivedUrgent) member->has_responded = has_responded;
    if (table == kSentUrgent) member->was_answered = has_responded;
    if (table == kSentAppends) member->ignores_appends = IgnoresAppends(group->group);
  }
  member->confirmed_term = ConfirmedTerm(group->group);
  if (member->confirmed_term != 0) member->confirmed_index = ConfirmedIndex(group->group);
}

}  // namespace hawser
