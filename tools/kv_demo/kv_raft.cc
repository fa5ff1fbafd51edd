// The Raft server of a KvServer, and its state machine.

#include <limits>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "tools/kv_demo/kv_server.h"

namespace hawser::kv {

absl::Status KvServer::OpenRaft() {
  fsm_.version = 3;
  fsm_.data = this;
  fsm_.apply = &KvServer::Apply;
  fsm_.snapshot = &KvServer::BeginSnapshot;
  fsm_.snapshot_async = &KvServer::WriteSnapshot;
  fsm_.snapshot_finalize = &KvServer::EndSnapshot;
  fsm_.restore = &KvServer::Restore;
  if (libraft::InitRaftIo(&io_, &loop_, options_.directory.c_str(), options_.io) != 0) {
    return absl::InternalError(io_.errmsg);
  }
  const std::string& address = options_.members.at(options_.id).raft_address;
  if (raft_init(&raft_, &io_, &fsm_, options_.id, address.c_str()) != 0) {
    return absl::InternalError(raft_errmsg(&raft_));
  }
  raft_.data = this;
  if (absl::Status status = ServePuts(); !status.ok()) return status;
  raft_set_pre_vote(&raft_, true);
  raft_set_snapshot_threshold(&raft_, options_.snapshot_entries);
  raft_set_snapshot_trailing(&raft_, options_.snapshot_entries / 4);
  if (absl::Status status = options_.bootstrap ? Bootstrap() : absl::OkStatus(); !status.ok()) {
    return status;
  }
  if (raft_start(&raft_) != 0) return absl::InternalError(raft_errmsg(&raft_));
  if (raft_.configuration.n == 0) {
    Log(LogLevel::kWarning,
        absl::StrCat(options_.directory, " has no data, so this server waits for a leader; ",
                     "the servers of a new cluster need --bootstrap"));
  }
  return absl::OkStatus();
}

absl::Status KvServer::Bootstrap() {
  raft_configuration configuration;
  raft_configuration_init(&configuration);
  for (const auto& [id, member] : options_.members) {
    if (raft_configuration_add(&configuration, id, member.raft_address.c_str(), RAFT_VOTER) != 0) {
      return absl::InvalidArgumentError(
          absl::StrCat("server ", id, " has the same address as another server"));
    }
  }
  const int status = raft_bootstrap(&raft_, &configuration);
  raft_configuration_close(&configuration);
  if (status == RAFT_CANTBOOTSTRAP) {
    Log(LogLevel::kWarning, "--bootstrap is ignored, because the directory has data; remove it");
  } else if (status != 0) {
    return absl::InternalError(io_.errmsg);
  }
  return absl::OkStatus();
}

int KvServer::Apply(raft_fsm* fsm, const raft_buffer* buffer, void** result) {
  *result = nullptr;
  const absl::string_view command(static_cast<const char*>(buffer->base), buffer->len);
  auto* const self = static_cast<KvServer*>(fsm->data);
  std::string id;
  if (!self->store_.Apply(command, &id)) return RAFT_MALFORMED;
  // libraft counts an entry as applied after this function.
  if (!id.empty()) self->recent_puts()->Add(id, raft_last_applied(&self->raft_) + 1);
  return 0;
}

int KvServer::BeginSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count) {
  auto* const self = static_cast<KvServer*>(fsm->data);
  self->snapshot_ = std::make_unique<Snapshot>();
  self->snapshot_->store = self->store_;
  return 0;
}

int KvServer::WriteSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count) {
  Snapshot* const snapshot = static_cast<KvServer*>(fsm->data)->snapshot_.get();
  snapshot->bytes = snapshot->store.Snapshot();
  // Restore would refuse a larger snapshot, and libraft deletes the entries before a snapshot.
  if (snapshot->bytes.size() > std::numeric_limits<int>::max()) return RAFT_TOOBIG;
  snapshot->buffer = {&snapshot->bytes[0], snapshot->bytes.size()};
  *buffers = &snapshot->buffer;
  *count = 1;
  return 0;
}

int KvServer::EndSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count) {
  static_cast<KvServer*>(fsm->data)->snapshot_.reset();
  return 0;
}

int KvServer::Restore(raft_fsm* fsm, raft_buffer* buffer) {
  const absl::string_view snapshot(static_cast<const char*>(buffer->base), buffer->len);
  auto* const self = static_cast<KvServer*>(fsm->data);
  if (!self->store_.Restore(snapshot)) return RAFT_MALFORMED;
  self->restored_ = true;
  raft_free(buffer->base);
  return 0;
}

}  // namespace hawser::kv
