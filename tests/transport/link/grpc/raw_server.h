#ifndef HAWSER_TESTS_TRANSPORT_LINK_GRPC_RAW_SERVER_H_
#define HAWSER_TESTS_TRANSPORT_LINK_GRPC_RAW_SERVER_H_

// RawServer is a server that a test controls byte by byte.

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "transport/link/address.h"

namespace hawser {

// An accepted connection. Its socket does not block.
class RawConnection {
 public:
  explicit RawConnection(int socket) : socket_(socket) {}
  ~RawConnection() { close(socket_); }
  RawConnection(const RawConnection&) = delete;
  RawConnection& operator=(const RawConnection&) = delete;

  int descriptor() const { return socket_; }
  void Send(absl::string_view bytes) const {
    send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  }

 private:
  const int socket_;
};

// Listens on one loopback address.
class RawServer {
 public:
  RawServer(const std::string& host, uint16_t port)
      : socket_(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)) {
    ToSocketAddress(host, port, &address_);
    socklen_t bytes = sizeof(sockaddr_in);
    const bool bound = bind(socket_, address_.get(), bytes) == 0;
    listens_ = bound && listen(socket_, 8) == 0;
    getsockname(socket_, reinterpret_cast<sockaddr*>(&address_.storage), &bytes);
  }
  ~RawServer() { close(socket_); }
  RawServer(const RawServer&) = delete;
  RawServer& operator=(const RawServer&) = delete;

  bool listens() const { return listens_; }
  std::string address() const { return address_.ToString(); }
  uint16_t port() const { return PortOf(address_.get()); }

  // Returns a new connection, or nullptr if there is none.
  std::unique_ptr<RawConnection> Accept() const {
    const int accepted = accept4(socket_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
    return accepted < 0 ? nullptr : std::make_unique<RawConnection>(accepted);
  }

 private:
  const int socket_;
  SocketAddress address_;
  bool listens_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_TRANSPORT_LINK_GRPC_RAW_SERVER_H_
