#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tests/support/fake_link.h"
#include "tests/support/fake_link_end.h"

namespace hawser {
namespace {

// The initial time is not 0, as on a real monotonic clock.
constexpr int64_t kBeginNs = 1000 * int64_t{1000000000};

}  // namespace

FakeNetwork::FakeNetwork() : now_ns_(kBeginNs), held_(std::make_shared<FakeBuffersHeld>()) {}

FakeNetwork::~FakeNetwork() { HAWSER_CHECK(providers_.empty()); }

void FakeNetwork::AdvanceTo(int64_t now_ns) {
  HAWSER_CHECK(now_ns >= now_ns_);
  now_ns_ = now_ns;
}

void FakeNetwork::SetDelay(const std::string& from, const std::string& to, int64_t delay_ns) {
  PathOf(from, to).delay_ns = delay_ns;
}

void FakeNetwork::SetEarlierAttempts(const std::string& from, const std::string& to,
                                     int64_t attempts_ns) {
  PathOf(from, to).earlier_attempts_ns = attempts_ns;
}

void FakeNetwork::SetWriteTime(const std::string& from, const std::string& to, int64_t write_ns) {
  PathOf(from, to).write_ns = write_ns;
}

void FakeNetwork::SetBandwidth(const std::string& from, const std::string& to,
                               int64_t bytes_per_second) {
  PathOf(from, to).bytes_per_second = bytes_per_second;
}

void FakeNetwork::SetBuffered(const std::string& from, const std::string& to, bool buffered) {
  PathOf(from, to).buffered = buffered;
}

void FakeNetwork::HoldUp(const std::string& from, const std::string& to, int64_t until_ns) {
  FakeProvider* provider = FindProvider(from);
  if (provider == nullptr) return;
  for (const auto& link : provider->links_) {
    if (link->remote_address() == to) link->HoldUp(until_ns);
  }
}

void FakeNetwork::Silence(const std::string& from, const std::string& to) {
  FakeProvider* provider = FindProvider(from);
  if (provider == nullptr) return;
  for (const auto& link : provider->links_) {
    if (link->remote_address() == to && link->connected()) link->Silence();
  }
}

FakeNetwork::Health FakeNetwork::HealthOf(const std::string& from, const std::string& to) const {
  Health health = Health::kNone;
  const FakeProvider* provider = FindProvider(from);
  if (provider == nullptr) return health;
  for (const auto& link : provider->links_) {
    if (link->remote_address() != to || !link->connected() || link->broken()) continue;
    health = std::max(health, link->silent() ? Health::kSilent : Health::kWorks);
  }
  return health;
}

const Link* FakeNetwork::OtherEndOf(const Link* link) {
  const auto* const end = static_cast<const FakeLink*>(link);
  return end->broken() || end->other() == nullptr || end->other()->over() ? nullptr : end->other();
}

void FakeNetwork::Stall(const std::string& from, const std::string& to, bool stalled) {
  PathOf(from, to).stalled = stalled;
  FakeProvider* provider = FindProvider(from);
  if (stalled || provider == nullptr) return;
  for (const auto& link : std::vector<std::shared_ptr<FakeLink>>(provider->links_)) {
    if (link->remote_address() == to) link->Resume();
  }
}

void FakeNetwork::SetFrameBytesMax(const std::string& from, const std::string& to, size_t bytes) {
  PathOf(from, to).frame_bytes_max = bytes;
}

void FakeNetwork::CutAfterFrames(const std::string& from, const std::string& to, uint32_t frames) {
  HAWSER_CHECK(frames > 0);
  PathOf(from, to).frames_left = frames;
}

void FakeNetwork::Cut(const std::string& a, const std::string& b, int64_t a_notices_ns,
                      int64_t b_notices_ns, bool late) {
  FakeProvider* provider = FindProvider(a);
  if (provider == nullptr) return;
  for (const auto& link : std::vector<std::shared_ptr<FakeLink>>(provider->links_)) {
    if (link->remote_address() == b) Break(link.get(), a_notices_ns, b_notices_ns, late);
  }
}

void FakeNetwork::DropPackets(const std::string& a, const std::string& b, int64_t until_ns) {
  for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
    PathOf(from, to).drops_until_ns = until_ns;
    FakeProvider* const provider = FindProvider(from);
    if (provider == nullptr) continue;
    for (const std::shared_ptr<FakeLink>& link : provider->links_) {
      if (link->remote_address() == to) link->LoseAcknowledgements();
    }
  }
}

void FakeNetwork::RefuseDials(const std::string& to, bool refuse) { refused_dials_[to] = refuse; }

int64_t FakeNetwork::AfterDrops(const Path& path, int64_t sent_ns, int64_t timeout_ns) {
  for (; sent_ns < path.drops_until_ns; timeout_ns *= 2) sent_ns += timeout_ns;
  return sent_ns;
}

FakeProvider* FakeNetwork::FindProvider(const std::string& address) const {
  auto found = providers_.find(address);
  return found == providers_.end() ? nullptr : found->second;
}

void FakeNetwork::Break(FakeLink* link, int64_t own_end_notices_ns, int64_t other_end_notices_ns,
                        bool late) {
  FakeLink* other = link->other();
  link->Break(own_end_notices_ns, "the connection was cut", late);
  if (other != nullptr) other->Break(other_end_notices_ns, "the connection was cut", late);
}

FakeProvider::FakeProvider(FakeNetwork* network, std::string address, LinkKind kind)
    : network_(network), address_(std::move(address)), kind_(kind) {
  HAWSER_CHECK(network_->FindProvider(address_) == nullptr);
  network_->providers_[address_] = this;
}

FakeProvider::~FakeProvider() {
  if (!down_) Crash();
  network_->providers_.erase(address_);
}

void FakeProvider::Schedule(int64_t at_ns, Event event) {
  if (down_) {
    if (event.buffer != nullptr) event.buffer->Unref();
    return;
  }
  uint32_t slot = static_cast<uint32_t>(slots_.size());
  if (free_slots_.empty()) {
    slots_.push_back(std::move(event));
  } else {
    slot = free_slots_.back();
    free_slots_.pop_back();
    slots_[slot] = std::move(event);
  }
  due_.push_back({at_ns, network_->NextOrder(), slot});
  std::push_heap(due_.begin(), due_.end());
}

void FakeProvider::DropEvents() {
  for (const Due& due : due_) {
    if (FakeBuffer* buffer = slots_[due.slot].buffer) buffer->Unref();
  }
  due_.clear();
  slots_.clear();
  free_slots_.clear();
}

Link* FakeProvider::DialWithTicket(const std::string& address, uint64_t ticket,
                                   LinkEvents* events) {
  HAWSER_CHECK(!down_);
  links_.push_back(std::make_shared<FakeLink>(this, address, events));
  links_.back()->set_ticket(ticket);
  Connect(links_.back(), address);
  return links_.back().get();
}

void FakeProvider::Connect(std::shared_ptr<FakeLink> dialer, const std::string& to) {
  FakeFaults* faults = network_->faults_;
  ++network_->dials_;
  const int64_t leaves_ns =
      FakeNetwork::AfterDrops(network_->PathOf(address_, to), network_->now_ns(), 1000 * kMs);
  const bool dropped = leaves_ns > network_->now_ns();
  const bool repeats = dialer->dial_lost;
  dialer->dial_lost = dropped || (faults != nullptr && faults->LoseDial(address_, to));
  if (dropped && !repeats) Schedule(leaves_ns, {EventKind::kRedial, FrameFate::Cut::kNo, dialer});
  if (dialer->dial_lost) return;
  const bool refused =
      network_->refused_dials_[to] || (faults != nullptr && faults->RefuseDial(address_, to));
  FakeProvider* target = refused ? nullptr : network_->FindProvider(to);
  const int64_t arrives_ns = network_->now_ns() + network_->PathOf(address_, to).delay_ns;
  Event event;
  event.link = std::move(dialer);
  if (target == nullptr || target->down_ || target->acceptor_ == nullptr) {
    event.kind = EventKind::kRefused;
    Schedule(arrives_ns, std::move(event));
    return;
  }
  event.kind = EventKind::kAccept;
  target->Schedule(arrives_ns, std::move(event));
}

void FakeProvider::Accept(const std::shared_ptr<FakeLink>& dialer) {
  if (dialer->over()) return;
  if (ticket_check_ && !ticket_check_(dialer->ticket())) {
    acceptor_->OnRefused(CloseReason::kUnauthenticated);
    return dialer->Break(network_->PathOf(address_, dialer->local_address()).delay_ns,
                         "the ticket is not valid");
  }
  ++network_->connections_;
  auto link = std::make_shared<FakeLink>(this, dialer->local_address(), nullptr);
  links_.push_back(link);
  link->Connected(dialer, network_->connections_);
  dialer->Connected(link, network_->connections_);
  link->SetUp();
  FakeProvider* source = network_->FindProvider(dialer->local_address());
  if (source == nullptr) return;
  Event event;
  event.kind = EventKind::kUp;
  event.link = dialer;
  source->Schedule(
      network_->now_ns() + network_->PathOf(address_, dialer->local_address()).delay_ns,
      std::move(event));
  link->Accepted(acceptor_->OnAccepted(link.get()));
}

void FakeProvider::Forget(const FakeLink* link) {
  links_.erase(std::remove_if(links_.begin(), links_.end(),
                              [&](const auto& other) { return other.get() == link; }),
               links_.end());
}

uint32_t FakeProvider::TakeNext() {
  const int64_t now_ns = network_->now_ns();
  if (due_.front().at_ns < now_ns) {
    for (const Due& due : due_) {
      if (due.at_ns < now_ns && network_->reads_parts_) slots_[due.slot].link->ReadPart(now_ns);
    }
    const auto turn_of = [this](const Due& due) {
      const FakeLink* const link = slots_[due.slot].link.get();
      return link == reading_ && events_left_ > 0 ? 0 : link->last_turn;
    };
    const auto is_before = [&](const Due& a, const Due& b) {
      if (a.at_ns > now_ns || b.at_ns > now_ns || turn_of(a) == turn_of(b)) return b < a;
      return turn_of(a) < turn_of(b);
    };
    std::swap(*std::min_element(due_.begin(), due_.end(), is_before), due_.back());
    const uint32_t slot = due_.back().slot;
    due_.pop_back();
    std::make_heap(due_.begin(), due_.end());
    return slot;
  }
  std::pop_heap(due_.begin(), due_.end());
  const uint32_t slot = due_.back().slot;
  due_.pop_back();
  return slot;
}

int FakeProvider::Poll(int64_t deadline_ns) {
  if (NextEventNs() > network_->now_ns()) return 0;
  const uint32_t slot = TakeNext();
  const Event event = std::exchange(slots_[slot], Event());
  if (event.link.get() != reading_ || events_left_ == 0) events_left_ = kEventsMax;
  reading_ = event.link.get();
  --events_left_;
  event.link->last_turn = network_->NextOrder();
  free_slots_.push_back(slot);
  if (acceptor_ != nullptr) acceptor_->BeforeEvents();
  Handle(event);
  if (event.buffer != nullptr) event.buffer->Unref();
  return 1;
}

std::vector<FakeProvider::Due>::iterator FakeProvider::FindDueFrame(const FakeLink* link) {
  auto first = due_.end();
  for (auto due = due_.begin(); due != due_.end(); ++due) {
    const Event& event = slots_[due->slot];
    if (event.kind != EventKind::kFrame || event.link.get() != link) continue;
    if (due->at_ns <= clock_->NowNs() && (first == due_.end() || *first < *due)) first = due;
  }
  return first;
}

void FakeProvider::DeliverDueFrames(const FakeLink* link) {
  for (auto due = FindDueFrame(link); due != due_.end(); due = FindDueFrame(link)) {
    const Event event = std::exchange(slots_[due->slot], Event());
    free_slots_.push_back(due->slot);
    due_.erase(due);
    std::make_heap(due_.begin(), due_.end());
    Handle(event);
    event.buffer->Unref();
  }
}

void FakeProvider::Handle(const Event& event) {
  switch (event.kind) {
    case EventKind::kAccept:
      return Accept(event.link);
    case EventKind::kRedial:
      event.link->RepeatDial(/*patience_ns=*/0);
      return;
    case EventKind::kUp:
      return event.link->Up();
    case EventKind::kRefused:
      return event.link->Down(
          absl::StrCat("connection to ", event.link->remote_address(), " refused"),
          /*refused=*/true);
    case EventKind::kFrame:
      return event.link->Arrive(event.buffer, event.cut);
    case EventKind::kPart:
      return event.link->ArrivePart();
    case EventKind::kWritten:
      return event.link->Written();
    case EventKind::kWritable:
      return event.link->TellWritable();
    case EventKind::kHungUp:
      return event.link->HungUp(event.text);
    case EventKind::kFailed:
      return event.link->Down(event.text);
    case EventKind::kExpiring:
      return event.link->TellExpiring();
  }
}

void FakeProvider::ExpireLinks(int64_t renew_ms) {
  for (const auto& link : links_) {
    Event expiring;
    expiring.kind = EventKind::kExpiring;
    expiring.link = link;
    Schedule(network_->now_ns(), std::move(expiring));
    Event expired;
    expired.kind = EventKind::kFailed;
    expired.link = link;
    expired.text = "the certificates of the link are not used any more";
    Schedule(network_->now_ns() + renew_ms * 1000000, std::move(expired));
  }
}

int64_t FakeProvider::NextEventNs() const { return due_.empty() ? kNever : due_.front().at_ns; }

uint64_t FakeProvider::NextEventOrder() const {
  return due_.empty() ? UINT64_MAX : due_.front().order;
}

void FakeProvider::Shutdown() {
  for (const auto& link : links_) {
    link->Abandon();
    link->HangUp("the other end closed the link");
  }
  down_ = true;
  links_.clear();
  DropEvents();
}

void FakeProvider::Crash() {
  down_ = true;
  DropEvents();
  for (const auto& link : links_) {
    if (FakeLink* other = link->other()) other->Break(0, "the other process died");
    // The user may still call Close, which has no effect on the other end.
    link->Break(0, "");
  }
}

}  // namespace hawser
