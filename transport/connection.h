#ifndef HAWSER_TRANSPORT_CONNECTION_H_
#define HAWSER_TRANSPORT_CONNECTION_H_

// Connections that the application makes for a transport, on its own port and with its own TLS.
// See docs/connections.md.

#include <cstdint>
#include <string>

#include "absl/time/time.h"

namespace hawser {

// The value of Options::listen_address for a node that opens no port.
inline constexpr char kNoListener[] = "none";

// An address that begins with this text is dialed by the application (RaftHandler::OnDial). The
// rest is any text without commas and control characters. The whole has at most 255 bytes.
inline constexpr char kAppAddressPrefix[] = "app://";

// Asks the application for a connection.
struct DialRequest {
  uint64_t id = 0;         // Not 0.
  std::string address;     // An address of a peer, without kAppAddressPrefix.
  absl::Duration timeout;  // After this time, the transport has no use for the connection.
};

// A connection for Transport::AddConnection.
struct HandedConnection {
  // DialRequest::id, or 0 for a connection that the application has accepted.
  uint64_t dial = 0;
  // A connected stream socket. To put its own TLS or another layer in between, the application
  // passes one end of a socketpair, and copies the bytes between the other end and that layer.
  int socket = -1;
  // For a socketpair: a duplicate of the TCP socket below the layer, or -1. The transport reads
  // TCP's state from it, and limits its unsent bytes. Without it, a gap in the network is noticed
  // only after a fifth of Options::peer_silent_ms, and heartbeats can wait behind more data.
  int network_socket = -1;
  // The other end, as "IP:port". If empty, the transport asks the TCP socket.
  std::string remote_address;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_CONNECTION_H_
