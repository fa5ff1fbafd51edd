#ifndef HAWSER_TESTS_ADAPTERS_NURAFT_SLOW_SOCKETS_H_
#define HAWSER_TESTS_ADAPTERS_NURAFT_SLOW_SOCKETS_H_

// Slows down the network between the servers of a test.

#include <sys/socket.h>

#include <cstdint>

namespace hawser {

// Limits the rate of each socket that this process has opened so far.
inline void SlowDownSockets(uint32_t bytes_per_s) {
  for (int socket = 0; socket < 1024; ++socket) {
    setsockopt(socket, SOL_SOCKET, SO_MAX_PACING_RATE, &bytes_per_s, sizeof bytes_per_s);
  }
}

}  // namespace hawser

#endif  // HAWSER_TESTS_ADAPTERS_NURAFT_SLOW_SOCKETS_H_
