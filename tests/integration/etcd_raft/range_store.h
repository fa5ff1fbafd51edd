#ifndef HAWSER_TESTS_INTEGRATION_ETCD_RAFT_RANGE_STORE_H_
#define HAWSER_TESTS_INTEGRATION_ETCD_RAFT_RANGE_STORE_H_

// One node of a store whose shards are ranges of keys, and split. docs/many_groups.md shows parts
// of it. Only its Rafts' logs are on the disk, so it cannot restart.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "adapters/raft_network/raft_groups.h"
#include "base/check.h"
#include "tests/integration/etcd_raft/raw_node.h"

namespace hawser::etcd_raft {

// An entry is "put KEY VALUE" or "split KEY GROUP". A snapshot is "BEGIN END CHILD:VOTER,...",
// followed by keys and values. Has one thread.
class RangeStore {
 public:
  using Network = RaftGroups<raftpb::Message>;
  using Done = ContentWriter::Done;

  // The log of each shard begins behind this index and term, so an empty replica needs a snapshot.
  static constexpr uint64_t kFirstIndex = 5;
  static constexpr uint64_t kFirstTerm = 5;

  struct Range {
    bool Overlaps(const Range& other) const { return begin < other.end && other.begin < end; }
    bool Contains(const std::string& key) const { return begin <= key && key < end; }

    std::string begin, end;
  };

  // The shards that were split off, with each node that was a member at the split.
  using Children = std::set<std::pair<GroupId, NodeId>>;

  struct Shard {
    Shard(uint64_t id, const std::string& log) : raft(id, log, RaftConfig()) {}

    RawNode raft;
    raftpb::ConfState members;
    Range range;    // Has no keys while the replica is empty.
    Range claimed;  // That of the snapshot which the Raft has just got.
    Children children;
    Done done;
    std::deque<raftpb::Entry> committed;
    uint64_t applied = 0;
    uint64_t snapshot_index = 0;
    bool is_slow = false;     // Applies nothing.
    bool is_cut_off = false;  // Gets no messages.
    int failed_snapshots = 0;
  };

  RangeStore(NodeId id, std::string log_prefix, Network* network)
      : id_(id), log_prefix_(std::move(log_prefix)), network_(*network) {}

  std::map<GroupId, Shard>& shards() { return shards_; }
  const std::map<std::string, std::string>& data() const { return data_; }

  Shard& AddEmptyShard(GroupId group) {
    Shard& shard = shards_.try_emplace(group, id_, absl::StrCat(log_prefix_, group)).first->second;
    Network::Raft raft = {[&shard](const raftpb::Message& message) {
                            if (!shard.is_cut_off) shard.raft.Step(message);
                          },
                          [&shard](uint64_t peer) { shard.raft.ReportUnreachable(peer); },
                          [&shard](uint64_t peer, bool succeeded) {
                            shard.failed_snapshots += succeeded ? 0 : 1;
                            shard.raft.ReportSnapshot(peer, succeeded);
                          },
                          [] {}};
    raft.accept_snapshot = [this, group](const raftpb::Message& snap, uint64_t /*bytes*/) {
      return CheckOverlap(group, RangeIn(snap.context()));
    };
    raft.step_snapshot = [this, group, &shard](const raftpb::Message& snap, auto&&, Done done) {
      const Range range = RangeIn(snap.context());
      const absl::Status status = CheckOverlap(group, range);
      if (!status.ok()) return std::move(done)(status);
      shard.claimed = range;  // Until the next Ready has installed or ignored the snapshot.
      shard.done = std::move(done);
      shard.raft.Step(snap);
    };
    HAWSER_CHECK(network_.AddGroup(group, /*thread=*/0, std::move(raft)).ok());
    return shard;
  }

  void OnUnknownReplica(GroupId group) {
    if (deleted_.count(group) == 0) AddEmptyShard(group);
  }

  // Starts the replica of a new shard, whose keys this node has.
  Shard& StartShard(GroupId group, const Range& range, const raftpb::ConfState& members) {
    Shard& shard = shards_.count(group) != 0 ? shards_.at(group) : AddEmptyShard(group);
    raftpb::HardState state = shard.raft.HardState();  // Has the vote of an empty replica.
    if (state.term() < kFirstTerm) {
      state.set_term(kFirstTerm);
      state.clear_vote();
    }
    state.set_commit(kFirstIndex);
    shard.range = range;
    shard.raft.Initialize(FirstSnapshot(range, members), state);  // Stores both, and restarts it.
    network_.SetMembers(group, members, kFirstIndex);
    shard.members = members;
    shard.applied = kFirstIndex;
    return shard;
  }

  // Deletes the replica of a shard that has removed it.
  void DeleteShard(GroupId group) {
    deleted_.insert(group);
    network_.RemoveGroup(group);
    Erase(shards_.at(group).range);
    shards_.erase(group);
  }

  // Makes the shard send a snapshot in place of the entries that it has applied.
  void Compact(GroupId group) {
    Shard& shard = shards_.at(group);
    TakeSnapshot(shard);
    shard.raft.Compact(shard.applied);
  }

  void HandleReadies() {
    std::map<GroupId, std::vector<raftpb::Message>> batch;
    for (auto& [group, shard] : shards_) {
      while (std::optional<Ready> ready = shard.raft.TakeReady()) {
        shard.raft.SaveReady();
        if (ready->snapshot.has_value()) Install(group, *ready->snapshot);
        for (raftpb::Message& message : ready->messages) {
          if (message.type() == raftpb::MsgSnap) {
            const Range range = RangeIn(message.snapshot().data());
            message.set_context(absl::StrCat(range.begin, " ", range.end));
          }
          batch[group].push_back(std::move(message));
        }
        for (raftpb::Entry& entry : ready->committed_entries) shard.committed.push_back(entry);
        shard.raft.Advance();
      }
      shard.claimed = {};
      if (shard.done) std::exchange(shard.done, nullptr)(absl::AbortedError("it is outdated"));
      for (; !shard.is_slow && !shard.committed.empty(); shard.committed.pop_front()) {
        Apply(shard, shard.committed.front());
      }
    }
    network_.SendBatch(std::move(batch));
  }

 private:
  static std::vector<std::string> WordsOf(const std::string& text) {
    return absl::StrSplit(text, ' ');
  }

  static Range RangeIn(const std::string& text) {
    return {WordsOf(text).at(0), WordsOf(text).at(1)};
  }

  absl::Status CheckOverlap(GroupId group, const Range& range) const {
    for (const auto& [other, shard] : shards_) {
      if (other != group && (range.Overlaps(shard.range) || range.Overlaps(shard.claimed))) {
        return absl::FailedPreconditionError(absl::StrCat("it overlaps the shard ", other));
      }
    }
    return absl::OkStatus();
  }

  void Erase(const Range& range) {
    data_.erase(data_.lower_bound(range.begin), data_.lower_bound(range.end));
  }

  void TakeSnapshot(Shard& shard) {
    if (std::exchange(shard.snapshot_index, shard.applied) == shard.applied) return;
    shard.raft.CreateSnapshot(shard.applied, shard.members, DataOf(shard.range, shard.children));
  }

  static Children ChildrenIn(const std::string& text) {
    const std::vector<std::string> ids =
        absl::StrSplit(WordsOf(text).at(2), absl::ByAnyChar(",:"), absl::SkipEmpty());
    Children children;
    for (size_t i = 0; i < ids.size(); i += 2) {
      children.emplace(std::stoull(ids[i]), std::stoull(ids.at(i + 1)));
    }
    return children;
  }

  std::string DataOf(const Range& range, const Children& children) const {
    std::string text = absl::StrCat(range.begin, " ", range.end, " ",
                                    absl::StrJoin(children, ",", absl::PairFormatter(":")));
    for (auto at = data_.lower_bound(range.begin); at != data_.lower_bound(range.end); ++at) {
      absl::StrAppend(&text, " ", at->first, " ", at->second);
    }
    return text;
  }

  raftpb::Snapshot FirstSnapshot(const Range& range, const raftpb::ConfState& members) const {
    raftpb::Snapshot snapshot;
    snapshot.set_data(DataOf(range, /*children=*/{}));
    snapshot.mutable_metadata()->set_index(kFirstIndex);
    snapshot.mutable_metadata()->set_term(kFirstTerm);
    *snapshot.mutable_metadata()->mutable_conf_state() = members;
    return snapshot;
  }

  void Install(GroupId group, const raftpb::Snapshot& snapshot) {
    Shard& shard = shards_.at(group);
    Erase(shard.range);
    const std::vector<std::string> words = WordsOf(snapshot.data());
    for (size_t i = 3; i < words.size(); i += 2) data_[words[i]] = words.at(i + 1);
    shard.range = RangeIn(snapshot.data());
    shard.members = snapshot.metadata().conf_state();
    shard.applied = snapshot.metadata().index();
    shard.committed.clear();
    shard.children = ChildrenIn(snapshot.data());
    for (const auto& [child, node] : shard.children) {
      if (node == id_ && shards_.count(child) + deleted_.count(child) == 0) AddEmptyShard(child);
    }
    network_.SetMembers(group, shard.members, shard.applied);
    std::exchange(shard.done, nullptr)(absl::OkStatus());
  }

  void Apply(Shard& shard, const raftpb::Entry& entry) {
    shard.applied = entry.index();
    const std::vector<std::string> words = WordsOf(entry.data());
    if (words[0] == "put" && shard.range.Contains(words.at(1))) data_[words[1]] = words.at(2);
    if (words[0] == "split") Split(shard, words.at(1), std::stoull(words.at(2)));
  }

  void Split(Shard& parent, const std::string& key, GroupId group) {
    if (key <= parent.range.begin || key >= parent.range.end) return;
    const Range range = {key, std::exchange(parent.range.end, key)};
    for (const auto* voters : {&parent.members.voters(), &parent.members.voters_outgoing()}) {
      for (const uint64_t voter : *voters) parent.children.emplace(group, voter);
    }
    if (deleted_.count(group) != 0) {
      Erase(range);
    } else {
      Shard& shard = StartShard(group, range, parent.members);
      if (parent.raft.Status().leader == id_) shard.raft.Campaign();
    }
    TakeSnapshot(parent);
  }

  const NodeId id_;
  const std::string log_prefix_;
  Network& network_;
  std::map<GroupId, Shard> shards_;
  std::set<GroupId> deleted_;
  std::map<std::string, std::string> data_;
};

}  // namespace hawser::etcd_raft

#endif  // HAWSER_TESTS_INTEGRATION_ETCD_RAFT_RANGE_STORE_H_
