#ifndef HAWSER_TESTS_INTEGRATION_OWN_RAFT_H_
#define HAWSER_TESTS_INTEGRATION_OWN_RAFT_H_

// A small Raft over RaftNetwork, which has the flow control and the joint changes of etcd-raft 3.5.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "adapters/raft_network/raft_network.h"
#include "tests/integration/own_raft.pb.h"

namespace own_raft {

using Ids = std::vector<uint64_t>;

inline ConfState StateOf(const Ids& voters, const Ids& outgoing = {}, const Ids& demoted = {}) {
  ConfState state;
  state.mutable_voters()->Add(voters.begin(), voters.end());
  state.mutable_voters_outgoing()->Add(outgoing.begin(), outgoing.end());
  state.mutable_learners_next()->Add(demoted.begin(), demoted.end());
  return state;
}

// One member, with its log in memory. It has no timers, and makes a new snapshot whenever a
// follower needs one. Its state is the data of all committed entries. Not thread-safe.
class Member {
 public:
  Member(uint64_t id, ConfState members) : id_(id), members_(std::move(members)) {}

  // Runs one round of the Ready loop.
  void Turn() {
    network.Deliver();
    SendReady();
  }

  void Campaign() {
    EnterTerm(term_ + 1);
    vote_ = id_;
    votes_ = {id_};
    for (const uint64_t node : Others()) Send(node, Message::VOTE, After(last()));
  }

  void Propose(const std::string& data, Entry::Type type = Entry::NORMAL) {
    Entry entry;
    entry.set_type(type);
    entry.set_term(term_);
    entry.set_index(last() + 1);
    entry.set_data(data);
    log_.push_back(entry);
    for (const uint64_t node : Others()) Replicate(node);
  }

  // Proposes a change, which takes effect when it is applied.
  void Change(const ConfState& next) { Propose(next.SerializeAsString(), Entry::CHANGE); }

  void LeaveJoint() {
    ConfState next;
    *next.mutable_voters() = members_.voters();
    *next.mutable_learners() = members_.learners_next();
    Change(next);
  }

  void SendHeartbeats() {
    for (const auto& [node, follower] : followers_) {
      Message heartbeat;
      heartbeat.set_commit(std::min(commit_, follower.match));
      Send(node, Message::HEARTBEAT, heartbeat);
    }
  }

  // Each read causes such a response, which overtakes the appends on a slow link.
  void OnHeartbeatResponse(uint64_t from) {
    Follower& follower = followers_.at(from);
    follower.paused = false;
    if (follower.in_flight.size() >= window) follower.in_flight.pop_front();
    if (follower.match < last()) Replicate(from);
  }

  // Drops the committed entries.
  void Compact() { log_.erase(log_.begin(), log_.begin() + (commit_ - first())); }

  bool leads() const { return !followers_.empty(); }
  bool has_committed_all() const { return commit_ == last(); }

  const ConfState& members() const { return members_; }

  size_t window = 256;                 // MaxInflightMsgs.
  size_t append_bytes_max = SIZE_MAX;  // MaxSizePerMsg.

  std::string state;
  size_t received_bytes = 0;  // Of all entries, also rejected and repeated ones.
  int removals = 0;
  int snapshots_sent = 0;
  std::vector<bool> snapshot_results;
  std::set<uint64_t> unreachable;
  std::function<void()> after_snapshot;  // Runs after the response, inside the step.

  hawser::RaftNetwork<Message> network{
      {[this](const Message& message) { Step(message); },
       [this](uint64_t node) { ReportUnreachable(node); },
       [this](uint64_t node, bool succeeded) { ReportSnapshot(node, succeeded); },
       [this] { ++removals; }}};

 private:
  enum class Mode { kProbe, kReplicate, kSnapshot };
  struct Follower {
    uint64_t next = 0;
    uint64_t match = 0;
    Mode mode = Mode::kProbe;
    bool paused = false;
    uint64_t snapshot_index = 0;
    std::deque<uint64_t> in_flight = {};  // The last index of each append.
  };

  uint64_t first() const { return log_.front().index(); }
  uint64_t last() const { return log_.back().index(); }
  const Entry& At(uint64_t index) const { return log_.at(index - first()); }

  std::set<uint64_t> Others() const {
    std::set<uint64_t> others(members_.voters().begin(), members_.voters().end());
    others.insert(members_.learners().begin(), members_.learners().end());
    others.insert(members_.voters_outgoing().begin(), members_.voters_outgoing().end());
    others.erase(id_);
    return others;
  }

  // Returns true if `agrees` holds for a majority of the voters, and of the outgoing voters.
  bool HasQuorum(const std::function<bool(uint64_t)>& agrees) const {
    const auto has_majority = [&](const auto& voters) {
      return voters.empty() ||
             2 * std::count_if(voters.begin(), voters.end(), agrees) > voters.size();
    };
    return has_majority(members_.voters()) && has_majority(members_.voters_outgoing());
  }

  Message After(uint64_t index) const {
    Message message;
    message.set_index(index);
    message.set_logterm(At(index).term());
    return message;
  }

  void Send(uint64_t node, Message::Type type, Message message) {
    message.set_type(type);
    message.set_from(id_);
    message.set_to(node);
    message.set_term(term_);
    ready_.push_back(std::move(message));
  }

  void SendReady() { network.Send(std::exchange(ready_, {})); }

  void EnterTerm(uint64_t term) {
    term_ = term;
    vote_ = 0;
    votes_.clear();
    followers_.clear();
  }

  void Step(const Message& message) {
    if (message.term() < term_) return;
    if (message.term() > term_) EnterTerm(message.term());
    const uint64_t from = message.from();
    if (message.type() == Message::VOTE) return OnVote(message);
    if (message.type() == Message::VOTE_RESPONSE) return OnGrantedVote(from);
    if (message.type() == Message::APPEND) return OnAppend(message);
    if (message.type() == Message::SNAPSHOT) return OnSnapshot(from, message.snapshot());
    if (message.type() == Message::HEARTBEAT) {
      Commit(message.commit());
      return Send(from, Message::HEARTBEAT_RESPONSE, {});
    }
    if (followers_.count(from) == 0) return;
    if (message.type() == Message::APPEND_RESPONSE) return OnAppendResponse(message);
    OnHeartbeatResponse(from);
  }

  void OnVote(const Message& request) {
    const bool behind =
        std::pair(request.logterm(), request.index()) < std::pair(log_.back().term(), last());
    if (behind || vote_ != 0) return;
    vote_ = request.from();
    Send(vote_, Message::VOTE_RESPONSE, {});
  }

  void OnGrantedVote(uint64_t from) {
    votes_.insert(from);
    if (leads() || !HasQuorum([&](uint64_t node) { return votes_.count(node) != 0; })) return;
    for (const uint64_t node : Others()) followers_[node].next = last() + 1;
    Propose("");
  }

  void OnAppend(const Message& append) {
    for (const Entry& entry : append.entries()) received_bytes += entry.data().size();
    Message response;
    if (append.index() < commit_) {
      response.set_index(commit_);
    } else if (append.index() > last() || At(append.index()).term() != append.logterm()) {
      response.set_reject(true);
      response.set_index(append.index());
      response.set_rejecthint(last());
    } else {
      for (const Entry& entry : append.entries()) {
        if (entry.index() <= last() && At(entry.index()).term() == entry.term()) continue;
        log_.resize(entry.index() - first());
        log_.push_back(entry);
      }
      response.set_index(append.index() + append.entries_size());
      Commit(std::min(append.commit(), response.index()));
    }
    Send(append.from(), Message::APPEND_RESPONSE, response);
  }

  void OnSnapshot(uint64_t from, const Snapshot& snapshot) {
    if (snapshot.metadata().index() > commit_) {
      commit_ = snapshot.metadata().index();
      log_.assign(1, Entry());
      log_[0].set_index(commit_);
      log_[0].set_term(snapshot.metadata().term());
      state = snapshot.data();
      SetMembers(snapshot.metadata().conf_state());
    }
    Message response;
    response.set_index(commit_);
    Send(from, Message::APPEND_RESPONSE, response);
    SendReady();
    if (after_snapshot) std::exchange(after_snapshot, nullptr)();
  }

  void OnAppendResponse(const Message& response) {
    Follower& follower = followers_[response.from()];
    if (response.reject()) {
      const bool stale = follower.mode == Mode::kReplicate ? response.index() <= follower.match
                                                           : response.index() != follower.next - 1;
      if (stale || follower.mode == Mode::kSnapshot) return;
      const uint64_t next = follower.mode == Mode::kReplicate
                                ? follower.match + 1
                                : std::min(response.index(), response.rejecthint() + 1);
      follower = {next, follower.match};
      Replicate(response.from());
      return;
    }
    if (response.index() <= follower.match) return;
    follower.match = response.index();
    if (follower.mode == Mode::kProbe ||
        (follower.mode == Mode::kSnapshot && follower.match >= follower.snapshot_index)) {
      follower = {follower.match + 1, follower.match, Mode::kReplicate};
    }
    follower.next = std::max(follower.next, follower.match + 1);
    std::deque<uint64_t>& in_flight = follower.in_flight;
    while (!in_flight.empty() && in_flight.front() <= follower.match) in_flight.pop_front();
    while (follower.next <= last() && Replicate(response.from())) {
    }
    const auto has_stored = [&](uint64_t node) {
      return node == id_ || followers_.at(node).match >= response.index();
    };
    if (response.index() > commit_ && At(response.index()).term() == term_ &&
        HasQuorum(has_stored)) {
      CommitAsLeader(response.index());
    }
  }

  void CommitAsLeader(uint64_t index) {
    const bool changes =
        std::any_of(log_.begin() + (commit_ - first()) + 1, log_.begin() + (index - first()) + 1,
                    [](const Entry& each) { return each.type() == Entry::CHANGE; });
    Commit(index);
    // A leader that removes itself sends no further heartbeat.
    if (changes) SendHeartbeats();
  }

  // Sends the next append or a snapshot. Returns false if the follower must respond first.
  bool Replicate(uint64_t node) {
    Follower& follower = followers_.at(node);
    if (follower.paused || follower.mode == Mode::kSnapshot ||
        follower.in_flight.size() >= window) {
      return false;
    }
    if (follower.next <= first()) {
      SendSnapshot(node);
      return true;
    }
    Message append = After(follower.next - 1);
    append.set_commit(commit_);
    uint64_t end = follower.next - 1;
    for (size_t bytes = 0; end < last() && bytes < append_bytes_max;
         bytes += At(end).data().size()) {
      *append.add_entries() = At(++end);
    }
    if (end >= follower.next && follower.mode == Mode::kProbe) follower.paused = true;
    if (end >= follower.next && follower.mode == Mode::kReplicate) {
      follower.in_flight.push_back(end);
      follower.next = end + 1;
    }
    Send(node, Message::APPEND, std::move(append));
    return true;
  }

  void SendSnapshot(uint64_t node) {
    followers_[node].mode = Mode::kSnapshot;
    followers_[node].snapshot_index = commit_;
    Message message;
    message.mutable_snapshot()->set_data(state);
    Snapshot::Metadata* const metadata = message.mutable_snapshot()->mutable_metadata();
    metadata->set_index(commit_);
    metadata->set_term(At(commit_).term());
    *metadata->mutable_conf_state() = members_;
    ++snapshots_sent;
    Send(node, Message::SNAPSHOT, std::move(message));
  }

  void Commit(uint64_t index) {
    while (commit_ < index) {
      const Entry& entry = At(++commit_);
      absl::StrAppend(&state, entry.data().size(), ":", entry.data());
      ConfState next;
      if (entry.type() == Entry::CHANGE && next.ParseFromString(entry.data())) SetMembers(next);
    }
  }

  void SetMembers(const ConfState& members) {
    members_ = members;
    network.SetMembers(members, commit_);
    if (!leads()) return;
    std::map<uint64_t, Follower> before = std::exchange(followers_, {});
    for (const uint64_t node : Others()) {
      followers_[node] = before.count(node) != 0 ? before[node] : Follower{last()};
    }
  }

  void ReportUnreachable(uint64_t node) {
    unreachable.insert(node);
    const auto found = followers_.find(node);
    if (found == followers_.end() || found->second.mode != Mode::kReplicate) return;
    found->second = {found->second.match + 1, found->second.match};
  }

  void ReportSnapshot(uint64_t node, bool succeeded) {
    snapshot_results.push_back(succeeded);
    const auto found = followers_.find(node);
    if (found == followers_.end() || found->second.mode != Mode::kSnapshot) return;
    Follower& follower = found->second;
    const uint64_t end = succeeded ? follower.snapshot_index : follower.match;
    follower = {end + 1, follower.match, Mode::kProbe, /*paused=*/true};
  }

  const uint64_t id_;
  ConfState members_;
  std::vector<Message> ready_;
  uint64_t term_ = 0;
  uint64_t vote_ = 0;
  std::set<uint64_t> votes_;
  std::vector<Entry> log_ = {Entry()};  // The first entry is the last one that was compacted.
  uint64_t commit_ = 0;
  std::map<uint64_t, Follower> followers_;  // Empty unless this member leads.
};

}  // namespace own_raft

#endif  // HAWSER_TESTS_INTEGRATION_OWN_RAFT_H_
