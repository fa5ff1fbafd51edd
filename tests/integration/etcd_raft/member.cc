#include "tests/integration/etcd_raft/member.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace hawser::etcd_raft {

Member::Member(const Options& options, const std::string& log, const RaftConfig& config,
               const Ids& first_voters, const std::set<NodeId>& removed)
    : id_(options.node_id),
      raft_(id_, log, config),
      members_(StateOf(first_voters)),
      network_(Callbacks()) {
  HAWSER_CHECK(network_.Start(options, {}, removed).ok());
  if (const raftpb::Snapshot snapshot = raft_.Snapshot(); snapshot.metadata().index() != 0) {
    Load(snapshot);
    return;
  }
  network_.SetMembers(members_, /*index=*/0);
  if (raft_.Status().last_index == 0 && !first_voters.empty()) {
    raft_.Bootstrap(first_voters);
    HandleReadies();
  }
}

Member::~Member() = default;

void Member::Turn() {
  network_.Deliver();
  HandleReadies();
}

void Member::HandleReadies() {
  bool has_installed = false;
  while (std::optional<Ready> ready = raft_.TakeReady()) {
    raft_.SaveReady();
    if (ready->snapshot.has_value()) {
      Load(*ready->snapshot);
      has_installed = true;
    }
    for (const raftpb::Message& message : ready->messages) {
      if (message.type() == raftpb::MsgSnap) ++events_.snapshots_sent;
    }
    network_.Send(std::move(ready->messages));
    for (const raftpb::Entry& entry : ready->committed_entries) Apply(entry);
    raft_.Advance();
  }
  if (has_installed && after_snapshot_) std::exchange(after_snapshot_, nullptr)();
}

void Member::Compact() {
  raft_.CreateSnapshot(applied_index_, members_, state_);
  raft_.Compact(applied_index_);
}

void Member::StepResponse(raftpb::MessageType type, uint64_t from, uint64_t term) {
  raftpb::Message response;
  response.set_type(type);
  response.set_from(from);
  response.set_to(id_);
  response.set_term(term);
  raft_.Step(response);
}

bool Member::HasAppliedAll() {
  HandleReadies();  // The last index counts only saved entries.
  return applied_index_ == raft_.Status().last_index;
}

RaftCallbacks<raftpb::Message> Member::Callbacks() {
  RaftCallbacks<raftpb::Message> callbacks;
  callbacks.step = [this](const raftpb::Message& message) {
    for (const raftpb::Entry& entry : message.entries()) {
      events_.received_bytes += entry.data().size();
    }
    raft_.Step(message);
  };
  callbacks.report_unreachable = [this](uint64_t peer) {
    events_.unreachable.insert(peer);
    raft_.ReportUnreachable(peer);
  };
  callbacks.report_snapshot = [this](uint64_t peer, bool succeeded) {
    events_.snapshot_results.push_back(succeeded);
    raft_.ReportSnapshot(peer, succeeded);
  };
  callbacks.on_removed = [this] { ++events_.removals; };
  return callbacks;
}

void Member::Load(const raftpb::Snapshot& snapshot) {
  state_ = snapshot.data();
  applied_index_ = snapshot.metadata().index();
  members_ = snapshot.metadata().conf_state();
  network_.SetMembers(members_, applied_index_);
}

void Member::Apply(const raftpb::Entry& entry) {
  applied_index_ = entry.index();
  if (entry.type() != raftpb::EntryNormal) {
    members_ = raft_.ApplyConfChange(entry);
    network_.SetMembers(members_, applied_index_);
  } else if (!entry.data().empty()) {
    absl::StrAppend(&state_, entry.data().size(), ":", entry.data());
  }
}

}  // namespace hawser::etcd_raft
