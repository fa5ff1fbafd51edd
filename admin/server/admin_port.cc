#include "admin/server/admin_port.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <iterator>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"

namespace hawser::admin {
namespace {

// Returns the bytes of the remote address, or "" if `descriptor` is not a connected socket.
std::string RemoteAddressOf(int descriptor) {
  sockaddr_storage remote = {};
  socklen_t bytes = sizeof(remote);
  if (getpeername(descriptor, reinterpret_cast<sockaddr*>(&remote), &bytes) != 0) return "";
  return std::string(reinterpret_cast<const char*>(&remote), bytes);
}

}  // namespace

int ListenOn(SocketAddress host, bool dual_stack, uint16_t* port) {
  const int fd = socket(host.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return -1;
  const int on = 1;
  setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  if (const int off = 0; dual_stack) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off));
  host.set_port(*port);
  socklen_t bytes = sizeof(host.storage);
  if (bind(fd, host.get(), bytes) != 0 || listen(fd, SOMAXCONN) != 0 ||
      getsockname(fd, reinterpret_cast<sockaddr*>(&host.storage), &bytes) != 0) {
    close(fd);
    return -1;
  }
  *port = PortOf(host.get());
  return fd;
}

absl::Status CannotListen(const std::string& address, int error) {
  return absl::UnavailableError(
      absl::StrCat("listen_address: cannot listen on ", address, ": ",
                   error == EADDRINUSE || error == EADDRNOTAVAIL
                       ? "the port is in use, or this machine does not have the address"
                       : std::strerror(error)));
}

void StopListening(int socket) {
  shutdown(socket, SHUT_RDWR);
  close(socket);
}

absl::StatusOr<std::unique_ptr<AdminPort>> AdminPort::Open(const std::string& address,
                                                           size_t connections_max,
                                                           Handler handler) {
  const absl::StatusOr<Address> parsed = ParseAddress(address);
  if (!parsed.ok()) return parsed.status();
  std::unique_ptr<AdminPort> port(new AdminPort(*parsed, connections_max));
  if (port->stop_event_ < 0) return CannotListen(address, errno);
  // As with other gRPC servers, either wildcard stands for both versions of IP.
  const bool is_wildcard = IsWildcard(parsed->host);
  int error = port->AddHost(is_wildcard ? "::" : parsed->host);
  if (is_wildcard && error != 0) error = port->AddHost("0.0.0.0");
  if (port->sockets_.empty()) return CannotListen(address, error);
  try {
    port->thread_ = std::thread(&AdminPort::Run, port.get(), std::move(handler));
  } catch (const std::system_error&) {
    return absl::UnavailableError("listen_address: cannot start a thread that accepts connections");
  }
  return port;
}

AdminPort::AdminPort(Address address, size_t connections_max)
    : address_(std::move(address)),
      connections_max_(connections_max),
      stop_event_(eventfd(0, EFD_CLOEXEC)) {}

AdminPort::~AdminPort() {
  if (stop_event_ < 0) return;
  eventfd_write(stop_event_, 1);
  if (thread_.joinable()) thread_.join();
  close(stop_event_);
  for (const int socket : sockets_) StopListening(socket);
}

int AdminPort::AddHost(const std::string& host) {
  std::string problem;
  int error = EADDRNOTAVAIL;
  for (const SocketAddress& found : LookUpHost(host, AF_UNSPEC, &problem)) {
    const int socket = ListenOn(found, /*dual_stack=*/true, &address_.port);
    error = socket < 0 ? errno : 0;
    if (socket >= 0) sockets_.push_back(socket);
  }
  return error;
}

bool AdminPort::Admit(int connection) {
  if (callers_.size() >= connections_max_) {
    // gRPC does not report that it closes a connection, and the number can then have another owner.
    for (auto it = callers_.begin(); it != callers_.end();) {
      it = RemoteAddressOf(it->first) == it->second ? std::next(it) : callers_.erase(it);
    }
  }
  std::string caller = RemoteAddressOf(connection);
  if (caller.empty() || callers_.size() >= connections_max_) return false;
  callers_[connection] = std::move(caller);
  return true;
}

void AdminPort::Run(const Handler& handler) {
  std::vector<pollfd> events = {{stop_event_, POLLIN, 0}};
  for (const int socket : sockets_) events.push_back({socket, POLLIN, 0});
  while (events[0].revents == 0) {
    bool failed = poll(events.data(), events.size(), /*timeout=*/-1) < 0;
    for (const int socket : sockets_) {
      const int connection = accept4(socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      failed = failed || (connection < 0 && errno != EAGAIN);
      if (connection < 0) continue;
      if (Admit(connection)) {
        handler(socket, connection);
      } else {
        close(connection);
      }
    }
    // A connection for which there is no descriptor keeps its socket readable.
    if (failed) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

}  // namespace hawser::admin
