#ifndef HAWSER_TRANSPORT_LINK_GRPC_GRPC_PROVIDER_H_
#define HAWSER_TRANSPORT_LINK_GRPC_GRPC_PROVIDER_H_

// GrpcProvider creates gRPC links: it listens, dials, and owns all connections. Listener accepts
// TCP connections. HandshakeQueue decides in which order the TLS handshakes of a node proceed.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/base/attributes.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/erase_if.h"
#include "base/log_limiter.h"
#include "transport/link/address.h"
#include "transport/link/grpc/app_dialer.h"
#include "transport/link/grpc/connector.h"
#include "transport/link/grpc/grpc_connection.h"
#include "transport/link/grpc/handover.h"
#include "transport/link/grpc/stream_buffers.h"
#include "transport/link/link.h"
#include "transport/link/poller.h"
#include "transport/link/security/certificate_files.h"
#include "transport/options.h"

namespace hawser {

// Listens on all addresses of some hosts, on one port.
//
// When the process has no file descriptor left, the listener pauses, because it would otherwise be
// woken continuously for connections that it cannot accept. These connections wait in the kernel.
//
// Each GrpcProvider owns one instance. Loop thread only.
class Listener final : private DescriptorEvents {
 public:
  // Takes ownership of `socket`, a non-blocking connection from `remote`.
  using OnConnection = std::function<void(int socket, const SocketAddress& remote)>;

  // Binds `address`. If its port is 0, the kernel chooses the port. Returns Unavailable if the port
  // is in use or the machine does not have the address. May block until a name server responds.
  static absl::StatusOr<std::unique_ptr<Listener>> Create(Poller* poller, const Address& address);
  ~Listener() override;
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // Binds the port at another host as well. Errors are those of Create. REQUIRES: Start was not
  // called.
  absl::Status AddHost(const std::string& name);

  // Returns the address of the first host, with the port that was bound.
  const Address& address() const { return address_; }
  // Returns true if only processes on this machine can connect.
  bool only_loopback() const { return only_loopback_; }

  // Starts to accept connections and passes them to `on_connection`.
  void Start(OnConnection on_connection) {
    on_connection_ = std::move(on_connection);
    Watch();
  }

  // Resumes accepting connections after a pause. Must be called at next_deadline_ns().
  void Tick(int64_t now_ns) {
    if (now_ns >= resume_ns_) Watch();
  }
  int64_t next_deadline_ns() const { return resume_ns_; }

 private:
  Listener(Poller* poller, Address address) : poller_(poller), address_(std::move(address)) {}
  // Listens on `address`, with the port in address_. Returns 0, or the error of the system.
  int Bind(SocketAddress address);
  int OnReady(uint32_t events) override;
  // Accepts connections on `socket`. Returns false if the process has no file descriptor left.
  bool Accept(int socket);
  void Watch();
  void Pause();

  Poller* const poller_;
  Address address_;
  OnConnection on_connection_;
  std::vector<int> sockets_;     // One for each IP address.
  std::set<std::string> bound_;  // The IP addresses that have a socket.
  bool only_loopback_ = true;
  int64_t resume_ns_ = kNever;
  uint64_t pauses_ = 0;
};

// Contains the TLS handshakes that have not ended.
//
// A handshake has a few steps, each of which takes about a millisecond of CPU time, and waits for
// the other node between them. If all handshakes of a node advanced together, all of them would end
// late, and on a slow machine none would end in time. Therefore, handshakes that have begun come
// first, above all the accepted ones: the other node has done its part, and waits for the response.
// A node that is busy with handshakes accepts only some at the same time. Accepted handshakes that
// fail get a limited share of the time, so that unauthenticated clients do not slow down the rest.
//
// Each GrpcProvider has one instance. Performs no I/O and does not use the connections. Loop thread
// only.
class HandshakeQueue {
 public:
  // How many accepted handshakes can be in progress. If this node has made no step for kIdleNs,
  // another one can begin, because the others wait for a slow network or a hostile client.
  static constexpr int kBegunMax = 8;
  static constexpr int64_t kIdleNs = 5 * kMs;
  // Failed handshakes may take one part in kFailedShare of the last kFailedWindowNs. Beyond that,
  // new ones wait, but for at most kFailedDelayNsMax after a failure.
  static constexpr int kFailedShare = 4;
  static constexpr int64_t kFailedWindowNs = 1000 * kMs;
  static constexpr int64_t kFailedDelayNsMax = 50 * kMs;

  // Records that the next step of the handshake of `connection` is possible. `accepted` means that
  // the other node has connected.
  void Add(GrpcConnection* connection, bool accepted) {
    auto found = std::find_if(handshakes_.begin(), handshakes_.end(), [&](const Handshake& other) {
      return other.connection == connection;
    });
    if (found == handshakes_.end()) {
      handshakes_.push_back({connection, accepted});
      found = handshakes_.end() - 1;
    }
    found->ready = true;
  }
  // Removes a handshake that has ended. Does nothing if it is not in the queue.
  void Remove(const GrpcConnection* connection) {
    EraseIf(&handshakes_, [&](const Handshake& other) { return other.connection == connection; });
  }

  // Like Remove for a connection that was closed, which counts as a failure if it is in the queue.
  void RemoveClosed(const GrpcConnection* connection, int64_t now_ns) {
    for (const Handshake& failed : handshakes_) {
      if (failed.connection != connection || !failed.accepted) continue;
      resume_ns_ = std::max(resume_ns_, now_ns - kFailedWindowNs) + kFailedShare * failed.spent_ns;
      resume_ns_ = std::min(resume_ns_, now_ns + kFailedDelayNsMax);
    }
    Remove(connection);
  }

  // Returns the connection whose step must be done now, or nullptr if there is none.
  GrpcConnection* Next(int64_t now_ns) {
    if (now_ns < DueNs()) return nullptr;
    const auto find = [this](auto condition) {
      return std::find_if(handshakes_.begin(), handshakes_.end(), condition);
    };
    auto next = find([](const Handshake& h) { return h.ready && h.accepted && h.begun; });
    if (next == handshakes_.end()) {
      next = find([](const Handshake& h) { return h.ready && h.begun; });
    }
    if (next == handshakes_.end()) next = find([](const Handshake& h) { return h.may_proceed(); });
    if (next == handshakes_.end()) next = find([](const Handshake& h) { return h.ready; });
    if (next == handshakes_.end()) return nullptr;
    next->ready = false;
    next->begun = true;
    return next->connection;
  }
  // Must be called at the end of the step of `connection`, which has taken `spent_ns`.
  void OnStepMade(int64_t now_ns, const GrpcConnection* connection = nullptr,
                  int64_t spent_ns = 0) {
    idle_since_ns_ = now_ns;
    for (Handshake& handshake : handshakes_) {
      if (handshake.connection == connection) handshake.spent_ns += spent_ns;
    }
  }
  // Returns when Next will return a connection if nothing changes: 0 for now, or the maximum value.
  int64_t DueNs() const {
    bool waiting = false;
    int in_progress = 0;
    for (const Handshake& handshake : handshakes_) {
      if (handshake.may_proceed()) return 0;
      waiting = waiting || handshake.ready;
      if (handshake.accepted && handshake.begun) ++in_progress;
    }
    if (!waiting) return kNever;
    return std::max(resume_ns_, in_progress < kBegunMax ? 0 : idle_since_ns_ + kIdleNs);
  }

 private:
  struct Handshake {
    GrpcConnection* connection;
    bool accepted;
    bool ready = false;  // True if the next step is possible.
    bool begun = false;
    int64_t spent_ns = 0;

    // Returns true if the next step does not have to wait until other handshakes have ended. The
    // first step of the node that connects takes little time.
    bool may_proceed() const { return ready && (!accepted || begun); }
  };

  int64_t idle_since_ns_ = 0;
  int64_t resume_ns_ = 0;              // No accepted handshake begins before this time.
  std::vector<Handshake> handshakes_;  // In the order in which they were added.
};

// Provides the gRPC links of a transport. Implements the gRPC protocol on the transport's event
// loop instead of using gRPC's library, so that a message gets from the socket to the handler
// without a change of threads.
//
// Each Transport has one instance. Threads: see LinkProvider.
class GrpcProvider final : public LinkProvider, private GrpcConnectionOwner {
 public:
  // Reads the certificates and binds the listener. `poller` must outlive the provider. Returns
  // Unavailable if the address is in use or not of this machine. Returns InvalidArgument if the
  // address cannot be parsed, if a certificate file is not valid, or if plain text is not allowed
  // on the address.
  static absl::StatusOr<std::unique_ptr<GrpcProvider>> Create(const Options& options,
                                                              Poller* poller);
  ~GrpcProvider() override { Shutdown(); }

  // Returns when the certificate of this node expires, in seconds since 1970, or 0 without TLS.
  int64_t certificate_expires_s() const;

  // Returns InvalidArgument if Dial could not connect to `address`.
  static absl::Status CheckAddress(const Options& options, const std::string& address);

  // Takes the connections of the application. Any thread.
  Handover* handover() { return &handover_; }
  // Sets the function that implements RaftHandler::OnDial. REQUIRES: Start was not called.
  void set_app_dial(std::function<bool(const DialRequest&)> dial) { app_dial_ = std::move(dial); }

  // LinkProvider.
  const std::string& listen_address() const override { return listen_address_; }
  void Start(LinkAcceptor* acceptor) override;
  Link* Dial(const std::string& address, LinkEvents* events) override;
  absl::Status Reverify(LinkIdentity* identity) const override;
  void Shutdown() override;
  int PollOnce(int64_t now_ns) override;
  ABSL_ATTRIBUTE_HOT bool HasWork() const override { return has_work_ || notified_.load(); }
  int64_t NextDeadlineNs() const override;
  bool Lingers() const override {
    return std::any_of(connections_.begin(), connections_.end(),
                       [](const auto& connection) { return connection->lingers(); });
  }

 private:
  GrpcProvider(const Options& options, Poller* poller);

  // GrpcConnectionOwner.
  LinkEvents* OnAccepted(Link* link) override { return acceptor_->OnAccepted(link); }
  void AddWork(GrpcConnection* connection) override { has_work_ = connection->work_due = true; }
  void AddHandshake(GrpcConnection* connection) override;
  void OnRefused(CloseReason reason, absl::string_view remote, absl::string_view text) override;

  // Takes an accepted connection.
  void OnConnection(ConnectedSocket connected);
  GrpcShared shared() {
    return {poller_, &resolver_, &app_dials_, &send_memory_, &read_memory_, &options_};
  }
  // Makes PollOnce call TakeNews. Any thread.
  void Notify();
  // Handles what other threads have done: lookups, certificates and handed connections.
  void TakeNews(int64_t now_ns);
  // Creates the listener for options_.listen_address.
  absl::Status Listen();
  void MakeRoom();
  int DoWork(int64_t now_ns);
  int DoHandshake(int64_t now_ns);
  // Makes PollOnce continue a handshake as soon as one may proceed.
  void ScheduleHandshake(int64_t now_ns);
  void Tick(int64_t now_ns);
  // Uses the changed certificates for new connections, and requests the replacement of connections
  // that were made with other ones.
  void Renew(int64_t now_ns);

  const Options options_;
  Poller* const poller_;
  std::shared_ptr<CertificateFiles> certificates_;  // nullptr for plain text.
  std::shared_ptr<const CertificateBundle> tls_;    // For new connections.
  std::string listen_address_;
  SendMemory send_memory_;
  ReceiveMemory read_memory_;
  std::atomic<bool> notified_{false};  // Set by Notify.
  // Set by the thread that reads the certificates when they have changed.
  std::atomic<bool> renewed_{false};
  Resolver resolver_;
  Handover handover_{[this] { Notify(); }};
  AppDials app_dials_;
  std::function<bool(const DialRequest&)> app_dial_;
  std::unique_ptr<Listener> listener_;  // nullptr if the node opens no port.
  LinkAcceptor* acceptor_ = nullptr;

  std::vector<std::unique_ptr<GrpcConnection>> connections_;
  HandshakeQueue handshakes_;          // One step is made in each call of PollOnce.
  bool has_work_ = false;              // True if there is work, or a handshake may proceed.
  int64_t next_deadline_ns_ = kNever;  // The earliest deadline of the connections.
  uint64_t refused_ = 0;
  LogLimiter refusal_log_;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_GRPC_PROVIDER_H_
