#ifndef HAWSER_ADMIN_SERVER_ADMIN_PORT_H_
#define HAWSER_ADMIN_SERVER_ADMIN_PORT_H_

// AdminPort accepts the connections of the admin server's gRPC service.

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "transport/link/address.h"

namespace hawser::admin {

// Returns a socket that listens on `host` at `*port`, or -1 and sets errno. If `*port` is 0, stores
// the port that the kernel has chosen. With `dual_stack`, the wildcard of IPv6 includes IPv4
// whatever the default of the system is.
int ListenOn(SocketAddress host, bool dual_stack, uint16_t* port);

// Listens on all IP addresses of a host. gRPC's own listener would stop for good after a lack of
// descriptors, and would give up its port whenever the gRPC server is replaced.
//
// Each AdminServer has one instance, which owns the listening sockets and a thread.
class AdminPort {
 public:
  // Takes ownership of `connection`, which `listener` has accepted. Runs on the port's thread.
  using Handler = std::function<void(int listener, int connection)>;

  // Returns Unavailable if it cannot listen on `address` ("host:port").
  static absl::StatusOr<std::unique_ptr<AdminPort>> Open(const std::string& address,
                                                         Handler handler);
  ~AdminPort();
  AdminPort(const AdminPort&) = delete;
  AdminPort& operator=(const AdminPort&) = delete;

  // Returns the address, with the port that the kernel chose.
  std::string address() const { return address_.ToString(); }

 private:
  explicit AdminPort(Address address);

  // Listens on those addresses of `host` that this machine has. Returns the last error, or 0.
  int AddHost(const std::string& host);
  void Run(const Handler& handler) const;

  Address address_;
  std::vector<int> sockets_;
  const int stop_event_;
  std::thread thread_;
};

}  // namespace hawser::admin

#endif  // HAWSER_ADMIN_SERVER_ADMIN_PORT_H_
