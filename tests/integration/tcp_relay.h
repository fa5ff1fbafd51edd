#ifndef HAWSER_TESTS_INTEGRATION_TCP_RELAY_H_
#define HAWSER_TESTS_INTEGRATION_TCP_RELAY_H_

// A proxy on loopback, with which a test can take TCP down.

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "tests/support/wait_until.h"
#include "transport/link/address.h"

namespace hawser {

enum class Tcp {
  kUp,
  kReset,   // Each connection ends at once.
  kSilent,  // Connections stay open, but their bytes and their ends wait.
};

// Forwards each connection to the node whose name is in the first bytes, without decrypting it.
class TcpRelay {
 public:
  // `nodes` contains the address of each node by its name. An empty name matches all connections.
  explicit TcpRelay(std::map<std::string, std::string> nodes)
      : nodes_(std::move(nodes)), listener_(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    SocketAddress address;
    ToSocketAddress("127.0.0.1", 0, &address);
    socklen_t bytes = sizeof(sockaddr_in);
    EXPECT_EQ(bind(listener_, address.get(), bytes), 0);
    EXPECT_EQ(listen(listener_, 8), 0);
    getsockname(listener_, reinterpret_cast<sockaddr*>(&address.storage), &bytes);
    port_ = PortOf(address.get());
    thread_ = std::thread([this] { Run(); });
  }
  ~TcpRelay() {
    stop_ = true;
    thread_.join();
    for (const Pair& pair : pairs_) Close(pair);
    close(listener_);
  }
  TcpRelay(const TcpRelay&) = delete;
  TcpRelay& operator=(const TcpRelay&) = delete;

  uint16_t port() const { return port_; }

  // Returns when `state` is in effect.
  void Set(Tcp state) {
    wanted_ = state;
    EXPECT_TRUE(WaitUntil([&] { return state_ == state; }));
  }

 private:
  struct Pair {
    int client;
    int node = -1;  // -1 until the first bytes have arrived. poll ignores it then.
  };

  void Run() {
    while (!stop_) {
      state_ = wanted_.load();
      if (state_ == Tcp::kReset) {
        for (const Pair& pair : std::exchange(pairs_, {})) Close(pair);
      }
      std::vector<pollfd> sockets = {{listener_, POLLIN, 0}};
      for (const Pair& pair : pairs_) {
        sockets.push_back({pair.client, POLLIN, 0});
        sockets.push_back({pair.node, POLLIN, 0});
      }
      poll(sockets.data(), state_ == Tcp::kSilent ? 1 : sockets.size(), /*timeout_ms=*/10);
      for (size_t i = pairs_.size(); i-- > 0;) {
        Pair& pair = pairs_[i];
        const bool open = (sockets[1 + 2 * i].revents == 0 || Forward(pair.client, &pair.node)) &&
                          (sockets[2 + 2 * i].revents == 0 || Forward(pair.node, &pair.client));
        if (open) continue;
        Close(pair);
        pairs_.erase(pairs_.begin() + static_cast<ptrdiff_t>(i));
      }
      if (sockets[0].revents != 0) pairs_.push_back({accept(listener_, nullptr, nullptr)});
    }
  }

  // Returns false if the connection has ended.
  bool Forward(int from, int* to) {
    char buffer[65536];
    const ssize_t bytes = recv(from, buffer, sizeof(buffer), 0);
    if (bytes <= 0) return false;
    if (*to < 0) *to = Connect(std::string(buffer, static_cast<size_t>(bytes)));
    // The nodes always read, so that this does not block for long.
    for (ssize_t sent = 0, now; sent < bytes; sent += now) {
      now = send(*to, buffer + sent, static_cast<size_t>(bytes - sent), MSG_NOSIGNAL);
      if (now < 0) return false;
    }
    return true;
  }

  // Returns a socket that is connected to the node in `hello`, or -1.
  int Connect(const std::string& hello) const {
    for (const auto& [name, text] : nodes_) {
      if (hello.find(name) == std::string::npos) continue;
      const Address parsed = *ParseAddress(text);
      SocketAddress address;
      ToSocketAddress(parsed.host, parsed.port, &address);
      const int node = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      if (connect(node, address.get(), sizeof(sockaddr_in)) == 0) return node;
      close(node);
    }
    return -1;
  }

  static void Close(const Pair& pair) {
    close(pair.client);
    if (pair.node >= 0) close(pair.node);
  }

  const std::map<std::string, std::string> nodes_;
  const int listener_;
  uint16_t port_ = 0;
  std::vector<Pair> pairs_;
  std::atomic<Tcp> wanted_{Tcp::kUp};
  std::atomic<Tcp> state_{Tcp::kUp};
  std::atomic<bool> stop_{false};
  std::thread thread_;
};

}  // namespace hawser

#endif  // HAWSER_TESTS_INTEGRATION_TCP_RELAY_H_
