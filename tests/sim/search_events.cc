// The methods of SearchWorld that inject the events, and decide what these excuse.

#include "tests/sim/search_world.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

constexpr int64_t kCommandMs = 150;  // How long a pin or a drain lasts.
constexpr int64_t kCatchUpMs = 20;   // How long messages may take after leases were released.

bool IsNetworkFault(EventKind kind) { return kind <= EventKind::kDead; }
bool IsCommand(EventKind kind) { return !IsNetworkFault(kind) && kind <= EventKind::kQuit; }

// Returns true if an event of this kind ends the RDMA link.
bool EndsRdma(EventKind kind) {
  return kind <= EventKind::kError || kind == EventKind::kLongOutage;
}

}  // namespace

bool SearchWorld::IsPossible(const SearchEvent& event) {
  const bool of_follower = event.kind == EventKind::kSlow || event.kind == EventKind::kLeases;
  const SearchMember& target =
      event.node != 0 ? member(event.node) : (of_follower ? follower() : leader());
  if (!target.has_peer() || target.in_callback ||
      lasts_until_ns_[{event.kind, target.id()}] > now_ns()) {
    return false;
  }
  const auto rdma_health = [&] {
    return network_.HealthOf(RdmaAddress(target.id()), RdmaAddress(target.other()));
  };
  switch (event.kind) {
    case EventKind::kSilent:
    case EventKind::kMute:
    case EventKind::kLateRdma:
      return rdma_health() == FakeNetwork::Health::kWorks;
    case EventKind::kError:
      return rdma_health() != FakeNetwork::Health::kNone;
    case EventKind::kGap:
    case EventKind::kOutage:
      return now_ns() >= tcp_drops_until_ns_;
    case EventKind::kLongOutage:
    case EventKind::kDead:
      return now_ns() >= tcp_drops_until_ns_ && !has_had_long_outage_;
    case EventKind::kLeases:
      return setup_.little_credit;
    default:
      return true;
  }
}

void SearchWorld::Inject(const SearchEvent& event) {
  shared_.trace.Line("EVENT ", event.name, " after turn ", turn_);
  const EventKind kind = event.kind;
  // A new link can be used after one round trip. If that was slow, the watch of its card waits for
  // three such round trips (docs/failover.md).
  const bool lengthens_round_trip =
      (kind == EventKind::kPause || kind == EventKind::kSlow || kind == EventKind::kLateRdma) &&
      (setup_.pinned || (kind == EventKind::kLateRdma && !BothSendOn(LinkKind::kRdma)));
  if (kind == EventKind::kLeases) {
    promises_.ExcuseBackPressure(event.delay_ms * kMs);
  } else {
    promises_.ExcuseDelay(event.delay_ms * kMs * (lengthens_round_trip ? 4 : 1));
  }
  if (lacks_grpc_ && (IsNetworkFault(kind) || IsCommand(kind))) promises_.ExcuseLosses();
  if (setup_.link_policy == LinkPolicy::kRdma && EndsRdma(kind)) promises_.ExcuseLosses();
  if (IsNetworkFault(kind)) {
    InjectNetworkFault(event);
  } else if (IsCommand(kind)) {
    InjectCommand(kind, &member(event.node));
  } else {
    InjectLoad(event);
  }
  if (kind < EventKind::kLeases) {
    leader().SendRound();
    follower().Call();
  }
  for (const int64_t ms : {3, 40, 160}) {
    shared_.After(ms * kMs, [this] {
      leader().SendAppend(1, 100);
      leader().SendUrgent(MessageType::kHeartbeat);
    });
  }
  // Each of these takes a unit of credit, even of that which appends must leave.
  for (int64_t ms = 4; setup_.busy && ms < 10; ++ms) {
    shared_.After(ms * kMs, [this] { leader().SendUrgent(MessageType::kHeartbeat); });
  }
}

void SearchWorld::Last(EventKind kind, SearchMember* target, int64_t ms,
                       std::function<void()> end) {
  lasts_until_ns_[{kind, target->id()}] = now_ns() + ms * kMs;
  shared_.After(ms * kMs, [target, account = target->account(), end = std::move(end)] {
    const bool runs = target->node() != nullptr && target->node()->running();
    if (end && runs && target->account() == account) end();
  });
}

// --- Faults of the network ---

void SearchWorld::InjectNetworkFault(const SearchEvent& event) {
  const NodeId id = event.node == 0 ? 1 : event.node;
  const NodeId other = 3 - id;
  switch (event.kind) {
    case EventKind::kSilent:
      return SilenceRdma();
    case EventKind::kMute:
      return network_.Silence(RdmaAddress(id), RdmaAddress(other));
    case EventKind::kError:
      return network_.Cut(RdmaAddress(id), RdmaAddress(other), 0, 500 * kMs, /*late=*/true);
    case EventKind::kLateRdma:
      network_.HoldUp(RdmaAddress(id), RdmaAddress(other), now_ns() + 25 * kMs);
      return Last(event.kind, &member(id), 25);
    case EventKind::kLateGrpc:
      network_.HoldUp(FakeAddress(id), FakeAddress(other), now_ns() + 30 * kMs);
      return Last(event.kind, &member(id), 30);
    case EventKind::kReset:
      return ResetTcp(id, 0);
    case EventKind::kHalfOpen:
      return ResetTcp(id, 200 * kMs);
    case EventKind::kGap:
      return DropTcpPackets(300);
    case EventKind::kOutage:
      network_.HoldUp(RdmaAddress(1), RdmaAddress(2), now_ns() + 300 * kMs);
      network_.HoldUp(RdmaAddress(2), RdmaAddress(1), now_ns() + 300 * kMs);
      return DropTcpPackets(300);
    default:
      break;
  }
  DropTcpPackets(event.kind == EventKind::kDead ? 7000 : 4000);
  rdma_silent_until_ns_ = tcp_drops_until_ns_;
  SilenceRdma();
  has_had_long_outage_ = true;
  if (event.kind != EventKind::kDead) return;
  promises_.ExcuseLosses();
  unclean_until_ns_ = shared_.dead_until_ns = tcp_drops_until_ns_;
  shared_.After(5400 * kMs, [this] {
    if ((first_.up() || second_.up()) && arrived_ns_ < now_ns() - 5300 * kMs) {
      promises_.Fail("a dead peer is still up after 5.3 s");
    }
  });
}

void SearchWorld::SilenceRdma() {
  network_.Silence(RdmaAddress(1), RdmaAddress(2));
  network_.Silence(RdmaAddress(2), RdmaAddress(1));
}

void SearchWorld::ResetTcp(NodeId first, int64_t other_notices_ns) {
  const auto is_live = [](const Peer* peer) {
    return peer->epochs().receive().state() == ReceiveState::kLive;
  };
  // A reset must lose nothing while both nodes use a working RDMA link.
  if (injected_ <= 1 && IsClean() && BothSendOn(LinkKind::kRdma) && is_live(first_.peer()) &&
      is_live(second_.peer())) {
    lacks_grpc_ = true;
  } else {
    promises_.ExcuseLosses();
  }
  network_.Cut(FakeAddress(first), FakeAddress(3 - first), 0, other_notices_ns, /*late=*/true);
}

void SearchWorld::DropTcpPackets(int64_t ms) {
  // A link that is being replaced cannot resume, so its messages wait for TCP (docs/failover.md).
  for (const Peer* const peer : {first_.peer(), second_.peer()}) {
    if (peer == nullptr || peer->grpc_link() == nullptr) continue;
    const Session* const retiring = peer->links().links()[LinkSet::kRetiring];
    const bool cannot_resume = retiring == nullptr ? peer->grpc_link()->role.replacement.expiring()
                                                   : peer->epochs().Uses(retiring) || !IsClean();
    if (!cannot_resume) continue;
    promises_.ExcuseDelay(ms * kMs);
    if (ms < 1000) continue;
    promises_.ExcuseLosses();
    unclean_until_ns_ = now_ns() + (ms + 100) * kMs;
  }
  // The fake network cannot lose a retransmission that it has scheduled, so one from the last
  // outage can arrive during this one. The link then seems to have recovered and does not move, and
  // later frames wait for TCP's second retransmission.
  if (now_ns() < tcp_drops_until_ns_ + 1000 * kMs) promises_.ExcuseDelay(600 * kMs);
  tcp_drops_until_ns_ = now_ns() + ms * kMs;
  network_.DropPackets(FakeAddress(1), FakeAddress(2), tcp_drops_until_ns_);
  shared_.After((ms + 1) * kMs, [this] { leader().SendAppend(0, 100); });
}

// --- The applications ---

void SearchWorld::Restart(SearchMember* target, bool kill) {
  target->End(kill);
  shared_.After(kMs, [target] { target->Start(); });
}

void SearchWorld::InjectCommand(EventKind kind, SearchMember* target) {
  switch (kind) {
    case EventKind::kPin:
      target->PinToGrpc(true);
      return Last(kind, target, kCommandMs, [target] { target->PinToGrpc(false); });
    case EventKind::kRenew:
      return target->node()->ChangeCertificates();
    case EventKind::kDrain:
      promises_.ExcuseDrain();
      target->node()->DrainPeer(target->other());
      return Last(kind, target, kCommandMs, [target] {
        if (!target->has_peer()) return;
        target->node()->UpdatePeer(target->other(), {FakeAddress(target->other())});
      });
    case EventKind::kRemove:
      target->RemovePeer();
      // Node 1 adds its peer again before its next turn.
      return Last(kind, target, target->id() == 1 ? 0 : 2, [target] { target->AddPeer(); });
    case EventKind::kEject:
      target->in_callback = [this, target] {
        Inject({"remove", EventKind::kRemove, target->id(), 0});
      };
      return Last(kind, target, 20, [target] { target->in_callback = nullptr; });
    case EventKind::kQuit:
      target->in_callback = [this, target] {
        target->Stop();
        shared_.After(0, [this, target] { Restart(target, /*kill=*/false); });
      };
      return Last(kind, target, 20, [target] { target->in_callback = nullptr; });
    default:
      return Restart(target, /*kill=*/kind == EventKind::kKill);
  }
}

void SearchWorld::InjectLoad(const SearchEvent& event) {
  switch (event.kind) {
    case EventKind::kPause:
      member(event.node).node()->Spend(30 * kMs);
      return Last(event.kind, &member(event.node), 30);
    case EventKind::kSlow:
      return follower().HandleSlowly(3);
    case EventKind::kLeases:
      follower().KeepLeases();
      shared_.After((event.delay_ms - kCatchUpMs) * kMs, [this] { follower().ReleaseLeases(); });
      Last(event.kind, &follower(), event.delay_ms - kCatchUpMs);
      return leader().SendBurst();
    case EventKind::kBurst:
      return leader().SendBurst();
    default:
      leader().SendTransfers();
      return Last(event.kind, &leader(), 1);
  }
}

}  // namespace hawser
