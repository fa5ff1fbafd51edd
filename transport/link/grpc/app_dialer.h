#ifndef HAWSER_TRANSPORT_LINK_GRPC_APP_DIALER_H_
#define HAWSER_TRANSPORT_LINK_GRPC_APP_DIALER_H_

// AppDialer lets the application make a connection. AppDials contains the open dials of a node.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "transport/connection.h"
#include "transport/link/grpc/handover.h"
#include "transport/link/grpc/socket_dialer.h"

namespace hawser {

class AppDialer;

// Numbers the requests to the application, and passes each result to its AppDialer.
//
// A dial of the application can take longer than an attempt to connect. Its connection then goes to
// the next AppDialer of the same address.
//
// Each GrpcProvider has one instance, which must outlive its AppDialers. Loop thread only.
class AppDials {
 public:
  // Returns the id of a new request. `is_first` is false for a repetition.
  uint64_t Add(AppDialer* dialer, const std::string& address, int64_t now_ns, int64_t timeout_ns,
               bool is_first);
  // Returns true if the first dials of several ended attempts to `address` still have no result,
  // and no dial to it has succeeded since they began.
  bool IsMute(const std::string& address, int64_t now_ns) const;
  // Drops the failures of the requests of `dialer`, and the requests that were not passed on yet.
  void Forget(const AppDialer* dialer);

  // Passes the new requests to `dial`, which implements RaftHandler::OnDial. Returns their number.
  int Ask(const std::function<bool(const DialRequest&)>& dial);
  // Closes the connection in `result` if nobody waits for it.
  void OnResult(Handed result);

 private:
  struct Dial {
    AppDialer* dialer;  // nullptr after Forget.
    std::string address;
    int64_t end_ns;  // When the application gives up.
    bool counts_as_mute;
  };

  uint64_t last_id_ = 0;
  std::map<uint64_t, Dial> open_;
  std::vector<DialRequest> unasked_;
};

// Asks the application to dial, and asks again for each Repeat. The first connection is used.
//
// A dial without a result may have lost its SYN, or may occupy a connection of a server that is
// slow to respond. The application does not report which, so the repetitions become rarer with
// time, and a mute address gets only short dials at long intervals.
//
// Performs no I/O and reads no clock. Threads: see SocketDialer.
class AppDialer final : public SocketDialer {
 public:
  // `address` has kAppAddressPrefix. `reached_at` is the "IP:port" at which the last dial has
  // reached the peer, or empty. The first dial gets `timeout_ns`, unless the address is mute.
  // `changed` is called when the caller should call Advance.
  AppDialer(AppDials* dials, const std::string& address, std::string reached_at, int64_t timeout_ns,
            std::function<void()> changed);
  ~AppDialer() override { dials_->Forget(this); }
  AppDialer(const AppDialer&) = delete;
  AppDialer& operator=(const AppDialer&) = delete;

  void OnResult(Handed result);

  // SocketDialer.
  State Advance(int64_t now_ns) override;
  int64_t next_deadline_ns() const override { return kNever; }
  bool Repeat(int64_t now_ns, int64_t patience_ns) override;
  ConnectedSocket Take() override { return std::move(connection_); }
  const std::string& error() const override { return error_; }
  bool AllRefused() const override { return refused_; }
  std::string Obstacle() const override;

 private:
  AppDials* const dials_;
  const std::string address_;  // Without kAppAddressPrefix.
  const std::string reached_at_;
  const int64_t timeout_ns_;
  const std::function<void()> changed_;
  State state_ = State::kConnecting;
  uint64_t first_ = 0;    // The id of the first request, or 0 before Advance.
  int64_t begun_ns_ = 0;  // The time of the first request.
  int64_t asked_ns_ = 0;  // The time of the last request.
  bool is_mute_ = false;  // AppDials::IsMute at the first request.
  ConnectedSocket connection_;
  std::string error_;
  bool refused_ = false;
};

}  // namespace hawser

#endif  // HAWSER_TRANSPORT_LINK_GRPC_APP_DIALER_H_
