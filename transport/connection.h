#ifndef HAWSER_TRANSPORT_CONNECTION_H_
#define HAWSER_TRANSPORT_CONNECTION_H_

// Connections that the application makes for a transport, on its own port and with its own TLS.
// See docs/connections.md.

#include <sys/uio.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "transport/types.h"

namespace hawser {

// The value of Options::listen_address for a node that opens no port.
inline constexpr char kNoListener[] = "none";
// The default of Options::listen_address: a port on loopback that the kernel chooses.
inline constexpr char kAutoListener[] = "auto";

// An address that begins with this text is dialed by the application (RaftHandler::OnDial). The
// rest is any text without commas and control characters. The whole has at most 255 bytes.
inline constexpr char kAppAddressPrefix[] = "app://";

// Asks the application for a connection.
struct DialRequest {
  uint64_t id = 0;         // Not 0.
  std::string address;     // An address of a peer, without kAppAddressPrefix.
  absl::Duration timeout;  // After this time, the transport has no use for the connection.
};

// Carries the bytes of a connection through a layer of the application, such as its TLS. The
// transport releases the layer when it has closed the connection. The layer should then deliver
// what it has accepted.
//
// The methods run one at a time, on any thread. They must not block or call the transport.
// Each returns a number of bytes, 0 if it cannot continue now, or kEnded. After 0, the transport
// calls it again when HandedConnection::socket has a new event. Read follows each event, so it can
// send the bytes that the layer still holds.
class ConnectionLayer {
 public:
  static constexpr int64_t kEnded = -1;

  virtual ~ConnectionLayer() = default;
  // Copies up to `room` received bytes to `bytes`.
  virtual int64_t Read(char* bytes, size_t room) = 0;
  // Accepts the first bytes of `segments`. Heartbeats wait behind accepted bytes, so the layer
  // should return 0 while it holds more than a few kilobytes.
  virtual int64_t Write(absl::Span<const iovec> segments) = 0;
};

// A connection for Transport::AddConnection.
struct HandedConnection {
  // DialRequest::id, or 0 for a connection that the application has accepted.
  uint64_t dial = 0;
  // A connected stream socket, which can be one end of a socketpair. With `layer`, the transport
  // only waits for its events, and it can be an eventfd.
  int socket = -1;
  // Unless `socket` is the TCP socket: a duplicate of that, or -1. The transport reads TCP's state
  // from it, and limits its unsent bytes. Without it, a brief outage is noticed only after a fifth
  // of Options::peer_silent_ms, and heartbeats can wait behind more data.
  int network_socket = -1;
  // The other end, as "IP:port". If empty, the transport asks the TCP socket.
  std::string remote_address;
  // If not null, reads and writes the bytes in place of `socket`.
  std::shared_ptr<ConnectionLayer> layer = nullptr;
  // The id that the other end has proven to the application, for example with its certificate. The
  // connection is closed if the other end claims another one. With 0, it can claim any id.
  NodeId node = 0;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CONNECTION_H_
