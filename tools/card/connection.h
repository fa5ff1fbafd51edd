#ifndef HAWSER_TOOLS_CARD_CONNECTION_H_
#define HAWSER_TOOLS_CARD_CONNECTION_H_

// The Unix sockets over which the connection managers of two processes talk.

#include <rdma/rdma_cma.h>
#include <sys/socket.h>

#include <array>
#include <cstdint>
#include <string>

#include "tools/card/queues.h"
#include "tools/card/shared_memory.h"

namespace hawser::card {

// A message, which becomes an event of its receiver.
struct Note {
  rdma_cm_event_type type = RDMA_CM_EVENT_DISCONNECTED;
  int status = 0;
  sockaddr_storage sender = {};
  uint8_t data_bytes = 0;
  char data[UINT8_MAX] = {};  // The private data.
};

using PairDescriptors = std::array<Descriptor, QueuePair::kDescriptors>;

// Returns the path of the socket that listens at an IP address and port.
std::string SocketPath(const sockaddr_storage& address);

// Returns a socket that listens at `address`, and chooses the port if it is 0. Returns an invalid
// descriptor and sets errno on failure. The caller must remove the file of the socket.
Descriptor ListenAt(sockaddr_storage* address, int backlog);

// Returns a socket that is connected to `address`, or an invalid descriptor if none listens there.
Descriptor ConnectTo(const sockaddr_storage& address);

// Sends a note, with the descriptors of `pair` unless that is null. Returns false on failure.
bool SendNote(int socket, const Note& note, const QueuePair* pair);

// Receives a note and its descriptors. Returns false if the peer has closed the socket.
// REQUIRES: the socket is readable.
bool ReceiveNote(int socket, Note* note, PairDescriptors* descriptors);

}  // namespace hawser::card

#endif  // HAWSER_TOOLS_CARD_CONNECTION_H_
