#include "tests/integration/etcd_raft/replica.h"

#include <fstream>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/check.h"
#include "tests/integration/etcd_raft/commands.h"
#include "tests/integration/etcd_raft/conf_changes.h"

namespace hawser::etcd_raft {

Replica::Replica(Home home, ReplicaName name, const std::filesystem::path& directory,
                 std::unique_ptr<example::ShardState> state)
    : home_(std::move(home)),
      name_(name),
      directory_(directory),
      raft_(name.id, directory / "log", home_.settings.raft),
      state_(std::move(state)),
      snapshots_(snapshots_directory(), state_.get(), raft_.Snapshot().metadata().index()) {}

Network::Raft Replica::Callbacks() {
  Network::Raft raft;
  raft.replica = name_.id;
  raft.step = [this](const raftpb::Message& message) { raft_.Step(message); };
  raft.report_unreachable = [this](uint64_t peer) { raft_.ReportUnreachable(peer); };
  raft.report_snapshot = [this](uint64_t peer, bool succeeded) {
    snapshot_results_.push_back(succeeded);
    raft_.ReportSnapshot(peer, succeeded);
  };
  raft.find_snapshot = [this](const raftpb::Message& snap) -> absl::StatusOr<SnapshotFiles> {
    const auto path = snapshots_.Find(snap.snapshot().metadata().index());
    if (path == nullptr) return absl::NotFoundError("a later snapshot has replaced this one");
    return SnapshotFiles{*path, /*owner=*/path};
  };
  raft.step_snapshot = [this](const raftpb::Message& snap, std::string path,
                              ContentWriter::Done done) {
    arrived_ = {std::move(path), std::move(done)};
    raft_.Step(snap);
  };
  return raft;
}

void Replica::Start(const std::vector<uint64_t>& first_voters) {
  home_.observer->OnState(name_, *state_);
  if (home_.settings.passes_latest_members) PassLatestMembers();
  if (first_voters.empty()) {
    const raftpb::SnapshotMetadata metadata = raft_.Snapshot().metadata();
    applied_index_ = metadata.index();
    SetMembers(metadata.conf_state(), metadata.index());
  } else {
    raft_.Bootstrap(first_voters);
    SetMembers(StateOf(first_voters), /*index=*/0);
    HandleReadies();
  }
}

void Replica::Tick() {
  raft_.Tick();
  snapshots_.DeleteUnused();
}

void Replica::HandleReadies() {
  while (std::optional<Ready> ready = raft_.TakeReady()) Handle(*std::move(ready));
  if (std::optional<Arrived> ignored = std::exchange(arrived_, std::nullopt)) {
    std::move(ignored->done)(absl::AbortedError("the Raft has ignored the snapshot"));
  }
}

void Replica::TakeSnapshot(bool compacts) {
  const auto save_in_log = [this] { raft_.CreateSnapshot(applied_index_, members_, ""); };
  if (snapshots_.Take(applied_index_, save_in_log) && compacts) raft_.Compact(applied_index_);
}

void Replica::Handle(Ready ready) {
  if (ready.snapshot.has_value()) {
    Install(ready.snapshot->metadata());
  } else {
    raft_.SaveReady();
  }
  home_.network->Send(name_.group, std::move(ready.messages));
  bool has_change = false;
  for (const raftpb::Entry& entry : ready.committed_entries) {
    Apply(entry);
    has_change |= entry.type() != raftpb::EntryNormal;
  }
  raft_.Advance();
  if (has_change && home_.settings.takes_snapshot_after_changes) TakeSnapshot();
}

void Replica::Install(const raftpb::SnapshotMetadata& metadata) {
  home_.observer->BeforeInstallation(name_);
  Arrived arrived = std::exchange(arrived_, std::nullopt).value();
  snapshots_.Install(metadata.index(), arrived.path, [this] { raft_.SaveReady(); });
  std::move(arrived.done)(absl::OkStatus());
  SetMembers(metadata.conf_state(), metadata.index());
  applied_index_ = metadata.index();
  HAWSER_CHECK(state_->applied_index() == applied_index_);
  home_.observer->OnState(name_, *state_);
  home_.observer->AfterInstallation(name_);
}

void Replica::Apply(const raftpb::Entry& entry) {
  applied_index_ = entry.index();
  if (entry.type() == raftpb::EntryNormal) {
    state_->Apply(entry.index(), ChangesOf(entry.data(), *state_));
  } else {
    state_->Apply(entry.index(), {});
    SetMembers(raft_.ApplyConfChange(entry), entry.index());
  }
  home_.observer->OnEntry(name_, entry, members_);
  home_.observer->OnState(name_, *state_);
}

void Replica::SetMembers(const raftpb::ConfState& members, uint64_t index) {
  members_ = members;
  home_.network->SetMembers(name_.group, members, index);
  if (!home_.settings.passes_latest_members) return;
  raftpb::SnapshotMetadata latest;
  latest.set_index(index);
  *latest.mutable_conf_state() = members;
  std::ofstream(directory_ / "members") << latest.SerializeAsString();
}

void Replica::PassLatestMembers() {
  std::ifstream file(directory_ / "members");
  raftpb::SnapshotMetadata latest;
  if (file.is_open() && latest.ParseFromIstream(&file)) {
    home_.network->SetMembers(name_.group, latest.conf_state(), latest.index());
  }
}

}  // namespace hawser::etcd_raft
