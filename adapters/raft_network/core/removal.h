#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REMOVAL_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REMOVAL_H_

// Decides when a replica asks whether it was removed, and when the remaining voters no longer need
// it.

#include <cstddef>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "adapters/raft_network/core/members.h"

namespace hawser::raft_network_internal {

// Each replica has one instance. Performs no I/O and reads no clock. Not thread-safe.
class Removal {
 public:
  enum class State : uint8_t {
    kVoter,    // The replica would ask for votes, and so be notified of its removal.
    kUnsure,   // It is a learner or is not listed, and asks after a long silence.
    kLeaving,  // Its ConfState or a voter has removed it. It asks after each pause.
    kRemoved,  // A majority of the remaining voters knows that, and on_removed is queued.
  };

  explicit Removal(uint64_t self) : self_(self) {}

  State state() const { return state_; }
  bool MayAsk() const { return state_ == State::kUnsure || state_ == State::kLeaving; }

  // Takes each new ConfState.
  void OnMembers(const Membership& members) {
    if (state_ == State::kLeaving || state_ == State::kRemoved) return;
    const bool is_unsure =
        members.Lacks(self_) || absl::c_linear_search(members.lists().learners, self_);
    state_ = is_unsure ? State::kUnsure : State::kVoter;
    if (members.HasLeft(self_)) state_ = State::kLeaving;
  }

  // Records that `sender`, which is one of `voters`, knows of the removal. Returns true if most of
  // these voters do. The sender's voters decide, because a replica that was down knows only former
  // ones.
  bool OnNotice(uint64_t sender, const std::vector<uint64_t>& voters) {
    if (state_ != State::kRemoved) state_ = State::kLeaving;
    if (knowing_.size() >= kKnowingMax) knowing_.clear();
    knowing_.insert(sender);
    notified_voters_ = voters;
    return MajorityKnows(voters, self_, knowing_);
  }

  // Enters the last state. Returns false if that has happened before.
  bool End() { return std::exchange(state_, State::kRemoved) != State::kRemoved; }

  // Must be called after each pause while MayAsk is true. `has_heard` says whether a message has
  // arrived meanwhile. Returns true if the replica asks now.
  bool OnPause(bool has_heard) {
    silent_pauses_ = (has_heard ? 0 : silent_pauses_) + 1;
    return state_ == State::kLeaving || silent_pauses_ % kSilentPauses == 0;
  }

  const std::vector<uint64_t>& VotersToAsk(const Membership& members) const {
    return notified_voters_.empty() ? members.lists().voters : notified_voters_;
  }

 private:
  static constexpr uint64_t kSilentPauses = 10;
  static constexpr size_t kKnowingMax = 1 << 16;

  const uint64_t self_;
  State state_ = State::kVoter;
  std::set<uint64_t> knowing_;             // The voters that have reported the removal.
  std::vector<uint64_t> notified_voters_;  // Those of the latest such report.
  uint64_t silent_pauses_ = 0;
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_CORE_REMOVAL_H_
