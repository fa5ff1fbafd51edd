#ifndef HAWSER_TRANSPORT_LINK_GRPC_CONNECTOR_H_
#define HAWSER_TRANSPORT_LINK_GRPC_CONNECTOR_H_

// Resolver looks up the addresses of host names without blocking the loop thread. Connector
// connects to a host name and tries all of its addresses (RFC 8305, "Happy Eyeballs").

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "transport/link/address.h"
#include "transport/link/grpc/socket_dialer.h"
#include "transport/link/poller.h"

namespace hawser {

// Uses the system's resolver (getaddrinfo), so that /etc/hosts and nsswitch.conf apply. A lookup of
// all addresses returns them in the order in which they should be tried (RFC 6724, gai.conf). IPv4
// and IPv6 addresses can also be looked up separately, because some name servers never respond to
// one of the two requests.
//
// Each lookup runs on a separate, detached thread, because getaddrinfo can take many seconds and
// cannot be interrupted. Only one lookup runs for each name and family. A result is cached for as
// long as the lookup took, but at least for a second, so that a slow name server does not delay
// every attempt to connect.
//
// Each GrpcProvider owns one instance, which may be destroyed while lookups are running. Loop
// thread only.
class Resolver {
 public:
  enum class Family { kAll = AF_UNSPEC, kIpv4 = AF_INET, kIpv6 = AF_INET6 };
  struct Result {
    bool done = false;                     // False while the lookup is running.
    std::vector<SocketAddress> addresses;  // The ports are not set.
    std::string error;                     // Why `addresses` is empty.
    bool unanswered = false;               // True if no name server has responded.
  };

  // Calls `wake` on another thread when a lookup has ended, but never after the Resolver was
  // destroyed.
  explicit Resolver(std::function<void()> wake);
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  // Returns the cached result for `host`, or starts a lookup if there is none. `now_ns` is the time
  // of the monotonic clock.
  Result Resolve(const std::string& host, Family family, int64_t now_ns);

  // Records that `address` of `host` was of no use: nobody has responded, or not the expected node.
  // A host name can have several nodes behind it.
  void Avoid(const std::string& host, const SocketAddress& address, int64_t now_ns);
  // Returns when Avoid was last called for the address, or 0 if this was long ago.
  int64_t AvoidedNs(const std::string& host, const SocketAddress& address, int64_t now_ns) const;

  // Records the IP address at which the expected process has accepted a connection to `target`.
  void OnAccepted(const Address& target, std::string ip) {
    accepted_at_[target.ToString()] = std::move(ip);
  }
  // Returns the IP address at which the last such connection was accepted, or "".
  std::string AcceptedAt(const Address& target) const;
  // Returns true if the last such connection was accepted at an IP address other than `ips`.
  bool HasMoved(const Address& target, const std::vector<std::string>& ips) const;

 private:
  struct Shared;

  const std::shared_ptr<Shared> shared_;
  std::map<std::pair<std::string, std::string>, int64_t> avoided_ns_;  // By host and address.
  std::map<std::string, std::string> accepted_at_;                     // By host and port.
};

// Tries the addresses one after the other, in the order that the system prefers, but alternating
// between IPv6 and IPv4. Addresses that were of no use recently come last. The next attempt starts
// when the previous one has failed or has taken too long. The first attempt that succeeds
// determines the connection.
//
// Threads: see SocketDialer.
class Connector final : public SocketDialer {
 public:
  // `poller` and `resolver` must outlive the Connector. The attempts are spread so that all of them
  // fit into `timeout_ns`. `changed` is called when an attempt has ended; the caller should then
  // call Advance.
  Connector(Poller* poller, Resolver* resolver, Address target, int64_t timeout_ns,
            std::function<void()> changed);
  ~Connector() override;
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  // Processes the results of attempts and lookups, and starts the attempts that are due. Must be
  // called when `changed` was called, a lookup has ended, or next_deadline_ns() has passed.
  State Advance(int64_t now_ns) override;
  int64_t next_deadline_ns() const override { return next_attempt_ns_; }

  // Implements Link::RepeatDial: starts a further attempt for each address that has not responded.
  // If the name server has not responded, tries the address of the last connection.
  bool Repeat(int64_t now_ns, int64_t patience_ns) override;

  ConnectedSocket Take() override;
  const std::string& error() const override { return error_; }
  // Returns true if the addresses of the host are known, and each has refused the connection.
  // Returns false if the name has moved, because the peer may still run at its earlier address.
  bool AllRefused() const override;
  std::string Obstacle() const override;
  std::string host_name() const override { return is_name_ ? target_.host : std::string(); }

 private:
  class Attempt;

  // Uses the results of lookups that have ended.
  void Resolve(int64_t now_ns);
  void AddAddresses(std::vector<SocketAddress> addresses, int64_t now_ns);
  bool TakeNextAddress(SocketAddress* address);
  // Finds the address of the last connection, for use while no name server can be reached. Returns
  // false if there is none, or if a lookup has found addresses.
  bool FindLastAddress(int64_t now_ns, SocketAddress* address) const;
  // Returns the addresses that Repeat tries.
  std::vector<SocketAddress> AddressesToRepeat(int64_t now_ns) const;
  // Removes attempts that have ended. Returns true if one of them has succeeded.
  bool Collect();

  Poller* const poller_;
  Resolver* const resolver_;
  const Address target_;
  const int64_t timeout_ns_;
  const std::function<void()> changed_;
  // True if the host is neither an IP address nor a link-local address with a network interface.
  bool is_name_;
  int64_t resolving_since_ns_ = 0;       // 0 until the first lookup has started.
  std::set<Resolver::Family> resolved_;  // The lookups that have ended.
  std::vector<SocketAddress> untried_;
  std::vector<std::string> found_;  // All addresses found so far, without port.
  int last_family_ = 0;             // The family of the last attempt.
  std::vector<std::unique_ptr<Attempt>> attempts_;
  int64_t next_attempt_ns_ = 0;
  int connected_ = -1;
  std::set<std::string> refusing_;  // The addresses that have refused the connection, without port.
  std::string error_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_CONNECTOR_H_
