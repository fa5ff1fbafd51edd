// rsockets: a byte stream with blocking calls. The messages of one call are written together.

#include <netinet/tcp.h>
#include <rdma/rsocket.h>

#include <algorithm>
#include <vector>

#include "bench/rdma_libraries/end.h"

namespace hawser::bench {
namespace {

class RsocketsEnd : public End {
 public:
  explicit RsocketsEnd(const Side& side) : socket_(rsocket(AF_INET, SOCK_STREAM, 0)) {
    Require(socket_ >= 0, "rsocket");
    Set(SOL_SOCKET, SO_SNDBUF, 2 * kRequestBytesMax);
    Set(SOL_SOCKET, SO_RCVBUF, 2 * kRequestBytesMax);
    Set(IPPROTO_TCP, TCP_NODELAY, 1);
    sockaddr_in here = SocketAddress(side.host, side.is_client ? 0 : side.port);
    Require(rbind(socket_, reinterpret_cast<sockaddr*>(&here), sizeof(here)) == 0, "rbind");
    Require(side.is_client || rlisten(socket_, 1) == 0, "rlisten");
    Swap(side, "listening");
    if (side.is_client) {
      sockaddr_in there = SocketAddress(side.peer_host, side.port);
      Require(rconnect(socket_, reinterpret_cast<sockaddr*>(&there), sizeof(there)) == 0,
              "rconnect");
    } else {
      socket_ = raccept(socket_, nullptr, nullptr);
      Require(socket_ >= 0, "raccept");
    }
  }

  void Send(size_t count, size_t bytes) override {
    for (size_t left = count * bytes; left > 0;) {
      const ssize_t sent = rsend(socket_, memory_.data(), std::min(left, memory_.size()), 0);
      Require(sent > 0, "rsend");
      left -= static_cast<size_t>(sent);
    }
  }

  size_t Receive(size_t bytes) override {
    while (received_bytes_ < bytes) {
      const ssize_t received = rrecv(socket_, memory_.data(), memory_.size(), 0);
      Require(received > 0, "rrecv");
      received_bytes_ += static_cast<size_t>(received);
    }
    const size_t count = received_bytes_ / bytes;
    received_bytes_ %= bytes;
    return count;
  }

 private:
  void Set(int level, int option, int value) {
    Require(rsetsockopt(socket_, level, option, &value, sizeof(value)) == 0, "rsetsockopt");
  }

  std::vector<char> memory_ = std::vector<char>(kRequestBytesMax);
  int socket_;
  size_t received_bytes_ = 0;
};

}  // namespace

std::unique_ptr<End> Connect(const Side& side) { return std::make_unique<RsocketsEnd>(side); }

}  // namespace hawser::bench
