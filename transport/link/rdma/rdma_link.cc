// Starts and ends links over queue pairs.

#include "transport/link/rdma/rdma_link.h"

#include <algorithm>
#include <utility>

#include "transport/link/rdma/rdma_provider.h"

namespace hawser {
namespace {

// At least every 32nd send requests a completion. If the ring of send slots is small, the interval
// is half of the ring.
constexpr uint32_t kSignalIntervalMax = 32;

}  // namespace

RdmaLink::RdmaLink(Verbs* verbs, RdmaProvider* provider, const RdmaLinkOptions& options,
                   std::string remote_address, LinkEvents* events)
    : verbs_(verbs),
      provider_(provider),
      options_(options),
      remote_address_(std::move(remote_address)),
      events_(events),
      frame_bytes_max_(options.slot_bytes),
      endpoint_(verbs, options),
      signal_interval_(std::min(kSignalIntervalMax, options.send_slots / 2)),
      counters_(*provider->mutable_counters()) {
  frame_bytes_.resize(options.send_slots);
  gathered_.resize(options.send_slots);
}

void RdmaLink::Agree(const Terms& terms) {
  identity_.required = true;
  identity_.node = terms.peer;
  protection_ = FrameProtection::Create(terms.security, terms.key, terms.own_proof,
                                        terms.remote_proof, terms.frames_per_key);
  own_proof_ = terms.own_proof;
  remote_proof_ = terms.remote_proof;
  frame_bytes_max_ = std::min(options_.slot_bytes, terms.remote_slot_bytes) -
                     (has_trailer() ? kFrameProtectionBytes : 0);
}

bool RdmaLink::ProofHolds(absl::string_view proof) const { return SameMac(proof, remote_proof_); }

void RdmaLink::Up() {
  up_ = true;
  slots_ = endpoint_.memory()->send_slots();
}

void RdmaLink::Close() {
  events_ = nullptr;
  closed_ = true;
  // If no completion was requested for the last frames, there is no event to wait for.
  const bool waits = !backlog_.empty() || (send_tail_ != send_head_ && signalled_ == send_posted_);
  if (!up_ || failed_ || !waits) over_ = true;
}

void RdmaLink::Fail(std::string text) {
  if (failed_) return;
  failed_ = true;
  failure_ = std::move(text);
}

void RdmaLink::Down(absl::string_view text) {
  // Frames that arrived before the failure are still in the completion queue.
  while (up_ && !over_ && !failed_ && Poll() > 0) {
  }
  Fail(std::string(text));
  TellDown();
}

void RdmaLink::DownUnauthenticated(absl::string_view text) {
  unauthenticated_ = true;
  Down(text);
}

void RdmaLink::TellDown() {
  up_ = false;
  over_ = true;
  if (LinkEvents* events = std::exchange(events_, nullptr)) {
    provider_->BeforeEvents();
    if (unauthenticated_) return events->OnLinkUnauthenticated(failure_);
    events->OnLinkDown(failure_);
  }
}

void RdmaLink::Release() {
  released = over_ = true;
  up_ = false;
  if (unacknowledged_notifications_ > 0) {
    verbs_->AckCqEvents(endpoint_.queue(), std::exchange(unacknowledged_notifications_, 0));
  }
  if (spare_ != nullptr) std::exchange(spare_, nullptr)->Unref();
}

}  // namespace hawser
