#include "admin/diagnosis/events.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "admin/diagnosis/members.h"
#include "admin/diagnosis/wording.h"
#include "admin/server/stream_proto.h"

namespace hawser::admin {
namespace {

// Keepalives of a peer that works are more frequent.
constexpr int64_t kRespondsMs = 2500;

// Collects the events of one peer, or of the node itself (0).
class EventList {
 public:
  EventList(NodeId node, int64_t now_ms, std::vector<Event>* events)
      : node_(node), now_ms_(now_ms), events_(events) {}

  // `age_ms` is the time since the event.
  void Add(const char* what, std::string why, bool problem, uint64_t count = 1,
           int64_t age_ms = 0) {
    Event event;
    event.set_time_ms(now_ms_ - age_ms);
    event.set_last_ms(event.time_ms());
    event.set_node(node_);
    event.set_what(what);
    event.set_why(std::move(why));
    event.set_count(count);
    event.set_problem(problem);
    events_->push_back(std::move(event));
  }
  // Adds an event after which messages are sent on `link`.
  void AddLink(const char* what, std::string why, bool problem, hawser::LinkKind link,
               int64_t age_ms) {
    Add(what, std::move(why), problem, 1, age_ms);
    events_->back().set_link(ProtoKind(link));
  }

 private:
  const NodeId node_;
  const int64_t now_ms_;
  std::vector<Event>* const events_;
};

// Adds why the last connection has ended, and not why later attempts to connect have failed.
void AddDisconnection(const PeerStatus& peer, int64_t age_ms, EventList* events) {
  // Without this reason, the peer is still connected but cannot receive messages.
  const bool down = peer.down_reason != CloseReason::kNone;
  const CloseReason reason = down ? peer.down_reason : peer.reason;
  const std::string& text = down ? peer.down_text : peer.reason_text;
  const char* const name = CloseReasonName(reason);
  events->Add("disconnected", text.empty() ? name : absl::StrCat(name, ": ", text),
              !IsIntended(reason), 1, age_ms);
}

void FindConnection(const PeerStatus& before, const PeerStatus& after, EventList* events) {
  const bool was_up = before.state == PeerState::kUp;
  const bool is_up = after.state == PeerState::kUp;
  // The peer was disconnected for a short time between the two states.
  const bool again = was_up && is_up && after.outages > before.outages;
  if (again) AddDisconnection(after, after.since_ms, events);
  const FallbackStatus& fallback = after.last_fallback;
  const bool fell = fallback.number > before.last_fallback.number;
  if (fell) {
    events->AddLink("fallback",
                    absl::StrCat("to ", LinkKindName(fallback.link), ": ", fallback.cause, "; ",
                                 FallbackCost(fallback.pause_us, fallback.messages_lost)),
                    /*problem=*/true, fallback.link, fallback.age_ms);
  }
  // A stream can fall back and return between the two states.
  const hawser::LinkKind from = fell ? fallback.link : before.link;
  if (was_up && !is_up) {
    AddDisconnection(after, after.down_ms, events);
  } else if (is_up && (!was_up || again)) {
    const bool restarted = before.incarnation != 0 && after.incarnation != before.incarnation;
    events->AddLink("connected",
                    absl::StrCat("over ", LinkKindName(after.link),
                                 restarted ? ", the process of the peer is new" : ""),
                    /*problem=*/false, after.link, after.since_ms);
  } else if (is_up && after.link != from) {
    const std::string why =
        absl::StrCat("from ", LinkKindName(from), " to ", LinkKindName(after.link), ": ",
                     LinkReasonText(after.link_reason));
    events->AddLink("moved", why, /*problem=*/false, after.link, after.link_since_ms);
  }
}

// `age_ms` is the time since the losses.
void FindLosses(const PeerStatus& before, const PeerStatus& after, int64_t age_ms,
                EventList* events) {
  // Before the first connection, messages have nowhere to go. This is no problem.
  const bool problem = before.connects > 0;
  for (int i = 0; i < kLossReasonCount; ++i) {
    const uint64_t count = after.ledger.lost[i].messages - before.ledger.lost[i].messages;
    if (count > 0) {
      events->Add("messages lost", LossReasonName(static_cast<LossReason>(i)), problem, count,
                  age_ms);
    }
  }
  for (int i = 0; i < kSendRefusalCount; ++i) {
    const uint64_t count = after.refused[i] - before.refused[i];
    if (count > 0) {
      events->Add("sends refused", SendResultName(SendRefusal(i)), problem, count, age_ms);
    }
  }
}

void FindPeerEvents(const PeerStatus& before, const PeerStatus& after, EventList* events) {
  // What was lost without a connection was lost before the new one.
  const bool connected = before.state != PeerState::kUp && after.state == PeerState::kUp;
  if (connected) FindLosses(before, after, after.since_ms, events);
  FindConnection(before, after, events);
  if (!connected) FindLosses(before, after, 0, events);
  if (after.stalled && !before.stalled) {
    events->Add("stalled", "frames of the peer arrive, but it acknowledges nothing", true);
  }
  if (after.lacks_grpc && !before.lacks_grpc) {
    events->Add("no fallback", "RDMA works, but gRPC does not", true);
  }
  if (before.lacks_grpc && !after.lacks_grpc && after.state == PeerState::kUp &&
      after.links[0].up && after.silent_ms < kRespondsMs) {
    events->Add("fallback ready", "gRPC works again", false);
  }
  if (after.drain != before.drain && after.drain != DrainState::kNone) {
    events->Add(DrainStateName(after.drain), "by an operator or the application", false);
  }
  if (after.draining_there && !before.draining_there) events->Add("draining", "by the peer", false);
}

// Adds one event for all elections between two states, with the text of the last one.
void FindElections(const ElectionStatus& before, const ElectionStatus& after, EventList* events) {
  uint64_t count = 0;
  for (int i = 0; i < kEvidenceCount; ++i) count += after.count[i] - before.count[i];
  if (count == 0) return;
  const bool planned = after.last.evidence == Evidence::kStopped;
  events->Add("election", ElectionText(after.last), /*problem=*/!planned, count);
}

const PeerStatus* Find(const TransportStatus& status, NodeId node) {
  const auto found = std::find_if(status.peers.begin(), status.peers.end(),
                                  [node](const PeerStatus& peer) { return peer.node == node; });
  return found == status.peers.end() ? nullptr : &*found;
}

}  // namespace

PeerStatus Earlier(const TransportStatus& before, const PeerStatus& peer) {
  const PeerStatus* const old = Find(before, peer.node);
  // The counters of a peer that was removed and added again have started again.
  const bool continued = old != nullptr && old->connects <= peer.connects &&
                         old->frames_received <= peer.frames_received &&
                         old->ledger.accepted.messages <= peer.ledger.accepted.messages &&
                         old->ledger.lost_total().messages <= peer.ledger.lost_total().messages;
  return continued ? *old : PeerStatus();
}

std::vector<Event> FindEvents(const TransportStatus& before, const TransportStatus& after,
                              int64_t now_ms) {
  std::vector<Event> events;
  for (const PeerStatus& peer : after.peers) {
    EventList list(peer.node, now_ms, &events);
    // The first status has no state before it.
    if (before.node != 0 && Find(before, peer.node) == nullptr) {
      // It was added before it was connected.
      list.Add("added", peer.provisional ? "it has connected to this node" : "", /*problem=*/false,
               1, std::max(peer.since_ms, peer.down_ms));
    }
    FindPeerEvents(Earlier(before, peer), peer, &list);
  }
  for (const PeerStatus& peer : before.peers) {
    if (Find(after, peer.node) == nullptr) {
      EventList(peer.node, now_ms, &events).Add("removed", "", false);
    }
  }
  EventList node(0, now_ms, &events);
  FindElections(before.elections, after.elections, &node);
  for (int i = 0; i < kCloseReasonCount; ++i) {
    const uint64_t count = after.refused[i] - before.refused[i];
    const auto reason = static_cast<CloseReason>(i);
    if (count > 0 && !IsIntended(reason)) {
      node.Add("connections refused", CloseReasonName(reason), /*problem=*/true, count);
    }
  }
  std::stable_sort(events.begin(), events.end(),
                   [](const Event& a, const Event& b) { return a.time_ms() < b.time_ms(); });
  return events;
}

void AddNewLeaders(const StreamList& after, int64_t now_ms, LeaderTerms* terms,
                   std::vector<Event>* events) {
  LeaderTerms before = std::exchange(*terms, {});
  // No leader is known during an election.
  for (const Group& group : after.node().groups()) terms->insert(before.extract(group.group()));
  std::vector<const GroupLeader*> elected;
  for (const GroupLeader& leader : after.node().leaders()) {
    const uint64_t old = std::exchange((*terms)[leader.group()], leader.term());
    if (old != 0 && old < leader.term()) elected.push_back(&leader);
  }
  if (elected.empty()) return;
  const GroupLeader& first = *elected[0];
  EventList(0, now_ms, events)
      .Add("new leader",
           absl::StrCat("node ", NameIn(after, first.node()), " leads ",
                        first.group() == 0 ? "" : absl::StrCat("group ", first.group(), " "),
                        "in term ", first.term()),
           /*problem=*/false, elected.size());
}

}  // namespace hawser::admin
