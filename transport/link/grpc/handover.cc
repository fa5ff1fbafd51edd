#include "transport/link/grpc/handover.h"

#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "transport/wire/clean_text.h"

namespace hawser {
namespace {

constexpr size_t kHandedMax = 1024;
// Like a listener, Take returns only a few at a time. The event loop reads them before it takes the
// next ones, which would otherwise displace them as connections without a call.
constexpr size_t kTakenMax = 8;

// Returns the address in `text`, or an empty one unless that is "IP:port".
SocketAddress ToIpAddress(absl::string_view text) {
  const absl::StatusOr<Address> parsed = ParseAddress(text);
  SocketAddress address;
  const bool valid = parsed.ok() && ToSocketAddress(parsed->host, parsed->port, &address);
  return valid ? address : SocketAddress();
}

// Stores the address of the other end in `*remote`. Returns an error unless `socket`, whose field
// in HandedConnection is `name`, is a connected stream socket.
absl::Status CheckSocket(absl::string_view name, int socket, SocketAddress* remote) {
  int type = 0;
  socklen_t bytes = sizeof(type);
  if (getsockopt(socket, SOL_SOCKET, SO_TYPE, &type, &bytes) != 0 || type != SOCK_STREAM) {
    return absl::InvalidArgumentError(absl::StrCat(name, " ", socket, " is not a stream socket"));
  }
  bytes = sizeof(remote->storage);
  if (getpeername(socket, reinterpret_cast<sockaddr*>(&remote->storage), &bytes) != 0) {
    return absl::UnavailableError(absl::StrCat(name, " ", socket, ": ", std::strerror(errno)));
  }
  fcntl(socket, F_SETFD, FD_CLOEXEC);
  return absl::OkStatus();
}

// Turns off the options of the application that would stall the event loop or the link.
void ResetOptions(int socket) {
  // With a time to linger, close waits for the peer, even if the socket does not block.
  const linger off = {};
  setsockopt(socket, SOL_SOCKET, SO_LINGER, &off, sizeof(off));
  // These two hold back small frames.
  const int one = 1;
  setsockopt(socket, SOL_SOCKET, SO_RCVLOWAT, &one, sizeof(one));
  const int zero = 0;
  setsockopt(socket, IPPROTO_TCP, TCP_CORK, &zero, sizeof(zero));
}

// Checks the sockets of `connected`, and fills in its other fields.
absl::Status Prepare(absl::string_view remote_address, ConnectedSocket* connected) {
  const int socket = connected->socket.get();
  ResetOptions(socket);
  if (connected->network.valid()) ResetOptions(connected->network.get());
  SocketAddress remote;
  absl::Status status = CheckSocket("the socket", socket, &remote);
  if (connected->layer != nullptr && fcntl(socket, F_SETFD, FD_CLOEXEC) == 0) status = {};
  connected->is_local = remote.storage.ss_family == AF_UNIX;
  if (status.ok() && connected->network.valid()) {
    status = CheckSocket("the network socket", connected->network.get(), &remote);
  }
  if (!status.ok()) return status;
  fcntl(socket, F_SETFL, fcntl(socket, F_GETFL) | O_NONBLOCK);
  connected->handed = true;
  connected->remote = ToIpAddress(remote_address);
  if (!connected->remote.is_ip() && remote.is_ip()) connected->remote = remote;
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckMayHandOver(const Options& options) {
  if (options.listen_address != kAutoListener) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "the application makes connections, but listen_address is not set, so a port would bypass "
      "its checks; set listen_address to \"none\", or to the address of a port that you want");
}

absl::Status Handover::AddConnection(const Options& options, const HandedConnection& connection) {
  Handed handed;
  handed.dial = connection.dial;
  handed.connection.socket = OwnedSocket(connection.socket);
  handed.connection.layer = connection.layer;
  handed.connection.proven = connection.node;
  if (connection.network_socket != connection.socket) {
    handed.connection.network = OwnedSocket(connection.network_socket);
  }
  absl::Status status = Prepare(connection.remote_address, &handed.connection);
  if (status.ok()) status = CheckMayHandOver(options);
  if (status.ok()) return Add(std::move(handed));
  FailDial(connection.dial, status.message(), /*refused_by=*/"");
  return status;
}

void Handover::FailDial(uint64_t dial, absl::string_view reason, absl::string_view refused_by) {
  if (dial == 0) return;
  Handed handed;
  handed.dial = dial;
  handed.error = CleanText(reason);
  const SocketAddress refusing = ToIpAddress(refused_by);
  if (refusing.is_ip()) handed.refused_by = refusing.ToString();
  // A dial whose result is dropped ends with its timeout.
  Add(std::move(handed)).IgnoreError();
}

absl::Status Handover::Add(Handed handed) {
  MutexLock lock(&mu_);
  if (closed_) return absl::FailedPreconditionError("the transport has stopped");
  if (waiting_.size() >= kHandedMax) {
    return absl::ResourceExhaustedError(
        absl::StrCat(kHandedMax, " connections wait for the event loop"));
  }
  waiting_.push_back(std::move(handed));
  notify_();
  return absl::OkStatus();
}

std::vector<Handed> Handover::Take() {
  MutexLock lock(&mu_);
  if (waiting_.size() <= kTakenMax) return std::exchange(waiting_, {});
  const auto end = waiting_.begin() + kTakenMax;
  std::vector<Handed> taken(std::make_move_iterator(waiting_.begin()),
                            std::make_move_iterator(end));
  waiting_.erase(waiting_.begin(), end);
  notify_();
  return taken;
}

void Handover::Close() {
  MutexLock lock(&mu_);
  closed_ = true;
  waiting_.clear();
}

}  // namespace hawser
