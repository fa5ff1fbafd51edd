#include "tools/card/connection.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "tools/card/fabric.h"

namespace hawser::card {
namespace {

constexpr uint16_t kFirstPort = 32768;
constexpr size_t kDescriptorsBytes = sizeof(int) * QueuePair::kDescriptors;

// Returns the port of an address, which is at the same place with IPv4 and IPv6.
in_port_t& PortIn(sockaddr_storage* address) {
  return reinterpret_cast<sockaddr_in*>(address)->sin_port;
}

// Returns the name of the socket for `address` in the directory of the fabric.
std::string SocketName(const sockaddr_storage& address) {
  char host[NI_MAXHOST] = "";
  char port[NI_MAXSERV] = "";
  getnameinfo(reinterpret_cast<const sockaddr*>(&address), sizeof(address), host, sizeof(host),
              port, sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV);
  return std::string(host) + ":" + port;
}

// Returns a new socket after `call`, which is bind or connect, has succeeded for `address`.
template <typename Call>
Descriptor OpenSocket(const sockaddr_storage& address, Call call) {
  // The path of the directory can be too long for the address of a socket.
  const Descriptor directory(open(Fabric::Get()->directory().c_str(), O_PATH | O_CLOEXEC));
  if (!directory.valid()) return Descriptor();
  const std::string path =
      "/proc/self/fd/" + std::to_string(directory.get()) + "/" + SocketName(address);
  Descriptor result(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  sockaddr_un name = {AF_UNIX, {}};
  path.copy(name.sun_path, sizeof(name.sun_path) - 1);
  if (!result.valid() || call(result.get(), reinterpret_cast<sockaddr*>(&name), sizeof(name)) < 0) {
    return Descriptor();
  }
  return result;
}

Descriptor Bind(sockaddr_storage* address) {
  if (PortIn(address) != 0) {
    // A process that was killed leaves the file of its socket behind.
    if (!ConnectTo(*address).valid() && errno == ECONNREFUSED) unlink(SocketPath(*address).c_str());
    return OpenSocket(*address, bind);
  }
  for (uint16_t port = kFirstPort; port != 0; ++port) {
    PortIn(address) = htons(port);
    Descriptor bound = OpenSocket(*address, bind);
    if (bound.valid() || errno != EADDRINUSE) return bound;
  }
  return Descriptor();
}

// The header of a message with a note, and room for descriptors.
struct Envelope {
  explicit Envelope(Note* note) : content{note, sizeof(*note)} {
    header.msg_iov = &content;
    header.msg_iovlen = 1;
    header.msg_control = control;
    header.msg_controllen = sizeof(control);
  }

  iovec content;
  msghdr header = {};
  alignas(cmsghdr) char control[CMSG_SPACE(kDescriptorsBytes)] = {};
};

}  // namespace

std::string SocketPath(const sockaddr_storage& address) {
  return Fabric::Get()->PathOf(SocketName(address));
}

Descriptor ListenAt(sockaddr_storage* address, int backlog) {
  Descriptor bound = Bind(address);
  if (!bound.valid() || listen(bound.get(), backlog) != 0) return Descriptor();
  return bound;
}

Descriptor ConnectTo(const sockaddr_storage& address) { return OpenSocket(address, connect); }

bool SendNote(int socket, const Note& note, const QueuePair* pair) {
  Envelope envelope(const_cast<Note*>(&note));
  if (pair == nullptr) {
    envelope.header.msg_controllen = 0;
  } else {
    auto* const rights = reinterpret_cast<cmsghdr*>(envelope.control);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(kDescriptorsBytes);
    std::memcpy(CMSG_DATA(rights), pair->Descriptors().data(), kDescriptorsBytes);
  }
  return sendmsg(socket, &envelope.header, MSG_NOSIGNAL) > 0;
}

bool ReceiveNote(int socket, Note* note, PairDescriptors* descriptors) {
  Envelope envelope(note);
  if (recvmsg(socket, &envelope.header, MSG_CMSG_CLOEXEC) <= 0) return false;
  const cmsghdr* const rights = CMSG_FIRSTHDR(&envelope.header);
  if (rights == nullptr) return true;
  // A process that has too many open files receives only some of the descriptors.
  std::array<int, QueuePair::kDescriptors> received;
  received.fill(-1);
  std::memcpy(received.data(), CMSG_DATA(rights), rights->cmsg_len - CMSG_LEN(0));
  for (size_t i = 0; i < received.size(); ++i) (*descriptors)[i] = Descriptor(received[i]);
  return true;
}

}  // namespace hawser::card
