#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_LEADER_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_LEADER_H_

// What only a leader does: replication with the flow control of etcd-raft, and ReadIndex.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "tests/situations/raft_network/log.h"
#include "tests/situations/raft_network/messages.h"

namespace hawser::situations {

// Exists for one term. Not thread-safe.
class Leader {
 public:
  // `send` adds the sender and the term.
  Leader(uint64_t id, Log* log, const ConfState* members, std::function<void(Message)> send)
      : id_(id), log_(log), members_(members), send_(std::move(send)) {
    OnMembersChanged();
  }

  void OnMembersChanged() {
    std::map<uint64_t, Follower> before = std::exchange(followers_, {});
    for (const uint64_t id : VotersOf(*members_)) {
      if (id == id_) continue;
      followers_[id] = before.count(id) != 0 ? before[id] : Follower{log_->last() + 1};
    }
    Commit();
  }

  // Sends the entries, snapshots and commit indexes that the followers can take.
  void Replicate() {
    for (auto& [id, follower] : followers_) {
      const bool is_due = std::exchange(follower.is_due, false) || follower.commit < log_->commit;
      if (is_due) SendNext(id, &follower);
      while (follower.next <= log_->last() && SendNext(id, &follower)) {
      }
    }
  }

  void SendHeartbeats() {
    for (const auto& [id, follower] : followers_) {
      Message heartbeat = {Message::MsgHeartbeat, id};
      heartbeat.commit = std::min(log_->commit, follower.match);
      if (!reads_.empty()) heartbeat.context = std::to_string(reads_.back().round);
      send_(std::move(heartbeat));
    }
  }

  void OnResponse(const Message& response) {
    const auto found = followers_.find(response.from);
    if (found == followers_.end()) return;
    Follower* const follower = &found->second;
    follower->is_active = true;
    if (response.type == Message::MsgHeartbeatResp) return OnHeartbeatResponse(follower, response);
    response.reject ? OnRejection(follower, response) : OnSuccess(follower, response.index);
  }

  // Responds to a MsgReadIndex when a quorum has confirmed this leader.
  void Read(Message request) {
    if (log_->At(log_->commit).term != log_->term) return;
    Message response = {Message::MsgReadIndexResp, request.from};
    response.index = log_->commit;
    response.entries = std::move(request.entries);
    reads_.push_back({++round_, std::move(response)});
    SendHeartbeats();
  }

  // True if a quorum has responded since the last call.
  bool CheckQuorum() {
    const bool has_quorum = Agree([](const Follower& each) { return each.is_active; });
    for (auto& [id, follower] : followers_) follower.is_active = false;
    return has_quorum;
  }

  // Returns a voter that has all entries, or 0.
  uint64_t Successor() const {
    for (const uint64_t id : members_->voters) {
      if (id != id_ && followers_.at(id).match == log_->last()) return id;
    }
    return 0;
  }

  void ReportUnreachable(uint64_t id) {
    const auto found = followers_.find(id);
    if (found == followers_.end() || found->second.mode != Mode::kReplicate) return;
    found->second.Enter(Mode::kProbe, found->second.match + 1);
  }

  void ReportSnapshot(uint64_t id, bool succeeded) {
    const auto found = followers_.find(id);
    if (found == followers_.end() || found->second.mode != Mode::kSnapshot) return;
    Follower& follower = found->second;
    follower.Enter(Mode::kProbe, std::max(follower.match, succeeded ? follower.snapshot : 0) + 1);
    follower.is_paused = true;
  }

 private:
  static constexpr size_t kInFlightMax = 256;
  static constexpr size_t kAppendBytesMax = 1 << 20;
  static constexpr size_t kAppendEntriesMax = 48;

  enum class Mode { kProbe, kReplicate, kSnapshot };

  struct Follower {
    void Enter(Mode next_mode, uint64_t next_index) {
      mode = next_mode;
      next = next_index;
      is_paused = false;
      in_flight.clear();
    }

    uint64_t next = 0;
    uint64_t match = 0;
    uint64_t commit = 0;    // The last one that was sent.
    uint64_t snapshot = 0;  // The index of the last one that was sent.
    uint64_t round = 0;     // The last read that this follower has confirmed.
    Mode mode = Mode::kProbe;
    bool is_paused = false;
    bool is_due = false;  // The follower gets an append, even one without entries.
    bool is_active = true;
    std::deque<uint64_t> in_flight = {};  // The last index of each append.
  };

  struct WaitingRead {
    uint64_t round;
    Message response;
  };

  bool Agree(const std::function<bool(const Follower&)>& agrees) const {
    return HasQuorum(*members_,
                     [&](uint64_t id) { return id == id_ || agrees(followers_.at(id)); });
  }

  // Sends an append or a snapshot. Returns false if the follower must respond first.
  bool SendNext(uint64_t id, Follower* follower) {
    if (follower->is_paused || follower->mode == Mode::kSnapshot) return false;
    if (follower->in_flight.size() >= kInFlightMax) return false;
    if (follower->next > log_->base()) {
      SendAppend(id, follower);
      return true;
    }
    if (!follower->is_active) return false;
    Message snap = {Message::MsgSnap, id};
    snap.snapshot = log_->snapshot;
    follower->Enter(Mode::kSnapshot, follower->next);
    follower->snapshot = snap.snapshot.metadata.index;
    send_(std::move(snap));
    return false;
  }

  void SendAppend(uint64_t id, Follower* follower) {
    Message append = {Message::MsgApp, id};
    uint64_t end = append.index = follower->next - 1;
    append.log_term = log_->At(end).term;
    append.commit = follower->commit = log_->commit;
    for (size_t bytes = 0; end < log_->last() && bytes < kAppendBytesMax &&
                           append.entries.size() < kAppendEntriesMax;) {
      bytes += append.entries.emplace_back(log_->At(++end)).data.size();
    }
    if (!append.entries.empty() && follower->mode == Mode::kProbe) follower->is_paused = true;
    if (!append.entries.empty() && follower->mode == Mode::kReplicate) {
      follower->in_flight.push_back(end);
      follower->next = end + 1;
    }
    send_(std::move(append));
  }

  void OnHeartbeatResponse(Follower* follower, const Message& response) {
    follower->is_paused = false;
    if (follower->in_flight.size() >= kInFlightMax) follower->in_flight.pop_front();
    follower->is_due |= follower->match < log_->last() || follower->mode == Mode::kProbe;
    if (response.context.empty()) return;
    follower->round = std::max<uint64_t>(follower->round, std::stoull(response.context));
    const auto confirms = [&](const Follower& each) { return each.round >= reads_.front().round; };
    for (; !reads_.empty() && Agree(confirms); reads_.pop_front()) {
      send_(std::move(reads_.front().response));
    }
  }

  void OnRejection(Follower* follower, const Message& response) {
    const bool replicates = follower->mode == Mode::kReplicate;
    const bool is_stale =
        replicates ? response.index <= follower->match : response.index != follower->next - 1;
    if (is_stale || follower->mode == Mode::kSnapshot) return;
    const uint64_t hint = log_->LastUpTo(response.reject_hint, response.log_term);
    const uint64_t next = replicates ? 0 : std::min(response.index, hint + 1);
    follower->Enter(Mode::kProbe, std::max(next, follower->match + 1));
  }

  void OnSuccess(Follower* follower, uint64_t index) {
    if (index > log_->last()) Die("a follower confirms an entry that the leader lacks");
    if (index < follower->match) return;
    follower->match = index;
    if (follower->mode == Mode::kProbe ||
        (follower->mode == Mode::kSnapshot && index >= log_->base())) {
      follower->Enter(Mode::kReplicate, index + 1);
    }
    follower->next = std::max(follower->next, index + 1);
    std::deque<uint64_t>& in_flight = follower->in_flight;
    while (!in_flight.empty() && in_flight.front() <= index) in_flight.pop_front();
    Commit();
  }

  // The leader has saved each entry that a follower confirms, and is never the only voter.
  void Commit() {
    for (const auto& [id, follower] : followers_) {
      const uint64_t index = follower.match;
      const auto has_it = [index](const Follower& each) { return each.match >= index; };
      if (index > log_->commit && log_->Has(index, log_->term) && Agree(has_it)) {
        log_->CommitUpTo(index);
      }
    }
  }

  const uint64_t id_;
  Log* const log_;
  const ConfState* const members_;
  const std::function<void(Message)> send_;
  std::map<uint64_t, Follower> followers_;
  uint64_t round_ = 0;
  std::deque<WaitingRead> reads_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_LEADER_H_
