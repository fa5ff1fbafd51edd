#ifndef HAWSER_BENCH_RDMA_LIBRARIES_END_H_
#define HAWSER_BENCH_RDMA_LIBRARIES_END_H_

// The interface between exchange_main.cc and the library with which it is linked.

#include <netinet/in.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace hawser::bench {

inline constexpr size_t kRequestBytesMax = 1024 * 1024;
inline constexpr size_t kResponseBytes = 16;
inline constexpr size_t kDepthMax = 64;

// Describes one of the two processes.
struct Side {
  bool is_client = false;
  const char* device = nullptr;
  const char* host = nullptr;
  const char* peer_host = nullptr;
  uint16_t port = 0;  // The port on which the server listens.
  int control = -1;   // A packet socket to the other process.
};

// One end of a connection. Each process has one, and uses it on one thread. A failure ends the
// process.
class End {
 public:
  virtual ~End() = default;

  // Sends `count` messages of `bytes` bytes, at the latest during the next Receive.
  virtual void Send(size_t count, size_t bytes) = 0;
  // Sleeps until messages have arrived, and returns their number. Each has `bytes` bytes.
  virtual size_t Receive(size_t bytes) = 0;

  // Receives like Receive, and sends a response for each message.
  virtual size_t Respond(size_t bytes) {
    const size_t count = Receive(bytes);
    Send(count, kResponseBytes);
    return count;
  }
};

// Connects to the other process. The file of each library defines this function.
std::unique_ptr<End> Connect(const Side& side);

// Ends the process with a message unless `ok` is true.
void Require(bool ok, const char* what);
// Sends `text`, which must not be empty, to the other process, and returns the text of that one.
std::string Swap(const Side& side, const std::string& text);
sockaddr_in SocketAddress(const char* host, uint16_t port);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_RDMA_LIBRARIES_END_H_
