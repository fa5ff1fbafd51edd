#ifndef HAWSER_ADMIN_SERVER_ADMIN_PORT_H_
#define HAWSER_ADMIN_SERVER_ADMIN_PORT_H_

// AdminPort accepts the connections of the admin server's gRPC service.

#include <grpcpp/version_info.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "transport/link/address.h"

namespace hawser::admin {

// True if gRPC must accept the connections itself, so that there is no AdminPort. From 1.60 on,
// gRPC aborts or closes a descriptor twice if a caller resets a connection that is being passed to
// it. Before 1.57, gRPC's listener stops for good after a lack of descriptors.
inline constexpr bool kGrpcListens = GRPC_CPP_VERSION_MAJOR > 1 || GRPC_CPP_VERSION_MINOR >= 60;

// Returns a socket that listens on `host` at `*port`, or -1 and sets errno. If `*port` is 0, stores
// the port that the kernel has chosen. With `dual_stack`, the wildcard of IPv6 includes IPv4
// whatever the default of the system is.
int ListenOn(SocketAddress host, bool dual_stack, uint16_t* port);

// Returns the error for the option listen_address with the value `address`. `error` is an errno.
absl::Status CannotListen(const std::string& address, int error);

// Closes a socket of ListenOn, and frees its port even if a forked child has inherited the socket.
void StopListening(int socket);

// Listens on all IP addresses of a host, and limits the number of connections.
//
// Unless kGrpcListens, each AdminServer has one instance, which owns the listening sockets and a
// thread.
class AdminPort {
 public:
  // Takes ownership of `connection`, which `listener` has accepted. Runs on the port's thread.
  using Handler = std::function<void(int listener, int connection)>;

  // Returns Unavailable if it cannot listen on `address` ("host:port"). The port closes new
  // connections while `connections_max` of those that `handler` has taken are open.
  static absl::StatusOr<std::unique_ptr<AdminPort>> Open(const std::string& address,
                                                         size_t connections_max, Handler handler);
  ~AdminPort();
  AdminPort(const AdminPort&) = delete;
  AdminPort& operator=(const AdminPort&) = delete;

  // Returns the address, with the port that the kernel chose.
  std::string address() const { return address_.ToString(); }

 private:
  AdminPort(Address address, size_t connections_max);

  // Listens on those addresses of `host` that this machine has. Returns the last error, or 0.
  int AddHost(const std::string& host);
  void Run(const Handler& handler);
  // Counts a new connection. Returns false if it exceeds the limit, or if the caller has gone, as a
  // health check does; gRPC would log an error for each such connection.
  bool Admit(int connection);

  Address address_;
  const size_t connections_max_;
  // The remote address of each descriptor that the handler has taken. Only thread_ uses it.
  std::map<int, std::string> callers_;
  std::vector<int> sockets_;
  const int stop_event_;
  std::thread thread_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_ADMIN_PORT_H_
