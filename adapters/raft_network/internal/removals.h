#ifndef HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_REMOVALS_H_
#define HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_REMOVALS_H_

// Lets a replica that has left its group find out when the remaining voters no longer need it.
// docs/reference/wire_format.md has the calls.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "adapters/raft_network/internal/inbox.h"
#include "adapters/raft_network/internal/members.h"
#include "adapters/raft_network/internal/replica.h"
#include "transport/transport.h"

namespace hawser::raft_network_internal {

// Queues on_removed, unless that has happened before.
template <typename Message>
void ReportRemoval(Inboxes<Message>* inboxes, Replica<Message>* replica) {
  const auto is_first = [](SharedState& state) {
    return !std::exchange(state.removal_reported, true);
  };
  if (replica->With(is_first)) inboxes->Post(replica, [replica] { replica->raft().on_removed(); });
}

// A member sends a notice when it applies the removal, when the removed replica asks for a vote,
// and after a question. A member that has not seen the removal, for example because it has
// restarted, sends the index of its state instead, and the replica decides. A replica asks when it
// knows of its removal, or if it never asks for votes and has heard nothing for 5 s.
//
// Each RaftGroups owns one. Thread-safe.
template <typename Message>
class RemovalNotices {
 public:
  using Shared = std::shared_ptr<Replica<Message>>;

  explicit RemovalNotices(Inboxes<Message>* inboxes) : inboxes_(inboxes) {}

  // Without this call, no notices are sent. Must be called before the transport starts.
  absl::Status Serve(Transport* transport) {
    transport_ = transport;
    absl::Status status = Register(kQuestion, &RemovalNotices::OnQuestion);
    status.Update(Register(kNotice, &RemovalNotices::OnNotice));
    status.Update(Register(kAbsence, &RemovalNotices::OnAbsence));
    return status;
  }

  // Notifies the replica `other` on `node` if the ConfState of `replica` lacks it.
  void Notify(Replica<Message>* replica, uint64_t other, NodeId node) {
    Ids numbers;
    const char* const endpoint = replica->With([&](SharedState& state) -> const char* {
      const Membership& members = state.members;
      if (!members.Lacks(other)) return nullptr;
      numbers = members.lists().voters;
      if (members.HasLeft(other)) return kNotice;
      numbers.insert(numbers.begin(), members.index());
      return kAbsence;
    });
    if (endpoint != nullptr) Call(endpoint, replica, other, node, std::move(numbers));
  }

  // Makes AskIfDue look at `replica` for as long as it can have a reason to ask.
  void Watch(const Shared& replica) {
    const auto begins = [&](SharedState& state) {
      return state.MayAsk(replica->id()) && !std::exchange(state.is_watched, true);
    };
    if (transport_ == nullptr || !replica->With(begins)) return;
    const std::lock_guard<std::mutex> lock(mutex_);
    watched_.push_back(replica);
    has_watched_ = true;
  }

  void AskIfDue() {
    if (!has_watched_.load(std::memory_order_relaxed)) return;
    for (const Shared& replica : TakeDue()) {
      const Ids voters = replica->With([](SharedState& state) {
        return state.notified_voters.empty() ? state.members.lists().voters : state.notified_voters;
      });
      for (const uint64_t voter : voters) {
        Call(kQuestion, replica.get(), voter, replica->NodeOfReplica(voter), {});
      }
    }
  }

 private:
  using Ids = std::vector<uint64_t>;
  using Handler = void (RemovalNotices::*)(const Shared&, NodeId, uint64_t from, const Ids& rest);

  static constexpr char kQuestion[] = "raft_groups/question";
  static constexpr char kNotice[] = "raft_groups/notice";
  static constexpr char kAbsence[] = "raft_groups/absence";
  static constexpr std::chrono::milliseconds kPause{500};
  static constexpr uint64_t kSilentPauses = 10;
  // Leaves most of Options::calls_max to the application.
  static constexpr size_t kAskingMax = 256;
  static constexpr size_t kRequestBytesMax = 1 << 16;

  // A request is "GROUP TO FROM". A notice goes on with the voters, and an absence with the index
  // and the voters.
  absl::Status Register(absl::string_view endpoint, Handler handler) {
    EndpointOptions options;
    options.provisional = true;  // The node of a removed replica need not know the present voters.
    options.log_slow_calls = false;
    const auto handle = [this, handler](const Caller& caller, absl::string_view request, Lease,
                                        CallResponder responder) {
      const Ids numbers = NumbersIn(request);
      if (numbers.size() < 3) {
        return std::move(responder).Fail(CallStatus::kRequestError, "the request is malformed");
      }
      const Shared replica = inboxes_->Find(numbers[0]);
      if (replica != nullptr && replica->id() == numbers[1]) {
        (this->*handler)(replica, caller.node, numbers[2], {numbers.begin() + 3, numbers.end()});
      }
      std::move(responder).Reply("");
    };
    return transport_->RegisterEndpoint(endpoint, handle, std::move(options));
  }

  // Returns nothing if `request` is malformed.
  static Ids NumbersIn(absl::string_view request) {
    if (request.size() > kRequestBytesMax) return {};
    Ids numbers;
    for (const absl::string_view word : absl::StrSplit(request, ' ')) {
      if (!absl::SimpleAtoi(word, &numbers.emplace_back())) return {};
    }
    return numbers;
  }

  void Call(absl::string_view endpoint, Replica<Message>* from, uint64_t to, NodeId node,
            Ids numbers) {
    if (transport_ == nullptr || node == 0) return;
    numbers.insert(numbers.begin(), {from->group(), to, from->id()});
    transport_->Call(node, endpoint, absl::StrJoin(numbers, " "),
                     absl::Now() + 4 * absl::FromChrono(kPause), [](const CallResult&) {});
  }

  std::vector<Shared> TakeDue() {
    std::vector<Shared> due;
    const auto now = std::chrono::steady_clock::now();
    const std::lock_guard<std::mutex> lock(mutex_);
    if (now < next_) return due;
    next_ = now + kPause;
    for (size_t left = watched_.size(); left > 0 && due.size() < kAskingMax; --left) {
      const Shared replica = watched_.front().lock();
      watched_.pop_front();
      if (replica == nullptr) continue;
      replica->With([&](SharedState& state) {
        state.is_watched = state.MayAsk(replica->id());
        if (!state.is_watched) return;
        watched_.push_back(replica);
        if (state.IsLeaving(replica->id()) || ++state.silent_pauses % kSilentPauses == 0) {
          due.push_back(replica);
        }
      });
    }
    has_watched_ = !watched_.empty();
    return due;
  }

  void OnQuestion(const Shared& replica, NodeId node, uint64_t sender, const Ids&) {
    Notify(replica.get(), sender, node);
  }

  // A voter that replays its log can lack this replica because that has not been added yet.
  void OnAbsence(const Shared& replica, NodeId node, uint64_t sender, const Ids& rest) {
    const auto is_proof = [&](SharedState& state) { return state.members.IsRemovedAt(rest[0]); };
    if (rest.empty() || !replica->With(is_proof)) return;
    OnNotice(replica, node, sender, {rest.begin() + 1, rest.end()});
  }

  // The sender's voters decide, because a replica that was down knows only former ones.
  void OnNotice(const Shared& replica, NodeId node, uint64_t sender, const Ids& voters) {
    const NodeId home = replica->NodeOfReplica(sender);
    if (!absl::c_linear_search(voters, sender) || (home != 0 && home != node)) return;
    const bool is_known = replica->With([&](SharedState& state) {
      if (state.knowing.size() >= kRequestBytesMax) state.knowing.clear();
      state.knowing.insert(sender);
      state.notified_voters = voters;
      return MajorityKnows(voters, replica->id(), state.knowing);
    });
    is_known ? ReportRemoval(inboxes_, replica.get()) : Watch(replica);
  }

  Inboxes<Message>* const inboxes_;
  Transport* transport_ = nullptr;
  std::mutex mutex_;  // Protects `watched_` and `next_`.
  std::deque<std::weak_ptr<Replica<Message>>> watched_;
  std::chrono::steady_clock::time_point next_;
  std::atomic<bool> has_watched_{false};
};

}  // namespace hawser::raft_network_internal

#endif  // HAWSER_ADAPTERS_RAFT_NETWORK_INTERNAL_REMOVALS_H_
