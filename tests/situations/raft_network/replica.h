#ifndef HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_REPLICA_H_
#define HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_REPLICA_H_

// Connects the Raft of one group with its storage, its state machine and the network.

#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "tests/situations/entries.h"
#include "tests/situations/member.h"
#include "tests/situations/raft_network/clients.h"
#include "tests/situations/raft_network/journal.h"
#include "tests/situations/raft_network/machine.h"
#include "tests/situations/raft_network/network.h"
#include "tests/situations/raft_network/raft.h"
#include "tests/situations/raft_network/roster.h"
#include "tests/situations/raft_network/snapshot_store.h"

namespace hawser::situations {

// The number of the thread that calls Deliver, or -1 on other threads.
inline thread_local int this_thread = -1;

// Only the group's thread may call a method, unless its comment says otherwise.
class Replica {
 public:
  // What other threads can see of a replica.
  struct View {
    bool leads = false;
    bool is_joint = false;
    uint64_t term = 0;
    Roster roster;
  };

  Replica(GroupId group, const CommandLine& command_line, Network* network, int first_thread)
      : thread(first_thread),
        group_(group),
        id_(ReplicaOf(group, command_line.id)),
        network_(network),
        store_(absl::StrCat(command_line.directory, "/", group),
               static_cast<SnapshotStore::Form>(group % 3)),
        journal_(absl::StrCat(command_line.directory, "/", group, "/journal")) {
    network->AddGroup(group, first_thread, Callbacks());
    store_.Use(journal_.Load(&log_));
    if (log_.snapshot.metadata.index > 0) {
      LoadSnapshot();
    } else if (command_line.founds) {
      Found(command_line);
    } else {
      journal_.Rewrite(&log_, "");
      SetMembers({});
    }
  }

  GroupId group() const { return group_; }
  Raft& raft() { return raft_; }
  Clients& clients() { return clients_; }
  const Roster& roster() const { return roster_; }
  uint64_t entries_behind_snapshot() const { return raft_.applied - log_.snapshot.metadata.index; }

  // Any thread can call these three methods.
  bool is_removed() const { return is_removed_; }
  const Machine& machine() const { return machine_; }
  View view() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return view_;
  }

  // Stores and applies entries, and returns the messages to send.
  std::vector<Message> HandleReady() {
    Save();
    while (raft_.applied < log_.commit) Apply(log_.At(++raft_.applied));
    if (!raft_.members().voters_outgoing.empty()) Change(Roster::kLeaveJoint);
    clients_.FinishReads();
    Save();  // The clients have proposed their next commands.
    if (raft_.leads() && std::exchange(fast_term_, 0) == log_.term) Report("fast_election");
    Publish();
    return raft_.TakeMessages();
  }

  // Proposes a change, unless another one is under way.
  void Change(const std::string& change) {
    const bool is_joint = !raft_.members().voters_outgoing.empty();
    if (!raft_.CanChange() || is_joint != (change == Roster::kLeaveJoint)) return;
    raft_.Propose({Entry::kChange, 0, 0, change});
  }

  // Replaces the applied entries by a snapshot, except for the last few.
  void TakeSnapshot(size_t ballast_mib) {
    std::string name;
    const std::string data = store_.Write(EncodeSnapshot(machine_.history(), ballast_mib), &name);
    log_.snapshot = {absl::StrCat(roster_.Text(), "\n", data),
                     {raft_.members(), raft_.applied, log_.At(raft_.applied).term}};
    if (raft_.applied > kKeptEntries) log_.DropUpTo(raft_.applied - kKeptEntries);
    journal_.Rewrite(&log_, name);
    store_.Use(name);
  }

  std::atomic<int> thread;
  std::atomic<uint64_t> disk_ms{0};  // How long it takes to store an entry.

 private:
  static constexpr uint64_t kKeptEntries = 4;

  // Returns `callback` with a check that it runs on the group's thread.
  template <typename Callback>
  auto Checked(Callback callback) {
    return [this, callback](auto... arguments) {
      if (this_thread != thread) Die("a callback runs on the wrong thread");
      return callback(std::move(arguments)...);
    };
  }

  RaftCallbacks<Message> Callbacks() {
    RaftCallbacks<Message> raft;
    raft.replica = id_;
    raft.step = Checked([this](Message message) { Step(std::move(message)); });
    raft.report_unreachable = Checked([this](uint64_t id) { raft_.ReportUnreachable(id); });
    raft.report_snapshot =
        Checked([this](uint64_t id, bool succeeded) { raft_.ReportSnapshot(id, succeeded); });
    raft.on_removed = Checked([this] { OnRemoved(); });
    raft.find_snapshot = [this](const Message&) { return store_.Find(); };
    raft.snapshot_directory = store_.incoming();
    raft.step_snapshot =
        Checked([this](Message snap, const std::string& path, ContentWriter::Done done) {
          std::move(done)(StepSnapshot(std::move(snap), path));
        });
    raft.state = Checked([this] {
      return RaftState{log_.term, raft_.leader(), log_.last_term(), log_.last()};
    });
    raft.forget_leader = Checked([this] { raft_.ForgetLeader(); });
    raft.campaign = Checked([this] {
      fast_term_ = log_.term + 1;
      raft_.Campaign();
    });
    raft.lease_ms = 0;
    return raft;
  }

  // Writes a line for soak/events.py. The clock is the same in all processes.
  void Report(const char* kind, uint64_t first = 0, uint64_t second = 0) const {
    const int64_t now = std::chrono::steady_clock::now().time_since_epoch().count();
    const std::string line = absl::StrCat("event ", kind, " ", now, " ", NodeOf(id_), " ", group_,
                                          " ", first, " ", second, "\n");
    std::fputs(line.c_str(), stderr);
  }

  // The first state is a snapshot, so each member that joins needs one too.
  void Found(const CommandLine& command_line) {
    ConfState members;
    for (const auto& [node, address] : command_line.members) {
      roster_.addresses[node] = address;
      members.voters.push_back(ReplicaOf(group_, node));
    }
    log_.Reset(/*index=*/1, /*entry_term=*/1);
    log_.term = raft_.applied = 1;
    SetMembers(members);
    TakeSnapshot(0);
  }

  void Step(Message message) {
    if (message.to != id_) Die("a message has reached the wrong replica");
    raft_.Step(std::move(message));
  }

  absl::Status StepSnapshot(Message snap, const std::string& path) {
    const uint64_t before = log_.snapshot.metadata.index;
    Step(std::move(snap));
    if (log_.snapshot.metadata.index == before) return absl::AbortedError("the Raft ignores it");
    const std::string name = store_.Adopt(path);
    journal_.Rewrite(&log_, name);
    store_.Use(name);
    LoadSnapshot();
    Report(path.empty() ? "snapshot_in_message" : "snapshot_from_disk", raft_.applied);
    return absl::OkStatus();
  }

  void LoadSnapshot() {
    const std::string& data = log_.snapshot.data;
    const size_t end = data.find('\n');
    roster_ = Roster::Parse(data.substr(0, end));
    machine_.Restore(store_.Read(data.substr(end + 1)));
    raft_.applied = log_.snapshot.metadata.index;
    SetMembers(log_.snapshot.metadata.conf_state);
  }

  // A slow disk holds up the whole thread, as in a Ready loop with synchronous writes.
  void Save() {
    const auto begin = std::chrono::steady_clock::now();
    const uint64_t entries = log_.last() - log_.saved;
    while (std::chrono::steady_clock::now() - begin <
           std::chrono::milliseconds(entries * disk_ms)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
    journal_.Save(&log_);
  }

  void Apply(const Entry& entry) {
    machine_.Apply(entry);
    if (entry.type == Entry::kNormal) return clients_.OnApplied(entry);
    if (entry.data == Roster::kLeaveJoint) Report("joint_change", entry.index);
    SetMembers(roster_.Apply(group_, entry.data, raft_.members()));
    TakeSnapshot(0);  // A new member ignores a snapshot that does not list it.
  }

  void SetMembers(const ConfState& members) {
    for (const NodeId node : roster_.departed) Report("departure", node, members.voters.size());
    raft_.SetMembers(members);
    network_->SetMembers(group_, members, raft_.applied, roster_);
    const std::lock_guard<std::mutex> lock(mutex_);
    view_.roster = roster_;
    view_.is_joint = !members.voters_outgoing.empty();
  }

  void Publish() {
    const std::lock_guard<std::mutex> lock(mutex_);
    view_.leads = raft_.leads() && !is_removed_;
    view_.term = log_.term;
  }

  void OnRemoved() {
    if (is_removed_.exchange(true)) Die("on_removed runs twice");
    Report("removal");
    Publish();
    network_->RemoveGroup(group_);
  }

  const GroupId group_;
  const uint64_t id_;
  Network* const network_;
  SnapshotStore store_;
  Journal journal_;
  Log log_;
  Raft raft_{id_, &log_};
  Roster roster_;
  Machine machine_{group_};
  Clients clients_{&raft_, &log_, &machine_};
  uint64_t fast_term_ = 0;  // The term for which Hawser has made this replica campaign.
  std::atomic<bool> is_removed_{false};
  mutable std::mutex mutex_;  // Protects `view_`.
  View view_;
};

}  // namespace hawser::situations

#endif  // HAWSER_TESTS_SITUATIONS_RAFT_NETWORK_REPLICA_H_
