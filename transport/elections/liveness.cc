#include "transport/elections/liveness.h"

#include <algorithm>
#include <utility>

namespace hawser {
namespace {

// How often each address is tried before this node does without the evidence of refusals.
constexpr size_t kProbesPerAddress = 8;

}  // namespace

Liveness::Liveness(const Options& options, uint64_t incarnation, int64_t now_ns)
    : incarnation_(incarnation),
      suspect_ns_(options.peer_suspect_ms * kMs),
      direct_(options.fast_election == FastElection::kDirect),
      silence_(now_ns),
      first_heard_ns_(now_ns),
      heard_ns_(now_ns),
      looked_ns_(now_ns) {}

std::optional<Finding> Liveness::Find(Evidence evidence) {
  if (!watches() || evidence == evidence_) return std::nullopt;
  const bool was_silent = evidence == Evidence::kSilent || silence_.silent_ns() >= suspect_ns_;
  evidence_ = evidence;
  return Finding{evidence, incarnation_, was_silent || ended_ns_ == kNever ? heard_ns_ : ended_ns_};
}

std::optional<Finding> Liveness::OnArrival() {
  silence_.OnArrival();
  has_arrival_ = true;
  ended_ns_ = kNever;
  refusals_ = 0;
  return Find(Evidence::kHeard);
}

std::optional<Finding> Liveness::Look(int64_t now_ns, int64_t grace_ns) {
  if (std::exchange(has_arrival_, false)) heard_ns_ = now_ns;
  if (!alive()) return std::nullopt;
  looked_ns_ = now_ns;
  silence_.Look(now_ns);
  grace_ns_ = grace_ns;
  return silence_.silent_ns() >= suspect_ns_ + grace_ns ? Find(Evidence::kSilent) : std::nullopt;
}

int64_t Liveness::NextLookNs() const {
  if (!alive()) return kNever;
  return looked_ns_ +
         std::min(suspect_ns_ + grace_ns_ - silence_.silent_ns(), SilenceClock::kLookNsMax);
}

std::optional<Finding> Liveness::OnLastLinkGone(CloseReason reason, int64_t now_ns) {
  if (reason == CloseReason::kLinkError || reason == CloseReason::kPeerStop) ended_ns_ = now_ns;
  return goodbye_ == Goodbye::kResigned ? Find(Evidence::kStopped) : std::nullopt;
}

bool Liveness::IsEndProvenBy(int64_t opened_ns) const {
  // An older connection can bring the delayed frames of a process that has run before this one.
  return opened_ns > first_heard_ns_ && !has_twin_ && (MayHaveDied() || !alive());
}

std::optional<Finding> Liveness::OnReplaced(int64_t opened_ns) {
  return IsEndProvenBy(opened_ns) ? Find(Evidence::kRestarted) : std::nullopt;
}

ProcessChange Liveness::OnAttached(const Options& options, const Hello& hello, int64_t opened_ns,
                                   int64_t now_ns) {
  ProcessChange change;
  if (hello.incarnation == incarnation_) return change;
  change.earlier.finding = OnReplaced(opened_ns);
  if (alive()) change.earlier.unwatched = incarnation_;
  if ((hello.features & kFeatureElections) == 0) {
    *this = Liveness();
    change.later.unwatched = hello.incarnation;
  } else {
    *this = Liveness(options, hello.incarnation, now_ns);
    change.later.finding = Finding{Evidence::kHeard, hello.incarnation, now_ns};
  }
  return change;
}

bool Liveness::NeedsProbe(size_t addresses) const {
  return direct_ && !reached_ && failed_dials_ < kProbesPerAddress * addresses;
}

void Liveness::OnAddressesSet(bool changed) {
  refusals_ = 0;
  if (!changed) return;
  reached_ = false;
  failed_dials_ = 0;
}

std::optional<Finding> Liveness::OnDialFailed(bool refused, size_t addresses) {
  ++failed_dials_;
  if (!refused || !direct_ || !reached_ || has_twin_ || !MayHaveDied()) {
    refusals_ = 0;
    return std::nullopt;
  }
  return ++refusals_ >= addresses ? Find(Evidence::kRefused) : std::nullopt;
}

}  // namespace hawser
