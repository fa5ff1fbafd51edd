#ifndef HAWSER_TESTS_INTEGRATION_OWN_RAFT_H_
#define HAWSER_TESTS_INTEGRATION_OWN_RAFT_H_

// A small Raft over examples/raft_network.h, whose leader follows the rules of etcd-raft.

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "examples/raft_network.h"
#include "tests/integration/own_raft.pb.h"

namespace own_raft {

// One member, with its log in memory. It has no timers, and makes a new snapshot whenever a
// follower needs one. Its state is the data of all committed entries. Not thread-safe.
class Member {
 public:
  Member(uint64_t id, std::set<uint64_t> voters) : id_(id), voters_(std::move(voters)) {}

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

  void SendHeartbeats() {
    for (const auto& [node, follower] : followers_) {
      Message heartbeat;
      heartbeat.set_commit(std::min(commit_, follower.match));
      Send(node, Message::HEARTBEAT, heartbeat);
    }
  }

  // Drops the committed entries.
  void Compact() { log_.erase(log_.begin(), log_.begin() + (commit_ - first())); }

  bool leads() const { return !followers_.empty(); }
  bool has_committed_all() const { return commit_ == last(); }

  std::string state;
  bool removed = false;
  int snapshots_sent = 0;
  std::vector<bool> snapshot_results;
  std::set<uint64_t> unreachable;
  std::function<void()> after_snapshot;  // Runs after the response, inside the step.

  RaftNetwork<Message> network{
      {[this](const Message& message) { Step(message); },
       [this](uint64_t node) { ReportUnreachable(node); },
       [this](uint64_t node, bool succeeded) { ReportSnapshot(node, succeeded); },
       [this] { removed = true; }}};

 private:
  enum class Mode { kProbe, kReplicate, kSnapshot };
  struct Follower {
    uint64_t next = 0;
    uint64_t match = 0;
    Mode mode = Mode::kProbe;
    bool paused = false;
    uint64_t snapshot_index = 0;
  };

  uint64_t first() const { return log_.front().index(); }
  uint64_t last() const { return log_.back().index(); }
  const Entry& At(uint64_t index) const { return log_.at(index - first()); }

  std::set<uint64_t> Others() const {
    std::set<uint64_t> others = voters_;
    others.erase(id_);
    return others;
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
    network.Send(std::move(message));
  }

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
    followers_[from].paused = false;
    if (followers_[from].match < last()) Replicate(from);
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
    if (leads() || 2 * votes_.size() <= voters_.size()) return;
    for (const uint64_t node : Others()) followers_[node].next = last() + 1;
    Propose("");
  }

  void OnAppend(const Message& append) {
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
      voters_ = {snapshot.metadata().voters().begin(), snapshot.metadata().voters().end()};
      network.SetMembers(snapshot.metadata().voters());
    }
    Message response;
    response.set_index(commit_);
    Send(from, Message::APPEND_RESPONSE, response);
    if (after_snapshot) std::exchange(after_snapshot, nullptr)();
  }

  void OnAppendResponse(const Message& response) {
    Follower& follower = followers_[response.from()];
    if (response.reject()) {
      const bool stale = follower.mode == Mode::kReplicate ? response.index() <= follower.match
                                                           : response.index() != follower.next - 1;
      if (stale || follower.mode == Mode::kSnapshot) return;
      follower = {std::min(response.index(), response.rejecthint() + 1), follower.match};
      return Replicate(response.from());
    }
    if (response.index() <= follower.match) return;
    follower.match = response.index();
    if (follower.mode == Mode::kProbe ||
        (follower.mode == Mode::kSnapshot && follower.match >= follower.snapshot_index)) {
      follower = {follower.match + 1, follower.match, Mode::kReplicate};
    }
    if (follower.next <= last()) Replicate(response.from());
    std::vector<uint64_t> ends = {last()};
    for (const auto& [node, each] : followers_) ends.push_back(each.match);
    std::sort(ends.rbegin(), ends.rend());
    const uint64_t stored = ends[ends.size() / 2];
    if (stored > commit_ && At(stored).term() == term_) Commit(stored);
  }

  void Replicate(uint64_t node) {
    Follower& follower = followers_.at(node);
    if (follower.paused || follower.mode == Mode::kSnapshot) return;
    if (follower.next <= first()) return SendSnapshot(node);
    Message append = After(follower.next - 1);
    append.set_commit(commit_);
    for (uint64_t index = follower.next; index <= last(); ++index) {
      *append.add_entries() = At(index);
    }
    follower.paused = follower.mode == Mode::kProbe;
    if (!follower.paused) follower.next = last() + 1;
    Send(node, Message::APPEND, std::move(append));
  }

  void SendSnapshot(uint64_t node) {
    followers_[node].mode = Mode::kSnapshot;
    followers_[node].snapshot_index = commit_;
    Message message;
    message.mutable_snapshot()->set_data(state);
    Snapshot::Metadata* const metadata = message.mutable_snapshot()->mutable_metadata();
    metadata->set_index(commit_);
    metadata->set_term(At(commit_).term());
    for (const uint64_t voter : voters_) metadata->add_voters(voter);
    ++snapshots_sent;
    Send(node, Message::SNAPSHOT, std::move(message));
  }

  void Commit(uint64_t index) {
    while (commit_ < index) {
      const Entry& entry = At(++commit_);
      absl::StrAppend(&state, entry.data().size(), ":", entry.data());
      if (entry.type() != Entry::REMOVAL) continue;
      const uint64_t node = std::stoull(entry.data());
      voters_.erase(node);
      followers_.erase(node);
      network.RemoveMember(node);
      network.SetMembers(voters_);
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
  std::set<uint64_t> voters_;
  uint64_t term_ = 0;
  uint64_t vote_ = 0;
  std::set<uint64_t> votes_;
  std::vector<Entry> log_ = {Entry()};  // The first entry is the last one that was compacted.
  uint64_t commit_ = 0;
  std::map<uint64_t, Follower> followers_;  // Empty unless this member leads.
};

}  // namespace own_raft

#endif  // HAWSER_TESTS_INTEGRATION_OWN_RAFT_H_
