#include "transport/peer/link_choice.h"

#include <algorithm>

namespace hawser {

bool LinkChoice::RdmaInUse() const {
  const SendStream& send = epochs_->send();
  if (send.closed()) return false;
  const bool leaving =
      send.state() == SendState::kSwitching && send.previous().link->kind() == LinkKind::kRdma;
  return leaving || epochs_->sending()->kind() == LinkKind::kRdma;
}

Session* LinkChoice::link() const {
  if (selection_.link == LinkKind::kNone) return nullptr;
  Session* const link = links_->link(selection_.link);
  if (link == nullptr || link->kind() != LinkKind::kRdma || link->keepalive().HasPong(1)) {
    return link;
  }
  return links_->rdma_only() ? nullptr : links_->link(LinkKind::kGrpc);
}

void LinkChoice::Update(bool rdma_not_made) {
  LinkFacts facts;
  facts.now_ns = turn_->now_ns();
  facts.grpc_up = links_->link(LinkKind::kGrpc) != nullptr;
  facts.rdma_up = links_->link(LinkKind::kRdma) != nullptr;
  facts.obstacle =
      shared_->rdma_obstacle != LinkReason::kNoLink ? shared_->rdma_obstacle : paths_.obstacle();
  facts.pinned = pinned_;
  facts.rdma_only = links_->rdma_only();
  facts.rdma_in_use = RdmaInUse();
  if (selection_.measure) {
    facts.grpc = measures_[LinkSet::IndexOf(LinkKind::kGrpc)];
    facts.rdma = measures_[LinkSet::IndexOf(LinkKind::kRdma)];
  }
  facts.rdma_not_made = rdma_not_made;
  facts.other_path = paths_.CanFailOver();
  facts.random = turn_->Random();
  const LinkSelection was = selection_;
  selection_ = Select(turn_->options().tuning, was, facts);
  if (selection_.state != was.state) {
    turn_->transitions()->Take(Machine::kSelector, static_cast<int>(was.state),
                               static_cast<int>(selection_.state));
  }
  if (selection_.measure && !was.measure) {
    for (int i = 0; i < LinkSet::kKinds; ++i) {
      measures_[i] = {};
      pings_[i] = links_->links()[i]->keepalive().RequestPing();
    }
  }
  if (selection_.make_rdma) turn_->WakeAt(facts.now_ns);
  if (selection_.again_ns != 0) turn_->WakeAt(selection_.again_ns);
}

void LinkChoice::OnPong() {
  if (!selection_.measure) return;
  for (int i = 0; i < LinkSet::kKinds; ++i) {
    if (pings_[i] == 0) continue;
    Keepalive& keepalive = links_->links()[i]->keepalive();
    if (!keepalive.HasPong(pings_[i])) continue;
    LinkMeasure& measure = measures_[i];
    measure.rtt_ns_min = measure.samples == 0 ? keepalive.rtt_ns()
                                              : std::min(measure.rtt_ns_min, keepalive.rtt_ns());
    const bool more = ++measure.samples < kProbePings;
    pings_[i] = more ? keepalive.RequestPing() : 0;
  }
  Update();
}

}  // namespace hawser
