#include "tests/sim/search_promises.h"

#include "absl/strings/str_cat.h"
#include "tests/sim/sim_random.h"

namespace hawser {
namespace {

const std::string& RandomBytes() {
  static const std::string* const bytes = [] {
    auto* const made = new std::string(1 << 20, '\0');
    for (size_t i = 0; i < made->size(); ++i) (*made)[i] = static_cast<char>(MixBits(i));
    return made;
  }();
  return *bytes;
}

// Returns how long a message may take without any fault.
int64_t UsualDelayNsMax(const SearchSetup& setup) {
  int64_t us = 10000 + 20 * (setup.grpc_delay_us + setup.rdma_delay_us);
  // A burst needs many round trips with little credit.
  if (setup.little_credit) us += 150 * (setup.grpc_delay_us + setup.poll_us);
  return us * 1000;
}

}  // namespace

SearchPromises::SearchPromises(const SearchSetup* setup, const FakeNetwork* network,
                               const SimTrace* trace)
    : network_(network), trace_(trace), delay_ns_max_(UsualDelayNsMax(*setup)) {}

void SearchPromises::Fail(const std::string& text) {
  trace_->Line("BROKEN: ", text);
  if (failure_.empty()) failure_ = text;
}

void SearchPromises::ExcuseLosses() {
  losses_excused_ = true;
  for (Item& item : items_) item.must_arrive = false;
}

// --- Sending ---

uint64_t SearchPromises::Add(int account, Type type, GroupId group, size_t bytes, int64_t now_ns) {
  trace_->Line("send #", items_.size(), " of group ", group, ", ", bytes, " bytes");
  items_.push_back({type, account, group, bytes, now_ns, /*must_arrive=*/!losses_excused_});
  return items_.size() - 1;
}

absl::string_view SearchPromises::PayloadOf(uint64_t id) const {
  return absl::string_view(RandomBytes()).substr(id * 61 % 4096, items_[id].bytes);
}

absl::string_view SearchPromises::Lend(uint64_t id, Hold* hold) {
  const auto release = [](void* argument) {
    Item* const item = static_cast<Item*>(argument);
    --item->holds;
    item->lent.assign(item->bytes, 'x');
  };
  Item& item = items_[id];
  item.lent = std::string(PayloadOf(id));
  item.holds = 1;
  *hold = {release, &item};
  return item.lent;
}

void SearchPromises::OnRefused(uint64_t id) {
  trace_->Line("refused #", id);
  Item& item = items_[id];
  item.accepted = item.must_arrive = false;
  item.holds = 0;
}

CallDone SearchPromises::DoneOf(uint64_t id) {
  ++open_calls_;
  return [this, id](const CallResult& result) { OnCallDone(id, result); };
}

void SearchPromises::OnCallDone(uint64_t id, const CallResult& result) {
  trace_->Line("call #", id, " ends: ", CallStatusName(result.status), " ", result.text);
  Item& item = items_[id];
  --open_calls_;
  if (std::exchange(item.done, true)) Fail("a call has ended twice");
  const bool must_arrive = std::exchange(item.must_arrive, false);
  if (result.status == CallStatus::kOk) {
    if (!item.delivered) Fail("a call has succeeded without its content");
    return;
  }
  item.accepted = result.status != CallStatus::kNotSent;
  if (item.delivered && !item.accepted && item.type == Type::kCall) {
    Fail("a call that counts as not sent was executed");
  }
  const bool is_drained = has_drained_ && (!item.accepted || item.type == Type::kTransfer);
  if (must_arrive && !is_drained) {
    Fail(absl::StrCat("lost: a call has ended with ", CallStatusName(result.status)));
  }
}

void SearchPromises::OnLossReport(int account, const LossReport& report) {
  for (const GroupLoss& loss : report.groups) reported_[{account, loss.group}] += loss.messages;
}

// --- Receiving ---

void SearchPromises::OnDelivered(uint64_t id, absl::string_view payload) {
  trace_->Line("deliver #", id);
  if (id >= items_.size()) return Fail("a message has arrived that nobody has sent");
  Item& item = items_[id];
  if (!item.accepted) Fail("a message that was not accepted has arrived");
  if (std::exchange(item.delivered, true)) Fail("a message has arrived twice");
  if (payload != PayloadOf(id)) Fail("a message has changed");
  if (std::exchange(last_delivered_[{item.account, item.group, item.type}], id) > id) {
    Fail("messages are out of order");
  }
  const bool urgent = item.type == Type::kUrgent;
  const int64_t due_ns =
      delay_ns_max_ + (urgent ? OldestReplacedNs(id) : item.sent_ns + back_pressure_ns_);
  if (item.must_arrive && network_->now_ns() > due_ns) {
    trace_->Line("#", id, " is late by ", (network_->now_ns() - due_ns) / 1000, " us");
    Fail(urgent ? "late: heartbeats have paused for too long" : "late: an append or a call");
  }
  if (item.type == Type::kAppend && HasUnreportedLoss(item.account, item.group, id)) {
    Fail("an append has arrived behind a loss that was not reported");
  }
}

int64_t SearchPromises::OldestReplacedNs(uint64_t id) const {
  int64_t sent_ns = items_[id].sent_ns;
  for (uint64_t older = id; older-- > 0;) {
    const Item& item = items_[older];
    if (item.type != Type::kUrgent || item.account != items_[id].account || !item.accepted) {
      continue;
    }
    if (item.delivered || !item.must_arrive) break;
    sent_ns = item.sent_ns;
  }
  return sent_ns;
}

void SearchPromises::OnContent(uint64_t id, absl::string_view content) {
  if (content != PayloadOf(id)) Fail("the content of a transfer has changed");
  items_[id].delivered = true;
}

bool SearchPromises::HasUnreportedLoss(int account, GroupId group, uint64_t end) {
  if (closed_accounts_.count(account) != 0) return false;
  uint64_t missing = 0;
  for (uint64_t id = 0; id < end; ++id) {
    const Item& item = items_[id];
    missing += item.type == Type::kAppend && item.account == account && item.group == group &&
               item.accepted && !item.delivered;
  }
  return missing > reported_[{account, group}];
}

// --- The end ---

void SearchPromises::CheckArrivals() {
  for (const Item& item : items_) {
    // A newer heartbeat can replace an older one.
    if (item.delivered || item.type == Type::kUrgent) continue;
    if (item.must_arrive) Fail("lost: an append has not arrived");
    if (HasUnreportedLoss(item.account, item.group, items_.size())) Fail("a loss was not reported");
  }
}

void SearchPromises::CheckReleases() {
  for (const Item& item : items_) {
    if (item.holds != 0) Fail("a Hold was not released exactly once");
  }
  if (open_calls_ != 0) Fail("a call has not ended with Stop");
  if (network_->buffers_held() != 0) Fail("a buffer is left after Stop");
}

}  // namespace hawser
