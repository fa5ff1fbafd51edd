#ifndef HAWSER_TRANSPORT_LINK_GRPC_SOCKET_DIALER_H_
#define HAWSER_TRANSPORT_LINK_GRPC_SOCKET_DIALER_H_

// Connected sockets, and the interface of the classes that make them.

#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "transport/connection.h"
#include "transport/link/address.h"

namespace hawser {

// Owns a file descriptor, or none.
class OwnedSocket {
 public:
  explicit OwnedSocket(int descriptor = -1) : descriptor_(descriptor) {}
  ~OwnedSocket() {
    if (descriptor_ >= 0) close(descriptor_);
  }
  OwnedSocket(OwnedSocket&& other) noexcept : descriptor_(other.Release()) {}
  OwnedSocket& operator=(OwnedSocket&& other) noexcept {
    std::swap(descriptor_, other.descriptor_);
    return *this;
  }

  int get() const { return descriptor_; }
  bool valid() const { return descriptor_ >= 0; }
  int Release() { return std::exchange(descriptor_, -1); }

 private:
  int descriptor_;
};

// A non-blocking stream socket that is connected.
struct ConnectedSocket {
  ConnectedSocket() = default;
  ConnectedSocket(OwnedSocket socket, OwnedSocket network, const SocketAddress& remote)
      : socket(std::move(socket)), network(std::move(network)), remote(remote) {}
  // Closing an unused socket does not end the connection if the application has kept a duplicate.
  ~ConnectedSocket() {
    if (handed && layer == nullptr && socket.valid()) shutdown(socket.get(), SHUT_RDWR);
  }
  ConnectedSocket(ConnectedSocket&&) = default;
  ConnectedSocket& operator=(ConnectedSocket&&) = default;

  OwnedSocket socket;
  OwnedSocket network;    // See HandedConnection::network_socket.
  SocketAddress remote;   // Empty if it is unknown.
  bool handed = false;    // True if the application has made the connection.
  bool is_local = false;  // True for a Unix domain socket.
  std::shared_ptr<ConnectionLayer> layer = nullptr;
  NodeId proven = 0;  // See HandedConnection::node.
};

// Makes one connection. Each connection that is being dialed has one instance. Loop thread only.
class SocketDialer {
 public:
  enum class State : uint8_t { kConnecting, kConnected, kFailed };

  virtual ~SocketDialer() = default;

  // Processes results, and starts the attempts that are due. Must be called when there is a result,
  // or next_deadline_ns() has passed.
  virtual State Advance(int64_t now_ns) = 0;
  virtual int64_t next_deadline_ns() const = 0;

  // Implements Link::RepeatDial.
  virtual bool Repeat(int64_t now_ns, int64_t patience_ns) = 0;

  // Returns the connection. REQUIRES: Advance has returned kConnected.
  virtual ConnectedSocket Take() = 0;
  // Returns why the last attempt failed.
  virtual const std::string& error() const = 0;
  // Returns true if the machine on which the peer has run refuses the connection.
  virtual bool AllRefused() const = 0;
  // Returns what has not happened yet, for an error text. REQUIRES: Advance has returned
  // kConnecting.
  virtual std::string Obstacle() const = 0;
  // Returns the host name for TLS, or an empty string if there is none.
  virtual std::string host_name() const { return {}; }
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_SOCKET_DIALER_H_
