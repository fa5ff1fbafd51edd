#include "adapters/libraft/admission.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"

namespace hawser::libraft {
namespace {

constexpr char kAskLetter = 'A';
constexpr char kBackLetter = 'B';
constexpr char kConfirmLetter = 'C';
constexpr raft_time kHandshakeStageMsMax = 10000;

// Returns the descriptor of `stream`, or -1.
int DescriptorOfStream(uv_stream_t* stream) {
  uv_os_fd_t descriptor = -1;
  uv_fileno(reinterpret_cast<uv_handle_t*>(stream), &descriptor);
  return descriptor;
}

// Returns true if `id` is a spare server that `self` is not promoting.
bool IsIdleSpare(const raft& self, raft_id id) {
  if (self.state == RAFT_LEADER && self.leader_state.promotee_id == id) return false;
  const raft_server* const servers = self.configuration.servers;
  return std::any_of(servers, servers + self.configuration.n, [id](const raft_server& server) {
    return server.id == id && server.role == RAFT_SPARE;
  });
}

// Returns true if `self` knows a leader other than `id`. Otherwise its configuration may be
// outdated, and a spare that calls may have become the leader.
bool KnowsOtherLeader(raft* self, raft_id id) {
  raft_id leader = 0;
  const char* address = nullptr;
  raft_leader(self, &leader, &address);
  return leader != 0 && leader != id;
}

}  // namespace

std::string AppAddressOf(raft_id server, absl::string_view address) {
  return absl::StrCat(kAppAddressPrefix, server, "@", address);
}

std::string RaftAddressOf(absl::string_view address) {
  if (absl::StartsWith(address, kAppAddressPrefix)) address.remove_prefix(address.find('@') + 1);
  return std::string(address);
}

Admission::Admission(raft_io* io, const Options* options, UvTransport* connector,
                     raft_uv_transport* application)
    : io_(io), options_(options), connector_(connector) {
  connector->Use(application, [this](raft_id server, const char* address, UvStream stream) {
    if (transport_ != nullptr) Watch(Add(Stage::kAccepted, server, address), std::move(stream));
  });
}

void Admission::Stop() {
  transport_ = nullptr;
  handshakes_.clear();
}

bool Admission::Dial(const DialRequest& request) {
  const size_t at = request.address.find('@');
  raft_id server = 0;
  if (!absl::SimpleAtoi(request.address.substr(0, at), &server)) return false;
  const std::string address = request.address.substr(at + 1);
  Handshake* handshake = Find(Stage::kConnects, server, address);
  if (handshake == nullptr) handshake = Find(Stage::kAwaitsBack, server, address);
  if (handshake == nullptr) handshake = Add(Stage::kConnects, server, address);
  handshake->dials.push_back(request.id);
  return true;
}

void Admission::Advance() {
  handshakes_.remove_if([](const Handshake& each) { return each.stage == Stage::kEnded; });
  for (Handshake& handshake : handshakes_) {
    if (io_->time(io_) - handshake.stage_since > kHandshakeStageMsMax) {
      Fail(&handshake, "the handshake has timed out; each server must admit the other");
    } else if (handshake.stage == Stage::kConnects || handshake.stage == Stage::kConnectsBack) {
      Connect(handshake);
    }
  }
}

Admission::Handshake* Admission::Add(Stage stage, raft_id server, const std::string& address) {
  Handshake* const handshake = &handshakes_.emplace_back();
  handshake->owner = this;
  handshake->server = server;
  handshake->address = address;
  Enter(handshake, stage);
  return handshake;
}

Admission::Handshake* Admission::Find(Stage stage, raft_id server, const std::string& address) {
  const auto found = std::find_if(handshakes_.rbegin(), handshakes_.rend(), [&](const auto& each) {
    return each.stage == stage && each.server == server && each.address == address;
  });
  return found == handshakes_.rend() ? nullptr : &*found;
}

void Admission::Enter(Handshake* handshake, Stage stage) {
  handshake->stage = stage;
  handshake->stage_since = io_->time(io_);
}

void Admission::Connect(const Handshake& handshake) {
  auto* const self = static_cast<raft*>(io_->data);
  const bool spare =
      IsIdleSpare(*self, handshake.server) &&
      (handshake.stage == Stage::kConnects || KnowsOtherLeader(self, handshake.server));
  if (spare && connects_to_spares_.count(handshake.stage) != 0) return;
  const auto added = connects_.insert({handshake.stage, handshake.server, handshake.address});
  if (!added.second) return;
  if (spare) connects_to_spares_.insert(handshake.stage);
  const auto done = [this, spare, key = added.first](UvStream stream, int status) {
    const auto& [stage, server, address] = *key;
    Handshake* const waiting = Find(stage, server, address);
    if (spare) connects_to_spares_.erase(stage);
    connects_.erase(key);
    if (waiting != nullptr) OnConnected(waiting, std::move(stream), status);
  };
  connector_->Connect(handshake.server, handshake.address, done);
}

void Admission::OnConnected(Handshake* handshake, UvStream stream, int status) {
  const bool calls = handshake->stage == Stage::kConnects;
  if (status != 0) {
    return Fail(handshake,
                absl::StrCat(calls ? "" : "cannot connect back: ", raft_strerror(status)));
  }
  Token& token = calls ? handshake->sent.caller : handshake->sent.callee;
  if (getentropy(token.data(), token.size()) != 0) {
    return Fail(handshake, absl::StrCat("getentropy: ", std::strerror(errno)));
  }
  if (stream->type == UV_TCP) uv_tcp_nodelay(reinterpret_cast<uv_tcp_t*>(stream.get()), 1);
  if (!Greet(handshake, stream.get(), calls ? kAskLetter : kBackLetter)) return;
  Enter(handshake, calls ? Stage::kAwaitsBack : Stage::kAwaitsConfirm);
  if (calls) return Watch(handshake, std::move(stream));
  WatchBack(handshake, std::move(stream));
}

// A new connection has room for a greeting. uv_write could raise SIGPIPE.
bool Admission::Greet(Handshake* handshake, uv_stream_t* stream, char letter) {
  handshake->sent.letter = letter;
  const ssize_t bytes = send(DescriptorOfStream(stream), &handshake->sent, sizeof(Greeting),
                             MSG_NOSIGNAL | MSG_DONTWAIT);
  if (bytes == sizeof(Greeting)) return true;
  Fail(handshake, absl::StrCat("send: ", std::strerror(bytes < 0 ? errno : ENOBUFS)));
  return false;
}

void Admission::Watch(Handshake* handshake, UvStream stream) {
  stream->data = handshake;
  handshake->stream = std::move(stream);
  // The bytes after a greeting must stay in the socket for the Transport.
  const auto allocate = [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
    auto* const reading = static_cast<Handshake*>(handle->data);
    buffer->base = reinterpret_cast<char*>(&reading->received) + reading->received_bytes;
    buffer->len = sizeof(Greeting) - reading->received_bytes;
  };
  const auto on_read = [](uv_stream_t* handle, ssize_t bytes, const uv_buf_t*) {
    auto* const reading = static_cast<Handshake*>(handle->data);
    reading->owner->OnRead(reading, bytes);
  };
  const int status = uv_read_start(handshake->stream.get(), allocate, on_read);
  if (status != 0) Fail(handshake, uv_strerror(status));
}

// The caller sends nothing on this connection, and closes it first only to refuse it.
void Admission::WatchBack(Handshake* handshake, UvStream stream) {
  stream->data = handshake;
  handshake->back = std::move(stream);
  // Without a buffer, libuv reports each event as an error.
  const auto allocate = [](uv_handle_t*, size_t, uv_buf_t* buffer) { *buffer = {}; };
  const auto on_read = [](uv_stream_t* handle, ssize_t, const uv_buf_t*) {
    auto* const refused = static_cast<Handshake*>(handle->data);
    refused->owner->Fail(refused, "it has not accepted the connection back");
  };
  const int status = uv_read_start(handshake->back.get(), allocate, on_read);
  if (status != 0) Fail(handshake, uv_strerror(status));
}

void Admission::OnRead(Handshake* handshake, ssize_t bytes) {
  if (bytes < 0) {
    return End(handshake,
               "the server has closed the connection; unless it is stopping, check that it uses "
               "Hawser, that both servers admit each other, and that it can connect to this one");
  }
  const Greeting& received = handshake->received;
  Greeting& sent = handshake->sent;
  if (received.mark != sent.mark) {
    return Fail(handshake, "it does not use Hawser; switch all servers at the same time");
  }
  handshake->received_bytes += bytes;
  if (handshake->received_bytes < sizeof(Greeting)) return;
  handshake->received_bytes = 0;
  if (handshake->stage == Stage::kAccepted && received.letter == kAskLetter) {
    sent.caller = received.caller;
    Enter(handshake, Stage::kConnectsBack);
  } else if (handshake->stage == Stage::kAccepted && received.letter == kBackLetter) {
    OnBack(handshake);
  } else if (handshake->stage == Stage::kAwaitsConfirm && received.letter == kConfirmLetter &&
             received.callee == sent.callee) {
    HandOver(handshake);
  } else {
    Fail(handshake, "its greeting is invalid");
  }
}

void Admission::OnBack(Handshake* back) {
  const auto found = std::find_if(handshakes_.begin(), handshakes_.end(), [back](const auto& each) {
    return each.stage == Stage::kAwaitsBack && each.sent.caller == back->received.caller;
  });
  if (found == handshakes_.end()) return End(back);
  Handshake* const call = &*found;
  if (call->server != back->server) {
    return Fail(call, absl::StrCat("server ", back->server, " is at this address"));
  }
  call->sent.callee = back->received.callee;
  if (Greet(call, call->stream.get(), kConfirmLetter)) HandOver(call);
}

void Admission::HandOver(Handshake* handshake) {
  HandedConnection connection;
  connection.node = handshake->server;
  connection.socket = fcntl(DescriptorOfStream(handshake->stream.get()), F_DUPFD_CLOEXEC, 0);
  if (connection.socket < 0) return Fail(handshake, std::strerror(errno));
  if (!handshake->dials.empty()) {
    connection.dial = handshake->dials.back();
    handshake->dials.pop_back();
  }
  const absl::Status status = transport_->AddConnection(connection);
  if (!status.ok()) return Fail(handshake, status.message());
  End(handshake, "a later dial has taken the connection");
}

void Admission::Fail(Handshake* handshake, absl::string_view why) {
  if (handshake->dials.empty() && log_.ShouldLog(why)) {
    const LogScope log(options_->node_id, &options_->log_sink);
    Log(LogLevel::kWarning,
        absl::StrCat("libraft: closed a connection of server ", handshake->server, " at \"",
                     absl::CHexEscape(handshake->address.substr(0, 255)), "\": ", why));
  }
  End(handshake, why);
}

void Admission::End(Handshake* handshake, absl::string_view why) {
  for (const uint64_t dial : std::exchange(handshake->dials, {})) transport_->FailDial(dial, why);
  handshake->stream.reset();
  handshake->back.reset();
  Enter(handshake, Stage::kEnded);
}

}  // namespace hawser::libraft
