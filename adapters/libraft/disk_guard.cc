#include "adapters/libraft/disk_guard.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "adapters/libraft/leader_watch.h"
#include "adapters/libraft/write_queue.h"

namespace hawser::libraft {
namespace {

// True if libraft keeps its log and tries again when it cannot store a snapshot of its own.
#ifdef HAWSER_LIBRAFT_0_22
constexpr bool kRepeatsFailedSnapshot = false;
#else
constexpr bool kRepeatsFailedSnapshot = true;
#endif

// Gives `*own`, a snapshot that `server` has just taken, the last members that it covers, and keeps
// the result in `corrected`. Returns an error of libraft, or 0. libraft 0.22 can take a snapshot
// after it has applied a change of members, but before it has noted that the change is committed.
int CorrectMembers(const raft& server, const raft_snapshot** own, raft_snapshot* corrected) {
  const raft_index change = server.configuration_uncommitted_index;
  if (change <= (*own)->configuration_index || change > (*own)->index) return 0;
  *corrected = **own;
  corrected->configuration_index = change;
  raft_configuration* const members = &corrected->configuration;
  raft_configuration_init(members);
  *own = corrected;
  for (unsigned i = 0; i < server.configuration.n; ++i) {
    const raft_server& each = server.configuration.servers[i];
    if (const int status = raft_configuration_add(members, each.id, each.address, each.role)) {
      return status;
    }
  }
  return 0;
}

}  // namespace

struct DiskGuard::DiskAppend {
  raft_io_append request;
  DiskGuard* guard;
  raft_io_append* original;
  MemoryCharge charge;
};

struct DiskGuard::DiskPut {
  ~DiskPut() { raft_configuration_close(&corrected.configuration); }

  raft_io_snapshot_put request;
  DiskGuard* guard;
  raft_io_snapshot_put* original;
  bool replaces_log;
  raft_snapshot corrected;  // Owns its configuration, but not its data.
};

void DiskGuard::Check(absl::string_view action, int status) {
  if (status != 0) on_failure_(absl::StrCat("cannot ", action, ": ", DiskErrorOf(*disk_, status)));
}

int DiskGuard::SetTerm(raft_term term) {
  if (!failed()) Check("store the term", disk_->set_term(disk_, term));
  return term_status_;
}

int DiskGuard::SetVote(raft_id server) {
  if (!failed()) Check("store the vote", disk_->set_vote(disk_, server));
  return 0;
}

int DiskGuard::Truncate(raft_index index) {
  if (!failed()) Check("truncate the log", disk_->truncate(disk_, index));
  return 0;
}

int DiskGuard::Append(raft_io_append* request, const raft_entry* entries, unsigned n,
                      raft_io_append_cb callback) {
  request->cb = callback;
  const auto done = [](raft_io_append* written, int status) {
    const std::unique_ptr<DiskAppend> ended(static_cast<DiskAppend*>(written->data));
    --ended->guard->open_appends_;
    ended->guard->EndAppend(ended->original, status);
  };
  auto append = std::make_unique<DiskAppend>();
  *append = {{append.get(), nullptr}, this, request, network_->received_entries()};
  const int status =
      failed() ? int{RAFT_IOERR} : disk_->append(disk_, &append->request, entries, n, done);
  if (status == RAFT_INVALID) return status;
  if (status == 0) {
    ++open_appends_;
    append.release();  // NOLINT(bugprone-unused-return-value): `done` has it.
  } else {
    EndAppend(request, status);
  }
  return 0;
}

void DiskGuard::EndAppend(raft_io_append* request, int status) {
  Check("write the log", status);
  failed() ? withheld_appends_.push_back(request) : request->cb(request, 0);
}

int DiskGuard::PutSnapshot(unsigned trailing, raft_io_snapshot_put* request,
                           const raft_snapshot* snapshot, raft_io_snapshot_put_cb callback) {
  request->cb = callback;
  const auto done = [](raft_io_snapshot_put* written, int status) {
    const std::unique_ptr<DiskPut> ended(static_cast<DiskPut*>(written->data));
    ended->guard->EndPut(*ended, status);
  };
  auto put = std::make_unique<DiskPut>();
  *put = {{put.get(), nullptr}, this, request, trailing == 0, {}};
  int status = failed() ? int{RAFT_IOERR} : 0;
  if (status == 0 && !put->replaces_log) {
    status = CorrectMembers(*static_cast<const raft*>(io_->data), &snapshot, &put->corrected);
  }
  if (status == 0) status = disk_->snapshot_put(disk_, trailing, &put->request, snapshot, done);
  if (status == 0) {
    put.release();  // NOLINT(bugprone-unused-return-value): `done` has it.
  } else {
    Check("store a snapshot", status);
    withheld_puts_.push_back(request);
  }
  return 0;
}

void DiskGuard::EndPut(const DiskPut& put, int status) {
  if (status != 0 && status != RAFT_CANCELED) {
    const std::string why = absl::StrCat("cannot store a snapshot: ", raft_strerror(status));
    if (put.replaces_log || !kRepeatsFailedSnapshot) {
      on_failure_(why);
    } else if (snapshot_log_.ShouldLog(why)) {
      network_->LogError(absl::StrCat(why, "; the log grows until the disk takes one"));
    }
  }
  failed() ? withheld_puts_.push_back(put.original) : put.original->cb(put.original, status);
}

// libraft has no function for this, so it gets the heartbeat of a later term. Version 0.15 becomes
// RAFT_UNAVAILABLE because it cannot store that term. Version 0.22 never has this state.
void DiskGuard::StopServer(raft_io_recv_cb receive) {
  auto* const server = static_cast<raft*>(io_->data);
  raft_message heartbeat{};
  heartbeat.type = RAFT_IO_APPEND_ENTRIES;
  heartbeat.server_id = server->id;
  heartbeat.server_address = server->address;
  heartbeat.append_entries = {};
  heartbeat.append_entries.term = server->current_term + 1;
#ifdef HAWSER_LIBRAFT_0_22
  receive(io_, &heartbeat);
  --server->current_term;
  ForgetLeader(server);
#else
  term_status_ = RAFT_IOERR;
  receive(io_, &heartbeat);
#endif
}

void DiskGuard::ReleaseWrites() {
#ifdef HAWSER_LIBRAFT_0_22
  constexpr int kStatus = RAFT_CANCELED;
#else
  // A closed server only frees the entries. After each error, it would also truncate its log.
  constexpr int kStatus = 0;
#endif
  for (raft_io_append* append : std::exchange(withheld_appends_, {})) append->cb(append, kStatus);
  for (raft_io_snapshot_put* put : std::exchange(withheld_puts_, {})) put->cb(put, RAFT_CANCELED);
}

}  // namespace hawser::libraft
