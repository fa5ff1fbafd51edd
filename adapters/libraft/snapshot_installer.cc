#include "adapters/libraft/snapshot_installer.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "adapters/libraft/growing_buffer.h"
#include "base/log.h"

namespace hawser::libraft {
namespace {

// A limit against peers that send without end.
constexpr size_t kSnapshotBytesMax = size_t{64} << 30;

}  // namespace

// Collects the data of a snapshot in memory that libraft takes over.
class SnapshotInstaller::Writer final : public ContentWriter {
 public:
  Writer(OwnedRaftMessage message, SnapshotInstaller* installer)
      : message_(std::move(message)),
        installer_(installer),
        data_(&message_->install_snapshot.data, kSnapshotBytesMax) {}

  void Write(absl::string_view bytes, Lease lease, Done done) override {
    std::move(done)(Add(bytes));
  }

  void Finish(Done done) override { installer_->Add(std::move(message_), std::move(done)); }

 private:
  absl::Status Add(absl::string_view bytes) {
    const absl::Status status = installer_->Check(message_->install_snapshot.last_index);
    return status.ok() ? data_.Add(bytes) : status;
  }

  OwnedRaftMessage message_;
  SnapshotInstaller* const installer_;
  GrowingBuffer data_;
};

std::unique_ptr<ContentWriter> SnapshotInstaller::MakeWriter(const raft_message& message) {
  return std::make_unique<Writer>(OwnedRaftMessage(new raft_message(message)), this);
}

void SnapshotInstaller::Add(OwnedRaftMessage message, ContentWriter::Done done) {
  MakeRoom(message->install_snapshot.data.len);
  Install install;
  install.last_index = message->install_snapshot.last_index;
  install.message = std::move(message);
  install.done = std::move(done);
  installs_.push_back(std::move(install));
}

void SnapshotInstaller::MakeRoom(uint64_t bytes) {
  for (auto install = installs_.rbegin(); install != installs_.rend(); ++install) {
    if (install->message == nullptr) continue;
    bytes += install->message->install_snapshot.data.len;
    if (bytes <= waiting_bytes_max_) continue;
    install->message.reset();
    install->status = absl::ResourceExhaustedError(
        "a later snapshot needs its memory while libraft is busy (memory_bytes_max)");
  }
}

absl::Status SnapshotInstaller::Check(raft_index last_index) const {
  if (HandlesSnapshot(server()) || server().last_applied >= last_index ||
      SnapshotIndexOf(server()) < last_index) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      "libraft has failed to install this snapshot before; restart the server, or wait for a newer "
      "snapshot");
}

bool SnapshotInstaller::Pass(raft_io_recv_cb receive, Install* install) {
  install->status = Check(install->last_index);
  if (!install->status.ok()) {
    install->message.reset();
    return true;
  }
  raft_message message = *install->message;
  raft_install_snapshot& snapshot = message.install_snapshot;
  const raft_term term = server().current_term;
  if (snapshot.term < term) {
    // The sender does not lead any more, and libraft would reject the snapshot. A snapshot contains
    // only committed entries, so it is valid in every later term. libraft must confirm it to the
    // new leader.
    raft_id leader = 0;
    const char* address = nullptr;
    raft_leader(static_cast<raft*>(io_->data), &leader, &address);
    if (leader == 0) return false;
    if (leader == server().id) {
      install->status = absl::FailedPreconditionError("the server leads the cluster itself");
      install->message.reset();
      return true;
    }
    message.server_id = leader;
    snapshot.term = term;
  }
  message.server_address = members_->AddressOf(message.server_id);
  delete install->message.release();  // libraft frees the memory to which the message refers.
  receive(io_, &message);
  install->installing = HandlesSnapshot(server());
  return true;
}

absl::Status SnapshotInstaller::ResultOf(const Install& install) const {
  if (!install.status.ok()) return install.status;
  if (server().state == RAFT_UNAVAILABLE) {
    return absl::UnavailableError("libraft has stopped because of an error");
  }
  if (install.installing && server().last_applied < install.last_index) {
    return absl::InternalError("libraft cannot store or restore the snapshot");
  }
  return absl::OkStatus();
}

void SnapshotInstaller::Advance(raft_io_recv_cb receive) {
  while (!installs_.empty() && !HandlesSnapshot(server())) {
    if (installs_.front().message != nullptr) {
      if (!Pass(receive, &installs_.front())) return;
      continue;
    }
    Install install = std::move(installs_.front());
    installs_.pop_front();
    const absl::Status status = ResultOf(install);
    if (!status.ok() && failure_log_.ShouldLog(status.message())) {
      Log(LogLevel::kWarning, absl::StrCat("libraft: snapshot ", install.last_index,
                                           " was received but not installed: ", status.message()));
    }
    std::move(install.done)(status);
  }
}

}  // namespace hawser::libraft
