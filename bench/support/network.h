#ifndef HAWSER_BENCH_SUPPORT_NETWORK_H_
#define HAWSER_BENCH_SUPPORT_NETWORK_H_

// TCP sockets, network namespaces, and the traffic counters of network devices.

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace hawser::bench {

// Returns an address such as "127.0.0.1:7001" or "[::1]:7001". `host` is an IP address.
std::string HostPort(absl::string_view host, int port);

// True if both texts are the same IP address, however they spell it.
bool IsSameHost(const std::string& first, const std::string& second);

// Return sockets with TCP_NODELAY. They are in blocking mode. `address` is an IP address and a port
// ("127.0.0.1:7001"). The kernel chooses the source address if `own_host` is empty, and decides
// when connecting has failed if `timeout_s` is 0.
absl::StatusOr<int> ConnectTcp(const std::string& address, const std::string& own_host = "",
                               int timeout_s = 0);
absl::StatusOr<int> AcceptTcp(int listener);

// Like AcceptTcp(), but closes a connection that does not come from the IP address `host`, and
// returns PermissionDenied.
absl::StatusOr<int> AcceptTcpFrom(int listener, const std::string& host);

// Returns a listening socket. The kernel chooses the port if that of `address` is 0.
absl::StatusOr<int> ListenTcp(const std::string& address);

// Returns the port of a socket.
absl::StatusOr<int> PortOf(int fd);

// Returns the IP address of a socket, or an empty string for a Unix socket.
absl::StatusOr<std::string> OwnHostOf(int fd);

// Moves this process, and the processes that it starts, to a new network namespace. The loopback
// device there carries only their traffic. Returns an error and changes nothing if the kernel does
// not allow it.
// REQUIRES: the process has one thread.
absl::Status UsePrivateLoopback();

// Returns the name of the network device that has the IP address `host`.
absl::StatusOr<std::string> DeviceOf(const std::string& host);

// The IP address of the emulated RDMA card (tools/card/card.h).
inline constexpr char kEmulatedCardHost[] = "192.0.2.1";

// Returns true if this process has the emulated card, which hides all real ones.
bool HasEmulatedCard();

// Returns the number of bytes that `device` has sent and received since it was created, including
// the headers of packets. The loopback device counts each packet once. Includes RDMA traffic.
// Only one thread may call it.
absl::StatusOr<uint64_t> TrafficBytes(const std::string& device);

}  // namespace hawser::bench

#endif  // HAWSER_BENCH_SUPPORT_NETWORK_H_
