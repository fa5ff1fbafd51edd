#include "tests/sim/oracle.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"

namespace hawser {
namespace {

Tally TotalOf(const std::array<Tally, kLossReasonCount>& by_reason) {
  Tally total;
  for (const Tally& tally : by_reason) total = total + tally;
  return total;
}

std::string Text(Tally tally) { return absl::StrCat(tally.messages, " (", tally.bytes, " bytes)"); }

Tally Minus(Tally a, Tally b) { return {a.messages - b.messages, a.bytes - b.bytes}; }

bool AtMost(Tally a, Tally b) { return a.messages <= b.messages && a.bytes <= b.bytes; }

// Return how many frames and bytes one link can receive before the first one is consumed.
uint64_t WindowFrames(const Options& options) {
  return std::max<uint64_t>(options.receive_window_bytes / kGrpcCreditUnitBytes,
                            options.rdma_receive_slots - kRdmaUngrantedSlots);
}
uint64_t WindowBytes(const Options& options) {
  return std::max<uint64_t>(
      options.receive_window_bytes,
      uint64_t{options.rdma_receive_slots - kRdmaUngrantedSlots} * options.rdma_slot_bytes);
}

uint64_t PeerKey(uint32_t process, NodeId peer) { return uint64_t{process} << 32 | peer; }

const Tally& Of(const std::array<Tally, kLossReasonCount>& by_reason, LossReason reason) {
  return by_reason[static_cast<int>(reason)];
}

}  // namespace

void Oracle::Fail(const std::string& text) {
  trace_->Line("BROKEN: ", text);
  if (failure_.empty()) failure_ = absl::StrCat("at ", trace_->now_ms(), " ms: ", text);
}

std::string Oracle::Name(const SimAccount& account) const {
  return absl::StrCat("node ", account.from, " (process ", account.process, ") to ", account.to);
}

std::string Oracle::Name(const SimMessage& message) const {
  return absl::StrCat("#", message.number, " ", SimKindName(message.kind), " of group ",
                      message.group, ", ", Name(accounts_[message.account]));
}

uint32_t Oracle::OpenAccount(uint32_t process, NodeId from, NodeId to) {
  accounts_.emplace_back();
  SimAccount& account = accounts_.back();
  account.number = static_cast<uint32_t>(accounts_.size() - 1);
  account.process = process;
  account.from = from;
  account.to = to;
  auto before = closed_.find(PeerKey(process, to));
  if (before != closed_.end()) {
    SimAccount& last = accounts_[before->second];
    account.inherited = Minus(last.accepted + last.inherited, last.ledger.accepted);
    if (account.inherited.messages > 0) last.successor = account.number;
  }
  return account.number;
}

void Oracle::CloseAccount(uint32_t account_number, const PeerAccounts* last) {
  SimAccount& account = accounts_[account_number];
  if (last != nullptr) {
    account.ledger = last->ledger;
    // A process that has stopped has no messages left.
    CheckLedger(account, *last);
    if (last->ledger.queued.messages + last->ledger.in_flight.messages != 0) {
      Fail(absl::StrCat(Name(account), ": stopped with messages queued or in flight"));
    }
  } else {
    closed_[PeerKey(account.process, account.to)] = account_number;
  }
  counts_.acknowledged += account.ledger.acknowledged.messages;
  counts_.acknowledged_bytes += account.ledger.acknowledged.bytes;
  counts_.superseded += account.ledger.superseded.messages;
  for (int i = 0; i < kLossReasonCount; ++i) counts_.lost[i] += account.ledger.lost[i].messages;
}

SimMessage* Oracle::NewMessage(uint32_t account_number) {
  const SimAccount& account = accounts_[account_number];
  messages_.emplace_back();
  SimMessage& message = messages_.back();
  message.number = messages_.size();
  message.account = account_number;
  message.process = account.process;
  message.from_node = account.from;
  message.to_node = account.to;
  return &message;
}

Hold Oracle::HoldOf(SimMessage* message) {
  message->with_hold = true;
  FillBlock(message);
  return {&Oracle::Release, message};
}

void Oracle::Release(void* argument) {
  auto* message = static_cast<SimMessage*>(argument);
  // CheckEnd reports a second release. The block may not exist any more, so it must not be written.
  if (message->released) {
    message->released_twice = true;
    return;
  }
  message->released = true;
  std::memset(message->block.get(), 0xdd, message->payload_bytes + 1);
  if (message->on_release) message->on_release();
}

void Oracle::OnSent(SimMessage* message, SendResult result, int64_t now_ns) {
  message->sent_ns = now_ns;
  message->accepted = result == SendResult::kAccepted;
  if (trace_->on()) {
    trace_->Line("send ", Name(*message), ", ", message->payload_bytes,
                 " bytes: ", SendResultName(result));
  }
  if (!message->accepted) {
    ++counts_.refused;
    if (message->released) {
      Fail(absl::StrCat(Name(*message), ": Send did not accept it, but released its Hold"));
    }
    message->block.reset();
    return;
  }
  ++counts_.accepted;
  SimAccount& account = accounts_[message->account];
  account.accepted.Add(message->payload_bytes);
  ++account.groups[message->group].accepted;
  CountHeartbeat(&account, *message);
  if (message->type == MessageType::kApp || message->type == MessageType::kAppResp) {
    // The two types have different lanes.
    const uint64_t stream = StreamKey(message->process, static_cast<uint32_t>(message->to_node),
                                      message->group, message->lane);
    message->previous = std::exchange(last_sent_[stream], message);
  }
}

void Oracle::CountHeartbeat(SimAccount* account, const SimMessage& message) {
  if (message.type != MessageType::kHeartbeat) return;
  if (message.context_bytes > 0) return;
  const SimMessage*& last = account->last_heartbeat[message.term << 24 | message.group];
  if (last != nullptr && !last->delivered) ++account->superseded_max;
  last = &message;
}

void Oracle::OnUnreachable(uint32_t account_number, const LossReport& report) {
  SimAccount& account = accounts_[account_number];
  ++counts_.reports;
  const Tally total = TotalOf(report.by_reason);
  if (trace_->on()) trace_->Line("unreachable: ", Name(account), ", lost ", Text(total));
  uint64_t in_groups = 0;
  for (const GroupLoss& loss : report.groups) {
    SimAccount::Group& group = account.groups[loss.group];
    group.reported += loss.messages;
    in_groups += loss.messages;
    if (loss.messages == 0 || group.reported > group.accepted + account.inherited.messages) {
      Fail(absl::StrCat(Name(account), ": ", group.reported, " messages of group ", loss.group,
                        " were reported as lost, but only ", group.accepted, " accepted"));
    }
  }
  if (in_groups != total.messages) {
    Fail(absl::StrCat(Name(account), ": a report contains ", total.messages, " lost messages, but ",
                      in_groups, " in its groups"));
  }
  if (report.empty() && account.reported_empty) {
    Fail(absl::StrCat(Name(account), ": the same outage was reported twice"));
  }
  account.reported_empty = report.empty();
  for (int i = 0; i < kLossReasonCount; ++i) {
    account.reported[i] = account.reported[i] + report.by_reason[i];
  }
}

void Oracle::OnSnapshotAcknowledged(uint32_t account_number, GroupId group_id) {
  SimAccount& account = accounts_[account_number];
  SimAccount::Group& group = account.groups[group_id];
  if (++group.snapshots_acknowledged > group.snapshots_delivered) {
    Fail(absl::StrCat(Name(account), ": a snapshot of group ", group_id,
                      " was acknowledged, but not delivered"));
  }
}

void Oracle::CheckLedger(const SimAccount& account, const PeerAccounts& status) {
  const Ledger& ledger = status.ledger;
  if (!ledger.Balanced()) Fail(absl::StrCat(Name(account), ": the ledger is not balanced"));
  const Tally seen = ledger.accepted + status.handed_over;
  if (!AtMost(account.accepted, seen) || !AtMost(seen, account.accepted + account.inherited)) {
    Fail(absl::StrCat(Name(account), ": Send accepted ", Text(account.accepted),
                      ", but the ledger contains ", Text(ledger.accepted), " and the inbox ",
                      Text(status.handed_over)));
  }
  if (!AtMost(ledger.acknowledged, account.delivered)) {
    Fail(absl::StrCat(Name(account), ": acknowledged ", Text(ledger.acknowledged),
                      ", but delivered only ", Text(account.delivered)));
  }
  if (path_delivers_ && Of(ledger.lost, LossReason::kLinkLost).messages > 0) {
    Fail(absl::StrCat(
        Name(account), ": ", Text(Of(ledger.lost, LossReason::kLinkLost)),
        " lost with a link, but the network delivers everything: ", status.reason_text));
  }
  if (ledger.superseded.messages > account.superseded_max + account.inherited.messages) {
    Fail(absl::StrCat(Name(account), ": ", ledger.superseded.messages,
                      " heartbeats were superseded, but at most ", account.superseded_max,
                      " were replaced"));
  }
  // Messages that were never sent cannot have been delivered.
  const Tally not_sent = ledger.superseded + Of(ledger.lost, LossReason::kBehindGap) +
                         Of(ledger.lost, LossReason::kExpired) +
                         Of(ledger.lost, LossReason::kOverPeerLimit);
  if (account.inherited.messages == 0 && !AtMost(account.delivered + not_sent, account.accepted)) {
    Fail(absl::StrCat(Name(account), ": accepted ", Text(account.accepted), ", but delivered ",
                      Text(account.delivered), " and never sent ", Text(not_sent)));
  }
}

void Oracle::CheckReports(const SimAccount& account, const PeerAccounts& status) {
  // All losses must be reported before the next epoch begins.
  const bool must_be_reported =
      status.state == PeerState::kUp ||
      (status.state == PeerState::kSettling && status.send_epoch != account.send_epoch);
  for (int i = 0; i < kLossReasonCount; ++i) {
    const Tally lost = status.ledger.lost[i];
    const Tally reported = account.reported[i];
    if (reported == lost || (!must_be_reported && AtMost(reported, lost))) continue;
    Fail(absl::StrCat(Name(account), ": lost ", Text(lost), " with the reason ",
                      LossReasonName(static_cast<LossReason>(i)), ", but reported ", Text(reported),
                      "; the peer is ", PeerStateName(status.state), " in epoch ",
                      status.send_epoch));
  }
}

void Oracle::CheckMemory(SimAccount* account, const PeerAccounts& status) {
  const Options& options = scenario_.options;
  const uint64_t held_max = 2 * WindowFrames(options);
  if (status.frames_held > held_max) {
    Fail(absl::StrCat(Name(*account), ": ", status.frames_held, " frames wait for a switch"));
  }
  const std::array<uint64_t, kLaneCount> messages_max = {options.tuning.urgent_queue_messages_max,
                                                         options.tuning.append_queue_messages_max,
                                                         options.tuning.bulk_queue_messages_max};
  const std::array<uint64_t, kLaneCount> bytes_max = {options.tuning.urgent_queue_bytes_max,
                                                      options.append_queue_bytes_max,
                                                      options.bulk_queue_bytes_max};
  for (int lane = 0; lane < kLaneCount; ++lane) {
    // An empty queue accepts a message of any size.
    const Tally queued = status.queued[lane];
    const auto fits = [&](Tally extra) {
      return queued.messages <= messages_max[lane] + extra.messages &&
             (queued.messages <= 1 || queued.bytes <= bytes_max[lane] + extra.bytes);
    };
    Tally& before = account->taken_back[lane];
    const Tally total = status.taken_back[lane];
    if (fits({})) before = total;
    // The messages of a frame that was open when its link ended return to the queue.
    if (fits({total.messages - before.messages, total.bytes - before.bytes})) continue;
    Fail(absl::StrCat(Name(*account), ": ", Text(queued), " are queued in lane ",
                      LaneName(static_cast<Lane>(lane)), ", which is over its limit"));
  }
}

uint64_t Oracle::LeasedBytesMax() const {
  // The limit may be exceeded by what two links were granted, and by two messages: one that is
  // being joined, and the one that exceeds the limit.
  return scenario_.options.leased_bytes_max + 2 * WindowBytes(scenario_.options) +
         2 * kSimMessageBytesMax;
}

bool Oracle::LeasesMuch(const PeerAccounts& status) const {
  return status.leased_bytes > LeasedBytesMax();
}

void Oracle::CheckLeases(uint32_t account_number, const PeerAccounts& status,
                         const SimLeases& leases) {
  const SimAccount& account = accounts_[account_number];
  // Urgent messages are not limited. Messages that were copied have a header.
  constexpr uint64_t kBlockHeaderBytesMax = 64;
  const uint64_t bytes_max =
      LeasedBytesMax() + leases.urgent_bytes + leases.buffers * kBlockHeaderBytesMax;
  if (status.leased_bytes <= bytes_max) return;
  Fail(absl::StrCat(Name(account), ": ", status.leased_bytes, " bytes are leased, ",
                    leases.urgent_bytes, " of them urgent, but the limit is ", bytes_max));
}

void Oracle::Check(uint32_t account_number, const PeerAccounts& status) {
  SimAccount& account = accounts_[account_number];
  CheckLedger(account, status);
  CheckReports(account, status);
  CheckMemory(&account, status);
  if (status.state != account.state) {
    trace_->Line("state ", Name(account), ": ", PeerStateName(account.state), " -> ",
                 PeerStateName(status.state), " (", status.reason_text, ")");
  }
  if (status.state == PeerState::kUp) account.reported_empty = false;
  counts_.leased_bytes_max = std::max(counts_.leased_bytes_max, status.leased_bytes);
  counts_.queued_bytes_max = std::max(counts_.queued_bytes_max, status.ledger.queued.bytes);
  counts_.in_flight_bytes_max =
      std::max(counts_.in_flight_bytes_max, status.ledger.in_flight.bytes);
  counts_.switches += status.switches - account.switches;
  counts_.fallbacks += status.fallbacks - account.fallbacks;
  account.switches = status.switches;
  account.fallbacks = status.fallbacks;
  account.state = status.state;
  account.ledger = status.ledger;
  account.handed_over = status.handed_over;
  account.incarnation = status.incarnation;
  account.send_epoch = status.send_epoch;
  account.credit_units_left = status.credit_units_left;
}

void Oracle::CheckSettled(uint32_t account_number, const PeerStatus& status) {
  const SimAccount& account = accounts_[account_number];
  const Ledger& ledger = status.ledger;
  if (!(ledger.acknowledged + ledger.superseded + TotalOf(ledger.lost) == ledger.accepted)) {
    Fail(absl::StrCat(Name(account),
                      ": the stream is idle, but some messages are neither acknowledged nor lost"));
  }
  if (scenario_.processes_stay && !(account.delivered == ledger.acknowledged)) {
    Fail(absl::StrCat(Name(account), ": the stream is idle; delivered ", Text(account.delivered),
                      ", but acknowledged ", Text(ledger.acknowledged)));
  }
  uint64_t unexplained = 0;
  for (const auto& [id, group] : account.groups) {
    if (group.accepted > group.delivered + group.reported) {
      unexplained += group.accepted - group.delivered - group.reported;
    }
  }
  if (unexplained > ledger.superseded.messages) {
    Fail(absl::StrCat(Name(account), ": ", unexplained, " messages disappeared, but only ",
                      ledger.superseded.messages, " were superseded"));
  }
  const uint32_t window_units = scenario_.options.receive_window_bytes / kGrpcCreditUnitBytes;
  // Each PONG grants all credit again. Only the last few control frames may still count.
  constexpr uint32_t kUnitsInUseMax = 8;
  if (status.link == LinkKind::kGrpc && status.credit_units_left + kUnitsInUseMax < window_units) {
    Fail(absl::StrCat(Name(account), ": the stream is idle, but has only ",
                      status.credit_units_left, " of ", window_units, " credit units"));
  }
}

void Oracle::CheckEnd() {
  for (const SimMessage& message : messages_) {
    if (!message.with_hold || !message.accepted) continue;
    if (message.released_twice) Fail(absl::StrCat(Name(message), ": the Hold was released twice"));
    if (!message.released) Fail(absl::StrCat(Name(message), ": the Hold was never released"));
  }
}

}  // namespace hawser
