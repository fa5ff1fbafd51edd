// How the leader executes puts.

#include <cstring>
#include <memory>
#include <optional>
#include <utility>

#include "tools/kv_demo/kv_server.h"
#include "tools/kv_demo/put_id.h"
#include "transport/typed_call.h"

namespace hawser::kv {
namespace {

// Returns a PutEnd that responds to a call.
PutEnd RespondWith(TypedResponder<PutDone> responder) {
  return [shared = std::make_shared<TypedResponder<PutDone>>(std::move(responder))](
             CallStatus status, absl::string_view text, uint64_t index) {
    if (status != CallStatus::kOk) return std::move(*shared).Fail(status, text);
    PutDone done;
    done.set_index(index);
    std::move(*shared).Reply(done);
  };
}

}  // namespace

// A put that libraft works on.
struct KvServer::Proposal {
  KvServer* server = nullptr;
  PutOnce request;
  PutEnd end;
  // The server has applied the entries of earlier terms that can contain the put, if this is its
  // present term.
  raft_term checked_term = 0;
  uint64_t begin_ns = 0;
  struct raft_barrier barrier = {};
  struct raft_apply apply = {};
};

absl::Status KvServer::ServePuts() {
  Transport* const transport = libraft::TransportOf(&io_);
  absl::Status status = RegisterTyped<Put, PutDone>(
      transport, kPutEndpoint,
      [this](const Caller&, const Put& put, TypedResponder<PutDone> responder) {
        PutOnce request;
        *request.mutable_put() = put;
        request.mutable_put()->clear_id();
        Execute(request, RespondWith(std::move(responder)));
      });
  status.Update(RegisterTyped<PutOnce, PutDone>(
      transport, kPutOnceEndpoint,
      [this](const Caller&, const PutOnce& request, TypedResponder<PutDone> responder) {
        Execute(request, RespondWith(std::move(responder)));
      }));
  return status;
}

void KvServer::Execute(const PutOnce& request, PutEnd end) {
  const std::string& id = request.put().id();
  if (id.size() > kPutIdBytes) return end(CallStatus::kRequestError, "the id is too long", 0);
  if (closing_) return end(CallStatus::kNotSent, raft_strerror(RAFT_SHUTDOWN), 0);
  if (raft_state(&raft_) != RAFT_LEADER || raft_.current_term < request.first_term()) {
    return end(CallStatus::kNotSent, raft_strerror(RAFT_NOTLEADER), 0);
  }
  if (!id.empty() && !proposed_ids_.insert(id).second) {
    return end(CallStatus::kServerError, "an earlier attempt has not ended yet", 0);
  }
  Continue(new Proposal{this, request, std::move(end), request.first_term(), uv_hrtime()});
}

void KvServer::Continue(Proposal* proposal) {
  const Put& put = proposal->request.put();
  if (put.id().empty()) return Propose(proposal);
  // After a barrier, each entry of an earlier term is applied, or never will be.
  if (std::exchange(proposal->checked_term, raft_.current_term) != raft_.current_term) {
    proposal->barrier.data = proposal;
    const auto done = [](struct raft_barrier* barrier, int status) {
      auto* const waiting = static_cast<Proposal*>(barrier->data);
      if (status == 0) return waiting->server->Continue(waiting);
      waiting->server->End(waiting, CallStatus::kNotSent, raft_strerror(status));
    };
    const int status = raft_barrier(&raft_, &proposal->barrier, done);
    if (status != 0) End(proposal, CallStatus::kNotSent, raft_strerror(status));
    return;
  }
  const std::optional<uint64_t> index =
      recent_puts()->Find(put.id(), proposal->request.after_index());
  if (!index.has_value()) return End(proposal, CallStatus::kRequestError, "the put is too old");
  *index == 0 ? Propose(proposal) : End(proposal, CallStatus::kOk, "", *index);
}

void KvServer::Propose(Proposal* proposal) {
  const Put& put = proposal->request.put();
  const std::string command = KvStore::PutCommand(put.key(), put.value(), put.id());
  const raft_buffer buffer{raft_malloc(command.size()), command.size()};
  std::memcpy(buffer.base, command.data(), command.size());
  proposal->apply.data = proposal;
  const auto done = [](struct raft_apply* apply, int status, void*) {
    auto* const ended = static_cast<Proposal*>(apply->data);
    KvServer* const self = ended->server;
    self->commit_times_.Add(static_cast<int64_t>(uv_hrtime() - ended->begin_ns));
    if (status != 0) return self->End(ended, CallStatus::kServerError, raft_strerror(status));
    self->End(ended, CallStatus::kOk, "", apply->index);
  };
  const int status =
      closing_ ? int{RAFT_SHUTDOWN} : raft_apply(&raft_, &proposal->apply, &buffer, 1, done);
  if (status == 0) return;
  raft_free(buffer.base);
  const bool may_pass = status == RAFT_NOTLEADER || status == RAFT_SHUTDOWN;
  End(proposal, may_pass ? CallStatus::kNotSent : CallStatus::kServerError, raft_strerror(status));
}

void KvServer::End(Proposal* proposal, CallStatus status, absl::string_view text, uint64_t index) {
  const std::unique_ptr<Proposal> ended(proposal);
  proposed_ids_.erase(ended->request.put().id());
  ended->end(status, text, index);
}

RecentPuts* KvServer::recent_puts() {
  if (std::exchange(restored_, false)) recent_puts_.ForgetUpTo(libraft::SnapshotIndexOf(raft_));
  return &recent_puts_;
}

}  // namespace hawser::kv
