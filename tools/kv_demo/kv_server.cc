#include "tools/kv_demo/kv_server.h"

#include <netinet/in.h>

#include <csignal>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "adapters/libraft/hawser_raft_io.h"
#include "tools/kv_demo/kv.pb.h"

namespace hawser::kv {
namespace {

constexpr size_t kLineBytesMax = 2 * 1024 * 1024;
constexpr int kBacklog = 128;
constexpr uint64_t kDiskCheckMs = 100;
// How long the server waits for raft_uv to close a disk that has failed.
constexpr uint64_t kDiskCloseMs = 5000;

constexpr const char* kRoles[] = {"unavailable", "follower", "candidate", "leader"};

bool SocketAddress(const std::string& address, sockaddr_in* out) {
  const std::vector<std::string> parts = absl::StrSplit(address, ':');
  int port = 0;
  return parts.size() == 2 && absl::SimpleAtoi(parts[1], &port) &&
         uv_ip4_addr(parts[0].c_str(), port, out) == 0;
}

template <typename Handle>
uv_handle_t* Base(Handle* handle) {
  return reinterpret_cast<uv_handle_t*>(handle);
}

template <typename Handle>
uv_stream_t* Stream(Handle* handle) {
  return reinterpret_cast<uv_stream_t*>(handle);
}

Put PutOf(absl::string_view key, absl::string_view value) {
  Put put;
  put.set_key(key.data(), key.size());
  put.set_value(value.data(), value.size());
  return put;
}

}  // namespace

// A connection of a client. Deleted when the connection is closed and no request is pending.
struct KvServer::Client {
  KvServer* server;
  uv_tcp_t socket;
  uv_write_t write;
  std::string in;
  std::string out;
  bool asked = false;
  bool closed = false;

  void Close() {
    if (uv_is_closing(Base(&socket)) != 0) return;
    uv_close(Base(&socket), [](uv_handle_t* handle) {
      auto* const client = static_cast<Client*>(handle->data);
      client->closed = true;
      if (!client->asked) delete client;
    });
  }
};

struct KvServer::Read {
  struct raft_barrier request;
  Client* client;
  std::string key;
};

struct KvServer::Transfer {
  struct raft_transfer request;
  Client* client;
};

KvServer::KvServer(const KvServerOptions& options) : options_(options) {}

KvServer::~KvServer() = default;

absl::StatusOr<sockaddr_in> KvServer::ClientAddress() const {
  const std::string& text = options_.members.at(options_.id).client_address;
  sockaddr_in address;
  if (!SocketAddress(text, &address)) {
    return absl::InvalidArgumentError(absl::StrCat(text, " is not of the form IP:port"));
  }
  const bool is_loopback = ntohl(address.sin_addr.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
  if (!is_loopback && !options_.allow_any_client) {
    return absl::InvalidArgumentError(absl::StrCat(
        "everybody who reaches the client address ", text,
        " could read and write all keys; use a loopback address, or pass --allow_any_client"));
  }
  return address;
}

absl::Status KvServer::Run() {
  const absl::StatusOr<sockaddr_in> client_address = ClientAddress();
  if (!client_address.ok()) return client_address.status();
  signal(SIGPIPE, SIG_IGN);
  signal(SIGXFSZ, SIG_IGN);
  if (const int status = uv_loop_init(&loop_); status != 0) {
    return absl::InternalError(absl::StrCat("cannot create the event loop: ", uv_strerror(status)));
  }
  uv_timer_init(&loop_, &report_timer_);
  report_timer_.data = this;
  if (absl::Status status = OpenRaft(); !status.ok()) return status;
  if (absl::Status status = OpenAdmin(); !status.ok()) return status;
  if (absl::Status status = Listen(*client_address); !status.ok()) return status;
  forwarder_ = std::make_unique<PutForwarder>(
      &loop_, &raft_,
      [this](const PutOnce& request, PutEnd end) { Execute(request, std::move(end)); });
  uv_timer_init(&loop_, &disk_timer_);
  disk_timer_.data = this;
  const auto check = [](uv_timer_t* timer) { static_cast<KvServer*>(timer->data)->CheckDisk(); };
  uv_timer_start(&disk_timer_, check, kDiskCheckMs, kDiskCheckMs);
  uv_run(&loop_, UV_RUN_DEFAULT);
  uv_loop_close(&loop_);
  return disk_status_;
}

void KvServer::CheckDisk() {
  const char* const failure = hawser_raft_io_failure(&io_);
  if (failure == nullptr) return;
  disk_status_ = absl::InternalError(failure);
  const auto give_up = [](uv_timer_t* timer) { uv_stop(timer->loop); };
  uv_timer_start(&disk_timer_, give_up, kDiskCloseMs, 0);
  Stop();
}

absl::Status KvServer::OpenAdmin() {
  if (options_.admin.listen_address.empty()) return absl::OkStatus();
  absl::StatusOr<std::unique_ptr<admin::AdminServer>> server =
      admin::AdminServer::Start(libraft::TransportOf(&io_), options_.admin);
  if (!server.ok()) return server.status();
  admin_ = *std::move(server);
  constexpr uint64_t kReportMs = 1000;
  return uv_timer_start(
             &report_timer_,
             [](uv_timer_t* timer) { static_cast<KvServer*>(timer->data)->ReportStatus(); }, 0,
             kReportMs) == 0
             ? absl::OkStatus()
             : absl::InternalError("cannot start a timer");
}

void KvServer::ReportStatus() {
  const TimeHistogram commits = commit_times_.Since(reported_commit_times_);
  reported_commit_times_ = commit_times_;
  std::string text = absl::StrFormat("%s, term %d\napplied=%d\n", kRoles[raft_state(&raft_)],
                                     raft_.current_term, raft_last_applied(&raft_));
  if (commits.count() > 0) {
    absl::StrAppendFormat(&text, "commit_ms=%.1f\n",
                          static_cast<double>(commits.QuantileUs(0.5)) / 1000);
  }
  admin_->SetStatus(text);
}

absl::Status KvServer::Listen(const sockaddr_in& address) {
  const std::string& text = options_.members.at(options_.id).client_address;
  uv_tcp_init(&loop_, &listener_);
  listener_.data = this;
  int status = uv_tcp_bind(&listener_, reinterpret_cast<const sockaddr*>(&address), 0);
  if (status == 0) {
    status = uv_listen(Stream(&listener_), kBacklog, [](uv_stream_t* listener, int failed) {
      if (failed == 0) static_cast<KvServer*>(listener->data)->OnConnection();
    });
  }
  if (status != 0) return absl::UnavailableError(absl::StrCat(text, ": ", uv_strerror(status)));
  const std::pair<uv_signal_t*, int> signals[] = {{&interrupt_, SIGINT}, {&terminate_, SIGTERM}};
  for (const auto& [handle, number] : signals) {
    uv_signal_init(&loop_, handle);
    handle->data = this;
    uv_signal_start(
        handle, [](uv_signal_t* h, int) { static_cast<KvServer*>(h->data)->Stop(); }, number);
  }
  return absl::OkStatus();
}

void KvServer::Stop() {
  if (std::exchange(closing_, true)) return;
  handover_ = std::make_unique<Handover>(&loop_, &raft_, [this] { Close(); });
}

void KvServer::Close() {
  for (uv_handle_t* handle :
       {Base(&listener_), Base(&interrupt_), Base(&terminate_), Base(&report_timer_)}) {
    uv_close(handle, nullptr);
  }
  forwarder_->Close();
  admin_.reset();  // The transport ends with raft_close.
  raft_close(&raft_, [](raft* closed) {
    auto* const self = static_cast<KvServer*>(closed->data);
    self->CheckDisk();
    uv_close(Base(&self->disk_timer_), nullptr);
    libraft::CloseRaftIo(&self->io_);
    // Closes clients that have not sent a request yet, and clients that have not read the response.
    const auto hang_up = [](uv_handle_t* handle, void* listener) {
      if (handle->type == UV_TCP && handle != listener) static_cast<Client*>(handle->data)->Close();
    };
    uv_walk(&self->loop_, hang_up, &self->listener_);
  });
}

void KvServer::OnConnection() {
  auto* const client = new Client{};
  client->server = this;
  uv_tcp_init(&loop_, &client->socket);
  client->socket.data = client;
  if (uv_accept(Stream(&listener_), Stream(&client->socket)) != 0) return client->Close();
  const auto room = [](uv_handle_t*, size_t, uv_buf_t* buffer) {
    static char bytes[4096];  // The read callback copies the bytes before the next read.
    *buffer = uv_buf_init(bytes, sizeof bytes);
  };
  uv_read_start(Stream(&client->socket), room,
                [](uv_stream_t* stream, ssize_t count, const uv_buf_t* buffer) {
                  auto* const reader = static_cast<Client*>(stream->data);
                  if (count < 0) return reader->Close();
                  reader->in.append(buffer->base, static_cast<size_t>(count));
                  const size_t end = reader->in.find('\n');
                  if (end == std::string::npos) {
                    if (reader->in.size() > kLineBytesMax) reader->Close();
                    return;
                  }
                  uv_read_stop(stream);
                  reader->asked = true;
                  reader->server->Respond(reader, absl::string_view(reader->in).substr(0, end));
                });
}

void KvServer::Reply(Client* client, const std::string& text) {
  client->asked = false;
  if (client->closed) {
    delete client;
    return;
  }
  client->out = text + "\n";
  client->write.data = client;
  const uv_buf_t buffer = uv_buf_init(&client->out[0], static_cast<unsigned>(client->out.size()));
  const auto done = [](uv_write_t* write, int) { static_cast<Client*>(write->data)->Close(); };
  if (uv_write(&client->write, Stream(&client->socket), &buffer, 1, done) != 0) client->Close();
}

void KvServer::Respond(Client* client, absl::string_view line) {
  const std::vector<absl::string_view> words = absl::StrSplit(line, absl::MaxSplits(' ', 2));
  if (words[0] == "status") return Reply(client, Status());
  if (closing_) return Reply(client, "unavailable");
  if (words[0] == "put" && words.size() == 3) return StartPut(client, words[1], words[2]);
  if (words[0] == "once" && StartOnce(client, line)) return;
  if (words[0] == "get" && words.size() == 2) return StartGet(client, words[1]);
  raft_id to = 0;
  if (words[0] == "transfer" && (words.size() == 1 || absl::SimpleAtoi(words[1], &to))) {
    return StartTransfer(client, to);
  }
  Reply(client, "failed: put KEY VALUE, get KEY, transfer [ID], or status");
}

void KvServer::StartPut(Client* client, absl::string_view key, absl::string_view value) {
  forwarder_->Forward(PutOf(key, value),
                      [client](const std::string& text) { Reply(client, text); });
}

bool KvServer::StartOnce(Client* client, absl::string_view line) {
  const std::vector<absl::string_view> words = absl::StrSplit(line, absl::MaxSplits(' ', 5));
  uint64_t term = 0;
  uint64_t index = 0;
  if (words.size() != 6 || words[1].empty() || !absl::SimpleAtoi(words[2], &term) ||
      !absl::SimpleAtoi(words[3], &index)) {
    return false;
  }
  PutOnce request;
  *request.mutable_put() = PutOf(words[4], words[5]);
  request.mutable_put()->set_id(words[1].data(), words[1].size());
  request.set_first_term(term);
  request.set_after_index(index);
  forwarder_->ForwardOnce(std::move(request),
                          [client](const std::string& text) { Reply(client, text); });
  return true;
}

void KvServer::StartGet(Client* client, absl::string_view key) {
  auto read = std::make_unique<Read>();
  read->client = client;
  read->key = std::string(key);
  read->request.data = read.get();
  const auto done = [](struct raft_barrier* request, int status) {
    const std::unique_ptr<Read> ended(static_cast<Read*>(request->data));
    const std::string* const value = ended->client->server->store_.Get(ended->key);
    Reply(ended->client, status != 0        ? absl::StrCat("failed ", raft_strerror(status))
                         : value == nullptr ? "none"
                                            : absl::StrCat("value ", *value));
  };
  if (raft_barrier(&raft_, &read->request, done) == 0) {
    read.release();  // NOLINT(bugprone-unused-return-value): `done` has it.
    return;
  }
  Reply(client, Redirect());
}

void KvServer::StartTransfer(Client* client, raft_id to) {
  if (raft_state(&raft_) != RAFT_LEADER) return Reply(client, Redirect());
  if (to == options_.id) return Reply(client, absl::StrCat("ok, server ", to, " is the leader"));
  auto transfer = std::make_unique<Transfer>();
  transfer->client = client;
  transfer->request.data = transfer.get();
  const auto done = [](struct raft_transfer* request) {
    const std::unique_ptr<Transfer> ended(static_cast<Transfer*>(request->data));
    const bool moved = ended->client->server->Leader() == request->id;
    Reply(ended->client, moved ? absl::StrCat("ok, server ", request->id, " is the leader")
                               : "failed the server did not become the leader in time");
  };
  const int status = raft_transfer(&raft_, &transfer->request, to, done);
  if (status != 0) return Reply(client, absl::StrCat("failed ", raft_strerror(status)));
  transfer.release();  // NOLINT(bugprone-unused-return-value): `done` has it.
}

raft_id KvServer::Leader() const {
  raft_id leader = 0;
  const char* address = nullptr;
  raft_leader(const_cast<raft*>(&raft_), &leader, &address);
  return leader == options_.id ? 0 : leader;
}

std::string KvServer::Redirect() const {
  const auto member = options_.members.find(Leader());
  if (member == options_.members.end()) return "unavailable";
  return "redirect " + member->second.client_address;
}

std::string KvServer::Status() {
  raft_id leader = 0;
  const char* address = nullptr;
  raft_leader(&raft_, &leader, &address);
  std::string text = absl::StrFormat(
      "server %d: %s, term %d, leader %d, applied up to %d, %d keys, fingerprint %016x",
      options_.id, kRoles[raft_state(&raft_)], raft_.current_term, leader,
      raft_last_applied(&raft_), store_.size(), store_.fingerprint());
  Transport* const transport = libraft::TransportOf(&io_);
  if (transport == nullptr) return text;
  const TransportStatus status = transport->Describe();
  for (const EndpointStatus& endpoint : status.endpoints) {
    absl::StrAppendFormat(&text, "\n  endpoint %s: %d calls", endpoint.name, endpoint.calls);
  }
  for (const TransferStatus& transfer : status.transfers) {
    absl::StrAppendFormat(&text, "\n  %s with %d: sent %.1f of %.1f MiB, received %.1f MiB",
                          transfer.name, transfer.node,
                          static_cast<double>(transfer.bytes_sent) / (1 << 20),
                          static_cast<double>(transfer.bytes_total) / (1 << 20),
                          static_cast<double>(transfer.bytes_received) / (1 << 20));
  }
  for (const PeerStatus& peer : status.peers) {
    const bool emulated = peer.rdma_emulated && peer.link == LinkKind::kRdma;
    absl::StrAppendFormat(
        &text, "\n  to %d: %s, %s (%s%s), rtt %d us, sent %d, received %d, lost %d", peer.node,
        PeerStateName(peer.state), LinkKindName(peer.link), emulated ? "emulated; " : "",
        LinkReasonText(peer.link_reason), peer.rtt_us, peer.ledger.acknowledged.messages,
        peer.received.messages, peer.ledger.lost_total().messages);
  }
  return text;
}

}  // namespace hawser::kv
