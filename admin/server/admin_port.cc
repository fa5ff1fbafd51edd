#include "admin/server/admin_port.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"

namespace hawser::admin {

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

absl::StatusOr<std::unique_ptr<AdminPort>> AdminPort::Open(const std::string& address,
                                                           Handler handler) {
  const auto failed = [&address](absl::string_view why) {
    return absl::UnavailableError(
        absl::StrCat("listen_address: cannot listen on ", address, ": ", why));
  };
  const absl::StatusOr<Address> parsed = ParseAddress(address);
  if (!parsed.ok()) return parsed.status();
  std::unique_ptr<AdminPort> port(new AdminPort(*parsed));
  if (port->stop_event_ < 0) return failed(std::strerror(errno));
  // As with other gRPC servers, either wildcard stands for both versions of IP.
  const bool is_wildcard = IsWildcard(parsed->host);
  int error = port->AddHost(is_wildcard ? "::" : parsed->host);
  if (is_wildcard && error != 0) error = port->AddHost("0.0.0.0");
  if (port->sockets_.empty()) {
    return failed(error == EADDRINUSE || error == EADDRNOTAVAIL
                      ? "the port is in use, or this machine does not have the address"
                      : std::strerror(error));
  }
  try {
    port->thread_ = std::thread(&AdminPort::Run, port.get(), std::move(handler));
  } catch (const std::system_error&) {
    return failed("cannot start a thread");
  }
  return port;
}

AdminPort::AdminPort(Address address)
    : address_(std::move(address)), stop_event_(eventfd(0, EFD_CLOEXEC)) {}

AdminPort::~AdminPort() {
  if (stop_event_ < 0) return;
  eventfd_write(stop_event_, 1);
  if (thread_.joinable()) thread_.join();
  close(stop_event_);
  for (const int socket : sockets_) close(socket);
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

void AdminPort::Run(const Handler& handler) const {
  std::vector<pollfd> events = {{stop_event_, POLLIN, 0}};
  for (const int socket : sockets_) events.push_back({socket, POLLIN, 0});
  while (events[0].revents == 0) {
    bool failed = poll(events.data(), events.size(), /*timeout=*/-1) < 0;
    for (const int socket : sockets_) {
      const int connection = accept4(socket, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
      failed = failed || (connection < 0 && errno != EAGAIN);
      if (connection >= 0) handler(socket, connection);
    }
    // A connection for which there is no descriptor keeps its socket readable.
    if (failed) std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}

}  // namespace hawser::admin
