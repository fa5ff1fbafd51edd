#ifndef HAWSER_EXAMPLES_TOY_RAFT_H_
#define HAWSER_EXAMPLES_TOY_RAFT_H_

// Stands in for your port of etcd-raft in ready_loop.cc and shards.cc. It has the messages and the
// interface of such a port, but member 1 always leads, and there are no terms or joint changes.

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace toy {

enum MessageType { MsgApp = 3, MsgAppResp = 4, MsgSnap = 7, MsgHeartbeat = 8 };
enum EntryType { EntryNormal = 0, EntryConfChange = 1 };

struct Entry {
  EntryType type = EntryNormal;
  uint64_t term = 1;
  uint64_t index = 0;
  std::string data;  // A change has the id of the member that it removes, or of a new one.
};

struct ConfState {
  std::vector<uint64_t> voters;
};

struct Snapshot {
  std::string data;
  struct {
    ConfState conf_state;
    uint64_t index = 0;
    uint64_t term = 0;
  } metadata;
};

struct Message {
  MessageType type = MsgApp;
  uint64_t to = 0;
  uint64_t from = 0;
  uint64_t term = 1;
  uint64_t log_term = 0;
  uint64_t index = 0;
  std::vector<Entry> entries;
  uint64_t commit = 0;
  Snapshot snapshot;
  bool reject = false;
  uint64_t reject_hint = 0;
  std::string context;
};

struct Ready {
  std::vector<Message> messages;
  std::vector<Entry> committed_entries;
  std::optional<Snapshot> snapshot;  // Must be installed before the messages are sent.
};

class RawNode {
 public:
  static constexpr uint64_t kLeader = 1;

  RawNode(uint64_t id, ConfState members) : id_(id), members_(std::move(members)) {}

  const ConfState& conf_state() const { return members_; }

  void Tick() {
    for (const uint64_t node : members_.voters) {
      if (id_ != kLeader || node == id_) continue;
      NewMessage(MsgHeartbeat, node, 0).commit = std::min(commit_, match_[node]);
    }
    Broadcast();
  }

  // Only for the leader. Returns the index of the entry.
  uint64_t Propose(EntryType type, std::string data) {
    log_.push_back({type, 1, log_.size() + 1, std::move(data)});
    match_[id_] = log_.size();
    CommitAsLeader();
    Broadcast();
    return log_.size();
  }

  void Step(Message message) {
    if (message.type == MsgHeartbeat) return Commit(message.commit);
    if (message.type == MsgApp) return OnAppend(std::move(message));
    if (message.type == MsgSnap) return OnSnapshot(std::move(message));
    if (message.reject && match_[message.from] < snapshot_.metadata.index) {
      return SendSnapshot(message.from);
    }
    if (message.reject) {
      ReportUnreachable(message.from);
      return SendAppend(message.from);
    }
    match_[message.from] = std::max(match_[message.from], message.index);
    if (CommitAsLeader()) Broadcast();
  }

  void ReportUnreachable(uint64_t node) { sent_[node] = match_[node]; }

  void ReportSnapshot(uint64_t node, bool succeeded) {
    const uint64_t index = std::exchange(pending_snapshot_[node], 0);
    if (succeeded) match_[node] = std::max(match_[node], index);
    ReportUnreachable(node);
  }

  // Sends a snapshot from now on in place of the entries up to `index`, which was applied last.
  void Compact(uint64_t index) { snapshot_.metadata = {members_, index, 1}; }

  Ready TakeReady() { return std::exchange(ready_, {}); }

  const ConfState& ApplyConfChange(const Entry& change) {
    std::vector<uint64_t>& ids = members_.voters;
    const uint64_t id = std::stoull(change.data);
    const auto found = std::find(ids.begin(), ids.end(), id);
    if (found == ids.end()) {
      ids.push_back(id);
    } else {
      ids.erase(found);
    }
    return members_;
  }

 private:
  Message& NewMessage(MessageType type, uint64_t to, uint64_t index) {
    Message& message = ready_.messages.emplace_back();
    message.type = type;
    message.from = id_;
    message.to = to;
    message.index = index;
    return message;
  }

  void Broadcast() {
    for (const uint64_t node : members_.voters) {
      if (id_ == kLeader && node != id_) SendAppend(node);
    }
  }

  void SendAppend(uint64_t node) {
    const uint64_t sent = std::exchange(sent_[node], log_.size());
    Message& append = NewMessage(MsgApp, node, std::max(sent, snapshot_.metadata.index));
    append.log_term = append.index == 0 ? 0 : 1;
    append.commit = commit_;
    append.entries.assign(log_.begin() + append.index, log_.end());
  }

  void SendSnapshot(uint64_t node) {
    if (pending_snapshot_[node] != 0) return;
    pending_snapshot_[node] = snapshot_.metadata.index;
    NewMessage(MsgSnap, node, 0).snapshot = snapshot_;
  }

  void OnSnapshot(Message snap) {
    if (snap.snapshot.metadata.index > log_.size()) {
      snapshot_ = std::move(snap.snapshot);
      members_ = snapshot_.metadata.conf_state;
      commit_ = snapshot_.metadata.index;
      log_.resize(commit_);
      ready_.committed_entries.clear();
      ready_.snapshot = snapshot_;
    }
    NewMessage(MsgAppResp, snap.from, log_.size());
  }

  void OnAppend(Message append) {
    for (Entry& entry : append.entries) {
      if (entry.index == log_.size() + 1) log_.push_back(std::move(entry));
    }
    Commit(append.commit);
    const bool reject = append.index > log_.size();
    NewMessage(MsgAppResp, append.from, reject ? append.index : log_.size()).reject = reject;
  }

  // Commits what a majority has stored, and returns true if that is more than before.
  bool CommitAsLeader() {
    std::vector<uint64_t> ends;
    for (const uint64_t node : members_.voters) ends.push_back(match_[node]);
    std::sort(ends.rbegin(), ends.rend());
    const uint64_t before = commit_;
    Commit(ends[ends.size() / 2]);
    return commit_ > before;
  }

  void Commit(uint64_t index) {
    index = std::min<uint64_t>(index, log_.size());
    while (commit_ < index) ready_.committed_entries.push_back(log_[commit_++]);
  }

  const uint64_t id_;
  ConfState members_;
  std::vector<Entry> log_;
  uint64_t commit_ = 0;
  std::map<uint64_t, uint64_t> sent_, match_;  // The last index of each member.
  Snapshot snapshot_;
  std::map<uint64_t, uint64_t> pending_snapshot_;  // The index that travels to each member, or 0.
  Ready ready_;
};

}  // namespace toy

#endif  // HAWSER_EXAMPLES_TOY_RAFT_H_
