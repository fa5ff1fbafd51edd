// The member program for C-Raft. See docs/internals/situations.md.

#include "tests/situations/member.h"

#include <malloc.h>

#include <csignal>
#include <functional>
#include <limits>
#include <memory>
#include <optional>
#include <utility>

#include "hawser/adapters/libraft/raft_io.h"
#include "hawser/transport/transport.h"
#include "tests/situations/entries.h"
#include "tests/situations/libraft/memory_log.h"
#include "tests/situations/libraft/slow_disk.h"

// tools/benchmark builds Hawser without the admin server, which would double the time.
#ifndef MEMBER_WITHOUT_ADMIN
#include "hawser/admin/admin_server.h"
#endif

namespace hawser::situations {
namespace {

constexpr int kElectionMs = 1000;
// libraft waits this long before it sends an interrupted snapshot again. Its default is 30 s.
constexpr unsigned kInstallSnapshotMs = 5000;
constexpr unsigned kNever = std::numeric_limits<unsigned>::max();
constexpr unsigned kTrailingEntries = 2;
constexpr uint64_t kSnapshotPollMs = 10;

void Finish(const Request& request, int status) {
  if (status == 0) return request.Succeed();
  request.Fail(raft_strerror(status));
}

// Returns the role of `id` in the configuration of `server`, or -1 if it is no member.
int RoleOf(const raft& server, raft_id id) {
  for (unsigned i = 0; i < server.configuration.n; ++i) {
    if (server.configuration.servers[i].id == id) return server.configuration.servers[i].role;
  }
  return -1;
}

// Executes a request `write` or `load`. Lives until its last proposal has ended, and then responds.
class Load : public std::enable_shared_from_this<Load> {
 public:
  Load(raft* server, const Request& request)
      : server_(server), request_(request), workload_(request), bytes_(request.number(2)) {}
  ~Load() { status_ == 0 ? request_.Succeed(workload_.response()) : Finish(request_, status_); }

  static inline bool refused = false;  // True while the member hands over its leadership.

  // Proposes the next entry, and another one when that is committed.
  void Propose() {
    const std::optional<Workload::Entry> entry = workload_.Begin();
    if (entry && refused) status_ = RAFT_SHUTDOWN;
    if (!entry || status_ != 0) return;
    const raft_buffer buffer{raft_malloc(bytes_), bytes_};
    FillEntry(entry->number, buffer.base, bytes_);
    auto* const proposal = new Proposal{{}, *entry, shared_from_this()};
    proposal->request.data = proposal;
    status_ = raft_apply(server_, &proposal->request, &buffer, 1, &OnEnd);
    if (status_ == 0) return;
    raft_free(buffer.base);
    delete proposal;
  }

 private:
  struct Proposal {
    struct raft_apply request;
    Workload::Entry entry;
    std::shared_ptr<Load> load;
  };

  static void OnEnd(struct raft_apply* request, int status, void*) {
    const std::unique_ptr<Proposal> proposal(static_cast<Proposal*>(request->data));
    if (status != 0) proposal->load->status_ = status;
    proposal->load->workload_.End(proposal->entry);
    proposal->load->Propose();
  }

  raft* const server_;
  const Request request_;
  Workload workload_;
  const size_t bytes_;
  int status_ = 0;
};

// Starts a change of the configuration with `start`, and passes its result to `done`.
void Change(const std::function<int(raft_change*, raft_change_cb)>& start,
            std::function<void(int)> done) {
  struct Pending {
    raft_change request;
    std::function<void(int)> done;
  };
  const raft_change_cb on_end = [](raft_change* request, int status) {
    const std::unique_ptr<Pending> pending(static_cast<Pending*>(request->data));
    pending->done(status);
  };
  auto* const pending = new Pending{{}, std::move(done)};
  pending->request.data = pending;
  if (const int status = start(&pending->request, on_end); status != 0) {
    on_end(&pending->request, status);
  }
}

// The server with its state machine. There is one per process, on the thread of the loop.
class Member {
 public:
  explicit Member(CommandLine command_line) : command_line_(std::move(command_line)) {}

  // Returns when the server is closed, after the end of the input or SIGTERM.
  void Run() {
    OpenIo();
    OpenRaft();
    uv_timer_init(loop_, &snapshot_timer_);
    snapshot_timer_.data = this;
    ReadRequests();
    uv_signal_init(loop_, &terminate_);
    terminate_.data = this;
    const auto on_signal = [](uv_signal_t* signal, int) { Of(signal)->HandOver(); };
    uv_signal_start(&terminate_, on_signal, SIGTERM);
    uv_run(loop_, UV_RUN_DEFAULT);
    if (has_stopped_) Die("libraft has stopped");
  }

 private:
  template <typename Owner>
  static Member* Of(Owner* owner) {
    return static_cast<Member*>(owner->data);
  }

  void OpenIo();
  void OpenRaft();
  void Bootstrap();
  void ReadRequests();
  void OnInput(const char* bytes, size_t count);
  void Handle(const Request& request);
  void Length(const Request& request);
  void Add(const Request& request);
  void FinishChange(const Request& request, int status, bool is_in_configuration) const;
  void Remove(const Request& request);
  void Snapshot(const Request& request);
  void Trim(const Request& request);
  void Links(const Request& request);
  void Lost(const Request& request);
  void HandOver();
  // Closes the input, and then the server, outside of the callbacks of libraft.
  void Stop();
  void Close();

  static int Apply(raft_fsm* fsm, const raft_buffer* entry, void** result);
  static int TakeSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count);
  static int Restore(raft_fsm* fsm, raft_buffer* snapshot);

  const CommandLine command_line_;
  uv_loop_t* const loop_ = uv_default_loop();
  uv_pipe_t input_{};
  uv_signal_t terminate_{};
  struct raft_barrier barrier_ = {};
  struct raft_transfer transfer_ = {};
  std::string unread_;
  raft_uv_transport tcp_{};
  raft_io io_{};
  raft_fsm fsm_{};
  raft raft_{};
  SlowDisk disk_;
  MemoryLog memory_log_;
  std::shared_ptr<void> admin_;
  std::vector<uint64_t> history_;
  uv_timer_t snapshot_timer_{};
  std::optional<Request> snapshot_request_;
  raft_index snapshot_index_min_ = 0;
  size_t ballast_mib_ = 0;
  bool has_stopped_ = false;
};

// Sets TCP_NODELAY on the connections that `tcp` opens, which carry all messages of this server.
void ConnectWithoutDelay(raft_uv_transport* tcp) {
  static const auto connect = tcp->connect;
  static raft_uv_connect_cb on_connected;  // raft_uv has only one.
  tcp->connect = [](raft_uv_transport* transport, raft_uv_connect* request, raft_id id,
                    const char* address, raft_uv_connect_cb callback) {
    on_connected = callback;
    const auto tune = [](raft_uv_connect* ended, uv_stream_t* stream, int status) {
      if (status == 0) uv_tcp_nodelay(reinterpret_cast<uv_tcp_t*>(stream), 1);
      on_connected(ended, stream, status);
    };
    return connect(transport, request, id, address, tune);
  };
}

void Member::OpenIo() {
  const char* const directory = command_line_.directory.c_str();
  raft_io* disk = &io_;
  if (command_line_.over_hawser) {
    libraft::RaftIoOptions options;
    command_line_.Configure(&options.transport);
    if (const std::string limit = FromEnvironment("MEMBER_APPEND_BYTES"); !limit.empty()) {
      options.append_bytes_max = static_cast<uint32_t>(std::stoul(limit));
    }
    if (libraft::InitRaftIo(&io_, loop_, directory, options) != 0) Die(io_.errmsg);
    disk = libraft::DiskOf(&io_);
  } else {
    libraft::SetVersion(&tcp_);
    raft_uv_tcp_init(&tcp_, loop_);
    raft_uv_tcp_set_bind_address(&tcp_, command_line_.listen_address().c_str());
    if (command_line_.is_tuned) ConnectWithoutDelay(&tcp_);
    if (raft_uv_init(&io_, loop_, directory, &tcp_) != 0) Die(io_.errmsg);
  }
  disk_.Install(disk, loop_, SyncDelay());
  if (command_line_.log == "memory") memory_log_.Install(disk, loop_);
}

void Member::OpenRaft() {
  fsm_.version = 1;
  fsm_.data = this;
  fsm_.apply = &Apply;
  fsm_.snapshot = &TakeSnapshot;
  fsm_.restore = &Restore;
  if (raft_init(&raft_, &io_, &fsm_, command_line_.id, command_line_.address.c_str()) != 0) {
    Die(raft_errmsg(&raft_));
  }
  raft_.data = this;
  raft_set_pre_vote(&raft_, true);
  const int election_ms = CommandLine::election_ms().value_or(kElectionMs);
  raft_set_election_timeout(&raft_, static_cast<unsigned>(election_ms));
  raft_set_install_snapshot_timeout(&raft_, kInstallSnapshotMs);
  raft_set_snapshot_threshold(&raft_, kNever);
  raft_set_snapshot_trailing(&raft_, kTrailingEntries);
  if (command_line_.founds) Bootstrap();
  if (raft_start(&raft_) != 0) Die(raft_errmsg(&raft_));
#ifndef MEMBER_WITHOUT_ADMIN
  if (!command_line_.over_hawser) return;
  admin::AdminOptions options;
  options.listen_address = command_line_.admin_address();
  options.change_token_file = FurtherOptions()[kTokenOption];
  admin_ = admin::AdminServer::Start(libraft::TransportOf(&io_), options).value();
#endif
}

void Member::Bootstrap() {
  raft_configuration configuration;
  raft_configuration_init(&configuration);
  for (const auto& [id, address] : command_line_.members) {
    raft_configuration_add(&configuration, id, address.c_str(), RAFT_VOTER);
  }
  if (raft_bootstrap(&raft_, &configuration) != 0) Die(io_.errmsg);
  raft_configuration_close(&configuration);
}

void Member::ReadRequests() {
  const auto provide = [](uv_handle_t*, size_t, uv_buf_t* buffer) {
    static char bytes[4096];
    *buffer = uv_buf_init(bytes, sizeof bytes);
  };
  const auto on_read = [](uv_stream_t* input, ssize_t count, const uv_buf_t* buffer) {
    if (count < 0) return Of(input)->Stop();
    Of(input)->OnInput(buffer->base, static_cast<size_t>(count));
  };
  uv_pipe_init(loop_, &input_, 0);
  input_.data = this;
  uv_pipe_open(&input_, 0);
  uv_read_start(reinterpret_cast<uv_stream_t*>(&input_), provide, on_read);
}

void Member::OnInput(const char* bytes, size_t count) {
  unread_.append(bytes, count);
  for (size_t end; (end = unread_.find('\n')) != std::string::npos; unread_.erase(0, end + 1)) {
    Handle(Request(unread_.substr(0, end)));
  }
}

void Member::Handle(const Request& request) {
  const std::string& command = request.command();
  if (command == "status") {
    if (raft_state(&raft_) == RAFT_UNAVAILABLE) {
      has_stopped_ = true;
      request.Fail("libraft has stopped");
      return Stop();
    }
    request.Succeed({raft_state(&raft_) == RAFT_LEADER, raft_.current_term, history_.size()});
  } else if (command == "history") {
    request.Succeed(history_);
  } else if (command == "length") {
    Length(request);
  } else if (command == "write" || command == "load") {
    const auto load = std::make_shared<Load>(&raft_, request);
    for (uint64_t clients = request.number(3); clients > 0; --clients) load->Propose();
  } else if (command == "add") {
    Add(request);
  } else if (command == "remove") {
    Remove(request);
  } else if (command == "snapshot") {
    Snapshot(request);
  } else if (command == "disk") {
    disk_.SetDelay(request.number(0));
    request.Succeed();
  } else if (command == "trim") {
    Trim(request);
  } else if (command == "links" && command_line_.over_hawser) {
    Links(request);
  } else if (command == "lost" && command_line_.over_hawser) {
    Lost(request);
  } else {
    request.Refuse();
  }
}

void Member::Length(const Request& request) {
  struct Pending {
    struct raft_barrier barrier;
    Request request;
    const Member* member;
  };
  const raft_barrier_cb on_end = [](struct raft_barrier* barrier, int status) {
    const std::unique_ptr<Pending> pending(static_cast<Pending*>(barrier->data));
    if (status != 0) return Finish(pending->request, status);
    pending->request.Succeed({pending->member->history_.size()});
  };
  auto* const pending = new Pending{{}, request, this};
  pending->barrier.data = pending;
  const int status =
      Load::refused ? RAFT_SHUTDOWN : raft_barrier(&raft_, &pending->barrier, on_end);
  if (status != 0) on_end(&pending->barrier, status);
}

void Member::Add(const Request& request) {
  const raft_id id = request.number(0);
  const auto add = [&](raft_change* change, raft_change_cb done) {
    return raft_add(&raft_, change, id, request.text(1).c_str(), done);
  };
  const auto promote = [this, id](raft_change* change, raft_change_cb done) {
    return raft_assign(&raft_, change, id, RAFT_VOTER, done);
  };
  // The two errors mean that an earlier attempt has succeeded.
  Change(add, [this, id, promote, request](int added) {
    if (added != 0 && added != RAFT_DUPLICATEID) return Finish(request, added);
    Change(promote, [this, id, request](int status) {
      FinishChange(request, status == RAFT_BADROLE ? 0 : status, RoleOf(raft_, id) == RAFT_VOTER);
    });
  });
}

void Member::Remove(const Request& request) {
  const auto remove = [&](raft_change* change, raft_change_cb done) {
    return raft_remove(&raft_, change, request.number(0), done);
  };
  Change(remove, [this, request](int status) {
    FinishChange(request, status == RAFT_BADID ? 0 : status, RoleOf(raft_, request.number(0)) < 0);
  });
}

// libraft reports success when it applies any configuration, also an earlier one after a restart.
void Member::FinishChange(const Request& request, int status, bool is_in_configuration) const {
  const bool is_done = is_in_configuration && raft_.configuration_uncommitted_index == 0;
  if (status == 0 && !is_done) return request.Fail("the change is not committed");
  Finish(request, status);
}

// libraft has no function for this. It takes a snapshot when it applies the next entry.
void Member::Snapshot(const Request& request) {
  if (snapshot_request_) snapshot_request_->Fail("another request has replaced this one");
  snapshot_request_ = request;
  snapshot_index_min_ = raft_last_applied(&raft_) + 1;
  ballast_mib_ = request.number(0);
  raft_set_snapshot_threshold(&raft_, 1);
  const auto poll = [](uv_timer_t* timer) {
    Member* const self = Of(timer);
    if (libraft::SnapshotIndexOf(self->raft_) < self->snapshot_index_min_) return;
    if (libraft::HandlesSnapshot(self->raft_)) return;
    uv_timer_stop(timer);
    std::exchange(self->snapshot_request_, std::nullopt)->Succeed();
  };
  uv_timer_start(&snapshot_timer_, poll, kSnapshotPollMs, kSnapshotPollMs);
}

void Member::Trim(const Request& request) {
  malloc_trim(0);
  uint64_t handles = 0;
  const auto count = [](uv_handle_t*, void* sum) { ++*static_cast<uint64_t*>(sum); };
  uv_walk(loop_, count, &handles);
  request.Succeed({handles});
}

void Member::Links(const Request& request) {
  uint64_t over_rdma = 0;
  uint64_t over_grpc = 0;
  for (const PeerStatus& peer : libraft::TransportOf(&io_)->Describe().peers) {
    if (peer.link == LinkKind::kRdma) ++over_rdma;
    if (peer.link == LinkKind::kGrpc) ++over_grpc;
  }
  request.Succeed({over_rdma, over_grpc});
}

void Member::Lost(const Request& request) {
  uint64_t messages = 0;
  for (const PeerStatus& peer : libraft::TransportOf(&io_)->Describe().peers) {
    messages += peer.ledger.lost_total().messages;
  }
  request.Succeed({messages});
}

// A follower ignores a transfer while it lacks entries, so a barrier completes them first.
void Member::HandOver() {
  if (std::exchange(Load::refused, true)) return;
  barrier_.data = this;
  transfer_.data = this;
  const auto on_barrier = [](struct raft_barrier* barrier, int status) {
    Member* const self = Of(barrier);
    const auto on_transfer = [](struct raft_transfer* transfer) { Of(transfer)->Stop(); };
    if (status == 0) status = raft_transfer(&self->raft_, &self->transfer_, 0, on_transfer);
    if (status != 0) self->Stop();
  };
  if (raft_barrier(&raft_, &barrier_, on_barrier) != 0) Stop();
}

void Member::Stop() {
  auto* const input = reinterpret_cast<uv_handle_t*>(&input_);
  if (uv_is_closing(input) == 0) uv_close(input, [](uv_handle_t* closed) { Of(closed)->Close(); });
}

void Member::Close() {
  uv_close(reinterpret_cast<uv_handle_t*>(&terminate_), nullptr);
  uv_close(reinterpret_cast<uv_handle_t*>(&snapshot_timer_), nullptr);
  admin_.reset();
  disk_.Close();
  memory_log_.Close();
  raft_close(&raft_, [](raft* closed) {
    if (Of(closed)->command_line_.over_hawser) libraft::CloseRaftIo(&Of(closed)->io_);
  });
}

int Member::Apply(raft_fsm* fsm, const raft_buffer* entry, void** result) {
  *result = nullptr;
  Member* const self = Of(fsm);
  const bool is_measured = self->command_line_.is_measured();
  self->history_.push_back(is_measured ? 0 : NumberOf(entry->base, entry->len));
  ReportFields(raft_last_applied(&self->raft_) + 1, {{"data", self->history_.back()}});
  return 0;
}

int Member::TakeSnapshot(raft_fsm* fsm, raft_buffer** buffers, unsigned* count) {
  Member* const self = Of(fsm);
  if (raft_last_applied(&self->raft_) >= self->snapshot_index_min_) {
    raft_set_snapshot_threshold(&self->raft_, kNever);
  }
  const std::string snapshot = EncodeSnapshot(self->history_, self->ballast_mib_);
  *count = 1;
  *buffers = static_cast<raft_buffer*>(raft_malloc(sizeof(raft_buffer)));
  **buffers = {raft_malloc(snapshot.size()), snapshot.size()};
  std::memcpy((*buffers)->base, snapshot.data(), snapshot.size());
  return 0;
}

int Member::Restore(raft_fsm* fsm, raft_buffer* snapshot) {
  Of(fsm)->history_ = DecodeSnapshot(static_cast<const char*>(snapshot->base), snapshot->len);
  raft_free(snapshot->base);
  return 0;
}

}  // namespace
}  // namespace hawser::situations

// NOLINTNEXTLINE(bugprone-exception-escape): wrong arguments end the program in this way.
int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGXFSZ, SIG_IGN);
  hawser::situations::Member({argc, argv}).Run();
  return 0;
}
