// The methods of SearchWorld that run the turns and observe the nodes.

#include "tests/sim/search_world.h"

#include <algorithm>

#include "base/log.h"
#include "transport/peer/peer.h"

namespace hawser {
namespace {

constexpr int64_t kRecoveryMs = 15000;
// More turns without any passing time are an endless loop.
constexpr int kTimelessTurnsMax = 20000;
// The keepalives of idle nodes repeat themselves after so many turns.
constexpr int kIdlePointsMax = 4;

bool IsKeepalive(FrameType type) {
  return type == FrameType::kPing || type == FrameType::kPong || type == FrameType::kAck;
}

// Returns true if `peer` has no link that has failed, and sends in the epoch that `other` receives.
bool AgreesWith(const Peer& peer, const Peer& other) {
  const StreamEpochs& epochs = peer.epochs();
  if (peer.grpc_link() == nullptr || other.grpc_link() == nullptr ||
      peer.links().carried() != nullptr || peer.drain().state() != DrainState::kNone ||
      epochs.send().state() != SendState::kOpen || !epochs.complete() ||
      epochs.send().current().number != other.epochs().receive().epoch() ||
      epochs.IsNewFence(other.epochs().fence_sent())) {
    return false;
  }
  for (const Session* session : peer.links().links()) {
    if (session == nullptr) continue;
    const Link* const link = session->frames().link();
    if (link == nullptr || FakeNetwork::OtherEndOf(link) == nullptr) return false;
  }
  return FakeNetwork::OtherEndOf(peer.grpc_link()->frames().link()) ==
         other.grpc_link()->frames().link();
}

}  // namespace

SearchWorld::SearchWorld(Schedule schedule, bool traces)
    : schedule_(std::move(schedule)), setup_(*schedule_.setup), shared_(schedule_.setup, traces) {
  SetLogSink([this](const LogLine& line) {
    shared_.trace.Line("log of node ", line.node, ": ", line.text);
  });
  // Parts of frames that nobody has sent would count as signs of life.
  network_.set_reads_parts(false);
  network_.set_faults(this);
  if (setup_.encrypted) network_.ProtectCards(Options().rdma_slot_bytes);
  for (const NodeId id : {1, 2}) {
    network_.SetDelay(FakeAddress(id), FakeAddress(3 - id), setup_.grpc_delay_us * 1000);
    network_.SetDelay(RdmaAddress(id), RdmaAddress(3 - id), setup_.rdma_delay_us * 1000);
  }
}

SearchWorld::~SearchWorld() {
  SetLogSink([](const LogLine&) {});
}

std::string SearchWorld::Run(std::vector<SearchPoint>* points) {
  first_.Start();
  second_.Start();
  shared_.After(50 * kMs, [this] {
    leader().SendRound();
    follower().Call();
    leader().SendTransfers();
  });
  points_ = points;
  const auto has_recovered = [this] {
    return injected_ == schedule_.placements.size() && shared_.timers.empty() &&
           !follower().is_ahead() && IsSettledOn(LinkKind::kRdma);
  };
  RunUntil(has_recovered, kRecoveryMs, "the stream has not returned to RDMA");
  points_ = nullptr;
  // A receiver that has removed and added a caller that has died waits for a minute.
  const auto has_event = [this](EventKind a, EventKind b) {
    return std::any_of(
        schedule_.placements.begin(), schedule_.placements.end(),
        [&](Placement each) { return each.event->kind == a || each.event->kind == b; });
  };
  const bool may_wait = has_event(EventKind::kRemove, EventKind::kEject) &&
                        (has_event(EventKind::kKill, EventKind::kStop) ||
                         has_event(EventKind::kQuit, EventKind::kQuit));
  RunUntil([this] { return first_.awaited_contents() + second_.awaited_contents() == 0; },
           may_wait ? 61000 : 2000, "a receiver waits for the content of a call that has ended");
  // Whatever the events have left behind must not harm the next fallback.
  if (promises_.failure().empty()) Inject({"error1", EventKind::kError, 1, 0});
  RunUntil([this] { return IsSettledOn(LinkKind::kGrpc) || IsSettledOn(LinkKind::kRdma); },
           kRecoveryMs, "the stream has not recovered from the last fallback");
  promises_.CheckArrivals();
  shared_.timers = {};
  for (SearchMember* const each : {&first_, &second_}) {
    if (each->node() != nullptr) each->End(/*kill=*/false);
    each->ReleaseLeases();
  }
  promises_.CheckReleases();
  return promises_.failure();
}

// --- Turns ---

FakeNode* SearchWorld::NextNode(int64_t* at_ns) {
  FakeNode* next = nullptr;
  *at_ns = kNever;
  for (FakeNode* const node : {first_.node(), second_.node()}) {
    if (node == nullptr) continue;
    const int64_t turn_ns = std::max(now_ns(), node->NextTurnNs());
    const bool wins_tie =
        turn_ns == *at_ns && next != nullptr && node->NextTurnOrder() < next->NextTurnOrder();
    if (turn_ns >= *at_ns && !wins_tie) continue;
    next = node;
    *at_ns = turn_ns;
  }
  return next;
}

void SearchWorld::RunUntil(const std::function<bool()>& done, int64_t ms,
                           absl::string_view failure) {
  int64_t end_ns = now_ns() + ms * kMs;
  int turns_at_once = 0;
  while (promises_.failure().empty() && !done()) {
    int64_t at_ns = 0;
    FakeNode* const node = NextNode(&at_ns);
    const bool is_timer = !shared_.timers.empty() && shared_.timers.NextNs() <= at_ns;
    if (is_timer) {
      at_ns = std::max(now_ns(), shared_.timers.NextNs());
      end_ns = at_ns + ms * kMs;
    }
    if (at_ns > end_ns) return promises_.Fail(std::string(failure));
    turns_at_once = at_ns == now_ns() ? turns_at_once + 1 : 0;
    if (turns_at_once > kTimelessTurnsMax) return promises_.Fail("a node takes turns without end");
    network_.AdvanceTo(at_ns);
    if (is_timer) {
      shared_.timers.RunNext();
    } else {
      node->Turn();
      node->CheckInvariants();
    }
    AfterTurn();
  }
}

void SearchWorld::AfterTurn() {
  ++turn_;
  if (wire_failures_.failed()) promises_.Fail(wire_failures_.failure());
  if (now_ns() < rdma_silent_until_ns_) SilenceRdma();
  for (const Peer* const peer : {first_.peer(), second_.peer()}) {
    if (peer != nullptr && peer->drain().drained()) promises_.ExcuseLaterLosses();
  }
  if ((promises_.losses_excused() || lacks_grpc_) && IsClean()) {
    shared_.trace.Line("the stream is clean, so nothing may be lost");
    promises_.ForbidLosses();
    lacks_grpc_ = false;
  }
  if (injected_ == schedule_.placements.size()) {
    if (points_ != nullptr && std::exchange(has_moved_frame_, false)) AddPoint();
  } else if (const Placement next = schedule_.placements[injected_]; turn_ >= next.turn) {
    ++injected_;
    // A schedule that was shortened or written for other code can have impossible events.
    if (IsPossible(*next.event)) Inject(*next.event);
    has_moved_frame_ = true;
    idle_points_ = 0;
  }
}

void SearchWorld::AddPoint() {
  const auto is_quiet = [](const Peer* peer) { return peer == nullptr || peer->quiet(); };
  const bool idle =
      now_ns() < tcp_drops_until_ns_ || (is_quiet(first_.peer()) && is_quiet(second_.peer()));
  if (idle && ++idle_points_ > kIdlePointsMax) return;
  SearchPoint& point = points_->emplace_back();
  point.turn = turn_;
  for (const SearchEvent& event : SearchEvents()) {
    if (IsPossible(event)) point.events.push_back(&event);
  }
}

// --- Frames ---

FrameType SearchWorld::NoteFrame(absl::string_view frame) {
  has_moved_frame_ = true;
  FrameHeader header;
  absl::string_view body;
  DecodeFrame(frame, &header, &body);
  if (!IsKeepalive(header.type)) idle_points_ = 0;
  return header.type;
}

FrameFate SearchWorld::OnFrame(const FrameWay& way, std::string* frame) {
  NoteFrame(*frame);
  wire_.OnSent(way, *frame);
  return {};
}

void SearchWorld::OnDroppedFrame(const FrameWay& way, absl::string_view frame) {
  wire_.OnDropped(way, frame);
}

void SearchWorld::OnArrival(const FrameWay& way, absl::string_view frame) {
  const FrameType type = NoteFrame(frame);
  arrived_ns_ = now_ns();
  wire_.OnArrived(way, frame);
  if (!setup_.busy || IsKeepalive(type) || IsSequenced(type) || type == FrameType::kCarried) return;
  // The handler of a third node's message sends in this turn, which leaves a frame open.
  member(way.to == FakeAddress(1) || way.to == RdmaAddress(1) ? 1 : 2).SendAppend(1, 100);
}

// --- The state of the stream ---

bool SearchWorld::IsClean() {
  if (now_ns() < unclean_until_ns_) return false;
  for (const SearchMember* const each : {&first_, &second_}) {
    if (each->peer() == nullptr || !each->has_peer() || !each->up() || each->in_callback ||
        each->node()->inbox_waits()) {
      return false;
    }
  }
  if (setup_.link_policy == LinkPolicy::kRdma &&
      network_.HealthOf(RdmaAddress(1), RdmaAddress(2)) != FakeNetwork::Health::kWorks) {
    return false;
  }
  return AgreesWith(*first_.peer(), *second_.peer()) && AgreesWith(*second_.peer(), *first_.peer());
}

bool SearchWorld::BothSendOn(LinkKind kind) {
  const auto sends_on = [kind](const Peer* peer) {
    return peer != nullptr && peer->epochs().send().state() == SendState::kOpen &&
           peer->epochs().sending() == peer->links().link(kind);
  };
  return sends_on(first_.peer()) && sends_on(second_.peer());
}

bool SearchWorld::IsSettledOn(LinkKind kind) {
  const auto is_idle = [](const Peer* peer) {
    return peer->IsIdle() && peer->admission()->empty();
  };
  return promises_.open_calls() == 0 && BothSendOn(kind) && IsClean() && is_idle(first_.peer()) &&
         is_idle(second_.peer());
}

}  // namespace hawser
